#!/bin/bash
# prepare.sh NEED…: installs the prerequisites of shards: Debian packages on the host, and everything else below target/. Requires root.
#
#   VERSION        the lab for this Kubernetes version, such as 1.34.3
#   lab-tools      what some labs run on the host
#   tools          the programs that the ignored Rust tests run
#   bmc            sushy-tools, which emulates Redfish BMCs
#   browser        Chromium and axe-core
#   oidc           oidc-provider, an OpenID Connect provider
#   minisign       the tool that signs releases of the agent
#   next-version   this tree with tests/next-version.patch, built as version 99.0.0 in target/next-version
#   fuzz           a C++ compiler for libFuzzer
#   qemu           QEMU, and the tools that build its images
#   boot-files     a Debian image, and the boot files with a release build of the agent
#   packages       the release packages, in target/packages-under-test
#   release-tools  the Debian packages that build and check a release
#   release        a whole release, signed with throwaway keys, in target/release-under-test
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) PATH=$PATH:/usr/sbin:/sbin
# shellcheck source=tests/common.sh
. "$HERE/common.sh"
NEEDS=(lab-tools tools bmc browser oidc minisign next-version fuzz qemu boot-files packages release-tools release)

prepare_lab-tools() { install_packages age gpg gpg-agent nftables openssh-client python3-cryptography python3-venv swtpm; }

prepare_bmc() {
  install_packages openssl python3-venv
  [ ! -e target/sushy/bin/sushy-emulator ] || return 0
  python3 -m venv target/sushy
  target/sushy/bin/pip install --quiet --only-binary :all: sushy-tools==2.2.0
}

prepare_tools() {
  install_packages age curl dnsmasq-base e2fsprogs fdisk iproute2 jq mtools nftables openssl procps python3-venv swtpm zstd
  tests/lab/prepare.sh --tool grpcurl helm managers seaweedfs
  if [ ! -e target/python/bin/check-jsonschema ]; then
    python3 -m venv target/python
    target/python/bin/pip install --quiet --only-binary :all: check-jsonschema==0.40.0 grpcio-tools==1.86.1
  fi
  # Unpacked, because installing the package would start a service.
  if [ ! -e target/prometheus/usr/bin/promtool ] && ! command -v promtool >/dev/null; then
    mkdir -p target/prometheus
    (cd target/prometheus && apt-get -qq update && apt-get download prometheus && dpkg-deb -x prometheus_*.deb .)
  fi
}

require_node() {
  node --eval 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' 2>/dev/null || die "these tests need Node.js 26 or later, with npm"
}

prepare_browser() {
  install_packages chromium chromium-driver
  [ ! -e target/browser/package/axe.min.js ] || return 0
  require_node
  mkdir -p target/browser
  (cd target/browser && npm pack --silent axe-core@4.14.2 && tar xzf axe-core-*.tgz)
}

prepare_oidc() {
  require_node
  [ -e target/oidc/node_modules/oidc-provider ] || npm install --silent --ignore-scripts --prefix target/oidc oidc-provider@9.17.0
}

prepare_minisign() { install_packages binutils minisign; }

# The other version number keeps this build's crates apart from those of the work tree, while the dependencies are shared.
prepare_next-version() {
  local target=${CARGO_TARGET_DIR:-$PWD/target} source=target/next-version/source
  install_packages git patch
  rm -rf "$source"
  mkdir -p "$source"
  git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -xC "$source"
  patch --quiet -d "$source" -p1 <tests/next-version.patch
  sed -i 's/^version = .*/version = "99.0.0"/' "$source/Cargo.toml"
  # Another name, so that the build does not replace the binary under test.
  sed -i 's/^name = "muster"$/name = "muster-next"/' "$source/server/Cargo.toml"
  (cd "$source" && CARGO_INCREMENTAL=0 cargo build --workspace --bin muster-next --target-dir "$target")
  mv "$target/debug/muster-next" target/next-version/muster
}

prepare_fuzz() { install_packages g++; }

prepare_qemu() {
  install_packages binutils busybox-static cpio debootstrap dnsmasq-base dosfstools e2fsprogs fdisk iproute2 ipxe ipxe-qemu kmod mmdebstrap mtools \
    nftables openssh-client ovmf qemu-system-x86 swtpm zstd
}

# The tests prefer these boot files to their own agent, so they must never be stale.
prepare_boot-files() { RELEASE=yes tests/network-boot/prepare.sh; }

prepare_packages() {
  install_packages cpio git jq rpm
  rm -rf target/packages-under-test
  deploy/package.sh --out target/packages-under-test
}

prepare_release-tools() {
  dpkg --add-architecture arm64
  install_packages binutils cpio createrepo-c dosfstools e2fsprogs fdisk gcc-aarch64-linux-gnu git gpg gpg-agent iproute2 jq libc6-dev:arm64 \
    minisign mmdebstrap mtools qemu-user reprepro rpm skopeo zstd
}

prepare_release() (
  local name keys=$PWD/target/throwaway-keys
  prepare_release-tools
  [ -d "$(rustc --print target-libdir --target aarch64-unknown-linux-gnu)" ] || rustup target add aarch64-unknown-linux-gnu
  # These keys are kept, because new ones would rebuild the agents. There are two, as during a rotation.
  mkdir -p "$keys"
  for name in current next; do [ -e "$keys/$name.key" ] || minisign -GW -p "$keys/$name.pub" -s "$keys/$name.key" >/dev/null; done
  rm -rf target/release-{unsigned,under-test}
  MUSTER_RELEASE_KEYS=$(tail -qn 1 "$keys"/*.pub | xargs) deploy/package.sh --release --out target/release-unsigned
  use_throwaway_openpgp_key
  MUSTER_MINISIGN_KEY=$keys/current.key deploy/sign.sh target/release-unsigned target/release-under-test
  rm -r target/release-unsigned
)

command -v apt-get >/dev/null || die "this needs Debian: apt-get is missing"
cd "$HERE/.."
mkdir -p target
for need; do
  case $need in
  [0-9]*) tests/lab/prepare.sh "$need" ;;
  *) is_among "$need" "${NEEDS[@]}" || usage; "prepare_$need" ;;
  esac
done
