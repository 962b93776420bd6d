#!/bin/bash
# habits.sh [SECTION…]: a cluster of Debian machines with the default services of other distributions. Requires root.
#
# The control plane n1 has RHEL's: dnf, NetworkManager, firewalld, and a chrony that reads no directory below /etc. The worker n2 has Ubuntu's:
# systemd-resolved, cloud-init's netplan file, unattended-upgrades, needrestart and ufw. Both join only after the printed fixes for their firewalls.
#
#   findings   the status names automatic updates and reboots, and a firewall that has lost its rules
#   settings   chrony gets the time servers, a bridge replaces cloud-init's network, and NetworkManager's port is refused
#   patch      a patch waits for unattended-upgrades, and keeps needrestart from restarting services. The settings outlast its reboots
#   upgrade    both machines are upgraded from packages. It cannot be undone
set -euo pipefail
SECTIONS=(findings settings patch upgrade)
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4 TO=1.34.3
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"
# shellcheck source=tests/lab/apt-helpers.sh
. "$HERE/apt-helpers.sh"
"$HERE/prepare.sh" --habits "${KUBERNETES#v}" "$TO"
LAB=$(realpath "$K8S_LAB/..") PLANES=(n1) WORKERS=(n2) SOURCE=()
# shellcheck source=tests/lab/prepare/rpm.sh
. "$HERE/prepare/rpm.sh"
NETPLAN_FILE=/etc/netplan/50-cloud-init.yaml
NETWORK='{ ethernets: { eth0: { dhcp4: false } }, bridges: { br0: { interfaces: ["eth0"], parameters: { stp: false },
  addresses: ["{address}/24"], routes: [{ to: "default", via: "192.0.2.1" }],
  nameservers: { addresses: ["192.0.2.1"], search: ["cluster.test"] } } } }'

# --- Packages

# Writes a library, and a service that runs it.
write_library() { # VERSION
  install -D -m 644 "$K8S_LAB/root/usr/lib/x86_64-linux-gnu/libz.so.1" "$WORK/tree/usr/lib/liblab.so"
  echo "$1" >>"$WORK/tree/usr/lib/liblab.so"
  printf '[Service]\nEnvironment=LD_PRELOAD=/usr/lib/liblab.so\nExecStart=sleep infinity\n' |
    install -D -m 644 /dev/stdin "$WORK/tree/usr/lib/systemd/system/lab-library.service"
}
publish_library() { # VERSION
  write_library "$1"; deb_package lab lab-library "$1"; publish lab
  write_library "$1"; rpm_package "$WORK/repository/updates" "$WORK/tree" lab-library "$1"; rpm_publish "$WORK/repository/updates"
}
publish_repositories() {
  local version
  sign_repository "$NEXT/apt" "$TO"
  cp "$WORK/repository/key.asc" "$WORK/lab.asc"
  for version in "${KUBERNETES#v}" "$TO"; do
    mkdir -p "$WORK/repository/v${version%.*}"
    ln -s "$LAB/$version/rpm" "$WORK/repository/v${version%.*}/rpm"
  done
  deb_package lab lab-slow 1
  publish_library 1
  publish lab-security
}
boot_n1() {
  HABITS=rhel machine n1
  printf '%s\n' '[updates]' name=updates "baseurl=$APT_URL/updates" | node exec n1 install -m 644 /dev/stdin /etc/yum.repos.d/updates.repo
}
boot_n2() {
  HABITS=ubuntu machine n2
  use_suites n2 lab lab-security
  node exec n2 install -m 644 /dev/stdin /etc/lab-key.asc <"$WORK/lab.asc"
}
boot() { "boot_$1"; } # NODE

# --- Findings

# Prints the findings that concern these services.
findings() { # NODE
  muster get nodes "$1" -o json | jq -c '(.items[0] // .).preflight.findings[]?
    | select(.check | test("Automatic|Firewall|Forward|NameServers|NetworkManager"))'
}
checks() { findings "$1" | jq -r '.check + if .fatal then "!" else "" end' | sort | xargs; } # NODE: errors end with !
has_inspected() { [ "$(count ' inspect +(Waiting|Running)' muster get jobs --node "$1")" = 0 ]; }   # NODE
inspect() { muster node inspect "$1" &>/dev/null && retry 30 has_inspected "$1" && checks "$1"; } # NODE
# Runs the commands in the fixes of a node's findings, as they are printed.
run_fixes() { # NODE CHECK-PATTERN
  local commands
  commands=$(findings "$1" | jq -r --arg checks "$2" 'select(.check | test($checks)) | .fix | split("`")[1]' | sort -u)
  node exec "$1" sh -exc "$commands"
}
set_apt_option() { echo "$1 \"$2\";" | node exec n2 tee -a /etc/apt/apt.conf.d/99lab >/dev/null; } # NAME VALUE

test_findings() {
  set_apt_option Unattended-Upgrade::Automatic-Reboot true
  check "n2 reports its updates and reboots" "$(inspect n2)" "AutomaticReboot AutomaticUpdates"
  capture muster status
  check_output 'unattended-upgrades reboots the machine without a drain' 'unattended-upgrades installs updates without a drain'
  set_apt_option APT::Periodic::Unattended-Upgrade 0
  check "the printed setting ends both" "$(inspect n2)" ""
  node exec n2 rm /etc/apt/apt.conf.d/99lab

  node exec n1 firewall-cmd --quiet --zone=trusted --remove-source=10.244.0.0/16
  check "firewalld blocks the Pods" "$(pods_reach_each_other)" no
  check "n1 reports it" "$(inspect n1)" FirewallForwarding
  capture muster status
  check_output 'the firewall blocks the traffic of Pods on n1'
  run_fixes n1 Firewall
  node exec n2 sh -c 'ufw route delete allow from 10.244.0.0/16 && ufw route delete allow to 10.244.0.0/16' >/dev/null
  check "ufw blocks the Pods" "$(pods_reach_each_other)" no
  check "n2 reports it" "$(inspect n2)" "AutomaticUpdates FirewallForwarding"
  run_fixes n2 Firewall
  check "the printed commands end both" "$(inspect n1), $(inspect n2)" ", AutomaticUpdates"
  check_eventually 30 "the Pods reach each other" yes pods_reach_each_other
}

# --- Host settings

time_sources() { node exec "$1" chronyc -n -c sources | cut -d, -f3 | sort | xargs; } # NODE
search_domains() { node exec n2 sed -n 's/^search //p' /run/systemd/resolve/resolv.conf; }
check_settings() {
  local name
  for name in n1 n2; do
    check_eventually 30 "chrony on $name has the time servers" "192.0.2.1 192.0.2.3" time_sources $name
    check "$name has the sysctl" "$(node exec $name cat /proc/sys/net/ipv4/tcp_keepalive_time)" 600
  done
  check "n2 has the cluster file's network instead of cloud-init's" "$(search_domains)" cluster.test
}

test_settings() {
  local netplan
  netplan=$(node exec n2 cat $NETPLAN_FILE)
  check "n2 starts with cloud-init's network" "$(search_domains)" installer.test
  edit_spec "pool(\"cp\"; .host.network = $NETWORK)"
  check_fails "a network for NetworkManager's port is refused" apply_file --yes --wait
  check_output 'NetworkManager manages eth0'
  revert_file
  edit_spec ".host += { timeServers: [\"192.0.2.1\", \"192.0.2.3\"], sysctls: { \"net.ipv4.tcp_keepalive_time\": 600 } }
    | pool(\"worker\"; .host.network = $NETWORK)"
  check_succeeds "the settings are rolled out" roll_out
  check_settings
  check "cloud-init's file is unchanged" "$(node exec n2 cat $NETPLAN_FILE)" "$netplan"
  check_eventually 60 "the Pods reach each other" yes pods_reach_each_other
}

# --- Patch and upgrade

library_pid() { node exec n2 systemctl show --property MainPID --value lab-library; }

test_patch() {
  local pid boots name
  node exec n2 sh -c 'apt-get install --yes lab-slow' >>"$WORK/dpkg.log" 2>&1
  for name in n1 n2; do node exec $name systemctl start lab-library; done
  pid=$(library_pid)
  write_library 2; deb_package lab-security lab-library 2; publish lab-security
  node exec n2 sh -c 'apt-get -qq update && systemctl start apt-daily-upgrade'
  check "unattended-upgrades installs a library, and needrestart restarts its service" \
    "$(installed n2 lab-library) $([ "$(library_pid)" = "$pid" ] || echo restarted)" "2 restarted"

  publish_library 3
  boots=("$(boot_id n1)" "$(boot_id n2)")
  muster cluster pause lab
  muster node patch n1 n2 --yes --no-wait
  for name in n1 n2; do check_eventually 120 "$name has downloaded" 1 count 'prepare-patch +Done' muster get jobs --node $name; done
  maintainer_script postinst <<<'touch /run/holding; while [ -e /run/holding ]; do sleep 0.2; done'
  deb_package lab-security lab-slow 2; publish lab-security
  node exec n2 sh -c 'apt-get -qq update && systemctl start --no-block apt-daily-upgrade'
  require 60 "unattended-upgrades holds dpkg's lock" node exec n2 test -e /run/holding
  muster cluster resume lab
  check_eventually 240 "the patch of n2 begins" 1 count ' patch +(Waiting|Running)' muster get jobs --node n2
  check_consistently 5 "it waits" 1 count ' patch +(Waiting|Running)' muster get jobs --node n2
  node exec n2 rm /run/holding
  check_succeeds "the patch completes" muster operation wait "$(last_patch .id)" --timeout 10m
  check "both machines have the library" "$(node exec n1 rpm --query --queryformat '%{VERSION}' lab-library) $(installed n2 lab-library lab-slow)" "3 3 2"
  # After a restart by needrestart, no service would run replaced code.
  check "both have rebooted for it" "$(has_rebooted n1 "${boots[0]}") $(has_rebooted n2 "${boots[1]}")" "yes yes"
  ! is_selected settings || check_settings
  check "the boot of n2 has not waited for an address on the bridge's port" "$(node exec n2 systemctl is-active systemd-networkd-wait-online)" active
  check_eventually 90 "the Pods reach each other" yes pods_reach_each_other
}

check_resolvers() {
  check "only the kubelet of n2 reads the file of systemd-resolved" \
    "$(kubelet_setting n1 resolvConf) $(kubelet_setting n2 resolvConf)" "/etc/resolv.conf /run/systemd/resolve/resolv.conf"
}

test_upgrade() {
  begin
  check "the plan names unattended-upgrades" "$(grep -c 'the check AutomaticUpdates fails on n2' "$WORK/plan")" 1
  until_done 15
  check_resolvers
  check "both machines have the new packages" "$(node exec n1 rpm --query --queryformat '%{VERSION}' kubelet) $(installed n2 kubelet)" "$TO $TO-1.1"
  check_eventually 90 "the Pods reach each other" yes pods_reach_each_other
  verify_upgraded ''
}

# --- The cluster

# Starts a Pod on each node that outlasts drains.
start_pods() {
  jq -n --arg image "$(tools_image)" '{ apiVersion: "apps/v1", kind: "DaemonSet", metadata: { name: "peer" }, spec: {
    selector: { matchLabels: { app: "peer" } }, template: { metadata: { labels: { app: "peer" } }, spec: {
      terminationGracePeriodSeconds: 1, tolerations: [{ operator: "Exists" }], containers: [{ name: "web", $image,
        command: ["sh", "-c", "trap \"exit 0\" TERM; hostname >/tmp/index.html; httpd -f -h /tmp & wait"] }] } } } }' | kubectl apply -f - >/dev/null
  kubectl rollout status daemonset/peer --timeout 3m | tail -n 1
}
pods_reach_each_other() {
  local first first_address second second_address
  read -r first first_address second second_address <<<"$(kubectl get pods -l app=peer -o 'jsonpath={range .items[*]}{.metadata.name} {.status.podIP} {end}')"
  if { kubectl exec "$first" -- curl -sfm 2 "$second_address" && kubectl exec "$second" -- curl -sfm 2 "$first_address"; } &>/dev/null; then
    echo yes
  else
    echo no
  fi
}

section "the firewalls block the joins"
publish_repositories
for_each boot n1 n2
serve_repository
retry 10 in_lab curl -sf "$APT_URL"
serve
cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: $KUBERNETES
    endpoint: 192.0.2.11:6443
    packageRepository: { url: "$APT_URL/v{minor}/{format}/", signingKey: { url: /etc/lab-key.asc } }
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  host: { packages: [lab-library] }
  pools:
    - { name: cp, role: control-plane, count: 1, install: { software: packages }, nodes: [$(listed n1)] }
    - { name: worker, role: worker, nodes: [$(listed n2)] }
END
apply "$WORK/given.yaml" n1 n2
agents n1 n2
check_eventually 240 "n1 names firewalld and NetworkManager" "Firewall! FirewallForwarding! NetworkManager" checks n1
check_eventually 60 "n2 names ufw and unattended-upgrades" "AutomaticUpdates Firewall! FirewallForwarding" checks n2
capture muster status
check_output 'firewalld blocks 6443/tcp, 10250/tcp, 2379/tcp, 2380/tcp' 'ufw blocks 10250/tcp'
for NAME in n1 n2; do check "kubeadm has not run on $NAME" "$(node exec $NAME find /etc/kubernetes -type f ! -name .kubelet-keep)" ""; done
replace_etcd_image newer
for NAME in n1 n2; do run_fixes $NAME Firewall; done
muster wait cluster/lab --for control-planes=1,workers=1 --timeout 8m 2>&1 | tail -n 1
wait_for_observer
start_pods
check_eventually 60 "the Pods reach each other" yes pods_reach_each_other
check_resolvers
run_sections
is_selected upgrade || verify_cluster 1 1
