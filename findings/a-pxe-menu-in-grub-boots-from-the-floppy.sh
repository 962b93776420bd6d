#!/usr/bin/env bash
# GRUB 2.06 (Debian 12) reads PXELINUX menus at boot with `syslinux_configfile`; grub-syslinux2cfg prints the translation. This typical menu
# has an image in two parts, a rescue system without arguments, and an entry for the local disk.
#
# Expected: each entry behaves as before, or is reported as unsupported. syslinux.cfg(5) describes each line, and `IPAPPEND` does get a
#           comment.
# Actual:   `LOCALBOOT 0`, "a normal boot", boots the floppy drive, even with --pxelinux. `initrd=a.img,b.img` becomes one file name with a
#           comma, although `INITRD a.img,b.img` becomes two files. `APPEND -`, "append nothing", passes the argument `-` to the kernel.
#
# Affects sites that keep their menu when they move from PXELINUX to GRUB: an installed machine that tries the network first never boots its
# disk.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with apt-get. Uses a temporary directory and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q grub-common=2.06-13+deb12u2 libdevmapper1.02.1 >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done

cat >menu <<'M'
DEFAULT disk
TIMEOUT 50
LABEL disk
  LOCALBOOT 0
LABEL install
  KERNEL vmlinuz
  APPEND initrd=a.img,b.img
LABEL install-2
  KERNEL vmlinuz
  INITRD a.img,b.img
LABEL rescue
  KERNEL vmlinuz
  APPEND -
M
LD_LIBRARY_PATH=root/lib/x86_64-linux-gnu root/usr/bin/grub-syslinux2cfg --pxelinux --root=/ --cwd=/ menu |
    sed -nE "s/^menuentry '([^']*)'.*/\1:/p; s/ +$//; /^  (root|chainloader|linux|initrd)/p" | tee seen
diff - seen <<'S' || { echo "this has changed"; exit 1; }
disk:
  root=fd0;
  chainloader +1;
install:
  linux$linux_suffix '.'/'vmlinuz' initrd=a.img,b.img
  initrd$linux_suffix '.'/'a.img,b.img'
install-2:
  linux$linux_suffix '.'/'vmlinuz'
  initrd$linux_suffix '.'/'a.img' '.'/'b.img'
rescue:
  linux$linux_suffix '.'/'vmlinuz' -
S
