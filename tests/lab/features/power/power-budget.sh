#!/bin/bash
# power-budget.sh [SECTION…]: checks that power commands keep to the disruption policy, with 3 + 4 simulated machines and maxUnavailable 1.
# Requires root, and `tests/prepare.sh bmc`.
#
#   old-fence      A silent worker is fenced during a pause, and recovers. It keeps its power when the pause ends
#   cycle          Power-cycled workers boot one at a time. Meanwhile, a power-off that is held back shows in the status, and expires
#   broken-image   The first of 2 reinstalled workers never returns. The second is not touched, and the printed command frees the pool
#   reinstall      Of 2 control planes and 4 workers, one of each pool is reinstalled
#   quorum         One of 2 etcd members is powered off only with --allow-quorum-loss
set -euo pipefail
SECTIONS=(old-fence cycle broken-image reinstall quorum)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/bmc-helpers.sh
. "$HERE/bmc-helpers.sh"
CONTROL_PLANES=(cp1 cp2 cp3) WORKERS=(w1 w2 w3 w4)

# Prints the UUID that `muster-agent run --simulate-as NAME` reports.
uuid() { printf %s "$1" | sha256sum | sed -E 's/(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/\1-\2-4\3-8\4-\5/'; } # NAME
rows() { local name; for name; do printf '{ name: %s, match: { uuid: %s } }, ' "$name" "$(uuid "$name")"; done; }
# A power-off freezes the agent, so that the servers see silence instead of a closed connection.
add_simulated_bmc() { # NAME
  add_bmc "$1" "$(uuid "$1")" <<END
cd $WORK
[ "\$1" = on ] || { echo $1 >>power-cuts; exec kill -STOP "\$(<$1.pid)"; }
[ ! -e $1.pid ] || kill -KILL "\$(<$1.pid)"
$BIN/muster-agent run --simulate --simulate-as $1 --state-dir $WORK/$1 --server $SERVER_ADDRESS:9443 --ca-hash $(root_pin) >>$1.log 2>&1 &
echo \$! >$1.pid
trap 'kill -KILL \$!' TERM
wait
END
}
power_cuts() { sort "$WORK/power-cuts" | xargs; }
pools_of_power_cuts() { power_cuts | tr -d 0-9; }
agent_connected() { muster get nodes "$1" -o json | jq -r '.conditions[] | select(.type == "AgentConnected").status'; } # NODE
status_matches() { { muster status || true; } | grep -E -- "$1" >/dev/null && echo yes; } # PATTERN
# Prints the number of drains that have started on these nodes.
drains() { local name; for name; do muster events --node "$name" || return; done >"$WORK/events" && { grep -c 'draining the node' "$WORK/events" || true; }; } # NODE…
ready_nodes() { muster get nodes --phase Ready -o json | jq -r '[.items[].name] | sort | join(" ")'; }

begin_section() { : >"$WORK/power-cuts"; }
# Lets reinstalled machines boot from their disks, and approves them under their names.
rejoin() { # NAME…
  local name
  rm -f "$WORK/slow-boot"
  for name; do
    require 90 "$name enrols again" waiting_id "$name"
    muster node approve "$(waiting_id "$name")" --pool "${name%[0-9]}" --name "$name" --yes
  done
  muster -q wait cluster/lab --for control-planes=3,workers=4 --timeout 3m
}

test_old-fence() {
  begin_section
  muster cluster pause lab
  kill -STOP "$(<"$WORK/w1.pid")"
  check_eventually 90 "w1 is silent" False agent_connected w1
  muster node fence w1 --yes --no-wait
  check_consistently 10 "the pause holds the fence back" "" power_cuts
  kill -CONT "$(<"$WORK/w1.pid")"
  check_eventually 90 "w1 has recovered" True agent_connected w1
  check_fails "the fence fails" muster operation wait "$(last_operation fence)" --timeout 60s
  check_output 'recovered'
  muster cluster resume lab
  check_consistently 30 "no machine is powered off after the pause" "" power_cuts
}

test_cycle() {
  local cycle first off start
  begin_section
  touch "$WORK/slow-boot"
  muster node power cycle w1 w2 w3 --yes --no-wait
  cycle=$(last_operation power)
  check_eventually 60 "one worker loses its power" w pools_of_power_cuts
  first=$(power_cuts)

  muster node power off w4 --yes --no-wait
  off=$(last_operation power) start=$SECONDS
  check_eventually 60 "the status shows the power-off that is held back" yes status_matches "$off waits to cut the power of w4"
  capture muster status
  check_fails "it expires" muster operation wait "$off" --timeout 7m
  check_output 'expired'
  check "that took $((SECONDS - start)) s, which is about 5 minutes" "$((SECONDS - start > 280))" 1
  check "the other workers have kept their power while the first boots" "$(power_cuts)" "$first"

  rm "$WORK/slow-boot"
  check_succeeds "the power cycles that waited for their turn have not expired" muster operation wait "$cycle" --timeout 5m
  wait_until_healthy 120
  check_consistently 15 "the expired power-off never happens" "w1 w2 w3" power_cuts
}

test_broken-image() {
  local reinstall drain first second command
  begin_section
  touch "$WORK/slow-boot"
  muster node reinstall w1 w2 --yes --no-wait
  reinstall=$(last_operation reinstall)
  check_eventually 120 "one worker is powered off" w pools_of_power_cuts
  first=$(power_cuts) second=$(tr 12 21 <<<"$first")
  check "it was drained first" "$(muster events | grep 'draining the node' | grep -c remove)" 1
  muster node drain w3 --yes --no-wait
  drain=$(last_operation drain)
  check_consistently 60 "no other worker is drained while it is away" 0 drains "$second" w3

  capture muster status
  check_output "$first has not returned from its reinstall"
  read -ra command < <(grep -A1 'fix: .*if it will not return' "$WORK/output" | tail -n 1)
  check_succeeds "the printed command succeeds: ${command[*]}" "${command[@]}"
  check_succeeds "the pool's other work continues" muster operation wait "$drain" --timeout 2m
  muster node uncordon w3
  check_fails "the reinstall has failed" muster operation wait "$reinstall" --timeout 1m
  check_output "$second.*not started"
  check_consistently 30 "the second worker is never drained" 0 drains "$second"
  check "only the first has lost its power" "$(power_cuts)" "$first"
  check "the status no longer names the place" "$(status_matches 'has not returned')" ""
  rejoin "$first"
}

test_reinstall() {
  local names
  begin_section
  touch "$WORK/slow-boot"
  muster node reinstall cp2 cp3 "${WORKERS[@]}" --yes --no-wait
  check_eventually 180 "one control plane and one worker are powered off" "cp w" pools_of_power_cuts
  check_consistently 120 "no other machine follows" "cp w" pools_of_power_cuts
  capture muster get nodes -o wide
  check "the other nodes are still Ready" "$(ready_nodes | tr -d 0-9)" "cp cp w w w"
  muster operation cancel "$(last_operation reinstall)" --yes
  read -ra names < <(power_cuts)
  rejoin "${names[@]}"
}

test_quorum() {
  begin_section
  muster -q node remove cp3 --yes --timeout 3m
  check_fails "the power-off of a needed etcd member is refused at once" muster node power off cp2 --yes --no-wait
  check_output '--allow-quorum-loss'
  check_fails "--now does not change that" muster node power cycle cp2 --now --yes --no-wait
  check_output '--allow-quorum-loss'
  check_consistently 30 "cp2 keeps its power" "" power_cuts
  check_succeeds "the flag allows it" muster node power off cp2 --allow-quorum-loss --yes --timeout 2m
  check "cp2 has lost its power" "$(power_cuts)" cp2
}

section "form the cluster"
serve
upload_unused_image
cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "lab.example:6443" }
  keyAlgorithm: ECDSA-P256
  pools:
    - { name: cp, role: control-plane, install: { osImage: unused }, nodes: [$(rows "${CONTROL_PLANES[@]}")] }
    - { name: w, role: worker, install: { osImage: unused }, nodes: [$(rows "${WORKERS[@]}")] }
END
apply "$WORK/given.yaml"
for name in "${CONTROL_PLANES[@]}" "${WORKERS[@]}"; do add_simulated_bmc "$name"; done
start_bmcs
muster -q node provision --all --trust-boot-network --yes --timeout 5m
run_sections
# Simulated machines run no Kubernetes that `verify_cluster` could ask.
touch "$WORK/verified"
