#!/bin/bash
# official-release.sh: builds the lab from a local mirror of the official releases, and forms a cluster of 1 control plane. Requires root.
#
# The mirror has upstream's paths and checksum formats, but the lab's own binaries. Each archive's binaries end in its version,
# which shows where an image has them from. A download that differs from its checksum, or has none, must stop the build.
set -euo pipefail
HERE=$(cd "$(dirname "$0")/../.." && pwd) TOP=$(cd "$HERE/../.." && pwd)
# shellcheck source=tests/common.sh
. "$TOP/tests/common.sh"
# shellcheck source=tests/lab/prepare/mirror.sh
. "$HERE/prepare/mirror.sh"
# shellcheck source=tests/lab/prepare/official.sh
. "$HERE/prepare/official.sh"
# The mirror's etcd is 3.5, so only the older version can run. The newer one has an etcd step.
OLDER=1.33.4 NEWER=1.34.3

image_version() { grep -oP "/$2:v?\\K[0-9.]+" "$SHARED/$1/images/names"; } # KUBERNETES IMAGE
stamped() { install -D "$1" "$2"; printf '\nrelease %s' "$3" >>"$2"; }      # BINARY COPY VERSION
stamp() { tail -c 32 | tr -d '\0' | tail -n 1; }
stamp_in_image() { tar -xOf "$1" --wildcards '*/layer.tar' | tar -xO "$2" | stamp; } # ARCHIVE PATH

mirror_kubernetes() { # VERSION
  local name directory=release/v$1/bin/linux/amd64
  mkdir -p "$directory"
  for name in kubeadm kubelet kubectl kube-{apiserver,controller-manager,scheduler,proxy}; do
    ln "$SHARED/$1/bin/$name" "$directory/"
    openssl sha256 -r "$directory/$name" | cut -d' ' -f1 | tr -d '\n' >"$directory/$name.sha256"
  done
}
mirror_etcd() { # VERSION
  local binary name=etcd-v$1-linux-amd64 directory
  directory=$(release etcd-io/etcd "$1")
  for binary in etcd etcdctl etcdutl; do stamped "$SHARED/$OLDER/bin/$binary" "$name/$binary" "$1"; done
  pack_release "$directory/$name.tar.gz" --remove-files "$name"
  { printf '%064d  etcd-v%s-linux-arm64.tar.gz\n' 0 "$1"; checksum "$directory/$name.tar.gz"; } >"$directory/SHA256SUMS"
}
mirror_coredns() { # VERSION
  local file
  file=$(release coredns/coredns "$1")/coredns_$1_linux_amd64.tgz
  stamped "$SHARED/tools/coredns" tree/coredns "$1"
  pack_release "$file" -C tree --remove-files coredns
  checksum "$file" >"$file.sha256"
}
mirror_containerd() { # VERSION
  local file
  file=$(release containerd/containerd "$1")/containerd-static-$1-linux-amd64.tar.gz
  ln "$SHARED/runtime/containerd/containerd/releases/download/v$CONTAINERD"/*.tar.gz "$file"
  checksum "$file" >"$file.sha256sum"
}

expect_refusal() { # PATTERN
  local output
  ! output=$("$HERE/prepare.sh" $OLDER 2>&1) || die "the lab was built, but expected: $1"
  [[ $output =~ $1 && ! -e $LAB_DIR/$OLDER/bin ]] || die "expected '$1' and no binaries, got: $output"
  echo "ok: the build stops with: $1"
}

form_cluster() {
  # shellcheck source=tests/lab/lab.sh
  . "$HERE/lab.sh"
  # shellcheck source=tests/lab/upgrade/parts.sh
  . "$HERE/upgrade/parts.sh"
  default_cluster 1 0
  check "the Node runs the mirror's containerd" \
    "$(kubectl get node n1 -o 'jsonpath={.status.nodeInfo.containerRuntimeVersion}' | grep -oE '[0-9]+\.[0-9]+\.[0-9]+')" "$CONTAINERD"
  running() { node exec n1 sh -c "tail -c 32 /proc/\$(pgrep -ox $1)/exe" | stamp; } # NAME
  check "etcd is the mirror's" "$(running etcd)" "release $(image_version $OLDER etcd)"
  check "CoreDNS is the mirror's" "$(running coredns)" "release $(image_version $OLDER coredns)"
  check "the image for the etcd step has that release" \
    "$(stamp_in_image "$LAB_DIR/$NEWER/images/etcd-between.tar" usr/local/bin/etcd)" "release 3.5.26"
  verify_cluster 1 0
}

"$HERE/prepare.sh" --mirror $OLDER $NEWER
SHARED=$(realpath "$TOP/target/lab")
CONTAINERD=$(<"$SHARED/runtime/containerd-newer")
# A lab of its own, because its images have the names of the usual ones.
LAB_DIR=$(mktemp -d "$SHARED/official-XXXXXX")
remove_lab() {
  [ -z "${SERVER:-}" ] || kill "$SERVER"
  # runs/ keeps the logs of a failure.
  [ -n "${KEEP:-}" ] || { find "$LAB_DIR" -mindepth 1 -maxdepth 1 ! -name runs -exec rm -rf --one-file-system {} +; find "$LAB_DIR" -maxdepth 1 -empty -delete; }
}
trap remove_lab EXIT
for name in debian tools; do ln -s "$SHARED/$name" "$LAB_DIR/"; cp -p "$SHARED/$name.recipe" "$LAB_DIR/"; done

section "publish the mirror"
mkdir "$LAB_DIR/upstream"
(
  cd "$LAB_DIR/upstream"
  for version in $OLDER $NEWER; do
    mirror_kubernetes "$version"
    mirror_etcd "$(image_version "$version" etcd)"
    mirror_coredns "$(image_version "$version" coredns)"
  done
  mirror_etcd 3.5.26
  mirror_containerd "$(default_containerd)"
)
python3 -u -m http.server --bind 127.0.0.1 --directory "$LAB_DIR/upstream" 0 >"$LAB_DIR/mirror.log" 2>&1 &
SERVER=$!
retry 30 grep ' port ' "$LAB_DIR/mirror.log"
URL=http://127.0.0.1:$(grep -oP ' port \K[0-9]+' "$LAB_DIR/mirror.log")
export LAB_DIR OFFICIAL=1 KUBERNETES_MIRROR=$URL GITHUB_MIRROR=$URL K8S_LAB=$LAB_DIR/$OLDER no_proxy=127.0.0.1
unset PROGRAMS

section "bad downloads are refused"
DIGEST=$LAB_DIR/upstream/release/v$OLDER/bin/linux/amd64/kubeadm.sha256
mv "$DIGEST" "$LAB_DIR/digest"
expect_refusal 'cannot download .*/kubeadm.sha256'
echo '<html>' >"$DIGEST"
expect_refusal 'has no SHA-256 for kubeadm'
printf '%064d' 0 >"$DIGEST"
expect_refusal 'digest mismatch for .*/kubeadm'
mv "$LAB_DIR/digest" "$DIGEST"

section "build the lab, and form a cluster"
"$HERE/prepare.sh" $OLDER $NEWER
# lab.sh has its own exit trap.
(form_cluster)
