# shellcheck shell=bash
# Sourced by tests that need a bundle, with or without lab.sh. Requires root, and Muster's binaries in $BIN.

# Runs `muster fleet bundle create` in a network namespace that has only the lab's mirror and registry.
#
#   CACHE    a cache directory to keep. By default a temporary one is used
#   MIRROR   a directory to serve instead of target/lab/VERSION/mirror
#   IMAGES   the registry's storage, instead of target/lab/registry
create_bundle() ( # VERSION FILE [ARGUMENT…]
  local here lab options cache=${CACHE:-$2.cache}
  here=$(dirname "${BASH_SOURCE[0]}")
  "$here/prepare.sh" --mirror "$1" || exit
  lab=$(realpath "$here/../../target/lab")
  mapfile -t options <"$lab/$1/mirror/options"
  # The baseline of a benchmark may lack this option.
  [[ $("$BIN/muster" fleet bundle create --help) != *--allow-http* ]] || options+=(--allow-http)
  [ -n "${CACHE:-}" ] || trap 'rm -rf "$cache"' EXIT
  # shellcheck disable=SC2016 # for the inner shell
  no_proxy='*' NO_PROXY='*' unshare --net --pid --fork --kill-child bash -euc '
    ip link set lo up
    "$0/debian/usr/bin/busybox" httpd -p 127.0.0.1:80 -h "$1"
    echo "{ version: 0.1, http: { addr: \"127.0.0.1:5000\" },
      storage: { filesystem: { rootdirectory: \"$2\" }, maintenance: { readonly: { enabled: true }, uploadpurging: { enabled: false } } } }" |
      "$0/tools/docker-registry" serve /dev/stdin &>/dev/null &
    curl --silent --output /dev/null --retry 60 --retry-delay 1 --retry-connrefused http://127.0.0.1:5000/v2/
    "${@:3}"' "$lab" "${MIRROR:-$lab/$1/mirror}" "${IMAGES:-$lab/registry}" \
    "$BIN/muster" fleet bundle create "v$1" --file "$2" --cache-dir "$cache" "${options[@]}" \
    --kubernetes-mirror http://127.0.0.1 --github-mirror http://127.0.0.1 --registry-mirror http://127.0.0.1:5000 "${@:3}"
)

# Builds the distribution's repository, and one of Kubernetes with upstream's dependencies. Needs lab.sh.
# shellcheck disable=SC2153 # HERE is set by lab.sh
build_repositories() ( # VERSION [DEBIAN-PACKAGE…]
  local lab=$K8S_LAB/.. tree=$WORK/tree
  # shellcheck source=tests/lab/prepare/debian.sh
  . "$HERE/prepare/debian.sh"
  package() { # NAME
    mkdir -p "$tree/DEBIAN"
    [ -e "$tree/DEBIAN/control" ] ||
      printf 'Package: %s\nVersion: 1.0.0-1.1\nArchitecture: amd64\nMaintainer: Muster lab\nDescription: %s\n' "$1" "$1" >"$tree/DEBIAN/control"
    chmod -R go=rX "$tree"
    dpkg-deb -Znone --root-owner-group --build "$tree" .
    rm -r "$tree"
  }
  download_from_debian "$WORK/repository/debian" "$RELEASE" containerd runc iptables lib{xtables12,ip4tc2,ip6tc2} curl libcurl4t64 "${@:2}"
  cd "$WORK/repository/debian" || exit
  dpkg-scanpackages . >Packages
  mkdir "$WORK/kubernetes"
  cd "$WORK/kubernetes" || exit
  cp "$lab/$1"/apt/kube{adm,ctl}_*.deb .
  dpkg-deb --raw-extract "$lab/$1"/apt/kubelet_*.deb "$tree"
  echo 'Depends: iptables, kubernetes-cni' >>"$tree/DEBIAN/control"
  package kubelet
  install -D -t "$tree/opt/cni/bin" "$lab"/debian/usr/lib/cni/{bridge,host-local,loopback,portmap}
  package kubernetes-cni
  install -D -t "$tree/usr/bin" "$HERE/prepare/crictl"
  package cri-tools
  dpkg-scanpackages . >Packages
)
