#!/bin/bash
# lifecycle.sh [FROM TO]: takes one cluster of 2 control planes and a worker through its life. CI runs it. Requires root.
#
#   1. The second control plane's agent and kubeadm are killed while its etcd member joins.
#   2. An API server flag and a kubelet setting are rolled out.
#   3. Kubernetes is upgraded from FROM to TO, by default from 1.33.4 to 1.34.3.
#   4. The second control plane is removed.
#   5. The first one is destroyed, and the cluster is restored from a snapshot on the removed machine.
set -euo pipefail
K8S_LAB=$(dirname "$0")/../../../../target/lab/${1:-1.33.4} TO=${2:-1.34.3}
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"

check_settings() {
  local name
  for name in "${PLANES[@]}"; do check "the API server of $name has the flag" "$(flag_of "$name" kube-apiserver event-ttl)" 3h; done
  check_eventually 30 "the worker's kubelet has the setting" 90 kubelet_setting n3 maxPods
}
node_names() { kubectl get nodes -o 'jsonpath={.items[*].metadata.name}'; }
app_container() { kubectl get pods -l app=app -o 'jsonpath={.items[*].status.containerStatuses[0].containerID}' | grep .; }
is_disconnected() { muster get nodes "$1" -o json | jq -e '(.items[0] // .) | .connected | not'; } # NODE

section "a join is interrupted"
skip_etcd_step
EDIT="/^  kubeadm:/,\$d" declare_cluster 2 1
for name in "${PLANES[@]}"; do node exec "$name" useradd --system --user-group etcd; done
agents n1 n3
# Otherwise n2 might be the one that runs `kubeadm init`.
require 180 "n1 initialises the cluster" node exec n1 test -e "$MANIFESTS/etcd.yaml"
agent n2
# Polls inside the machine, because the step is short.
check_succeeds "the agent of n2 is killed while kubeadm runs" node exec n2 timeout 300 sh -c \
  "until [ -e $MANIFESTS/etcd.yaml ]; do sleep 0.02; done; pgrep -x kubeadm && pkill -KILL -x 'muster-agent|kubeadm'"
wait_until_ready 6m
verify_cluster 2 1

section "the configuration changes"
edit_spec 'flag("apiServer"; "event-ttl"; "3h") | pool("worker"; .kubelet.maxPods = 90)'
roll_out
check_settings
check "the other pool keeps its setting" "$(kubelet_setting n1 maxPods)" 110
check "kubeadm-config has the flag" "$(count event-ttl config_map kubeadm-config)" 1

section "Kubernetes is upgraded"
files
workload app 1 1 n3
BEFORE=$(pod_of app)
begin
until_done 12
verify_upgraded ''
check_settings
check "the worker's Pod was evicted" "$(count "$BEFORE" kubectl get pods -o name)" 0

section "a control plane is removed"
muster node remove n2 --yes --timeout 5m
PLANES=(n1)
check "its Node is gone" "$(node_names)" "n1 n3"
check "its etcd member is gone" "$(members)" n1
check_clean n2
verify_cluster 1 1 "v$TO"

section "the other one is destroyed, and the cluster is restored on the removed machine"
kubectl rollout status deployment app --timeout 2m
create_secret kept
BEFORE=$(app_container) SINCE=$EPOCHREALTIME
SNAPSHOT=$(take_snapshot)
kubectl create configmap after-snapshot
node down n1
retry 120 is_disconnected n1
retry 60 waiting_id n2
muster cluster restore lab --snapshot "$SNAPSHOT" --on "$(waiting_id n2)" --powered-off n1 --yes --timeout 6m
forget_writes_since "$SINCE"
CONTROL_PLANE=n2 PLANES=(n2)
check "the destroyed machine's Node is gone" "$(node_names)" "n2 n3"
check "a write before the snapshot is kept" "$(read_secret kept)" kept
check "a write after it is gone" "$(count after-snapshot kubectl get configmaps -o name)" 0
check_settings
check_permissions n2 n3
verify_cluster 1 1 "v$TO"
check "the worker's Pod was not restarted" "$(app_container)" "$BEFORE"
