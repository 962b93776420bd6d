#!/bin/bash
# compromise.sh [SECTION…]: attacks a cluster with 1 control plane, using credentials that its owner has given up. Requires root.
#
#   removed-node  A removed node's kubelet cannot renew its certificate, even after its machine is approved in another cluster.
#   config-map    A crafted kubelet-config costs the leader little memory.
#   stolen-ca     The holder of the CA key copies the agent's keys, and keeps using a bootstrap token while Muster is down.
#                 Neither obtains anything from the new CA.
#   copy-first    A copy of the agent's keys renews before the real agent. The commands that `status` prints end its access.
set -euo pipefail
SECTIONS=(removed-node config-map stolen-ca copy-first)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/rotate-ca-helpers.sh
. "$HERE/rotate-ca-helpers.sh"
API=https://192.0.2.11:6443 CSRS=apis/certificates.k8s.io/v1/certificatesigningrequests TOKEN=stolen.0123456789abcdef

# Prints a kubelet's request for a client certificate.
kubelet_csr() { # NODE METADATA
  openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /dev/null -subj "/O=system:nodes/CN=system:node:$1" 2>/dev/null |
    jq -Rs --argjson metadata "$2" '{apiVersion: "certificates.k8s.io/v1", kind: "CertificateSigningRequest", metadata: $metadata, spec:
      {request: @base64, signerName: "kubernetes.io/kube-apiserver-client-kubelet", usages: ["digital signature", "client auth"]}}'
}
decision() { kubectl get csr "$1" -o jsonpath='{.status.conditions[0].type}' | grep .; } # CSR
# Submits the renewal of a kubelet's certificate, and prints Muster's decision.
renewal() { # NODE CSR
  kubelet_csr "$1" "{\"name\": \"$2\"}" | kubectl --as "system:node:$1" --as-group system:nodes create --validate=false -f - >/dev/null
  retry 60 decision "$2" && decision "$2"
}

# Runs the simulated machine w1 with a token of that cluster.
run_worker() { # CLUSTER [TOKEN-OPTION…]
  muster token create --cluster "$1" --pool worker --to "$WORK/$1.token" "${@:2}" >/dev/null
  background "$BIN/muster-agent" run --simulate --simulate-as w1 --state-dir "$WORK/w1" --server "https://$SERVER_ADDRESS:9443" \
    --ca-hash "$(root_pin)" --token-file "$WORK/$1.token" >>"$WORK/w1.log" 2>&1
}
team() { node exec s1 env MUSTER_CONFIG="$WORK/team.toml" muster "$@"; }
team_machine() { team get nodes -o json | jq -er '.items[0] // empty | .id, .keyFingerprint'; }

test_removed-node() {
  local machine
  muster cluster create dev --endpoint k8s.dev:6443 --kubernetes "$KUBERNETES" >/dev/null
  muster user add team --role approver --clusters dev --ttl 1d --to-file "$WORK/team.toml" >/dev/null
  run_worker lab --node w1
  trap 'kill "${BACKGROUND[-1]}" 2>/dev/null || true' EXIT
  require 60 "w1 has enrolled" test -e "$WORK/w1/identity.json"
  kill "${BACKGROUND[-1]}"
  muster node remove w1 --forget --force --yes --reason compromised
  check "the removed node's renewal is denied" "$(renewal w1 first)" Denied
  # The machine keeps its keys, and presents the new token.
  rm -f "$WORK"/w1/{identity,journal}.json
  run_worker dev
  require 60 "it waits for approval in dev" team_machine
  mapfile -t machine < <(team_machine)
  team node approve "${machine[0]}" --fingerprint "${machine[1]}" --cluster dev --pool worker --name d1 --yes
  check "it is still denied after the machine was approved in dev" "$(renewal w1 second)" Denied
  kill "${BACKGROUND[-1]}"
  muster node remove d1 --forget --force --yes
  muster cluster delete dev --force --yes
}

# shellcheck disable=SC2016 # for the server's shell
peak_mib() { node exec s1 sh -c 'grep VmHWM /proc/$(systemctl show -P MainPID muster)/status' | awk '{ print int($2 / 1024) }'; }
has_drifted() { conditions | grep '^Drifted'; }

test_config-map() {
  local before grown
  before=$(peak_mib)
  kubectl -n kube-system get configmap kubelet-config -o json >"$WORK/map.json"
  jq '.data.kubelet += "? " + "k" * 100000 + "\n:\n" + ([range(4000) | "  f\(.): 1\n"] | add)' "$WORK/map.json" | kubectl replace --validate=false -f -
  # The leader reads the ConfigMap within this time, and may or may not report it.
  retry 45 has_drifted || true
  grown=$(($(peak_mib) - before))
  check "140 KiB in kubelet-config cost the leader less than 100 MiB (+$grown MiB)" "$((grown < 100))" 1
  jq 'del(.metadata.resourceVersion)' "$WORK/map.json" | kubectl replace --validate=false -f -
}

# Copies the current CA into a directory of WORK, and makes an administrator's certificate with it.
steal_ca() { # NAME
  mkdir "$WORK/$1"
  node exec n1 tar -C $PKI -c ca.crt ca.key | tar -C "$WORK/$1" -x
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=system:masters/CN=thief -days 1 -CA "$WORK/$1/ca.crt" \
    -CAkey "$WORK/$1/ca.key" -addext basicConstraints=CA:FALSE -keyout "$WORK/$1/key" -out "$WORK/$1/crt" 2>/dev/null
}
as_thief() { in_lab curl -sk -m 20 --cert "$WORK/$1/crt" --key "$WORK/$1/key" "$API/api/v1/$2" "${@:3}"; } # NAME PATH [OPTION…]
secrets_status() { as_thief "$1" secrets -o /dev/null -w '%{http_code}'; }                                  # NAME
read_copy() { as_thief old namespaces/kube-system/pods/copy/log | base64 -d | node exec n1 tar -C /root/copy -x && node exec n1 test -s /root/copy/sealing.key; }

copy_agent_through_pod() {
  node exec n1 mkdir -m 700 /root/copy
  as_thief old namespaces/kube-system/pods -o /dev/null -H 'Content-Type: application/yaml' --data-binary @- <<END
apiVersion: v1
kind: Pod
metadata: { name: copy }
spec:
  nodeName: n1
  hostNetwork: true
  restartPolicy: Never
  volumes: [{ name: agent, hostPath: { path: /var/lib/muster-agent } }]
  containers:
    - name: copy
      image: $(tools_image)
      command: [sh, -c, "cd /agent && tar -c identity* sealing.key | base64"]
      volumeMounts: [{ name: agent, mountPath: /agent, readOnly: true }]
END
  require 120 "the CA key is enough to copy the agent's keys" read_copy
  as_thief old namespaces/kube-system/pods/copy -X DELETE -o /dev/null
}
# Connects with the keys in a directory of n1, and so with its hardware, and prints the secrets that arrive.
visit() { node exec n1 muster-agent plan --state-dir "$1" --server "$SERVER_ADDRESS:9443" --ca-hash "$(root_pin)" 2>&1 || true; } # DIRECTORY

with_token() { in_lab curl -sk -m 3 -H "Authorization: Bearer $TOKEN" "$API/$CSRS" "$@"; }
submit_csr() { kubelet_csr thief '{"generateName": "thief-"}' | with_token -H 'Content-Type: application/json' --data-binary @- -o /dev/null -w '%{http_code}'; }
# Requests certificates with the stolen token until $WORK/give-up exists, and collects them in $WORK/loot.
use_token() {
  set +e
  until [ -e "$WORK/give-up" ] || [ ! -e "$WORK" ] || [ ! -e /run/muster-lab/n1 ]; do
    submit_csr >/dev/null
    with_token | jq -r '.items[]? | select(.metadata.name | startswith("thief-")).status.certificate // empty' >>"$WORK/loot" 2>/dev/null
    sleep 3
  done
}
# Prints the number of collected certificates that the CA has signed.
loot_of() { # NAME
  local certificate signed=0
  while read -r certificate; do
    if base64 -d <<<"$certificate" | openssl verify -CAfile "$WORK/$1/ca.crt" >/dev/null 2>&1; then signed=$((signed + 1)); fi
  done < <(sort -u "$WORK/loot")
  echo "$signed"
}
has_loot() { [ "$(loot_of "$1")" -gt 0 ]; } # NAME
has_other_ca() { ! node exec n1 cat $PKI/ca.key | cmp -s - "$WORK/$1/ca.key"; } # NAME
is_approved() { [ "$(kubectl get csr "$1" -o jsonpath='{.status.conditions[0].type}')" = Approved ]; } # CSR
is_signed() { kubectl get csr "$1" -o jsonpath='{.status.certificate}' | grep -q .; }                  # CSR

status_text() { muster status 2>&1 | tr -s ' \n' ' ' || true; }
console_fingerprint() {
  local page
  page=$(node exec n1 muster-agent console)
  grep -q PendingApproval <<<"$page" && tr -d ' \n' <<<"$page" | grep -oE 'sha256:[0-9a-f]{64}' | sed -n 1p
}
# Runs the command with this word that `muster status` prints.
follow_advice() { # WORD
  local command
  command=$({ muster status -o json || true; } | jq -er --arg word "$1" 'first(.verdict.problems[].fix[]?.commands[]? | select(contains($word)))') &&
    timeout 10m "$HERE/node.sh" exec s1 sh -c "${command/FINGERPRINT/$(console_fingerprint)} --yes"
}
is_connected_with_new_keys() { muster get nodes n1 -o json | jq -e '(.items[0] // .) | .connected and (.generation | tonumber) >= 3'; }
check_exposed_and_rebind() {
  check_eventually 120 "status says that n1 is locked" 1 count 'n1 is locked' status_text
  check "status says that the new keys are exposed" "$(count 'the new keys of lab are exposed' status_text)" 1
  require 120 "the console shows a new fingerprint" console_fingerprint
  check_succeeds "the printed command binds the real machine" follow_advice --fingerprint
  require 120 "its agent connects" is_connected_with_new_keys
}

test_stolen-ca() {
  local thief
  steal_ca old
  copy_agent_through_pod
  node exec n1 kubeadm token create $TOKEN
  kubectl create clusterrolebinding thief-submits --clusterrole system:node-bootstrapper --user system:bootstrap:stolen
  kubectl create clusterrolebinding thief-is-approved --clusterrole system:certificates.k8s.io:certificatesigningrequests:nodeclient --user system:bootstrap:stolen
  touch "$WORK/loot"
  use_token 8>&- &
  thief=$!
  require 60 "the token obtains certificates from the old CA" has_loot old

  rotate --compromised --no-wait
  require 120 "n1 has the new CA" has_other_ca old
  kill_server
  check_eventually 180 "the old CA is refused" 401 secrets_status old
  steal_ca new
  check_eventually 120 "the token still works while Muster is down" 201 submit_csr
  kubelet_csr thief '{"name": "thief-late"}' | with_token -H 'Content-Type: application/json' --data-binary @- -o /dev/null
  require 180 "the new controller manager approves its request" is_approved thief-late
  check_consistently 10 "it signs nothing" 0 loot_of new
  serve
  check_succeeds "the rotation completes" rotate
  check "the token is refused" "$(submit_csr)" 401
  check "the token's requests are deleted" "$(count thief kubectl get csr)" 0
  check "a kubelet's renewal is approved" "$(renewal n1 renewed)" Approved
  require 120 "the controller manager signs again" is_signed renewed
  touch "$WORK/give-up"
  wait "$thief" || true
  check "the token has obtained no certificate from the new CA" "$(loot_of new)" 0
  check_succeeds "the cluster is healthy" wait_until_healthy 180

  capture visit /root/copy
  check_output '2 machines hold its keys'
  check_exposed_and_rebind
}

copy_revision() { node exec n1 cat /root/first/simulator.versions | jq -e .pki.control_plane; }
copy_has_keys_after() { [ "$(copy_revision)" -gt "$1" ]; } # REVISION

test_copy-first() {
  local revision
  steal_ca earlier
  node exec n1 sh -c 'systemctl stop muster-agent && cp -a /var/lib/muster-agent /root/first'
  # A simulated agent renews and opens its secrets like a real one, but leaves the machine alone.
  node exec n1 sh -c "cat $PKI/ca.revisions.json 2>/dev/null || echo null" |
    jq '{kubelet: "", api_server: "", has_new_etcd: false, pki: (. // {control_plane: 0, kubelet: 0})}' |
    node exec n1 sh -c "cat >/root/first/simulator.versions; echo Runs=$KUBERNETES >/root/first/simulator.faults"
  revision=$(copy_revision)
  node exec n1 systemd-run --unit copy muster-agent run --simulate --state-dir /root/first
  require 120 "the rotation starts" rotate --compromised --no-wait
  require 120 "the copy has received the new keys" copy_has_keys_after "$revision"
  node exec n1 sh -c 'systemctl stop copy && systemctl start muster-agent'
  check_exposed_and_rebind
  check_succeeds "the printed command repeats the rotation" follow_advice --compromised
  capture visit /root/first
  check_output 'identity key'
  check_eventually 60 "the earlier CA is refused" 401 secrets_status earlier
  check_succeeds "the cluster is healthy" wait_until_healthy 240
}

cat >"$WORK/lab.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: "192.0.2.11:6443"
  keyAlgorithm: ECDSA-P256
  admission: bound
  addons: [{ name: network, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, nodes: [{ name: n1, address: 192.0.2.11 }] }
    - { name: worker, role: worker }
END
machines n1
serve
apply "$WORK/lab.yaml" n1
agents n1
muster wait cluster/lab --for control-planes=1 --timeout 15m
run_sections
refresh_observer
verify_cluster 1 0
