#!/bin/bash
# upgrade.sh [VARIANT [FROM TO]]: tests `muster cluster upgrade`, by default from 1.33.4 to 1.34.3. Requires root.
#
#   faults      (the default) three control planes behind a load balancer and four workers, under the observer. An agent
#               is killed within `kubeadm upgrade`, the leader of three servers once, a machine loses power in its turn, a budget allows no
#               eviction for three minutes (HOLD, in seconds), and a new machine joins in the middle
#   small       one control plane and one worker, without faults. The cluster skips the kube-proxy add-on and runs its own
#   packages    the same with both add-ons, and with apt and the registry in place of named files
#   repository  the same with a signed repository that only the cluster file names
#   diskless    the same with a worker that has a TPM and no disk, and gets its version by a reboot into another image
#   race        three control planes and two workers, twice: `by-hand` as the Kubernetes documentation describes, then `rollout.sh upgrade`.
#               Muster must take at most half the time
#   old-backup  three control planes and one worker. After the upgrade, the fleet is restored from a backup from before it
#   refused     a cluster whose etcd is 3.4.16 must not be upgraded to 1.34
#
# ETCD=newer starts with an etcd that needs no separate upgrade before 1.34.
set -euo pipefail
# shellcheck source=tests/common.sh
. "$(dirname "$0")/../../../common.sh"
VARIANTS=(faults small packages repository diskless race by-hand old-backup refused)
VARIANT=${1:-faults} FROM=${2:-1.33.4} TO=${3:-1.34.3}
is_among "$VARIANT" "${VARIANTS[@]}" || usage
if [ "$VARIANT" = race ]; then
  exec 3>&1
  seconds() { "$@" "$FROM" "$TO" | tee >(cat >&3) | sed -n 's/^upgraded after \([0-9]*\) s$/\1/p'; }
  HAND=$(seconds "$0" by-hand); MUSTER=$(seconds "$(dirname "$0")/../configuration/rollout.sh" upgrade)
  echo "by hand $HAND s, by Muster $MUSTER s: $((100 * MUSTER / HAND)) %"
  exit $((2 * MUSTER > HAND))
fi
K8S_LAB=$(dirname "$0")/../../../../target/lab/$FROM
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"

small() {
  write_service_proxy
  EDIT='s|^    init:|&\n      skipPhases: [addon/kube-proxy]|; s|network-plugin.yaml|service-proxy.yaml, &|' cluster 1 1
  files; add_second_ca n1 admin.conf
  workload web 1 1
  local before; before=$(pod_of web)
  # The only API that is removed between the lab's versions.
  [[ $FROM-$TO != 1.31.*-1.32.* ]] || kubectl annotate flowschemas.v1beta3.flowcontrol.apiserver.k8s.io probes a=b --field-manager old-client
  begin; until_done 10
  verify_upgraded ''; verify_settings
  check_worker_has_coredns n2
  check "the worker's Pod was evicted" "$(pod_of web | grep -c "$before")" 0
  [[ $FROM-$TO != 1.31.*-1.32.* ]] || check "the plan has named a removed API and its client" "$(grep -c 'v1beta3 flowschemas.*old-client' "$WORK/plan")" 1
}

packages() {
  local n
  cluster 1 1
  for n in n1 n2; do node exec $n sed -i "s/$FROM/$TO/" /etc/apt/sources.list; done
  upgrade_from_packages
}
repository() {
  local sources
  cluster 1 1
  serve_repository
  sign_repository "$NEXT/apt" "$TO"
  check_fails "the plan is refused while the machines have no repository for v$TO" muster cluster upgrade lab --to "v$TO" --dry-run
  check_output 'n1.*n2|n2.*n1'
  sed -i "s|^    version:.*|&\n    packageRepository: $REPOSITORY|" "$WORK/cluster.yaml"
  muster cluster apply -f "$WORK/cluster.yaml"
  sources=$(node exec n2 sh -c 'grep -r . /etc/apt/sources.list*')
  upgrade_from_packages
  check "the machine's own sources are unchanged" "$(node exec n2 sh -c 'grep -r . /etc/apt/sources.list*')" "$sources"
}
upgrade_from_packages() {
  local n
  add_second_ca n1 admin.conf
  SOURCE=(); begin; until_done 10
  verify_upgraded ''; verify_settings
  for n in n1 n2; do check "$n has the new packages, and holds them" "$(count "^hi .* $TO-1.1 " node exec $n dpkg --list)" 3; done
}

boots() { # NODE: provides what its image would have. After its first boot it has no token
  node exec "$1" sh -c 'mkdir -p /var/lib/muster-agent; mount -t tmpfs -o mode=700 tmpfs /var/lib/muster-agent'
  install_package "$1" muster-agent
  attach_tpm "$1"; patches "$1"; agent "$1"
  sed -i 's/^echo [^ ]* | //; s/ --token-file -//' "$WORK/line-$1"
}
diskless() {
  command -v swtpm >/dev/null || die "swtpm is missing: apt-get install swtpm"
  LATE=n2 cluster 1 0; files; add_second_ca n1 admin.conf
  # shellcheck disable=SC2016 # for the generated script
  { echo '#!/bin/bash -e'; declare -p HERE WORK; declare -f node retry install_package attach_tpm agent_arguments patches agent boots; echo 'boots "$1"'; } >"$WORK/boots"
  chmod +x "$WORK/boots"; ln -s "$K8S_LAB" "$WORK/image"
  K8S_LAB=$WORK/image DISKLESS=$WORK/boots node up n2
  muster wait cluster/lab --for control-planes=1,workers=1 --timeout 5m 2>&1 | tail -n 1
  WORKERS=(n2)
  ln -sfn "$(realpath "$NEXT")" "$WORK/image"
  begin; until_done 10
  verify_upgraded ''; verify_settings
  check "it has fetched nothing" "$(grep -c '^192.0.2.12 ' "$WORK/files.log")" 0
}

old-backup() {
  local before
  skip_etcd_step
  default_cluster 3 1; files
  back_up_fleet
  begin; until_done 25
  wait_until_ready
  before=$(processes n{1..4})
  section "restore the fleet"
  restore_fleet n{1..4}
  capture muster status
  check_output 'muster cluster apply'
  muster cluster resume lab
  check_consistently 45 "nothing restarts with the old records" "$before" processes n{1..4}
  sed -i "s/version: v$FROM/version: v$TO/" "$WORK/cluster.yaml"
  check_succeeds "the current file is accepted" apply_file
  check "the records have the running version" "$(cluster_field .spec.kubernetes.version)" "v$TO"
  check_succeeds "the cluster is healthy" wait_until_healthy 120
  check_consistently 20 "nothing restarts with the new records" "$before" processes n{1..4}
  verify_upgraded ''
}

refused() {
  ETCD=older cluster 1 0; files
  local before; before=$(on_planes sh -c 'cat /etc/kubernetes/manifests/* /usr/bin/kubeadm | cksum')
  section "muster cluster upgrade"
  check_fails "it is refused" upgrade --yes
  check_output 'n1.*3\.4\.16|3\.4\.16.*n1'
  check "nothing was changed" "$(on_planes sh -c 'cat /etc/kubernetes/manifests/* /usr/bin/kubeadm | cksum')" "$before"
  verify_cluster 1 0
}

# Starts from the same cluster as `rollout.sh upgrade`, so that both do the same work.
by-hand() { # each command right after the one before, and nothing is drained
  local n
  skip_etcd_step; default_cluster 3 2
  for n in "${PLANES[@]}" "${WORKERS[@]}"; do node exec "$n" systemctl stop muster-agent; done
  kill_server
  section "by hand"; BEGAN=$SECONDS
  for n in "${PLANES[@]}" "${WORKERS[@]}"; do
    put_binary "$n" kubeadm
    if [ "$n" = n1 ]; then node exec n1 kubeadm upgrade apply -y "v$TO"; else node exec "$n" kubeadm upgrade node; fi >"$WORK/upgrade-$n.log" 2>&1
    put_binary "$n" kubelet; node exec "$n" systemctl restart kubelet
    retry 300 has_kubelet "$n" "$TO"
    printf '%4d s  %s runs v%s\n' $((SECONDS - BEGAN)) "$n" "$TO"
  done
  echo "upgraded after $((SECONDS - BEGAN)) s"
  verify_cluster 3 2 "v$TO"
}

# Each fault runs concurrently with the upgrade, waits for its trigger, and records that it was injected.
record_fault() { section "$2"; touch "$WORK/struck-$1"; }
during_kubeadm_upgrade() { # NODE: returns while kubeadm runs there. Polls inside the machine, because the run is short
  # The agent first runs it with --help, to list its phases.
  node exec "$1" sh -c 'until pgrep -af "[k]ubeadm.* upgrade (apply|node)" | grep -qv -e --help; do sleep 0.02; done; '"${2:-}"
}
agent_dies() {
  node exec n2 sh -c "until grep -q :v$TO /etc/kubernetes/manifests/kube-apiserver.yaml; do sleep 0.3; done"
  during_kubeadm_upgrade n2 'pkill -KILL -x muster-agent'
  record_fault agent "the agent of n2 was killed within kubeadm upgrade"
}
leader_dies() {
  local id
  RETRY_INTERVAL=2 retry 1800 has_new_api_server
  id=$(muster get servers | awk '/Leader/ { print $1 }')
  kill_server "s$id"
  record_fault leader "the leader, server $id, was killed"
  sleep 20; node exec "s$id" systemctl start muster
}
machine_joins() {
  RETRY_INTERVAL=2 retry 1800 has_new_api_server
  agent n8
  record_fault join "the new machine n8 was switched on"
}
power_fails() {
  retry 1800 test -e "$WORK/all-new"
  during_kubeadm_upgrade n5
  node off n5
  record_fault power "n5 has lost power in its turn"
  sleep 20; node on n5
}
budget_holds() {
  local pod; pod=$(pod_of db)
  retry 1800 test -e "$WORK/all-new"
  RETRY_INTERVAL=2 retry 1800 is_cordoned n6
  record_fault budget "n6 has its turn, and the budget of its Pod allows no eviction"
  sleep "${HOLD:-180}"
  muster describe node n6 | grep "default/$pod" | tee "$WORK/waits" || true
  check "n6 names the Pod and its budget" "$(grep -q 'budget db' "$WORK/waits" && echo yes)" yes
  # The control planes' kubelets are upgraded meanwhile, so an API server may restart during a request.
  check_eventually 30 "its Pod is still there" "$pod" pod_of db
  check "its kubelet is still the old one" "$(node exec n6 kubelet --version)" "Kubernetes v$FROM"
  retry 60 kubectl --request-timeout 10s patch poddisruptionbudget db -p '{"spec":{"maxUnavailable":1}}'
}
all_api_servers_are_new() { # records the time
  local n
  for n in "${PLANES[@]}"; do retry 1800 runs_next "$n"; done
  touch "$WORK/all-new"
}

faults() {
  local fault first start
  LATE=n8 cluster 3 4; files; add_second_ca n1 admin.conf; add_servers
  K8S_LAB=$NEXT machine n8; import_image n8 "$K8S_LAB/images/pause.tar"; patches n8
  workload web 3 1; workload db 1 0 n6
  kubectl cordon n7
  start=$EPOCHREALTIME
  # shellcheck disable=SC2016 # for the inner shell
  background bash -c 'while sleep 0.2; do away=0; for n in 1 2 3; do : 2>/dev/null <>/dev/tcp/192.0.2.1$n/2379 || away=$((away + 1)); done; echo $away; done' >"$WORK/away"
  for fault in all_api_servers_are_new agent_dies leader_dies machine_joins power_fails budget_holds; do "$fault" 8>&- & BACKGROUND+=($!); done
  begin; until_done 40
  check "all faults were injected" "$(cd "$WORK" && echo struck-* | sed s/struck-//g)" "agent budget join leader power"
  first=$(for n in "${PLANES[@]}" "${WORKERS[@]}"; do node exec "$n" stat -c %Z /usr/bin/kubelet; done | sort -n | sed -n 1p)
  check "all API servers were new before any kubelet" "$((first >= $(stat -c %Y "$WORK/all-new") - 1))" 1
  check "one member of etcd was away at a time" "$(sort -n "$WORK/away" | tail -n 1)" 1
  muster wait cluster/lab --for control-planes=3,workers=5 --timeout 5m 2>&1 | tail -n 1
  WORKERS+=(n8)
  verify_upgraded n7; verify_settings
  check_eventually 60 "all Pods run again" "1 3" kubectl get deployments -o 'jsonpath={.items[*].status.readyReplicas}'
  check "etcd has its three members" "$(count ' started .* false' etcd_members)" 3
  check_longest_outage api 6 "$start"
}

"$VARIANT"
