#!/bin/bash
# empty-rack.sh [empty|reused]: follows docs/provisioning/empty-rack.md, from a VM with an empty disk to a Ready worker. Requires root.
# Packages: dnsmasq-base ipxe openssh-client ovmf qemu-system-x86, and those of deploy/image/build.sh.
#
# The control plane is a lab machine. The VM has UEFI, always tries the network first, and has a second disk with data. It boots through
# proxyDHCP and is approved once. It refuses an ambiguous selector and the disk with data, loses power while it writes the image, completes
# the installation, and joins from its disk with the software of a bundle.
#
#   reused     dnsmasq is the only DHCP server, and the system disk holds an old file system, so it needs `muster node wipe-disk`
#   OS_IMAGE   a directory in which to keep the image, and the key for `ssh root@192.0.2.21`. Default: target/empty-rack
#   ACCEL=kvm  if KVM can run the firmware. By default the VM is emulated
set -euo pipefail
# shellcheck source=tests/common.sh
. "$(dirname "$0")/../../../common.sh"
VARIANTS=(empty reused)
VARIANT=${1:-empty}
is_among "$VARIANT" "${VARIANTS[@]}" || usage
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/bundle-helpers.sh
. "$HERE/bundle-helpers.sh"
# shellcheck source=tests/lab/vm-helpers.sh
. "$HERE/vm-helpers.sh"

# Applies the manual's cluster file with the lab's network plugin, and with this disk selector for the workers.
apply_with_disk() { # SELECTOR
  with_lab_version "$TOP/examples/clusters/empty-rack.yaml" |
    sed "s/^ *\(# \)\?addons:.*/  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]/; s/disk: {.*/disk: $1/" >"$WORK/cluster.yaml"
  muster cluster apply -f "$WORK/cluster.yaml" --yes
}
start_other_dhcp_server() {
  background dnsmasq --no-daemon --conf-file=/dev/null --port=0 --dhcp-leasefile="$WORK/leases" --dhcp-range=$VM_ADDRESS,$VM_ADDRESS \
    --dhcp-option=option:dns-server,192.0.2.1 </dev/null >"$WORK/dhcp.log" 2>&1
}

create_vm() {
  create_firmware_and_link
  truncate -s 12G "$WORK/system.disk"
  [ "$VARIANT" = empty ] || mkfs.ext4 -q -E lazy_itable_init=1,lazy_journal_init=1 "$WORK/system.disk"
  # Large enough for the image, so that only its data protects it.
  mkfs.ext4 -q -d "$TOP/docs" "$WORK/data.disk" 2G
  cp "$WORK/data.disk" "$WORK/data.original"
}
# The NIC has no option ROM, so the firmware's own PXE client loads iPXE. The data disk is the first that Linux finds.
power_on() {
  start_vm -device "virtio-net-pci,netdev=net,mac=$MAC_ADDRESS,romfile=,bootindex=1" \
    -drive "if=none,id=data,format=raw,file=$WORK/data.disk" -device virtio-blk-pci,drive=data,serial=DATA \
    -drive "if=none,id=system,format=raw,file=$WORK/system.disk" -device virtio-blk-pci,drive=system,serial=SYSTEM,bootindex=2
}
written_mib() { du -m "$WORK/system.disk" | cut -f1; }
has_written() { [ "$(written_mib)" -ge "$1" ]; } # MIB

find_pending() { ID=$(muster get nodes --phase PendingApproval -o json | jq -er --arg address "$1" '.items[] | select(.facts.addresses | index($address)) | .id'); }
approve() { muster node approve "$ID" --role "$1" --name "$2" --fingerprint "$(grep -aom1 'key=sha256:[0-9a-f]*' "$3" | cut -d= -f2)"; } # ROLE NAME LOG
says() { muster describe node w1 -o json | grep -E -- "$1"; } # PATTERN
is_ready() { kubectl wait "node/$1" --for condition=Ready --timeout 0; }

section "1. install the server"
build_image
machine n1
serve

section "2. build and upload the image"
cp "$OS_IMAGE"/{vmlinuz,initrd.img,disk.raw.zst} "$WORK/"
muster fleet os-image upload debian "$WORK"
rm "$WORK"/{vmlinuz,initrd.img,disk.raw.zst}

section "3. apply the cluster file"
apply_with_disk '{ maxSize: 1T }'

section "4. create and upload the bundle"
create_bundle "${KUBERNETES#v}" "$WORK/bundle.tar" -f "$WORK/cluster.yaml"
muster fleet bundle upload "$WORK/bundle.tar"
rm "$WORK/bundle.tar"
in_lab iptables --append INPUT --protocol tcp --dport 443 --jump REJECT

section "5. start dnsmasq"
if [ "$VARIANT" = empty ]; then
  start_other_dhcp_server
  start_dnsmasq --proxy 192.0.2.0/24
else
  start_dnsmasq --range $VM_ADDRESS-$VM_ADDRESS --router 192.0.2.1 --dns 192.0.2.1 --interface eth0 --image debian
fi

section "6. power the machines on, and approve them"
create_vm
power_on
node exec n1 muster-agent install --server $SERVER_ADDRESS:9443 --ca-hash "$(root_pin)"
require 60 "the control plane waits for approval" find_pending 192.0.2.11
node exec n1 journalctl --unit muster-agent >"$WORK/n1.log"
approve control-plane n1 "$WORK/n1.log"
require 900 "the VM boots from the network and waits for approval" find_pending $VM_ADDRESS
check "it reports its disks and CPUs" "$(muster describe node "$ID" -o json | jq -c 'first(.. | .facts? // empty) | [.cpus, .disks[].serial]')" '[1,"DATA","SYSTEM"]'
require 60 "its console shows its key" grep -a key=sha256: "$WORK/console"
UNUSED_MIB=$(written_mib)
approve worker w1 "$WORK/console"

section "the installation needs one disk without data"
require 120 "an ambiguous selector stops it, and lists both disks" says '2 disks match.*serial DATA.*serial SYSTEM'
apply_with_disk '{ serial: DATA }'
require 300 "a disk with data stops it, and names the command for the consent" says 'muster node wipe-disk w1 DATA'
check "nothing is written" "$(written_mib)" "$UNUSED_MIB"
apply_with_disk '{ minSize: 10G }'
if [ "$VARIANT" = reused ]; then
  require 300 "the old file system stops it" says 'muster node wipe-disk w1 SYSTEM'
  # Muster refuses the consent between `kubeadm init` and its first list of etcd's members.
  muster wait cluster/rack --for condition=EtcdQuorum --timeout 10m
  muster node wipe-disk w1 SYSTEM --yes
fi

section "the power fails during the write"
RETRY_INTERVAL=0.5 retry 600 has_written $((UNUSED_MIB + 100))
cut_power
check "the disk is incomplete, with $(written_mib) MiB" "$(($(written_mib) < 1000))" 1
power_on
require 1200 "the VM installs again, and then its boot script selects the disk" grep -a 'boots from its disk' "$WORK/console"
check "it resumed with its identity" "$(console_count 'resuming an interrupted installation')" 1

section "the VM joins from its disk"
require 1800 "the worker is Ready" is_ready w1
kubectl get nodes -o wide
muster wait "node/$ID" --for phase=Ready --timeout 2m
check "Muster knows 2 machines" "$(muster get nodes -o json | jq '.items | length')" 2
check "the VM ran from memory twice, and then from its disk" "$(console_count 'Command line:.*muster.server') $(console_count 'Command line:.*root=')" "2 1"
# shellcheck disable=SC2016 # for the VM's shell
check "its root is on the selected disk" "$(vm 'lsblk -dno SERIAL "/dev/$(lsblk -no PKNAME "$(findmnt -no SOURCE /)")"')" SYSTEM
check "its root fills the disk" "$(($(vm df --output=size -BG / | tr -dc 0-9) >= 11))" 1
check "no unit has failed" "$(vm systemctl --failed --no-legend --plain || echo unreachable)" ""
kubectl run hello --image "$(tools_image)" --restart Never --overrides '{"spec":{"nodeName":"w1"}}' --command -- \
  curl --fail --max-time 10 --retry 30 --retry-delay 2 --retry-all-errors http://web.observer.svc.cluster.local
check_eventually 400 "a Pod on it calls a Service by name" Succeeded kubectl get pod hello -o 'jsonpath={.status.phase}'
# shellcheck disable=SC2016 # for the VM's shell
check "Debian's kernel hook writes the boot entry again" \
  "$(vm 'cd /boot/efi && rm -r debian/* loader/entries/* && /etc/kernel/postinst.d/zz-systemd-boot "$(uname -r)" "/boot/vmlinuz-$(uname -r)" >&2 &&
    grep -hc -e "^linux " -e "^initrd " -e "^options .*root=UUID=$(findmnt -no UUID /)" loader/entries/*')" 3
verify_cluster 1 1

cut_power
check "the data disk is unchanged, byte for byte" "$(cmp "$WORK/data.disk" "$WORK/data.original" && echo yes)" yes
