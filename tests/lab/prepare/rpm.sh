# shellcheck shell=bash
# Sourced by prepare.sh, and by tests that build RPM repositories of their own. Needs LAB, the path of target/lab.
#
# No registry has an RPM distribution, so the machines are Debian with Debian's builds of rpm, dnf and zypper.

# Packs the files in a directory, which it deletes, as version VERSION-1.1 of a package.
rpm_package() ( # REPOSITORY DIRECTORY NAME VERSION [SPEC-HEADER…]
  local scratch; scratch=$(mktemp -d)
  mkdir -p "$1" "$2"
  {
    printf 'Name: %s\nVersion: %s\nRelease: 1.1\nSummary: Muster lab\nLicense: Apache-2.0\nAutoReqProv: no\n' "$3" "$4"
    printf '%s\n' "${@:5}" %description 'Muster lab' %install "cp -a $(realpath "$2")/. %{buildroot}" %files
    find "$2" -type f -printf '/%P\n'
  } >"$scratch/spec"
  rpmbuild --quiet -bb -D "_topdir $scratch" -D "_dbpath $scratch/db" -D "_rpmdir $(realpath "$1")" -D '_binary_payload w0.gzdio' \
    -D '__os_install_post %{nil}' -D '_build_id_links none' "$scratch/spec"
  rm -r "$scratch" "$2"
)

# Signs the packages of a repository with the key that the machines trust, and writes its metadata.
rpm_publish() ( # REPOSITORY [DIRECTORY-OF-THE-KEY]
  local keys=${2:-$LAB/rpm}
  GNUPGHOME=$(mktemp -d)
  export GNUPGHOME
  trap 'gpgconf --kill all; rm -rf "$GNUPGHOME"' EXIT
  gpg --quiet --batch --import "$keys/secret.asc"
  rpmsign -D '_gpg_name lab' -D '__gpg /usr/bin/gpg' --addsign "$1"/*/*.rpm >/dev/null
  createrepo_c --quiet "$1"
  gpg --yes --armor --detach-sign "$1/repodata/repomd.xml"
  cp "$keys/key.asc" "$1/repodata/repomd.xml.key"
) 8>&- 9>&-

# Builds the signing key, and the repository that stands for the distribution's.
build_rpm() {
  local home; home=$(mktemp -d)
  gpg --homedir "$home" --quiet --batch --passphrase '' --quick-generate-key lab rsa2048 sign never 9>&-
  gpg --homedir "$home" --armor --export >key.asc
  gpg --homedir "$home" --armor --export-secret-keys >secret.asc
  gpgconf --homedir "$home" --kill all
  rm -rf "$home"
  install -D -t tree/usr/bin "$LAB"/debian/usr/bin/{containerd,containerd-shim-runc-v2,ctr}
  install -D -m 644 -t tree/usr/lib/systemd/system "$LAB/debian/usr/lib/systemd/system/containerd.service"
  rpm_package distribution tree containerd "$(debian_version containerd)" 'Requires: runc'
  install -D -t tree/usr/bin "$LAB/debian/usr/sbin/runc"
  rpm_package distribution tree runc "$(debian_version runc)"
  # It is empty, so the machines have no iptables.
  rpm_package distribution tree iptables "$(debian_version iptables)"
  rpm_publish distribution "$PWD"
}

# The packages have the names and dependencies of the upstream ones.
# shellcheck disable=SC2153 # prepare.sh sets VERSION
build_kubernetes_rpms() {
  local name
  for name in kubeadm kubelet kubectl; do
    dpkg-deb --extract "$LAB/$VERSION/apt/$name"_*.deb tree
    rpm_package . tree $name "$VERSION" "$([ $name != kubelet ] || echo 'Requires: iptables, kubernetes-cni')"
  done
  install -D -t tree/opt/cni/bin "$LAB"/debian/usr/lib/cni/{bridge,host-local,loopback,portmap}
  rpm_package . tree kubernetes-cni "$(debian_version containernetworking-plugins)"
  install -D -t tree/usr/bin "$PARTS/crictl"
  rpm_package . tree cri-tools "${VERSION%.*}.0"
  rpm_publish .
}

# Adds the package manager $MANAGER to the plain machine image, and makes it the machine's own.
build_rpm_machine() {
  local suite=$RELEASE packages=(rpm rpm2cpio cpio curl) repositories=etc/yum.repos.d
  case $MANAGER in
  dnf4) packages+=(dnf) ;;
  dnf5) packages+=(dnf5) suite=$NEXT_RELEASE ;;
  zypper) packages+=(zypper) repositories=etc/zypp/repos.d ;;
  esac
  cp -al "$LAB/plain/." .
  rm -r etc var
  cp -a "$LAB"/plain/{etc,var} .
  mkdir -p debs/partial $repositories
  debian_apt "$PWD/debs" "$suite" -o Dir::State::status="$PWD/var/lib/dpkg/status" -o Dir::Cache::archives="$PWD/debs" \
    install --yes --download-only --no-install-recommends "${packages[@]}"
  DEBIAN_FRONTEND=noninteractive chroot . sh -c 'apt-get install --yes --no-install-recommends -o Dpkg::Options::=--force-unsafe-io /debs/*.deb'
  rm -r debs etc/debian_version
  [ -e usr/bin/dnf ] || [ "$MANAGER" != dnf5 ] || ln -s dnf5 usr/bin/dnf
  # Debian enables this plugin, which fails each transaction without createrepo_c.
  rm -f etc/dnf/libdnf5-plugins/local.conf
  cp "$LAB/rpm/key.asc" etc/lab-key.asc
  chroot . rpm --import /etc/lab-key.asc
  printf '%s\n' '[distribution]' name=distribution baseurl=http://192.0.2.1/rpm/distribution enabled=1 gpgcheck=1 gpgkey=file:///etc/lab-key.asc \
    >$repositories/distribution.repo
}
