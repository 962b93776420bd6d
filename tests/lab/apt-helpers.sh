# shellcheck shell=bash
# Sourced after parts.sh by the tests of OS updates. Builds packages, and signed apt repositories that `serve_repository` serves.

APT_URL=http://192.0.2.1:8000
with_key() { gpg --homedir "$WORK/gnupg" --batch --quiet --pinentry-mode loopback --passphrase '' "$@" 8>&-; }
# Creates the signing key, which machines trust once they have $WORK/lab.asc in /etc/apt/trusted.gpg.d.
create_apt_key() {
  mkdir -m 700 "$WORK/gnupg"
  with_key --quick-generate-key lab ed25519
  with_key --armor --export >"$WORK/lab.asc"
  gpgconf --homedir "$WORK/gnupg" --kill all
}

# Packs and deletes $WORK/tree, and adds the package to a suite.
deb_package() { # SUITE NAME VERSION [CONTROL-LINE…]
  mkdir -p "$WORK/tree/DEBIAN" "$WORK/repository/pool/$1"
  printf '%s\n' "Package: $2" "Version: $3" 'Architecture: amd64' 'Maintainer: Muster lab' "Description: $2" "${@:4}" >"$WORK/tree/DEBIAN/control"
  chmod -R go=rX "$WORK/tree"
  dpkg-deb -Znone --root-owner-group --build "$WORK/tree" "$WORK/repository/pool/$1" >/dev/null
  rm -r "$WORK/tree"
}
# Reads a maintainer script for the next package.
maintainer_script() { { echo '#!/bin/sh -e'; cat; } | install -D /dev/stdin "$WORK/tree/DEBIAN/$1"; } # NAME

# Writes and signs the index of a suite.
publish() ( # SUITE
  local index=main/binary-amd64/Packages
  cd "$WORK/repository" || exit
  mkdir -p "pool/$1" "dists/$1/${index%/*}"
  dpkg-scanpackages --multiversion "pool/$1" >"dists/$1/$index" 2>/dev/null
  cd "dists/$1" || exit
  # HTTP's modification times have whole seconds.
  [ ! -e InRelease ] || sleep 1
  printf 'Suite: %s\nComponents: main\nArchitectures: amd64\nDate: %s\nSHA256:\n %s %s %s\n' "$1" "$(date -Ru -d '-1 hour')" \
    "$(sha256sum <$index | cut -d' ' -f1)" "$(wc -c <$index)" $index | with_key --clearsign >InRelease
  gpgconf --homedir "$WORK/gnupg" --kill all
)
# Replaces a machine's repositories with these suites.
use_suites() { # NODE SUITE…
  node exec "$1" install -m 644 /dev/stdin /etc/apt/trusted.gpg.d/lab.asc <"$WORK/lab.asc"
  printf "deb $APT_URL %s main\n" "${@:2}" | node exec "$1" install -m 644 /dev/stdin /etc/apt/sources.list
}
# shellcheck disable=SC2016 # for dpkg-query
installed() { node exec "$1" dpkg-query --show --showformat '${db:Status-Abbrev}${Version}\n' "${@:2}" | sed 's/^.i //' | xargs; } # NODE PACKAGE…
