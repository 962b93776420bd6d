#!/bin/bash
# bring-up.sh [RATE]: compares the time from six booted machines to three control planes and three workers. Requires root.
#
#   script  kubeadm init, then all workers at once, and beside them one control plane after the other
#   muster  all agents start at once
#
# The time ends when all API servers are ready and all Nodes are Ready. Both modes use default settings. The machines already have their
# images, unless RATE, such as 100mbit, is given: each machine then pulls them at that rate. Set BIN to a release build. See compare.sh.
set -euo pipefail
RATE=${1:-} MODES=${MODES:-script muster}
# shellcheck source=tests/lab/bench/compare.sh
. "$(dirname "$0")/compare.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../lab.sh"
# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"

boot() { # NODE
  local name images=(pause kube-proxy coredns tools)
  machine "$1"
  if [ -n "$RATE" ]; then
    in_lab tc -batch - <<END
qdisc add dev to-$1 root handle 1: htb
class add dev to-$1 parent 1: classid 1:1 htb rate $RATE quantum 60000
filter add dev to-$1 parent 1: u32 match ip src 192.0.2.1/32 flowid 1:1
END
    return
  fi
  [[ $1 != n[123] ]] || images+=(etcd kube-apiserver kube-controller-manager kube-scheduler)
  for name in "${images[@]}"; do import_image "$1" "$K8S_LAB/images/$name.tar"; done
  node exec "$1" sync --file-system /
}

run_script() {
  local workers
  kubeadm_init
  for_each kubeadm_join n4 n5 n6 &
  workers=$!
  kubeadm_join n2 --control-plane
  kubeadm_join n3 --control-plane
  wait "$workers"
}
run_muster() {
  agents n{1..6}
  muster wait cluster/lab --for control-planes=3,workers=3 --timeout 10m >"$WORK/wait.log" 2>&1
}

# Counts the Ready Nodes and the control-plane roles.
all_ready() { [ "$(kubectl get nodes --no-headers | grep -oE ' Ready|control-plane' | wc -l)" = 9 ]; }

# The observer's workload is not part of a bring-up.
kill "$OBSERVER"
for_each boot n{1..6}
if [ "$MODE" = muster ]; then
  cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443" }
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, nodes: [{ name: n1, address: 192.0.2.11 }, { name: n2 }, { name: n3 }] }
    - { name: worker, role: worker, nodes: [{ name: n4 }, { name: n5 }, { name: n6 }] }
END
  serve
  apply "$WORK/given.yaml" n{1..6}
fi
start_clock
"run_$MODE" &
bring_up=$!
for address in 192.0.2.1{2,3,1}; do retry 600 in_lab curl -skf -m 5 "https://$address:6443/readyz"; done
retry 300 all_ready
stop_clock
wait "$bring_up"
[ "$MODE" != muster ] || sed -n '/critical path/p' "$WORK/wait.log"
[ -z "${TIMELINE:-}" ] || { date -ud "@$START" +'start: %T.%3N'; save_logs 2>/dev/null || true; cp -r "$WORK/logs" "$TIMELINE"; }
start_observer
verify_cluster 3 3 >"$WORK/verify.log" || true
! grep FAILED "$WORK/verify.log"
