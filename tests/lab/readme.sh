#!/bin/bash
# readme.sh: types the numbered steps of "Use it" in README.md word for word, at the desk of `try.sh --machines-only`, and answers
# each question with yes or Enter. It ends well if a Pod runs. Needs root, and `script` of util-linux for a terminal.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
desk() { "$HERE/try.sh" desk "$@"; }
mapfile -t steps < <(awk '/^\*\*1\. /{ on = 1 } /^There are other ways/{ on = 0 } /^```/{ code = !code; next } on && code' "$HERE/../../README.md")

"$HERE/try.sh" --machines-only
trap '"$HERE/try.sh" end' EXIT
for step in "${steps[@]}"; do
  case $step in http://*) step=power-on ;; esac
  echo "\$ $step"
  case $step in
  'muster serve')
    desk sh -c 'setsid muster serve </dev/null >server.log 2>&1 &
      timeout 60 sh -c "until grep -qs ^Next: server.log; do sleep 0.2; done"; cat server.log' ;;
  'muster node approve'*) printf 'y\n\n' | desk script -qec "$step" /dev/null ;;
  *) desk timeout 10m sh -c "$step" </dev/null ;;
  esac
done
desk kubectl get pod hello --no-headers | grep -w Running
