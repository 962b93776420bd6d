#!/bin/bash
# power.sh [SECTION…]: provisions three machines that are off with one command, with sushy-tools as their BMCs.
# Requires root, and `tests/prepare.sh bmc`.
#
#   fence           A frozen worker is fenced, and its StatefulSet's Pod runs elsewhere, but never twice. A pause holds a fence back
#   restore         A restore from before the fence gets the taint, and one from during the fence loses it after `unfence`
#   rollout         A rollout waits for a fenced worker, and completes after `unfence`
#   control-plane   A restore that follows the fence of the control plane waits for its silence. `unfence --now` needs no API
#   blocked-drain   A drain waits for a replica on a worker whose kubelet hangs. The restart of that kubelet does not wait for the drain
#   reinstall       A BMC that refuses its password, or a pause, prevents the removal. A machine that boots from its disk is not approved
#   pool            Both workers are reinstalled with one command. The second stays in the cluster while the first is away
#   remove          A fenced worker is removed without a confirmation that it is off. Once it serves another cluster, the first cannot power it off
set -euo pipefail
SECTIONS=(fence restore rollout control-plane blocked-drain reinstall pool remove)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/bmc-helpers.sh
. "$HERE/bmc-helpers.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"

uuid() { echo "5b0c7a52-61d4-4e0a-9c35-00000000001${1#n}"; }
row() { echo "{ name: $1, match: { uuid: $(uuid "$1") } }"; }
power() { muster node power status "$1" -o json | jq -r '.items[0].powerState'; }
taint() { kubectl get node "$1" -o 'jsonpath={.metadata.name}:{.spec.taints[?(@.key=="node.kubernetes.io/out-of-service")].effect}'; }
database() { kubectl get pod db-0 -o 'jsonpath={.spec.nodeName} {.status.phase}'; }
ready() { kubectl get node "$1" -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}'; }
is_on() { node root "$1" >/dev/null 2>&1; }

test_fence() {
  local other=n2 victim start
  read -r victim _ < <(database; echo)
  [ "$victim" = n3 ] || other=n3
  muster cluster pause lab
  muster node fence "$victim" --yes --no-wait
  check_consistently 10 "a pause holds the fence back" On power "$victim"
  muster operation cancel "$(last_operation fence)" --yes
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
  # The restore then makes the Node Ready again, which is no sign of life.
  check_eventually 90 "Kubernetes notices the silent kubelet" Unknown ready n3
  during=$(take_snapshot)
  check_succeeds "a snapshot from before the fence is restored" muster cluster restore lab --snapshot "$before" --yes --timeout 8m
  check_eventually 60 "the Node has the taint again" n3:NoExecute taint n3
  muster node unfence n3 --timeout 3m
  check_succeeds "a snapshot from during the fence is restored" muster cluster restore lab --snapshot "$during" --yes --timeout 8m
  check_eventually 60 "the restored taint is removed" n3: taint n3
  forget_writes_since "$since"
  wait_until_healthy 240
}

test_rollout() {
  keepalive() { node exec "$1" cat /proc/sys/net/ipv4/tcp_keepalive_time; }
  muster node fence n2 --yes --timeout 3m
  edit_spec '.host.sysctls["net.ipv4.tcp_keepalive_time"] = 600'
  check_succeeds "a rollout starts while a worker is fenced" apply_file --yes
  check_eventually 90 "the status names the fence" 1 count 'it is fenced' muster get nodes n2 -o wide
  capture muster status
  check "the worker stays off, and keeps its taint" "$(power n2) $(taint n2)" "Off n2:NoExecute"
  muster node unfence n2 --timeout 3m
  check_succeeds "the rollout completes" wait_until_ready
  check "all nodes have the setting" "$(keepalive n1) $(keepalive n2) $(keepalive n3)" "600 600 600"
}

test_control-plane() {
  local number
  number=$(take_snapshot)
  check_fails "the fence of the running, only etcd member is refused at once" muster node fence n1 --yes --no-wait
  check_output 'etcd would lose its quorum.*--allow-quorum-loss'
  muster node fence n1 --allow-quorum-loss --yes --no-wait
  is_fenced() { muster get nodes n1 -o json | jq -e .fenced; }
  require 60 "the control plane is fenced" is_fenced
  check_fails "a restore lacks only a machine" muster cluster restore lab --snapshot "$number" --dry-run
  check_output 'no control plane is connected'
  check_succeeds "it is unfenced" muster node unfence n1 --now --timeout 3m
  check "its Node has no taint" "$(taint n1)" n1:
  wait_until_healthy 180
}

test_blocked-drain() {
  ready_replicas() { kubectl get statefulset replicated -o 'jsonpath={.status.readyReplicas}'; }
  kubectl apply -f - <<END
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: replicated }
spec:
  replicas: 2
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: replicated } }
  template:
    metadata: { labels: { app: replicated } }
    spec:
      terminationGracePeriodSeconds: 1
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: replicated } } }]
      volumes: [{ name: flags, hostPath: { path: /run/replica, type: DirectoryOrCreate } }]
      containers:
        - name: replica
          image: $(tools_image)
          command: [sh, -c, "sleep 3600"]
          volumeMounts: [{ name: flags, mountPath: /flags }]
          readinessProbe: { exec: { command: [sh, -c, "[ ! -e /flags/catching-up ]"] }, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 1 }
END
  kubectl create poddisruptionbudget replicated --selector app=replicated --max-unavailable 1
  check_eventually 120 "both replicas are ready" 2 ready_replicas
  node exec n3 touch /run/replica/catching-up
  check_eventually 30 "the replica on n3 is catching up" 1 ready_replicas
  muster node reboot n2 --yes --no-wait
  check_eventually 90 "the drain of n2 waits for it" 1 count 'may not be evicted' muster get nodes n2 -o wide
  node exec n3 sh -c 'systemctl kill --signal STOP kubelet; rm /run/replica/catching-up'
  check_eventually 120 "n3 is not Ready" Unknown ready n3
  muster node restart-kubelet n3 --yes --no-wait
  check_eventually 60 "the kubelet of n3 is restarted" True ready n3
  check_succeeds "the restart succeeds" muster operation wait "$(last_operation kubelet-restart)" --timeout 2m
  check_succeeds "the reboot of n2 then succeeds" muster operation wait "$(last_operation reboot)" --timeout 5m
  kubectl delete statefulset/replicated poddisruptionbudget/replicated
  wait_until_healthy 180
}

test_reinstall() {
  check_fails "the last control plane is refused" muster node reinstall n1 --yes
  check_output 'control.plane'
  mv "$WORK/bmc/users"{,.kept} && touch "$WORK/bmc/users"
  check_fails "a BMC that refuses its password is noticed first" muster node reinstall n3 --yes --no-wait
  check_output 'n3: .*wrong user name or password'
  mv "$WORK/bmc/users"{.kept,}
  muster cluster pause lab
  muster node reinstall n3 --trust-boot-network --yes --no-wait
  check_consistently 10 "a pause holds the reinstall back" 3 count ' Ready ' kubectl get nodes
  muster cluster resume lab
  # These machines cannot boot from the network.
  check_fails "the reinstall stops" muster operation wait "$(last_operation reinstall)" --timeout 4m
  check_output 'booted from its disk'
  check_clean n3
  muster node approve "$(waiting_id n3)" --pool worker --name n3 --yes
  muster wait cluster/lab --for workers=2 --timeout 3m
}

test_pool() {
  local first
  workers() { kubectl get nodes -l '!node-role.kubernetes.io/control-plane' -o json | jq -r '[.items[] | .metadata.name, .spec.unschedulable // empty] | join(" ")'; }
  machines_off() { local name; for name in n2 n3; do is_on "$name" || echo "$name"; done; }
  kubectl create deployment shop --image "$(image pause)" --replicas 4
  kubectl rollout status deployment/shop --timeout 2m
  touch "$WORK/slow-boot"
  muster node reinstall n2 n3 --yes --no-wait
  check_eventually 180 "one worker is powered off" 1 count . machines_off
  first=$(machines_off)
  check_consistently 60 "the other stays in the cluster, and schedulable" "$(tr 23 32 <<<"$first")" workers
  check_eventually 60 "it runs the workload" 4 kubectl get deployment shop -o 'jsonpath={.status.readyReplicas}'
  capture muster status
  check_output "$first has not returned from its reinstall"
  muster operation cancel "$(last_operation reinstall)" --yes
  rm "$WORK/slow-boot"
  require 90 "the first enrols again" waiting_id "$first"
  muster node approve "$(waiting_id "$first")" --pool worker --name "$first" --yes
  muster wait cluster/lab --for workers=2 --timeout 3m
  kubectl delete deployment shop
  wait_until_healthy 180
}

test_remove() {
  muster node fence n3 --yes --timeout 3m
  muster node remove n3 --yes --no-wait
  check_eventually 60 "the list of nodes shows what the removal waits for" 1 count 'disconnected.*its kubelet' muster get nodes n3 -o wide
  check_succeeds "the fenced worker is removed" muster operation wait "$(last_operation removal)" --timeout 5m
  check "its Node is gone" "$(kubectl get node n3 --ignore-not-found -o name)" ""

  muster node power on n3 --timeout 2m
  require 90 "its machine enrols again" waiting_id n3
  node exec n3 kubeadm reset --force >/dev/null 2>&1
  edit_spec '.pools[].nodes |= map(select(.name != "n3"))'
  apply_file --yes
  to_json <"$WORK/cluster.yaml" |
    jq '.metadata.name = "dev" | .spec |= (.kubernetes.endpoint = "192.0.2.13:6443" | .pools = [{ name: "cp", role: "control-plane" }])' >"$WORK/dev.yaml"
  muster cluster apply -f "$WORK/dev.yaml"
  muster node approve "$(waiting_id n3)" --cluster dev --pool cp --name d1 --yes
  check_fails "the first cluster cannot power it off" muster node power off n3 --cluster lab --yes --timeout 1m
  check_output 'binding of its BMC is suspended, because its hardware was approved under another name'
  check "it is still on" "$(is_on n3 && echo on)" on
}

section "three machines that are off"
machines n1 n2 n3
serve
upload_unused_image
for name in n1 n2 n3; do add_container_bmc "$name" "$(uuid "$name")"; done
cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443" }
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, install: { osImage: unused }, nodes: [$(row n1)] }
    - { name: worker, role: worker, install: { osImage: unused }, nodes: [$(row n2), $(row n3)] }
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
