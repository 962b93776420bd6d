# shellcheck shell=bash
# Sourced by prepare.sh. Builds a mirror of the files that `muster fleet bundle create` downloads, with upstream's paths and checksum formats.

# Creates the directory of a GitHub release, and prints it.
release() { mkdir -p "$1/releases/download/v$2" && echo "$1/releases/download/v$2"; } # PROJECT VERSION
checksum() { (cd "$(dirname "$1")" && sha256sum "$(basename "$1")"); }               # FILE
pack_release() { tar --use-compress-program 'gzip -1' -cf "$@"; }                    # ARCHIVE TAR-ARGUMENT…
debian_version() { dpkg-query --admindir "$LAB/debian/var/lib/dpkg" -Wf '${Version}' "$1" | grep -oE '^[0-9.]+'; } # PACKAGE

publish_containerd() { # ROOT: prints its version
  local version file
  version=$("$1/usr/bin/containerd" --version | awk '{ print $3 }' | grep -oE '[0-9]+\.[0-9]+\.[0-9]+')
  file=$(release containerd/containerd "$version")/containerd-static-$version-linux-amd64.tar.gz
  pack_release "$file" -C "$1/usr" bin/{containerd,containerd-shim-runc-v2,ctr}
  checksum "$file" >"$file.sha256sum"
  echo "$version"
}

build_runtime() {
  local file
  from_debian "$PWD/next" "$NEXT_RELEASE" containerd
  publish_containerd "$LAB/debian" >containerd-older
  publish_containerd next >containerd-newer
  rm -r next
  # shellcheck disable=SC2094 # the argument is a package, not the file
  debian_version runc >runc
  file=$(release opencontainers/runc "$(<runc)")/runc.amd64
  cp "$LAB/debian/usr/sbin/runc" "$file"
  checksum "$file" >"${file%.*}.sha256sum"
  debian_version containernetworking-plugins >cni-plugins
  file=$(release containernetworking/plugins "$(<cni-plugins)")/cni-plugins-linux-amd64-v$(<cni-plugins).tgz
  pack_release "$file" -C "$LAB/debian/usr/lib/cni" ./{bridge,host-local,loopback,portmap}
  checksum "$file" >"$file.sha256"
}

# Also writes `options`, which selects the mirror's versions. Kubernetes 1.34 and later get the newer containerd.
# shellcheck disable=SC2153 # prepare.sh sets VERSION
build_mirror() {
  local name file directory=release/v$VERSION/bin/linux/amd64 containerd=older
  mkdir -p "$directory"
  for name in kubeadm kubelet kubectl; do
    ln "$LAB/$VERSION/bin/$name" "$directory/"
    openssl sha256 -r "$directory/$name" | head -c 64 >"$directory/$name.sha256"
  done
  file=$(release kubernetes-sigs/cri-tools "${VERSION%.*}.0")/crictl-v${VERSION%.*}.0-linux-amd64.tar.gz
  pack_release "$file" --mode 755 -C "$PARTS" crictl
  checksum "$file" >"$file.sha256"
  ln -s ../../runtime/{containerd,opencontainers,containernetworking} .
  dpkg --compare-versions "$VERSION" lt 1.34 || containerd=newer
  printf -- '--%s-version=%s\n' containerd "$(<"$LAB/runtime/containerd-$containerd")" runc "$(<"$LAB/runtime/runc")" \
    cni-plugins "$(<"$LAB/runtime/cni-plugins")" >options
}
