#!/bin/bash
# maintenance.sh [STEP…]: times the maintenance of a cluster with 3 control planes, 2 workers and default settings. Requires root.
#
#   idle      30 s without work, which shows the cluster's own load
#   flag      a change of an API server flag
#   kubelet   a change of a kubelet setting
#   upgrade   an upgrade from 1.33.4 to 1.34.3, from files
#   rotation  a rotation of all keys
#   restore   a restore from a snapshot, until all Nodes are Ready
#
# The default is all steps. Each begins with one DNS replica on the first control plane and one on the first worker, and ends when its
# command returns. TIMELINE=DIRECTORY saves every node's work and waits, and the journals. Set BIN to a release build. See compare.sh.
set -euo pipefail
MODES=muster ROUNDS=${ROUNDS:-3} TO=1.34.3 SECTIONS=(idle flag kubelet upgrade rotation restore)
K8S_LAB=$(realpath --canonicalize-missing "$(dirname "$0")/../../../target/lab/1.33.4")
# shellcheck source=tests/lab/bench/compare.sh
. "$(dirname "$0")/compare.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../lab.sh"
# shellcheck source=tests/lab/rotate-ca-helpers.sh
. "$HERE/rotate-ca-helpers.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"
[ $# -gt 0 ] || set -- "${SECTIONS[@]}"
for name; do is_among "$name" "${SECTIONS[@]}" || usage; done
DNS_NODES=(n1 n4) VERSION=$KUBERNETES

dns_replicas() { kubectl -n kube-system get pods -l k8s-app=kube-dns -o json | jq -r '.items[] | "\(.spec.nodeName) \(.metadata.name)"' | sort; }
has_placed_dns() { [ "$(dns_replicas | cut -d' ' -f1 | xargs)" = "${DNS_NODES[*]}" ]; }
# Moves one replica at a time to a Node of DNS_NODES that lacks one, while all other Nodes are cordoned.
place_dns() {
  local name surplus
  for name in "${DNS_NODES[@]}"; do
    ! dns_replicas | grep "^$name " || continue
    surplus=$(dns_replicas | awk -v wanted=" ${DNS_NODES[*]} " '!index(wanted, " " $1 " ") || seen[$1]++ { last = $2 } END { print last }')
    kubectl cordon --selector "kubernetes.io/hostname!=$name"
    kubectl -n kube-system delete pod "$surplus"
    kubectl -n kube-system rollout status deployment coredns --timeout 2m
    kubectl uncordon --selector "kubernetes.io/hostname!=$name"
  done >/dev/null
  retry 60 has_placed_dns
}

# Prints the jobs, the events and the command's output since a Unix time, ordered by their offset from it.
timeline() { # SINCE
  { muster get jobs -o json; muster events -o json; } | jq -r --argjson since "$1" '
    def offset: (.[:19] + "Z" | fromdate) + ("0" + (capture("(?<fraction>\\.[0-9]+)").fraction // "") | tonumber) - $since;
    (.items // [.])[] |
    if .reason then [(.at | offset), "", .nodeName // "", .message]
    elif .finished then [(.created | offset), (.finished | offset) - (.created | offset), .nodeName, "job \(.kind): \(.state)"]
    else empty end | select(.[0] >= 0) | @tsv' | cat - "$WORK/output" | sort -n |
    awk -F'\t' '{ printf "%6.1f s %7s  %-3s %s\n", $1, $2 == "" ? "" : sprintf("+%.1f s", $2), $3, $4 }'
}

measure() { # STEP COMMAND…
  local probe line
  place_dns
  wait_until_healthy 180
  section "$1"
  start_clock
  "${@:2}" </dev/null 2>&1 | while read -r line; do printf '%s\t\t$\t%s\n' "$(calculate "$EPOCHREALTIME - $START")" "$line"; done >"$WORK/output" ||
    { cat "$WORK/output"; die "$1 has failed"; }
  record "$1: time, s" "$EPOCHREALTIME - $START"
  record "$1: CPU floor, s" "($(busy_seconds) - $BUSY) / $(nproc)"
  record "$1: lines of output" "$(wc -l <"$WORK/output")"
  wait_for_observer
  for probe in api dns service; do
    record "$1: $probe: longest outage, s" "$(observer longest "$probe" "$START")"
    record "$1: $probe: all outages, s" "$(observer total "$probe" "$START")"
  done
  [ -z "${TIMELINE:-}" ] || timeline "$START" >"$SAVED/$1.txt"
}

# Records the plan's estimate for another change like the last one.
record_estimate() { # STEP COMMAND…
  record "$1: estimate for a repetition, s" "$("${@:2}" --dry-run -o json 2>/dev/null | jq -e '(.plan // .rollout // .).seconds')"
}
change() { # STEP JQ-FILTER JQ-FILTER: the second filter is only planned
  edit_spec "$2"
  measure "$1" apply_file --yes --wait --timeout 15m
  edit_spec "$3"
  record_estimate "$1" apply_file
  edit_spec "$2"
}

step_idle() { measure idle sleep 30; }
step_flag() { change flag 'flag("apiServer"; "event-ttl"; "3h")' 'flag("apiServer"; "event-ttl"; "4h")'; }
step_kubelet() { change kubelet '.kubeadm.kubelet.maxPods = 90' '.kubeadm.kubelet.maxPods = 91'; }
step_upgrade() {
  VERSION=v$TO
  edit_spec ".kubernetes.version = \"$VERSION\""
  measure upgrade apply_file --yes --wait --timeout 20m "${SOURCE[@]}"
  # No machine can download this release, but a blocked plan has an estimate too.
  record_estimate upgrade muster cluster upgrade lab --to "v${TO%.*}.99"
}
step_rotation() {
  # A token from the new key exists well before the old key is distrusted, because all kubelets restart in between.
  while :; do refresh_observer || true; sleep 4; done 2>/dev/null 8>&- &
  BACKGROUND+=($!)
  measure rotation muster cluster rotate-ca lab --yes --timeout 20m
  kill "${BACKGROUND[-1]}"
  record_estimate rotation muster cluster rotate-ca lab --yes
}
restore() { muster cluster restore lab --snapshot "$1" --yes --timeout 15m && wait_until_ready 10m; } # SNAPSHOT
step_restore() {
  local since=$EPOCHREALTIME snapshot
  place_dns
  snapshot=$(take_snapshot)
  measure restore restore "$snapshot"
  forget_writes_since "$since"
}

[ -z "${TIMELINE:-}" ] || { mkdir -p "$TIMELINE"; SAVED=$(mktemp -d "$TIMELINE/$LABEL-$(date +%H%M%S)-XXX"); }
skip_etcd_step
EDIT='/maxUnavailable:/d' default_cluster 3 2
kubectl -n observer patch deployment web --patch "$(<"$HERE/upgrade/spread.yaml")"
kubectl -n observer create poddisruptionbudget web --selector app=web --min-available 1
kubectl -n observer rollout status deployment web --timeout 2m | tail -n 1
files
for name; do "step_$name"; done
[ -z "${TIMELINE:-}" ] || { save_logs 2>/dev/null || true; cp -r "$WORK/logs" "$SAVED"; }
verify_cluster 3 2 "$VERSION"
