# shellcheck shell=bash
# Sourced before lab.sh by tests whose sections share one cluster. The test first lists their names in SECTIONS. Its arguments
# select sections; the default is all of them.

# shellcheck source=tests/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
for name; do is_among "$name" "${SECTIONS[@]}" || usage; done
SELECTED=" ${*:-${SECTIONS[*]}} "
REMAINING=$SELECTED SCRIPT=$(realpath "$0")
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

run_section() { "test_$1"; } # SECTION

# Runs each selected section, in the order of SECTIONS. A failed one ends this lab, which keeps its logs, and the test starts again with
# the remaining sections. VARIANT_ARGUMENTS precede them.
run_sections() {
  local name start
  [ ! -e "$WORK/failed" ] || die "a check has failed before the next section"
  for name in "${SECTIONS[@]}"; do
    is_selected "$name" || continue
    section "$name"
    start=$SECONDS REMAINING=${REMAINING/ $name / }
    cp "$WORK/cluster.yaml" "$WORK/before-section.yaml"
    run_isolated run_section "$name"
    check "$name ran to its end, after $((SECONDS - start)) s" "$SECTION_STATUS" 0
    [ -e "$WORK/failed" ] || continue
    # shellcheck disable=SC2034,SC2206 # for lab.sh; one word per section
    [ -z "${REMAINING// /}" ] || NEXT_RUN=("$SCRIPT" "${VARIANT_ARGUMENTS[@]}" $REMAINING)
    die "the section $name has failed"
  done
}
