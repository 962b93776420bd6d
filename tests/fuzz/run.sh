#!/bin/bash
# run.sh SECONDS [TARGET...]: fuzzes the given targets (default: all) in parallel. Fails on a panic, a hang or excessive memory use.
# New corpus entries, logs and crash inputs are written to target/fuzz.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
seconds=${1:?usage: run.sh SECONDS [TARGET...]}
shift
[ $# -gt 0 ] || set -- tests/fuzz/corpus/*
built=${CARGO_TARGET_DIR:-target}

RUSTC_WORKSPACE_WRAPPER=$PWD/tests/fuzz/instrument.sh cargo build --workspace --bin fuzz --features muster-fuzz/libfuzzer

# Some targets write a file for each input.
[ ! -w /dev/shm ] || export TMPDIR=/dev/shm
declare -A processes
for target in "${@##*/}"; do
  out=$built/fuzz/$target
  mkdir -p "$out"
  # libFuzzer truncates seeds to -max_len, so it must exceed the largest one, an encrypted backup.
  FUZZ_TARGET=$target nice -n 10 "$built/debug/fuzz" -max_total_time="$seconds" -timeout=60 -max_len=16384 \
    -artifact_prefix="$out-" "$out" "tests/fuzz/corpus/$target" >"$out.log" 2>&1 &
  processes[$target]=$!
done

status=0
for target in "${@##*/}"; do
  if wait "${processes[$target]}"; then
    awk -v target="$target" '$2 == "INITED" { first = $4 }
      $2 == "DONE" { printf "%-20s %9d inputs, from %d to %d edges\n", target, substr($1, 2), first, $4 }' "$built/fuzz/$target.log"
  else
    status=1
    echo "$target FAILED: $built/fuzz/$target.log"
    grep -a -A1 -E 'panicked|ERROR|Test unit written' "$built/fuzz/$target.log" || true
  fi
done
exit $status
