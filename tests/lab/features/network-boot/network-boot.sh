#!/bin/bash
# network-boot.sh: tests the path from `muster server run` to a Ready diskless machine. Requires root, and the output of
# `RELEASE=yes tests/network-boot/prepare.sh` in $MUSTER_NETWORK_BOOT, to which it adds an image that can join a cluster.
# Packages: qemu-system-x86 dnsmasq-base busybox-static openssh-client, and those of tests/network-boot/image.sh.
#
# The first control plane is a lab machine. The worker is a VM that gets its address, kernel, image and agent over the network, loses
# power, and returns without state. A second control plane loses power twice during its join: before it joins etcd, and as a learner.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
FILES=${MUSTER_NETWORK_BOOT:-$TOP/target/network-boot} WEB=192.0.2.1:8088
IMAGE=$FILES/kubernetes

start_daemon() { background "$@" </dev/null >>"$WORK/$1.log" 2>&1; } # COMMAND…
network() { # adds DHCP, and a web server with kernel and image
  local script="http://$SERVER_ADDRESS:9080/boot/ipxe?kernel=http://$WEB/vmlinuz&initrd=http://$WEB/image.cpio.zst&args=console=ttyS0"
  start_daemon busybox httpd -f -p "$WEB" -h "$IMAGE"
  start_daemon dnsmasq --no-daemon --conf-file=/dev/null --port=0 --interface=br0 --bind-interfaces --user=root --dhcp-leasefile="$WORK/leases" \
    --dhcp-range=192.0.2.100,192.0.2.150,1h --dhcp-host=52:54:00:00:00:21,192.0.2.21 --dhcp-boot="$script" --dhcp-option=option:dns-server,192.0.2.1
}
power_on() { # boots a diskless VM. Set ACCEL=kvm if KVM can run the firmware
  ip -n muster-lab link del machine 2>/dev/null || true
  ip -n muster-lab tuntap add machine mode tap; ip -n muster-lab link set machine master br0 up
  start_daemon qemu-system-x86_64 -accel "${ACCEL:-tcg,thread=multi}" -cpu max -m 4096 -smp 2 -display none -serial "file:$WORK/console" -no-reboot \
    -uuid 5ca1ab1e-0000-4000-8000-000000000021 -netdev tap,id=n0,ifname=machine,script=no,downscript=no \
    -device virtio-net-pci,netdev=n0,mac=52:54:00:00:00:21 -boot n
  MACHINE=$!
}
boot_empty() { # NODE: boots the same lab machine with an empty disk
  MAC=52:54:00:00:00:1${1#n} machine "$1"
}
request_approval() { # NODE: starts its agent without a token, waits until it is pending, and sets ID
  node exec "$1" muster-agent run --server $SERVER_ADDRESS:9443 --ca-hash "$(root_pin)" \
    </dev/null >"$WORK/agent-$1.log" 2>&1 &
  wait_until_pending "192.0.2.1${1#n}"
}
nodes() { # FIELD CONDITION: prints FIELD of the nodes that match a Python expression
  muster -q get nodes -o json | python3 -c 'import json,sys
for n in json.load(sys.stdin)["items"]:
    if eval(sys.argv[2], {}, {"n": n, "phase": n.get("phase"), "name": n.get("name")}): print(n.get(sys.argv[1], ""))' "$1" "$2"
}
is_pending() { ID=$(nodes id "phase == 'PendingApproval' and '$1' in n['facts']['addresses']"); [ -n "$ID" ]; }
wait_until_pending() { require 900 "$1 waits for approval" is_pending "$1"; } # ADDRESS
is_disconnected() { [ "$(nodes id "n['id'] == '$1' and not n.get('connected')")" = "$1" ]; }
is_in() { [ "$(nodes phase "name == '$1'")" = "$2" ]; }
has_members() { [ "$(etcd_members | grep -c :2380)" = "$1" ]; }
run_logged() { echo "\$ $*"; "$@" 2>&1; } # prints the command, then runs it
is_recognised() { [ -n "$(nodes previousName "n['id'] == '$ID'")" ]; }
save_suggestion() { muster get nodes 2>&1 | grep -o "muster node approve $ID --fingerprint .*" >"$WORK/next"; }
printed() { # runs the command that `muster get nodes` suggests for the pending machine
  # There is none while Muster probes the node that has the same hardware.
  require 60 "Muster suggests a command" save_suggestion
  read -ra line <"$WORK/next"; run_logged "${line[@]}"
}
key() { grep -aom1 'key=sha256:[0-9a-f]*' "$1" | cut -d= -f2; } # CONSOLE: prints the key fingerprint

if ! [ -e "$IMAGE/image.cpio.zst" ]; then
  "$TOP/tests/network-boot/image.sh" "$IMAGE" "$K8S_LAB/root"
fi
server_host s1
tar -C "$FILES/release" -c . | node exec s1 sh -c 'rm -r /usr/lib/muster/boot/*; tar -C /usr/lib/muster/boot -x'
boot_empty n1

section "muster server run"
serve; network; power_on; START=$(date +%s)
run_logged muster cluster create prod --endpoint k8s.prod:6443 --kubernetes "$KUBERNETES"
with_lab_version "$HERE/features/network-boot/network-boot.yaml" >"$WORK/network-boot.yaml"
muster -q cluster apply -f "$WORK/network-boot.yaml" >"$WORK/apply.txt" # adds the network plugin

section "the first control plane"
request_approval n1
run_logged muster node approve "$ID" --role control-plane --fingerprint "$(key "$WORK/agent-n1.log")"
run_logged muster wait "node/$ID" --for phase=Ready

section "a machine without a disk"
wait_until_pending 192.0.2.21; retry 60 key "$WORK/console"
echo "it waits $(( $(date +%s) - START )) s after power on"; START=$(date +%s)
run_logged muster get nodes
run_logged muster node approve "$ID" --role worker --fingerprint "$(key "$WORK/console")"
run_logged muster wait "node/$ID" --for phase=Ready
echo "Ready $(( $(date +%s) - START )) s later"
kubectl get nodes -o wide

section "it loses power, and comes back with empty memory"
kill -KILL "$MACHINE"; wait "$MACHINE" 2>/dev/null || true; START=$(date +%s)
retry 60 is_disconnected "$ID"; echo "its agent counted as attached for $(( $(date +%s) - START )) s"
power_on; wait_until_pending 192.0.2.21; START=$(date +%s)
# Until its old Node is no longer Ready, --returned approves nothing.
require 120 "Muster recognises the worker" is_recognised
run_logged muster node approve --returned --yes
run_logged muster wait "node/$ID" --for phase=Ready
echo "Ready $(( $(date +%s) - START )) s later"
kubectl get nodes

section "a second control plane loses power before its turn at etcd"
boot_empty n2; request_approval n2
run_logged muster node approve "$ID" --role control-plane --name cp2 --fingerprint "$(key "$WORK/agent-n2.log")"
RETRY_INTERVAL=0 retry 60 is_in cp2 Preparing; node down n2
boot_empty n2; request_approval n2
printed

section "and again, when etcd has a learner for it"
RETRY_INTERVAL=0 retry 120 has_members 2; node down n2
etcd_members
boot_empty n2; request_approval n2
check_eventually 30 "Muster lists the learner" 1 count learner muster get etcd-members --cluster prod
run_logged muster node remove cp2 --forget --yes
printed
run_logged muster wait "node/$ID" --for phase=Ready --timeout 5m
kubectl get nodes; etcd_members
check "etcd has two voters" "$(count ' started .* false' etcd_members)" 2
verify_cluster 2 1
