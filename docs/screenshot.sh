#!/usr/bin/env bash
# Regenerates docs/dashboard.png from `muster demo`. Needs Chromium, curl and util-linux's `script`.
# Builds the binary, unless MUSTER_BINARIES names a directory that contains it.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if [ -z "${MUSTER_BINARIES:-}" ]; then
    cargo build --bin muster
    MUSTER_BINARIES=${CARGO_TARGET_DIR:-target}/debug
fi
work=$(mktemp -d)

# On a terminal, the demo runs slowly enough to catch machines that are still joining.
command=$(printf 'echo $$ >%q; exec %q demo --nodes 40 --fault none' "$work/pid" "$MUSTER_BINARIES/muster")
script --quiet --flush --command "$command" "$work/log" </dev/null >/dev/null &
terminal=$!
# Signals the demo itself: `script` would kill it before it has stopped its servers.
trap 'kill "$(cat "$work/pid")" || true; wait; rm -rf "$work"' EXIT

await() { # DESCRIPTION COMMAND...
    local deadline=$((SECONDS + 180))
    until "${@:2}"; do
        if [ "$SECONDS" -ge "$deadline" ] || ! kill -0 "$terminal"; then
            cat "$work/log" >&2
            echo "error: the demo did not show $1" >&2
            exit 1
        fi
        sleep 0.1
    done
}

await 'its link' grep -qs 'The demo starts when' "$work/log"
link=$(grep -o 'http://[^[:space:]]*' "$work/log")
site=${link%/sign-in*}
get() { curl --silent --fail --noproxy '*' --cookie "$work/cookies" "$@"; }
get --cookie-jar "$work/cookies" --header "Origin: $site" --data "${link#*\?}" --output /dev/null "$site/sign-in"

# The page is saved, because it would change while Chromium starts.
has_ready_and_joining_machines() {
    get --output "$work/page.html" "$site/" && grep -qE '[0-9]{2} ready' "$work/page.html" && grep -qE '[0-9] joining' "$work/page.html"
}
await 'ready and joining machines' has_ready_and_joining_machines
get --output "$work/page.css" "$site/page.css"
sed -i 's|href="/page.css[^"]*"|href="page.css"|' "$work/page.html"

# Chromium's sandbox does not work as root.
chromium --headless --no-sandbox --user-data-dir="$work/chromium" --log-level=3 --hide-scrollbars --window-size=860,545 \
    --screenshot=docs/dashboard.png "file://$work/page.html"
