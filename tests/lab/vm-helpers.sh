# shellcheck shell=bash
# Sourced after lab.sh by the tests that boot the reference image in QEMU.
#
#   OS_IMAGE   a directory in which to keep the image, and the key for `ssh root@192.0.2.21`. Default: target/empty-rack
#   ACCEL=kvm  if KVM can run the firmware. By default the VM is emulated

# shellcheck disable=SC2034 # for the tests
OS_IMAGE=${OS_IMAGE:-$TOP/target/empty-rack} MAC_ADDRESS=52:54:00:00:00:21 VM_ADDRESS=192.0.2.21
OVMF=/usr/share/OVMF
# Polling takes CPU time from the emulated machine.
# shellcheck disable=SC2034 # for `retry`
RETRY_INTERVAL=2
# With the features of `max`, the guest copies memory with instructions that QEMU emulates slowly.
CPU=qemu64,+ssse3,+sse4.1,+sse4.2,+popcnt,+aes,+pclmulqdq

build_image() {
  mkdir -p "$OS_IMAGE"
  [ -e "$OS_IMAGE/key" ] || ssh-keygen -q -t ed25519 -N '' -f "$OS_IMAGE/key"
  if [ ! -e "$OS_IMAGE/disk.raw.zst" ] || [ -n "$(find "$TOP/deploy/image" -newer "$OS_IMAGE/disk.raw.zst")" ]; then
    # Under emulation, compiling Debian's AppArmor profiles adds most of a minute to each boot.
    mkdir -p "$WORK/overlay/etc/systemd/system"
    ln -s /dev/null "$WORK/overlay/etc/systemd/system/apparmor.service"
    "$TOP/deploy/image/build.sh" --zstd-level 3 --overlay "$WORK/overlay" --ssh-key "$OS_IMAGE/key.pub" "$OS_IMAGE"
  fi
}

create_firmware_and_link() {
  cp "$OVMF/OVMF_VARS_4M.fd" "$WORK/firmware"
  ip -n muster-lab tuntap add vm mode tap
  ip -n muster-lab link set vm master br0 up
}
# Starts QEMU. The arguments add the disks, and a NIC for the netdev `net`.
start_vm() { # ARGUMENT…
  background qemu-system-x86_64 -machine q35 -accel "${ACCEL:-tcg}" -cpu "$CPU" -m 2048 -nodefaults -display none \
    -uuid 5ca1ab1e-0000-4000-8000-000000000021 -chardev "file,id=console,path=$WORK/console,append=on" -serial chardev:console \
    -drive "if=pflash,format=raw,readonly=on,file=$OVMF/OVMF_CODE_4M.fd" -drive "if=pflash,format=raw,file=$WORK/firmware" \
    -fw_cfg name=opt/org.tianocore/IPv6PXESupport,string=no -device virtio-rng-pci -netdev tap,id=net,ifname=vm,script=no,downscript=no \
    "$@" </dev/null >>"$WORK/qemu.log" 2>&1
  VM=$!
}
cut_power() { kill -KILL "$VM"; wait "$VM" 2>/dev/null || true; }
vm() { # COMMAND…
  in_lab ssh -n -F /dev/null -i "$OS_IMAGE/key" -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=error \
    "root@$VM_ADDRESS" "$@"
}
console_count() { grep -ac -- "$1" "$WORK/console" || true; } # PATTERN
