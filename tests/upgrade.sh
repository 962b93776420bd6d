#!/usr/bin/env bash
# upgrade.sh REVISION: tests a rolling upgrade of three servers and their agents from REVISION to this work tree, with the
# upgrade scenarios. Leaves only cargo's build output behind.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
revision=${1:?usage: upgrade.sh REVISION (a commit, branch or tag)}
target=${CARGO_TARGET_DIR:-$PWD/target}

earlier=$(mktemp -d)
trap 'git worktree remove --force "$earlier/source" || true; rm -rf "$earlier"' EXIT
git worktree add --quiet --detach "$earlier/source" "$revision"

# Share the target directory, so that dependencies are built once.
(
    cd "$earlier/source"
    MUSTER_REVISION=$(git rev-parse --short HEAD)
    export MUSTER_REVISION CARGO_TARGET_DIR="$target"
    cargo build --workspace --bins
    cp "$target/debug/muster" "$target/debug/muster-agent" "$earlier"
)
"$earlier/muster" --version
tests/prepare.sh next-version
MUSTER_EARLIER="$earlier" cargo test --workspace --test scenarios rolling_server_upgrade -- --include-ignored --nocapture
