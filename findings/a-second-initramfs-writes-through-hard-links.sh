#!/usr/bin/env bash
# Linux 6.1.176 (Debian 12) gets two archives as its initramfs, as when a boot loader adds an overlay to an image. In the image, `rack` and
# `row` are hard links to one file. The second archive contains only a new `rack`.
#
# Expected: `rack` is replaced and `row` is unchanged, as when cpio unpacks both. buffer-format.rst says: "This permits archives which are
#           generated independently to be concatenated".
# Actual:   the kernel writes the new content into the existing file, so `row` changes too.
#
# Affects overlays that replace a file of an image. dracut hard-links identical files if hardlink(1) is installed and --nohardlink is not
# given, so replacing one file can change an unrelated one.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with qemu-system-x86 and apt-get. Uses a temporary directory and installs
# nothing. Takes a few seconds.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q linux-image-6.1.0-50-cloud-amd64=6.1.176-1 busybox-static=1:1.35.0-4+deb12u1+b1 cpio=2.13+dfsg-7.1 >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done

mkdir -p image/bin image/dev layer unpacked
cp root/bin/busybox image/bin/
cat >image/init <<'I'
#!/bin/busybox sh
/bin/busybox mount -t devtmpfs none /dev
echo "the kernel: rack is $(/bin/busybox cat /rack), row is $(/bin/busybox cat /row)" >/dev/ttyS0
/bin/busybox poweroff -f
I
chmod +x image/init
echo old >image/rack
ln image/rack image/row
echo new >layer/rack
for archive in image layer; do (cd "$archive" && find . | "$folder/root/bin/cpio" -o -H newc --quiet) >"$archive.cpio"; done

(cd unpacked && for archive in image layer; do "$folder/root/bin/cpio" -idu --quiet <"../$archive.cpio"; done)
echo "cpio: rack is $(cat unpacked/rack), row is $(cat unpacked/row)" >seen
cat image.cpio layer.cpio >both.cpio
timeout 120 qemu-system-x86_64 -m 256 -display none -nic none -serial file:console -no-reboot \
    -kernel root/boot/vmlinuz-* -initrd both.cpio -append 'console=ttyS0 quiet' || true
tr -d '\r' <console | grep -a '^the kernel' >>seen || true
cat seen
diff - seen <<'S' || { echo "this has changed"; exit 1; }
cpio: rack is new, row is old
the kernel: rack is new, row is new
S
