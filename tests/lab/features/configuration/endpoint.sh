#!/bin/bash
# endpoint.sh [SECTION]: changes the endpoint of a cluster whose only control plane's address is the endpoint. Requires root.
#
# The cluster has a worker, a workload and encrypted Secrets.
#
#   unreachable  An endpoint that does not answer stops the rollout before any node switches, and the previous file recovers.
#   grow         One `muster cluster apply` adds a virtual IP and 2 control planes. Then Muster is stopped, and the first control
#                plane, which holds the virtual IP, loses power.
set -euo pipefail
SECTIONS=(unreachable grow)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/virtual-ip-helpers.sh
. "$HERE/virtual-ip-helpers.sh"

FIRST=192.0.2.11 VIP=192.0.2.100 DEAD=192.0.2.99
OLD=$FIRST:6443 NEW=$VIP:6443

serves_address() { count "IP Address:$2(,|\$)" served_certificate "$1" -ext subjectAltName; } # NODE ADDRESS
# Prints the ID of each container that a change of the endpoint must not restart.
containers() {
  kubectl get pods -A -l 'tier!=control-plane,k8s-app!=kube-proxy' -o json |
    jq -r '.items[] | select(.spec.nodeName | IN("n1", "n2")) | .status.containerStatuses[]?.containerID' | sort | xargs
}
# Prints the API servers to which a program has established connections.
peers_of() { node exec "$1" ss -Htnp state established dport = :6443 | awk -v name="\"$2\"" 'index($0, name) { print $4 }' | sort -u | xargs; } # NODE PROGRAM
ready_since() { kubectl --request-timeout 3s get node "$1" -o json | jq -r '.status.conditions[] | select(.type == "Ready") | "\(.status) \(.lastTransitionTime)"'; } # NODE
ready_status() { ready_since "$1" | cut -d' ' -f1; } # NODE
# Prints the signature of cluster-info that `kubeadm join` expects for a bootstrap token.
expected_signature() { # TOKEN
  local header
  base64url() { basenc --base64url -w0 | tr -d =; }
  header=$(printf '{"alg":"HS256","kid":"%s"}' "${1%.*}" | base64url)
  printf '%s..' "$header"
  printf '%s.%s' "$header" "$(kubectl -n kube-public get configmap cluster-info -o 'jsonpath={.data.kubeconfig}' | base64url)" |
    openssl dgst -sha256 -hmac "${1#*.}" -binary | base64url
}
# shellcheck disable=SC2016 # for jq
has_snapshot_after_rollout() { cluster_field '.maintenance.rollout.ended as $ended | any(.snapshots.items[]?; .taken >= $ended)'; }

set_up() {
  machines n1 n2
  serve
  sed "s/ENDPOINT/$FIRST/; s/COUNT/1/; s/CONTROL_PLANES/$(listed n1)/; s/WORKERS/$(listed n2)/; /^  kubeadm:/,\$d" \
    "$HERE/upgrade/cluster.yaml" >"$WORK/cluster.yaml"
  write_encryption key1
  edit_spec encryption
  mv "$WORK/cluster.yaml" "$WORK/given.yaml"
  apply "$WORK/given.yaml" n1 n2
  agents n1 n2
  wait_until_ready 10m
  wait_for_observer
  workload shop 2 0 n2
  create_secret before
  check "Secrets are encrypted" "$(stored_prefix before)" k8s:enc:secretbox:v1:key1
  kubectl wait --for condition=Ready pods --all -A --timeout 2m >/dev/null
}

test_unreachable() {
  local running kubelet
  running=$(containers) kubelet=$(processes n2)
  edit_spec ".kubernetes.endpoint = \"$DEAD:6443\""
  apply_file --yes
  check_fails "the rollout stops" wait_until_ready 6m
  check_output "$DEAD:6443 does not lead to this cluster"
  check "no kubeconfig has switched" "$(server_in n1 admin) $(server_in n1 super-admin) $(server_in n2 kubelet)" "$OLD $OLD $OLD"
  check "no ConfigMap has switched" "$(published_endpoints)" "$OLD $OLD $OLD"
  check "muster kubeconfig still names the old endpoint" "$(count "https://$OLD" muster kubeconfig lab --print)" 1

  revert_file
  check_succeeds "the previous file recovers" roll_out
  check "the certificate has lost the unused address" "$(serves_address n1 $FIRST) $(serves_address n1 $DEAD)" "1 0"
  check "so has kubeadm-config" "$(count "$DEAD" config_map kubeadm-config)" 0
  check "the worker's kubelet and kube-proxy have not restarted" "$(processes n2)" "$kubelet"
  check "no Pod has restarted" "$(containers)" "$running"
}

check_endpoint_everywhere() { # BOOTSTRAP-TOKEN
  local name file
  check "the ConfigMaps name the virtual IP" "$(published_endpoints)" "$NEW $NEW $NEW"
  check "cluster-info is signed for an earlier token" \
    "$(kubectl -n kube-public get configmap cluster-info -o "jsonpath={.data.jws-kubeconfig-${1%.*}}")" "$(expected_signature "$1")"
  for name in n1 n3 n4; do
    check "the certificate of $name has the old and the new address" "$(serves_address "$name" $FIRST) $(serves_address "$name" $VIP)" "1 1"
    check "its admin.conf names the virtual IP" "$(server_in "$name" admin)" "$NEW"
    for file in kubelet controller-manager scheduler; do
      check "its $file.conf names the virtual IP or its own API server" "$(count "^($NEW|192.0.2.1${name#n}:6443)\$" server_in "$name" "$file")" 1
    done
  done
  check "super-admin.conf names the virtual IP" "$(server_in n1 super-admin)" "$NEW"
  check "so does the worker's kubelet.conf" "$(server_in n2 kubelet)" "$NEW"
  check_eventually 15 "the worker's kubelet is connected to it" "$NEW" peers_of n2 kubelet
  for name in n1 n2 n3 n4; do check_eventually 30 "so is kube-proxy on $name" "$NEW" peers_of "$name" kube-proxy; done
  check "muster kubeconfig names it" "$(count "https://$NEW" muster kubeconfig lab --print)" 1
}

test_grow() {
  local running token name start=$EPOCHREALTIME
  machines n3 n4
  running=$(containers) token=$(node exec n1 kubeadm token create)
  node exec n1 cp /etc/kubernetes/admin.conf /root/old.conf
  edit_spec "del(.kubernetes.endpoint) | .kubernetes.virtualIP = \"$VIP\"
    | pool(\"cp\"; .count = 3 | .nodes += [{ name: \"n3\", address: \"192.0.2.13\" }, { name: \"n4\", address: \"192.0.2.14\" }])"
  check_succeeds "the dry run shows the plan" apply_file --dry-run
  check_output "add $VIP to the API server's certificate" "check from each node that $NEW" "without drains: n1, n2" "restart kube-proxy" cluster-info

  apply_file --yes >"$WORK/apply.txt"
  for name in n3 n4; do save_agent_command "$name" <"$WORK/apply.txt"; done
  agents n3 n4
  check_eventually 60 "the new control planes wait for the rollout" yes describe_matches n3 "when the rollout of the endpoint"
  wait_until_ready 12m
  wait_for_ready_nodes 4
  echo "3 control planes after $((EPOCHSECONDS - ${start%.*})) s"

  check_endpoint_everywhere "$token"
  check "no Pod has restarted" "$(containers)" "$running"
  check "no Node was cordoned" "$(count NodeNotSchedulable kubectl get events -A)" 0
  check_longest_outage dns 2 "$start"
  check_longest_outage service 2 "$start"
  check "an old kubeconfig works" "$(node exec n1 kubectl --kubeconfig /root/old.conf get --raw /readyz)" ok
  check "a new API server reads an encrypted Secret" "$(kubectl --server https://192.0.2.14:6443 get secret before -o 'jsonpath={.data.name}' | base64 -d)" before
  check_eventually 60 "an etcd snapshot follows the rollout" true has_snapshot_after_rollout
  check_no_drift
  check_succeeds "the same file changes nothing" apply_file
  check_output unchanged
}

fail_over() {
  local ready start seconds
  section "Muster is stopped, and the holder of the virtual IP loses power"
  # CoreDNS and the observer's Service were scheduled when n1 was the only Node.
  kubectl cordon n1
  kubectl -n kube-system delete pods -l k8s-app=kube-dns
  kubectl -n observer delete pods -l app=web
  kubectl uncordon n1
  kill "$OBSERVER"
  echo "https://$NEW" >"$WORK/observer/server"
  background "$HERE/fixtures/observer.py" run "$WORK/observer" 2>>"$WORK/observer/errors"
  wait_for_observer
  CONTROL_PLANE=n3 ready=$(ready_since n2)
  kill_server
  check "the first control plane holds the virtual IP" "$(holders $VIP)" n1
  start=$EPOCHREALTIME
  node off n1
  seconds=$(seconds_until_ready $VIP "$start")
  check "new connections succeed after $seconds s, within 10 s" "$((${seconds%.*} < 10))" 1
  # By then the node controller has also judged the worker.
  check_eventually 150 "the first control plane is reported as down" Unknown ready_status n1
  check_consistently 15 "the worker has stayed Ready" "$ready" ready_since n2
  wait_for_observer
  create_secret after
  check "a new Secret is encrypted" "$(stored_prefix after)" k8s:enc:secretbox:v1:key1
  node on n1
}

set_up
run_sections
if is_selected grow; then fail_over; verify_cluster 3 1; else verify_cluster 1 1; fi
