# shellcheck shell=bash
# shellcheck disable=SC2034 # standing.sh reads the variables
# Recovers a cluster by `muster cluster restore`. Run it with standing.sh.
#
#   refusals       A healthy cluster needs --snapshot, and a damaged snapshot changes nothing.
#   quorum_lost    Two control planes are destroyed. The survivor's data is newer than the snapshot, and is used.
#   again          One snapshot is restored twice. Revisions move forward, and a worker that joined later registers again.
#   rejoined       A worker joins again after the snapshot, with another name and Pod CIDR. It runs Pods after the restore.
#   drained        A control plane that was drained after the snapshot joins again, and stays cordoned until the user uncordons it.
#   old_members    Two control planes are off during the restore, and are then powered on. If it runs first, no snapshot exists yet.
STANDING_CLUSTER=highly-available
SECTIONS=(refusals quorum_lost again rejoined drained old_members)

test_refusals() {
  local file number etcd
  etcd=$(node exec n1 pgrep -f -- '--listen-peer-urls=')
  number=$(take_snapshot)
  check_fails "a cluster with quorum is not restored by default" muster cluster restore lab --yes
  check_output 'etcd has quorum'
  file=$(node exec s1 sh -c 'ls -t /var/lib/muster/etcd-snapshots/* | head -n 1')
  node exec s1 truncate --size=-4096 "$file"
  check_fails "a truncated snapshot is refused" muster cluster restore lab --snapshot "$number" --yes
  check_output "no reachable server has an intact copy of snapshot $number\b"
  check "etcd was not touched" "$(node exec n1 pgrep -f -- '--listen-peer-urls=')" "$etcd"
}

test_quorum_lost() {
  take_snapshot
  kubectl create configmap after-snapshot
  destroy n2
  pause_observer
  destroy n3
  for_each empty_machine n2 n3
  check_fails "--yes does not confirm that machines are off" muster cluster restore lab --on "n1,$(pending_ids n2 n3)" --powered-off n2 --yes
  check_output 'powered-off n2,n3|n3 .*powered off'
  check_succeeds "one command restores the cluster" muster cluster restore lab --on "n1,$(pending_ids n2 n3)" --powered-off n2,n3 --yes
  check_output 'surviving member n1' '^Lost'
  resume_observer
  check "a write after the snapshot is kept" "$(kubectl get configmap after-snapshot -o name)" configmap/after-snapshot
  check "the old data was moved aside" "$(node exec n1 sh -c 'find /var/lib -xdev -path "*/member/snap/db" | wc -l')" 2
  check_restored 3 1
}

test_again() {
  local number since revision round
  since=$EPOCHREALTIME number=$(take_snapshot)
  machine n5; new_token n5 worker; agent n5
  muster wait node/n5 --for phase=Ready --timeout 3m
  for round in 1 2; do
    revision=$(kubectl create configmap "round-$round" -o jsonpath='{.metadata.resourceVersion}')
    check_succeeds "restore $round of snapshot $number" muster cluster restore lab --snapshot "$number" --yes
    check_output '^Lost:.*kept as snapshot'
    forget_writes_since "$since"
    check "a write after the snapshot is gone" "$(kubectl get configmap "round-$round" --ignore-not-found)" ""
    check "revisions move forward" "$(($(kubectl create configmap new -o jsonpath='{.metadata.resourceVersion}') > revision))" 1
    check "an old watch expires" "$(kubectl get --raw "/api/v1/configmaps?watch=1&timeoutSeconds=5&resourceVersion=$revision" | jq -s '.[0].object.code')" 410
    check_restored 3 2
  done
  muster node remove n5 --yes
  destroy n5
}

test_rejoined() {
  local number since
  machine n5; new_token n5 worker; agent n5
  muster wait node/n5 --for phase=Ready --timeout 3m
  since=$EPOCHREALTIME number=$(take_snapshot)
  muster node remove n5 --yes
  retry 60 pending_id n5
  muster node approve "$(pending_id n5)" --pool worker --name renamed --yes
  muster wait node/renamed --for phase=Ready --timeout 3m
  run_pod() {
    retry 60 kubectl run "$1" --image "$(tools_image)" --overrides '{"spec":{"nodeName":"renamed"}}' --command -- sh -c 'sleep 3600'
    check_succeeds "Pod $1 runs" kubectl wait "pod/$1" --for condition=Ready --timeout 90s
  }
  run_pod before
  # Stands for a Pod CIDR that the restored controller manager allocates to another Node.
  node exec n5 sh -c 'ip address flush dev cni0 && ip address add 10.244.200.1/24 dev cni0'
  check_succeeds "the snapshot is restored" muster cluster restore lab --snapshot "$number" --yes
  forget_writes_since "$since"
  check "the Node with the former name is deleted" "$(kubectl get node n5 --ignore-not-found)" ""
  run_pod after
  kubectl delete pod after --grace-period 1
  muster node remove renamed --yes
  destroy n5
  check_restored 3 1
}

test_drained() {
  local since=$EPOCHREALTIME number
  unschedulable() { kubectl get nodes --field-selector spec.unschedulable=true -o name || echo unknown; }
  number=$(take_snapshot)
  muster node drain n2 --yes
  check_succeeds "the snapshot is restored" muster cluster restore lab --snapshot "$number" --yes
  forget_writes_since "$since"
  check_eventually 60 "the control plane is cordoned again" node/n2 unschedulable
  muster node uncordon n2
  check_eventually 60 "it returns to service" "" unschedulable
  check_restored 3 1
}

test_old_members() {
  local host
  node off n2
  pause_observer
  node off n3
  check_succeeds "one command restores the cluster" muster cluster restore lab --powered-off n2,n3 --yes
  resume_observer
  check_restored 1 1
  node on n2; node on n3
  for host in n2 n3; do
    check_eventually 90 "$host has stopped its old control plane" stopped \
      node exec "$host" sh -c '[ ! -e /etc/kubernetes/manifests/etcd.yaml ] && ! pgrep -f "[-]-(listen-peer-urls|etcd-servers)=" && echo stopped'
    check "$host never took the virtual IP" "$(count 'Entering MASTER' node exec "$host" journalctl -b --no-pager)" 0
  done
  check_consistently 10 "only the restored control plane holds the virtual IP" n1 holders "$VIRTUAL_IP"
  check_restored 1 1
  for host in n2 n3; do muster node approve "$(pending_id "$host")" --pool cp --name "$host" --yes; done
  muster wait cluster/lab --for control-planes=3 --timeout 5m
  check_restored 3 1
}
