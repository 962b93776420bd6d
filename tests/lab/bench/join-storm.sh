#!/bin/bash
# join-storm.sh [COUNT]: compares how long COUNT workers (300) take to join one real control plane. Requires root.
#
#   kubeadm  a cluster created by plain kubeadm, with one shared token and automatic CSR approval; from the first join to the last Node
#   muster   a Muster cluster, with real agents in one process (hollow_agents); from the approval to the last Node
#
# Workers are hollow (hollow_kubelets.py): they have real tokens, certificates and Nodes, but no kubelet. Set BIN to a release build.
# See compare.sh.
set -euo pipefail
COUNT=${1:-300} MODES=${MODES:-kubeadm muster}
# shellcheck source=tests/lab/bench/compare.sh
. "$(dirname "$0")/compare.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../lab.sh"
# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
/usr/bin/python3 -c 'import cryptography' 2>/dev/null || die "Python lacks a package; run: apt-get install python3-cryptography"
ulimit -n "$(ulimit -Hn)"
JOINS=$WORK/joins POD_SUBNET=100.64.0.0/10

start_hollow_kubelets() { # [COUNT TOKEN]
  node exec n1 cat /etc/kubernetes/pki/ca.crt >"$WORK/ca.crt"
  : >"$JOINS"
  background /usr/bin/python3 "$HERE/bench/hollow_kubelets.py" "$WORK/ca.crt" "$JOINS" "$@"
}
# Spreads the agents' enrolments over 16 source addresses, because at most 512 machines may wait for approval behind one.
spread_addresses() {
  local index sources=''
  for index in {0..15}; do
    in_lab ip address add "192.0.2.$((200 + index))/24" dev br0
    sources+="$index : 192.0.2.$((200 + index)), "
  done
  in_lab nft "table ip storm { chain out { type nat hook postrouting priority 100; tcp dport 9443 snat to numgen inc mod 16 map { $sources }; }; }"
}
all_pending() { [ "$(count PendingApproval muster get nodes)" -ge "$COUNT" ]; }
all_ended() { [ "$(wc -l <"$JOINS")" -ge "$COUNT" ]; }

machine n1
if [ "$MODE" = kubeadm ]; then
  kubeadm_init
  verify_cluster 1 0
  start_clock
  start_hollow_kubelets "$COUNT" "$KUBEADM_TOKEN"
else
  cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443", podSubnet: $POD_SUBNET }
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, admission: bound, nodes: [{ name: n1 }] }
    - { name: worker, role: worker, names: hostname }
END
  serve
  apply "$WORK/given.yaml" n1
  agent n1
  muster wait cluster/lab --for control-planes=1 --timeout 10m >"$WORK/wait.log" 2>&1
  verify_cluster 1 0
  start_hollow_kubelets
  spread_addresses
  background "$BIN/hollow_agents" "$SERVER_ADDRESS" "$(grep -om1 'sha256:[0-9a-f]*' "$WORK/line-n1")" "$KUBERNETES" "$COUNT" /run/hollow-agents
  retry 600 all_pending
  start_clock
  muster node approve --all --pool worker --yes >"$WORK/approve.log" 2>&1
fi
retry 900 all_ended
stop_clock "$(sort -nk3 "$JOINS" | awk 'END { print $3 }')"
check "no join has failed" "$(count failed cat "$JOINS")" 0
check "all workers have a Node" "$(count ^node/w kubectl get nodes -o name)" "$COUNT"
[ "$MODE" = kubeadm ] || check "each worker needed one attempt" "$(muster get nodes -o json | jq '[.items[].attempt] | max')" 1
check_eventually 30 "no acknowledged write is lost" 0 lost_writes
