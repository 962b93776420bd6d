#!/bin/sh
# rustc with libFuzzer's counters. Cargo calls it for this workspace's packages alone, so dependencies are not built again.
case "${CARGO_CRATE_NAME:-}" in
  '' | build_script_* | muster_proto) exec "$@" ;;
esac
exec "$@" -C passes=sancov-module \
  -C llvm-args=-sanitizer-coverage-level=3 \
  -C llvm-args=-sanitizer-coverage-inline-8bit-counters \
  -C llvm-args=-sanitizer-coverage-pc-table \
  -C llvm-args=-sanitizer-coverage-trace-compares
