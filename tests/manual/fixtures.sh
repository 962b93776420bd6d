# shellcheck shell=bash
# Builds the fleets in which the manual's commands run. The working directory is the home directory of a running server.

# The release that the manual uses.
RELEASE=$(sed -n 's/^ *version: //p' "$TOP/examples/clusters/high-availability.yaml")
# What `cluster_file` writes: the version, the endpoint, more lines for `spec`, and more lines for the pool of workers.
VERSION=$RELEASE ENDPOINT='endpoint: "k8s.prod:6443"' SPEC='' WORKER=''

in_terminal() { python3 -B "$TOP/tests/manual/terminal.py" "$@"; }

# Starts a process that lasts until the end of the example.
in_background() { # NAME COMMAND…
  "${@:2}" </dev/null >>"$1.log" 2>&1 &
  echo $! >"$1.pid"
  disown
}
stop_process() { # NAME
  kill -KILL "$(<"$1.pid")"
  retry 120 test ! -e "/proc/$(<"$1.pid")/exe"
  rm "$1.pid"
}
stop_processes() { cat ./*.pid 2>/dev/null | xargs -r kill -KILL 2>/dev/null || true; }

# Repeats a command until its output matches, whatever its exit code.
await() { # REGEX COMMAND…
  RETRY_INTERVAL=0.2 retry 120 prints "$@" || { "${@:2}"; return 1; }
}
prints() { grep -qE -- "$1" <<<"$("${@:2}" 2>&1)"; }

# Prints a page's code block without its indentation.
block_of() { # PAGE LANGUAGE [NUMBER]
  awk -v fence="\`\`\`$2" -v wanted="${3:-1}" '$1 == "```" { inside = 0 } inside { print substr($0, indent) }
    $1 == fence && ++number == wanted { inside = 1; indent = index($0, "`") }' "$TOP/docs/$1" | grep .
}
# Prints the lines below `spec` in a page's YAML block, up to the pools.
spec_of() { block_of "$1" yaml "${2:-1}" | sed '1,/^spec:/{/^spec:/,$!d}; /^spec:/d; /^  pools:/,$d'; } # PAGE [NUMBER]
# Prints the settings of the pool of workers in a page's YAML block, indented for WORKER.
worker_of() { block_of "$1" yaml | sed '/^pools:/,$s/^/  /' | sed '0,/role: worker/d'; } # PAGE

# Writes a manifest that stands in for a download.
manifest() { # FILE
  printf '%s\n' 'apiVersion: v1' 'kind: ConfigMap' "metadata: { name: ${1%%.*}, namespace: kube-system }" >"$1"
}

# Writes bundle.tar, whose files hold 1 byte each.
bundle() {
  local files=({kubeadm,kubelet,kubectl,runc}.zst {crictl,containerd,cni-plugins}.tar.zst {images,kube-proxy,control-plane-images}.tar) file
  for file in "${files[@]}"; do echo >"$file"; done
  jq -n --arg name "$RELEASE" --arg sha256 "$(echo | sha256sum | cut -c-64)" --args '{ kind: "bundle", $name, architecture: "x86_64", files: [
    $ARGS.positional[] | { name: ., $sha256, size: 1 } + if endswith(".zst") then { uncompressedSha256: $sha256, uncompressedSize: 1 } else {} end
  ] }' "${files[@]}" >index.json
  tar -cf bundle.tar index.json "${files[@]}"
}

cluster_file() { # [NAME [ENV]]
  cat >"${1:-prod}.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: ${1:-prod}${2:+, labels: { env: $2 \}} }
spec:
  kubernetes: { version: $VERSION, $ENDPOINT }
  keyAlgorithm: ECDSA-P256
$SPEC
  pools:
    - { name: control-plane, role: control-plane, names: hostname }
    - name: worker
      role: worker
      names: hostname
$WORKER
END
}

empty_cluster() { cluster_file prod && muster cluster apply -f prod.yaml; }

# Starts the agent of a simulated machine. Its state is in the directory NAME.
start_agent() { # NAME [HOST-NAME]
  local status
  status=$(muster status -o json) || true
  in_background "$1" muster-agent run --state-dir "$HOME/$1" --simulate --simulate-as "${2:-$1}" \
    --server "$(jq -r '.enrolmentUrls[0] | ltrimstr("https://")' <<<"$status")" --ca-hash "$(jq -r .rootPin <<<"$status")"
}
mac_of() { printf %s "$1" | sha256sum | sed -E 's/(..)(..)(..)(..)(..).*/02:\1:\2:\3:\4:\5/'; } # NAME
# Stands in for `ssh root@HOST sh`, whose input would install the agent.
ssh() { grep -q muster-agent <<<"$(cat)" && start_agent "${1#root@}"; }
export -f ssh start_agent in_background

# Sets the faults of a simulated machine; see agent/src/executor/simulator.rs.
fault() { install -d -m 700 "$1" && echo "${*:2}" >"$1/simulator.faults"; } # NAME KEYWORD…

# Starts machines, one at a time so that their order is fixed, and waits until they can be approved.
pending() { # NAME…
  local name
  for name; do
    start_agent "$name"
    muster wait "node/$name" --for phase=PendingApproval --timeout 2m
  done
}

# Approves machines. Those whose names start with cp are control planes.
approve() { # NAME…
  local name role
  for name; do
    if [[ $name == cp* ]]; then role=control-plane; else role=worker; fi
    in_terminal "muster node approve $name --role $role --name $name" >/dev/null
  done
}

# Joins machines to the cluster prod, and waits until it is healthy.
join() { # NAME…
  local name
  pending "$@"
  approve "$@"
  for name; do muster wait "node/$name" --for phase=Ready --timeout 2m; done
  muster wait cluster/prod --for ready --timeout 2m
  muster wait cluster/prod --for condition=EtcdQuorum --timeout 2m
}

small_cluster() { empty_cluster && join cp1 w1; }
cluster() { empty_cluster && join cp1 cp2 cp3 w1 w2; }

# The server's reserved address is 127.77.X.Y. Its peers use 127.78.X.Y and 127.79.X.Y.
ADDRESS=$(sed -n 's/^listen = "\(.*\)"/\1/p' server.toml)
configure_server() { # NUMBER
  mkdir -p "server-$1"
  sed "s|$HOME|$HOME/server-$1|; s|127\.77\.|127.$((76 + $1)).|" server.toml >"server-$1/server.toml"
}
start_server() { # NUMBER
  MUSTER_CONFIG=$HOME/server-$1/user/config.toml in_background "server-$1" muster server run --config "server-$1/server.toml"
}
# Makes later commands use the context that a voter writes for its host.
use_server() { # NUMBER
  export MUSTER_CONFIG=$HOME/server-$1/user/config.toml
  retry 120 muster get servers
}

# Switches to a new fleet whose server has the boot files that snippets need, and that an example may stop.
own_server() {
  mkdir boot && (cd boot && echo | tee muster-agent-x86_64 >x86_64.cpio.gz && sha256sum muster-agent-x86_64 x86_64.cpio.gz >SHA256SUMS)
  configure_server 2 && printf '[boot]\nfiles = "%s"\n' "$HOME/boot" >>server-2/server.toml
  start_server 2 && use_server 2
}

three_servers() {
  local number joining
  for number in 2 3; do
    configure_server $number
    joining=(muster server join "https://$ADDRESS:9443" --ca "$(muster status -o json | jq -r .rootPin)" --config "server-$number/server.toml")
    muster server token create -o json | jq -r .token | "${joining[@]}" --token-file - --no-wait -o json >request.json
    muster server approve $number --fingerprint "$(jq -r .keyFingerprint request.json)" --voter
    "${joining[@]}"
    start_server $number
  done
  muster wait fleet --for voters=3 --timeout 2m
  retry 120 has_three_voters
}

# Writes issuer.yaml from a page's file, for a provider that serves only its discovery document and a key.
issuer() { # PAGE
  local url=https://$ADDRESS:8443 modulus
  openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.crt -subj /CN=ca
  openssl req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.crt -subj /CN=provider -CA ca.crt -CAkey ca.key \
    -addext "subjectAltName=IP:$ADDRESS" -addext basicConstraints=CA:FALSE
  modulus=$(openssl rsa -in tls.key -noout -modulus | cut -d= -f2 | basenc --base16 -d | basenc --base64url -w0 | tr -d =)
  mkdir .well-known
  jq -n --arg n "$modulus" '{ keys: [{ kty: "RSA", alg: "RS256", e: "AQAB", $n }] }' >keys
  jq -n --arg url "$url" '{ issuer: $url, jwks_uri: "\($url)/keys", authorization_endpoint: "\($url)/auth", token_endpoint: "\($url)/token" }' \
    >.well-known/openid-configuration
  in_background provider openssl s_server -quiet -WWW -accept "$ADDRESS:8443" -cert tls.crt -key tls.key
  retry 120 curl -f --noproxy '*' --cacert ca.crt "$url/keys"
  { block_of "$1" yaml | sed "s|^  url: .*|  url: $url|" && echo "  certificateAuthority: $(jq -Rs . ca.crt)"; } >issuer.yaml
}
