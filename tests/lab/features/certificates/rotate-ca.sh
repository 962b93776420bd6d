#!/bin/bash
# rotate-ca.sh [SECTION…]: rotates the keys of a 1.33.4 cluster with 3 control planes and 2 workers. Requires root.
#
# With ADOPTED=1, plain kubeadm creates the cluster from a CA that OpenSSL has made, and Muster adopts it.
#
#   rotate       All four keys are rotated. The leader is killed, n5 is off throughout, and a worker joins in each pass. The API must
#                not be unavailable for 5 s, nor DNS or a Service for 2 s.
#   reboot       All control planes lose power.
#   restore      A snapshot from before the rotation is restored.
#   undo         A rotation is undone after its reissue pass.
#   compromised  The keys are replaced without an overlap.
#   combined     A rotation is paused, interrupted by a restore, and undone after its reissue pass. Meanwhile, a second cluster
#                replaces an unfinished rotation with --compromised, between two configuration changes.
#   operations   The certificates are renewed, a control plane joins, and the cluster is upgraded to 1.34.3.
#
# After each section, every API server and etcd member must refuse all retired credentials, and a new Service must work on every node.
set -euo pipefail
SECTIONS=(rotate reboot restore undo compromised combined operations) TO=1.34.3
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/rotate-ca-helpers.sh
. "$HERE/rotate-ca-helpers.sh"
# shellcheck source=tests/lab/features/certificates/rotate-ca-combined.sh
. "$HERE/features/certificates/rotate-ca-combined.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"

adopt_cluster() {
  local name
  PLANES=(n1 n2 n3) WORKERS=(n4 n5)
  machines "${PLANES[@]}" "${WORKERS[@]}"
  replace_etcd_image newer
  start_balancer
  openssl req -x509 -newkey rsa:3072 -nodes -days 900 -subj '/C=DE/O=Example/OU=Platform/CN=Example Kubernetes CA' \
    -addext keyUsage=critical,digitalSignature,keyCertSign -keyout "$WORK/ca.key" -out "$WORK/ca.crt" 2>/dev/null
  for name in ca.crt ca.key; do node exec n1 install -D -m 600 /dev/stdin "$PKI/$name" <"$WORK/$name"; done
  ENDPOINT=192.0.2.1 kubeadm_init
  for name in n2 n3; do kubeadm_join "$name" --control-plane; done
  for_each kubeadm_join "${WORKERS[@]}"
  wait_for_ready_nodes 5
  copy_credentials
  muster cluster import lab --kubeconfig "$WORK/admin.conf" --pki "$WORK/pki" >"$WORK/imported.yaml"
  apply "$WORK/imported.yaml"
  for name in "${PLANES[@]}"; do enrol "$name" control-plane; done
  for name in "${WORKERS[@]}"; do enrol "$name" worker; done
  for name in "${PLANES[@]}" "${WORKERS[@]}"; do retry 60 describe_matches "$name" 'muster node adopt'; done
  muster node adopt --all --cluster lab
  muster wait cluster/lab --for control-planes=3,workers=2 --timeout 3m
}

# Adds a machine to the cluster file, and saves its agent's command.
declare_node() { # NODE ROLE
  # shellcheck disable=SC2016 # for jq
  edit_spec '.admission = "bound" | .pools |= map(del(.admission) | if .role == $role then .nodes += [{ name: $name }] | if .count then .count += 1 else . end else . end)' --arg name "$1" --arg role "$2"
  apply_file --yes >/dev/null
  new_token "$1" "$(to_json <"$WORK/cluster.yaml" | jq -r --arg role "$2" '.spec.pools[] | select(.role == $role).name')"
}
pass() { cluster_field '.maintenance.rollout.stages[-1] | "\(.version) \(.name)"'; }
is_in_pass() { [[ $(pass) == "$1 control"* ]]; } # PASS
join_during() { # PASS NODE
  require 600 "the $1 pass updates the control planes" is_in_pass "$1"
  agent "$2"
  muster wait "node/$2" --for phase=Ready --timeout 4m | tail -n 1
  check "$2 has joined during the $1 pass" "$(pass | cut -d' ' -f1)" "$1"
}

test_rotate() {
  local start name client
  cp "$WORK/cluster.yaml" "$WORK/two-workers.yaml"
  machines n6 n7 n8
  for name in n6 n7 n8; do declare_node "$name" worker; done
  kubectl drain n5 --ignore-daemonsets >/dev/null
  node off n5
  kubectl wait node/n5 --for condition=Ready=Unknown --timeout 2m
  kubectl uncordon n5
  kubectl create -f - <<<'{"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
    "metadata": {"name": "legacy", "annotations": {"kubernetes.io/service-account.name": "default"}}}'
  wait_for_observer
  save_credentials retired-first

  start=$EPOCHREALTIME
  rotate --until reissue --key-algorithm ECDSA-P256 &
  client=$!
  join_during trust n6
  check "the DNS replicas are on 2 Nodes" "$(kubectl -n kube-system get pods -l k8s-app=kube-dns -o json | jq '[.items[].spec.nodeName] | unique | length')" 2
  join_during reissue n7
  name=$(leader)
  kill_server "$name"
  require 60 "another server than $name leads" has_leader_except "$name"
  node exec "$name" systemctl start muster
  wait "$client"
  check_credentials retired-first accepted
  check_fails "an upgrade is refused during the rotation" upgrade --yes
  check_output rotate-ca
  check_succeeds "the plan lists what Muster cannot renew" rotate --dry-run
  check_output 'cut off.*: n5$' 'Secrets.*: default/legacy$' 'Pods predate.*kube-system/coredns' kubeconfigs

  refresh_observer
  rotate &
  client=$!
  join_during distrust n8
  wait "$client"
  check_outages "$start"
  check "the CA has the new key type" "$(node exec n1 cat $PKI/ca.crt | count prime256v1 openssl x509 -noout -text)" 1
  node on n5
  check_rotated

  muster node remove n6 n7 n8 --now --yes
  for name in n6 n7 n8; do node down "$name"; done
  muster node remove --waiting --yes
  cp "$WORK/two-workers.yaml" "$WORK/cluster.yaml"
  apply_file --yes
}

test_reboot() {
  local name
  for name in "${PLANES[@]}"; do node off "$name"; done
  for name in "${PLANES[@]}"; do node on "$name"; done
  check_rotated
}

test_restore() {
  muster cluster restore lab --snapshot "$SNAPSHOT" --yes
  forget_writes_since "$SNAPSHOT_TIME"
  check_rotated
}

test_undo() {
  local before start=$EPOCHREALTIME
  before=$(key_digests)
  rotate --until reissue
  save_credentials retired-undone
  rotate --undo
  check_outages "$start"
  check "all control planes have the keys from before" "$(key_digests)" "$before"
  check_rotated
}

test_compromised() {
  save_credentials retired-stolen
  node exec n1 kubeadm token create stolen.0123456789abcdef
  check_succeeds "the plan states the outage" rotate --compromised --dry-run
  check_output OUTAGE
  rotate --compromised
  check_credentials retired-stolen refused
  check "the bootstrap token is deleted" "$(count stolen kubectl -n kube-system get secrets)" 0
  refresh_observer
  check_rotated
}

test_operations() {
  local before
  before=$(served_certificate n1 -serial)
  muster cluster renew lab --timeout 8m
  check "the API server has a new certificate" "$(count "$before" served_certificate n1 -serial)" 0
  machine n9
  import_image n9 "$WORK/etcd.tar"
  declare_node n9 control-plane
  agent n9
  muster wait cluster/lab --for control-planes=4 --timeout 6m
  PLANES+=(n9)
  wait_until_healthy 180
  begin
  until_done 25
  check_rotated
}

serve
if is_selected rotate; then add_servers; fi
if [ -n "${ADOPTED:-}" ]; then adopt_cluster; else ETCD=newer EDIT='/maxUnavailable:/d; /csrApproval:/d; /clusterInfo:/d' default_cluster 3 2; fi
files
wait_for_observer
wait_until_healthy 180
SNAPSHOT_TIME=$EPOCHREALTIME
SNAPSHOT=$(take_snapshot)
run_sections
if is_selected operations; then verify_cluster 4 2 "v$TO"; else verify_cluster 3 2; fi
