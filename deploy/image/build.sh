#!/bin/bash
# Builds the reference Debian image. See usage below, and docs/provisioning/empty-rack.md.
set -euo pipefail

usage() {
  cat <<'END'
Usage: deploy/image/build.sh [OPTION]... OUT_DIR

Build a Debian image for x86-64 without Kubernetes and without the agent, for `muster fleet os-image upload`.
OUT_DIR receives vmlinuz and initrd.img for network boot, and disk.raw.zst for UEFI boot from a disk.
Requires root, mmdebstrap, cpio, dosfstools, e2fsprogs, fdisk, mtools and zstd.

  --suite NAME        Debian release (default: trixie)
  --mirror MIRROR     URL or sources.list line, also for the machines' updates; repeatable
                      (default: mmdebstrap's mirrors, with security updates)
  --package NAME      Additional package, such as firmware; repeatable
  --ssh-key FILE      Install an SSH server, and let these public keys log in as root
  --overlay DIR       Copy the contents of DIR into the image, owned by root
  --kernel-args ARGS  Kernel arguments of the installed system
                      (default: console=tty0 console=ttyS0,115200)
  --zstd-level N      Compression level from 1 (fastest) to 19 (default: 9)
END
}
fail() { echo "error: $*" >&2; exit 2; }

# The ESP holds the kernels and their initramfs images, about 75 MiB for each version.
ESP_MIB=512
# Room for the agent and for logs, until the first boot grows the file system.
SPARE_MIB=256
ROOT_TYPE=4f68bce3-e8cd-4db1-96e7-fbcaf984b709

here=$(cd "$(dirname "$0")" && pwd) PATH=$PATH:/usr/sbin:/sbin
out='' suite=trixie mirrors=() ssh_key='' overlay='' kernel_args='console=tty0 console=ttyS0,115200' level=9
packages=(
  linux-image-amd64 initramfs-tools amd64-microcode intel-microcode
  firmware-bnx2 firmware-bnx2x firmware-misc-nonfree firmware-qlogic firmware-realtek
  systemd-sysv systemd-boot systemd-resolved systemd-timesyncd udev dbus kmod login ca-certificates curl iproute2 less procps
  # For Kubernetes and the virtual IP.
  apparmor conntrack ethtool iptables keepalived libseccomp2 nftables
  # For persistent volumes.
  lvm2 nfs-common open-iscsi
  # For the installation to disk, and for mirrors.
  dosfstools e2fsprogs efibootmgr fdisk mdadm mtools rsync zstd
)

while [ $# -gt 0 ]; do
  case $1 in
    --suite | --mirror | --package | --ssh-key | --overlay | --kernel-args | --zstd-level)
      [ -n "${2:-}" ] || fail "$1 needs a value. Next: $0 --help" ;;
  esac
  case $1 in
    --suite) suite=$2; shift ;;
    --mirror) mirrors+=("$2"); shift ;;
    --package) packages+=("$2"); shift ;;
    --ssh-key) ssh_key=$2 packages+=(openssh-server); shift ;;
    --overlay) overlay=$2; shift ;;
    --kernel-args) kernel_args=$2; shift ;;
    --zstd-level) level=$2; shift ;;
    -h | --help) usage; exit ;;
    -*) fail "unknown option $1. Next: $0 --help" ;;
    *) [ -z "$out" ] || fail "unexpected argument $1. Next: $0 --help"; out=$1 ;;
  esac
  shift
done
[ -n "$out" ] || fail "OUT_DIR is missing. Next: $0 --help"
[[ $level =~ ^([1-9]|1[0-9])$ ]] || fail "--zstd-level must be a number from 1 to 19"
[ -z "$overlay" ] || [ -d "$overlay" ] || fail "--overlay: $overlay is not a directory"
[ -z "$ssh_key" ] || grep -qsE '(^| )(ssh|ecdsa|sk)-[^ ]+ AAAA' "$ssh_key" || fail "--ssh-key: $ssh_key has no public key. Next: name a .pub file"
[ "$(uname -m)" = x86_64 ] || fail "the image can be built only on x86-64"
[ "$(id -u)" = 0 ] || fail "building the image requires root. Next: run it with sudo"
for tool in mmdebstrap cpio mkfs.vfat mkfs.ext4 sfdisk mcopy zstd; do
  command -v "$tool" >/dev/null || fail "$tool is missing. Next: apt install mmdebstrap cpio dosfstools e2fsprogs fdisk mtools zstd"
done
# Debian 12 has systemd-repart and Intel's firmware in other packages, no signed systemd-boot, and netplan only with Python.
[ "$suite" = bookworm ] || packages+=(systemd-repart firmware-intel-misc shim-signed systemd-boot-efi-amd64-signed netplan-generator)

umask 022
mkdir -p "$out"
out=$(realpath "$out") work=$(mktemp -d "$out/.build-XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
root=$work/root
chmod 755 "$work" # for the user as which apt downloads

copy_in() { tar -C "$1" --owner=0 --group=0 --mode=go-w -c . | tar -C "$root" -x --keep-directory-symlink --no-overwrite-dir; } # DIRECTORY

# Writes the settings without which the packages would adapt the initramfs to this host.
write_early_settings() { # DIRECTORY
  mkdir -p "$1"/etc/{initramfs-tools/conf.d,mdadm}
  echo RESUME=none >"$1/etc/initramfs-tools/conf.d/resume"
  echo 'export AMD64UCODE_INITRAMFS=early' >"$1/etc/initramfs-tools/conf.d/microcode"
  echo NO_ISCSI_IN_INITRAMFS=yes >"$1/etc/initramfs-tools/conf.d/open-iscsi"
  cat >"$1/etc/mdadm/mdadm.conf" <<END
MAILADDR root
# Without an ARRAY line, the initramfs would list the arrays of the machine that builds it.
ARRAY <ignore> UUID=00000000:00000000:00000000:00000001
END
}

install_system() {
  write_early_settings "$work/early"
  # shellcheck disable=SC2016 # for mmdebstrap's shell
  mmdebstrap --mode=root --variant=apt --components=main,non-free-firmware --include="${packages[*]}" \
    --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-include=/usr/share/doc/*/copyright' \
    --essential-hook="cp -r ${work@Q}/early/etc "'"$1"' \
    --customize-hook='chroot "$1" systemctl enable systemd-networkd systemd-resolved systemd-timesyncd' \
    "$suite" "$root" "${mirrors[@]}"
  copy_in "$here/overlay"
  chroot "$root" usermod --lock root
  chroot "$root" systemctl --quiet enable boot-mirror
  # An NFSv3 mount starts rpcbind when it needs it.
  chroot "$root" systemctl --quiet disable rpcbind.service rpcbind.socket
  # Pods cannot reach the stub resolver on the loopback address.
  ln -sf ../run/systemd/resolve/resolv.conf "$root/etc/resolv.conf"
  printf '127.0.0.1 localhost\n::1 localhost\n' >"$root/etc/hosts"
  # No two machines may share these.
  rm -f "$root"/etc/{hostname,ssh/ssh_host_*} "$root"/var/lib/{dbus/machine-id,systemd/random-seed}
  : >"$root/etc/machine-id"
  # iscsid replaces this with a random name when it first starts.
  echo GenerateName=yes >"$root/etc/iscsi/initiatorname.iscsi"
  [ -z "$ssh_key" ] || { install -d -m 700 "$root/root/.ssh"; install -m 600 "$ssh_key" "$root/root/.ssh/authorized_keys"; }
  [ -z "$overlay" ] || copy_in "$overlay"
}

# Writes the whole system as an initramfs, without the files that only a disk needs and the drivers that no server needs.
pack_initramfs() {
  local omitted=(
    'boot/(vmlinuz|initrd).*' 'etc/(repart\.d|apt/apt\.conf\.d/20update-lists)' 'usr/lib/(shim|firmware/(amd|intel)-ucode)'
    'usr/lib/modules/[^/]*/kernel/(sound|drivers/(gpu|media|net/wireless))' 'usr/lib/firmware/(rtw8.|rtlwifi|rtl_bt|nxp|ti|intel/vpu)'
    # These would activate the RAID arrays and LVM volumes of an earlier system, which writes to their disks and keeps them in use.
    'usr/lib/udev/rules\.d/(64-md-raid-assembly|69-lvm)\.rules'
  )
  cp "$root/boot/vmlinuz-$kernel" "$work/vmlinuz"
  install -m 755 "$here/init" "$root/init"
  (
    cd "$root"
    find . -regextype posix-extended -regex "\./($(IFS='|'; echo "${omitted[*]}"))" -prune -o -print0 |
      cpio --quiet --null --create --format=newc
  ) | zstd -q -T0 "-$level" -o "$work/initrd.img"
  rm "$root/init"
}

# Puts shim before systemd-boot, as Debian's systemd-boot package does. At the first boot from a disk, fbx64.efi creates the UEFI boot entry.
add_shim() { # DIRECTORY
  local name shim=$root/usr/lib/shim
  for name in shim fb mm; do install -D "$shim/${name}x64.efi.signed" "$1/EFI/debian/${name}x64.efi"; done
  install "$shim/shimx64.efi.signed" "$1/EFI/BOOT/BOOTX64.EFI"
  install "$shim/fbx64.efi.signed" "$1/EFI/BOOT/fbx64.efi"
  printf '%s\n' 'shimx64.efi,Debian,\EFI\systemd\systemd-bootx64.efi \0,This is the boot entry for Debian' | iconv -t UCS-2LE >"$1/EFI/debian/BOOTX64.CSV"
}

# Populates the ESP as `bootctl install` and `kernel-install` do, so that Debian's packages maintain it from then on.
fill_esp() { # DIRECTORY
  local loader=$root/usr/lib/systemd/boot/efi/systemd-bootx64.efi
  [ ! -e "$loader.signed" ] || loader+=.signed
  install -D "$loader" "$1/EFI/BOOT/BOOTX64.EFI"
  install -D "$loader" "$1/EFI/systemd/systemd-bootx64.efi"
  [ ! -e "$root/usr/lib/shim/shimx64.efi.signed" ] || add_shim "$1"
  install -D "$root/boot/vmlinuz-$kernel" "$1/debian/$kernel/linux"
  install -D "$root/boot/initrd.img-$kernel" "$1/debian/$kernel/initrd.img-$kernel"
  mkdir -p "$1/loader/entries"
  echo type1 >"$1/loader/entries.srel"
  cat >"$1/loader/entries/debian-$kernel.conf" <<END
title Debian
sort-key debian
version $kernel
options $(<"$root/etc/kernel/cmdline")
linux /debian/$kernel/linux
initrd /debian/$kernel/initrd.img-$kernel
END
}

pack_disk() {
  local disk=$work/disk.raw root_uuid root_mib
  root_uuid=$(</proc/sys/kernel/random/uuid)
  mkdir -p "$root/boot/efi"
  echo debian >"$root/etc/kernel/entry-token"
  # With panic=, a kernel or an initramfs that fails reboots, and systemd-boot falls back to the previous entry.
  echo "root=UUID=$root_uuid ro panic=10 $kernel_args" >"$root/etc/kernel/cmdline"
  # The agent replaces this UUID in fstab, cmdline and the boot entry, so it must appear nowhere else.
  cat >>"$root/etc/fstab" <<END
UUID=$root_uuid / ext4 errors=remount-ro,x-systemd.growfs 0 1
/dev/esp /boot/efi vfat umask=0077,nofail,x-systemd.device-timeout=10min 0 2
END
  fill_esp "$work/esp"
  mkfs.vfat -C -F 32 -n ESP "$work/esp.raw" $((ESP_MIB * 1024)) >/dev/null
  mcopy -s -i "$work/esp.raw" "$work"/esp/* ::

  # A fifth more than the files, for the inode tables and the journal.
  root_mib=$(($(du -sm "$root" | cut -f1) * 6 / 5 + SPARE_MIB))
  truncate -s $((1 + ESP_MIB + root_mib + 1))M "$disk"
  sfdisk --quiet "$disk" <<END
label: gpt
start=1MiB, size=${ESP_MIB}MiB, type=uefi, name=esp
size=${root_mib}MiB, type=$ROOT_TYPE, name=root
END
  dd if="$work/esp.raw" of="$disk" bs=1M seek=1 conv=notrunc,sparse status=none
  # The journal keeps its size when the file system grows.
  mkfs.ext4 -q -F -L root -U "$root_uuid" -J size=64 -E offset=$(((1 + ESP_MIB) << 20)) -d "$root" "$disk" "${root_mib}M"
  zstd -q -T0 "-$level" "$disk" -o "$work/disk.raw.zst"
}

install_system
kernel=$(find "$root/boot" -name 'vmlinuz-*' -printf '%f\n' | sort -V | tail -n 1) kernel=${kernel#vmlinuz-}
pack_initramfs
pack_disk
mv "$work"/{vmlinuz,initrd.img,disk.raw.zst} "$out/"
du -h "$out"/{vmlinuz,initrd.img,disk.raw.zst}
echo "Next: muster fleet os-image upload debian $out"
