#!/usr/bin/env bash
# util-linux 2.38.1 (Debian 12) examines a disk image with a GPT whose protective MBR has been zeroed.
#
# Expected: wipefs and blkid agree that there is no partition table, because both use libblkid.
# Actual:   blkid finds nothing (exit code 2) and sfdisk finds no table, but wipefs lists both GPT headers.
#
# Affects installers that write the first sector last, and that later ask wipefs whether a half-written disk holds data.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with apt-get. Uses a temporary directory and installs nothing.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
apt-get download -q {util-linux,fdisk,libblkid1,libfdisk1,libsmartcols1}='2.38.1-5+deb12u*' >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done
export PATH=$directory/root/sbin:$directory/root/usr/sbin:$PATH LD_LIBRARY_PATH=$directory/root/usr/lib/x86_64-linux-gnu

truncate -s 8M disk
printf 'label: gpt\n,\n' | sfdisk --quiet --no-tell-kernel disk
dd if=/dev/zero of=disk bs=512 count=1 conv=notrunc status=none
{
  echo "wipefs: $(wipefs --noheadings --output TYPE disk | xargs)"
  echo "blkid: $(blkid --probe disk || echo "exit code $?")"
  echo "sfdisk: $(LC_ALL=C sfdisk --dump disk 2>&1 | sed 's/.*: //')"
} | tee seen
printf 'wipefs: gpt gpt\nblkid: exit code 2\nsfdisk: does not contain a recognized partition table\n' | cmp -s - seen || { echo "this has changed"; exit 1; }
