#!/bin/bash
# all.sh [PATTERN]: runs the lab tests that CI does not run, and the main ones on every Kubernetes version. Requires root.
#
# PATTERN is a regular expression for "VERSION SCRIPT ARGUMENT…". Output goes to $LAB_RESULTS/scripts, by default below target/lab.
# A test that has passed is not run again, so delete its .passed file to repeat it.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) TOP=$(cd "$HERE/../.." && pwd)
RESULTS=${LAB_RESULTS:-$TOP/target/lab}/scripts

list_tests() {
  local version previous='' script
  for script in ahead conditions "conditions quiet" external-etcd https installers machines maintenance power-cut power-cut-after-join \
    "renew 5m" repair restore; do echo "1.34.3 $script"; done
  printf '1.33.4 upgrade %s\n' packages faults diskless refused
  echo 1.33.4 upgrade-by-hand
  while read -r version; do
    printf "$version %s\n" run credentials import
    [ -z "$previous" ] || echo "$previous upgrade small $previous $version"
    previous=$version
  done < <(sed -n 's/.*kubernetes-server-\([0-9.]*\)-.*/\1/p' "$HERE/prepare/conda-forge.sha256")
}

tests=$(list_tests | grep -E -- "${1:-}") || { echo "error: no test matches '$1'. The tests are:" >&2; list_tests >&2; exit 2; }
mkdir -p "$RESULTS"
status=0
while read -r version script arguments; do
  result=$RESULTS/$(xargs <<<"$version $script $arguments" | tr ' ' -)
  # shellcheck disable=SC2086 # several arguments
  if [ -e "$result.passed" ] ||
    { K8S_LAB=$TOP/target/lab/$version timeout --kill-after 2m 1h "$HERE/apart.sh" "$HERE/$script.sh" $arguments </dev/null >"$result.log" 2>&1 &&
      touch "$result.passed"; }; then
    echo "passed: $version $script $arguments"
  else
    echo "FAILED: $version $script $arguments: see $result.log"
    status=1
  fi
done <<<"$tests"
exit $status
