# shellcheck shell=bash
# Sourced by tests that need a bundle, with or without lab.sh. Requires root, and Muster's binaries in $BIN.

# Runs `muster bundle create` in a network namespace that has only the lab's mirror and registry.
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
  [[ $("$BIN/muster" bundle create --help) != *--allow-http* ]] || options+=(--allow-http)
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
    "$BIN/muster" bundle create "v$1" --file "$2" --cache-dir "$cache" "${options[@]}" \
    --kubernetes-mirror http://127.0.0.1 --github-mirror http://127.0.0.1 --registry-mirror http://127.0.0.1:5000 "${@:3}"
)
