#!/bin/bash
# revocation.sh [SECTION…]: checks that API servers refuse a revoked user's unexpired certificate within 60 s. Requires root.
#
# Muster creates one cluster on n1 and n2, and imports another on n3. Needs `tests/prepare.sh oidc`.
#
#   added      The last subject of a binding is revoked, and its name is reused.
#   imported   A user is limited to the imported cluster, and another is revoked in both.
#   signed_in  A pipeline signs out, signs in again with the same kubeconfig, is revoked, and loses its issuer.
#   paused     In a paused cluster, a user is revoked, and the bindings are edited, replaced and deleted.
#   restart    The server is killed before a revocation has reached the cluster. Other users keep their access without it.
#   rollout    Users are revoked during a rollout, one while it restarts the only API server.
#   restore    A snapshot from before a revocation is restored.
#   outdated   An admission policy keeps a revocation from one paused cluster, which `muster status` reports until the policy is gone.
#   rotation   Users of both clusters are revoked in each pass of a CA rotation, and while it is paused.
set -euo pipefail
SECTIONS=(added imported signed_in paused restart rollout restore outdated rotation)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/access.sh
. "$HERE/access.sh"
# shellcheck source=tests/lab/rotate-ca-helpers.sh
. "$HERE/rotate-ca-helpers.sh"
declare -A ADDRESS=([lab]=192.0.2.11 [old]=192.0.2.13)
ISSUER=https://192.0.2.1:8443
PROVIDER=("$(type -P node)" "$TOP/tests/oidc-provider.mjs" "$WORK/provider" "$ISSUER")

# --- Users

# Saves the certificate and key that a user's kubectl has cached.
save_certificate() { # USER CLUSTER [AS]
  local id
  id=$(muster get clusters "$2" -o json | jq -er .id)
  jq -er '.certificate + .key' "$WORK/$1"/*."$id".kubectl >"$WORK/${3:-$1}@$2.pem"
}
# Prints the API server's HTTP status for each saved certificate. An expired one would get 401.
statuses() { # CLUSTER USER…
  local user
  for user in "${@:2}"; do
    in_lab curl -sk -m 3 --cert "$WORK/$user@$1.pem" -o /dev/null -w '%{http_code}\n' "https://${ADDRESS[$1]}:6443/api/v1/namespaces/default/pods" || true
  done | xargs
}
get_access() { # USER CLUSTER
  as_user "$1" muster -q kubeconfig "$2"
  save_certificate "$1" "$2"
  check "$1 has access to $2 at once" "$(statuses "$2" "$1")" 200
}
add_user() { muster -q user add "$1" --role "$2" --to "$WORK/$1" "${@:3}" >/dev/null; } # USER ROLE [OPTION…]
add_administrator() { add_user "$1" admin; get_access "$1" lab; }                       # USER
revoke() { SINCE=$EPOCHREALTIME; check_succeeds "$1 is revoked" muster user revoke "$1" --yes; } # USER
# Checks that a certificate is refused within 60 s of $SINCE. An API server that starts refuses everyone, so the user `stays` must have access.
check_refused() { # USER [CLUSTER]
  local cluster=${2:-lab} seconds
  check_eventually 120 "$cluster refuses only $1" "200 403" statuses "$cluster" stays "$1"
  seconds=$(awk "BEGIN { printf \"%.1f\", $EPOCHREALTIME - $SINCE }")
  check "that took $seconds s, which is below 60 s" "$((${seconds%.*} < 60))" 1
}
subjects() { kubectl get clusterrolebinding "muster:users:$1" -o json | jq -c '[.subjects[]?.name]'; } # admin|view

apply_issuer() {
  jq -n --arg url "$ISSUER" --rawfile ca "$WORK/provider/ca.crt" '{ apiVersion: "muster/v1", kind: "Issuer", metadata: { name: "ci" }, spec: { url: $url,
    certificateAuthority: $ca, rules: [{ claims: { repository_id: "7", ref_protected: "true", event_name: "push" }, role: "admin", clusters: ["lab"] }] } }' | muster fleet issuer apply -f -
}
# Signs a job in, and prints the name of its user. The subject is longer than the 64 characters that RFC 5280 allows in a common name.
sign_in() { # JOB
  local claims pin
  pin=$(root_pin)
  claims=$(muster get issuers -o json | jq -c '{ aud: .items[0].audience, repository_id: "7", ref_protected: "true", event_name: "push",
    sub: "repo:example-organisation/platform-infrastructure:ref:refs/heads/main" }')
  "${PROVIDER[@]}" "$claims" | as_user "$1" muster login "$SERVER_ADDRESS" --ca "$pin" --token-file - -o json | jq -er .user
}

# --- Sections

test_added() {
  add_user ann viewer
  get_access ann lab
  check "she is the only viewer" "$(subjects view | jq length)" 1
  revoke ann
  check_output 'has lost its role in cluster lab'
  check_refused ann
  check "the binding has no subject" "$(subjects view)" "[]"
  check_fails "her kubectl is refused" as_user ann kubectl get pods
  check_output Forbidden

  muster -q user add ann --role admin --to "$WORK/new-ann" >/dev/null
  get_access new-ann lab
  check "a new user with her name does not restore her access" "$(statuses lab ann)" 403
}

test_imported() {
  add_user bob viewer --clusters old
  check_succeeds "a viewer gets a certificate" as_user bob muster kubeconfig old
  check_output 'an administrator must run'
  save_certificate bob old
  check "it has no role before an administrator has asked" "$(statuses old bob)" 403
  get_access stays old
  check_eventually 30 "then it has" 200 statuses old bob
  check_fails "he gets none for the other cluster" as_user bob muster kubeconfig lab
  check "its binding does not name him" "$(count :bob: subjects view)" 0

  add_administrator cem
  get_access cem old
  revoke cem
  check_output 'has lost its role in cluster lab' 'has lost its role in cluster old'
  check_refused cem lab
  check_refused cem old
  check "the limited user keeps his access" "$(statuses old bob)" 200
  revoke bob
  check_refused bob old
}

test_signed_in() {
  local user
  apply_issuer
  sign_in job
  get_access job lab
  check "the kubeconfig has no secret" "$(count 'client-key|token' cat "$WORK/job/.kube/config")" 0
  sign_in other-job
  get_access other-job lab
  SINCE=$EPOCHREALTIME
  check_succeeds "a job signs out" as_user job muster logout
  check_refused job
  check "the other job keeps its access" "$(statuses lab other-job)" 200
  check_fails "kubectl gets no new certificate" as_user job kubectl get pods
  check_output 'muster login'

  user=$(sign_in job)
  check_succeeds "the same kubeconfig works at once after a new sign-in" as_user job kubectl get nodes
  save_certificate job lab second
  check "only the new certificate has access" "$(statuses lab second job)" "200 403"
  revoke "$user"
  check_refused second
  check_refused other-job

  sign_in job
  get_access job lab
  SINCE=$EPOCHREALTIME
  muster fleet issuer delete ci --yes
  check_refused job
}

test_paused() {
  local group
  muster cluster pause lab
  add_administrator dan
  group=$(subjects admin | jq -er '.[] | select(contains(":dan:"))')
  revoke dan
  check_refused dan

  kubectl set subject clusterrolebinding muster:users:admin --group "$group"
  kubectl create clusterrolebinding muster:users:view --clusterrole cluster-admin --group "$group" --dry-run=client -o json >"$WORK/binding.json"
  # Muster may recreate the binding between the deletion and the creation.
  replace_binding() { kubectl replace --force -f - <"$WORK/binding.json"; }
  retry 30 replace_binding
  SINCE=$EPOCHREALTIME
  check_refused dan
  check_eventually 30 "the replaced binding has its role again" view kubectl get clusterrolebinding muster:users:view -o 'jsonpath={.roleRef.name}'
  kubectl delete clusterrolebinding muster:users:admin --wait=false
  check_eventually 30 "a deleted binding returns" 1 count :stays: subjects admin
  check_eventually 5 "without the revoked user" "200 403" statuses lab stays dan
  muster cluster resume lab
}

test_restart() {
  add_administrator eve
  as_user stays muster -q kubeconfig lab
  # This range includes the worker, whose agent could otherwise provide a tunnel.
  node exec s1 ip route add blackhole 192.0.2.8/29
  revoke eve
  check_output 'may still work in cluster lab'
  kill_server
  node exec s1 ip route delete blackhole 192.0.2.8/29
  check_succeeds "a cached certificate works without Muster" as_user stays kubectl get nodes
  check_succeeds "admin.conf works without Muster" kubectl get nodes
  check "the revocation has not reached the cluster" "$(statuses lab eve)" 200
  SINCE=$EPOCHREALTIME
  serve
  check_refused eve
}

test_rollout() {
  add_administrator fay
  add_administrator gus
  check_eventually 120 "both agents are connected" 2 connected_agents
  edit_spec 'flag("apiServer"; "event-ttl"; "2h") | .kubeadm.kubelet.maxPods = 99'
  apply_file --yes
  revoke fay
  check_refused fay
  check "the rollout has not reached the worker" "$(count 'maxPods: 99' node exec n2 cat "$KUBELET_CONFIG")" 0
  check_eventually 120 "it stops the API server" 000 statuses lab stays
  revoke gus
  check_eventually 180 "the API server returns" 200 statuses lab stays
  SINCE=$EPOCHREALTIME
  check_refused gus
  wait_until_ready
  check "the rollout has ended" "$(flag_of n1 kube-apiserver event-ttl) $(kubelet_setting n2 maxPods)" "2h 99"
}

test_restore() {
  local number restoring taken=$EPOCHREALTIME
  add_administrator hal
  number=$(take_snapshot)
  revoke hal
  check_refused hal
  add_administrator ida
  kubectl create configmap after-snapshot
  muster cluster restore lab --snapshot "$number" --yes >"$WORK/restore.txt" 2>&1 & restoring=$!
  check_eventually 300 "the API serves the snapshot" 0 count after-snapshot kubectl --request-timeout 3s get configmaps
  SINCE=$EPOCHREALTIME
  check_refused hal
  check_eventually 5 "a user from after the snapshot has access" 200 statuses lab ida
  wait "$restoring" || { cat "$WORK/restore.txt"; false; }
  forget_writes_since "$taken"
  check "the end of the restore changes neither" "$(statuses lab ida hal)" "200 403"
}

# Prints the clusters whose bindings `muster status` reports, as a JSON array.
outdated_clusters() {
  { muster status -o json || true; } | jq -c '[.verdict.problems[]? | select(.kind == "UserBindingsOutdated").what | scan("in (.*) are")[]]'
}
test_outdated() {
  get_access stays old
  add_administrator jon
  get_access jon old
  kubectl create -f - <<END
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: frozen }
spec:
  matchConstraints:
    resourceRules: [{ apiGroups: [rbac.authorization.k8s.io], apiVersions: [v1], operations: ["*"], resources: [clusterrolebindings] }]
  validations: [{ expression: "false" }]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: frozen }
spec: { policyName: frozen, validationActions: [Deny] }
END
  is_frozen() { [[ $(kubectl label clusterrolebinding muster:users:admin a=b --dry-run=server 2>&1) == *frozen* ]]; }
  require 30 "the policy applies" is_frozen
  muster cluster pause lab
  check "correct bindings are not reported" "$(outdated_clusters)" "[]"
  revoke jon
  check_output 'may still work in cluster lab' 'has lost its role in cluster old'
  check_refused jon old
  check "he keeps his access to the other cluster" "$(statuses lab jon)" 200
  check_eventually 45 "only that cluster is reported" '["lab"]' outdated_clusters
  check_succeeds "the server logs the cause" node exec s1 journalctl -u muster --grep bindings
  check_output frozen
  kubectl delete validatingadmissionpolicybinding,validatingadmissionpolicy frozen
  SINCE=$EPOCHREALTIME
  check_refused jon
  check_eventually 20 "the report ends" "[]" outdated_clusters
  muster cluster resume lab
}

# Revokes a user while a pass restarts the only API server.
revoke_during() { # PASS USER [OPTION…]
  local client
  rotate "${@:3}" &
  client=$!
  check_eventually 180 "the $1 pass stops the API server" 000 statuses lab stays
  revoke "$2"
  check_refused "$2" old
  check_eventually 180 "the API server returns" 200 statuses lab stays
  SINCE=$EPOCHREALTIME
  check_refused "$2"
  wait "$client"
}
test_rotation() {
  local user
  get_access stays old
  for user in kim lea max ned; do add_administrator "$user"; get_access "$user" old; done
  revoke_during trust kim --until trust
  revoke_during reissue lea --until reissue

  refresh_observer
  muster cluster pause lab
  save_certificate max lab earlier-max
  for user in stays max ned; do get_access "$user" lab; done
  revoke max
  check_refused max
  check_refused earlier-max
  muster cluster resume lab

  revoke_during distrust ned
  check "the old CA's certificates are invalid, and the others have no role" "$(statuses lab kim lea earlier-max max ned)" "401 401 401 403 403"
  check_succeeds "the remaining user's kubectl works" as_user stays kubectl get node n1
  check_eventually 20 "no bindings are reported" "[]" outdated_clusters
}

# --- Setup

start_provider() {
  local directory=$WORK/provider request=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
  mkdir "$directory"
  "${request[@]}" -subj /CN=ca -keyout "$directory/ca.key" -out "$directory/ca.crt" 2>/dev/null
  "${request[@]}" -subj /CN=provider -keyout "$directory/tls.key" -out "$directory/tls.crt" -CA "$directory/ca.crt" -CAkey "$directory/ca.key" \
    -addext subjectAltName=IP:192.0.2.1 -addext basicConstraints=CA:FALSE 2>/dev/null
  background "${PROVIDER[@]}" >"$WORK/provider.log" 2>&1
  require 60 "the provider answers" in_lab curl -skf "$ISSUER/jwks"
}
import_cluster() {
  node up n3
  run_kubeadm n3 init --kubernetes-version "$KUBERNETES" --control-plane-endpoint "${ADDRESS[old]}:6443"
  node exec n3 tar -C /etc/kubernetes -c admin.conf pki | tar -C "$WORK" -x
  muster cluster import old --kubeconfig "$WORK/admin.conf" --pki "$WORK/pki" >/dev/null
}
set_up() {
  section "form the clusters"
  serve
  if is_selected signed_in; then start_provider; fi
  machines n1 n2
  cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: $KUBERNETES
    endpoint: "${ADDRESS[lab]}:6443"
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, count: 1, nodes: [{ name: n1, address: ${ADDRESS[lab]} }] }
    - { name: worker, role: worker, count: 1, nodes: [{ name: n2 }] }
END
  apply "$WORK/given.yaml" n1 n2
  agents n1 n2
  if is_selected imported || is_selected outdated || is_selected rotation; then import_cluster; fi
  wait_until_ready 8m
  wait_for_observer
  add_administrator stays
}

set_up
run_sections
verify_cluster 1 1
