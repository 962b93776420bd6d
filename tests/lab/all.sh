#!/bin/bash
# all.sh [--provided] [PATTERN]: runs the lab tests that CI does not run, and the main ones on every Kubernetes version. Requires root.
#
# With --provided, it instead joins and upgrades clusters of the versions in $PROGRAMS that are newer than those of conda-forge.
# PATTERN is a regular expression for "VERSION SCRIPT ARGUMENT…". Output goes to $LAB_RESULTS/scripts, by default below target/lab.
# A test that has passed is not run again, so delete its .passed file to repeat it.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) TOP=$(cd "$HERE/../.." && pwd)
RESULTS=${LAB_RESULTS:-$TOP/target/lab}/scripts

downloadable_versions() { sed -n 's/.*kubernetes-server-\([0-9.]*\)-.*/\1/p' "$HERE/prepare/conda-forge.sha256"; }

list_provided_tests() {
  local version previous
  previous=$(downloadable_versions | tail -n 1)
  for version in $(find -L "$PROGRAMS" -mindepth 2 -maxdepth 2 -name kubeadm -printf '%P\n' | cut -d/ -f1 | sort -V); do
    dpkg --compare-versions "$version" gt "$previous" || continue
    printf '%s\n' "$version run" "$previous upgrade small $previous $version"
    previous=$version
  done
}

list_default_tests() {
  local version previous='' script
  for script in after-restore ahead ansible conditions "conditions quiet" data-safety drain endpoint external-etcd https installers machines maintenance power-cut power-cut-after-join \
    remove "renew 5m" repair restore "rollout configuration" virtual-ip; do echo "1.34.3 $script"; done
  printf '1.33.4 upgrade %s\n' packages repository faults diskless old-backup refused
  printf '1.33.4 %s\n' adopt "bundle ha" reconfigure "rollout upgrade" "rollout single" upgrade-blockers upgrade-by-hand
  while read -r version; do
    printf "$version %s\n" run credentials import
    [ -z "$previous" ] || echo "$previous upgrade small $previous $version"
    previous=$version
  done < <(downloadable_versions)
}

LIST=list_default_tests
if [ "${1:-}" = --provided ]; then
  shift
  LIST=list_provided_tests
  [ -n "${PROGRAMS:-}" ] || { echo "error: --provided needs PROGRAMS; see docs/development/lab.md" >&2; exit 2; }
  [ -n "$($LIST)" ] || { echo "error: $PROGRAMS has no VERSION/kubeadm newer than $(downloadable_versions | tail -n 1)" >&2; exit 2; }
fi

tests=$($LIST | grep -E -- "${1:-}") || { echo "error: no test matches '$1'. The tests are:" >&2; $LIST >&2; exit 2; }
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
