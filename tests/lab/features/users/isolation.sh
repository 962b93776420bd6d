#!/bin/bash
# isolation.sh: checks that a cluster's users and machines cannot harm another cluster, or the fleet. Requires root.
#
# A removed node's kubelet stays revoked after another cluster has admitted its machine. An oversized edit of kubelet-config is
# reported as drift, and costs the leader little memory.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"

team() { node exec s1 env MUSTER_CONFIG="$WORK/team.toml" muster "$@"; }
worker() { # CLUSTER [TOKEN-OPTION…]: runs the simulated machine w1 with a token of that cluster
  muster token create --cluster "$1" --pool worker --to "$WORK/$1.token" "${@:2}" >/dev/null
  background "$BIN/muster-agent" run --simulate --simulate-as w1 --state-dir "$WORK/w1" --server "https://$SERVER_ADDRESS:9443" \
    --ca-hash "$(grep -om1 'sha256:[0-9a-f]*' "$WORK/line-n1")" --token-file "$WORK/$1.token" >>"$WORK/w1.log" 2>&1
}
decision() { kubectl get csr "$1" -o jsonpath='{.status.conditions[0].type}' | grep .; } # NAME
renewal() { # NAME: submits the renewal of w1's kubelet, and prints Muster's decision
  openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /dev/null -subj /O=system:nodes/CN=system:node:w1 2>/dev/null |
    jq -Rs --arg name "$1" '{apiVersion: "certificates.k8s.io/v1", kind: "CertificateSigningRequest", metadata: {name: $name}, spec:
      {request: @base64, signerName: "kubernetes.io/kube-apiserver-client-kubelet", usages: ["digital signature", "client auth"]}}' |
    kubectl --as system:node:w1 --as-group system:nodes create --validate=false -f - >/dev/null
  retry 60 decision "$1" >/dev/null && decision "$1"
}
pending() { team get nodes -o json | jq -er --arg field "$1" '.items[0][$field] // empty'; } # FIELD
peak_mib() { node exec s1 cat "/proc/$(node exec s1 systemctl show -P MainPID muster)/status" | awk '$1 == "VmHWM:" { print int($2 / 1024) }'; }

cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: "192.0.2.11:6443"
  keyAlgorithm: ECDSA-P256
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, nodes: [{ name: n1, address: 192.0.2.11 }] }
    - { name: worker, role: worker }
END
machines n1
serve
apply "$WORK/given.yaml" n1
agents n1
muster cluster create dev --endpoint k8s.dev:6443 --kubernetes "$KUBERNETES" >/dev/null
muster user add team --role approver --clusters dev --ttl 1d --to-file "$WORK/team.toml" >/dev/null
worker lab --node w1
muster wait cluster/lab --for control-planes=1 --timeout 15m

section "a removed node"
check "the node's renewal is approved" "$(renewal first)" Approved
kill "${BACKGROUND[-1]}"
muster node remove w1 --forget --force --yes --reason compromised
check "it is denied after the removal" "$(renewal second)" Denied
rm -f "$WORK"/w1/{identity,journal}.json # The machine keeps its keys, and presents the new token.
worker dev
retry 60 pending id
team node approve "$(pending id)" --fingerprint "$(pending keyFingerprint)" --cluster dev --pool worker --name d1 --yes
check "it is still denied after another cluster has admitted the machine" "$(renewal third)" Denied

section "an oversized ConfigMap"
before=$(peak_mib)
kubectl -n kube-system get configmap kubelet-config -o json >"$WORK/map.json"
jq '.data.kubelet += "? " + "k" * 100000 + "\n:\n" + ([range(4000) | "  f\(.): 1\n"] | add)' "$WORK/map.json" | kubectl replace --validate=false -f -
check_eventually 60 "it is reported as drift" 1 count '^Drifted True/' conditions lab
capture muster describe cluster lab
check_output 'limit of 320 bytes'
check "it cost the leader less than 32 MiB" "$(($(peak_mib) - before < 32))" 1
jq 'del(.metadata.resourceVersion)' "$WORK/map.json" | kubectl replace --validate=false -f -
check_eventually 60 "the drift ends with the edit" 0 count '^Drifted ' conditions lab
verify_cluster 1 0
