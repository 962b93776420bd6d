#!/bin/bash
# optimise.sh DIR [PROFILE]: builds the static binary DIR/muster with profile-guided optimisation, and keeps the profile as DIR/muster.profdata.
# It builds an instrumented binary, runs the demo and a benchmark with it on loopback, and builds again with the counts.
# That needs llvm-profdata of the compiler's LLVM: from `rustup component add llvm-tools`, or on the PATH. It takes an hour of two cores.
# With PROFILE, the .profdata of an earlier run, it builds only once.
set -euo pipefail
[ $# -eq 1 ] || [ $# -eq 2 ] || { echo "error: expected one or two arguments. Next: deploy/optimise.sh DIR [PROFILE]" >&2; exit 2; }
mkdir -p "$1"; out=$(cd "$1" && pwd); profile=$out/muster.profdata
if [ $# -eq 2 ]; then
  [ -f "$2" ] || { echo "error: $2 is not a file. Next: name the .profdata of an earlier run" >&2; exit 2; }
  [ "$2" -ef "$profile" ] || cp "$2" "$profile"
fi
cd "$(dirname "$0")/.."
. deploy/packages/static.sh

# Number of benchmark agents. Each uses a file descriptor in the load generator.
AGENTS=4000

make_profile() {
  local llvm
  PATH=$(rustc --print target-libdir)/../bin:$PATH
  llvm=$(rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
  # The profile format depends on the LLVM version.
  if ! [[ $(llvm-profdata --version 2>&1) == *"version $llvm."* ]]; then
    echo "error: there is no llvm-profdata $llvm. Next: rustup component add llvm-tools, or package without --pgo" >&2; exit 1
  fi
  ulimit -n "$(ulimit -Hn)"
  if [ "$(ulimit -n)" -lt $((2 * AGENTS)) ]; then
    echo "error: $((2 * AGENTS)) open files are needed. Next: raise \`ulimit -Hn\`, or package without --pgo" >&2; exit 1
  fi
  # Use a fixed directory: its path is in the compiler flags, and changing them triggers a rebuild.
  local work=$out/training
  rm -rf "$work"; mkdir -p "$work/counts"
  build_static muster release "$work" "-Cprofile-generate=$work/counts"
  "$work/muster" demo --nodes 1000 --fault none </dev/null
  # The benchmark requires both binaries but starts no agent. A killed server writes no profile data.
  : >"$work/muster-agent"
  MUSTER_PROGRAMS=$work cargo bench --locked --profile dev -p muster-tests --bench fleet -- \
    --without-etcd --without-fail-over --rounds 1 --seconds 10 --watchers $AGENTS
  llvm-profdata merge -o "$profile" "$work/counts"
  rm -rf "$work"
}

[ $# -eq 2 ] || make_profile
build_static muster release "$out" "-Cprofile-use=$profile"
