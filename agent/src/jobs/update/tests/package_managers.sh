# shellcheck shell=bash
# Sourced inside the root file system of a test, in /fixtures. Builds keys, packages and repositories.

# Runs gpg at an earlier time.
gpg_at() { gpg --homedir /fixtures/gnupg --batch --quiet --pinentry-mode loopback --passphrase '' --faked-system-time "$(date -d "$1" +%s)!" "${@:2}"; } # TIME ARGUMENT…

# Creates a key that expired 10 days ago as expired.asc, and its copy that was extended 20 days ago as extended.asc.
create_key() {
  mkdir -m 700 gnupg
  gpg_at '-100 days' --quick-generate-key lab rsa2048 sign 90d
  gpg_at '-99 days' --armor --export >expired.asc
  gpg_at '-20 days' --quick-set-expire "$(gpg_at '-20 days' --with-colons --list-keys | awk -F: '$1 == "fpr" { print $10; exit }')" 2y
  gpg_at now --armor --export >extended.asc
}

deb() { # DIRECTORY NAME VERSION [CONTROL-LINE…]
  mkdir -p tree/DEBIAN "$1"
  printf '%s\n' "Package: $2" "Version: $3" 'Architecture: all' 'Maintainer: Muster lab' "Description: $2" "${@:4}" >tree/DEBIAN/control
  dpkg-deb -Znone --build tree "$1"
}

# Writes the index of a flat repository, and signs it at TIME.
publish() ( # DIRECTORY TIME
  cd "$1" || exit
  for file in *.deb; do
    dpkg-deb --field "$file"
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$file" "$(wc -c <"$file")" "$(sha256sum <"$file" | cut -d' ' -f1)"
  done >Packages
  printf 'Date: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru -d "$2")" "$(sha256sum <Packages | cut -d' ' -f1)" "$(wc -c <Packages)" |
    gpg_at "$2" --clearsign >InRelease
)

# Makes a repository the machine's own. With `file:`, apt would link to its lists instead of keeping them.
use_repository() { echo "deb [signed-by=/fixtures/extended.asc] copy:/fixtures/$1 /" >/etc/apt/sources.list; } # DIRECTORY

# Builds signed.rpm, with a signature of today.
signed_rpm() {
  printf '%s\n' 'Name: signed' 'Version: 1' 'Release: 1' 'Summary: Muster lab' 'License: Apache-2.0' 'BuildArch: noarch' %description . %files >spec
  rpmbuild --quiet -bb -D '_rpmdir /fixtures' spec
  mv noarch/*.rpm signed.rpm
  rpmsign -D '_gpg_name lab' -D '_gpg_path /fixtures/gnupg' -D '__gpg /usr/bin/gpg' --addsign signed.rpm
}
