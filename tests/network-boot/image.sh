#!/bin/bash
# image.sh OUT [NODEBASE]: builds a diskless boot image, OUT/vmlinuz and OUT/image.cpio.zst: minimal Debian 12 with DHCP on every
# interface, and no agent. With NODEBASE, a lab machine image (target/lab/VERSION/root), the image can join a cluster.
# Requires root and debootstrap, cpio, zstd and kmod; with NODEBASE also busybox-static and openssh-client. Takes about 2 minutes.
set -euo pipefail
OUT=${1:?usage: image.sh OUT [NODEBASE]} BASE=${2:-}
mkdir -p "$OUT"; OUT=$(cd "$OUT" && pwd)
ROOT=$OUT/root
PACKAGES=systemd,systemd-sysv,udev,iproute2,kmod
[ -z "$BASE" ] || PACKAGES+=,iptables,conntrack,ethtool,socat,ca-certificates,procps,dbus,systemd-resolved,dropbear-bin
if ! [ -e "$OUT/.debian" ]; then
  rm -rf "$ROOT"
  debootstrap --variant=minbase --include="$PACKAGES" "$([ -z "$BASE" ] && echo bookworm || echo trixie)" "$ROOT" >"$OUT/debootstrap.log"
  touch "$OUT/.debian"
fi
if ! [ -e "$OUT/vmlinuz" ]; then
  kernel=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ {print $2; exit}')
  (cd "$OUT" && apt-get download -q "$kernel" && dpkg -x "$kernel"_*.deb kernel && rm "$kernel"_*.deb)
  cp "$OUT"/kernel/boot/vmlinuz-* "$OUT/vmlinuz"
fi
modules=$(ls "$OUT/kernel/lib/modules")
mkdir -p "$ROOT/usr/lib/modules"
# Keep only the modules for virtio networking and containers, so that the image loads faster.
wanted=(-name 'modules.*' -o -path '*/virtio*' -name '*.ko' -o -name '*failover.ko' -o -name 'dmi-sysfs.ko' -o -name efivarfs.ko)
[ -z "$BASE" ] || wanted+=(-o -path './kernel/net/*.ko' -o -path './kernel/lib/*.ko' -o -path './kernel/crypto/*.ko' -o -name veth.ko -o -name overlay.ko)
(cd "$OUT/kernel/lib/modules/$modules" && find . "${wanted[@]}" | cpio --quiet -pdu "$ROOT/usr/lib/modules/$modules")
depmod -b "$ROOT" "$modules"
rm -rf "$ROOT"/var/cache/apt/* "$ROOT"/var/lib/apt/lists/* "$ROOT"/usr/share/{doc,man,locale,info}/* "${ROOT:?}/dev"/*
printf '[Match]\nName=en* eth*\n[Network]\nDHCP=yes\n' >"$ROOT/etc/systemd/network/10-dhcp.network"
wants=$ROOT/etc/systemd/system
mkdir -p "$wants/multi-user.target.wants" "$wants/network-online.target.wants"
ln -sf /usr/lib/systemd/system/systemd-networkd.service "$wants/multi-user.target.wants/"
ln -sf /usr/lib/systemd/system/systemd-networkd-wait-online.service "$wants/network-online.target.wants/"
: >"$ROOT/etc/machine-id"; echo diskless >"$ROOT/etc/hostname"
ln -sf /usr/lib/systemd/systemd "$ROOT/init"
if [ -n "$BASE" ]; then
  # shellcheck source=tests/network-boot/kubernetes.sh
  . "$(dirname "$0")/kubernetes.sh"
fi
(cd "$ROOT" && find . -path './proc/*' -prune -o -print | cpio --quiet -o -H newc) | zstd -3 -T0 -q -f -o "$OUT/image.cpio.zst"
ls -l "$OUT/vmlinuz" "$OUT/image.cpio.zst"
