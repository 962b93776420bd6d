#!/bin/bash
# storage-gate.sh [SECTION…]: the manual's gate for Longhorn, on 1 control plane and 2 workers. A controller marks a worker's replica as
# degraded for 60 s after each drain, and an observer counts the degraded replicas. Requires root.
#
#   ungated  without the gate, a patch degrades both replicas
#   patch    with the gate it does not, although the leader of three servers is killed between the two drains
#   upgrade  nor does an upgrade from 1.33.4 to 1.34.3
#   down     the closed gate holds back the reboot of a running node, but not the removal of one that is off
set -euo pipefail
SECTIONS=(ungated patch upgrade down) TO=1.34.3
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"
# shellcheck source=tests/lab/apt-helpers.sh
. "$HERE/apt-helpers.sh"
APT_URL=http://192.0.2.1:8001 VOLUME=$WORK/volume

# Prints each set of degraded replicas that the observer has seen, such as "n2 n2+n3".
degraded_since() { awk -v since="$1" '$1 > since && NF > 1 { print $2 (NF > 2 ? "+" $3 : "") }' "$VOLUME/seen" | sort -u | xargs; } # TIME
has_degraded_since() { [ -n "$(degraded_since "$1")" ]; } # TIME
heal() { touch "$VOLUME/heal"; retry 30 test ! -e "$VOLUME/heal"; sleep 1; }
status_names_volume() { [[ $(muster status 2>&1) == *longhorn-system/pvc-1* ]] && echo yes; }
may() { kubectl auth can-i "$@" --all-namespaces --as muster:server:1 --as-group muster:controller 2>/dev/null || true; } # VERB RESOURCE
begin_patch() { deb_package lab lab-fix "$1"; publish lab; muster node patch n2 n3 --yes --no-wait; } # VERSION
await_patch() { # VERSION
  check_succeeds "the patch completes" muster operation wait "$(last_patch .id)" --timeout 5m
  check "both workers have the update" "$(installed n2 lab-fix) $(installed n3 lab-fix)" "$1 $1"
}
add_gate() {
  local gate
  gate=$(awk '/```yaml/ { inside = 1; next } inside && /```/ { exit } inside' "$TOP/docs/clusters/protect-storage.md" | to_json | jq '.spec.pools[0].healthGate')
  # shellcheck disable=SC2016 # for jq
  edit_spec 'pool("worker"; .healthGate = $gate + { settle: "10s" })' --argjson gate "$gate"
  apply_file
  check_eventually 60 "Muster may list the volumes" yes may list volumes.longhorn.io
}

test_ungated() {
  local start=$EPOCHREALTIME
  check "Muster may not list the volumes" "$(may list volumes.longhorn.io)" no
  begin_patch 2; await_patch 2
  check_eventually 15 "the observer sees two degraded replicas" 1 count 'n2\+n3' degraded_since "$start"
}

test_patch() {
  local start former
  add_servers
  add_gate
  check "it may neither change them nor list Secrets" "$(may patch volumes.longhorn.io) $(may list secrets)" "no no"
  heal; start=$EPOCHREALTIME
  begin_patch 3
  require 180 "the first replica is degraded" has_degraded_since "$start"
  check_eventually 45 "the status names the volume" yes status_names_volume
  former=$(leader)
  kill_server "$former"
  require 60 "another server leads" has_leader_except "$former"
  node exec "$former" systemctl start muster
  retry 60 muster get clusters
  await_patch 3
  check_eventually 15 "the observer has seen each replica degraded, and never both" "n2 n3" degraded_since "$start"
}

test_upgrade() {
  local start
  add_gate
  heal; start=$EPOCHREALTIME
  begin; until_done 10
  check_eventually 15 "the observer has seen each replica degraded, and never both" "n2 n3" degraded_since "$start"
}

test_down() {
  local boot
  add_gate
  kubectl cordon n3
  node off n3
  check_eventually 120 "n3 is not Ready" 1 count NotReady kubectl get nodes
  check "the volume is degraded" "$(tail -n 1 "$VOLUME/seen" | grep -o n3)" n3
  check_succeeds "n3 is removed" muster node remove n3 --powered-off --yes --timeout 2m
  boot=$(boot_id n2)
  muster node reboot n2 --yes --no-wait
  check_eventually 45 "the status names the volume" yes status_names_volume
  check "n2 has neither been cordoned nor rebooted" "$(cordoned) $(boot_id n2)" " $boot"
  muster node uncordon n2
}

set_up_packages() { # NODE
  use_suites "$1" lab
  node exec "$1" sh -c 'apt-get update && apt-get install --yes lab-fix' >>"$WORK/dpkg.log" 2>&1
}
start_volume() {
  mkdir "$VOLUME"
  node exec n1 cat /etc/kubernetes/pki/ca.crt >"$VOLUME/ca.crt"
  node exec n1 sed -n 's/^ *client-\(certificate\|key\)-data: //p' /etc/kubernetes/admin.conf | while read -r data; do base64 -d <<<"$data"; done >"$VOLUME/admin.pem"
  require 60 "the volume exists" apply_volume
  background "$HERE/features/maintenance/volume.py" control "$VOLUME" n2 n3 2>>"$WORK/volume.log"
  background "$HERE/features/maintenance/volume.py" observe "$VOLUME" >"$VOLUME/seen" 2>>"$WORK/volume.log"
  require 30 "the observer reads it" test -s "$VOLUME/seen"
}
# The first attempt creates only the CRD and the namespace.
apply_volume() { kubectl apply -f - <"$HERE/features/maintenance/volume.yaml"; }

create_apt_key
deb_package lab lab-fix 1; publish lab
skip_etcd_step
EDIT='/maxUnavailable:/d' default_cluster 1 2
files
background python3 -m http.server --bind 192.0.2.1 --directory "$WORK/repository" 8001 >"$WORK/apt.log" 2>&1
retry 10 in_lab curl -sf "$APT_URL"
for_each set_up_packages n2 n3
start_volume
run_sections
WORKER_COUNT=2
! is_selected down || WORKER_COUNT=1
if is_selected upgrade; then verify_cluster 1 $WORKER_COUNT "v$TO"; else verify_cluster 1 $WORKER_COUNT; fi
