#!/bin/bash
# prepare.sh [--mirror|--compressed|--rpm|--habits] VERSION…: builds what the lab needs for these versions into target/lab. Requires root on Debian (x86_64).
# prepare.sh --tool NAME…: downloads programs that only some tests need.
#
#   debian/           Debian with systemd and containerd
#   tools/            the registry, CoreDNS and two versions of etcd
#   registry/         the storage of the lab's container registry
#   VERSION/bin/      Kubernetes, etcd and containerd binaries
#   VERSION/apt/      an apt repository with kubeadm, kubelet and kubectl
#   VERSION/images/   the images that kubeadm pulls, as archives
#   VERSION/root/     the machine image: Debian with those packages installed and held
#
# --mirror adds what the tests of bundles need:
#
#   plain/            a machine image without Kubernetes, a container runtime, iptables or curl
#   runtime/          containerd in two versions, runc and CNI plugins, in the layout of their GitHub releases
#   VERSION/mirror/   those, crictl and the Kubernetes binaries, in the layout of github.com and dl.k8s.io
#
# --compressed also adds VERSION/compressed/, the storage of a registry whose image layers are compressed with gzip.
#
# --rpm also adds what the tests of dnf and zypper need:
#
#   rpm/              a signing key, and distribution/, an RPM repository with containerd and runc
#   plain-MANAGER/    the plain machine image with dnf4, dnf5 or zypper as its package manager
#   VERSION/rpm/      an RPM repository with the Kubernetes packages
#
# --habits is like --rpm with only dnf4, and adds machine images with the default services of other distributions:
#
#   VERSION/like-ubuntu/   of the first version: systemd-resolved, netplan, unattended-upgrades, needrestart, ufw and chrony
#   like-rhel/             plain-dnf4 with NetworkManager, firewalld and chrony
#
# The tools are:
#
#   grpcurl/          a gRPC client that is independent of Muster
#   helm/             Helm 3 and 4, as 3/helm and 4/helm
#   kubespray/        images for Kubespray's layout: nginx, and etcd under its true version. It needs a prepared version
#   managers/         apt and rpm of Debian 12 and 13, in the root file systems bookworm/ and trixie/
#   seaweedfs/        an S3 server, which s3.sh runs
#
# Kubernetes comes from conda-forge, verified by prepare/conda-forge.sha256, and etcd from Debian.
# Binaries in $PROGRAMS/VERSION/ replace them: all seven of Kubernetes, etcd, etcdutl, or containerd with its shim and ctr.
# A version that is not listed there, or any with OFFICIAL=1, gets the official releases of Kubernetes, etcd, CoreDNS and containerd,
# from $KUBERNETES_MIRROR and $GITHUB_MIRROR. $LAB_DIR replaces target/lab.
# A stage is skipped if it was built from the same recipe.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) TOP=$(cd "$HERE/../.." && pwd)
LAB=${LAB_DIR:-$TOP/target/lab}
mkdir -p "$LAB"
LAB=$(realpath "$LAB") PARTS=$HERE/prepare PATH=$PATH:/usr/sbin:/sbin
# shellcheck source=tests/common.sh
. "$TOP/tests/common.sh"
# shellcheck source=tests/lab/prepare/debian.sh
. "$PARTS/debian.sh"
# shellcheck source=tests/lab/prepare/conda-forge.sh
. "$PARTS/conda-forge.sh"
# shellcheck source=tests/lab/prepare/official.sh
. "$PARTS/official.sh"
# shellcheck source=tests/lab/prepare/mirror.sh
. "$PARTS/mirror.sh"
# shellcheck source=tests/lab/prepare/rpm.sh
. "$PARTS/rpm.sh"
# shellcheck source=tests/lab/prepare/habits.sh
. "$PARTS/habits.sh"

HOST_PACKAGES=(binutils ca-certificates cpio curl debian-archive-keyring dnsmasq-base dpkg-dev e2fsprogs gpg gpg-agent iproute2 iptables jq
  mmdebstrap openssl procps python3 python3-yaml reprepro skopeo)
MACHINE_PACKAGES=systemd,systemd-sysv,dbus,procps,iproute2,iptables,conntrack,ethtool,socat,curl,ca-certificates,openssl,sudo
MACHINE_PACKAGES+=,containerd,runc,containernetworking-plugins,etcd-client,busybox-static,openssh-server,keepalived
CONTAINERD_PROGRAMS=(containerd containerd-shim-runc-v2 ctr)

# Runs a command, and shows its output only if it fails.
logged() { # ERROR COMMAND…
  local log status
  log=$(mktemp)
  # Bash ignores errexit in a command that is followed by ||.
  set +e
  (set -e; "${@:2}") >"$log" 2>&1
  status=$?
  set -e
  [ "$status" = 0 ] || tail -n 20 "$log" >&2
  rm "$log"
  [ "$status" = 0 ] || die "$1"
}

# Runs FUNCTION in an empty directory, which then replaces target/lab/NAME.
stage() { # NAME FUNCTION INPUT…
  local directory=$LAB/$1 recipe start=$SECONDS
  recipe=$({ declare -f "$2"; echo "${@:3}"; } | sha256sum)
  [ "$(cat "$directory.recipe" 2>/dev/null)" != "$recipe" ] || return 0
  rm -rf "$directory.new" "$directory.recipe"
  mkdir -p "$directory.new"
  cd "$directory.new"
  logged "cannot build $directory" "$2"
  cd "$LAB"
  rm -rf "$directory"
  mv "$directory.new" "$directory"
  echo "$recipe" >"$directory.recipe"
  echo "built target/lab/$1 in $((SECONDS - start)) s" >&2
}
digest() { (cd "$PARTS" && find "$@" -type f -print0 | sort -z | xargs -0 sha256sum | sha256sum); } # PATH…
built() { (cd "$LAB" && stat -c %Y "${@/%/.recipe}"); }                                              # STAGE…

build_debian() {
  mmdebstrap --mode=root --variant=apt --keyring="$KEYRING" --include="$MACHINE_PACKAGES" --dpkgopt=force-unsafe-io \
    --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/man/*' "$RELEASE" . "deb $(host_mirror) $RELEASE main"
  rm -f etc/dpkg/dpkg.cfg.d/99mmdebstrap
}

build_tools() {
  from_debian "$PWD/stable" "$RELEASE" docker-registry etcd-server
  # Kubernetes 1.34 requires etcd 3.5.26 or later before an upgrade.
  from_debian "$PWD/next" "$NEXT_RELEASE" etcd-server
  from_conda_forge "$PWD/conda" coredns=1.8.4 etcd=3.4.16
  mv stable/usr/bin/{docker-registry,etcd,etcdutl} .
  mv next/usr/bin/etcd etcd-newer
  mv "$(find conda -path '*/bin/etcd' -type f)" etcd-older
  mv "$(find conda -path '*/bin/coredns' -type f)" coredns
  rm -r stable next conda
}

build_grpcurl() {
  from_conda_forge "$PWD/conda" grpcurl=1.9.3
  mv "$(find conda -path '*/bin/grpcurl' -type f)" grpcurl
  rm -r conda
}

build_helm() {
  local version
  for version in 3.19.0 4.2.0; do
    from_conda_forge "$PWD/conda" kubernetes-helm="$version"
    install -D "$(find conda -path '*/bin/helm' -type f)" "${version%%.*}/helm"
    rm -r conda
  done
}

build_managers() {
  local release
  for release in bookworm trixie; do
    mmdebstrap --mode=root --variant=apt --keyring="$KEYRING" --include=gpg,gpg-agent,rpm --dpkgopt=force-unsafe-io \
      --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/man/*' $release $release "deb $(host_mirror) $release main"
  done
}

build_kubespray() {
  local etcd
  # kubeadm's tags name other versions than Debian's, which the etcd services run.
  for etcd in "$LAB"/tools/etcd{,-newer}; do
    "$PARTS/images/pack.py" "${etcd##*/}.tar" "registry.k8s.io/etcd:$("$etcd" --version | sed -n 's/^etcd Version: //p')-0" \
      "/usr/local/bin/etcd=$PARTS/images/etcd" "/usr/local/bin/etcd-of-debian=$etcd" "/usr/local/bin/etcdutl=$LAB/tools/etcdutl" \
      "/bin/sh=$LAB/debian/usr/bin/busybox"
  done
  LAB=$LAB unshare --net --pid --fork --kill-child bash -euc "$(declare -f push_images); push_images"
  # An image gets its shared libraries from the host, so nginx comes from the host's release.
  from_debian "$PWD/tree" "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" libnginx-mod-stream nginx
  "$PARTS/images/pack.py" nginx.tar docker.io/library/nginx:1.28.2-alpine "/start=$PARTS/nginx" /usr/sbin/nginx=tree/usr/sbin/nginx \
    /usr/lib/nginx/ngx_stream_module.so=tree/usr/lib/nginx/modules/ngx_stream_module.so "/bin/sh=$LAB/debian/usr/bin/busybox"
  rm -r tree
}

build_seaweedfs() {
  from_conda_forge "$PWD/conda" seaweedfs=4.18
  mv "$(find conda -path '*/bin/weed' -type f)" weed
  rm -r conda
}

build_binaries() {
  local source=${PROGRAMS:-$PWD/conda} name
  [ -n "${PROGRAMS:-}" ] || from_conda_forge "$source" kubernetes-{server,node,client}="$VERSION"
  for name in kubeadm kubelet kubectl kube-{apiserver,controller-manager,scheduler,proxy}; do
    install "$(find -L "$source" -path "*/$name" -type f | grep . || die "$source has no $name")" "$name"
  done
  rm -rf conda
  ln "$LAB"/tools/{etcd,etcdutl} "$LAB"/debian/usr/bin/{etcdctl,containerd,ctr} .
}

# Prints the name, size and modification time of each binary in $PROVIDED/VERSION.
list_provided() {
  local name
  [ -n "$PROVIDED" ] || return 0
  for name in kubeadm kubelet kubectl kube-{apiserver,controller-manager,scheduler,proxy} etcd etcdutl "${CONTAINERD_PROGRAMS[@]}"; do
    [ ! -e "$PROVIDED/$VERSION/$name" ] || stat -L -c "$name %s %y" "$PROVIDED/$VERSION/$name"
  done
}
was_provided() { grep -qs "^$1 " "$LAB/$VERSION/bin/provided"; } # NAME

build_provided_binaries() {
  local name
  list_provided >provided
  if grep -q ^kube provided; then PROGRAMS=$PROVIDED/$VERSION build_binaries; else build_binaries; fi
  for name in etcd etcdutl "${CONTAINERD_PROGRAMS[@]}"; do
    # Unlike cp, install does not write through the hard link into tools/.
    [ ! -e "$PROVIDED/$VERSION/$name" ] || install "$PROVIDED/$VERSION/$name" "$name"
  done
}

stage_binaries() {
  local provided
  provided=$(list_provided)
  if is_official; then
    stage "$VERSION/bin" build_official_binaries "$(default_containerd)" "$(declare -f download from_github official_etcd etcd_before)"
  elif [ -n "$provided" ]; then
    stage "$VERSION/bin" build_provided_binaries "$(built debian tools)" "$provided" "$(declare -f build_binaries)"
  elif was_provided kubeadm && ! grep -qF "kubernetes-server-$VERSION-" "$PARTS/conda-forge.sha256"; then
    # No download can replace these binaries, so they stay.
    [ -e "$LAB/$VERSION/bin.recipe" ] || die "the last build of $VERSION failed; set PROGRAMS to repeat it"
  else
    stage "$VERSION/bin" build_binaries "$(built debian tools)"
  fi
}

# The packages have the names and paths of the upstream ones.
build_apt() {
  local name
  for name in kubeadm kubelet kubectl; do
    install -D "$LAB/$VERSION/bin/$name" "tree/usr/bin/$name"
    [ ! -d "$PARTS/packages/$name" ] || cp -r "$PARTS/packages/$name/." tree/
    mkdir -p tree/DEBIAN
    chmod -R go=rX tree
    printf 'Package: %s\nVersion: %s-1.1\nArchitecture: amd64\nMaintainer: Muster lab\nDescription: %s\n' "$name" "$VERSION" "$name" >tree/DEBIAN/control
    dpkg-deb -Znone --root-owner-group --build tree .
    rm -r tree
  done
  dpkg-scanpackages . >Packages
}

build_images() {
  local bin=$LAB/$VERSION/bin shell=/bin/sh=$LAB/debian/usr/bin/busybox image name etcd iptables=()
  pack() { "$PARTS/images/pack.py" "$@"; }
  for name in ip{,6}tables{,-save,-restore}; do iptables+=("/usr/bin/$name=/usr/sbin/xtables-nft-multi"); done
  for name in /usr/lib/x86_64-linux-gnu/xtables/*.so; do iptables+=("$name=$name"); done
  "$bin/kubeadm" config images list --kubernetes-version "v$VERSION" >names
  while read -r image; do
    name=${image##*/}; name=${name%%:*}
    case $name in
    pause) set -- "/pause=$PARTS/images/pause" "$shell" ;;
    coredns) set -- "/start=$PARTS/images/coredns" "/coredns=$LAB/tools/coredns" "$shell" ;;
    kube-proxy) set -- "/usr/local/bin/$name=$PARTS/images/$name" "/$name=$bin/$name" "$shell" "${iptables[@]}" ;;
    etcd)
      etcd=$LAB/tools/etcd
      if [[ $image == *:3.6* ]]; then # No registry has etcd 3.6. Upgrades to it pass through 3.5.26.
        etcd=$LAB/tools/etcd-newer
        pack etcd-between.tar "${image%:*}:3.5.26-0" "/usr/local/bin/etcd=$etcd" "/usr/local/bin/etcdutl=$bin/etcdutl"
      fi
      set -- "/usr/local/bin/etcd=$PARTS/images/etcd" "/usr/local/bin/etcd-of-debian=$etcd" "/usr/local/bin/etcdutl=$bin/etcdutl" "$shell"
      ;;
    *) set -- "/usr/local/bin/$name=$bin/$name" ;;
    esac
    pack "$name.tar" "$image" "$@"
  done <names
  pack tools.tar "$(sed -n '1s|/.*||p' names)/lab/tools:1" "$shell" /usr/bin/curl=/usr/bin/curl /usr/bin/jq=/usr/bin/jq
  export LAB
  unshare --net --pid --fork --kill-child bash -euc "$(declare -f push_images); push_images"
}

# A provided etcd understands kubeadm's flags, so its image has no wrapper.
build_images_with_provided_etcd() {
  build_images
  "$PARTS/images/pack.py" etcd.tar "$(grep /etcd: names)" "/usr/local/bin/etcd=$LAB/$VERSION/bin/etcd" "/usr/local/bin/etcdutl=$LAB/$VERSION/bin/etcdutl"
  unshare --net --pid --fork --kill-child bash -euc "$(declare -f push_images); push_images"
}

build_compressed() {
  local storage=$PWD
  cd "$LAB/$VERSION/images"
  LAB=$LAB unshare --net --pid --fork --kill-child bash -euc "$(declare -f push_images); push_images '$storage' --dest-compress-format=gzip"
}

push_images() { # [STORAGE SKOPEO-OPTION]
  local archive name
  ip link set lo up
  echo "{ version: 0.1, http: { addr: '127.0.0.1:80' }, storage: { filesystem: { rootdirectory: '${1:-$LAB/registry}' } } }" |
    "$LAB/tools/docker-registry" serve /dev/stdin &>/dev/null &
  curl --silent --noproxy '*' --retry 60 --retry-delay 1 --retry-connrefused http://127.0.0.1/v2/
  for archive in *.tar; do
    name=$(tar -xOf "$archive" manifest.json | jq -r '.[0].RepoTags[0]')
    # By default, layers stay uncompressed, which saves CPU time on every pull.
    NO_PROXY=127.0.0.1 skopeo --insecure-policy copy --quiet "${2:---preserve-digests}" --dest-tls-verify=false \
      "docker-archive:$archive" "docker://127.0.0.1/${name#*/}"
  done
}

# The lab's DNS and this certificate let its registry answer under kubeadm's default name, so machines need no mirror.
build_tls() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=lab -days 3650 \
    -addext "subjectAltName=DNS:$REGISTRY" -keyout registry.key -out registry.crt
}

build_root() {
  cp -al "$LAB/debian/." .
  # Hard links are safe only in /usr, where dpkg replaces files instead of editing them.
  rm -r etc var
  cp -a "$LAB"/debian/{etc,var} .
  cp -r "$PARTS/root/." .
  # As upstream's package kubernetes-cni does.
  mkdir -p opt/cni/bin
  ln usr/lib/cni/{bridge,host-local,loopback,portmap} opt/cni/bin/
  cat "$LAB/tls/registry.crt" >>etc/ssl/certs/ca-certificates.crt
  sed -i "s|SANDBOX_IMAGE|$(grep /pause: "$LAB/$VERSION/images/names")|" etc/containerd/config.toml
  dpkg --root=. --log=/dev/null --force-unsafe-io --install "$LAB/$VERSION"/apt/*.deb
  printf '%s hold\n' kubeadm kubelet kubectl | dpkg --root=. --set-selections
  case $VERSION in 1.2?.* | 1.30.*) install "$PARTS/crictl" usr/bin/crictl ;; esac
  chroot . systemctl enable kubelet systemd-networkd
  chroot . systemctl disable ssh
  chroot . systemctl mask {apt-daily,apt-daily-upgrade,fstrim}.timer systemd-{binfmt,modules-load,pstore}.service \
    {console-getty,getty-static,getty@tty1}.service {tmp,sys-kernel-config,sys-kernel-debug,sys-kernel-tracing}.mount
  rm -f etc/apt/sources.list.d/* etc/apt/apt.conf.d/*proxy* etc/hostname etc/resolv.conf var/lib/dbus/machine-id
  echo "deb [trusted=yes] http://192.0.2.1/$VERSION/apt /" >etc/apt/sources.list
  echo 'nameserver 192.0.2.1' >etc/resolv.conf
  printf '127.0.0.1 localhost\n::1 localhost\n' >etc/hosts
}

build_root_with_provided_containerd() {
  local name
  build_root
  for name in "${CONTAINERD_PROGRAMS[@]}"; do
    was_provided "$name" || die "PROGRAMS has containerd for $VERSION, but no $name"
    install "$LAB/$VERSION/bin/$name" usr/bin/
  done
}

# Derives from a version's machine image, because the settings of the lab's machines are the same.
build_plain() {
  cp -al "$LAB/$VERSION/root/." .
  rm -r etc var
  cp -a "$LAB/$VERSION"/root/{etc,var} .
  chroot . systemctl disable kubelet containerd
  chroot . dpkg --purge --force-hold kubeadm kubelet kubectl containerd runc containernetworking-plugins iptables conntrack ethtool socat curl
  rm -rf opt/cni etc/{containerd,cni,kubernetes} etc/sysctl.d/kubernetes.conf usr/bin/crictl
  : >etc/apt/sources.list
}

MIRROR='' COMPRESSED='' RPM='' HABITS='' TOOL='' MANAGERS=(dnf4 dnf5 zypper)
case ${1:-} in
--mirror) MIRROR=yes; shift ;;
--compressed) MIRROR=yes COMPRESSED=yes; shift ;;
--rpm) MIRROR=yes RPM=yes HOST_PACKAGES+=(createrepo-c rpm); shift ;;
--habits) MIRROR=yes RPM=yes HABITS=yes MANAGERS=(dnf4) HOST_PACKAGES+=(createrepo-c rpm); shift ;;
--tool) TOOL=yes; shift ;;
esac
[ $# -gt 0 ] || usage
[ "$(id -u)" = 0 ] || die "the lab requires root: sudo $0 $*"
{ [ "$(uname -m)" = x86_64 ] && [ -e /etc/debian_version ]; } || die "the lab requires Debian on x86_64"
[ -z "${PROGRAMS:-}" ] || [ -d "$PROGRAMS" ] || die "PROGRAMS is not a directory: $PROGRAMS"
PROVIDED=${PROGRAMS:+$(realpath "$PROGRAMS")}
# build_binaries takes Kubernetes from $PROGRAMS, which must be set only for a version that has it there.
unset PROGRAMS
umask 022
exec 9>"$LAB/lock"
flock 9
command -v micromamba >/dev/null || HOST_PACKAGES+=(python3-venv)
install_packages "${HOST_PACKAGES[@]}"
if [ -n "$TOOL" ]; then
  for name; do is_among "$name" grpcurl helm kubespray managers seaweedfs || usage; stage "$name" "build_$name"; done
  exit
fi
stage debian build_debian "$RELEASE" "$MACHINE_PACKAGES"
stage tools build_tools "$RELEASE" "$NEXT_RELEASE"
for VERSION in "${@#v}"; do
  stage_binaries
  stage "$VERSION/apt" build_apt "$(built "$VERSION/bin")" "$(digest packages)"
  if is_official; then
    stage "$VERSION/images" build_official_images "$(built debian tools "$VERSION/bin")" "$(digest images)" "$(declare -f build_images)"
  elif was_provided etcd; then
    stage "$VERSION/images" build_images_with_provided_etcd "$(built "$VERSION/bin")" "$(digest images)" "$(declare -f build_images)"
  else
    stage "$VERSION/images" build_images "$(built "$VERSION/bin")" "$(digest images)"
  fi
  REGISTRY=$(sed -n '1s|/.*||p' "$LAB/$VERSION/images/names")
  stage tls build_tls "$REGISTRY"
  if is_official; then
    stage "$VERSION/root" build_official_root "$(built debian tls "$VERSION/apt")" "$(digest root crictl)" "$(declare -f build_root)"
  elif was_provided containerd; then
    stage "$VERSION/root" build_root_with_provided_containerd "$(built tls "$VERSION/apt")" "$(digest root crictl)" "$(declare -f build_root)"
  else
    stage "$VERSION/root" build_root "$(built tls "$VERSION/apt")" "$(digest root crictl)"
  fi
  [ -n "$MIRROR" ] || continue
  stage plain build_plain "$(built debian tls)" "$(digest root)" "$(declare -f build_root)"
  stage runtime build_runtime "$(built debian)" "$NEXT_RELEASE" "$(digest mirror.sh)"
  stage "$VERSION/mirror" build_mirror "$(built runtime "$VERSION/bin")" "$(digest crictl)"
  [ -z "$COMPRESSED" ] || stage "$VERSION/compressed" build_compressed "$(built "$VERSION/images")"
  [ -n "$RPM" ] || continue
  stage rpm build_rpm "$(built debian)" "$(declare -f rpm_package rpm_publish)"
  stage "$VERSION/rpm" build_kubernetes_rpms "$(built rpm "$VERSION/apt")" "$(digest crictl)"
  for MANAGER in "${MANAGERS[@]}"; do stage "plain-$MANAGER" build_rpm_machine "$(built plain rpm)" "$NEXT_RELEASE"; done
done
if [ -n "$HABITS" ]; then
  VERSION=${1#v}
  stage "$VERSION/like-ubuntu" build_like_ubuntu "$(built "$VERSION/root")" "$(digest habits/ubuntu)" "$(declare -f derive_machine)"
  stage like-rhel build_like_rhel "$(built plain-dnf4)" "$(digest habits/rhel)" "$(declare -f derive_machine)"
fi
