#!/bin/bash
# external-etcd.sh: tests a cluster with external etcd. Requires root and openssl.
set -euo pipefail
NODES=(n1 n2 n3)
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"

mkdir "$WORK/tls" && cd "$WORK/tls"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN=etcd -keyout ca.key -out ca.crt 2>/dev/null
certify() { # NAME EXTENSIONS
  openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -keyout "$1.key" -out "$1.csr" 2>/dev/null
  openssl x509 -req -in "$1.csr" -CA ca.crt -CAkey ca.key -CAcreateserial -days 30 -extfile <(printf '%s\n' "$2") -out "$1.crt" 2>/dev/null
}
certify server "subjectAltName=IP:192.0.2.1"
certify client "extendedKeyUsage=clientAuth"
for n in "${NODES[@]}"; do
  machine "$n"
  tar c ca.crt client.crt client.key | node exec "$n" sh -c 'mkdir -p /etc/etcd-client; tar x -C /etc/etcd-client'
done
# kubeadm 1.34.3 requires 3.5.24 or later of an external etcd.
background "$K8S_LAB/../tools/etcd-newer" --data-dir "$WORK/etcd" --listen-client-urls https://192.0.2.1:2379 \
  --advertise-client-urls https://192.0.2.1:2379 --listen-peer-urls http://127.0.0.1:2380 --cert-file server.crt --key-file server.key \
  --client-cert-auth --trusted-ca-file ca.crt >"$WORK/etcd.log" 2>&1
serve
apply "$HERE/features/joins/external-etcd.yaml" "${NODES[@]}"
section "all at once"
agents "${NODES[@]}"
muster wait cluster/lab --for control-planes=2,workers=1 --timeout 3m
muster cluster describe lab | grep -i etcd || true

section "check the cluster"
kubectl get nodes -o wide
check "no control plane runs an etcd" "$(node exec n1 ls /etc/kubernetes/manifests | grep -c etcd || true)$(node exec n2 ls /etc/kubernetes/manifests | grep -c etcd || true)" 00
check "no etcd CA was written" "$(node exec n2 sh -c 'ls /etc/kubernetes/pki/etcd 2>/dev/null | wc -l')" 0
check_eventually 30 "the API servers show etcd's quorum" True/QuorumAvailable condition EtcdQuorum
check_eventually 30 "the other conditions of etcd do not apply" 3 count '^Etcd[A-Za-z]* NotApplicable/ExternalEtcd' conditions
check_approvals
EXTERNAL_ETCD=1 verify_cluster 2 1
