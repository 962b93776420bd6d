# shellcheck shell=bash
# Sourced by rotate-ca.sh for its section `combined`.

muster_within() { timeout "$1" "$HERE/node.sh" exec s1 muster "${@:2}"; } # DURATION ARGUMENT…
rotate_cluster() { muster_within 5m cluster rotate-ca "$@" --yes; }       # CLUSTER OPTION…
# Prints the number of these nodes that trust two cluster CAs.
nodes_with_overlap() { local name; for name; do node exec "$name" grep -c BEGIN "$PKI/ca.crt"; done | grep -cx 2; } # NODE…

save_second_credentials() { # NAME
  mkdir "$WORK/$1"
  node exec n6 tar -C "$PKI" -c . | tar -C "$WORK/$1" -x
  retry 60 kubectl get serviceaccount default
  kubectl create token default >"$WORK/$1/token"
  check_eventually 60 "n6 accepts the $1 credentials" "200 200 200 200" second_answers "$1"
}
# Prints the same as `answers` for n6, without etcd's peer port.
second_answers() ( # NAME
  cd "$WORK/$1" || return
  status() { in_lab curl -sk --http1.1 -m 10 -o /dev/null -w '%{http_code}\n' "https://192.0.2.16:$1" "${@:2}" || true; }
  {
    status 6443/api --cert apiserver-kubelet-client.crt --key apiserver-kubelet-client.key
    status 6443/api --cert front-proxy-client.crt --key front-proxy-client.key -H 'X-Remote-User: ann'
    status 6443/api -H "Authorization: Bearer $(<token)"
    status 2379/version --cert apiserver-etcd-client.crt --key apiserver-etcd-client.key
  } | xargs
)
set_event_ttl() { # DURATION [OPTION…]
  edit_spec "flag(\"apiServer\"; \"event-ttl\"; \"$1\")"
  muster_within 4m cluster apply -f "$WORK/cluster.yaml" --yes "${@:2}"
}

# Runs in a directory of its own, because the helpers keep the cluster file and the captured output in WORK.
rotate_second_cluster() {
  machine n6
  cp "$WORK/network-plugin.yaml" "$WORK/second/"
  # shellcheck disable=SC2034 # for kubectl
  local WORK=$WORK/second CONTROL_PLANE=n6 name
  cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: second }
spec:
  kubernetes:
    version: $KUBERNETES
    endpoint: "192.0.2.16:6443"
  keyAlgorithm: ECDSA-P256
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools: [{ name: cp, role: control-plane, count: 1, nodes: [{ name: n6, address: 192.0.2.16 }] }]
END
  apply "$WORK/given.yaml" n6
  agent n6
  muster wait cluster/second --for ready --timeout 4m
  save_second_credentials original

  check_succeeds "a configuration change starts" set_event_ttl 2h
  check_fails "a rotation is refused during the rollout" rotate_cluster second --dry-run
  check_output generation
  check_succeeds "the rollout ends" muster wait cluster/second --for ready --timeout 3m
  check_succeeds "a rotation can begin" retry 60 rotate_cluster second --dry-run
  check_succeeds "the certificates are reissued" rotate_cluster second --until reissue
  save_second_credentials reissued
  check_fails "a configuration change is refused during the rotation" set_event_ttl 3h
  check_output rotate-ca

  muster cluster pause second
  check_succeeds "--compromised replaces the rotation despite a pause" rotate_cluster second --compromised
  check "the API server has only the accepted change" "$(flag_of n6 kube-apiserver event-ttl)" 2h
  muster cluster resume second
  check_succeeds "the refused change now rolls out" set_event_ttl 3h --wait
  check_eventually 30 "the API server has it" 3h flag_of n6 kube-apiserver event-ttl
  save_second_credentials current
  for name in original reissued; do check "n6 refuses the $name credentials" "$(second_answers "$name")" "401 401 401 000"; done
  check "admin.conf has one CA" "$(authorities admin.conf n6)" 1
  check "all other copies are the same" "$(count . ca_copies n6)" 1
}

restore_and_undo() {
  check_succeeds "a rotation starts" rotate_cluster lab --until reissue --no-wait
  require 120 "a control plane trusts both CAs" nodes_with_overlap "${PLANES[@]}"
  muster cluster pause lab
  check_consistently 50 "the pause holds back the other nodes" 1 nodes_with_overlap "${PLANES[@]}" "${WORKERS[@]}"

  check_succeeds "a restore completes" muster_within 10m cluster restore lab --snapshot "$SNAPSHOT" --on n1 --yes
  forget_writes_since "$SNAPSHOT_TIME"
  check_succeeds "the cluster is resumed" muster cluster resume lab
  check "etcd has all its members" "$(members)" "n1 n2 n3"
  check "they trust both CAs" "$(nodes_with_overlap "${PLANES[@]}")" 3

  check_succeeds "the rotation continues" rotate_cluster lab --until reissue
  save_credentials retired-combined
  check_credentials original accepted
  check "the workers trust both CAs" "$(nodes_with_overlap "${WORKERS[@]}")" 2
}

test_combined() {
  local before second status=0
  before=$(key_digests)
  save_credentials original
  mkdir "$WORK/second"
  rotate_second_cluster >"$WORK/second.log" 2>&1 &
  second=$!

  run_isolated restore_and_undo
  check "the restore and the reissue pass ran to their end" "$SECTION_STATUS" 0
  [ "$SECTION_STATUS" = 0 ] || muster cluster resume lab || true
  check_succeeds "the rotation is undone" rotate_cluster lab --undo

  wait "$second" || status=$?
  sed 's/^/second: /' "$WORK/second.log"
  check "the second cluster's test ran to its end" "$status" 0
  check "its checks passed" "$(count '^FAILED' cat "$WORK/second.log")" 0
  node exec n6 journalctl --no-pager -o short-precise >"$WORK/second/n6.journal" || true
  check_succeeds "the second cluster is deleted" muster cluster delete second --force --yes
  node down n6

  wait_for_ready_nodes 5
  check "all control planes have the keys from before" "$(key_digests)" "$before"
  check_credentials original accepted
  check_rotated
}
