#!/bin/bash
# matrix.sh VERSION [STEP…]: injects each fault at each step of a join, a removal and a restore, on real Kubernetes. Requires root.
# matrix.sh --list [VERSION [STEP…]]: prints those cells as VERSION STEP.FAULT. Without a version, it prints the whole matrix.
#
# A cell passes if the node becomes Ready, or is gone, without a command, the cluster ends with a quorum and every acknowledged write, and no node is
# locked. Results are in $LAB_RESULTS/matrix/VERSION/STEP.FAULT, by default below target/lab. A cell that has passed is not run again,
# so delete its file to repeat it. $FAULTS selects faults.
set -euo pipefail
HERE=$(cd "$(dirname "$0")/../.." && pwd) LIST=''
# shellcheck source=tests/common.sh
. "$HERE/../common.sh"
[ "${1:-}" != --list ] || { LIST=yes; shift; }
if [ -n "$LIST" ] && [ $# = 0 ]; then "$0" --list 1.33.4; exec "$0" --list 1.34.3; fi
[ $# -gt 0 ] || usage
VERSION=$1
RESULTS=${LAB_RESULTS:-$HERE/../../target/lab}/matrix/$VERSION
FAULTS=${FAULTS:-agent-killed agent-restarted kubelet-restarted power-cut servers-down}
# All of kubeadm's timeouts, in seconds.
TIMEOUT=45
# The line of kubeadm's output at which each step is interrupted.
declare -A TRIGGER=(
  [init-start]='\[wait-control-plane\] Waiting'
  [init-configure]='\[upload-config\] Storing'
  [join-prepare]='\[certs\] Generating'
  [join-learner]='\[etcd\] Announced new etcd member'
  [join-voter]='\[etcd\] Waiting for the new etcd member'
  [join-finish]='\[mark-control-plane\] Marking'
  [worker]='\[kubelet-start\] Starting the kubelet'
  [remove-reset]='\[reset\] Stopping the kubelet'
  # This step runs no kubeadm. It is interrupted when the agent has stopped the kubelet to end the API server.
  [remove-stop]=-
  # The steps of a restore are interrupted when this shell condition holds on the machine.
  [restore-prepare]='ls -d /var/lib/etcd/muster-restore-*'
  [restore-stop]='[ ! -e /etc/kubernetes/manifests/etcd.yaml ]'
  [restore-start]='ls /var/lib/muster-restore/*/begun /etc/kubernetes/admin.conf'
)
# kubeadm 1.33 differs only in how a control plane joins.
STEPS=("${@:2}")
[ $# -gt 1 ] || mapfile -t STEPS < <(printf '%s\n' "${!TRIGGER[@]}" | grep "^$([[ $VERSION != 1.33.* ]] || echo join-)" | sort)
CELLS=()
for step in "${STEPS[@]}"; do
  [ -n "${TRIGGER[$step]:-}" ] || die "unknown step $step; the steps are: ${!TRIGGER[*]}"
  for fault in $FAULTS; do CELLS+=("$step.$fault"); done
done
if [ -n "$LIST" ]; then printf '%s\n' "${CELLS[@]/#/$VERSION }"; exit; fi
mkdir -p "$RESULTS"
RESULTS=$(realpath "$RESULTS")
has_passed() { grep -qs ^passed "$RESULTS/$1"; } # CELL

# Runs cells in a separate lab until one fails or uses the cluster up, and then continues in a new lab.
if [ -z "${MATRIX_CELLS:-}" ]; then
  for cell in "${CELLS[@]}"; do has_passed "$cell" || rm -f "$RESULTS/$cell"; done
  while pending=(); for cell in "${CELLS[@]}"; do [ -e "$RESULTS/$cell" ] || pending+=("$cell"); done; [ "${#pending[@]}" -gt 0 ]; do
    MATRIX_CELLS=${pending[*]} K8S_LAB=$HERE/../../target/lab/$VERSION "$HERE/apart.sh" "$HERE/features/joins/matrix.sh" "$VERSION" || true
    [ -e "$RESULTS/${pending[0]}" ] || echo "failed: the lab did not start" >"$RESULTS/${pending[0]}"
  done
  status=0
  for cell in "${CELLS[@]}"; do printf '%-34s %s\n' "$cell" "$(<"$RESULTS/$cell")"; has_passed "$cell" || status=1; done
  exit $status
fi

# shellcheck source=tests/lab/lab.sh
. "$HERE/lab.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"

suspend_kubeadm_at() { # MACHINE STEP
  # shellcheck disable=SC2016 # for the machine's shell
  node exec "$1" sh -ec 'mkdir /run/suspend; cd /run/suspend; printf %s "$0" >pattern; install /dev/stdin wrapper; touch kubeadm
    mount --bind /usr/bin/kubeadm kubeadm; mount --make-private kubeadm; mount --bind wrapper /usr/bin/kubeadm; sync --file-system /' \
    "${TRIGGER[$2]}" <"$HERE/features/joins/suspend-kubeadm.sh"
}

# Boots MACHINE, and starts its agent as NODE. Returns with kubeadm or the agent suspended at the step, so that the fault cannot miss it.
run_until_step() { # MACHINE POOL NODE STEP
  machine "$1"
  new_token "$1" "$2" "$3"
  agent_arguments "$1" -v run
  [[ $4 == remove-* ]] || suspend_kubeadm_at "$1" "$4"
  agent "$1"
  if [[ $4 == remove-* ]]; then
    muster wait "node/$3" --for phase=Ready --timeout 5m 2>"$WORK/wait.log"
    [ "$4" = remove-stop ] || suspend_kubeadm_at "$1" "$4"
    node exec "$1" sync --file-system /
    muster node remove "$3" --yes --no-wait
  fi
  if [ "$4" = remove-stop ]; then
    node exec "$1" timeout 300 sh -c 'until [ -s /run/muster/kubelet-stopped ]; do sleep 0.02; done; pkill -STOP -x muster-agent' ||
      die "the agent did not reach $4"
  else
    node exec "$1" timeout 300 sh -c 'while [ -s /run/suspend/pattern ]; do sleep 0.1; done' || die "kubeadm did not reach $4"
  fi
}

inject() { # MACHINE FAULT
  resume() { node exec "$1" sh -c 'pkill -CONT -x kubeadm; pkill -CONT -x muster-agent' || true; }
  case $2 in
  agent-killed) node exec "$1" systemctl kill --kill-whom main --signal KILL muster-agent; resume "$1" ;;
  agent-restarted) node exec "$1" systemctl restart --no-block muster-agent; resume "$1" ;;
  kubelet-restarted) node exec "$1" systemctl restart kubelet; resume "$1" ;;
  power-cut) node off "$1"; node on "$1" ;;
  servers-down) kill_server; resume "$1"; sleep $((TIMEOUT + 5)); serve ;;
  *) die "unknown fault $2" ;;
  esac
}

# Sets PHASE to the node's phase. Succeeds once it needs no more waiting.
has_final_phase() { # NODE
  PHASE=$(muster get nodes "$1" -o json | jq -r '(.items[0] // .) | .phase + (if .phase == "Failed" and any(..; .retryAt?) then " (retrying)" else "" end)') &&
    [[ $PHASE =~ ^(Ready|Failed|Locked)$ ]]
}

removal_result() { # NODE
  muster get nodes -o json | jq -r --arg name "$1" '[.items[] | select(.name == $name)][0] | if . then .maintenance.step else "gone" end'
}

remove_node() { # MACHINE NODE
  node exec "$1" sh -c 'systemctl stop muster-agent; muster-agent reset --yes' >"$WORK/reset.log" 2>&1
  node down "$1"
  retry 60 kubectl delete node "$2" --ignore-not-found
  muster node remove "$2" --forget --yes --force >/dev/null 2>&1
}

restore_stage() { muster get clusters lab -o json | jq -r '.restore | (.stage // "Prepare") + (.message // "")'; }

# Restores the only control plane from a new snapshot, and injects the fault while its agent is suspended at the step.
run_restore_cell() { # STEP FAULT
  local since=$EPOCHREALTIME number start
  node exec n1 sh -c 'rm -rf /var/lib/muster-restore; sync --file-system /'
  number=$(take_snapshot)
  kubectl create configmap after-snapshot
  muster cluster restore lab --snapshot "$number" --yes >"$WORK/restore.log" 2>&1 &
  node exec n1 timeout 300 sh -c "until ${TRIGGER[$1]} >/dev/null 2>&1; do sleep 0.02; done; pkill -STOP -x muster-agent" || die "the agent did not reach $1"
  start=$SECONDS
  inject n1 "$2"
  check_eventually 420 "the restore ends" Done restore_stage
  echo "Done $((SECONDS - start)) s after the fault" >"$WORK/result"
  forget_writes_since "$since"
  check "the cluster has the snapshot's data" "$(kubectl get configmap after-snapshot --ignore-not-found)" ""
  check "the replaced data is kept" "$(node exec n1 sh -c 'ls /var/lib/muster-restore/*/replaced/var/lib/etcd/member/snap/db | wc -l')" 1
  check "no node was locked" "$(count NodeLocked muster events)" 0
  verify_cluster 1 0
}

timeouts="timeouts: { $(printf "%s: ${TIMEOUT}s, " controlPlaneComponentHealthCheck kubeletHealthCheck kubernetesAPICall etcdAPICall tlsBootstrap discovery)}"
cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443" }
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools: [{ name: cp, role: control-plane }, { name: worker, role: worker }]
  kubeadm: { init: { $timeouts }, join: { $timeouts } }
END
serve
apply "$WORK/given.yaml"
for cell in $MATRIX_CELLS; do
  step=${cell%.*} fault=${cell#*.} name=${cell/./-}
  case $step in
  init-*) host=n1 pool=cp size=(1 0) ;;
  join-*) host=n2 pool=cp size=(2 0) ;;
  worker) host=n2 pool=worker size=(1 1) ;;
  remove-* | restore-*) host=n2 pool=cp size=(1 0) ;;
  esac
  if [ "$host" = n1 ]; then
    [ ! -e /run/muster-lab/n1 ] || break
  elif [ ! -e /run/muster-lab/n1 ]; then
    machine n1; new_token n1 cp; agent n1
    muster wait node/n1 --for phase=Ready --timeout 5m 2>"$WORK/wait.log"
    wait_for_observer
  fi
  section "$VERSION $cell"
  echo "failed: see $WORK/logs" >"$RESULTS/$cell"
  if [[ $step == restore-* ]]; then
    run_restore_cell "$step" "$fault"
    [ ! -e "$WORK/failed" ] || exit 1
    echo "passed: $(<"$WORK/result")" >"$RESULTS/$cell"
    continue
  fi
  run_until_step "$host" "$pool" "$name" "$step"
  start=$SECONDS
  inject "$host" "$fault"
  expected=Ready
  if [[ $step == remove-* ]]; then
    expected=gone
    check_eventually 300 "the removal ends" gone removal_result "$name"
    PHASE=$(removal_result "$name")
    # The agent's preflight checks run kubeadm and the kubelet briefly.
    check_eventually 30 "the machine is clean" checked node exec "$host" sh -c 'find /etc/kubernetes /etc/cni/net.d /var/lib/etcd -type f ! -name .kubelet-keep
      pgrep -l "^(etcd|kube-)"; systemctl is-active kubelet | grep -x active; echo checked'
  else
    RETRY_INTERVAL=2 retry 480 has_final_phase "$name" || true
  fi
  duration=$((SECONDS - start))
  muster events | grep -E "Warning.*$name" || true
  check "no node was locked" "$(count NodeLocked muster events)" 0
  check "the node is $expected" "$PHASE" "$expected"
  [ ! -e "$WORK/failed" ] || exit 1
  verify_cluster "${size[@]}"
  [ ! -e "$WORK/failed" ] || exit 1
  echo "passed: $expected $duration s after the fault" >"$RESULTS/$cell"
  [ "$host" != n1 ] || break
  if [ "$expected" = gone ]; then node down "$host"; else remove_node "$host" "$name"; fi
done
