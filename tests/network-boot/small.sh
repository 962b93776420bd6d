#!/bin/bash
# small.sh OUT IMAGE AGENT: builds OUT/image.cpio, a minimal initramfs with busybox, AGENT and kernel modules from IMAGE, an output
# directory of image.sh. The agent simulates its join on QEMU's user network. Requires busybox-static, cpio and binutils.
set -euo pipefail
OUT=${1:?usage: small.sh OUT IMAGE AGENT} IMAGE=$2 AGENT=$3 ROOT=$1/root
MODULES="virtio_ring virtio virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci failover net_failover virtio_net efivarfs"
mkdir -p "$ROOT"/{bin,dev,proc,sys,modules}
cp "$(command -v busybox)" "$ROOT/bin/"
strip -o "$ROOT/bin/muster-agent" "$AGENT"
for library in $(ldd "$AGENT" | grep -o '/[^ ]*'); do cp --parents --dereference "$library" "$ROOT"; done
for module in $MODULES; do find "$IMAGE/kernel/lib/modules" -name "$module.ko" -exec cp {} "$ROOT/modules/" \;; done
cat >"$ROOT/init" <<END
#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs dev /dev
[ -d /sys/firmware/efi ] || rm /modules/efivarfs.ko
for module in $MODULES; do [ ! -e /modules/\$module.ko ] || insmod /modules/\$module.ko; done
[ ! -d /sys/firmware/efi ] || mount -t efivarfs efivarfs /sys/firmware/efi/efivars
ip link set eth0 up; ip address add 10.0.2.15/24 dev eth0; ip route add default via 10.0.2.2
muster-agent run --simulate 2>&1 | while read -r line; do
  echo "\$line"
  case \$line in *" attached "*) stat -c 'mode %a of %n' /sys/firmware/efi/efivars/Muster* 2>/dev/null ;; esac
done
END
chmod +x "$ROOT/init"
(cd "$ROOT" && find . | cpio --quiet -o -H newc) >"$OUT/image.cpio"
