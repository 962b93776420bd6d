#!/bin/bash
# reinstall.sh: takes a worker through `muster node reinstall`, until it is Ready again. Requires root, and `tests/prepare.sh qemu lab-tools bmc`.
#
# Emulation is slow, so the worker first runs as a lab machine that reports the UUID, the MAC address and the disks of a QEMU machine. The VM
# takes its place at the power-on. One of its disks holds an earlier installation, and the other holds data.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/apt-helpers.sh
. "$HERE/apt-helpers.sh"
# shellcheck source=tests/lab/vm-helpers.sh
. "$HERE/vm-helpers.sh"
# shellcheck source=tests/lab/bmc-helpers.sh
. "$HERE/bmc-helpers.sh"

old_root() { debugfs "$@" "$WORK/system.disk?offset=$(sfdisk --json "$WORK/system.disk" | jq '.partitiontable.partitions[1].start * 512')" 2>/dev/null; }
create_disks() {
  truncate -s 5G "$WORK/system.disk"
  old_root -w -R 'mkdir /earlier-installation'
  check "the system disk holds an earlier installation" "$(count earlier-installation old_root -R 'ls -p /')" 1
  # Large enough for the image.
  mkfs.ext4 -q -d "$TOP/docs" "$WORK/data.disk" 3G
  cp "$WORK/data.disk" "$WORK/data.original"
}
# Makes a lab machine list the VM's disks in sysfs, with its root file system on SYSTEM.
show_disks() { # NODE
  node exec "$1" install /dev/stdin /usr/local/sbin/show-disks <<'END'
#!/bin/sh -e
mount -t tmpfs tmpfs /sys/block
cd /sys/block
for disk in vda vdb; do
  mkdir -p $disk/device
  echo 10485760 >$disk/size
  echo 0 | tee $disk/ro >$disk/removable
done
echo DATA >vda/serial; echo 254:0 >vda/dev
echo SYSTEM >vdb/serial; echo 254:16 >vdb/dev
mkdir vdb/vdb2
echo 2 >vdb/vdb2/partition
mountpoint --fs-devno / >vdb/vdb2/dev
END
  printf '[Service]\nExecStartPre=show-disks\n' | node exec "$1" install -D -m 644 /dev/stdin /etc/systemd/system/muster-agent.service.d/disks.conf
}
power_on() {
  start_vm -device "virtio-net-pci,netdev=net,mac=$MAC_ADDRESS,romfile=,bootindex=1" \
    -drive "if=none,id=data,format=raw,file=$WORK/data.disk" -device virtio-blk-pci,drive=data,serial=DATA \
    -drive "if=none,id=system,format=raw,cache=unsafe,file=$WORK/system.disk" -device virtio-blk-pci,drive=system,serial=SYSTEM,bootindex=2
}
root_disks() { muster describe node n2 -o json | jq -r 'first(.. | .facts? // empty) | [.disks[] | select(.hasRoot) | .id] | join(" ")'; }
find_pending() { ID=$(muster get nodes --phase PendingApproval -o json | jq -er '.items[].id'); }
switches() { xargs <"$WORK/switches"; }

section "form the cluster"
build_image
machine n1
MAC=$MAC_ADDRESS machine n2 $VM_ADDRESS
show_disks n2
serve
upload_trimmed_image
serve_repository
create_disks
create_firmware_and_link
cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443" }
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, nodes: [{ name: n1, match: { uuid: ${VM_UUID%21}11 } }] }
    - { name: worker, role: worker, install: { osImage: debian, disk: { serial: SYSTEM } }, nodes: [{ name: n2, match: { uuid: $VM_UUID } }] }
END
apply "$WORK/given.yaml"
start_dnsmasq --range $VM_ADDRESS-$VM_ADDRESS --router 192.0.2.1 --dns 192.0.2.1 --interface eth0 --image debian
add_container_bmc n1 "${VM_UUID%21}11"
add_container_bmc n2 $VM_UUID
printf '[boot]\nargs = "%s"\n' "$FOR_EMULATION" | node exec s1 sh -c 'cat >>/etc/muster/server.toml'
start_bmcs
muster node provision --all --trust-boot-network --yes --timeout 12m 2>&1 | tail -n 1
wait_for_observer
check "the worker runs from its system disk" "$(root_disks)" SYSTEM
OLD_NODE=$(kubectl get node n2 -o 'jsonpath={.metadata.uid}')
# From here on, the BMC does not boot the lab machine again.
: >"$WORK/switches"
cat >"$WORK/bmc/n2" <<END
#!/bin/bash
echo "\$*" >>$WORK/switches
[ "\$1" = on ] || exec $HERE/node.sh down n2
END

section "drain, remove and power off"
workload tenant 1 0 n2
muster node reinstall n2 --yes --no-wait
OPERATION=$(last_operation reinstall)
check_eventually 120 "the drain waits for a PodDisruptionBudget" 1 count 'may not be evicted' muster get nodes n2 -o wide
check "the machine keeps its power" "$(switches)" ""
kubectl delete poddisruptionbudget tenant
require 300 "the BMC powers the machine on for a network boot" grep -x 'on Pxe' "$WORK/switches"
check "it was powered off first" "$(cut -d' ' -f1 "$WORK/switches" | xargs)" "off on"
check "its Node is gone" "$(kubectl get nodes -o name)" node/n1
check "no entry of its earlier system waits for approval" "$(find_pending || echo none)" none

section "boot from the network, and approve"
power_on
RETRY_INTERVAL=10 require 1200 "the VM waits for approval" find_pending
require 60 "its console shows its key" grep -a key=sha256: "$WORK/console"
check_eventually 60 "the operation names the command for the approval" 1 count 'muster node approve ID --pool worker --name n2' \
  muster describe operation "$OPERATION"
muster node approve "$ID" --pool worker --name n2 --fingerprint "$(grep -aom1 'key=sha256:[0-9a-f]*' "$WORK/console" | cut -d= -f2)"

section "overwrite the system disk, without a further command"
require 1800 "the VM is installed, and its boot script selects the disk" grep -a 'boots from its disk' "$WORK/console"

section "join under the same name"
check_succeeds "the reinstall succeeds" muster operation wait "$OPERATION" --timeout 30m
check "a new Node has the name, and is Ready and schedulable" \
  "$(kubectl get node n2 -o json | jq -c --arg old "$OLD_NODE" '[.metadata.uid != $old, (.status.conditions[] | select(.type == "Ready").status), .spec.unschedulable]')" \
  '[true,"True",null]'
check "that Node is the VM" "$(kubectl get node n2 -o 'jsonpath={.status.nodeInfo.bootID}')" "$(vm cat /proc/sys/kernel/random/boot_id)"
check "the VM ran from memory once, and then from its disk" "$(console_count 'Command line:.*muster.server') $(console_count 'Command line:.*root=')" "1 1"
check "it reports its system disk, which a later reinstall may overwrite" "$(root_disks)" SYSTEM
check "the earlier installation is gone" "$(count earlier-installation vm ls /)" 0
check "Muster knows 2 machines" "$(muster get nodes -o json | jq '.items | length')" 2
check_succeeds "the evicted workload runs again" kubectl rollout status deployment/tenant --timeout 10m
verify_cluster 1 1
check_succeeds "the cluster is healthy" wait_until_healthy 300
capture muster status
check_output 'No problems'
check "the BMC switched the power only twice" "$(count . cat "$WORK/switches")" 2

cut_power
check "the data disk is unchanged, byte for byte" "$(cmp "$WORK/data.disk" "$WORK/data.original" && echo yes)" yes
