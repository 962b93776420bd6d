# shellcheck shell=bash
# Sourced by prepare.sh. Downloads Debian packages without changing the host's apt state.

KEYRING=/usr/share/keyrings/debian-archive-keyring.gpg
# shellcheck disable=SC2034 # used by the scripts that source this one
RELEASE=trixie NEXT_RELEASE=forky

# Prints the URL of the mirror that the host uses.
host_mirror() {
  { cat /etc/apt/sources.list.d/debian.sources /etc/apt/sources.list /etc/apt/sources.list.d/*.sources 2>/dev/null || true; } |
    awk '$1 == "URIs:" { print $2; exit } $1 == "deb" { for (i = 2; i <= NF; i++) if ($i ~ /^[a-z]+:\//) { print $i; exit } }'
}

# Runs apt-get in DIRECTORY, with the package lists of one release.
debian_apt() { # DIRECTORY RELEASE ARGUMENT…
  local apt=$1/apt
  local options=(--quiet -o Dir::Etc::sourcelist="$apt/sources.list" -o Dir::Etc::sourceparts=- -o Dir::Etc::preferencesparts=-
    -o Dir::State::lists="$apt/lists" -o Dir::State::status=/dev/null -o Dir::Cache="$apt/cache" -o APT::Sandbox::User=root
    -o Debug::NoLocking=1 -o Acquire::Languages=none -o Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false)
  mkdir -p "$apt"/{lists,cache/archives}/partial
  echo "deb [signed-by=$KEYRING] $(host_mirror) $2 main" >"$apt/sources.list"
  apt-get "${options[@]}" update
  (cd "$1" && apt-get "${options[@]}" "${@:3}")
  rm -r "$apt"
}

# Downloads packages, verified by Debian's signature, without their dependencies.
download_from_debian() { debian_apt "$1" "$2" download "${@:3}"; } # DIRECTORY RELEASE PACKAGE…

# Unpacks such packages.
from_debian() { # DIRECTORY RELEASE PACKAGE…
  local package
  download_from_debian "$@"
  for package in "$1"/*.deb; do dpkg-deb -x "$package" "$1"; rm "$package"; done
}
