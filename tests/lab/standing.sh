#!/bin/bash
# standing.sh FEATURE/TEST[:SECTION]…: runs tests on one shared cluster, such as `maintenance/drain status/logs:journal`. Requires root.
#
# A test is the file features/FEATURE/TEST.sh. It lists its SECTIONS, defines `test_SECTION` for each, and names its STANDING_CLUSTER:
#
#   small             the control plane n1, and the workers n2 and n3
#   highly-available  the control planes n1 to n3 behind a virtual IP, the worker n4, an encrypted Secret and a Pod
#
# Each test starts with the cluster's original file, and with its function `set_up` if it has one. Name a test last if its changes cannot
# be undone. Each section must leave the cluster healthy, and set SIZE if it changes the number of nodes. After a failed section, the
# next one gets a new cluster.
set -euo pipefail
FEATURES=$(cd "$(dirname "$0")/features" && pwd)
# shellcheck source=tests/common.sh
. "$(dirname "$0")/../common.sh"

declared() { sed -n "s/^$2=(\?\([^)]*\).*/\1/p" "$FEATURES/${1%:*}.sh" 2>/dev/null | grep .; } # TEST[:SECTION] VARIABLE

[ $# -gt 0 ] || usage
SECTIONS=()
for argument; do
  wanted=$(declared "$argument" STANDING_CLUSTER) || die "features/${argument%:*}.sh is not a test of a standing cluster"
  [ "$wanted" = "${CLUSTER_KIND:=$wanted}" ] || die "$argument needs the cluster $wanted, but $1 needs $CLUSTER_KIND; run them separately"
  read -ra names <<<"$(declared "$argument" SECTIONS)"
  if [[ $argument = *:* ]]; then
    is_among "${argument#*:}" "${names[@]}" || die "${argument%:*} has no section ${argument#*:}; choose from: ${names[*]}"
    SECTIONS+=("$argument")
  else
    SECTIONS+=("${names[@]/#/$argument:}")
  fi
done
set --
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"
# shellcheck source=tests/lab/virtual-ip-helpers.sh
. "$HERE/virtual-ip-helpers.sh"

form_small() {
  SIZE=(1 2)
  EDIT='s/maxUnavailable: 3/maxUnavailable: 1/' default_cluster "${SIZE[@]}"
  wait_until_ready
  check "a new cluster has no drift" "$(cluster_field '.configuration.drift[]?')$(condition Drifted)" ""
}

form_highly-available() {
  SIZE=(3 1) VIRTUAL_IP=192.0.2.100
  set_up_cluster n1 n2 n3
}

set_up() { :; }

start_test() { # TEST
  if ! cmp -s "$WORK/original.yaml" "$WORK/cluster.yaml"; then
    cp "$WORK/original.yaml" "$WORK/cluster.yaml"
    roll_out --overwrite-drift
  fi
  set_up
  cp "$WORK/cluster.yaml" "$WORK/before-section.yaml"
  echo "$1" >"$WORK/current-test"
}

# Runs in a subshell, so the functions of one test never meet those of another.
run_section() { # TEST:SECTION
  # shellcheck source=/dev/null
  . "$FEATURES/${1%:*}.sh"
  [ "$(<"$WORK/current-test")" = "${1%:*}" ] || start_test "${1%:*}"
  "test_${1#*:}"
  verify_cluster "${SIZE[@]}"
  check_eventually 30 "no cordon is left" / cordons
  check_succeeds "Muster reports no problem" wait_until_healthy 120
}

section "the standing cluster $CLUSTER_KIND"
"form_$CLUSTER_KIND"
cp "$WORK/cluster.yaml" "$WORK/original.yaml"
touch "$WORK/current-test"
run_sections
