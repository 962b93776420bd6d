# shellcheck shell=bash
# Sourced by the test scripts. Defines only functions, and needs neither root nor a lab.

die() { echo "error: $*" >&2; exit 1; }
section() { printf '\n== %s %s\n' "$(date +%T)" "$*"; }

# Repeats a command in the current shell until it succeeds, and discards its output. RETRY_INTERVAL is the pause in seconds.
retry() { # SECONDS COMMAND…
  local deadline=$((SECONDS + $1))
  until "${@:2}" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || { echo "timed out: ${*:2}" >&2; return 1; }
    sleep "${RETRY_INTERVAL:-0.5}"
  done
}

is_among() { [[ " ${*:2} " == *" $1 "* ]]; } # WORD WORD…
# Prints the header of the running script, and exits with 2.
usage() { sed -n '2,/^set /s/^# \{0,1\}//p' "$0"; exit 2; }

# Installs the Debian packages that the host lacks.
install_packages() { # PACKAGE…
  local package missing=()
  for package; do
    [ "$(dpkg-query -Wf '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
  done
  [ "${#missing[@]}" -gt 0 ] || return 0
  echo "installing ${missing[*]}" >&2
  apt-get -qq update
  DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=600 install --no-install-recommends "${missing[@]}" >/dev/null
}

# Exports a new keyring, and its key as MUSTER_OPENPGP_KEY. Call it in a subshell, whose end deletes both.
use_throwaway_openpgp_key() {
  GNUPGHOME=$(mktemp -d)
  export GNUPGHOME MUSTER_OPENPGP_KEY=throwaway
  trap 'gpgconf --kill all; rm -rf "$GNUPGHOME"' EXIT
  gpg --quiet --batch --passphrase '' --quick-generate-key throwaway rsa2048 sign never
}

# Prints the code blocks below a heading of a page, except `text` blocks. Fails if there are none. Needs TOP, the repository's root.
commands_in() { # PAGE HEADING
  awk -v heading="$2" '/^ *```/ { code = !code; is_output = /```text/; next } !code && sub(/^#+ /, "") { inside = $0 == heading }
    inside && code && !is_output { sub(/^ +/, ""); print }' "$TOP/$1" | grep . || die "$1 has no commands below '$2'"
}

# Asks the fleet through the caller's function `muster`.
has_three_voters() { [ "$(muster get servers -o json | jq '[.items[] | select(.state == "Leader" or .state == "Follower")] | length')" = 3 ]; }
