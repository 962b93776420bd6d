#!/usr/bin/env bash
# containerd 1.7.24 (Debian 13) imports its configured sandbox image, which the CRI plugin pins. The pin label is then removed from that name.
#
# Expected: no record of the image is pinned any longer.
# Actual:   the CRI plugin has also pinned a second record, named after the image ID (sha256:…), and that one stays pinned.
#
# Affects tools that unpin the previous sandbox image by name after an upgrade: they must clear the label of both records.
#
# Fails if this behaviour changes. Needs root on Debian (amd64) with mmdebstrap. Uses a temporary directory and installs nothing.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf --one-file-system "$directory"' EXIT
cd "$directory"
# shellcheck disable=SC2016 # for apt-get
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
mmdebstrap --quiet --variant=extract --include=containerd --keyring=/usr/share/keyrings/debian-archive-keyring.gpg trixie root "deb $mirror trixie main"

echo pause >data
tar -cf layer.tar data
echo '{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":["sha256:'"$(sha256sum layer.tar | cut -c1-64)"'"]}}' >config.json
echo '[{"Config":"config.json","RepoTags":["example.test/pause:1"],"Layers":["layer.tar"]}]' >manifest.json
tar -cf image.tar manifest.json config.json layer.tar
cat >config.toml <<END
version = 2
root = "$PWD/store"
state = "$PWD/state"
disabled_plugins = ["io.containerd.internal.v1.opt"]
grpc.address = "$PWD/socket"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "example.test/pause:1"
cni.conf_dir = "$PWD/net.d"
containerd.snapshotter = "native"
END

# The binaries need Debian 13's C library.
libraries=$PWD/root/usr/lib/x86_64-linux-gnu
loader=("$libraries/ld-linux-x86-64.so.2" --library-path "$libraries")
"${loader[@]}" root/usr/bin/containerd --config config.toml &>log &
daemon=$!
trap 'kill "$daemon"; wait "$daemon" || true; rm -rf --one-file-system "$directory"' EXIT
ctr() { "${loader[@]}" root/usr/bin/ctr --address "$PWD/socket" --namespace k8s.io "$@"; }
pinned() { ctr images list --quiet 'labels."io.cri-containerd.pinned"==pinned' | sed 's/^sha256:.*/ID/' | LC_ALL=C sort | xargs; }

for _ in {1..100}; do ! grep -q 'Start streaming server' log || break; sleep 0.1; done
ctr images import --snapshotter native image.tar >/dev/null
for _ in {1..100}; do [ "$(pinned)" != 'ID example.test/pause:1' ] || break; sleep 0.1; done
before=$(pinned)
ctr images label example.test/pause:1 io.cri-containerd.pinned= >/dev/null
sleep 2 # lets the CRI plugin handle the update
echo "$(ctr --version | grep -om1 '1\.7\.[0-9]*' | sed -n 1p): pinned before: $before; after: $(pinned)" | tee seen
[ "$(<seen)" = '1.7.24: pinned before: ID example.test/pause:1; after: ID' ] || { echo "this has changed"; exit 1; }
