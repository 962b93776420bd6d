#!/bin/bash
# power.sh [SECTION…]: provisions three machines that are off with one command, with sushy-tools as their BMCs.
# Requires root, and `tests/prepare.sh bmc`.
#
#   fence     A frozen worker is fenced, and its StatefulSet's Pod runs elsewhere, but never twice. A pause holds a fence back
#   restore   A restore from before the fence gets the taint, and one from during the fence loses it after `unfence`
#   remove    A fenced worker is removed without a confirmation that it is off
set -euo pipefail
SECTIONS=(fence restore remove)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/lab.sh"
# shellcheck source=tests/lab/bmc-helpers.sh
. "$HERE/bmc-helpers.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"

uuid() { echo "5b0c7a52-61d4-4e0a-9c35-00000000001${1#n}"; }
row() { echo "{ name: $1, match: { uuid: $(uuid "$1") } }"; }
power() { muster node power status "$1" -o json | jq -r '.items[0].powerState'; }
taint() { kubectl get node "$1" -o 'jsonpath={.metadata.name}:{.spec.taints[?(@.key=="node.kubernetes.io/out-of-service")].effect}'; }
database() { kubectl get pod db-0 -o 'jsonpath={.spec.nodeName} {.status.phase}'; }
is_on() { node root "$1" >/dev/null 2>&1; }

test_fence() {
  local other=n2 victim start
  read -r victim _ < <(database; echo)
  [ "$victim" = n3 ] || other=n3
  muster cluster pause lab
  muster node fence "$victim" --yes --no-wait
  check_consistently 10 "a pause holds the fence back" On power "$victim"
  muster operation cancel "$(muster operation list -o json | jq -r '.items[] | select(.type == "fence") | .id')" --yes
  muster cluster resume lab

  node exec "$victim" kill -STOP -- -1
  # Records a new Pod that exists while the old one's machine has power.
  (while is_on "$victim"; do [[ $(database) != "$other "* ]] || ! is_on "$victim" || touch "$WORK/twice"; done) 2>/dev/null &
  start=$SECONDS
  check_succeeds "the frozen worker is fenced" muster node fence "$victim" --yes --timeout 3m
  check "its machine is off, and its Node has the taint" "$(is_on "$victim" || echo off) $(taint "$victim")" "off $victim:NoExecute"
  check_eventually 120 "the Pod runs on the other worker" "$other Running" database
  check "that took $((SECONDS - start)) s, which is less than a minute" "$((SECONDS - start < 60))" 1
  wait $! || true
  check "the Pod never existed twice" "$([ -e "$WORK/twice" ] || echo never)" never
  check_fails "a fenced machine is not powered on" muster node power on "$victim"
  check_succeeds "it is unfenced" muster node unfence "$victim" --timeout 3m
  check "the taint is gone" "$(taint "$victim")" "$victim:"
  wait_until_healthy 180
}

test_restore() {
  local before during since=$EPOCHREALTIME
  before=$(take_snapshot)
  muster node fence n3 --yes --timeout 3m
  during=$(take_snapshot)
  check_succeeds "a snapshot from before the fence is restored" muster cluster restore lab --snapshot "$before" --yes --timeout 8m
  check_eventually 60 "the Node has the taint again" n3:NoExecute taint n3
  muster node unfence n3 --timeout 3m
  check_succeeds "a snapshot from during the fence is restored" muster cluster restore lab --snapshot "$during" --yes --timeout 8m
  check_eventually 60 "the restored taint is removed" n3: taint n3
  forget_writes_since "$since"
  wait_until_healthy 240
}

test_remove() {
  muster node fence n3 --yes --timeout 3m
  check_succeeds "the fenced worker is removed" muster node remove n3 --yes --timeout 5m
  check "its Node is gone" "$(kubectl get node n3 --ignore-not-found -o name)" ""
}

section "three machines that are off"
machines n1 n2 n3
serve
for name in n1 n2 n3; do add_container_bmc "$name" "$(uuid "$name")"; done
cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443" }
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, nodes: [$(row n1)] }
    - { name: worker, role: worker, nodes: [$(row n2), $(row n3)] }
END
apply "$WORK/given.yaml"
start_bmcs
check "the BMCs report Off" "$(count ' Off ' muster node power status)" 3
check_succeeds "one command takes them to a cluster" muster node provision --all --trust-boot-network --yes --timeout 12m
check "all Nodes are Ready" "$(count ' Ready ' kubectl get nodes)" 3
wait_for_observer
kubectl apply -f - <<END
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec: { containers: [{ name: db, image: "$(image pause)" }] }
END
kubectl rollout status statefulset/db --timeout 3m
run_sections
if is_selected remove; then verify_cluster 1 1; else verify_cluster 1 2; fi
check_succeeds "no password appears in the server's data or in any log" scan_for_secrets n1 n2
