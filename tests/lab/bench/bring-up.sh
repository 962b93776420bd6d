#!/bin/bash
# bring-up.sh sequential|script|muster: measures the time from six booted machines to three control planes and three workers. Requires root.
#
#   sequential  kubeadm init, then one join after the other
#   script      kubeadm init, then all workers at once, and beside them one control plane after the other
#   muster      all agents start at once
#
# The time ends when all Nodes are Ready and all API servers are ready. All modes use default settings, and pull the images.
# Set BIN to a release build. TIMELINE=1 prints the steps.
set -euo pipefail
MODE=${1:?name a mode: sequential, script or muster}
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../lab.sh"
# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
CONTROL_PLANES=(n2 n3) WORKERS=(n4 n5 n6)

join_control_planes() { local name; for name in "${CONTROL_PLANES[@]}"; do kubeadm_join "$name" --control-plane; done; }
all_ready() { [ "$(count ' Ready' kubectl get nodes --no-headers)" = 6 ]; }

machines n1 "${CONTROL_PLANES[@]}" "${WORKERS[@]}"
case $MODE in
sequential)
  START=$EPOCHREALTIME
  kubeadm_init
  for name in "${WORKERS[@]}"; do kubeadm_join "$name"; done
  join_control_planes
  ;;
script)
  START=$EPOCHREALTIME
  kubeadm_init
  for_each kubeadm_join "${WORKERS[@]}" &
  workers=$!
  join_control_planes
  wait "$workers"
  ;;
muster)
  cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443" }
  admission: bound
  manifests: [network-plugin.yaml]
  pools:
    - { name: cp, role: control-plane, nodes: [{ name: n1 }, { name: n2 }, { name: n3 }] }
    - { name: worker, role: worker, nodes: [{ name: n4 }, { name: n5 }, { name: n6 }] }
END
  serve
  apply "$WORK/given.yaml" n{1..6}
  START=$EPOCHREALTIME
  agents n{1..6}
  muster wait cluster/lab --for control-planes=3,workers=3 --timeout 10m >"$WORK/wait.log" 2>&1
  ;;
*) die "unknown mode $MODE; the modes are sequential, script and muster" ;;
esac
retry 300 all_ready
for address in 192.0.2.1{1,2,3}; do retry 120 in_lab curl -skf -m 5 "https://$address:6443/readyz"; done
END=$EPOCHREALTIME

verify_cluster 3 3
if [ -n "${TIMELINE:-}" ]; then
  echo "start: $(date -ud "@$START" +%T)"
  kubectl get nodes -o 'custom-columns=NODE:.metadata.name,REGISTERED:.metadata.creationTimestamp,READY:.status.conditions[-1].lastTransitionTime'
  [ "$MODE" != muster ] || muster events | grep -E 'StepDone|StepFailed|CsrApproved|PreflightPassed'
fi
awk -v mode="$MODE" -v start="$START" -v end="$END" 'BEGIN { printf "%s: %.1f s\n", mode, end - start }'
