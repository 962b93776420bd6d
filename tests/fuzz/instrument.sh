#!/bin/sh
# Wraps rustc to add libFuzzer's coverage instrumentation. Cargo uses it only for workspace crates, so dependencies are not rebuilt.
case "${CARGO_CRATE_NAME:-}" in
  '' | build_script_* | muster_proto) exec "$@" ;;
esac
exec "$@" -C passes=sancov-module \
  -C llvm-args=-sanitizer-coverage-level=3 \
  -C llvm-args=-sanitizer-coverage-inline-8bit-counters \
  -C llvm-args=-sanitizer-coverage-pc-table \
  -C llvm-args=-sanitizer-coverage-trace-compares
