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
capture() { # NAME SCHEME PATH PATTERN [HEIGHT]
    await "$4" shows "$3" "$4"
    sed -i "s|href=\"/page.css\"|href=page.css|; s|<html |<html style=color-scheme:$2 |" "$work/page.html"
    # Chromium's sandbox does not work as root.
    chromium --headless --no-sandbox --user-data-dir="$work/chromium" --log-level=3 --hide-scrollbars --window-size="1440,${5:-820}" \
        --screenshot="docs/$1.png" "file://$work/page.html"
}

capture dashboard light / 'No problems.*Healthy'

# The demo's cluster has no window, gate or add-on. The window and the gate would hold back the upgrade below.
printf 'apiVersion: v1\nkind: Secret\nmetadata: { name: plugin }\n' >"$work/network.yaml"
cat >"$work/demo.yaml" <<'YAML'
apiVersion: muster/v1
kind: Cluster
metadata: { name: demo }
spec:
  kubernetes: { version: v1.36.2, endpoint: "198.18.0.1:6443" }
  keyAlgorithm: ECDSA-P256
  maintenance: ["Mon-Fri 22:00-04:00", "Sat,Sun 00:00-24:00"]
  addons: [{ name: network, namespace: kube-system, files: [network.yaml] }]
  pools:
    - name: control-plane
      role: control-plane
      count: 3
      admission: bound
      nodes: [{ name: control-plane-1 }, { name: control-plane-2 }, { name: control-plane-3 }]
    - name: worker
      role: worker
      count: 37
      admission: token
      names: hostname
      healthGate: { objects: [{ resource: volumes.longhorn.io, namespace: longhorn-system, all: "status.robustness == 'healthy'" }] }
YAML
"$MUSTER_BINARIES/muster" cluster apply -f "$work/demo.yaml"
"$MUSTER_BINARIES/muster" cluster snapshot take demo
"$MUSTER_BINARIES/muster" cluster snapshot drill demo
capture dashboard-cluster light /cluster/demo 'No problems.*Healthy.*Passed' 1340
sed -i '/maintenance:/d; /healthGate:/d' "$work/demo.yaml"
"$MUSTER_BINARIES/muster" cluster apply -f "$work/demo.yaml"

echo Fails=update-kubelet >"${MUSTER_CONFIG%/*}/machines/worker-12/simulator.faults"
operation=$("$MUSTER_BINARIES/muster" cluster upgrade --to v1.36.3 --yes --no-wait -o name)
capture dashboard-operation dark "/$operation" '1 problem: the upgrade.*Stopped'
capture dashboard-machines light /machines '1 problem: the upgrade.*Maintenance failed'
