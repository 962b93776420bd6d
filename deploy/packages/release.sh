# shellcheck shell=bash disable=SC2154 # deploy/package.sh sets the variables
# release.sh: adds the OS image and the repositories to the packages. Sourced by deploy/package.sh and deploy/sign.sh, and by the tests.

sign_with_openpgp() { gpg --local-user "$MUSTER_OPENPGP_KEY" --armor --detach-sign "$1"; } # FILE: writes FILE.asc

checksums() ( # DIRECTORY: prints the SHA256SUMS of the files outside the repositories
  cd "$1" && find . -maxdepth 1 -type f ! -name SHA256SUMS ! -name SHA256SUMS.minisig -printf '%P\0' | LC_ALL=C sort -z | xargs -0 sha256sum --
)

check_release_inputs() {
  [ -n "${MUSTER_RELEASE_KEYS:-}" ] || fail "MUSTER_RELEASE_KEYS is not set. Next: deploy/package.sh --help"
  # The message omits the value, which could be a secret key.
  [[ "$MUSTER_RELEASE_KEYS " =~ ^(RW[A-Za-z0-9+/]{54} )+$ ]] ||
    fail "MUSTER_RELEASE_KEYS is not a list of minisign public keys. Next: join the second lines of the .pub files with single spaces"
  [ -z "${MUSTER_MINISIGN_KEY:-}" ] ||
    fail "MUSTER_MINISIGN_KEY is set, so every dependency could read the signing key. Next: build on a host without it, then run deploy/sign.sh"
  [ -z "$(ls -A "$out")" ] || fail "$out is not empty, and its files would be signed too. Next: choose another directory with --out"
  require '--no-install-recommends gcc-aarch64-linux-gnu' aarch64-linux-gnu-gcc
  # The compiler prefers libc6-dev-arm64-cross, which gets no security updates.
  [ "$(realpath "$(aarch64-linux-gnu-gcc -print-file-name=libc.a)")" = /usr/lib/aarch64-linux-gnu/libc.a ] ||
    fail "the aarch64 binaries need the glibc of libc6-dev:arm64. Next: tests/prepare.sh release-tools; apt remove libc6-dev-arm64-cross"
  [ -d "$(rustc --print target-libdir --target aarch64-unknown-linux-gnu)" ] ||
    fail "Rust cannot build for aarch64. Next: rustup target add aarch64-unknown-linux-gnu"
}

os_image() { # packs the reference image with the list of its Debian packages
  local name=muster-os-$version-x86_64
  # apt downloads as another user.
  chmod 711 "$work"
  # The image has the packages of today, not those of the commit's time.
  env -u SOURCE_DATE_EPOCH deploy/image/build.sh "$work/os/$name" >/dev/null
  mkdir "$work/dpkg"
  zstd -dc "$work/os/$name/initrd.img" | cpio --quiet --extract --to-stdout var/lib/dpkg/status >"$work/dpkg/status"
  dpkg-query --admindir "$work/dpkg" --show --showformat '${Package} ${Version} ${source:Package}=${source:Version}\n' >"$work/os/$name/packages.txt"
  write_tar "$work/os" >"$out/$name.tar"
  rm -r "$work/os"
}

apt_repository() { # DIRECTORY DEB…: writes DIRECTORY/apt, and the public key DIRECTORY/muster.asc
  mkdir -p "$1/apt/conf"
  printf '%s\n' 'Origin: Muster' 'Label: Muster' 'Suite: stable' 'Codename: stable' 'Architectures: amd64 arm64' 'Components: main' \
    "SignWith: $MUSTER_OPENPGP_KEY" >"$1/apt/conf/distributions"
  reprepro --silent --basedir "$1/apt" includedeb stable "${@:2}"
  rm -r "$1"/apt/{conf,db}
  gpg --armor --export "$MUSTER_OPENPGP_KEY" >"$1/muster.asc"
}

dnf_repository() { # DIRECTORY RPM…: signs the packages in place, and writes DIRECTORY/rpm
  rpmsign --define "_gpg_name $MUSTER_OPENPGP_KEY" --define "__gpg $(command -v gpg)" --addsign "${@:2}" >/dev/null
  install -D -m 644 -t "$1/rpm" "${@:2}"
  createrepo_c --quiet --no-database "$1/rpm"
  sign_with_openpgp "$1/rpm/repodata/repomd.xml"
}

finish_release() {
  local machine
  for machine in "${machines[@]}"; do install "$work/bin/$machine/muster-agent" "$out/muster-agent-$version-$machine"; done
  cp "$work/licences.txt" "$out/"
  echo "$MUSTER_RELEASE_KEYS" >"$out/release-keys.txt"
  git archive --prefix "muster-$version/" --output "$out/muster-$version-source.tar.gz" HEAD
  checksums "$out" >"$out/SHA256SUMS"
}
