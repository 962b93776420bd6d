#!/usr/bin/env bash
# containerd 1.6.20 (Debian 12) watches its CNI directory. A network plugin installs its configuration atomically, by renaming a file into it.
#
# Expected: the runtime condition NetworkReady becomes true, as it does when the file is written in place.
# Actual:   after a rename from another directory it stays "cni plugin not initialized". A rename within the directory works.
#
# Affects a network plugin that stages its file elsewhere: the Node stays NotReady until the directory changes again or containerd restarts.
#
# Fails if this behaviour changes. Needs root on Debian 12 (amd64) with curl. Installs nothing.
set -euo pipefail
directory=$(mktemp -d) daemon=
trap '[ -z "$daemon" ] || { kill "$daemon"; wait "$daemon"; }; rm -rf "$directory"' EXIT
cd "$directory"
apt-get download -q containerd=1.6.20~ds1-1+deb12u3 >/dev/null 2>&1
dpkg-deb -x containerd_*.deb root
mkdir net.d
cat >config.toml <<END
version = 2
root = "$PWD/data"
state = "$PWD/state"
disabled_plugins = ["io.containerd.internal.v1.opt"]
grpc.address = "$PWD/socket"
[plugins."io.containerd.grpc.v1.cri"]
cni.conf_dir = "$PWD/net.d"
containerd.snapshotter = "native"
END
root/usr/bin/containerd --config config.toml &>/dev/null & daemon=$!

# Calls the CRI's Status with an empty request.
network() {
  local response
  response=$(printf '\0\0\0\0\0' | curl -s --http2-prior-knowledge --unix-socket socket -H 'content-type: application/grpc' --data-binary @- \
    http://localhost/runtime.v1.RuntimeService/Status | tr -d '\0') || true
  case $response in *'cni plugin not initialized'*) echo 'not ready' ;; *NetworkReady*) echo ready ;; esac
}
becomes() { for _ in {1..100}; do [ "$(network)" != "$1" ] || return 0; sleep 0.1; done; return 1; }

becomes 'not ready'
echo '{"cniVersion":"1.0.0","name":"pods","plugins":[{"type":"bridge"}]}' >staged
mv staged net.d/10-pods.conflist
becomes ready || true
moved_in=$(network)
mv net.d/10-pods.conflist net.d/20-pods.conflist
becomes ready || true
echo "10 s after a rename into the directory: $moved_in; after a rename within it: $(network)"
[ "$moved_in" = 'not ready' ] && [ "$(network)" = ready ]
