#!/usr/bin/env bash
# etcd 3.4.16 (conda-forge) serves its peer port with TLS. curl requests /version there, with its default protocols and with HTTP/1.1.
#
# Expected: both requests succeed, because a server selects only a protocol that it serves (RFC 7301, section 3.2).
# Actual:   etcd selects h2, and then closes the connection without a response. HTTP/1.1 gets status 200. Debian's 3.5.30 does the same.
#
# Affects checks of peer certificates with curl: an accepted certificate looks like a refused one.
#
# Fails if this behaviour changes. Needs root, micromamba, ip, and curl with HTTP/2. Writes only to a temporary directory.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
CONDA_PKGS_DIRS=$PWD/packages micromamba create --yes --quiet --root-prefix "$PWD/root" --prefix "$PWD/env" --no-deps \
  --override-channels --channel conda-forge etcd=3.4.16 >/dev/null

unshare --net --pid --fork bash -eu <<'END'
ip link set lo up
peer=https://127.0.0.1:2380
env/bin/etcd --peer-auto-tls --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer &>etcd.log &
status() { curl -sk --noproxy '*' -m 10 -o /dev/null -w '%{http_code}' "$@" $peer/version || true; }
old=$(status --http1.1 --retry 30 --retry-delay 1 --retry-all-errors) default=$(status --verbose 2>curl.log)
selected=$(sed -n 's/.*ALPN.* server accepted.* //p' curl.log)
echo "HTTP/1.1: status $old; by default: $selected is selected, status $default"
[ "$old $selected $default" = '200 h2 000' ]
END
