#!/bin/bash
# host-settings.sh [SECTION…]: forms a cluster on plain Debian machines that reach packages and images only through tinyproxy. Requires root.
#
# The proxy and the registry need passwords, and the registry has a private CA. n1 and n2 install Debian's containerd 1.7, and n3 gets
# containerd 2 from a bundle. The first cluster file has a wrong password and a wrong CA.
#
#   wrong-password   a wrong password of the registry or the proxy stops at the first node
#   rotation         the password and the CA are replaced while Pods keep pulling
#   settings         CAs, time servers, SSH keys, sysctls, modules and packages reach the nodes, survive a power cut, and are removed
#   rollback         settings that the machine refuses, or that cut it off, are rolled back on the canary
#   drift            local changes are reported, block a rollout, and are discarded on request
#   token-service    containerd 2 authenticates to a token service, and containerd 1.7 is refused
#   own-runtime      a machine with its own containerd says what that would ignore, can refuse root access, and loses the settings at its removal
#   restore          a pause holds a new password back, and a restore of an older snapshot does not bring the old one back
#   s3               the server reaches S3 through the proxy
set -euo pipefail
SECTIONS=(wrong-password rotation settings rollback drift token-service own-runtime restore s3)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/bundle-helpers.sh
. "$HERE/bundle-helpers.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"
! is_selected s3 || "$HERE/prepare.sh" --tool seaweedfs
install_packages apache2-utils tinyproxy-bin
"$HERE/prepare.sh" --mirror "${KUBERNETES#v}"

NODES=(n1 n2 n3) SITE=$WORK/site PRIVATE=registry.corp.test:5000 TOKENS=tokens.corp.test:5001
PUBLIC=$(tools_image | cut -d/ -f1)
# The symbols need quoting in TOML and in a URL.
PASSWORDS=("first\"$RANDOM@ \\word" "second#$RANDOM:word" "proxy-$RANDOM.word" "third-$RANDOM")

# --- The site. Its services listen on the loopback interface of the lab's network.

new_ca() { # NAME
  local key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30)
  openssl req -x509 "${key[@]}" -subj "/CN=$1" -keyout "$SITE/$1.key" -out "$SITE/$1.pem"
  openssl req -x509 "${key[@]}" -subj /CN=registry -CA "$SITE/$1.pem" -CAkey "$SITE/$1.key" -addext basicConstraints=CA:FALSE \
    -addext "subjectAltName=DNS:${PRIVATE%:*},DNS:${TOKENS%:*}" -keyout "$SITE/$1-server.key" -out "$SITE/$1-server.pem"
} 2>/dev/null
start_registry() { # ADDRESS CA AUTHENTICATION
  cat >"$SITE/$1.yaml" <<END
version: 0.1
log: { level: error }
storage: { filesystem: { rootdirectory: "$K8S_LAB/../registry" }, maintenance: { readonly: { enabled: true }, uploadpurging: { enabled: false } } }
http: { addr: "$1", tls: { certificate: "$SITE/$2-server.pem", key: "$SITE/$2-server.key" } }
auth: $3
END
  background "$K8S_LAB/../tools/docker-registry" serve "$SITE/$1.yaml" >"$SITE/$1.log" 2>&1
}
# The proxy reads this file at each request, so the registry changes its certificate without an outage.
resolve_registry() { printf '%s %s\n127.0.0.1 %s\n' "$1" "${PRIVATE%:*}" "${TOKENS%:*}" 1<>"$SITE/hosts"; } # ADDRESS
set_accounts() { # USER PASSWORD…
  : >"$SITE/accounts.new"
  for ((; $# > 0; )); do htpasswd -inBC 4 "$1" <<<"$2" | grep . >>"$SITE/accounts.new"; shift 2; done
  mv "$SITE/accounts.new" "$SITE/accounts"
}
start_site() {
  local basic="{ htpasswd: { realm: lab, path: \"$SITE/accounts\" } }"
  mkdir "$SITE"
  new_ca first-ca; new_ca second-ca
  set_accounts first "${PASSWORDS[0]}"
  resolve_registry 127.0.0.1
  start_registry 127.0.0.1:5000 first-ca "$basic"
  start_registry 127.0.0.2:5000 second-ca "$basic"
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=tokens -keyout "$SITE/signer.key" -out "$SITE/signer.pem" 2>/dev/null
  echo "second:${PASSWORDS[1]}" >"$SITE/users"
  background "$HERE/features/hosts/token-service.py" "$SITE"/{signer.key,signer.pem,users} 2>"$SITE/tokens.log"
  start_registry 127.0.0.1:5001 first-ca "{ token: { realm: \"http://${TOKENS%:*}:5002/\", service: lab, issuer: lab, rootcertbundle: \"$SITE/signer.pem\" } }"
  printf 'Listen 192.0.2.1\nPort 3128\nTimeout 600\nMaxClients 200\nLogLevel Connect\nBasicAuth site %s\n' "${PASSWORDS[2]}" >"$SITE/tinyproxy.conf"
  # shellcheck disable=SC2016 # for the inner shell
  background unshare --mount sh -c 'mount --bind "$0/hosts" /etc/hosts && exec tinyproxy -d -c "$0/tinyproxy.conf"' "$SITE" >"$SITE/proxy.log" 2>&1
  serve_repository
  in_lab iptables --append INPUT --in-interface br0 --protocol tcp --match multiport --dports 80,443,8000 --jump REJECT
}

# --- The cluster file

write_cluster() {
  jq -n --arg public "$PUBLIC" --arg private "$PRIVATE" --arg version "$KUBERNETES" '
    def pool($name; $role; $node; $install): { $name, $role, $install, nodes: [{ name: "n\($node)", address: "192.0.2.1\($node)" }] };
    { apiVersion: "muster/v1", kind: "Cluster", metadata: { name: "lab" }, spec: {
      kubernetes: { $version, endpoint: "192.0.2.11:6443", packageRepository: input }, admission: "bound",
      addons: [{ name: "network-plugin", files: ["network-plugin.yaml"] }],
      host: {
        proxy: { url: "http://192.0.2.1:3128", username: "site", passwordFile: "proxy-password" },
        registries: [{ name: $private, ca: "ca.pem", username: "first", passwordFile: "password" }, { name: $public, mirrors: ["https://\($private)"] }] },
      pools: [pool("cp"; "control-plane"; 1; { software: "packages" }), pool("worker"; "worker"; 2; { software: "packages" }),
        pool("bundled"; "worker"; 3; { software: "bundle" }), pool("own"; "worker"; 4; {})] } }' \
    <(/usr/bin/python3 -c 'import json, sys, yaml; print(json.dumps(yaml.safe_load(sys.argv[1])))' "$REPOSITORY") >"$WORK/cluster.yaml"
}
edit() { jq "${@:2}" ".spec |= ($1)" "$WORK/cluster.yaml" >"$WORK/edited.yaml" && mv "$WORK/edited.yaml" "$WORK/cluster.yaml"; } # FILTER [JQ-ARGUMENT…]
roll_out() { muster cluster apply -f "$WORK/cluster.yaml" --yes --wait "$@" 2>&1 | tee -a "$WORK/commands.log"; } # [ARGUMENT…]
host_jobs() { muster get jobs -o json | jq '[.items[] | select(.kind == "update-host") | .id | ltrimstr("job-") | tonumber] | max // 0'; }
# Prints the nodes that have got the job update-host since a call of host_jobs.
updated_since() { # NUMBER
  muster get jobs -o json | jq -r --argjson since "$1" '.items[] | select(.kind == "update-host" and (.id | ltrimstr("job-") | tonumber) > $since) | .nodeName' | xargs
}
# Checks that the edited cluster file stops at one node, with a message that matches each pattern.
check_stops() { # DESCRIPTION NODE PATTERN…
  local since; since=$(host_jobs)
  check_fails "$1" roll_out
  check_output "${@:3}" 'has its previous settings'
  check "only $2 has tried it" "$(updated_since "$since")" "$2"
}
revert() { cp "$WORK/before-section.yaml" "$WORK/cluster.yaml"; roll_out --overwrite-drift >/dev/null; }
# Pulls an image for a Pod on a node, and prints the Pod's last phase.
pull() { # NODE IMAGE
  local name=pull-$SRANDOM
  kubectl run "$name" --image "$2" --image-pull-policy Always --restart Never --overrides "{\"spec\":{\"nodeName\":\"$1\",\"hostNetwork\":true}}" \
    --command -- sh -c : >/dev/null
  kubectl wait "pod/$name" --for 'jsonpath={.status.phase}=Succeeded' --timeout 60s >/dev/null 2>&1 || true
  kubectl get pod "$name" -o 'jsonpath={.status.phase}'
}
check_pull() { check "a Pod on $1 pulls from ${2:-$PRIVATE}" "$(pull "$1" "${2:-$PRIVATE}/lab/tools:1")" Succeeded; } # NODE [REGISTRY]
runtime_pid() { node exec "$1" systemctl show containerd --property MainPID --value; } # NODE
sysctl_of() { node exec "$1" cat "/proc/sys/${2//.//}"; }                             # NODE KEY
drifted() { conditions | grep ^Drifted || echo none; }

# --- Sections

test_wrong-password() {
  local before; before=$(node exec n2 cat "/etc/containerd/certs.d/$PRIVATE/hosts.toml" /etc/muster/proxy.env | sha256sum)
  echo wrong-password >"$WORK/password"
  check_stops "a wrong password stops the rollout" n2 "https://$PRIVATE refuses the credentials"
  check_pull n2
  echo "${PASSWORDS[0]}" >"$WORK/password"
  echo wrong-password >"$WORK/proxy-password"
  check_stops "so does a wrong password of the proxy" n2 'the proxy does not connect'
  check "n2 has its previous files" "$(node exec n2 cat "/etc/containerd/certs.d/$PRIVATE/hosts.toml" /etc/muster/proxy.env | sha256sum)" "$before"
  check_pull n2
  echo "${PASSWORDS[2]}" >"$WORK/proxy-password"
  check_succeeds "the previous files end the rollout" roll_out
}

test_rotation() {
  local name pids pullers=()
  pids=$(for name in "${NODES[@]}"; do runtime_pid "$name"; done)
  kubectl delete events --all >/dev/null
  for name in "${NODES[@]}"; do
    until [ -e "$WORK/rotated" ]; do pull "$name" "$PRIVATE/lab/tools:1"; echo; done >"$WORK/pulls-$name" &
    pullers+=($!)
  done
  more_pulls() { local n; for name in "${NODES[@]}"; do n=$(wc -l <"$WORK/pulls-$name"); retry 90 awk -v n="$n" 'END { exit NR < n + 2 }' "$WORK/pulls-$name"; done; }
  more_pulls
  set_accounts first "${PASSWORDS[0]}" second "${PASSWORDS[1]}"
  cat "$SITE"/{first,second}-ca.pem >"$WORK/ca.pem"
  echo "${PASSWORDS[1]}" >"$WORK/password"
  edit '.host.registries[0].username = "second"'
  check_succeeds "the nodes get the second account and both CAs" roll_out
  set_accounts second "${PASSWORDS[1]}"
  resolve_registry 127.0.0.2
  more_pulls
  cp "$SITE/second-ca.pem" "$WORK/ca.pem"
  check_succeeds "the nodes lose the first CA" roll_out
  more_pulls
  touch "$WORK/rotated"
  wait "${pullers[@]}"
  check "all $(cat "$WORK"/pulls-* | wc -l) Pods ran" "$(sort -u "$WORK"/pulls-*)" Succeeded
  check "no pull has failed" "$(kubectl get events --field-selector reason=Failed -o name)" ""
  check "the registry with the second CA has served them" "$(grep -m1 -c 'manifests/1 .* 200 ' "$SITE/127.0.0.2:5000.log")" 1
  check "n3 has only the second CA" "$(node exec n3 cat "/etc/containerd/certs.d/$PRIVATE/ca-muster.crt")" "$(<"$SITE/second-ca.pem")"
  check "no containerd has restarted" "$(for name in "${NODES[@]}"; do runtime_pid "$name"; done)" "$pids"
  kubectl delete pods --all >/dev/null
}

test_settings() {
  local original containers
  original=$(sysctl_of n2 net.ipv4.tcp_keepalive_time) containers=$(node exec n1 pgrep -x kube-apiserver)
  login() { in_lab ssh -i "$WORK/key" -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null "root@192.0.2.1${1#n}" echo yes 2>/dev/null || echo no; }
  trusts() { node exec "$1" setpriv --reuid 65534 openssl verify <"$SITE/first-ca-server.pem" >/dev/null 2>&1 && echo yes || echo no; }
  ssh-keygen -q -t ed25519 -N '' -f "$WORK/key"
  node exec n2 systemctl enable --now ssh
  check "before, n2 refuses the key and the CA" "$(login n2) $(trusts n2)" "no no"
  cp "$SITE/first-ca.pem" "$WORK/trusted.pem"
  # shellcheck disable=SC2016 # for jq
  edit '.host += { trustedCAs: ["trusted.pem"], sysctls: { "net.ipv4.tcp_keepalive_time": 600 }, kernelModules: ["overlay"] }
    | .pools[1].host = { sshKeys: [$key], packages: ["ethtool", "systemd-timesyncd"], timeServers: ["ntp.corp.test", "192.0.2.1"] }
    | .pools[2].nodes[0].host.sysctls["net.ipv4.tcp_keepalive_time"] = "300"' --arg key "$(<"$WORK/key.pub")"
  check_succeeds "the settings are rolled out" roll_out
  check_consistently 5 "n1's API server keeps running" "$containers" node exec n1 pgrep -x kube-apiserver
  node off n2; node on n2
  check "after a power cut, n2 accepts the key and the CA" "$(login n2) $(trusts n2)" "yes yes"
  check "a node's sysctl overrides the cluster's" "$(for name in "${NODES[@]}"; do sysctl_of "$name" net.ipv4.tcp_keepalive_time; done | xargs)" "600 600 300"
  check "only the pool has its packages" "$(node exec n2 sh -c 'command -v ethtool') $(node exec n1 sh -c 'command -v ethtool || echo none')" "/usr/sbin/ethtool none"
  check "timesyncd has the servers" "$(node exec n2 systemd-analyze cat-config systemd/timesyncd.conf | grep ^NTP= | tail -n 1)" "NTP=ntp.corp.test 192.0.2.1"
  check "the module is loaded at boot" "$(node exec n3 grep -cx overlay /etc/modules-load.d/muster-host.conf)" 1
  check_succeeds "the cluster is healthy" wait_until_healthy 180
  cp "$WORK/before-section.yaml" "$WORK/cluster.yaml"
  check_succeeds "the settings are removed" roll_out
  check "n2 refuses the key and the CA, and has its own sysctl" "$(login n2) $(trusts n2) $(sysctl_of n2 net.ipv4.tcp_keepalive_time)" "no no $original"
  check "it keeps the packages" "$(node exec n2 sh -c 'command -v ethtool')" /usr/sbin/ethtool
  check_pull n2
}

test_rollback() {
  local original; original=$(sysctl_of n2 net.core.somaxconn)
  edit '.host.sysctls = { "net.core.somaxconn": 777, "net.ipv4.tcp_keepalive_time": "often" }'
  check_stops "a value that the kernel refuses stops the rollout" n2 'tcp_keepalive_time to often: .*Invalid argument'
  check "the other sysctl is rolled back" "$(sysctl_of n2 net.core.somaxconn)" "$original"
  edit '.host.sysctls = { "net.ipv4.ip_local_reserved_ports": "1024-65535" }'
  check_stops "so does a value that cuts the node off" n2 'no longer reaches its API server'
  check "no sysctl is left for the next boot" "$(node exec n2 find /etc/sysctl.d -name '*muster-host*')" ""
  edit '.host.sysctls = {} | .host.packages = ["ethtoo."]'
  check_stops "so does an unknown package" n2 "cannot install ethtoo\.: .*find any package"
  edit '.host.packages = [] | .host.kernelModules = ["absent"]'
  check_stops "so does an unknown module" n2 'cannot load the kernel module absent'
  revert
  check_pull n2
}

test_drift() {
  local file=/etc/containerd/certs.d/$PUBLIC/hosts.toml
  edit '.pools[2].host.sysctls["net.core.somaxconn"] = 777'
  roll_out
  node exec n3 sh -c "echo 5 >/proc/sys/net/core/somaxconn && echo '# mine' >>$file"
  check_eventually 60 "the changes are reported" yes describe_matches n3 'hosts.toml was edited.*somaxconn is 5'
  edit '.pools[2].host.sysctls["net.core.somaxconn"] = 888'
  check_fails "a rollout that would discard them is refused" roll_out
  check_output 'would discard local changes' 'somaxconn is 5. To keep this, change the host settings'
  check_succeeds "--overwrite-drift discards them" roll_out --overwrite-drift
  check "n3 has the settings" "$(sysctl_of n3 net.core.somaxconn) $(node exec n3 grep -c mine "$file")" "888 0"
  check_eventually 30 "no drift is left" none drifted
  revert
}

test_token-service() {
  local entry="{ name: \"$TOKENS\", ca: \"tokens-ca.pem\", username: \"second\", passwordFile: \"tokens-password\" }"
  cp "$SITE/first-ca.pem" "$WORK/tokens-ca.pem"
  echo wrong-password >"$WORK/tokens-password"
  edit ".pools[2].host.registries = [$entry]"
  check_stops "a token service refuses a wrong password" n3 "https://$TOKENS refuses the credentials"
  echo "${PASSWORDS[1]}" >"$WORK/tokens-password"
  check_succeeds "it accepts the right one" roll_out
  check_pull n3 "$TOKENS"
  check "another pool does not get that registry" "$(node exec n2 ls /etc/containerd/certs.d | grep -c "$TOKENS")" 0
  edit ".pools[1].host.registries = [$entry]"
  check_stops "containerd 1.7 cannot use it" n2 'before version 2\.1'
  revert
  check "no empty directory is left" "$(node exec n3 ls /etc/containerd/certs.d | xargs)" "$(printf '%s\n' "$PRIVATE" "$PUBLIC" | sort | xargs)"
}

test_own-runtime() {
  local file=/etc/containerd/certs.d/$PUBLIC/hosts.toml config
  machine n4
  agent_arguments n4 run --no-privileged-settings
  node exec n4 install -D -m 644 /dev/stdin "$file" <<<'# Theirs'
  agent n4
  check_eventually 120 "the machine says what its runtime would ignore" yes describe_matches n4 'would ignore registries: set host.editRuntimeConfig'
  printf '[plugins."io.containerd.grpc.v1.cri".registry]\n  config_path = "/etc/containerd/certs.d"\n' |
    node exec n4 sh -c 'cat >>/etc/containerd/config.toml && systemctl restart containerd'
  config=$(node exec n4 cat /etc/containerd/config.toml)
  muster node retry n4 || true
  check_eventually 120 "it keeps a file that Muster did not write" yes describe_matches n4 'hosts.toml exists, and Muster did not write it'
  node exec n4 rm "$file"
  muster node retry n4 || true
  wait_for_ready_nodes 4
  check_pull n4
  check "its configuration is unchanged" "$(node exec n4 cat /etc/containerd/config.toml)" "$config"
  edit '.pools[3].host.sysctls["net.core.somaxconn"] = 777'
  check_fails "it refuses a sysctl" roll_out
  check_output 'refuses sysctls, because its agent has --no-privileged-settings'
  revert
  check_succeeds "it is removed" muster node remove n4 --yes
  check "it has no password left" "$(node exec n4 sh -c 'find /etc/containerd/certs.d /etc/muster/proxy.env /var/lib/muster-host -type f 2>/dev/null; :')" ""
}

test_restore() {
  local number jobs since=$EPOCHREALTIME
  number=$(take_snapshot) jobs=$(host_jobs)
  set_accounts first "${PASSWORDS[0]}" second "${PASSWORDS[1]}" third "${PASSWORDS[3]}"
  echo "${PASSWORDS[3]}" >"$WORK/password"
  edit '.host.registries[0].username = "third"'
  muster cluster pause lab
  muster cluster apply -f "$WORK/cluster.yaml" --yes >/dev/null
  check_consistently 5 "a paused cluster changes no host" "" updated_since "$jobs"
  muster cluster resume lab
  muster wait cluster/lab --for condition=ConfigurationApplied --timeout 3m
  set_accounts third "${PASSWORDS[3]}"
  jobs=$(host_jobs)
  check_succeeds "the snapshot from before the new password is restored" muster cluster restore lab --snapshot "$number" --yes
  forget_writes_since "$since"
  check_pull n1
  check_pull n2
  check_succeeds "the cluster file is applied again" roll_out
  check_eventually 60 "the cluster has its configuration" True/Applied condition ConfigurationApplied
  check "no node needed its settings again" "$(updated_since "$jobs")" ""
}

test_s3() {
  background "$HERE/s3.sh" 192.0.2.1 "$WORK/s3" 2>"$WORK/s3.log"
  retry 60 in_lab curl -s http://192.0.2.1:8333
  in_lab iptables --append INPUT --in-interface br0 --protocol tcp --dport 8333 --jump REJECT
  { cat "$WORK/s3/credentials"; echo "HTTP_PROXY=http://site:${PASSWORDS[2]}@192.0.2.1:3128"; } | node exec s1 install -m 600 /dev/stdin /etc/muster/server-proxy.env
  printf '[Service]\nEnvironmentFile=/etc/muster/server-proxy.env\n' | node exec s1 install -D -m 644 /dev/stdin /etc/systemd/system/muster.service.d/proxy.conf
  printf '[backups]\ndestination = "s3://backups/lab?endpoint=http://192.0.2.1:8333"\nrecipient = "%s"\n' \
    "$(muster fleet backup key "$WORK/backup.key" 2>&1 | grep -om1 'age1[a-z0-9]*')" |
    node exec s1 sh -c 'cat >>/etc/muster/server.toml && systemctl daemon-reload && systemctl restart muster'
  check_succeeds "a backup reaches S3" retry 120 muster fleet backup now
  check "it went through the proxy" "$(grep -m1 -c 'CONNECT 192.0.2.1:8333' "$SITE/proxy.log")" 1
}

check_no_credentials() {
  local name secret
  section "credentials"
  mkdir "$WORK/public"
  muster fleet support "$WORK/support.tar.gz" >/dev/null
  tar -xf "$WORK/support.tar.gz" -C "$WORK/public"
  cp "$WORK"/{commands.log,apply.txt} "$WORK/public"
  { muster events -o json; muster get clusters -o json; muster get jobs -o json; muster cluster export lab; kubectl get pods,events -A -o json; } >"$WORK/public/api"
  for name in s1 "${NODES[@]}"; do node exec "$name" journalctl --all >"$WORK/public/journal-$name"; done
  for name in "${NODES[@]}"; do { muster logs "node/$name"; node exec "$name" systemctl show containerd; } >"$WORK/public/node-$name"; done
  node exec s1 cp -a /var/lib/muster "$WORK/public/data"
  check "the search finds what is no secret" "$(grep -rlaF "$PRIVATE" "$WORK/public"/{data,journal-n2,api} | grep -c -m3 .)" 3
  for secret in "${PASSWORDS[@]}" "${PASSWORDS[2]//[-.]*/}%2D" "$(printf 'first:%s' "${PASSWORDS[0]}" | base64)" "$(printf 'second:%s' "${PASSWORDS[1]}" | base64)"; do
    check "no log, event, support bundle or stored record has a password" "$(grep -rlaF "$secret" "$WORK/public" | xargs)" ""
  done
  check "only root can read them on a node" "$(node exec n2 stat -c %a /etc/muster/proxy.env /var/lib/muster-host/applied.json "/etc/containerd/certs.d/$PUBLIC/hosts.toml" | xargs)" "600 600 600"
}

section "plain machines form a cluster"
build_repositories "${KUBERNETES#v}" ethtool systemd-timesyncd >"$WORK/repositories.log" 2>&1
sign_repository "$WORK/kubernetes" "${KUBERNETES#v}"
create_bundle "${KUBERNETES#v}" "$WORK/bundle.tar" >/dev/null
PLAIN=1 machines "${NODES[@]}"
start_site
for name in n1 n2; do node exec "$name" sh -c 'echo "deb [trusted=yes] http://192.0.2.1:8000/debian /" >/etc/apt/sources.list'; done
serve
muster fleet bundle upload "$WORK/bundle.tar" >/dev/null
rm "$WORK/bundle.tar"
cp "$SITE/second-ca.pem" "$WORK/ca.pem"
echo wrong-password >"$WORK/password"
echo "${PASSWORDS[2]}" >"$WORK/proxy-password"
write_cluster
muster cluster apply -f "$WORK/cluster.yaml" >"$WORK/apply.txt"
for name in "${NODES[@]}" n4; do save_agent_command "$name" <"$WORK/apply.txt"; done
agents "${NODES[@]}"
check_eventually 300 "a wrong CA stops n1 before its join, and the issuer is named" yes describe_matches n1 'does not trust .* issued by "CN=first-ca"'
cp "$SITE/first-ca.pem" "$WORK/ca.pem"
muster cluster apply -f "$WORK/cluster.yaml" >/dev/null
check_eventually 90 "so does a wrong password" yes describe_matches n1 'refuses the credentials'
echo "${PASSWORDS[0]}" >"$WORK/password"
muster cluster apply -f "$WORK/cluster.yaml" >/dev/null
muster wait cluster/lab --for control-planes=1,workers=2 --timeout 6m
check "the control plane's images came through the proxy" "$(grep -m1 -c 'kube-apiserver/blobs.* 200 ' "$SITE/127.0.0.1:5000.log")" 1
check "no static Pod has the proxy" "$(count . node exec n1 sh -c 'grep -ril _proxy= /etc/kubernetes; grep -rl 3128 /etc/kubernetes/manifests; :')" 0
check "each containerd has its own format" "$(for name in n2 n3; do node exec "$name" grep ^version /etc/containerd/config.toml; done | xargs)" "version = 2 version = 3"
run_sections
check_no_credentials
verify_cluster 1 2
