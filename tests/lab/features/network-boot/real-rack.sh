#!/bin/bash
# real-rack.sh: provisions 3 machines that are off with one command. The worker k1 is a QEMU machine with 2 equal disks and 2 NICs.
# Requires root, and `tests/prepare.sh qemu lab-tools bmc`.
#
# k1 is installed to a mirror, after one consent for the pool, with a static address on a VLAN of a bond. It then boots with Secure Boot, gets a
# good and a broken kernel, boots from either disk alone, and rebuilds its mirror on a new disk.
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
SECOND_MAC=52:54:00:00:01:21 DISK_SIZE=5G
LINKS=(-netdev 'socket,id=net,udp=127.0.0.1:7000,localaddr=127.0.0.1:7010' -netdev 'socket,id=net2,udp=127.0.0.1:7001,localaddr=127.0.0.1:7011')

# Starts the VM with these disks, in this boot order.
power_on() { # network|disk SERIAL…
  local serial disks=() order=1 pxe=
  [ "$1" = disk ] || pxe=,bootindex=1
  for serial in "${@:2}"; do
    disks+=(-drive "if=none,id=$serial,format=raw,cache=unsafe,file=$WORK/$serial.disk"
      -device "virtio-blk-pci,drive=$serial,serial=$serial,bootindex=$((++order))")
  done
  start_vm -device "virtio-net-pci,netdev=net,mac=$MAC_ADDRESS,romfile=$pxe" -device "virtio-net-pci,netdev=net2,mac=$SECOND_MAC,romfile=" "${disks[@]}"
}
root_disks() { muster describe node k1 -o json | jq -r 'first(.. | .facts? // empty) | [.disks[] | select(.hasRoot) | .id] | join(" ")'; }
says() { muster describe node k1 -o json | grep -E -- "$1"; } # PATTERN
entries_on() { mdir -b -i "$WORK/$1.disk@@1M" ::/loader/entries | sed 's|.*/||' | sort -V | xargs; } # SERIAL
root_partition_size() { sfdisk --json "$WORK/$1.disk" | jq '.partitiontable.partitions[1].size'; } # SERIAL
raid_state() { vm cat /proc/mdstat | grep -oE '\[[0-9]/[0-9]\]'; }
disk_condition() { muster describe node k1 -o json | jq -r '[.. | objects | select(.type == "DiskDegraded") | .status] | first // "absent"'; }
is_ready_in_this_boot() {
  local boot_id; boot_id=$(vm cat /proc/sys/kernel/random/boot_id) &&
    [ "$(kubectl get node k1 -o 'jsonpath={.status.nodeInfo.bootID} {.status.conditions[?(@.type=="Ready")].status}')" = "$boot_id True" ]
}
check_boot_without_mirror() { # SERIAL [NEW-SERIAL]
  cut_power
  power_on disk "$@"
  RETRY_INTERVAL=10 require 600 "the VM boots from disk $1 alone" vm true
  check "it runs the good kernel with Secure Boot, and has its ESP" \
    "$(vm 'uname -r; mokutil --sb-state; systemctl start boot-efi.mount; findmnt -no FSTYPE /boot/efi' | xargs) $(raid_state)" "$GOOD SecureBoot enabled vfat [2/1]"
  check "its partition has kept its size, at the end of which is the array's metadata" "$(root_partition_size "$1")" "$MEMBER_SIZE"
  check_eventually 400 "it reports only that disk as its root" "$1" root_disks
  check_eventually 120 "it reports DiskDegraded" True disk_condition
}

section "prepare the rack"
build_image
machines n1 n2
serve
upload_trimmed_image
rm "$WORK/system.disk"
serve_repository
create_firmware_and_link
background "$HERE/features/network-boot/switch.py" >"$WORK/switch.log" 2>&1
truncate -s $DISK_SIZE "$WORK"/{A,B,NEW}.disk
mkfs.ext4 -q "$WORK/B.disk" 64M
cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443" }
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, count: 1, nodes: [{ name: n1, address: 192.0.2.11, match: { uuid: ${VM_UUID%21}11 } }] }
    - { name: worker, role: worker, nodes: [{ name: n2, address: 192.0.2.12, match: { uuid: ${VM_UUID%21}12 } }] }
    - name: servers
      role: worker
      install: { osImage: debian, mirror: true }
      host:
        network:
          ethernets: { uplinks: { match: { driver: virtio_net } } }
          bonds: { bond0: { interfaces: [uplinks], parameters: { mode: active-backup } } }
          vlans:
            vlan20: { id: 20, link: bond0, addresses: ["{address}/24"], routes: [{ to: default, via: 192.0.2.1 }], nameservers: { addresses: [192.0.2.1] } }
      # The UUID has the byte order that some BMCs report.
      nodes: [{ name: k1, address: $VM_ADDRESS, match: { uuid: 1eaba15c-0000-0040-8000-000000000021, mac: "$MAC_ADDRESS" } }]
END
apply "$WORK/given.yaml"
start_dnsmasq --range 192.0.2.100-192.0.2.110 --router 192.0.2.1 --dns 192.0.2.1 --interface eth0 --image debian
DNSMASQ=$!
add_container_bmc n1 "${VM_UUID%21}11"
add_container_bmc n2 "${VM_UUID%21}12"
add_bmc k1 $VM_UUID <<<"echo \"\$*\" >>$WORK/vm-power"
printf '[boot]\nargs = "%s"\n' "$FOR_EMULATION" | node exec s1 sh -c 'cat >>/etc/muster/server.toml'
start_bmcs

section "provision the machines"
muster node provision --all --trust-boot-network --yes --timeout 60m </dev/null >"$WORK/provision.log" 2>&1 &
PROVISION=$!
require 120 "its BMC powers the VM on for a network boot" grep -x 'on Pxe' "$WORK/vm-power"
power_on network A B

section "one consent for the pool"
require 1200 "the disk with data stops the installation" says 'muster node wipe-disk k1 B'
check "the empty disk is not written either" "$(du -k "$WORK/A.disk" | cut -f1)" 0
# Muster refuses the consent until it has listed etcd's members.
muster wait cluster/lab --for condition=EtcdQuorum --timeout 10m
check_succeeds "the consent is given" muster node wipe-disk --pool servers --yes
check_output 'may wipe disk A and B'
require 1500 "the VM is installed, and its boot script selects the disk" grep -a 'boots from its disk' "$WORK/console"

section "it joins with Secure Boot, and without DHCP"
cut_power
kill $DNSMASQ
enable_secure_boot
power_on disk A B
RETRY_INTERVAL=10 require 1500 "k1 is Ready" kubectl wait node/k1 --for condition=Ready --timeout 0
OLD=$(vm uname -r)
check "it has Secure Boot and a complete mirror" "$(vm mokutil --sb-state) $(raid_state) $(disk_condition)" "SecureBoot enabled [2/2] absent"
check "both disks hold its root" "$(root_disks)" "A B"
check "its root fills the mirror" "$(($(vm df --output=size -BM / | tr -dc 0-9) > 4200))" 1
check "its address is static, on the VLAN" "$(vm ip -4 -o address | grep -F "$VM_ADDRESS" | grep -v dynamic | awk '{ print $2 }')" vlan20
check "the bond monitors its ports" "$(vm cat /sys/class/net/bond0/bonding/miimon)" 100
check "the bond has both ports, and the switch sees the VLAN" "$(vm cat /sys/class/net/bond0/bonding/slaves | wc -w) $(grep -cm1 'VLAN 20' "$WORK/switch.log")" "2 1"
check "no unit has failed" "$(vm systemctl --failed --no-legend --plain || echo unreachable)" ""
wait $PROVISION && STATUS=0 || STATUS=$?
check "the provisioning has succeeded: $(tail -n 1 "$WORK/provision.log")" $STATUS 0

section "a good kernel, after Debian's package has installed shim again"
vm 'rm /boot/efi/EFI/*/*shim* /boot/efi/EFI/BOOT/* && dpkg-reconfigure --frontend noninteractive systemd-boot'
publish_kernel 2 "$GOOD" "$WORK/initrd"
check_good_kernel
check_eventually 120 "the other disk has the same entries" "$(entries)" entries_on B

section "a broken kernel"
check_broken_kernel k1
check_eventually 120 "the other disk has no tries for it either" "$(entries)" entries_on B
muster operation cancel "$(last_patch .id)" --yes

section "either disk alone"
MEMBER_SIZE=$(root_partition_size A)
check_boot_without_mirror A
check_boot_without_mirror B NEW
check "the broken kernel was not tried again" "$(console_count 'Kernel panic - not syncing')" 1

section "replace the failed disk"
check_succeeds "the new disk is added" vm boot-mirror add /dev/disk/by-id/virtio-NEW
check "it has the boot entries" "$(entries_on NEW)" "$(entries)"
check_eventually 900 "DiskDegraded ends with the rebuild" absent disk_condition
check "the mirror is complete" "$(raid_state)" "[2/2]"
RETRY_INTERVAL=10 require 600 "k1 is Ready again" is_ready_in_this_boot
check_eventually 120 "it reports the new disk as part of its root" "B NEW" root_disks
verify_cluster 1 2
