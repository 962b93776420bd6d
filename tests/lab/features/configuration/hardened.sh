#!/bin/bash
# hardened.sh: forms a cluster of 1 control plane and 1 worker from examples/clusters/hardened.yaml, as its guide says. Requires root.
#
# Checks that `kubectl logs` and `exec` work with verified kubelets, that the restrictions apply, and that a rollout still succeeds.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"

# Prints the lines of the guide from the first regular expression to the second, without the list's indentation.
from_guide() { sed -n "/^   $1/,/^   $2/s/^   //p" "$TOP/docs/security/harden-cluster.md" | grep -v '^```'; } # FIRST LAST
anonymous_status() { in_lab curl -sk -o /dev/null -w '%{http_code}' "https://192.0.2.11:6443$1"; }            # PATH
pod_on() { kubectl -n "$1" get pods -l "$2" --field-selector "spec.nodeName=$3" -o name; }                    # NAMESPACE LABEL NODE
has_proxy_log() { kubectl -n kube-system logs "$(pod_on kube-system k8s-app=kube-proxy "$1")" | grep . >/dev/null && echo yes; } # NODE
# The image has its tools only as applets of its shell.
seccomp_mode() { kubectl -n host-routes exec "$(pod_on host-routes app=host-routes "$1")" -- sh -c 'cat /proc/1/status' | sed -n 's/^Seccomp:.//p'; } # NODE
check_kubelet_access() { # NODE
  check_eventually 90 "kubectl logs works on $1" yes has_proxy_log "$1"
  check_eventually 60 "kubectl exec works on $1, in a container with a seccomp filter" 2 seccomp_mode "$1"
}

section "the example forms a cluster"
machines n1 n3
serve
cp -r "$TOP/examples/clusters/files" "$WORK/"
(cd "$WORK" && from_guide '(umask' END | sh -e)
from_guide useradd '```' | node exec n1 sh -e
cp "$TOP/examples/clusters/hardened.yaml" "$WORK/cluster.yaml"
sed -i 's/^  name: hardened$/  name: lab/' "$WORK/cluster.yaml"
# As in the example, no node declares its address.
edit_spec '.kubernetes.endpoint = "192.0.2.11:6443" | .admission = "bound"
  | .addons = [{ name: "network-plugin", files: ["network-plugin.yaml"] }]
  | pool("control"; .count = 1 | .nodes = [{ name: "n1" }]) | pool("worker"; .count = 1 | .nodes = [{ name: "n3" }])'
mv "$WORK/cluster.yaml" "$WORK/given.yaml"
apply "$WORK/given.yaml" n1 n3
agents n1 n3
wait_until_ready 6m
for name in n1 n3; do check_kubelet_access "$name"; done
check "the API server verifies the kubelets" "$(flag_of n1 kube-apiserver kubelet-certificate-authority)" /etc/kubernetes/pki/ca.crt
check_approvals

section "the restrictions apply"
check "an anonymous client reaches the health check" "$(anonymous_status /readyz)" 200
check "it cannot read the version" "$(anonymous_status /version)" 401
check_fails "profiling is off" kubectl get --raw /debug/pprof/heap
check_output NotFound
check_fails "a Pod that may run as root is refused" kubectl run root --image "$(image pause)"
check_output 'violates PodSecurity "restricted'
create_secret kept
check "a Secret is encrypted in etcd" "$(stored_prefix kept)" k8s:enc:secretbox:v1:key1
check "its creation is in the audit log" \
  "$(count '"verb":"create".*"resource":"secrets","namespace":"default","name":"kept"' node exec n1 cat /var/log/kubernetes/audit/audit.log)" 1
check_permissions n1 n3

section "a rollout passes its gates, and restores the permissions"
# As a reinstalled package does.
node exec n3 chmod 644 /usr/lib/systemd/system/kubelet.service
edit_spec 'pool("worker"; .kubelet.maxPods = 90)'
roll_out
check_eventually 30 "the worker's kubelet has the setting" 90 kubelet_setting n3 maxPods
check_permissions n1 n3
check_kubelet_access n3
check_succeeds "Muster reports no problem" wait_until_healthy 90
API_TOKEN=$(<"$WORK/observer/token") verify_cluster 1 1
