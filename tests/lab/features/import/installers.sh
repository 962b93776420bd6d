#!/bin/bash
# installers.sh: tests a cluster and machines configured as by Kubespray and MAAS, without running either. Requires root.
#
# n1 is a kubeadm cluster with Kubespray's certificate directory, and a kube-proxy that uses a node-local API address.
# n2 has Kubespray's symlink from pki to ssl, binaries in /usr/local/bin and its own static Pod. n3 has a MAAS-generated host name that
# resolves to 127.0.1.1, and a swap file. Both join as workers; n3 joins from an inventory once its swap is off.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
count_in() { grep -c -- "$2" "$WORK/$1"; } # FILE WORDS

section "a cluster like Kubespray's"
CERTIFICATES=/etc/kubernetes/ssl
node up n1; kubeadm_init; copy_credentials
wait_for_observer
proxy_server() { kubectl -n kube-system get configmap kube-proxy -o yaml | sed "s|server: https://.*|server: https://$1:6443|" | kubectl replace -f -; }
proxy_server 127.0.0.1
retry 90 kubectl -n kube-system get pod kube-apiserver-n1
serve
muster cluster import old --kubeconfig "$WORK/admin.conf" --pki "$WORK/ssl" 2>&1 | tee "$WORK/import.txt"
check "it is for workers only" "$(count_in import.txt 'only workers can be added: its certificatesDir is /etc/kubernetes/ssl')" 1
check "kube-proxy's address is named" "$(count_in import.txt 'kube-proxy looks for the API at the node-local address 127.0.0.1:6443')" 1
check "its API server is as kubeadm-config says" "$(count_in import.txt 'kubeadm-config lacks\|would get\|another\|differs from the one')" 0
proxy_server 192.0.2.11 # The lab has no local load balancer on each node.

section "the machines"
machine n2; machine n3
node exec n2 sh -c 'mkdir -p /etc/kubernetes/ssl /etc/kubernetes/manifests /usr/local/bin; ln -s ssl /etc/kubernetes/pki
  cp /usr/bin/kubeadm /usr/local/bin/; rm /usr/bin/kubeadm; cat >/etc/kubernetes/manifests/nginx-proxy.yml' <<P
apiVersion: v1
kind: Pod
metadata: { name: nginx-proxy, namespace: kube-system }
spec: { hostNetwork: true, containers: [{ name: proxy, image: "$(grep /pause: "$K8S_LAB/images/names")" }] }
P
node exec n3 sh -c 'hostname calm-heron; echo "127.0.1.1 calm-heron.maas calm-heron" >>/etc/hosts; echo "/swap.img file 8388604 0 -2" >>/run/proc-swaps'
cat >"$WORK/old.yaml" <<Y
apiVersion: muster/v1
kind: Cluster
metadata: { name: old }
spec:
  kubernetes: { version: v1.34.3, endpoint: "192.0.2.11:6443" }
  pools:
    - { name: sprayed, role: worker, admission: bound, nodes: [{ name: n2 }] }
    - { name: worker, role: worker }
Y
apply "$WORK/old.yaml" n2
agent n2
printf 'name,pool,mac\ncalm-heron,worker,%s\n' "$(node exec n3 cat /sys/class/net/eth0/address)" >"$WORK/machines.csv"
muster node import "$WORK/machines.csv"
no_token n3
agent n3
retry 60 waiting_id calm-heron
muster node approve --matching --yes
check_eventually 60 "swap keeps calm-heron from joining" 1 count '^calm-heron.*Preflight' muster get nodes
retry 60 describe_matches calm-heron 'swapoff -a'
node exec n3 sh -c 'echo "Filename Type Size Used Priority" >/run/proc-swaps'
muster wait cluster/old --for workers=2 --timeout 4m || { muster get nodes -o wide; exit 1; }

section "check the cluster"
kubectl get nodes -o wide
check "MAAS' machine has its real address" "$(kubectl get node calm-heron -o jsonpath='{.status.addresses[?(@.type=="InternalIP")].address}')" 192.0.2.13
for n in n2 calm-heron; do check "the kubelet of $n lets the API server in" "$(kubectl get --raw "/api/v1/nodes/$n/proxy/healthz")" ok; done
check "the static Pod is still there" "$(node exec n2 ls /etc/kubernetes/manifests)" nginx-proxy.yml
verify_cluster 1 2
