# shellcheck shell=bash
# Sourced by the lab's tests, after `set -euo pipefail`. Provides machines, a Muster server, the observer and checks.
#
#   K8S_LAB   the Kubernetes version, as a directory below target/lab; built if it is missing. Default: target/lab/1.34.3
#   BIN       the directory of Muster's binaries. Default: target/debug
#   PROGRAMS  a directory with binaries that replace the downloaded ones; see prepare.sh
#   KEEP=1    leaves the machines running after a failure
#
# WORK is the test's directory, also mounted on the server's host. After a failure it is kept, with the logs of all machines.
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd) TOP=$(cd "$HERE/../.." && pwd) PATH=$PATH:/usr/sbin:/sbin
K8S_LAB=${K8S_LAB:-$TOP/target/lab/1.34.3} BIN=${BIN:-$TOP/target/debug}
SERVER_ADDRESS=192.0.2.2
# The control plane on which `kubectl` and `etcdctl` run.
CONTROL_PLANE=n1
# Background processes of the test, which end with it.
BACKGROUND=()
# A command that replaces the test after its lab has ended. sections.sh continues with it after a failure.
NEXT_RUN=()

# shellcheck source=tests/common.sh
. "$TOP/tests/common.sh"

# --- Checks

# Records a failure, and lets the test continue.
check() { # DESCRIPTION ACTUAL EXPECTED
  if [ "$2" = "$3" ]; then echo "ok: $1"; else echo "FAILED: $1: got '$2', expected '$3'"; touch "$WORK/failed"; fi
}
check_eventually() { # SECONDS DESCRIPTION EXPECTED COMMAND…
  local deadline=$((SECONDS + $1)) actual
  until actual=$("${@:4}" 2>/dev/null || true); [ "$actual" = "$3" ] || [ $SECONDS -ge $deadline ]; do sleep 1; done
  check "$2" "$actual" "$3"
}
# Checks that a command keeps printing the same for some time.
check_consistently() { # SECONDS DESCRIPTION EXPECTED COMMAND…
  local deadline=$((SECONDS + $1)) actual
  while actual=$("${@:4}" 2>/dev/null || true); [ "$actual" = "$3" ] && [ $SECONDS -lt $deadline ]; do sleep 1; done
  check "$2" "$actual" "$3"
}
# Runs a command without a terminal, prints its output and saves it as $WORK/output. Sets STATUS to its exit code.
capture() { STATUS=0; "$@" </dev/null >"$WORK/output" 2>&1 || STATUS=$?; sed 's/^/  | /' "$WORK/output"; } # COMMAND…
check_succeeds() { capture "${@:2}"; check "$1" "exit code $STATUS" "exit code 0"; }                       # DESCRIPTION COMMAND…
# A usage error, an unreachable server or a timeout does not count as a failure. Follow it with `check_output`, to check the reason.
check_fails() { capture "${@:2}"; check "$1" "exit code ${STATUS/#[134]/1, 3 or 4}" "exit code 1, 3 or 4"; } # DESCRIPTION COMMAND…
# Checks that each regular expression matches a line of the last captured output.
check_output() { local pattern; for pattern; do check "it prints /$pattern/" "$(grep -qE -- "$pattern" "$WORK/output" && echo yes)" yes; done; }
# Like `retry`, for a condition that the rest of the test needs. Ends the test if it times out.
require() { # SECONDS DESCRIPTION COMMAND…
  local start=$SECONDS
  retry "$1" "${@:3}" || die "$2: not after $1 s"
  echo "ok: $2, after $((SECONDS - start)) s"
}
# Prints the number of matching lines, or nothing if the command fails.
count() { local output; output=$("${@:2}") && grep -cE -- "$1" <<<"$output"; } # PATTERN COMMAND…

# --- Machines

node() { "$HERE/node.sh" "$@"; }
in_lab() { nsenter --net=/run/netns/muster-lab "$@"; }
# Runs a command in the lab's network until the test ends. It stands for a computer of its own, so it has priority over the machines.
background() {
  # shellcheck disable=SC2016 # for the inner shell
  (exec setsid nice -n -20 sh -c '[ ! -e /proc/self/autogroup ] || echo -20 >/proc/self/autogroup; exec "$@"' background \
    nsenter --net=/run/netns/muster-lab "$@") 8>&- &
  BACKGROUND+=($!)
}
# Serves 192.0.2.1:6443 from the API servers of n1 to n3.
start_balancer() { background "$HERE/fixtures/balancer.py" 2>>"$WORK/balancer.log"; }
# Serves a version's binaries and checksums over HTTPS, as dl.k8s.io does, and sets BINARIES_URL to the template for --binaries-url.
# It uses the registry's name and certificate, which all machines trust.
serve_binaries() { # VERSION [DIRECTORY]
  local lab
  "$HERE/prepare.sh" --mirror "$1"
  lab=$(dirname "$K8S_LAB")
  background "$HERE/fixtures/https-files.py" 192.0.2.1 8444 "${2:-$lab/$1/mirror}" "$lab"/tls/registry.{crt,key} >"$WORK/binaries.log" 2>&1
  retry 30 grep -x 8444 "$WORK/binaries.log" || die "cannot serve the binaries: $(cat "$WORK/binaries.log")"
  # shellcheck disable=SC2034 # for the test
  BINARIES_URL="https://$(sed -n '1s|/.*||p' "$K8S_LAB/images/names"):8444/release/v{version}/bin/linux/{arch}/{name}"
}
# Runs FUNCTION for each argument in parallel.
for_each() { # FUNCTION ARGUMENT…
  local argument job jobs=()
  for argument in "${@:2}"; do "$1" "$argument" & jobs+=($!); done
  for job in "${jobs[@]}"; do wait "$job"; done
}

# Builds Muster's debs from $BIN, once for all labs, and copies them into WORK.
build_packages() {
  local cache stamp
  cache=$(dirname "$K8S_LAB")/packages
  stamp=$(cd "$TOP" && find "$BIN"/muster{,-agent} deploy -type f -printf '%f %s %T@\n' | sort | sha256sum | cut -c1-16)
  mkdir -p "$cache"
  (
    flock 7
    if [ ! -d "$cache/$stamp" ]; then
      rm -rf "${cache:?}"/*/
      "$TOP/deploy/package.sh" --from-binaries "$BIN" --out "$cache/new" >/dev/null
      mv "$cache/new" "$cache/$stamp"
    fi
    cp "$cache/$stamp"/*.deb "$WORK/"
  ) 7>"$cache/lock"
}
install_package() { # NODE PACKAGE
  node exec "$1" sh -c 'cat >/run/package.deb && dpkg --install /run/package.deb && rm /run/package.deb' <"$(echo "$WORK/$2"_*.deb)" >>"$WORK/dpkg.log" 2>&1
}
# Boots a new machine, and installs the agent's package.
machine() { node up "$@"; install_package "$1" muster-agent; } # NODE [ADDRESS]
machines() { for_each machine "$@"; }
image() { grep "/$1:" "${2:-$K8S_LAB}/images/names"; } # NAME [DIRECTORY]
tools_image() { echo "$(sed -n '1s|/.*||p' "$K8S_LAB/images/names")/lab/tools:1"; }
import_image() { node exec "$1" ctr -n k8s.io images import - <"$2" >/dev/null; } # NODE ARCHIVE

# Starts the agent's service with the command that `apply` saved for this node.
agent() { sed 's/muster-agent run /muster-agent install /' "$WORK/line-$1" | node exec "$1" sh -s >>"$WORK/install-$1.log" 2>&1; } # NODE
agents() { for_each agent "$@"; }
# Replaces the arguments of the agent's service.
agent_arguments() { # NODE ARGUMENT…
  printf '[Service]\nExecStart=\nExecStart=muster-agent %s\n' "${*:2}" |
    node exec "$1" sh -c 'install -D -m 644 /dev/stdin /etc/systemd/system/muster-agent.service.d/lab.conf && systemctl daemon-reload'
}
# Starts a software TPM at /run/tpm. Its state outlives the machine.
attach_tpm() { # NODE
  local root
  root=$(node root "$1")
  mkdir -p "$WORK/tpm-$1"
  [ ! -e "$WORK/tpm-$1.pid" ] || kill -KILL "$(<"$WORK/tpm-$1.pid")" || true
  setsid nsenter --net=/run/netns/muster-lab swtpm socket --tpm2 --tpmstate "dir=$WORK/tpm-$1" --server "type=unixio,path=$root/run/tpm" \
    --flags not-need-init,startup-clear </dev/null >>"$WORK/tpm.log" 2>&1 8>&- &
  echo $! >"$WORK/tpm-$1.pid"
  retry 30 test -S "$root/run/tpm"
  agent_arguments "$1" run --tpm /run/tpm
}

# --- Muster

muster() { node exec s1 muster "$@"; }
server_host() { SHARE=$WORK node up "$1"; install_package "$1" muster; } # NAME
# Installs the first server on s1, or starts it again.
serve() {
  [ -e /run/muster-lab/s1 ] || server_host s1
  muster server init >>"$WORK/server-init.log" 2>&1 || { cat "$WORK/server-init.log" >&2; return 1; }
}
# Adds s2 and s3 to the running s1, and waits until all three vote.
add_servers() {
  local id line joining approved=()
  for id in 2 3; do
    [ -e "/run/muster-lab/s$id" ] || server_host "s$id"
    node exec "s$id" muster server init --no-start >>"$WORK/server-init.log" 2>&1
    line=$(muster server token create 2>&1 | grep -o 'echo mst-.*')
    rm -f "$WORK/join-$id"
    node exec "s$id" sh -s <<<"${line/muster server join/muster-on-disk server join}" >"$WORK/join-$id" 2>&1 & joining=$!
    retry 60 grep 'server approve' "$WORK/join-$id" || { cat "$WORK/join-$id" >&2; return 1; }
    # A restored fleet does not reuse the IDs of its lost servers.
    approved+=("$(grep -oPm 1 'server approve \K[0-9]+' "$WORK/join-$id")")
    muster server approve "${approved[-1]}" --yes --fingerprint "$(grep -om 1 'sha256:[0-9a-f]*' "$WORK/join-$id")" >/dev/null
    wait "$joining"
    node exec "s$id" muster server init >>"$WORK/server-init.log" 2>&1
  done
  for id in "${approved[@]}"; do retry 60 muster server promote "$id"; done
  retry 90 has_three_voters
}
# Prints the value of a metric without labels. Fails if the server does not answer.
metric() { in_lab curl -sf -m 3 "http://192.0.2.$((${1#s} + 1)):9080/metrics" | awk -v name="$2" '$1 == name { print $2 }'; } # SERVER NAME
# Prints the leader's host, such as s2. Fails if no server leads.
leader() {
  local name
  for name in s1 s2 s3; do
    if [ -e "/run/muster-lab/$name" ] && [ "$(metric "$name" muster_raft_is_leader)" = 1 ]; then echo "$name"; return; fi
  done
  return 1
}
has_leader_except() { local name; name=$(leader) && [ "$name" != "$1" ]; } # SERVER
# Prints the exit code of `muster status`.
status_code() { local code=0; muster status >/dev/null 2>&1 || code=$?; echo "$code"; }
# Reads the output of `muster status -o json`, and prints its first problem as "CONDITION: TEXT", or else as "KIND: TEXT".
first_problem() { jq -r '.verdict.problems[0] // empty | "\(.condition // .kind): \(.what)"'; }
# Prints the conditions of a cluster, one per line: TYPE STATUS/REASON [NODE,…] MESSAGE.
conditions() { # [CLUSTER]
  muster get clusters "${1:-lab}" -o json |
    jq -r '.conditions[]? | "\(.type) \(.status)/\(.reason) [\(.nodes | join(","))] \(.message)"'
}
condition() { conditions "${2:-}" | awk -v type="$1" '$1 == type { print $2 }'; } # TYPE [CLUSTER]: prints STATUS/REASON
unhealthy_conditions() { conditions "${1:-}" | awk '$1 == "Drifted" || $2 !~ /^(True|NotApplicable)\//'; } # [CLUSTER]
is_healthy() { local unhealthy; [ "$(status_code)" = 0 ] && unhealthy=$(unhealthy_conditions "${1:-}") && [ -z "$unhealthy" ]; } # [CLUSTER]
# Waits until `muster status` exits with 0 and every condition is healthy. Fails with both outputs after the timeout.
wait_until_healthy() { # SECONDS [CLUSTER]
  retry "$1" is_healthy "${2:-}" || { muster status || true; unhealthy_conditions "${2:-}"; return 1; } >&2
}
last_operation() { muster get operations -o json | jq -r --arg type "$1" '[.items[] | select(.type == $type).id] | max_by(.[3:] | tonumber)'; } # TYPE
cancel_operation() { muster operation cancel "$(last_operation "$1")" --yes; } # TYPE
# Kills a server. It stays down until `serve`.
kill_server() { node exec "${1:-s1}" sh -c 'systemctl kill --signal KILL muster; systemctl stop muster'; }
# Applies a cluster file for the lab's version as $WORK/cluster.yaml, and saves the agent's command for each of these nodes.
# $APPROVAL overrides csrApproval.
apply() { # FILE NODE…
  local name
  with_lab_version "$1" | sed ${APPROVAL:+-e '/csrApproval:/d' -e "s/^    version:.*/&\n    csrApproval: $APPROVAL/"} -e '' >"$WORK/cluster.yaml"
  muster cluster apply -f "$WORK/cluster.yaml" >"$WORK/apply.txt"
  for name in "${@:2}"; do save_agent_command "$name" <"$WORK/apply.txt"; done
  grep -o 'mst-[a-z0-9]*-[a-z0-9]*' "$WORK/apply.txt" >>"$WORK/tokens.txt" || true
}
# Reads the output of `muster cluster apply`, and saves the agent's command for a node.
save_agent_command() { awk -v name="$1" '$1 == "#" && $2 == name { getline; print }' >"$WORK/line-$1"; grep -q muster-agent "$WORK/line-$1"; } # NODE
# Prints a cluster file for the lab's version. A test that upgrades the cluster sets $TO to the target version, such as 1.35.6.
with_lab_version() { # FILE
  local minor
  minor=$(cut -d. -f2 <<<"${TO:-$KUBERNETES}")
  sed "s/version: v[0-9.]*/version: $KUBERNETES/" "$1" |
    if [ "$minor" -ge 35 ] && [ ! -e /sys/fs/cgroup/cgroup.controllers ]; then allow_cgroup_v1; else cat; fi
}
# Filters a cluster file. Since Kubernetes 1.35, the kubelet and kubeadm each refuse cgroup v1 by default.
# Only spec.kubeadm is rewritten, because tests edit the other lines with sed. Debian's Python is the one that has python3-yaml.
allow_cgroup_v1() {
  /usr/bin/python3 -c '
import json, re, sys, yaml
text = sys.stdin.read()
kubeadm = yaml.safe_load(text)["spec"].get("kubeadm") or {}
kubeadm.setdefault("kubelet", {})["failCgroupV1"] = False
for command in "init", "join":
    kubeadm.setdefault(command, {}).setdefault("nodeRegistration", {}).setdefault("ignorePreflightErrors", []).append("SystemVerification")
print(re.sub(r"(?m)^  kubeadm:.*\n(   .*\n)*", "", text) + "  kubeadm: " + json.dumps(kubeadm))'
}
# Saves the agent's command with a new token for one node.
new_token() { # MACHINE POOL [NODE-NAME]
  muster token create --cluster lab --pool "$2" --node "${3:-$1}" 2>&1 | grep -m1 -o 'echo mst-.*' >"$WORK/line-$1"
  grep -o 'mst-[a-z0-9]*-[a-z0-9]*' "$WORK/line-$1" >>"$WORK/tokens.txt"
}
root_pin() { muster -q snippet kernel-args | grep -o 'muster.ca=sha256:[0-9a-f]*' | cut -d= -f2; }
# Saves the agent's command without a token, so that the machine waits for approval.
no_token() { echo "muster-agent run --server $SERVER_ADDRESS:9443 --ca-hash $(root_pin)" >"$WORK/line-$1"; } # MACHINE
# Prints the ID of the machine with this host name that waits for approval. Fails if there is none.
waiting_id() { muster get nodes -o json | jq -er --arg host "$1" '.items[] | select(.phase == "PendingApproval" and .facts.hostname == $host) | .id'; } # HOST
describe_matches() { muster describe node "$1" | grep -E -- "$2" >/dev/null && echo yes; } # NODE PATTERN
# Runs a command that `muster node join-command` has printed, unmodified in a POSIX shell.
run_join_command() { timeout "${3:-300}" "$HERE/node.sh" exec "$1" sh -s <"$2" 2>&1; } # NODE FILE [SECONDS]
token_id() { grep -oE '(--token |"token":")[a-z0-9]+' "$1" | grep -oE '[a-z0-9]+$'; } # FILE with a join command
redacted() { sed 's/\(--token [a-z0-9]*\|"token":"[a-z0-9]*\)\.[a-z0-9]*/\1.…/; s/\("certificateKey":"\)[0-9a-f]*/\1…/' "$@"; }

# Stops the server, and searches its data, the journals and all output for every secret of the run.
scan_for_secrets() { # NODE…
  local name
  mkdir "$WORK/scan"
  muster events -o json >"$WORK/scan/events.json"
  in_lab curl -sf "http://$SERVER_ADDRESS:9080/metrics" >"$WORK/scan/metrics.txt"
  for name; do { muster logs "node/$name"; muster describe node "$name" -o json; } >"$WORK/scan/node-$name.txt"; done
  node exec s1 sh -c "systemctl stop muster && cp -a /var/lib/muster $WORK/scan/data"
  (umask 077; node exec s1 systemd-creds decrypt --name=seal-key /etc/muster/seal-key.cred - | od -An -v -tx1 | tr -d ' \n' >"$WORK/seal.key")
  for name in s1 "$@"; do node exec "$name" journalctl --no-pager --all >"$WORK/scan/journal-$name.txt"; done
  touch "$WORK"/{tokens.txt,cmdlines.txt,describe.json}
  "$BIN/secret_scan" "$WORK/scan/data" "$WORK/seal.key" --also "$WORK/tokens.txt" "$WORK"/{scan,cmdlines.txt,describe.json,*.log}
}

# --- The cluster, asked directly

kubectl() { node exec "$CONTROL_PLANE" kubectl --kubeconfig /etc/kubernetes/admin.conf "$@"; }
# Uses kubeadm's client certificate, or else the settings of Kubespray's etcd service.
etcdctl() {
  # shellcheck disable=SC2016 # for the machine's shell
  node exec "$CONTROL_PLANE" sh -c '
    if [ ! -e "$0/healthcheck-client.crt" ] && [ -e /etc/etcd.env ]; then exec env $(grep ^ETCDCTL_ /etc/etcd.env) etcdctl "$@"; fi
    exec etcdctl --endpoints https://127.0.0.1:2379 --cacert "$0/ca.crt" --cert "$0/healthcheck-client.crt" --key "$0/healthcheck-client.key" "$@"
  ' "${CERTIFICATES:-/etc/kubernetes/pki}/etcd" "$@"
}
etcd_members() { etcdctl member list -w table; }
# Prints the names of etcd's voters, and "learner" for each other member.
members() { etcdctl member list | awk -F', ' '{ print $2 == "started" && $6 == "false" ? $3 : "learner" }' | sort | xargs; }
member_id() { etcdctl member list | awk -F', ' -v name="$1" '$3 == name { print $1 }' | grep .; } # NODE
# Prints the HTTP status of an anonymous request for cluster-info.
cluster_info() { in_lab curl -sk -o /dev/null -w '%{http_code}' https://192.0.2.11:6443/api/v1/namespaces/kube-public/configmaps/cluster-info; }
# Prints the number of CAs in a kubeconfig.
authorities() { # [FILE [NODE]]
  node exec "${2:-n1}" sed -n 's/.*certificate-authority-data: //p' "/etc/kubernetes/${1:-admin.conf}" | base64 -d | grep -c BEGIN
}
add_second_ca() { # NODE FILE…
  # shellcheck disable=SC2016 # for the machine's shell
  node exec "$1" sh -c 'cd /etc/kubernetes
    sed -i "s|certificate-authority-data: .*|certificate-authority-data: $(cat pki/ca.crt pki/front-proxy-ca.crt | base64 -w0)|" "$@"' add-ca "${@:2}"
}
wait_for_ready_nodes() { check_eventually 180 "$1 Nodes are Ready" "$1" count ' Ready' kubectl get nodes --no-headers; } # NUMBER
# Checks that a removal has left nothing of the cluster on a machine.
check_clean() { # NODE
  check "$1 has no files of the cluster" \
    "$(count . node exec "$1" sh -c 'find /etc/kubernetes /var/lib/etcd /var/lib/cni -type f ! -name .kubelet-keep 2>/dev/null; :')" 0
  check "$1 runs nothing of the cluster" \
    "$(count . node exec "$1" sh -c 'pgrep -l ^etcd; pgrep -l ^kube-; pgrep -l ^keepalived; systemctl is-active kubelet | grep -x active; :')" 0
  check "$1 has no bridge, Pod route or virtual IP" "$(count "cni0|10\.244\.${VIRTUAL_IP:+|$VIRTUAL_IP}" node exec "$1" sh -c 'ip -o address; ip route')" 0
}
check_approvals() {
  # Pending requests have no reason. There may be no requests at all, because Muster issues a kubelet's first certificate itself.
  local reasons; reasons=$(kubectl get csr -o jsonpath='{.items[*].status.conditions[*].reason}')
  check "only Muster approved CSRs" "$(xargs <<<"${reasons//MusterApproved/}")" ""
  check "automatic CSR approval is off" "$(kubectl get clusterrolebindings -o name | grep -ci autoapprove)" 0
}

observer() { in_lab "$HERE/fixtures/observer.py" "$1" "$WORK/observer" "${@:2}"; }
has_initialised() {
  node exec "$CONTROL_PLANE" sh -c '[ -e /etc/kubernetes/admin.conf ] && ! pgrep -x kubeadm' &&
    kubectl -n kube-system get services -l k8s-app=kube-dns -o name | grep .
}
set_up_observer() {
  local directory=$WORK/observer
  sed "s|TOOLS_IMAGE|$(tools_image)|" "$HERE/fixtures/observer.yaml" | kubectl apply --server-side --validate=false -f - &&
    kubectl -n observer create token observer --duration 24h >"$directory/token" &&
    node exec "$CONTROL_PLANE" sh -c 'cat /etc/kubernetes/*/ca.crt' >"$directory/ca.crt" &&
    node exec "$CONTROL_PLANE" sed -n 's/^ *server: //p' /etc/kubernetes/admin.conf | sed 's/k8s\.prod/192.0.2.11/' >"$directory/server"
}
# Starts the observer as soon as `kubeadm init` has completed.
start_observer() {
  rm -rf "$WORK/observer"
  mkdir "$WORK/observer"
  (
    until [ -e "/run/muster-lab/$CONTROL_PLANE" ] && has_initialised && set_up_observer; do sleep 1; done >/dev/null 2>&1
    exec nice -n -20 nsenter --net=/run/netns/muster-lab "$HERE/fixtures/observer.py" run "$WORK/observer" 2>"$WORK/observer/errors"
  ) 8>&- &
  OBSERVER=$!
}
# Gives the observer the current CAs and a new token, as a user must before the old keys are distrusted.
refresh_observer() {
  node exec n1 cat /etc/kubernetes/pki/ca.crt >"$WORK/ca.crt" &&
    kubectl -n observer create token observer --duration 24h >"$WORK/token" &&
    mv "$WORK"/{ca.crt,token} "$WORK/observer/"
}
wait_for_observer() { check_eventually 180 "the API, DNS and a Service work" "[]" failing_probes "$EPOCHREALTIME"; }
failing_probes() { local probes; probes=$(observer failing "$1") && echo "[$probes]"; } # SINCE
lost_writes() { local lost; lost=$(observer lost) && wc -w <<<"$lost"; }
check_longest_outage() { # PROBE SECONDS [SINCE]
  local longest; longest=$(observer longest "$1" "${3:-0}")
  check "the longest outage of $1, $longest s, is below $2 s" "$((${longest%.*} < $2))" 1
}

# Checks the final state without asking Muster: Nodes, versions, etcd's members, DNS, a Service and every acknowledged write.
# EXTERNAL_ETCD=1 is for control planes without etcd, and API_TOKEN for API servers that hide their version from anonymous clients.
verify_cluster() ( # CONTROL-PLANES WORKERS [VERSION]
  local version=${3:-$KUBERNETES} nodes=$(($1 + $2)) addresses address
  section "verify the cluster"
  node_summary() { kubectl get nodes --no-headers | awk -v version="$version" '$2 ~ /^Ready/ && $5 == version { ready++ } END { print ready + 0 "/" NR }'; }
  api_version() {
    in_lab curl -skf -m 5 "https://$1:6443/readyz" -o /dev/null &&
      in_lab curl -sk -m 5 ${API_TOKEN:+--oauth2-bearer "$API_TOKEN"} "https://$1:6443/version" | jq -r .gitVersion
  }
  voters() { etcdctl member list | awk -F', ' '{ print $2 == "started" && $6 == "false" ? $4 : "learner " $4 }' | sort | xargs; }
  check_eventually 180 "all Nodes are Ready at $version" "$nodes/$nodes" node_summary
  mapfile -t addresses < <(kubectl get nodes -l node-role.kubernetes.io/control-plane -o json | jq -r '.items[].status.addresses[0].address' | sort)
  check "the cluster has $1 control planes" "${#addresses[@]}" "$1"
  for address in "${addresses[@]}"; do check_eventually 120 "the API server at $address is ready at $version" "$version" api_version "$address"; done
  [ -n "${EXTERNAL_ETCD:-}" ] ||
    check_eventually 30 "etcd has one voter per control plane, and no other member" "$(printf 'https://%s:2380\n' "${addresses[@]}" | xargs)" voters
  # The observer's probes need only one working Node.
  unready_daemonsets() {
    # Without --raw, kubectl also prints an empty list if the request fails.
    kubectl get --raw /apis/apps/v1/daemonsets | jq -c '[.items[] | select(.status.numberReady < .status.desiredNumberScheduled) | .metadata.name]'
  }
  check_eventually 120 "kube-proxy and the network plugin run on every Node" "[]" unready_daemonsets
  wait_for_observer
  check_eventually 30 "no acknowledged write is lost" 0 lost_writes
  check "the observer ran without errors" "$(cat "$WORK/observer/errors")" ""
  observer outages
  touch "$WORK/verified"
)

# --- Start and end

save_logs() {
  local machine name
  mkdir -p "$WORK/logs"
  timeout 30 "$HERE/node.sh" exec s1 sh -c 'muster get jobs; muster events; muster get nodes -o wide; muster status' >"$WORK/logs/muster.txt" 2>&1
  timeout 30 "$HERE/node.sh" exec s1 muster get clusters -o json >"$WORK/logs/clusters.json"
  jq -c '.items[].conditions[]? | select(.type == "Drifted" or (.status != "True" and .status != "NotApplicable"))' "$WORK/logs/clusters.json" >>"$WORK/logs/muster.txt"
  { kubectl --request-timeout 5s get nodes,pods -A -o wide && kubectl get events -A; } >"$WORK/logs/cluster.txt" 2>&1
  for machine in /run/muster-lab/[ns][1-9]; do
    name=${machine##*/}
    node exec "$name" journalctl --no-pager -o short-precise >"$WORK/logs/$name.journal"
    cp -r "$(node root "$name")/var/log/pods" "$WORK/logs/$name-pods"
  done
}
cleanup() {
  local status=$? command=$BASH_COMMAND journal
  set +e
  trap '' TERM INT
  [ "$status" = 0 ] || echo "the test ended at: $command" >&2
  [ ! -e "$WORK/failed" ] || status=1
  if [ "$status" = 0 ] && [ ! -e "$WORK/verified" ]; then echo "error: the test did not call verify_cluster" >&2; status=1; fi
  if [ "$status" != 0 ]; then
    save_logs >/dev/null 2>&1
    tail -n 60 "$WORK/logs/muster.txt" >&2
    # CI keeps only this output.
    for journal in "$WORK"/logs/n?.journal; do
      grep -E 'command failed|level=fatal|CrashLoopBackOff|Failed with result|muster-agent.* (WARN|ERROR) ' "$journal" | tail -n 6 | cut -c1-400 >&2
    done
    echo "logs: $WORK/logs" >&2
  fi
  kill "${BACKGROUND[@]}" "$OBSERVER" 2>/dev/null
  if [ "$status" = 0 ] || [ -z "${KEEP:-}" ]; then node end; fi
  if [ "$status" = 0 ]; then rm -r "$WORK"; else rm -f "$WORK"/*.deb; fi
  if [ "${#NEXT_RUN[@]}" -gt 0 ] && [ -z "${KEEP:-}" ]; then
    section "a new cluster for the remaining sections"
    trap - TERM INT
    EARLIER_LOGS="${EARLIER_LOGS:-} $WORK/logs" exec "${NEXT_RUN[@]}" 8>&-
  fi
  [ -z "${EARLIER_LOGS:-}" ] || die "earlier sections have failed; logs:$EARLIER_LOGS"
  exit "$status"
}

[ "$(id -u)" = 0 ] || die "the lab requires root: sudo $0"
{ [ -x "$BIN/muster" ] && [ -x "$BIN/muster-agent" ]; } || die "$BIN has no Muster binaries; run: cargo build --workspace --bins"
# Machine names and addresses are fixed, so tests take turns unless apart.sh separates them. Daemons must not inherit the lock (8>&-).
exec 8>/run/lock/muster-lab
flock --nonblock 8 || { echo "waiting for another test to end"; flock 8; }
[ ! -e /run/muster-lab ] || die "the lab already has machines; remove them with: $HERE/node.sh end"
"$HERE/prepare.sh" "$(basename "$K8S_LAB")"
K8S_LAB=$(realpath "$K8S_LAB") BIN=$(realpath "$BIN") KUBERNETES=v$(basename "$K8S_LAB")
export K8S_LAB no_proxy='*'
mkdir -p "$(dirname "$K8S_LAB")/runs"
WORK=$(mktemp -d "$(dirname "$K8S_LAB")/runs/$(basename "$0" .sh)-XXXXXX")
start_observer
trap cleanup EXIT
trap 'exit 143' TERM INT
build_packages
sed "s|TOOLS_IMAGE|$(tools_image)|" "$HERE/fixtures/network-plugin.yaml" >"$WORK/network-plugin.yaml"
