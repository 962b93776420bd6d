#!/bin/bash
# external-etcd.sh: tests joins, conditions and snapshots with an etcd on other machines. Requires root and openssl.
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
for i in 1 2 3; do
  background "$K8S_LAB/../tools/etcd-newer" --name "etcd$i" --data-dir "$WORK/etcd$i" --listen-client-urls "https://192.0.2.1:${i}2379" \
    --advertise-client-urls "https://192.0.2.1:${i}2379" --listen-peer-urls "http://127.0.0.1:${i}2380" \
    --initial-advertise-peer-urls "http://127.0.0.1:${i}2380" \
    --initial-cluster etcd1=http://127.0.0.1:12380,etcd2=http://127.0.0.1:22380,etcd3=http://127.0.0.1:32380 \
    --cert-file server.crt --key-file server.key --client-cert-auth --trusted-ca-file ca.crt >"$WORK/etcd$i.log" 2>&1
done
ETCD3=${BACKGROUND[-1]}
serve
apply "$HERE/features/joins/external-etcd.yaml" "${NODES[@]}"
section "all at once"
agents "${NODES[@]}"
muster wait cluster/lab --for control-planes=2,workers=1 --timeout 3m
muster describe cluster lab | grep -i etcd || true

section "check the cluster"
kubectl get nodes -o wide
check "no control plane runs an etcd" "$(node exec n1 ls /etc/kubernetes/manifests | grep -c etcd || true)$(node exec n2 ls /etc/kubernetes/manifests | grep -c etcd || true)" 00
check "no etcd CA was written" "$(node exec n2 sh -c 'ls /etc/kubernetes/pki/etcd 2>/dev/null | wc -l')" 0
check_eventually 60 "an agent observes etcd" 4 count '^Etcd(Quorum|Writable|MembersReady|SpaceAvailable) True/' conditions
check_approvals

section "snapshot"
muster cluster snapshot take lab
muster cluster snapshot export lab "$WORK/lab.tar"
tar -xf "$WORK/lab.tar" -C "$WORK" etcd.db
check_succeeds "etcdutl restores it" "$K8S_LAB/bin/etcdutl" snapshot restore "$WORK/etcd.db" --data-dir "$WORK/restored"
check "it has the Nodes" "$(grep -aqF /registry/minions/n3 "$WORK/etcd.db"; echo $?)" 0
check_fails "Muster refuses to restore it" muster cluster restore lab --dry-run
check_output 'cannot restore an external etcd.*snapshot export lab'

section "a member stops"
kill "$ETCD3"
check_eventually 90 "its condition names it" 1 count '^EtcdMembersReady False/MemberDown \[etcd3\]' conditions
conditions | grep ^Etcd
check "etcd keeps its quorum" "$(condition EtcdQuorum)" True/QuorumAvailable
check_succeeds "another member serves a snapshot" muster cluster snapshot take lab
EXTERNAL_ETCD=1 verify_cluster 2 1
