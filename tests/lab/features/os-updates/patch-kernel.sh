#!/bin/bash
# patch-kernel.sh: updates the kernel of the reference image in QEMU. A good kernel boots and is marked as good. A broken one falls back by
# itself, and stops the patch before the next worker. Requires root, and `tests/prepare.sh qemu lab-tools`.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/apt-helpers.sh
. "$HERE/apt-helpers.sh"
# shellcheck source=tests/lab/vm-helpers.sh
. "$HERE/vm-helpers.sh"

# Configures what an installation by Muster would.
customise_disk() {
  dpkg --root "$ROOT" --log /dev/null --force-unsafe-io --install "$WORK"/muster-agent_*.deb >>"$WORK/dpkg.log"
  # The partition already fills the disk.
  rm -r "$ROOT/etc/repart.d"
  echo k1 >"$ROOT/etc/hostname"
  printf '[Match]\nMACAddress=%s\n[Network]\nAddress=%s/24\nGateway=192.0.2.1\nDNS=192.0.2.1\n' "$MAC_ADDRESS" "$VM_ADDRESS" \
    >"$ROOT/etc/systemd/network/10-lab.network"
}

section "prepare the VM"
build_image
create_patchable_disk 7000 customise_disk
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
check_good_kernel

section "a broken kernel"
check_broken_kernel --pool worker
muster operation retry "$(last_patch .id)"
check_fails "a retry does not pass the kernel on" muster operation wait "$(last_patch .id)" --timeout 10m
check_output 'has no tries left'
check "the other worker has downloaded it, but is not patched" "$(count 'prepare-patch +Done' muster get jobs --node n2) $(installed n2 lab-kernel)" "1 1"
muster operation cancel "$(last_patch .id)" --yes
check_eventually 60 "a cancellation uncordons the canary" / cordons
verify_cluster 1 2
