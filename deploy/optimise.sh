#!/bin/bash
# optimise.sh FOLDER: builds the static program FOLDER/muster with profile-guided optimisation, and keeps the profile as FOLDER/muster.profdata.
# It builds a program that counts its branches, runs a rehearsal and a benchmark with it on loopback, and builds again with the counts.
# That needs llvm-profdata of the compiler's LLVM: from `rustup component add llvm-tools`, or on the PATH. It takes an hour of two cores.
# PROFILE=FILE builds once, with the profile of an earlier run. PROFILE=none builds once, without any.
set -euo pipefail
[ $# -eq 1 ] || { echo "error: no folder was given. Next: deploy/optimise.sh FOLDER" >&2; exit 2; }
mkdir -p "$1"; out=$(cd "$1" && pwd); profile=$out/muster.profdata
case ${PROFILE:-} in
  '') ;;
  none) rm -f "$profile" ;;
  *) [ -f "$PROFILE" ] || { echo "error: PROFILE: $PROFILE is no file. Next: name a .profdata, or none" >&2; exit 2; }
     [ "$PROFILE" -ef "$profile" ] || cp "$PROFILE" "$profile" ;;
esac
cd "$(dirname "$0")/.."
. deploy/packages/static.sh

# Agents of the benchmark. Each is an open file of the load.
AGENTS=4000

make_profile() {
  local llvm
  PATH=$(rustc --print target-libdir)/../bin:$PATH
  llvm=$(rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
  # The format of the counts changes with the version.
  if ! [[ $(llvm-profdata --version 2>&1) == *"version $llvm."* ]]; then
    echo "error: there is no llvm-profdata $llvm. Next: rustup component add llvm-tools, or build with PROFILE=none" >&2; exit 1
  fi
  ulimit -n "$(ulimit -Hn)"
  if [ "$(ulimit -n)" -lt $((2 * AGENTS)) ]; then
    echo "error: $((2 * AGENTS)) open files are needed. Next: raise \`ulimit -Hn\`, or build with PROFILE=none" >&2; exit 1
  fi
  # Always the same folder: its name is a flag, and cargo builds again for other flags.
  local work=$out/training
  rm -rf "$work"; mkdir -p "$work/counts"
  build_static muster release "$work" "-Cprofile-generate=$work/counts"
  "$work/muster" rehearse --nodes 1000 --fault none </dev/null
  # The benchmark wants both programs to be there, and starts no agent. A server that is killed writes no counts.
  : >"$work/muster-agent"
  MUSTER_PROGRAMS=$work cargo bench --locked --profile dev -p muster-tests --bench fleet -- \
    --without-etcd --without-fail-over --rounds 1 --seconds 10 --watchers $AGENTS
  llvm-profdata merge -o "$profile" "$work/counts"
  rm -rf "$work"
}

[ -n "${PROFILE:-}" ] || make_profile
if [ -e "$profile" ]; then
  build_static muster release "$out" "-Cprofile-use=$profile"
else
  build_static muster release "$out"
fi
