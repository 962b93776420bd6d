#!/bin/bash
# try.sh: forms a real Kubernetes cluster on this computer by running the README's quick start. Requires root on Debian (x86_64).
#
#   sudo tests/lab/try.sh                    Build Muster, install what the lab needs, and form the cluster. It keeps running
#   sudo tests/lab/try.sh --machines-only    Boot the machines, so that you can type the quick start yourself
#   sudo tests/lab/try.sh shell [MACHINE [COMMAND…]]
#                                            Open root's shell on the server's host (s1), or on n1, n2 or n3
#   sudo tests/lab/try.sh down               Destroy the machines
#
# The machines are containers with systemd in a network of their own. Their images stay in target/lab, which belongs to root.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) TOP=$(cd "$HERE/../.." && pwd) SELF="sudo ${0#"$PWD/"}"
# shellcheck source=tests/common.sh
. "$TOP/tests/common.sh"

[ "$(id -u)" = 0 ] || { echo "error: the lab requires root: $SELF $*" >&2; exit 1; }
case ${1:-} in
"" | --machines-only) ;;
shell) cd /; [ $# -gt 2 ] || set -- shell "${2:-s1}" bash --login; exec "$HERE/node.sh" exec "$2" sh -c 'cd; exec "$@"' shell "${@:3}" ;;
down) "$HERE/node.sh" end; exit ;;
*) usage ;;
esac

if [ -z "${BIN:-}" ]; then
  # cargo and target/ belong to the user who called sudo.
  # shellcheck disable=SC2016 # for the inner shell
  build=(bash -lc 'cd "$0" && PATH=$PATH:$HOME/.cargo/bin cargo build --workspace --bins' "$TOP")
  if [ "${SUDO_USER:-root}" = root ]; then "${build[@]}"; else sudo -H -u "$SUDO_USER" "${build[@]}"; fi
fi
# shellcheck source=tests/lab/lab.sh
. "$HERE/lab.sh"
# shellcheck source=tests/lab/guide-helpers.sh
. "$HERE/guide-helpers.sh"

boot() { node up "$1"; } # MACHINE

section "boot the server's host s1, and the machines n1, n2 and n3"
cd /
for_each boot s1 n1 n2 n3
# What the quick start lists as prerequisites.
tar -C "$WORK" -c network-plugin.yaml | node exec s1 tar -C /root -x
allow_ssh n1 n2 n3
serve_release
add_repository s1 apt
QUICK_START=$(commands_in README.md 'Quick start')
DOCUMENTED=$(grep -oP -- '--kubernetes \K\S+' <<<"$QUICK_START")
[ "$DOCUMENTED" = "$KUBERNETES" ] || echo "note: the README names Kubernetes $DOCUMENTED. The lab's machines have $KUBERNETES, which replaces it here."
if [ -z "${1:-}" ]; then
  type_on s1 <<<"${QUICK_START//"$DOCUMENTED"/$KUBERNETES}"
  verify_cluster 1 2
  [ ! -e "$WORK/failed" ]
fi
trap - EXIT
kill "$OBSERVER"
rm -r "$WORK"
cat <<END

$SELF shell    opens root's shell on the server's host, which has muster and kubectl
$SELF down     destroys the machines
END
