# shellcheck shell=bash disable=SC2034
# The set-up of each example, by section of the manual. run.sh and fixtures.sh define what these functions call.
# Each step is a statement of its own, because `set -e` ignores a failure before `&&`.

# The release from which the manual upgrades.
PREVIOUS_RELEASE=v1.35.6
# Patterns of lines that many commands print.
PROMPT='\[y/N\]' CONFIGURED='^cluster/prod configured|^  spec\.' PLAN='^prod: |^  [a-z0-9.]+ +\d' WAITED='^cluster/prod'
CREATED='^cluster/prod created|^Endpoint|^CA pin'

# --- Getting started

upgrade_plan() { VERSION=$PREVIOUS_RELEASE; cluster; }
demo() { show 1 '^3 servers|^Watch it' … '^11 of 11' … '^Nothing was lost'; }

# --- Provisioning

add_node() {
  own_server; small_cluster
  show 3 '^Node:|^Key fingerprint' … "$PROMPT" 'approved as' …
  show 4 … 'is Ready'
}
air_gap() {
  bundle; WORKER='      install: { software: bundle }'; cluster_file
  skip 1
  show 2 '^verifying' … '^bundle .*uploaded,…'
  show 3 "$CREATED" …
}
approve_machines() {
  empty_cluster; pending cp1 cp2 cp3 w1 w2
  show 1 …
  show 2 '^NAME' '^cp1|FINGERPRINT' … '^Do the machines.*keys\?…' 'approved as' …
  show 3 … 'Next:'
  stop_at 4 '^NAME'; show 4 …
}
addon() { # PAGE MANIFEST…
  local file
  small_cluster
  for file in "${@:2}"; do manifest "$file"; done
  SPEC=$(spec_of "$1"); cluster_file
  skip 1
  show 2 "$CONFIGURED" …
  show 3 … "$WAITED"
}
calico() { addon provisioning/calico.md calico.yaml; }
metallb() { addon provisioning/metallb.md metallb-native.yaml metallb-pool.yaml; }
cni() {
  small_cluster; manifest kube-flannel.yml
  SPEC=$(spec_of provisioning/cni.md | grep addons); cluster_file
  show 1 "$CONFIGURED" …
  show 2 … "$WAITED"
  show 3 … "$WAITED"
}
create_cluster() { manifest kube-flannel.yml; block_of provisioning/create-cluster.md yaml >prod.yaml; }
diskless() {
  small_cluster
  show 1 …
  before 2 'stop_process w1; rm -r w1; start_agent w1; await --replace muster get nodes'
}
distributions() {
  small_cluster
  await '^No problems' muster status
  show 1 '^No problems' …
}
ha_endpoint() {
  ENDPOINT='virtualIP: 192.0.2.100'; cluster_file
  show 1 '^cluster/prod created|^Endpoint' …
  before 2 join cp1 cp2 cp3
  show 2 … "$WAITED"
  show 3 … "$WAITED"
  show 4 … '^  VirtualIPReady|is held by' …
}
host_network() {
  small_cluster
  WORKER=$(worker_of provisioning/host-network.md | sed '/^      nodes:/,$d; s/{address}/192.0.2.27/'); cluster_file
  show 2 … "$PLAN" … "$PROMPT" … 'has completed' …
  show 3 …
}
install_agent() {
  own_server; empty_cluster
  before 2 muster wait node/w1 --for phase=PendingApproval --timeout 2m
}
inventories() {
  empty_cluster
  block_of provisioning/inventories.md text 2 | sed "/^w1/s/52:[^,]*/$(mac_of w1)/; /^w2/s/52:[^,]*/$(mac_of w2)/" >rack7.csv
  show 1 'dry run|\[w1\]' …
  show 2 '^cluster/prod configured' … '^Next:'
  before 3 pending w1 w2
  show 3 … "$PROMPT" 'approved as' …
}
join_without_agent() { empty_cluster; join cp1; show 2 …; }
maas() {
  own_server; empty_cluster
  skip 1; printf '%s\n' name,mac "w1,$(mac_of w1)" >machines.csv
  show 2 "$CONFIGURED" …
  show 3 …
  skip 4; before 5 pending w1
  show 5 '^NODE|^w1|FINGERPRINT' … "$PROMPT" 'approved as' …
}
node_software() {
  air_gap
  show 3 '^cluster/prod created' …
  before 4 join cp1 w1
  show 4 … '^Phase:|^Message:' …
  show 5 …
}
pipelines() {
  small_cluster; WORKER='      maxUnavailable: 2'; cluster_file
  exits 2 1
  show 3 "$CONFIGURED" …
  show 4 … "$WAITED"
}

# --- Clusters

add_ons() {
  small_cluster; manifest kube-flannel.yml
  SPEC=$(spec_of clusters/add-ons.md | sed -n 1,2p); cluster_file
  show 2 "$CONFIGURED" …
  show 3 … "$WAITED"
}
encryption() {
  small_cluster
  block_of clusters/api-server-security.md yaml | sed "s|BASE64-KEY|$(head -c 32 /dev/urandom | base64)|" >encryption.yaml
  SPEC=$(spec_of clusters/api-server-security.md 2); cluster_file
  show 1 '^Changes' … '^New writes.*for secrets\.…' '^prod: ' … "$PROMPT" "$CONFIGURED" …
  show 2 … "$WAITED"
}
certificates() {
  small_cluster
  show 1 … '^Certificates of control planes' '^  ' …
  show 2 … 'new certificates' 'has completed'
}
change_configuration() {
  small_cluster; SPEC=$(spec_of clusters/change-configuration.md); cluster_file
  show 1 "$CONFIGURED" "$PLAN" …
  show 2 … "$PROMPT" …
  show 3 … "$WAITED"
}
change_endpoint() {
  small_cluster; ENDPOINT='endpoint: "api.prod:6443"'; cluster_file
  show 1 '^Changes' '→ api.prod:6443…' … 'must keep working.*complete;…' "$PROMPT" …
  show 2 … "$WAITED"
  show 3 … 'the current context is.*;…' …
}
compromised_keys() {
  cluster
  show 1 'locked$' …
  show 2 '^prod: .*service-account…' '^  replace' 'OUTAGE.* s,…' … "$PROMPT" … 'has completed'
}
delete_cluster() {
  small_cluster
  # A reset ends the API server and the agents.
  skip 1; fault cp1 ApiServerDown; await 'APIServersReady +False' muster describe cluster prod
  stop_process cp1; stop_process w1
  await 'Agents: +0 connected' muster status
  exits 2 1; show 2 … "$PROMPT" 'deleted$' '^error: .*could not be restored\.…' …
}
reboot() {
  cluster
  show 1 '^Reboot' … '^Dry run'
  show 2 "$PROMPT" … 'rebooted$' 'has completed'
}
snapshots() {
  small_cluster
  show 2 …
  show 3 '^prod.tar' …
}
facts() {
  small_cluster
  show 2 … '^Preflight:' '^  kube|^  Runtime' …
}
host_settings() {
  small_cluster; SPEC=$(spec_of clusters/host-settings.md | grep -E 'host:|timeServers'); cluster_file
  show 1 "$CONFIGURED" "$PLAN" …
  show 2 … "$PROMPT" … 'has completed' …
}
kubeconfig() {
  small_cluster
  show 1 … 'the current context is' '^Next:'
  skip 2
}
many_clusters() {
  local name
  for name in prod-a prod-b staging; do
    ENDPOINT="endpoint: \"k8s.$name:6443\""; cluster_file $name "${name%-?}"
  done
  mkdir clusters; mv prod-?.yaml staging.yaml clusters
  show 1 … '^CLUSTER|Succeeded'
}
open_snapshot() { small_cluster; muster cluster snapshot take prod; stop_at 1 'the snapshot is open'; }
operations() {
  small_cluster; muster node reboot w1 --yes
  show 2 … '^State:|^Ended:|^Outcome:' '^Nodes:|^  '
}
os_updates() {
  cluster
  show 1 '^Install' … '^Dry run'
  show 2 "$PROMPT" … 'has completed'
}
remove_node() {
  cluster
  show 2 … "$PROMPT" … 'removed$' 'has completed' '^Next:'
}
replace_control_plane() {
  cluster; pending rack7-3
  show 1 … '^Plan:|^  cp2: ' … '^node/cp4 joined' 'has completed' …
}
restore() {
  cluster; muster cluster snapshot take prod
  # The simulated cluster takes its faults from the last reports of its control planes.
  fault cp2 ApiServerDown EtcdNoQuorum; fault cp3 ApiServerDown EtcdNoQuorum
  await 'APIServersReady +False.*cp2,cp3' muster describe cluster prod
  await 'EtcdQuorum +False' muster describe cluster prod
  stop_process cp2; stop_process cp3
  show 1 … '^Restore:' '^From:.*member cp1…' '^\w+: ' "$PROMPT" … 'restored from'
}
rotate_ca() {
  cluster
  show 1 … '^  trust|^  reissue' … 'has stopped' …
  show 2 … '^  distrust' …
  show 3 … "$PROMPT" … 'has completed'
}
topology() { small_cluster; WORKER='      labels: { rack: r7 }'; cluster_file; show 1 "$CONFIGURED" … '^Next:'; skip 2; }
upgrade() {
  upgrade_plan
  show 2 … "$PROMPT" … 'has completed'
}
upgrade_sources() { VERSION=$PREVIOUS_RELEASE; small_cluster; show 1 '^prod: |download' …; }
drill() { small_cluster; muster cluster snapshot take prod; show 1 … '^node/cp1 done' 'has completed'; }

# --- Administration

audit_log() {
  empty_cluster
  show 1 '^AT' … 'CreateCluster|WHAT: cluster'
}
backup() { empty_cluster; show 1 '^created' 'written; fleet \S+…' '^Next:'; }
dashboard() { stop_at 1 http; skip 2; }
add_server() { show 1 '^mst-' '^echo' '^The token' …; }
key_rotation() {
  show 1 '^DATA KEY' … '^Next:'
  show 2 '^root' '^previous' …
  show 3 …
}
monitoring() {
  # shellcheck disable=SC2329 # for the example's commands
  curl() { command curl --noproxy '*' "${@/192.0.2.1/$ADDRESS}"; }
  export ADDRESS; export -f curl
}
pipeline_sign_in() { empty_cluster; issuer admin/pipeline-sign-in.md; }
single_sign_on() {
  local name
  for name in dev staging; do cluster_file $name; muster cluster apply -f $name.yaml; done
  issuer admin/single-sign-on.md
  (umask 077 && echo secret >secret.txt)
}
proxy() {
  empty_cluster; pending w1
  exits 1 9; show 1 … '^Enrolment:' …
  show 2 '^NAME|PendingApproval' …
}
uninstall() { small_cluster; show 1 … "$PROMPT" 'deleted$' 'was restored' …; }
# Without a later release, there is no upgrade to finish.
upgrade_muster() { three_servers; skip 1; skip 3; }
users() { show 1 '^user/ann' …; }

# --- Troubleshooting

compromised_server() {
  three_servers; muster user add guest --role admin --to guest; use_server 2
  show 1 "$PROMPT" 'removed$' …
  show 2 "$PROMPT" 'revoked$' '^STILL VALID|^server/'
}
diagnostics() {
  small_cluster; fault w1 KubeletDown
  await '^1 problem: w1 has no running kubelet' muster status
  exits 1 9; show 1 '^1 problem' '^\* |^  ' …
  exits 2 3; show 2 … '^WARNING  backups' …
}
disaster_recovery() {
  three_servers; stop_process server-3
  await Unreachable muster get servers
  exits 1 9; show 1 '^1 problem' …
  show 2 '^ID|voter  ' …
}
etcd_space() {
  cluster
  show 1 '^prod: compact' "$PROMPT" … '^CLUSTER|Succeeded'
  show 2 … "$WAITED"
}
failed_join() {
  empty_cluster; join cp1
  fault w1 Fails=join-worker; pending w1; approve w1
  muster wait node/w1 --for phase=Failed --timeout 2m
  show 1 … '^Phase:|^Message:' …
  show 2 …
  before 3 fault w1
}
duplicate_machines() {
  small_cluster; start_agent clone w1
  await alongside muster get nodes
  show 2 …
}
paused() {
  own_server; small_cluster
  muster fleet backup fleet.muster --key-file backup.key
  stop_process server-2; rm -r server-2/data
  muster fleet restore fleet.muster --key-file backup.key --config server-2/server.toml
  start_server 2; use_server 2
  show 1 … '^  Paused by Muster|^  Fix:' …
}
servers() { three_servers; show 2 '^AGE' 'FleetCreated +\S+ +fleet…' …; }
