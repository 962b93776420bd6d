# shellcheck shell=bash
# shellcheck disable=SC2153 # prepare.sh sets VERSION
# Sourced by prepare.sh. Builds a version from the projects' own releases, and verifies each download before anything is run.

KUBERNETES_MIRROR=${KUBERNETES_MIRROR:-https://dl.k8s.io} GITHUB_MIRROR=${GITHUB_MIRROR:-https://github.com}

# Checks whether VERSION is built from official releases. One whose binaries were provided keeps them.
is_official() {
  [ -z "$(list_provided)" ] && ! was_provided kubeadm &&
    { [ -n "${OFFICIAL:-}" ] || ! grep -qF "kubernetes-server-$VERSION-" "$PARTS/conda-forge.sha256"; }
}

# Prints the version of containerd that a bundle has by default.
default_containerd() { grep -oP 'CONTAINERD_VERSION: &str = "\K[^"]+' "$TOP/server/cli/src/bundle/create/releases.rs"; }
# Prints the etcd release that an upgrade to this one passes through, if there is one.
etcd_before() { # ETCD-VERSION
  local series=${1%.*}
  sed -n "s/.*installs: Series(${series/./, }), upgrades_from: Some(\"\(.*\)\").*/\1/p" "$TOP/proto/model/src/release/versions/table.rs"
}

# Downloads a file into the current directory. Its checksum file holds either only a digest, or the output of sha256sum.
download() { # URL CHECKSUM-URL
  local name=${1##*/} expected actual curl=(curl --fail --silent --show-error --location --retry 3)
  expected=$("${curl[@]}" "$2" | awk -v name="$name" 'NF == 1 || $2 == name || $2 == "*" name { print $1 }') || die "cannot download $2"
  [[ $expected =~ ^[0-9a-f]{64}$ ]] || die "$2 has no SHA-256 for $name"
  "${curl[@]}" --output "$name" "$1" || die "cannot download $1"
  actual=$(openssl sha256 -r "$name" | cut -d' ' -f1)
  [ "$actual" = "$expected" ] || die "digest mismatch for $1: got $actual, expected $expected"
}

# Unpacks an archive of a GitHub release into the current directory.
from_github() { # PROJECT VERSION ARCHIVE CHECKSUM-FILE TAR-ARGUMENT…
  local release=$GITHUB_MIRROR/$1/releases/download/v$2
  download "$release/$3" "$release/$4"
  tar --no-same-owner -xf "$3" "${@:5}"
  rm "$3"
}
official_etcd() { # VERSION BINARY…
  local name=etcd-v$1-linux-amd64 binaries=("${@:2}")
  from_github etcd-io/etcd "$1" "$name.tar.gz" SHA256SUMS --strip-components 1 "${binaries[@]/#/$name/}"
}

# etcd and CoreDNS have the versions that kubeadm asks for.
build_official_binaries() {
  local name url images etcd between coredns archive
  for name in kubeadm kubelet kubectl kube-{apiserver,controller-manager,scheduler,proxy}; do
    url=$KUBERNETES_MIRROR/release/v$VERSION/bin/linux/amd64/$name
    download "$url" "$url.sha256"
    chmod 755 "$name"
  done
  images=$(./kubeadm config images list --kubernetes-version "v$VERSION")
  etcd=$(grep -oP '/etcd:\K[0-9.]+' <<<"$images")
  between=$(etcd_before "$etcd")
  if [ -n "$between" ]; then
    official_etcd "$between" etcd
    mv etcd etcd-between
  fi
  official_etcd "$etcd" etcd etcdctl etcdutl
  coredns=$(grep -oP '/coredns:v?\K[0-9.]+' <<<"$images")
  archive=coredns_${coredns}_linux_amd64.tgz
  from_github coredns/coredns "$coredns" "$archive" "$archive.sha256" coredns
  archive=containerd-static-$(default_containerd)-linux-amd64.tar.gz
  from_github containerd/containerd "$(default_containerd)" "$archive" "$archive.sha256sum" --strip-components 1 bin/{containerd,containerd-shim-runc-v2,ctr}
}

build_official_images() {
  local bin=$LAB/$VERSION/bin pack=$PARTS/images/pack.py etcd between
  build_images
  etcd=$(grep /etcd: names)
  between=$(etcd_before "${etcd##*:}")
  "$pack" etcd.tar "$etcd" "/usr/local/bin/etcd=$bin/etcd" "/usr/local/bin/etcdutl=$bin/etcdutl"
  [ -z "$between" ] || "$pack" etcd-between.tar "${etcd%:*}:$between-0" "/usr/local/bin/etcd=$bin/etcd-between" "/usr/local/bin/etcdutl=$bin/etcdutl"
  "$pack" coredns.tar "$(grep /coredns: names)" "/start=$PARTS/images/coredns" "/coredns=$bin/coredns" "/bin/sh=$LAB/debian/usr/bin/busybox"
  unshare --net --pid --fork --kill-child bash -euc "$(declare -f push_images); push_images"
}

build_official_root() {
  build_root
  # Unlike cp, install does not write through the hard links into debian/.
  install "$LAB/$VERSION"/bin/{containerd,containerd-shim-runc-v2,ctr} usr/bin/
}
