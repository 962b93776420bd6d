#!/usr/bin/env bash
# Glewlwyd 2.7.5 (Debian 12) authenticates an OAuth client whose secret, like many in Base64, contains `+`, `/` and `=`.
#
# Expected: it accepts the form-encoded secret in HTTP Basic authentication, as RFC 6749, section 2.3.1, requires.
# Actual:   it responds with 403. It accepts the secret only unencoded, or in the request's body.
#
# Affects conforming clients that use client_secret_basic, the default method. Workaround: use client_secret_post, or a secret of letters
# and digits.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with curl, python3 and apt-get. Uses a temporary directory and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill "$server"; rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q glewlwyd=2.7.5-3+deb12u1 libulfius2.7=2.7.13-1 librhonabwy1.1=1.1.11-1 \
    libcbor0.8 libconfig9 libcurl3-gnutls libhoel1.4 libiddawc1.1 libjansson4 libmariadb3 libmicrohttpd12 liboath0 liborcania2.3 libpq5 \
    libyder2.0 >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done
zcat root/usr/share/doc/glewlwyd/database/init.sqlite3.sql.gz | python3 -c 'import sqlite3, sys; sqlite3.connect("db").executescript(sys.stdin.read())'

port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
modules=$folder/root/usr/lib/glewlwyd
mkdir empty
cat >conf <<C
port=$port
bind_address="127.0.0.1"
external_url="http://127.0.0.1:$port"
api_prefix="api"
cookie_secure=0
user_module_path="$modules/user"
client_module_path="$modules/client"
plugin_module_path="$modules/plugin"
user_auth_scheme_module_path="$folder/empty"
user_middleware_module_path="$folder/empty"
database={ type="sqlite3"; path="$folder/db"; }
C
LD_LIBRARY_PATH=$folder/root/usr/lib/x86_64-linux-gnu root/usr/bin/glewlwyd -c conf >log 2>&1 & server=$!

call() { curl -s --noproxy '*' -o /dev/null "http://127.0.0.1:$port/api/$1" "${@:2}"; }
call auth -f -c cookies --retry 20 --retry-delay 1 --retry-connrefused --json '{"username": "admin", "password": "password"}'
call mod/plugin -f -b cookies --json '{"module": "oidc", "name": "oidc", "parameters": {"iss": "https://example.org", "jwt-type": "sha",
    "jwt-key-size": "256", "key": "0123456789abcdef0123456789abcdef", "auth-type-device-enabled": true}}'
call client -f -b cookies --json '{"client_id": "app", "confidential": true, "password": "ab+cd/efghi=", "enabled": true, "scope": [],
    "authorization_type": ["device_authorization"], "token_endpoint_auth_method": ["client_secret_basic", "client_secret_post"]}'

try() { call oidc/device_authorization -d scope=openid -w "$1: %{http_code}\n" "${@:2}"; }
{
    try "Basic, encoded" -u app:ab%2Bcd%2Fefghi%3D
    try "Basic, not encoded" -u app:ab+cd/efghi=
    try "body, encoded" -d client_id=app -d client_secret=ab%2Bcd%2Fefghi%3D
} | tee seen
diff - seen <<'S' || { echo "this has changed"; exit 1; }
Basic, encoded: 403
Basic, not encoded: 200
body, encoded: 200
S
