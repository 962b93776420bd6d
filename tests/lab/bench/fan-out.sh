#!/bin/bash
# fan-out.sh [WORKERS [RATE]]: measures the time and the bytes to form a cluster of plain machines from a bundle. Requires root.
#
# The cluster has one control plane and WORKERS (6, at most 8) workers, and every host sends at RATE (200mbit). Image layers are
# compressed, as in public registries. Meanwhile, another host runs `muster status` every 2 seconds, through the same limited links.
#
# SERVERS=3 runs three servers instead of one, and counts their elections. Set BIN to a release build. See compare.sh.
set -euo pipefail
WORKERS=${1:-6} RATE=${2:-200mbit} SERVERS=${SERVERS:-1} MODES=muster ROUNDS=${ROUNDS:-3}
[[ $WORKERS == [1-8] && $SERVERS == [13] ]] || { echo "error: WORKERS must be 1 to 8, and SERVERS 1 or 3" >&2; exit 2; }
# shellcheck source=tests/lab/bench/compare.sh
. "$(dirname "$0")/compare.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../lab.sh"
# shellcheck source=tests/lab/bundle-helpers.sh
. "$HERE/bundle-helpers.sh"
# shellcheck source=tests/lab/node/cgroups.sh
. "$HERE/node/cgroups.sh"
mapfile -t NODES < <(seq -f n%g $((WORKERS + 1)))
mapfile -t HOSTS < <(seq -f s%g "$SERVERS")

# Prints the MB that these hosts have sent or received. It reads the other end of their links, where the directions are reversed.
traffic() { # sent|received HOST…
  in_lab cat /proc/net/dev | awk -v direction="$1" -v links="$(printf ' to-%s:' "${@:2}")" \
    'index(links, " " $1) { sum += direction == "sent" ? $2 : $10 } END { printf "%.3f", sum / 1e6 }'
}
remote_muster() { MUSTER_CONFIG=$WORK/probe/config.toml in_lab "$BIN/muster" "$@"; }
# Prints a line per call: its start, its end, its exit code, the MB that the leader has sent, and those that all servers sent during the call.
probe_status() { # LEADER
  local start code before
  # It stands for a computer of its own. With autogroups, a nice value counts only within a session: see sched(7).
  create_cgroup probe
  prioritise_cgroup probe
  enter_cgroup probe "$BASHPID"
  until [ -e "$WORK/formed" ]; do
    before=$(traffic sent "${HOSTS[@]}") start=$EPOCHREALTIME code=0
    remote_muster status >/dev/null 2>>"$WORK/status.log" || code=$?
    echo "$start $EPOCHREALTIME $code $(traffic sent "$1") $(calculate "$(traffic sent "${HOSTS[@]}") - $before")"
    sleep 2
  done
}
record_probes() {
  awk '{ print $2 - $1 }' "$WORK/probes" | sort -g >"$WORK/latencies"
  record "muster status: median time, s" "$(awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }' "$WORK/latencies")"
  record "muster status: longest time, s" "$(tail -n 1 "$WORK/latencies")"
  # After the downloads, the machines' work on the shared cores delays the calls, not the link.
  record "muster status: longest time during a download, s" "$(awk '$5 > 1 && $2 - $1 > max { max = $2 - $1 } END { print max + 0 }' "$WORK/probes")"
  # 9 means that the fleet has problems.
  record "muster status: failed calls" "$(awk '$3 != 0 && $3 != 9' "$WORK/probes" | wc -l)"
  record "highest rate of the leader's link, Mbit/s" \
    "$(awk 'NR > 1 { print 8 * ($4 - sent) / ($2 - time) } { sent = $4; time = $2 }' "$WORK/probes" | sort -g | tail -n 1)"
}
is_replicated() { muster get bundles -o json | jq -e '.items[0] | (.servers | length) >= .desiredServers'; }
term() { local host; for host in "${HOSTS[@]}"; do metric "$host" muster_raft_term; done | sort -n | tail -n 1; }

cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443" }
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, install: { software: bundle }, nodes: [{ name: n1 }] }
    - { name: worker, role: worker, install: { software: bundle }, nodes: [$(seq -s ', ' -f '{ name: n%g }' 2 $((WORKERS + 1)))] }
END

# The observer's workload is not part of a bring-up.
kill "$OBSERVER"
"$HERE/prepare.sh" --compressed "$KUBERNETES"
PLAIN=1 machines "${NODES[@]}"
serve
[ "$SERVERS" = 1 ] || add_servers
# A real server does not share its cores with the machines.
for host in "${HOSTS[@]}"; do prioritise_cgroup "$host"; done
apply "$WORK/given.yaml" "${NODES[@]}"
muster user add probe --role admin --to "$WORK/probe" >"$WORK/user.log" 2>&1
remote_muster get clusters >/dev/null || die "the probe cannot reach the servers"
# Each build creates its own bundle, once for all rounds.
bundle=${RESULTS:-$WORK}/$LABEL.tar
[ -e "$bundle" ] || IMAGES=$K8S_LAB/compressed create_bundle "${KUBERNETES#v}" "$bundle" -f "$WORK/cluster.yaml"
ln "$bundle" "$WORK/bundle.tar" 2>/dev/null || cp "$bundle" "$WORK/bundle.tar"
muster fleet bundle upload "$WORK/bundle.tar" >/dev/null
retry 300 is_replicated
sync --file-system "$WORK"
for host in "${HOSTS[@]}" "${NODES[@]}"; do
  nsenter --net="/run/netns/muster-lab-$host" tc qdisc add dev eth0 root tbf rate "$RATE" burst 256k latency 50ms
done

first_leader=$(leader)
first_term=$(term) sent=$(traffic sent "${HOSTS[@]}")
probe_status "$first_leader" >"$WORK/probes" 8>&- &
prober=$!
BACKGROUND+=("$prober")
start_clock
agents "${NODES[@]}"
muster wait cluster/lab --for control-planes=1 --timeout 20m >"$WORK/wait.log" 2>&1
record "time until the control plane is Ready, s" "$EPOCHREALTIME - $START"
muster wait cluster/lab --for "control-planes=1,workers=$WORKERS" --timeout 20m >"$WORK/wait.log" 2>&1
stop_clock
record "sent by the servers, MB" "$(traffic sent "${HOSTS[@]}") - $sent"
record "received by the control plane, MB" "$(traffic received n1)"
record "received per worker, MB" "$(traffic received "${NODES[@]:1}") / $WORKERS"
record "bundle, MB" "$(stat -c %s "$bundle") / 1e6"
touch "$WORK/formed"
wait "$prober"
record_probes
[ "$SERVERS" = 1 ] || record elections "$(term) - $first_term"
start_observer
verify_cluster 1 "$WORKERS" >"$WORK/verify.log" || true
! grep FAILED "$WORK/verify.log"
