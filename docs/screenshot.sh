#!/usr/bin/env bash
# Regenerates docs/dashboard*.png from `muster demo`. Needs Chromium and curl, and looks best with the font Inter.
# Builds the binary, unless MUSTER_BINARIES names a directory that contains it.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if [ -z "${MUSTER_BINARIES:-}" ]; then
    cargo build --bin muster
    MUSTER_BINARIES=${CARGO_TARGET_DIR:-target}/debug
fi
work=$(mktemp -d)

TMPDIR=$work "$MUSTER_BINARIES/muster" demo --keep --nodes 40 --fault none </dev/null >"$work/log" 2>&1 &
running=($!)
trap 'kill "${running[@]}" || true; wait; rm -rf "$work"' EXIT

await() { # DESCRIPTION COMMAND...
    local deadline=$((SECONDS + 180))
    until "${@:2}"; do
        if [ "$SECONDS" -ge "$deadline" ] || ! kill -0 "${running[@]}"; then
            cat "$work/log" >&2
            echo "error: the demo did not show $1" >&2
            exit 1
        fi
        sleep 0.1
    done
}

await 'its configuration' grep -qs MUSTER_CONFIG= "$work/log"
MUSTER_CONFIG=$(grep -oP 'MUSTER_CONFIG=\K\S+' "$work/log")
export MUSTER_CONFIG
# Unlike the demo's own dashboard, this one has no banner.
"$MUSTER_BINARIES/muster" dashboard >"$work/link" 2>>"$work/log" &
running+=($!)
await 'its link' grep -qs http:// "$work/link"
link=$(cat "$work/link")
site=${link%/sign-in*}
get() { curl --silent --fail --noproxy '*' --cookie "$work/cookies" "$@"; }
get --cookie-jar "$work/cookies" --header "Origin: $site" --data "${link#*\?}" --output /dev/null "$site/sign-in"

get --output "$work/page.css" "$site/page.css"

# The page is saved, because it would change while Chromium starts.
shows() { get --output "$work/page.html" "$site$1" && grep -qE "$2" "$work/page.html"; }
capture() { # NAME SCHEME PATH PATTERN
    await "$4" shows "$3" "$4"
    sed -i "s|href=\"/page.css\"|href=page.css|; s|<html |<html style=color-scheme:$2 |" "$work/page.html"
    # Chromium's sandbox does not work as root.
    chromium --headless --no-sandbox --user-data-dir="$work/chromium" --log-level=3 --hide-scrollbars --window-size=1440,820 \
        --screenshot="docs/$1.png" "file://$work/page.html"
}

capture dashboard light / 'No problems.*Healthy'
echo Fails=update-kubelet >"${MUSTER_CONFIG%/*}/machines/worker-12/simulator.faults"
operation=$("$MUSTER_BINARIES/muster" cluster upgrade --to v1.36.3 --yes --no-wait -o name)
capture dashboard-operation dark "/$operation" '1 problem: the upgrade.*Stopped'
capture dashboard-machines light /machines '1 problem: the upgrade.*Maintenance failed'
