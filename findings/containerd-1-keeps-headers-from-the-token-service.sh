#!/usr/bin/env bash
# containerd 1.7.24 (Debian 13) and 2.1.9 read a hosts.toml with `header.Authorization = "Basic …"`, for a registry that demands a bearer token.
#
# Expected: the header reaches the token service in both, because it is the only place for credentials in that file.
# Actual:   both send it to the registry. Only 2.1.9 sends it to the token service; 1.7.24 asks anonymously, and reports nothing about the header.
#
# Affects credentials in hosts.toml for Docker Hub, GitLab or Quay: the same file works or not, depending on containerd's version.
#
# Fails if this behaviour changes. Needs root on Debian (amd64) with python3 and Debian's keyring. Installs nothing.
set -euo pipefail
directory=$(mktemp -d) server=
trap '[ -z "$server" ] || kill "$server"; rm -rf "$directory"' EXIT
cd "$directory"
# shellcheck disable=SC2016 # for apt-get
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
mkdir -p lists/partial
printf "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror %s main\n" trixie forky >sources.list
apt=(apt-get -qq -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$PWD/lists" -o Dir::Cache="$PWD" -o APT::Sandbox::User=root)
"${apt[@]}" update
"${apt[@]}" download 'containerd=1.7.24*' && dpkg-deb -x containerd_1.7.24*.deb old
"${apt[@]}" download 'containerd=2.1.9*' && dpkg-deb -x containerd_2.1.9*.deb new

cat >registry.py <<'END'
from http.server import BaseHTTPRequestHandler, HTTPServer
class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        is_token, scheme = self.path.startswith("/token"), self.headers.get("Authorization", "none").split()[0]
        with open("requests", "a") as log:
            print(("token:" if is_token else "registry:") + scheme, file=log)
        self.send_response(200 if is_token else 404 if scheme == "Bearer" else 401)
        self.send_header("WWW-Authenticate", f'Bearer realm="http://127.0.0.1:{server.server_port}/token",service="test"')
        self.end_headers()
        self.wfile.write(b'{"token": "t"}' * is_token)
    do_HEAD = do_GET
server = HTTPServer(("127.0.0.1", 0), Handler)
print(server.server_port, flush=True)
server.serve_forever()
END
mkfifo pipe
python3 registry.py >pipe 2>/dev/null & server=$!
read -r port <pipe
mkdir -p hosts/registry.test
printf 'server = "http://127.0.0.1:%s"\nheader.Authorization = "Basic dXNlcjp0ZXN0"\n[host]\n' "$port" >hosts/registry.test/hosts.toml

requests() { # DIRECTORY
  : >requests
  no_proxy='*' NO_PROXY='*' "$1/usr/bin/ctr" content fetch-object --hosts-dir hosts registry.test/a:1 &>/dev/null || true
  echo "$("$1/usr/bin/ctr" --version | grep -oE '[0-9]+\.[0-9]+\.[0-9]+' | head -n 1) $(xargs <requests)"
}
old=$(requests old) new=$(requests new)
printf '%s\n' "$old" "$new"
[ "$old" = '1.7.24 registry:Basic token:none registry:Bearer' ] && [ "$new" = '2.1.9 registry:Basic token:Basic registry:Bearer' ]
