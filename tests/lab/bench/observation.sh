#!/bin/bash
# observation.sh [large|many]…: measures what observing clusters costs the leader of three servers. The default is both scenarios.
#
#   large  NODES (5000) Node objects of about 10 KiB in a real etcd and kube-apiserver. Fails above 10 KiB of memory per Node
#   many   CLUSTERS (100) clusters of 10 Nodes, each with a fake API server
#
# The clusters are imported with a kubeconfig, so they have no agents and their etcd is not probed. Leases are renewed, and each Node
# reports its status every five minutes. Recovery is the time from killing the leader until Muster reports, in every cluster, a Node
# that became NotReady after the kill.
#
# Everything listens on loopback, and needs no root once prepare.sh has built K8S_LAB. Set BIN to a release build.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) TOP=$(cd "$HERE/../../.." && pwd)
BIN=$(realpath "${BIN:-$TOP/target/debug}") NODES=${NODES:-5000} CLUSTERS=${CLUSTERS:-100}
export K8S_LAB=${K8S_LAB:-$TOP/target/lab/1.34.3}
SMALL_NODES=10 BASELINE_SECONDS=10 IDLE_SECONDS=20 TARGET_KIB=10
API_PORT=21000 FIRST_FAKE_PORT=21100
# shellcheck source=tests/common.sh
. "$TOP/tests/common.sh"
# shellcheck source=tests/lab/bench/loopback-fleet.sh
. "$HERE/loopback-fleet.sh"
SECTIONS=(large many) RETRY_INTERVAL=0.3
[ $# -gt 0 ] || set -- "${SECTIONS[@]}"
for scenario; do is_among "$scenario" "${SECTIONS[@]}" || usage; done

elapsed() { awk -v start="$1" -v end="$EPOCHREALTIME" 'BEGIN { printf "%.1f", end - start }'; } # START
report() { printf '  %-40s %s\n' "$1" "$2"; }

stop_all() {
  local name
  for name in "${!PID[@]}"; do stop "$name"; done
  K8S_RUN=$WORK "$HERE/../control-plane-stop.sh" api
}
cleanup() {
  local status=$?
  stop_all
  if [ "$status" = 0 ]; then rm -r "$WORK"; else tail -n 5 "$RUN"/*.log >&2 || true; echo "logs: $WORK" >&2; fi
}

# --- Muster

memory() { echo "$(($(memory_kib "$1" VmRSS) / 1024)) MiB, of which $(($(memory_kib "$1" RssAnon) / 1024)) MiB anonymous"; } # PID
cpu_use() { # PID SECONDS
  local before; before=$(cpu_ticks "$1")
  sleep "$2"
  awk -v ticks=$(($(cpu_ticks "$1") - before)) -v hz="$(getconf CLK_TCK)" -v seconds="$2" 'BEGIN { printf "%.1f %% of a core", 100 * ticks / hz / seconds }'
}
log_index() { metric "$1" muster_raft_last_log_index; } # ID

# Succeeds if the condition NodesReady of all clusters passes a jq filter.
all_clusters_have() { # FILTER
  muster get clusters -o json --timeout 5s |
    jq -e --argjson count "$(wc -l <"$RUN/servers")" "[.items[].conditions[]? | select(.type == \"NodesReady\") | select($1)] | length == \$count"
}
print_unhealthy() {
  muster get clusters -o json |
    jq -r '.items[].conditions[]? | select(.status != "True" and .status != "NotApplicable") | "\(.type) \(.status // "Unknown")/\(.reason): \(.message)"' |
    sort | uniq -c | sort -rn | sed -n '1,10s/^ */  unhealthy: /p'
}
wait_for_clusters() { retry 180 all_clusters_have "$1" || { print_unhealthy >&2; die "not every cluster has NodesReady with $1"; }; } # FILTER

# Imports $RUN/*.conf into a new fleet, and prints the measurements. Sets BYTES_PER_NODE.
measure() { # NODES
  local id pid before file start index
  start_fleet 3
  id=$(leader) pid=${PID[s$id]}
  report "CPU without clusters" "$(cpu_use "$pid" "$BASELINE_SECONDS")"
  report "RSS without clusters" "$(memory "$pid")"
  before=$(memory_kib "$pid" RssAnon) start=$EPOCHREALTIME
  for file in "$RUN"/*.conf; do muster cluster import "$(basename "$file" .conf)" --kubeconfig "$file" >>"$RUN/import.log" 2>&1; done
  wait_for_clusters '.status == "True"'
  report "import and first observation" "$(elapsed "$start") s"
  index=$(log_index "$id")
  report "CPU while observing" "$(cpu_use "$pid" "$IDLE_SECONDS")"
  report "log entries in those $IDLE_SECONDS s" $(($(log_index "$id") - index))
  report "RSS while observing" "$(memory "$pid")"
  report "peak RSS" "$(($(memory_kib "$pid" VmHWM) / 1024)) MiB"
  # The rest of RSS is pages of the binary, which do not grow with the number of Nodes.
  BYTES_PER_NODE=$((($(memory_kib "$pid" RssAnon) - before) * 1024 / $1))
  report "added anonymous RSS per Node" "$BYTES_PER_NODE bytes"
  print_unhealthy
  [ "$(leader)" = "$id" ] || die "the leader changed during the measurement; repeat it on an idle host"

  CALLED=$((id % 3 + 1)) start=$EPOCHREALTIME
  stop "s$id"
  "$HERE/observed_clusters.py" fail-node "$RUN"
  wait_for_clusters '.status == "False" and .reason == "NodeNotReady"'
  report "recovery after failover" "$(elapsed "$start") s"
  report "RSS of the new leader" "$(memory "${PID[s$(leader)]}")"
}

# --- Scenarios

large() {
  echo "large: $NODES Nodes in a real API server"
  [ -x "$K8S_LAB/bin/kube-apiserver" ] || die "$K8S_LAB is missing; run: sudo tests/lab/prepare.sh $(basename "$K8S_LAB")"
  K8S_RUN=$WORK K8S_ALGO=ECDSA-P256 "$HERE/../control-plane.sh" api "$API_PORT" >/dev/null || die "the control plane did not start; see $WORK/api/log"
  # Its node lifecycle controller would mark the Nodes NotReady.
  kill "$(<"$WORK/api/pids/kube-controller-manager")"
  rm "$WORK/api/pids/kube-controller-manager"
  cp "$WORK/api/kube/admin.conf" "$RUN/large.conf"
  cp "$WORK/api/pki/ca.crt" "$RUN/"
  sed -n 's/^ *client-\(certificate\|key\)-data: //p' "$RUN/large.conf" | while read -r data; do base64 -d <<<"$data"; done >"$RUN/client.pem"
  echo "127.0.0.1:$API_PORT" >"$RUN/servers"
  "$HERE/observed_clusters.py" populate "$RUN" "$NODES" >"$RUN/size"
  report "size of a Node as JSON" "$(<"$RUN/size") bytes"
  start heartbeats "$HERE/observed_clusters.py" heartbeat "$RUN" "$NODES"
  measure "$NODES"
  kill -0 "${PID[heartbeats]}" || die "the heartbeats have stopped"
  [ "$BYTES_PER_NODE" -le $((TARGET_KIB * 1024)) ] || MISSED="$BYTES_PER_NODE bytes per Node exceed the target of $TARGET_KIB KiB"
}

many() {
  local port key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650)
  echo "many: $CLUSTERS clusters of $SMALL_NODES Nodes, with fake API servers"
  openssl req -x509 "${key[@]}" -subj /CN=kubernetes -addext keyUsage=critical,keyCertSign -keyout "$RUN/ca.key" -out "$RUN/ca.crt" 2>"$RUN/openssl.log"
  openssl req -x509 "${key[@]}" -subj /CN=kube-apiserver -CA "$RUN/ca.crt" -CAkey "$RUN/ca.key" -addext basicConstraints=CA:FALSE \
    -addext subjectAltName=IP:127.0.0.1 -keyout "$RUN/server.key" -out "$RUN/server.crt" 2>>"$RUN/openssl.log"
  for port in $(seq "$FIRST_FAKE_PORT" $((FIRST_FAKE_PORT + CLUSTERS - 1))); do
    echo "127.0.0.1:$port" >>"$RUN/servers"
    cat >"$RUN/small-$port.conf" <<END
apiVersion: v1
kind: Config
current-context: small
contexts: [{ name: small, context: { cluster: small, user: small } }]
clusters: [{ name: small, cluster: { server: "https://127.0.0.1:$port", certificate-authority-data: $(base64 -w0 "$RUN/ca.crt") } }]
users: [{ name: small, user: { token: fake-api-servers-accept-any-token } }]
END
  done
  start fake-api "$HERE/observed_clusters.py" serve "$RUN" "$SMALL_NODES"
  retry 60 grep -x listening "$RUN/fake-api.log"
  measure $((CLUSTERS * SMALL_NODES))
}

[ -x "$BIN/muster" ] || die "$BIN has no muster; run: cargo build --release --bin muster"
umask 077
ulimit -n "$(ulimit -Hn)"
WORK=$(mktemp -d) MISSED=''
RUN=$WORK
trap cleanup EXIT
trap 'exit 143' TERM INT
for scenario; do
  RUN=$WORK/$scenario
  mkdir "$RUN"
  "$scenario"
  stop_all
done
[ -z "$MISSED" ] || die "$MISSED"
