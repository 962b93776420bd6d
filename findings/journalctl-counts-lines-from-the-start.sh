#!/usr/bin/env bash
# journalctl of systemd 252 (Debian 12) reads a journal of five entries with --lines=2, alone and with other options.
#
# Expected: --lines selects the newest entries, 4 and 5, whether or not --since limits their age.
# Actual:   with --since it selects the oldest ones, 1 and 2, although the limit excludes nothing. Adding --reverse gives 5 and 4.
#
# Affects tools that look for a service's last error in "the last N lines since the job began": a kubelet that restarts writes so many
# lines that they see only its first attempts.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with apt-get. Uses a temporary directory and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q 'systemd=252.*' 'libsystemd-shared=252.*' 'systemd-journal-remote=252.*' libmicrohttpd12 >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done
export LD_LIBRARY_PATH=$folder/root/usr/lib/x86_64-linux-gnu/systemd:$folder/root/usr/lib/x86_64-linux-gnu
for entry in 1 2 3 4 5; do
  printf '%s\n' "__REALTIME_TIMESTAMP=170000000${entry}000000" "__MONOTONIC_TIMESTAMP=${entry}000000" \
    _BOOT_ID=0123456789abcdef0123456789abcdef "MESSAGE=$entry" ''
done | root/lib/systemd/systemd-journal-remote --output "$folder/five.journal" - 2>/dev/null

root/bin/journalctl --version | sed -n 1p
read_two() { echo "--lines=2${*:+ $*}: $(root/bin/journalctl --file five.journal --quiet --output=cat --lines=2 "$@" | xargs)"; }
{ read_two; read_two --since=@0; read_two --since=@0 --reverse; } | tee seen
printf '%s\n' '--lines=2: 4 5' '--lines=2 --since=@0: 1 2' '--lines=2 --since=@0 --reverse: 5 4' | cmp -s - seen || { echo "this has changed"; exit 1; }
