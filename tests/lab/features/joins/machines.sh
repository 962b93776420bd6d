#!/bin/bash
# machines.sh: tests unusual machine and network configurations. Requires root.
#
# The cluster is dual-stack, and its endpoint is a virtual IP held by a static Pod from the first control plane's image. The first
# `kubeadm init` is killed half-way, and the reset must keep that Pod. Two workers share an SMBIOS UUID, and the second joins after
# explicit approval.
set -euo pipefail
NODES=(n1 n2 n3)
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"

for n in "${NODES[@]}"; do
  machine "$n"
  node exec "$n" ip addr add "2001:db8::1${n#n}/64" dev eth0 nodad
  node exec "$n" sh -c 'echo 1 >/proc/sys/net/ipv6/conf/default/forwarding; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding; mkdir -p /dmi; echo 03AA02FC-0414-05BF-F006-D00700080009 >/dmi/product_uuid'
done
node exec n1 sh -c 'mkdir -p /etc/kubernetes/manifests; cat >/etc/kubernetes/manifests/virtual-address.yaml' <<P
apiVersion: v1
kind: Pod
metadata: { name: virtual-address, namespace: kube-system }
spec:
  hostNetwork: true
  containers:
    - name: holder
      image: $(tools_image)
      securityContext: { capabilities: { add: [NET_ADMIN] } }
      command: [sh, -c, "ip addr add 192.0.2.10/32 dev eth0; exec sleep 86400"]
P
serve
apply "$HERE/features/joins/machines.yaml" "${NODES[@]}"
for n in n2 n3; do agent_arguments $n run --dmi-dir /dmi; done

section "the first kubeadm init is killed when its API server's manifest is there, and the virtual address is lost"
agent n1
node exec n1 timeout 60 sh -c 'until [ -e /etc/kubernetes/manifests/kube-apiserver.yaml ]; do sleep 0.1; done; pkill -KILL -x kubeadm; ip addr del 192.0.2.10/32 dev eth0 2>/dev/null || true'
muster wait cluster/lab --for control-planes=1 --timeout 4m
muster describe node n1 | grep -E '^(Attempt|Phase)'
check "the static Pod is there again" "$(node exec n1 ls /etc/kubernetes/manifests | grep -c virtual-address)" 1

section "two machines with one UUID"
agent n2
muster wait node/n2 --for phase=Ready --timeout 3m
agent n3
retry 90 waiting_id n3
muster node approve "$(waiting_id n3)" --yes --alongside
muster wait cluster/lab --for control-planes=1,workers=2 --timeout 3m

section "check the cluster"
kubectl get nodes -o custom-columns='NAME:.metadata.name,ADDRESSES:.status.addresses[*].address,PROVIDER:.spec.providerID,PODS:.spec.podCIDRs'
for n in "${NODES[@]}"; do
  check "$n has both addresses" "$(kubectl get node "$n" -o jsonpath='{.status.addresses[?(@.type=="InternalIP")].address}')" "192.0.2.1${n#n} 2001:db8::1${n#n}"
done
check "the Nodes' provider ids" "$(kubectl get nodes -o jsonpath='{.items[*].spec.providerID}' | tr ' ' '\n' | sort -u | wc -l)" 3
check_approvals
verify_cluster 1 2
