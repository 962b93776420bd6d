# shellcheck shell=bash
# Sourced after lab.sh by the tests that boot the reference image in QEMU.
#
#   OS_IMAGE   a directory in which to keep the image, and the key for `ssh root@192.0.2.21`. Default: target/empty-rack
#   ACCEL=kvm  if KVM can run the firmware. By default the VM is emulated

# shellcheck disable=SC2034 # for the tests
OS_IMAGE=${OS_IMAGE:-$TOP/target/empty-rack} MAC_ADDRESS=52:54:00:00:00:21 VM_ADDRESS=192.0.2.21
OVMF=/usr/share/OVMF VM_UUID=5ca1ab1e-0000-4000-8000-000000000021
# QEMU's arguments for the firmware's code, and for the NICs' links.
FIRMWARE=(-drive "if=pflash,format=raw,readonly=on,file=$OVMF/OVMF_CODE_4M.fd")
LINKS=(-netdev 'tap,id=net,ifname=vm,script=no,downscript=no')
# Polling takes CPU time from the emulated machine.
# shellcheck disable=SC2034 # for `retry`
RETRY_INTERVAL=2
# With the features of `max`, the guest copies memory with instructions that QEMU emulates slowly.
CPU=qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt,+aes,+pclmulqdq
# Kernel arguments that save time under emulation. With high-resolution timers, Linux 7.3 takes 1,500 timer interrupts a second.
FOR_EMULATION='mitigations=off init_on_alloc=0 highres=off norandmaps cryptomgr.notests systemd.show_status=error systemd.ssh_auto=no'
FOR_EMULATION+=' modprobe.blacklist=ahci,cfg80211,i2c_i801,kvm_amd,lpc_ich,pcspkr'

build_image() {
  mkdir -p "$OS_IMAGE"
  [ -e "$OS_IMAGE/key" ] || ssh-keygen -q -t ed25519 -N '' -f "$OS_IMAGE/key"
  if [ ! -e "$OS_IMAGE/disk.raw.zst" ] || [ -n "$(find "$TOP/deploy/image" -newer "$OS_IMAGE/disk.raw.zst")" ]; then
    # Under emulation, compiling Debian's AppArmor profiles adds most of a minute to each boot.
    mkdir -p "$WORK/overlay/etc/systemd/system"
    ln -s /dev/null "$WORK/overlay/etc/systemd/system/apparmor.service"
    "$TOP/deploy/image/build.sh" --zstd-level 3 --overlay "$WORK/overlay" --ssh-key "$OS_IMAGE/key.pub" \
      --kernel-args "console=ttyS0,115200 $FOR_EMULATION" "$OS_IMAGE"
  fi
}

# Runs dnsmasq with the printed configuration in the network of the server's host.
start_dnsmasq() { # ARGUMENT…
  muster snippet dnsmasq "$@" | tee "$WORK/dnsmasq.conf"
  background nsenter --net=/run/netns/muster-lab-s1 dnsmasq --no-daemon --conf-file="$WORK/dnsmasq.conf" --dhcp-leasefile="$WORK/leases" \
    </dev/null >"$WORK/dnsmasq.log" 2>&1
}

create_firmware_and_link() {
  cp "$OVMF/OVMF_VARS_4M.fd" "$WORK/firmware"
  ip -n muster-lab tuntap add vm mode tap
  ip -n muster-lab link set vm master br0 up
}
# Gives the VM, from its next start, a firmware with Microsoft's keys and without boot entries.
enable_secure_boot() {
  cp "$OVMF/OVMF_VARS_4M.ms.fd" "$WORK/firmware"
  FIRMWARE=(-machine smm=on -global 'driver=cfi.pflash01,property=secure,value=on' -drive "if=pflash,format=raw,readonly=on,file=$OVMF/OVMF_CODE_4M.secboot.fd")
}
# Starts QEMU. The arguments add the disks, and a NIC for the netdev `net`.
start_vm() { # ARGUMENT…
  background qemu-system-x86_64 -machine q35 -accel "${ACCEL:-tcg}" -cpu "$CPU" -m 2048 -nodefaults -display none \
    -uuid $VM_UUID -chardev "file,id=console,path=$WORK/console,append=on" -serial chardev:console \
    "${FIRMWARE[@]}" -drive "if=pflash,format=raw,file=$WORK/firmware" \
    -fw_cfg name=opt/org.tianocore/IPv6PXESupport,string=no -device virtio-rng-pci "${LINKS[@]}" \
    "$@" </dev/null >>"$WORK/qemu.log" 2>&1
  VM=$!
}
cut_power() { kill -KILL "$VM"; wait "$VM" 2>/dev/null || true; }
vm() { # COMMAND…
  in_lab ssh -n -F /dev/null -i "$OS_IMAGE/key" -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=error \
    "root@$VM_ADDRESS" "$@"
}
console_count() { grep -ac -- "$1" "$WORK/console" || true; } # PATTERN

# --- Kernel updates of the node k1. These need apt-helpers.sh and upgrade/parts.sh.
#
# Emulation is slow, so the host prepares all it can: it puts Kubernetes and the new kernel's modules on the VM's disk, and builds the initramfs.
# The new kernel is that of Debian's backports. Its package has only the files in /boot, and runs Debian's hook for systemd-boot.

ROOT=$WORK/root BROKEN=99.0.0-amd64

# Unpacks the newest kernel of backports into $WORK/kernel, and sets GOOD to its release.
download_kernel() {
  # shellcheck source=tests/lab/prepare/debian.sh
  . "$HERE/prepare/debian.sh"
  download_from_debian "$WORK/kernel" "$RELEASE-backports" linux-image-amd64
  GOOD=$(dpkg-deb --field "$WORK"/kernel/*.deb Depends | grep -oP 'linux-image-\K[^ ,]+')
  rm "$WORK"/kernel/*.deb
  from_debian "$WORK/kernel" "$RELEASE-backports" linux-{base,binary,modules}-"$GOOD"
  mv "$(find "$WORK/kernel" -type f -name 'vmlinuz*')" "$WORK/new-kernel"
}

add_kubernetes() {
  local from=$K8S_LAB/root
  cp "$from"/usr/bin/{kubeadm,kubelet,kubectl,containerd,containerd-shim-runc-v2,ctr} "$from/usr/sbin/runc" "$ROOT/usr/bin/"
  (cd "$from" && cp -r --parents opt/cni etc/containerd etc/sysctl.d/kubernetes.conf etc/ssl/certs/ca-certificates.crt \
    usr/lib/systemd/system/{containerd.service,kubelet.service,kubelet.service.d} "$ROOT")
  printf 'overlay\nbr_netfilter\n' >"$ROOT/etc/modules-load.d/kubernetes.conf"
  dpkg --root "$ROOT" --log /dev/null --force-unsafe-io --install "$WORK"/repository/pool/lab/lab-kernel_1_*.deb >>"$WORK/dpkg.log"
  systemctl --root "$ROOT" --quiet enable containerd kubelet
}
add_modules() {
  cp -a "$WORK/kernel/usr/lib/modules/$GOOD" "$ROOT/usr/lib/modules/"
  cp -r "$ROOT/etc/initramfs-tools" "$ROOT/tmp/settings"
  echo MODULES=list >"$ROOT/tmp/settings/conf.d/modules"
  printf '%s\n' virtio_pci virtio_blk ext4 >"$ROOT/tmp/settings/modules"
  chroot "$ROOT" sh -ec "depmod $GOOD; mkinitramfs -d /tmp/settings -o /tmp/initrd $GOOD" >>"$WORK/dpkg.log" 2>&1
  mv "$ROOT/tmp/initrd" "$WORK/initrd"
  # kernel-install would run depmod again.
  mkdir -p "$ROOT/etc/kernel/install.d"
  ln -s /dev/null "$ROOT/etc/kernel/install.d/50-depmod.install"
}
fill_disk() { # DEVICE
  mount "$1" "$ROOT"
  mount -t proc proc "$ROOT/proc"
  mount --rbind /dev "$ROOT/dev"
  add_kubernetes
  add_modules
  cp "$WORK/lab.asc" "$ROOT/etc/apt/trusted.gpg.d/"
  echo "deb $APT_URL lab main" >"$ROOT/etc/apt/sources.list"
}
# Writes the image to $WORK/system.disk, with Kubernetes and the lab's repository. FUNCTION makes further changes below $ROOT.
create_patchable_disk() { # MORE-MIB [FUNCTION]
  local start size loop status=0
  create_apt_key
  deb_package lab lab-kernel 1; publish lab
  download_kernel
  zstd -qd "$OS_IMAGE/disk.raw.zst" -o "$WORK/system.disk"
  truncate -s "+$1M" "$WORK/system.disk"
  sfdisk --quiet --relocate gpt-bak-std "$WORK/system.disk"
  echo ', +' | sfdisk --quiet --no-reread --no-tell-kernel -N 2 "$WORK/system.disk"
  read -r start size < <(sfdisk --json "$WORK/system.disk" | jq -r '.partitiontable.partitions[1] | "\(.start * 512) \(.size * 512)"')
  mkdir "$ROOT"
  export WORK ROOT K8S_LAB GOOD APT_URL MAC_ADDRESS VM_ADDRESS
  loop=$(losetup --find --show --offset "$start" --sizelimit "$size" "$WORK/system.disk")
  unshare --mount bash -euc "$(declare -f add_kubernetes add_modules fill_disk "${@:2}")
    resize2fs -f $loop >/dev/null; fill_disk $loop; ${2:-:}; sync -f \"\$ROOT\"; mount -o remount,ro \"\$ROOT\"" || status=$?
  losetup --detach "$loop"
  rm -r "$WORK/kernel"
  return $status
}
# Deletes the files for hardware that the VM lacks. Under emulation, it would take minutes to download and verify them.
trim_disk() {
  rm -r "$ROOT"/usr/lib/firmware/* "$ROOT"/boot/initrd.img-* \
    "$ROOT"/usr/lib/modules/*/kernel/{sound,drivers/{gpu,infiniband,media,net/ethernet,net/wireless}}
  sync -f "$ROOT"
  fstrim "$ROOT"
}
# Uploads the OS image `debian`, which has Kubernetes. Its disk remains as $WORK/system.disk.
upload_trimmed_image() {
  create_patchable_disk 450 trim_disk
  zstd -q -1 "$WORK/system.disk" -o "$WORK/disk.raw.zst"
  cp "$OS_IMAGE"/{vmlinuz,initrd.img} "$WORK/"
  muster fleet os-image upload debian "$WORK"
  rm "$WORK"/{vmlinuz,initrd.img,disk.raw.zst}
}

# Publishes a kernel, and a version of the package that depends on it.
publish_kernel() { # VERSION RELEASE INITRAMFS
  install -D -m 644 "$WORK/new-kernel" "$WORK/tree/boot/vmlinuz-$2"
  install -m 644 "$3" "$WORK/tree/boot/initrd.img-$2"
  maintainer_script postinst <<<"[ ! -e /boot/efi ] || /etc/kernel/postinst.d/zz-systemd-boot $2 /boot/vmlinuz-$2"
  deb_package lab "lab-kernel-$2" 1
  deb_package lab lab-kernel "$1" "Depends: lab-kernel-$2"
  publish lab
}
entries() { vm ls /boot/efi/loader/entries | sort -V | xargs; }
node_kernel() { kubectl get node k1 -o 'jsonpath={.status.nodeInfo.kernelVersion} {.status.conditions[?(@.type=="Ready")].status}'; }

# Installs the published kernel GOOD beside the running kernel OLD.
check_good_kernel() {
  check_succeeds "the patch succeeds" muster node patch k1 --yes --timeout 20m
  check_output "patched and rebooted.*kernel ${GOOD//+/.}"
  check "the Node is Ready with the new kernel" "$(node_kernel)" "$GOOD True"
  check_eventually 120 "its boot entry is marked as good" "debian-$OLD.conf debian-$GOOD.conf" entries
}
check_broken_kernel() { # ARGUMENT-OF-PATCH…
  # Without an init program, the kernel finds no root file system, and panics.
  (cd "$TOP" && echo README.md | cpio --quiet --create --format=newc) >"$WORK/broken-initrd"
  publish_kernel 3 "$BROKEN" "$WORK/broken-initrd"
  check_fails "the patch stops" muster node patch "$@" --yes --timeout 20m
  check_output "k1.*the new kernel $BROKEN did not boot"
  check "the kernel has panicked once" "$(console_count 'Kernel panic - not syncing')" 1
  check "the Node is Ready with the previous kernel, and stays cordoned" "$(node_kernel) $(cordons)" "$GOOD True k1/k1"
  check "the broken entry has no tries left" "$(entries)" "debian-$OLD.conf debian-$GOOD.conf debian-$BROKEN+0-1.conf"
  check "the machine reports it" "$(describe_matches k1 KernelBootFailed)" yes
}
