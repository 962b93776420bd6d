#!/bin/bash
# run.sh PACKAGES [WORK]: runs machines.sh on the Debian packages that deploy/package.sh wrote to PACKAGES. The first machine is a QEMU
# guest with Debian 12, and the others are containers in it. HERE=yes runs without QEMU. NEXT is a directory with later packages to
# upgrade to. WORK caches the Debian system between runs.
# Requires root and either qemu-system-x86, debootstrap and e2fsprogs, or systemd-container.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) packages=$(cd "${1:?see the head of this file}" && pwd)
work=${2:-$here/../../target/packages-test}; mkdir -p "$work"; work=$(cd "$work" && pwd)
NEXT=$(cd "${NEXT:-$packages}" && pwd); export NEXT
system=$work/system
if ! [ -e "$work/.debian" ]; then
  rm -rf "$system"
  debootstrap --variant=minbase \
    --include=systemd,systemd-sysv,systemd-container,udev,dbus,iproute2,kmod,linux-image-cloud-amd64,initramfs-tools,zstd,curl,procps \
    bookworm "$system" >"$work/debootstrap.log"
  rm -rf "$system"/var/cache/apt/archives/*.deb "${system:?}/dev"/*
  touch "$work/.debian"
fi
# The first boot would enable networkd. The test sets the addresses itself, so network-online.target would wait for two minutes.
ln -sf /dev/null "$system/etc/systemd/system/systemd-networkd.service"
ln -sf /dev/null "$system/etc/systemd/system/systemd-networkd-wait-online.service"
rm -rf "$work/machines"; mkdir "$work/machines"
[ -z "${HERE:-}" ] || exec "$here/machines.sh" "$packages" "$system" "$work/machines"

root=$work/machines/first
cp -a "$system" "$root"; mkdir -p "$root"/{packages,next,srv/machines}; cp -a "$system" "$root/srv/system"; rm -rf "$root"/srv/system/{boot,usr/lib/modules}
cp "$here/../common.sh" "$root/"
cp "$packages"/*.deb "$here/machines.sh" "$root/packages/"; cp "$NEXT"/*.deb "$root/next/"; rm -f "$root/etc/machine-id"; echo first >"$root/etc/hostname"; echo "127.0.1.1 first" >>"$root/etc/hosts"
cat >"$root/etc/systemd/system/try.service" <<'U'
[Unit]
After=multi-user.target
[Service]
Type=oneshot
Environment=FIRST=here NEXT=/next
ExecStart=/packages/machines.sh /packages /srv/system /srv/machines
ExecStopPost=/usr/bin/systemctl poweroff --force
StandardOutput=tty
StandardError=tty
TTYPath=/dev/ttyS0
TimeoutStartSec=infinity
U
mkdir -p "$root/etc/systemd/system/graphical.target.wants"
ln -s /etc/systemd/system/try.service "$root/etc/systemd/system/graphical.target.wants/"
ln -s /dev/null "$root/etc/systemd/system/serial-getty@ttyS0.service" # keep the serial console for test output
truncate -s 8G "$work/machines/disk"
mke2fs -q -t ext4 -d "$root" "$work/machines/disk"
qemu-system-x86_64 -accel "${ACCEL:-tcg,thread=multi}" -cpu max -m 3072 -smp 2 -display none -no-reboot -nic none -serial "file:$work/console" \
  -drive "file=$work/machines/disk,if=virtio,format=raw,cache=unsafe" -kernel "$system"/boot/vmlinuz-* -initrd "$system"/boot/initrd.img-* \
  -append "root=/dev/vda rw console=ttyS0 quiet systemd.show_status=no panic=-1"
tr -d '\r' <"$work/console" | sed -n '/^== /,$p'
grep -q '^== .* done' "$work/console"
