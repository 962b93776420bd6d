#!/usr/bin/env bash
# iproute2 6.1 and 6.15 (Debian 12 and 13) list and flush routing rules by their protocol.
#
# Expected: `ip rule show protocol static` lists the rules that `ip rule flush protocol static` deletes, as with `ip route`.
# Actual:   `show` accepts the selector, and lists all rules. `flush` deletes only those with the protocol.
#
# Affects tools that list their own rules in order to delete them: they also delete the kernel's and those of other programs.
#
# Fails if this behaviour changes. Needs root and iproute2. Uses a network namespace of its own.
set -euo pipefail
ip -Version
# shellcheck disable=SC2016 # for the inner shell
seen=$(unshare --net sh -ec '
  ip rule add to 192.0.2.1 priority 1 protocol static
  ip rule add to 192.0.2.2 priority 2 protocol bird
  echo shown: $(ip rule show protocol static | cut -d: -f1)
  ip rule flush protocol static
  echo left: $(ip rule show | cut -d: -f1)')
echo "$seen"
[ "$seen" = $'shown: 0 1 2 32766 32767\nleft: 0 2 32766 32767' ] || { echo "this has changed"; exit 1; }
