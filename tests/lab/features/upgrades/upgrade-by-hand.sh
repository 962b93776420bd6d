#!/bin/bash
# upgrade-by-hand.sh: upgrades a cluster from 1.33.4 to 1.34.3 as the Kubernetes documentation describes, without any Muster command.
# Needs root, and about ten minutes.
#
# Within a minute of the upgrade, Muster must have restored the cluster's settings and the kubeconfigs' CAs, and a machine with the new
# version must join. Muster must report the dropped patches as drift, and restore them only with --overwrite-drift. Finally, the control
# plane's Node is deleted, and Muster must report its etcd member. APPROVAL=strict sets csrApproval. UPGRADE=PROGRAM runs the upgrade
# with that program, whose argument is the directory of the next version.
set -euo pipefail
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
"$HERE/prepare.sh" 1.34.3
NEXT=$(dirname "$K8S_LAB")/1.34.3

write_patches() { # NODE
  node exec "$1" sh -s <<'M'
mkdir /etc/patches; cd /etc/patches
echo '[{"op": "add", "path": "/spec/containers/0/command/-", "value": "--event-ttl=2h"}]' >kube-apiserver+json.json
printf 'metadata: {annotations: {patched: "yes"}}\n---\nspec: {containers: [{name: kube-scheduler, resources: {requests: {cpu: "0.05"}}}]}\n' >kube-scheduler.yaml
echo 'maxPods: 77' >kubeletconfiguration.yaml
M
}
upgrade() {
  local n
  for n in n1 n2; do
    put_binary $n kubeadm
    # The new kubelet restarts the API server, which rejects all requests at first.
    [ $n = n1 ] || node exec n1 bash -c 'for ((good = 0; good < 15; good++)); do
      kubectl --kubeconfig /etc/kubernetes/admin.conf get --raw /readyz >/dev/null 2>&1 || good=0; sleep 1; done'
    if [ $n = n1 ]; then node exec $n kubeadm upgrade apply -y v1.34.3; else node exec $n kubeadm upgrade node; fi >"$WORK/upgrade-$n.log" 2>&1
    put_binary $n kubelet; node exec $n systemctl restart kubelet
    retry 300 has_kubelet $n 1.34.3
  done
}
check_since_end() { # SECONDS WHAT EXPECTED COMMAND…: checks that the command prints EXPECTED within SECONDS of $END
  local limit=$1 what=$2 expected=$3 seen; shift 3
  until seen=$("$@" 2>/dev/null || true); [ "$seen" = "$expected" ] || [ $((SECONDS - END)) -ge "$limit" ]; do sleep 2; done
  check "$what (seen after $((SECONDS - END)) s)" "$seen" "$expected"
}

section "a cluster of 1.33.4, and a machine of 1.34.3 that waits"
machine n1; machine n2; K8S_LAB=$NEXT machine n3
for n in n1 n2 n3; do write_patches $n; done
serve
write_service_proxy
apply "$HERE/features/upgrades/upgrade-by-hand.yaml" n1 n2 n3
agents n1 n2 n3
muster wait cluster/lab --for control-planes=1,workers=1 --timeout 5m
check "the newer machine is held back" "$(muster get nodes | grep -c 'n3 .*Preflight')" 1

section "add a second CA, remove a label and two taints, and drop the kube-proxy setting from kubeadm-config"
add_second_ca n1 admin.conf scheduler.conf
kubectl label node n2 rack-; kubectl taint node n2 muster.example/lab- muster.example/agent-not-ready-
kubectl -n kube-system get configmap kubeadm-config -o json | sed 's/proxy:\\n  disabled: true/proxy: {}/' | kubectl replace -f -

section "the upgrade"
"${UPGRADE:-upgrade}" "$NEXT"
END=$SECONDS

section "what was set"
check_since_end 60 "the cluster approves nothing by itself" 0 count autoapprove kubectl get clusterrolebindings
check_since_end 60 "cluster-info is closed" 403 cluster_info
check_since_end 60 "the skipped add-on is absent" 0 count kube-proxy kubectl -n kube-system get daemonsets -o name
check_since_end 60 "it is disabled" 1 count 'disabled: true' kubectl -n kube-system get configmap kubeadm-config -o 'jsonpath={.data.ClusterConfiguration}'
check_since_end 60 "the label and the lasting taint are back" "r7 muster.example/lab" kubectl get node n2 -o 'jsonpath={.metadata.labels.rack} {.spec.taints[*].key}'
for file in admin.conf scheduler.conf; do check_since_end 60 "$file has both authorities" 2 authorities $file; done
check_since_end 60 "the version has followed" 1 count 'VersionChangeDetected.*v1.34.3' muster events
check_since_end 240 "the repair of the kubeconfigs is recorded" 1 count 'DriftCorrected.*second CA of scheduler.conf' muster events
check_since_end 240 "the newer machine has joined" 1 count '^n3 +Ready ' kubectl get nodes n3 --no-headers
muster events | grep -E 'DriftCorrected|VersionChangeDetected|JobFailed'

section "the dropped patches"
check_drift event-ttl patched maxPods
check "the API server still lacks its patch" "$(count event-ttl node exec n1 cat $MANIFESTS/kube-apiserver.yaml)" 0
check "the kubelets still lack theirs" "$(pod_capacity n1) $(pod_capacity n2)" "110 110"
check "the old file changes nothing" "$(apply_file 2>&1 | grep -cE 'unchanged|upgraded to v1.34.3')" 2
# The file keeps the old version, which must not prevent the rollout.
apply_file --yes --overwrite-drift
wait_until_ready 8m
check_no_drift
check_eventually 60 "the worker's kubelet runs with its patch" 77 pod_capacity n2
check_eventually 60 "the control plane's kubelet runs with its patch" 77 pod_capacity n1
check "the API server has its patch, once" "$(count event-ttl node exec n1 cat $MANIFESTS/kube-apiserver.yaml)" 1
check "the scheduler has both of its patches" "$(count 'patched:|cpu: 50m' node exec n1 cat $MANIFESTS/kube-scheduler.yaml)" 2
verify_cluster 1 2 v1.34.3

section "the control plane loses its kubelet and its Node"
node exec n1 systemctl stop kubelet; kubectl delete node n1
END=$SECONDS
check_since_end 60 "its etcd member is reported" 1 count '^EtcdMembersReady False/MemberWithoutNode \[n1\]' conditions
check "muster status reports a problem" "$(status_code)" 9
muster status || true
