# shellcheck shell=bash
# Sourced before lab.sh by tests whose sections share one cluster. The test first lists their names in SECTIONS. Its arguments
# select sections; the default is all of them.

# shellcheck source=tests/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
for name; do is_among "$name" "${SECTIONS[@]}" || usage; done
SELECTED=" ${*:-${SECTIONS[*]}} "
is_selected() { [[ $SELECTED == *" $1 "* ]]; } # SECTION

# Runs a command in a subshell that ends at the first error, and sets SECTION_STATUS. A caller's `||` or `if` would turn off errexit.
run_isolated() { # COMMAND…
  set +e
  (
    set -eE
    SECTION_SHELL=$BASHPID
    trap '[ $BASHPID != "$SECTION_SHELL" ] || echo "error: ${FUNCNAME[*]:0:3}: $BASH_COMMAND"' ERR
    "$@"
  )
  SECTION_STATUS=$?
  set -e
}

# Runs the function `test_NAME` of each selected section, in the order of SECTIONS. If one ends early, the cluster file is reverted, and
# RECOVER prepares the cluster for the next.
run_sections() { # [RECOVER]
  local name start times=()
  for name in "${SECTIONS[@]}"; do
    is_selected "$name" || continue
    section "$name"
    start=$SECONDS
    cp "$WORK/cluster.yaml" "$WORK/before-section.yaml"
    run_isolated "test_$name"
    check "$name ran to its end" "$SECTION_STATUS" 0
    if [ "$SECTION_STATUS" != 0 ]; then
      muster status || true
      unhealthy_conditions || true
      cp "$WORK/before-section.yaml" "$WORK/cluster.yaml"
      run_isolated "${1:-true}"
    fi
    times+=("$name $((SECONDS - start)) s;")
  done
  echo "sections: ${times[*]}"
}
