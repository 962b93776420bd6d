# shellcheck shell=bash
# Sourced by the benchmarks before lab.sh. Unless $MODE is set, runs the benchmark in turns for each mode of $MODES, $ROUNDS times (5),
# and prints the median times and their ratio to that of the first mode.

# shellcheck disable=SC2153 # the benchmark sets MODES
if [ -z "${MODE:-}" ]; then
  results=$(mktemp -d)
  trap 'rm -r "$results"' EXIT
  for ((round = 1; round <= ${ROUNDS:-5}; round++)); do
    for mode in $MODES; do MODE=$mode RESULT=$results/$mode "$(dirname "$0")/../apart.sh" "$0" "$@"; done
  done
  for mode in $MODES; do
    median=$(sort -n "$results/$mode" | awk '{ all[NR] = $1 } END { print (all[int((NR + 1) / 2)] + all[int(NR / 2) + 1]) / 2 }')
    awk -v mode="$mode" -v all="$(xargs <"$results/$mode")" -v median="$median" -v baseline="${baseline:=$median}" \
      'BEGIN { printf "%s: median %.1f s, ratio %.2f (%s)\n", mode, median, median / baseline, all }'
  done
  exit
fi

busy_seconds() { awk -v hertz="$(getconf CLK_TCK)" '$1 == "cpu" { print ($2 + $3 + $4 + $7 + $8) / hertz }' /proc/stat; }
start_clock() { BUSY=$(busy_seconds) START=$EPOCHREALTIME; }
# Prints and records the time since start_clock. The CPU floor is the host's CPU time in that interval, divided by its cores.
stop_clock() { # [END]
  local seconds
  seconds=$(awk -v start="$START" -v end="${1:-$EPOCHREALTIME}" 'BEGIN { printf "%.1f", end - start }')
  awk -v mode="$MODE" -v seconds="$seconds" -v before="$BUSY" -v after="$(busy_seconds)" -v cores="$(nproc)" \
    'BEGIN { printf "%s: %s s, CPU floor %.1f s\n", mode, seconds, (after - before) / cores }'
  echo "$seconds" >>"${RESULT:-/dev/null}"
}
