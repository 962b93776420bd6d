#!/bin/bash
# reproducible.sh RELEASE MACHINE [PROGRAM…]: builds muster-agent and muster for x86_64 or aarch64 again, from a copy of this tree in another
# directory, and compares them with those of RELEASE. Requires the compilers that built the release.
set -euo pipefail
TOP=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=tests/common.sh
. "$TOP/tests/common.sh"
[ $# -ge 2 ] || usage
[ $# -gt 2 ] || set -- "$@" muster-agent muster
declare -A PROFILES=([muster]=release [muster-agent]=agent)
MUSTER_RELEASE_KEYS=$(<"$1/release-keys.txt") work=$(mktemp -d)
trap 'rm -rf "$work/source"' EXIT
mkdir "$work"/{released,rebuilt}
tar -C "$work/released" --strip-components 2 -xf "$1"/muster-*-"$2".tar.gz
git clone --quiet "$TOP" "$work/source"
cd "$work/source"
git -C "$TOP" diff --binary HEAD | git apply --allow-empty
# The dependencies get another path too.
ln -s "${CARGO_HOME:-$HOME/.cargo}" "$work/cargo"
export MUSTER_RELEASE_KEYS CARGO_HOME=$work/cargo CARGO_TARGET_DIR=$work/source/build
# shellcheck source=deploy/packages/static.sh
. deploy/packages/static.sh
for program in "${@:3}"; do
  build_static "$program" "${PROFILES[$program]}" "$work/rebuilt" "$2"
  sha256sum "$work"/{released,rebuilt}/"$program"
  cmp "$work"/{released,rebuilt}/"$program" || die "the builds differ; both are kept in $work"
done
rm -rf "$work"
