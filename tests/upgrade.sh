#!/usr/bin/env bash
# Upgrades a fleet of three servers and its machines from the programs of an earlier revision to those of this work tree, one after the
# other, as tests/tests/scenarios/upgrade.rs says. `tests/upgrade.sh REVISION`; leaves nothing but what cargo built.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
revision=${1:?which earlier revision? a commit, a branch or a tag}
target=${CARGO_TARGET_DIR:-$PWD/target}

earlier=$(mktemp -d)
trap 'git worktree remove --force "$earlier/source" || true; rm -rf "$earlier"' EXIT
git worktree add --quiet --detach "$earlier/source" "$revision"

# Into the same target directory: the packages of others are built once.
(
    cd "$earlier/source"
    MUSTER_REVISION=$(git rev-parse --short HEAD)
    export MUSTER_REVISION CARGO_TARGET_DIR="$target"
    cargo build --workspace --bins
    cp "$target/debug/muster" "$target/debug/muster-agent" "$earlier"
)
"$earlier/muster" --version
MUSTER_EARLIER="$earlier" cargo test --workspace --test scenarios upgrade:: -- --include-ignored --nocapture
