# shellcheck shell=bash
# Runs one example of the manual. tests/tests/scenarios/manual/outputs.rs sources this file in the home directory of a new server.
#
# Runs example.setup, which is usually a function of pages.sh, and then each line of example.commands in a terminal.
# Writes their output to example.output.
set -euo pipefail
TOP=$HOME/repository
# shellcheck source=tests/common.sh
. "$TOP/tests/common.sh"
# shellcheck source=tests/manual/fixtures.sh
. "$TOP/tests/manual/fixtures.sh"
# shellcheck source=tests/manual/pages.sh
. "$TOP/tests/manual/pages.sh"
trap stop_processes EXIT

# The set-up can call these for a command, which they name by its line in the block.
SHOW=() STOP_AT=() BEFORE=() CODE=() SKIP=()
show() { SHOW[$1]=$(printf '%s\n' "${@:2}"); } # LINE PATTERN…: cuts its output; see `cut` in terminal.py
stop_at() { STOP_AT[$1]=$2; }                  # LINE REGEX: stops it after the first matching line
before() { BEFORE[$1]=${*:2}; }                # LINE COMMAND…: runs a hidden command first
exits() { CODE[$1]=$2; }                       # LINE CODE: expects this exit code instead of 0
skip() { SKIP[$1]=yes; }                       # LINE: does not run it, because it needs the internet or a real machine

eval "$(<example.setup)"
mapfile -t commands <example.commands
: >example.printed
for ((line = 1; line <= ${#commands[@]}; line++)); do
  [ -z "${SKIP[line]:-}" ] || continue
  eval "${BEFORE[line]:-}"
  command=${commands[line - 1]} code=0
  echo "\$ $command"
  printed=$(in_terminal "$command" --show="${SHOW[line]:-}" --until="${STOP_AT[line]:-}") || code=$?
  [ "$code" = "${CODE[line]:-0}" ] || die "'$command' exited with $code"
  [ -z "$printed" ] || printf '%s\n\n' "$printed" >>example.printed
done
# Keeps an empty line only where no cut separates the text, and one line for adjacent cuts.
awk '!NF { gap = 1; next } $0 == "…" && previous == "…" { next }
  { if (gap && $0 != "…" && previous != "…") print ""; print; gap = 0; previous = $0 }' example.printed >example.output
