# shellcheck shell=bash
# Sourced by the benchmarks before lab.sh. Unless $MODE is set, runs the benchmark in turns for each mode of $MODES, $ROUNDS times (5).
# Then prints each figure's values, their median, and its ratio to that of the first mode.
#
# If BASELINE is the directory of another build's binaries, that build runs first in each round, in the mode `muster`.
# A run gets its mode or `baseline` as $LABEL, and a directory that lasts for all rounds as $RESULTS.

summarise() { # FILE
  python3 -c '
import statistics, sys
figures = {}
for line in sys.stdin:
    label, figure, value = line.rstrip().split("\t")
    figures.setdefault(figure, {}).setdefault(label, []).append(value)
for figure, labels in figures.items():
    print(figure)
    medians = [statistics.median(map(float, values)) for values in labels.values()]
    for (label, values), median in zip(labels.items(), medians):
        ratio = f", ratio {median / medians[0]:.2f}" if len(medians) > 1 and medians[0] else ""
        print(f"  {label:<9} median {median:g}{ratio} (" + " ".join(values) + ")")' <"$1"
}

# shellcheck disable=SC2153 # the benchmark sets MODES
if [ -z "${MODE:-}" ]; then
  RESULTS=$(mktemp -d)
  export RESULTS
  trap '[ ! -e "$RESULTS/figures" ] || { echo "== summary"; summarise "$RESULTS/figures"; }; rm -r "$RESULTS"' EXIT
  for ((round = 1; round <= ${ROUNDS:-5}; round++)); do
    echo "== round $round"
    [ -z "${BASELINE:-}" ] || MODE=muster LABEL=baseline BIN=$BASELINE "$(dirname "$0")/../apart.sh" "$0" "$@"
    for mode in $MODES; do MODE=$mode LABEL=$mode "$(dirname "$0")/../apart.sh" "$0" "$@"; done
  done
  exit
fi
LABEL=${LABEL:-$MODE}

# Evaluates an arithmetic expression of awk, and prints the result with at most 3 decimals.
calculate() { awk "BEGIN { printf \"%.15g\", sprintf(\"%.3f\", ($1)) }"; } # EXPRESSION
# Prints a figure, and records it for the summary.
record() { # FIGURE EXPRESSION
  local value
  value=$(calculate "$2")
  echo "$LABEL: $1: $value"
  [ -z "${RESULTS:-}" ] || printf '%s\t%s\t%s\n' "$LABEL" "$1" "$value" >>"$RESULTS/figures"
}

busy_seconds() { awk -v hertz="$(getconf CLK_TCK)" '$1 == "cpu" { printf "%.2f", ($2 + $3 + $4 + $7 + $8) / hertz }' /proc/stat; }
start_clock() { BUSY=$(busy_seconds) START=$EPOCHREALTIME; }
# Records the time since start_clock. The CPU floor is the host's CPU time in that interval, divided by its cores.
stop_clock() { # [END]
  record "time, s" "${1:-$EPOCHREALTIME} - $START"
  record "CPU floor, s" "($(busy_seconds) - $BUSY) / $(nproc)"
}
