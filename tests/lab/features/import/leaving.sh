#!/bin/bash
# leaving.sh: checks that a cluster stays healthy after Muster is removed. Requires root.
#
# The only control plane is removed by mistake and restored. The cluster is then deleted from Muster and the server is stopped. The
# cluster itself must approve a kubelet's next certificate request. Also runs the checks of access.sh.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/access.sh
. "$HERE/access.sh"
renewal() { # NODE: requests a renewal with its kubelet's certificate, and prints the approver
  local request
  request=$(openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /dev/null \
    -subj "/O=system:nodes/CN=system:node:$1" 2>/dev/null | base64 -w0)
  node exec "$1" kubectl --kubeconfig /etc/kubernetes/kubelet.conf create -f - >/dev/null <<M
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: { name: renewal }
spec: { request: $request, signerName: kubernetes.io/kube-apiserver-client-kubelet, usages: [digital signature, client auth] }
M
  kubectl wait csr/renewal --for condition=Approved --timeout 90s >/dev/null || true
  kubectl get csr renewal -o jsonpath='{.status.conditions[*].reason}'
}

section "one control plane"
machines n1 n3
node exec n1 sh -ec 'mkdir -p /var/lib/kubelet; mount -t tmpfs -o size=100m tmpfs /var/lib/kubelet; fallocate -l 92m /var/lib/kubelet/filler'
check "preflight warns of a full disk" "$(node exec n1 muster-agent preflight | grep -c '/var/lib/kubelet has 8 % of its space free')" 1
node exec n1 umount /var/lib/kubelet
serve
sed /addons:/d "$HERE/fixtures/cluster.yaml" >"$WORK/given.yaml"
apply "$WORK/given.yaml" n1 n3
start_without_network_plugin
set_up_kubectl
install_network_plugin

section "remove the control plane, and undo the removal"
MADE=$(kubectl get namespace kube-system -o jsonpath='{.metadata.uid}')
capture muster node remove n1 --forget --yes
check "without --force it stays" "$STATUS" 4
check_output --force
muster node remove n1 --forget --yes --force
find_approve_command() { NEXT=$(muster get nodes 2>&1 | grep -E '^ +muster node approve'); }
retry 90 find_approve_command
$NEXT
# Two side effects of every upgrade. upgrade-by-hand.sh tests a complete upgrade.
kubectl create clusterrolebinding kubeadm:node-autoapprove-bootstrap --group=system:bootstrappers:kubeadm:default-node-token \
  --clusterrole=system:certificates.k8s.io:certificatesigningrequests:nodeclient
node exec n1 kubeadm upgrade node phase kubelet-config >/dev/null
agent n3
muster wait cluster/lab --for control-planes=1,workers=1 --timeout 4m
check_eventually 90 "a binding that an upgrade has brought back is deleted, with an event" 1 \
  count 'DriftCorrected.*autoapprove-bootstrap.*back since' muster events
check "a worker joins the same cluster" "$(kubectl get namespace kube-system -o jsonpath='{.metadata.uid}')" "$MADE"
check_approvals
check_kubectl_renewal

section "remove Muster"
muster cluster delete lab --force --yes
kill_server
check "the cluster renews a kubelet's certificate" "$(renewal n3)" AutoApproved
verify_cluster 1 1
