#!/bin/bash
# open.sh [SECTION…]: opens snapshots of a 1.33.4 cluster with one control plane and encrypted Secrets. Requires root.
#
#   recover    The guide's commands bring back a deleted namespace with a Deployment, a Secret and a custom resource.
#   isolation  The copy refuses writes and the live cluster's credentials, and the live cluster refuses the copy's.
#   ends       The copy ends when its command is killed, and for another job.
#   old        The guide's commands work with a snapshot that precedes an upgrade to 1.34.3 and a CA rotation.
set -euo pipefail
SECTIONS=(recover isolation ends old) TO=1.34.3
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/rotate-ca-helpers.sh
. "$HERE/rotate-ca-helpers.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"

GUIDE=docs/clusters/open-snapshot.md
# The user's directory on s1.
DESK=$WORK/desk
mkdir "$DESK"

on_desk() { node exec s1 env -C "$DESK" KUBECONFIG=live.kubeconfig "$@"; } # COMMAND…
in_copy() { on_desk kubectl --kubeconfig snapshot.kubeconfig "$@"; }
# Runs the commands below a heading of the guide, after those that define its functions. Only kubectl runs on s1, which has no jq.
follow_guide() { # HEADING
  local definitions commands
  definitions=$(commands_in $GUIDE "Compare a namespace" | grep '() {') && commands=$(commands_in $GUIDE "$1") || return
  # shellcheck disable=SC2016 # for the inner shell
  (cd "$DESK" && NODE_SH=$HERE/node.sh bash -eo pipefail -c 'kubectl() { "$NODE_SH" exec s1 env KUBECONFIG=live.kubeconfig kubectl "$@"; }
    '"$definitions"$'\n'"$commands")
}

# Starts the guide's command, and waits for its kubeconfig. $DESK/status gets its exit code.
open_snapshot() { # NUMBER
  local command start=$SECONDS
  command=$(commands_in $GUIDE "Open a snapshot" | sed "s/ prod / lab /; s/ 1$/ $1/")
  rm -f "$DESK/status"
  : >"$DESK/open.log"
  # shellcheck disable=SC2016 # for the machine's shell
  on_desk sh -c '$0 >>open.log 2>&1 & echo $! >pid; wait $!; echo $? >ended; mv ended status' "$command" </dev/null &
  retry 180 is_open_or_ended || true
  sed 's/^/  | /' "$DESK/open.log"
  grep -q 'the snapshot is open' "$DESK/open.log" || die "snapshot $1 was not opened"
  echo "ok: snapshot $1 is open, after $((SECONDS - start)) s"
}
is_open_or_ended() { [ -e "$DESK/status" ] || grep -q 'the snapshot is open' "$DESK/open.log"; }
signal_command() { on_desk sh -c "kill -$1 $(<"$DESK/pid")"; } # SIGNAL
servers_on_n1() { node exec n1 pgrep -cf -- '--[e]tcd-servers=|--[l]isten-peer-urls='; }
check_copy_gone() { check_eventually "$1" "only the live etcd and API server run" "$LIVE_SERVERS" servers_on_n1; } # SECONDS
close_snapshot() {
  check "the copy runs on n1" "$(($(servers_on_n1) > LIVE_SERVERS))" 1
  signal_command INT
  check_eventually 30 "Ctrl-C ends the command" 0 cat "$DESK/status"
  check "the kubeconfig is deleted" "$(find "$DESK" -name snapshot.kubeconfig)" ""
  check_copy_gone 30
}

create_shop() {
  kubectl apply -f - <<'END'
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: widgets.example.org }
spec:
  group: example.org
  scope: Namespaced
  names: { kind: Widget, plural: widgets }
  versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } } }]
END
  kubectl wait crd/widgets.example.org --for condition=Established --timeout 1m
  kubectl apply -f - <<END
{ apiVersion: v1, kind: Namespace, metadata: { name: shop, labels: { team: sales } } }
END
  kubectl -n shop create secret generic password --from-literal word=written-before
  retry 30 create_widget
  kubectl -n shop create deployment web --image "$(image pause)"
  kubectl -n shop patch deployment web -p '{"spec":{"template":{"spec":{"tolerations":[{"key":"node-role.kubernetes.io/control-plane","operator":"Exists"}]}}}}'
  kubectl -n shop rollout status deployment/web --timeout 2m
  check "the Secret is encrypted in etcd" "$(node exec n1 grep -rlE 'written-before|d3JpdHRlbi1iZWZvcmU' /var/lib/etcd || true)" ""
}
create_widget() { kubectl -n shop create -f - <<<'{"apiVersion": "example.org/v1", "kind": "Widget", "metadata": {"name": "blue"}, "spec": {"size": 7}}'; }

# Deletes the namespace, and recovers it from SNAPSHOT as the guide says.
recover_shop() {
  kubectl delete namespace shop --timeout 3m
  node exec n1 cat /etc/kubernetes/admin.conf >"$DESK/live.kubeconfig"
  open_snapshot "$SNAPSHOT"
  capture follow_guide "Compare a namespace"
  check_output '^< deployment.apps/web$' '^< secret/password$' '^< widget.example.org/blue$'
  check_succeeds "the objects are exported" follow_guide "Export the objects"
  check_succeeds "they are applied" follow_guide "Bring them back"
  check_succeeds "the live objects match the export" follow_guide "Verify the result"
  close_snapshot
  check "the namespace has its label" "$(kubectl get namespace shop -o 'jsonpath={.metadata.labels.team}')" sales
  check "the Secret is back" "$(kubectl -n shop get secret password -o 'jsonpath={.data.word}' | base64 -d)" written-before
  check "the custom resource is back" "$(kubectl -n shop get widget blue -o 'jsonpath={.spec.size}')" 7
  check_succeeds "the Deployment runs" kubectl -n shop rollout status deployment/web --timeout 2m
  check "the namespace has the current CA" "$(kubectl -n shop get configmap kube-root-ca.crt -o 'jsonpath={.data.ca\.crt}')" "$(node exec n1 cat $PKI/ca.crt)"
}

test_recover() {
  local start=$EPOCHREALTIME
  recover_shop
  check "the audit log has the opening" "$(count "OpenSnapshot.*snapshot $SNAPSHOT " muster fleet audit list)" 1
  check_longest_outage api 2 "$start"
}

test_isolation() {
  local server token watches=()
  node exec n1 cat /etc/kubernetes/admin.conf >"$DESK/live.kubeconfig"
  kubectl create configmap after-snapshot
  open_snapshot "$SNAPSHOT"
  check_fails "the copy lacks a later object" in_copy get configmap after-snapshot
  check_output NotFound
  check_fails "a deletion is refused" in_copy -n shop delete secret password
  check_output 'read-only'
  check_fails "a creation is refused" in_copy create namespace written
  check_output 'read-only'
  check_fails "a patch is refused" in_copy label namespace shop team=other --overwrite
  check_output 'read-only'
  check "the copy is unchanged" "$(in_copy -n shop get secret password -o 'jsonpath={.data.word}' | base64 -d)" written-before
  for _ in {1..8}; do in_copy get namespaces --watch --request-timeout 15s >/dev/null 2>>"$WORK/watches" & watches+=($!); done
  check_eventually 14 "a watch beyond the limit is refused" yes sh -c "grep -q 'only a few watches' $WORK/watches && echo yes"
  check_succeeds "a list does not wait for the watches" in_copy get namespaces --request-timeout 3s
  wait "${watches[@]}" || true
  check "the kubeconfig is private" "$(stat -c %a "$DESK/snapshot.kubeconfig")" 600
  server=$(in_copy config view -o 'jsonpath={.clusters[0].cluster.server}')
  token=$(in_copy config view --raw -o 'jsonpath={.users[0].user.token}')
  check "the live cluster refuses the copy's token" \
    "$(in_lab curl -sk -o /dev/null -w '%{http_code}' --oauth2-bearer "${token:?}" https://192.0.2.11:6443/api)" 401
  check_fails "the copy refuses the live certificate" on_desk kubectl --server "$server" --insecure-skip-tls-verify get --raw /api
  check_output 'logged in|Unauthorized'
  check_fails "the copy refuses a live token" in_copy --token "$(kubectl create token default)" get --raw /api
  check_output 'logged in|Unauthorized'
  close_snapshot
}

test_ends() {
  open_snapshot "$SNAPSHOT"
  signal_command KILL
  check_copy_gone 90
  check_succeeds "the operation ends" muster operation wait "$(last_operation snapshot-open)" --timeout 1m
  # The killed command has left its kubeconfig.
  open_snapshot "$SNAPSHOT"
  check_succeeds "another job runs" muster node inspect n1 --timeout 2m
  check_eventually 30 "it ends the command" 1 cat "$DESK/status"
  capture cat "$DESK/open.log"
  check_output 'no longer open: .*job'
  check_copy_gone 30
}

test_old() {
  local old_ca
  old_ca=$(node exec n1 cat $PKI/ca.crt)
  begin
  until_done 15
  check_succeeds "the API server is upgraded" runs_next n1
  wait_until_healthy 180
  rotate --until reissue
  retry 60 refresh_observer
  rotate
  require 240 "the API answers" kubectl get nodes
  check "the old CA is gone" "$(count "$(sed -n 4p <<<"$old_ca" | tr + .)" node exec n1 cat $PKI/ca.crt)" 0
  wait_until_healthy 240
  recover_shop
}

machine n1
# shellcheck disable=SC2034 # for replace_etcd_image and verify_cluster
PLANES=(n1)
replace_etcd_image newer
serve
write_encryption one
cp "$HERE/fixtures/restore.yaml" "$WORK/cluster.yaml"
edit_spec 'encryption | del(.kubernetes.virtualIP) | .kubernetes.endpoint = "192.0.2.11:6443"'
cp "$WORK/cluster.yaml" "$WORK/given.yaml"
apply "$WORK/given.yaml"
new_token n1 cp
agent n1
if is_selected old; then files; fi
muster wait cluster/lab --for control-planes=1 --timeout 6m
wait_for_observer
LIVE_SERVERS=$(servers_on_n1)
create_shop
SNAPSHOT=$(take_snapshot)
muster cluster snapshot pin lab "$SNAPSHOT"
run_sections
if is_selected old; then verify_cluster 1 0 "v$TO"; else verify_cluster 1 0; fi
