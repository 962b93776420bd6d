#!/bin/bash
# patch-kernel.sh: updates the kernel of the reference image in QEMU. A good kernel boots and is marked as good. A broken one falls back by
# itself, and stops the patch before the next worker. Requires root, and `tests/prepare.sh qemu lab-tools`.
#
# Emulation is slow, so the host prepares all it can: it puts Kubernetes and the new kernel's modules on the VM's disk, and builds the initramfs.
# The new kernel is that of Debian's backports. Its package has only the files in /boot, and runs Debian's hook for systemd-boot.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/apt-helpers.sh
. "$HERE/apt-helpers.sh"
# shellcheck source=tests/lab/vm-helpers.sh
. "$HERE/vm-helpers.sh"
# shellcheck source=tests/lab/prepare/debian.sh
. "$HERE/prepare/debian.sh"
ROOT=$WORK/root BROKEN=99.0.0-amd64

# Unpacks the newest kernel of backports into $WORK/kernel, and sets GOOD to its release.
download_kernel() {
  download_from_debian "$WORK/kernel" "$RELEASE-backports" linux-image-amd64
  GOOD=$(dpkg-deb --field "$WORK"/kernel/*.deb Depends | grep -oP 'linux-image-\K[^ ,]+')
  rm "$WORK"/kernel/*.deb
  from_debian "$WORK/kernel" "$RELEASE-backports" linux-{base,binary,modules}-"$GOOD"
  mv "$(find "$WORK/kernel" -type f -name 'vmlinuz*')" "$WORK/vmlinuz"
}

add_kubernetes() {
  local from=$K8S_LAB/root
  cp "$from"/usr/bin/{kubeadm,kubelet,kubectl,containerd,containerd-shim-runc-v2,ctr} "$from/usr/sbin/runc" "$ROOT/usr/bin/"
  (cd "$from" && cp -r --parents opt/cni etc/containerd etc/sysctl.d/kubernetes.conf etc/ssl/certs/ca-certificates.crt \
    usr/lib/systemd/system/{containerd.service,kubelet.service,kubelet.service.d} "$ROOT")
  printf 'overlay\nbr_netfilter\n' >"$ROOT/etc/modules-load.d/kubernetes.conf"
  dpkg --root "$ROOT" --log /dev/null --force-unsafe-io --install "$WORK"/muster-agent_*.deb "$WORK"/repository/pool/lab/lab-kernel_1_*.deb >>"$WORK/dpkg.log"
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
customise_disk() {
  mount -o "loop,offset=$(($(sfdisk --json "$WORK/system.disk" | jq '.partitiontable.partitions[1].start') * 512))" "$WORK/system.disk" "$ROOT"
  mount -t proc proc "$ROOT/proc"
  mount --rbind /dev "$ROOT/dev"
  add_kubernetes
  add_modules
  # The partition already fills the disk.
  rm -r "$ROOT/etc/repart.d"
  echo k1 >"$ROOT/etc/hostname"
  printf '[Match]\nMACAddress=%s\n[Network]\nAddress=%s/24\nGateway=192.0.2.1\nDNS=192.0.2.1\n' "$MAC_ADDRESS" "$VM_ADDRESS" \
    >"$ROOT/etc/systemd/network/10-lab.network"
  cp "$WORK/lab.asc" "$ROOT/etc/apt/trusted.gpg.d/"
  echo "deb $APT_URL lab main" >"$ROOT/etc/apt/sources.list"
  sync -f "$ROOT"
}
create_disk() {
  local start
  zstd -qd "$OS_IMAGE/disk.raw.zst" -o "$WORK/system.disk"
  truncate -s 8G "$WORK/system.disk"
  sfdisk --quiet --relocate gpt-bak-std "$WORK/system.disk"
  echo ', +' | sfdisk --quiet --no-reread --no-tell-kernel -N 2 "$WORK/system.disk"
  start=$(($(sfdisk --json "$WORK/system.disk" | jq '.partitiontable.partitions[1].start') * 512))
  LOOP=$(losetup --find --show --offset "$start" --sizelimit 7G "$WORK/system.disk")
  resize2fs -f "$LOOP" >/dev/null || { losetup --detach "$LOOP"; false; }
  losetup --detach "$LOOP"
  mkdir "$ROOT"
  export WORK ROOT K8S_LAB GOOD APT_URL MAC_ADDRESS VM_ADDRESS
  unshare --mount bash -euc "$(declare -f add_kubernetes add_modules customise_disk); customise_disk"
  rm -r "$WORK/kernel"
}

# Publishes a kernel, and a version of the package that depends on it.
publish_kernel() { # VERSION RELEASE INITRAMFS
  install -D -m 644 "$WORK/vmlinuz" "$WORK/tree/boot/vmlinuz-$2"
  install -m 644 "$3" "$WORK/tree/boot/initrd.img-$2"
  maintainer_script postinst <<<"[ ! -e /boot/efi ] || /etc/kernel/postinst.d/zz-systemd-boot $2 /boot/vmlinuz-$2"
  deb_package lab "lab-kernel-$2" 1
  deb_package lab lab-kernel "$1" "Depends: lab-kernel-$2"
  publish lab
}
entries() { vm ls /boot/efi/loader/entries | sort -V | xargs; }
node_kernel() { kubectl get node k1 -o 'jsonpath={.status.nodeInfo.kernelVersion} {.status.conditions[?(@.type=="Ready")].status}'; }

section "prepare the VM"
build_image
create_apt_key
deb_package lab lab-kernel 1; publish lab
download_kernel
create_disk
machines n1 n2
serve_repository
create_firmware_and_link
start_vm -device "virtio-net-pci,netdev=net,mac=$MAC_ADDRESS,romfile=" \
  -drive "if=none,id=system,format=raw,file=$WORK/system.disk" -device virtio-blk-pci,drive=system,bootindex=1

section "form the cluster"
serve
cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443" }
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, count: 1, nodes: [$(listed n1)] }
    - { name: worker, role: worker, maxUnavailable: 2, nodes: [{ name: k1, address: $VM_ADDRESS }, $(listed n2)] }
END
apply "$WORK/given.yaml" n1 n2 k1
agents n1 n2
use_suites n2 lab
node exec n2 sh -c 'apt-get update && apt-get install --yes lab-kernel' >>"$WORK/dpkg.log" 2>&1
require 600 "the VM has booted" vm true
OLD=$(vm uname -r)
# The workloads settle on the other machines.
wait_for_observer
vm "$(sed 's/muster-agent run /muster-agent install /' "$WORK/line-k1")" >>"$WORK/install-k1.log" 2>&1
muster wait cluster/lab --for control-planes=1,workers=2 --timeout 15m 2>&1 | tail -n 1

section "a good kernel"
publish_kernel 2 "$GOOD" "$WORK/initrd"
vm umount /boot/efi
check_fails "the patch is refused while the ESP is not mounted" muster node patch k1 --yes --timeout 5m
check_output '/boot/efi is not mounted'
vm mount /boot/efi
check_succeeds "the patch succeeds" muster node patch k1 --yes --timeout 20m
check_output "patched and rebooted.*kernel ${GOOD//+/.}"
check "the Node is Ready with the new kernel" "$(node_kernel)" "$GOOD True"
check_eventually 120 "its boot entry is marked as good" "debian-$OLD.conf debian-$GOOD.conf" entries

section "a broken kernel"
publish_kernel 3 "$BROKEN" /dev/null
check_fails "the patch stops" muster node patch --pool worker --yes --timeout 20m
check_output "k1.*the new kernel $BROKEN did not boot"
check "the kernel has panicked once" "$(console_count 'Kernel panic - not syncing')" 1
check "the Node is Ready with the previous kernel, and stays cordoned" "$(node_kernel) $(cordons)" "$GOOD True k1/k1"
check "the broken entry has no tries left" "$(entries)" "debian-$OLD.conf debian-$GOOD.conf debian-$BROKEN+0-1.conf"
check "the machine reports it" "$(describe_matches k1 KernelBootFailed)" yes
muster operation retry "$(last_patch .id)"
check_fails "a retry does not pass the kernel on" muster operation wait "$(last_patch .id)" --timeout 10m
check_output 'has no tries left'
check "the other worker has downloaded it, but is not patched" "$(count 'prepare-patch +Done' muster job list n2) $(installed n2 lab-kernel)" "1 1"
muster operation cancel "$(last_patch .id)" --yes
check_eventually 60 "a cancellation uncordons the canary" / cordons
verify_cluster 1 2
