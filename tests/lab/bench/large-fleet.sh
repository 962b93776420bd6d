#!/bin/bash
# large-fleet.sh [cost|failover]…: measures how the servers' work grows with the fleet. The default is both scenarios. Requires root.
#
#   cost      One server forms a cluster, idles, answers `muster status` and upgrades that cluster: first alone, then in a fleet of
#             CLUSTERS (80)
#   failover  Three servers upgrade all clusters at once, and the leader is killed and restarted once. It runs on a new fleet for each
#             number of clusters in FLEETS ("20 200")
#
#   SIZE              machines per cluster (25)
#   IDLE_SECONDS      how long idle CPU is measured (30), after a third of that time to settle
#   BATCH             how many clusters form at once while the fleet is filled (10)
#   AGENTS=processes  runs one process per agent, as for a baseline that lacks `muster-agent simulate`
#
# The agents are real, but simulate kubeadm, and the leader simulates the API servers. Set BIN to a release build. See compare.sh.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) TOP=$(cd "$HERE/../../.." && pwd) PATH=$PATH:/usr/sbin:/sbin
BIN=$(realpath "${BIN:-$TOP/target/debug}") MODES=muster ROUNDS=${ROUNDS:-3}
CLUSTERS=${CLUSTERS:-80} FLEETS=${FLEETS:-20 200} SIZE=${SIZE:-25} IDLE_SECONDS=${IDLE_SECONDS:-30} BATCH=${BATCH:-10} AGENTS=${AGENTS:-}
CONTROL_PLANES=$((SIZE > 3 ? 3 : 1)) FROM=v1.35.2 TO=v1.36.2 STATUS_CALLS=5
# An agent's process needs about 5 MB.
PROCESSES_MAX=2500
# shellcheck source=tests/common.sh
. "$TOP/tests/common.sh"
SECTIONS=(cost failover) RETRY_INTERVAL=0.3
[ $# -gt 0 ] || set -- "${SECTIONS[@]}"
for scenario; do is_among "$scenario" "${SECTIONS[@]}" || usage; done
[ "$(id -u)" = 0 ] || die "this benchmark requires root: sudo $0"
{ [ "$CLUSTERS" -ge 2 ] && [ "$SIZE" -ge 2 ]; } || die "CLUSTERS and SIZE must be at least 2"
# shellcheck source=tests/lab/bench/compare.sh
. "$HERE/compare.sh"
[ -n "${IN_NAMESPACE:-}" ] || IN_NAMESPACE=1 exec unshare --net --pid --fork --kill-child --mount-proc "$0" "$@"
# shellcheck source=tests/lab/bench/loopback-fleet.sh
. "$HERE/loopback-fleet.sh"

# --- The fleet

new_fleet() { # NAME SERVERS
  RUN=$WORK/$1
  mkdir -p "$RUN"/{clusters,machines}
  # The machines' files are in memory, so that their fsyncs do not delay those of the servers. Without the overlay, the machines would
  # count as diskless, and could not be upgraded in place.
  mount -t tmpfs tmpfs "$RUN/machines"
  mkdir "$RUN"/machines/{lower,upper,work}
  mount -t overlay -o "lowerdir=$RUN/machines/lower,upperdir=$RUN/machines/upper,workdir=$RUN/machines/work" overlay "$RUN/machines"
  start_fleet "$2"
  if [ "$AGENTS" != processes ]; then
    exec 7> >(exec "$BIN/muster-agent" simulate >>"$RUN/agents.log" 2>&1)
    PID[agents]=$!
  fi
}
end_fleet() {
  # All at once, or the remaining agents would reconnect.
  kill -KILL "${PID[@]}" || true
  wait "${PID[@]}" || true
  PID=()
  while mountpoint -q "$RUN/machines"; do umount --lazy "$RUN/machines"; done
} 2>/dev/null
cleanup() {
  local status=$?
  [ "$status" = 0 ] || { tail -n 5 "$RUN"/*.log; muster status --timeout 10s | head -n 40; } >&2 || true
  end_fleet
  if [ "$status" = 0 ]; then rm -r "$WORK"; else echo "logs: $WORK" >&2; fi
}

start_agent() { # NAME COMMAND: the command is the one that `muster cluster apply` printed
  local token options
  read -r _ token _ <<<"$2"
  echo "$token" >"$RUN/machines/$1.token"
  options="${2#*muster-agent run } --simulate-as $1 --state-dir $RUN/machines/$1"
  options=${options/--token-file -/--token-file $RUN/machines/$1.token}
  if [ "$AGENTS" = processes ]; then
    # shellcheck disable=SC2086 # a list of options
    "$BIN/muster-agent" run --simulate $options </dev/null >>"$RUN/agents.log" 2>&1 &
    PID[$1]=$!
  else
    echo "$options" >&7
  fi
}
add_cluster() { # NUMBER
  local file=$RUN/clusters/c$1 name command
  cat >"$file.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: c$1 }
spec:
  kubernetes: { version: $FROM, endpoint: "c$1.example:6443" }
  keyAlgorithm: ECDSA-P256
  admission: bound
  pools:
    - { name: cp, role: control-plane, nodes: [$(seq -s ', ' -f "{ name: c$1-cp%g }" "$CONTROL_PLANES")] }
    - { name: w, role: worker, maxUnavailable: 5, nodes: [$(seq -s ', ' -f "{ name: c$1-w%g }" $((SIZE - CONTROL_PLANES)))] }
END
  muster cluster apply -f "$file.yaml" --timeout 5m >"$file.txt" 2>>"$RUN/cli.log"
  awk -v prefix="c$1-" '$1 == "#" && index($2, prefix) == 1 { name = $2; getline; print name, $0 }' "$file.txt" >"$file.agents"
  [ "$(wc -l <"$file.agents")" = "$SIZE" ] || die "$file.txt lacks the command of some agent"
  while read -r name command; do start_agent "$name" "$command"; done <"$file.agents"
}
quietly() { muster -q "$@" </dev/null >>"$RUN/cli.log" 2>&1; }
form() { # FIRST LAST
  local number
  for ((number = $1; number < $2 + BATCH; number++)); do
    ((number > $2)) || add_cluster "$number"
    ((number - BATCH + 1 < $1)) ||
      quietly wait "cluster/c$((number - BATCH + 1))" --for "control-planes=$CONTROL_PLANES,workers=$((SIZE - CONTROL_PLANES))" --timeout 10m
  done
}
request_upgrade() { quietly cluster upgrade "c$1" --to "$TO" --yes --timeout 20m "${NO_WAIT[@]}"; } # NUMBER
wait_for_upgrade() { quietly wait "cluster/c$1" --for "version=$TO" --timeout 30m; }                # NUMBER
upgrade() { request_upgrade "$1"; wait_for_upgrade "$1"; }                                          # NUMBER
# Runs FUNCTION for each of the clusters 1 to LAST.
for_clusters() { # FUNCTION LAST CONCURRENCY
  local first number job jobs=()
  for ((first = 1; first <= $3; first++)); do
    {
      # Users have their own computers. At equal priority, 200 commands that start at once keep a server off the CPU for over a second.
      renice -n 19 -p "$BASHPID" >/dev/null
      for ((number = first; number <= $2; number += $3)); do "$1" "$number"; done
    } &
    jobs+=($!)
  done
  for job in "${jobs[@]}"; do wait "$job" || die "$1 failed for a cluster"; done
}
# Counts the upgraded machines whose name matches a pattern. It reads their files, which costs the servers nothing.
# shellcheck disable=SC2086 # a pattern
upgraded() { { grep -lsF "\"kubelet\":\"$TO\"" "$RUN"/machines/$1/simulator.versions || true; } | wc -l; } # PATTERN
has_upgraded() { [ "$(upgraded "$1")" -ge "$2" ]; }                                                        # PATTERN NUMBER

# --- Measurements

total() { local id sum=0; for id in "${@:2}"; do sum+=" + $("$1" "$id")"; done; calculate "$sum"; } # FUNCTION SERVER…
cpu_seconds() { calculate "$(cpu_ticks "${PID[s$1]}") / $HERTZ"; }                                 # SERVER
simulator_seconds() { metric "$1" muster_simulator_cpu_seconds; }                                  # SERVER
# Records a figure of the current fleet. From the second fleet on, also records its ratio to that of the first.
declare -A FIRST=()
record_growth() { # FIGURE EXPRESSION
  record "$FLEET: $1" "$2"
  [ "${FIRST[$1]:-0}" = 0 ] || record "$FLEET: ${1%,*}, times that of the first fleet" "($2) / ${FIRST[$1]}"
  FIRST[$1]=${FIRST[$1]:-$(calculate "$2")}
}
# Records the simulator's part of $CPU. A baseline may lack the metric.
record_simulator() { # STEP
  [ "$SIMULATOR" = 0 ] || [ "$CPU" = 0 ] || record "$FLEET: $1: simulator's share of server CPU, %" "100 * $SIMULATOR / $CPU"
}
# Runs a command, and sets ELAPSED, CPU and SIMULATOR to the seconds that it took, and that it cost the only server.
measure() { # COMMAND…
  SIMULATOR=$(simulator_seconds 1) CPU=$(cpu_seconds 1) ELAPSED=$EPOCHREALTIME
  "$@"
  ELAPSED=$(calculate "$EPOCHREALTIME - $ELAPSED") CPU=$(calculate "$(cpu_seconds 1) - $CPU")
  SIMULATOR=$(calculate "$(simulator_seconds 1) - $SIMULATOR")
}
measure_work() { # STEP COMMAND…
  measure "${@:2}"
  record "$FLEET: $1: time, s" "$ELAPSED"
  record_growth "$1: server CPU, s" "$CPU"
  record_simulator "$1"
}

# --- Scenarios

call_status() {
  local call
  # 9 means that the fleet has problems.
  for ((call = 0; call < STATUS_CALLS; call++)); do muster status --timeout 2m >"$RUN/status.log" 2>&1 || [ $? = 9 ]; done
}
measure_cluster() { # NUMBER
  local idle
  FLEET="$1 x $SIZE"
  measure_work "form one cluster" form "$1" "$1"
  sleep $((IDLE_SECONDS / 3))
  measure sleep "$IDLE_SECONDS"
  idle="$CPU / $ELAPSED"
  record "$FLEET: idle: server CPU, % of a core" "100 * $idle"
  record_simulator idle
  measure call_status
  record "$FLEET: muster status: time, s" "$ELAPSED / $STATUS_CALLS"
  record "$FLEET: muster status: server CPU, s" "$CPU / $STATUS_CALLS"
  measure_work "upgrade one cluster" upgrade "$1"
  record_growth "upgrade one cluster: server CPU above idle, s" "$CPU - $ELAPSED * $idle"
  has_upgraded "c$1-*" "$SIZE" || die "not all machines of c$1 are at $TO"
  record "$FLEET: server's anonymous memory, MiB" "$(memory_kib "${PID[s1]}" RssAnon) / 1024"
}
cost() {
  new_fleet cost 1
  measure_cluster 1
  form 2 $((CLUSTERS - 1))
  measure_cluster "$CLUSTERS"
  [ "$LABEL" = baseline ] || [ "$(calculate "$(simulator_seconds 1)")" != 0 ] || die "the server reports no CPU time of its simulator"
  end_fleet
}

has_new_term() { [ "$(metric "$CALLED" muster_raft_term)" -gt "$1" ] && [ "$(metric "$CALLED" muster_raft_has_leader)" = 1 ]; } # TERM
# The kernel keeps no peak of anonymous memory. The rest of the RSS is the binary's page cache, which it can reclaim.
record_peak_memory() { # SERVER DESCRIPTION
  local peak
  peak=$(memory_kib "${PID[s$1]}" VmHWM)
  record "$FLEET: peak RSS of $2, MiB" "$peak / 1024"
  record "$FLEET: peak RSS of $2 without mapped files, MiB" "($peak - $(memory_kib "${PID[s$1]}" RssFile)) / 1024"
}
upgrade_all() { # CLUSTERS
  local machines=$(($1 * SIZE)) term term_at_kill votes killed
  FLEET="$1 x $SIZE, 3 servers"
  new_fleet "failover-$1" 3
  term=$(metric 1 muster_raft_term)
  form 1 "$1"
  record "$FLEET: elections while forming" "$(metric 1 muster_raft_term) - $term"
  term=$(metric 1 muster_raft_term) SIMULATOR=-$(total simulator_seconds 1 2 3) CPU=-$(total cpu_seconds 1 2 3)
  start_clock
  for_clusters request_upgrade "$1" "$1"
  # The busiest stage begins after a cluster's first worker.
  retry 900 has_upgraded 'c*-w1' $((($1 + 1) / 2))

  killed=$(leader)
  CALLED=$((killed % 3 + 1)) term_at_kill=$(metric "$killed" muster_raft_term)
  record_peak_memory "$killed" "the killed leader"
  SIMULATOR+=" + $(simulator_seconds "$killed")" CPU+=" + $(cpu_seconds "$killed")"
  stop "s$killed"
  record "$FLEET: machines still to upgrade at the kill" "$machines - $(upgraded 'c*')"
  retry 120 has_new_term "$term_at_kill"
  votes=$(($(metric "$CALLED" muster_raft_term) - term_at_kill))
  record "$FLEET: terms to replace the killed leader" "$votes"
  mv "$RUN/s$killed.log" "$RUN/s$killed-killed.log"
  serve "$killed"
  for_clusters wait_for_upgrade "$1" 4
  CPU=$(calculate "$CPU + $(total cpu_seconds 1 2 3)")
  record "$FLEET: upgrade all: time, s" "$EPOCHREALTIME - $START"
  record "$FLEET: upgrade all: CPU floor, s" "($(busy_seconds) - $BUSY) / $(nproc)"
  has_upgraded 'c*' "$machines" || die "not all machines are at $TO"

  retry 120 curl -sf "http://$NETWORK.$killed:9080/readyz"
  # A server updates its metrics every second.
  sleep 2
  SIMULATOR=$(calculate "$SIMULATOR + $(total simulator_seconds 1 2 3)")
  record_growth "CPU of all servers per machine, ms" "1000 * $CPU / $machines"
  record_simulator "upgrade all"
  record "$FLEET: other elections" "$(metric "$CALLED" muster_raft_term) - $term - $votes"
  record "$FLEET: failed jobs" "$(metric "$CALLED" 'muster_events_total.*"(Job|Maintenance)Failed".*')"
  record_peak_memory "$(leader)" "the last leader"
  metrics "$CALLED" | sed -n '/^muster_events_total.*"Warning"/s/^/  /p'
  end_fleet
}
failover() {
  local clusters
  for clusters in $FLEETS; do
    if [ "$AGENTS" = processes ] && ((clusters * SIZE > PROCESSES_MAX)); then
      echo "$LABEL: skipping $clusters x $SIZE, which needs too many processes"
    else
      upgrade_all "$clusters"
    fi
  done
}

{ [ -x "$BIN/muster" ] && [ -x "$BIN/muster-agent" ]; } || die "$BIN has no Muster binaries; run: cargo build --release --bin muster --bin muster-agent"
[ "$LABEL" != baseline ] || "$BIN/muster-agent" simulate --help &>/dev/null || AGENTS=processes
# A baseline that lacks this option never waits.
NO_WAIT=()
[[ $("$BIN/muster" cluster upgrade --help) != *--no-wait* ]] || NO_WAIT=(--no-wait)
ip link set lo up
umask 077
ulimit -n "$(ulimit -Hn)"
WORK=$(mktemp -d) HERTZ=$(getconf CLK_TCK)
RUN=$WORK
export HOME=$WORK
trap cleanup EXIT
trap 'exit 143' TERM INT PIPE
for scenario; do "$scenario"; done
