#!/bin/bash
# soak.sh real|fast: runs random operations and faults on 3 + 3 machines with BMCs, and judges Muster from outside. Requires root, and
# `tests/prepare.sh bmc minisign`. See docs/development/soak-test.md.
#
#   real  Kubernetes 1.33.4 with workloads, and one server
#   fast  simulated machines, and three servers
#
#   SOAK_MINUTES  how long it runs after the set-up. Default: 20
#   TEST_SEED     the seed of its steps. Default: a random one
#   SOAK_STEPS    a saved list of steps, which it replays instead
#   SOAK_RESULT   the directory for the steps, the violations and the timeline. Default: target/soak/MODE-SEED
set -euo pipefail
VARIANTS=(real fast) MODE=${1:-} TO=1.34.3
# shellcheck source=tests/common.sh
. "$(dirname "$0")/../../../common.sh"
is_among "$MODE" "${VARIANTS[@]}" || usage
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4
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
# shellcheck source=tests/lab/bmc-helpers.sh
. "$HERE/bmc-helpers.sh"
PLANES=(n1 n2 n3) WORKERS=(n4 n5 n6) APT_URL=http://192.0.2.1:8001
# The test has its own clients, which outlast a rotation and a restore.
kill "$OBSERVER"

# --- The site. The test calls these functions, and those of the lab.

# Prints the UUID that `muster-agent run --simulate-as NAME` reports.
uuid() { printf %s "$1" | sha256sum | sed -E 's/(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/\1-\2-4\3-8\4-\5/'; } # NAME
rows() { local name; for name; do printf '{ name: %s, match: { uuid: %s } }, ' "$name" "$(uuid "$name")"; done; }
# A fault and a BMC may act on a machine at the same time.
switch() { flock --close "$WORK/$1.lock" "$HERE/node.sh" "$2" "$1"; } # NAME on|off
agent_binary() { cat "$WORK/release_agent"; printf '\n%s %s' "$1" "$(tail -n 1 "$WORK/release.pub")"; } # VERSION

# Installs a machine whose agent enrols at the next boot.
install_machine() { # NAME
  machine "$1"
  if [ "$MODE" = fast ]; then
    agent_arguments "$1" run --simulate --simulate-as "$1"
    node exec "$1" systemctl mask --quiet --now kubelet containerd
  else
    set_uuid "$1" "$(uuid "$1")"
    # A packaged agent does not update itself.
    agent_binary 0.1.0 | node exec "$1" install /dev/stdin /usr/local/bin/muster-agent
    use_suites "$1" lab lab-security
    node exec "$1" sh -c 'cat >/run/fix.deb && dpkg --install /run/fix.deb' <"$WORK/repository/pool/lab/lab-fix_1_amd64.deb" >>"$WORK/dpkg.log"
  fi
  node exec "$1" install -D -m 644 /dev/stdin /etc/muster/agent.toml <"$WORK/agent.toml"
  node exec "$1" sh -c 'systemctl enable --quiet muster-agent && sync -f /'
}
new_disk() ( # NAME
  flock 7
  { node down "$1"; install_machine "$1"; node exec "$1" systemctl start muster-agent; } 7>&-
) 7>"$WORK/$1.lock"

publish_update() { deb_package lab-security lab-fix "$1"; publish lab-security; } # VERSION
publish_agent() { # VERSION
  mkdir "$WORK/release-$1"
  agent_binary "$1" >"$WORK/release-$1/muster-agent"
  minisign -S -s "$WORK/release.key" -m "$WORK/release-$1/muster-agent" -t "muster-agent $1 $(uname -m)"
}
move_proxy() { # PORT
  [ ! -e "$WORK/proxy.pid" ] || kill "$(<"$WORK/proxy.pid")"
  printf 'Listen 192.0.2.1\nPort %s\nPidFile "%s"\n' "$1" "$WORK/proxy.pid" >"$WORK/proxy.conf"
  echo "192.0.2.1 $(tools_image | cut -d/ -f1)" >"$WORK/proxy.hosts"
  # shellcheck disable=SC2016 # for the inner shell
  unshare --mount sh -c 'mount --bind "$0.hosts" /etc/hosts && exec tinyproxy -c "$0.conf"' "$WORK/proxy" >/dev/null 2>&1
}
restore_servers() { # BACKUP
  local name
  for name in s1 s2 s3; do node down "$name"; done
  server_host s1
  muster server init --restore "$1" --key-file "$WORK/backup.key"
  [ "$MODE" = real ] || add_servers
  allow_bmcs
}

# --- Set-up

prepare_files() {
  install_packages tinyproxy-bin
  minisign -GW -s "$WORK/release.key" -p "$WORK/release.pub" >/dev/null
  strip -o "$WORK/release_agent" "$BIN/release_agent"
  create_apt_key
  deb_package lab lab-fix 1; publish lab; publish lab-security
  background python3 -m http.server --bind 192.0.2.1 --directory "$WORK/repository" 8001 >"$WORK/apt.log" 2>&1
  files
  write_encryption one
}
set_up_machine() { install_machine "$1"; node off "$1"; } # NAME

section "form the cluster"
# This is the version of a new simulated machine.
[ "$MODE" = real ] || KUBERNETES=v1.36.2
serve
[ "$MODE" = real ] || add_servers
[ "$MODE" = fast ] || prepare_files
upload_unused_image
printf 'server = ["%s"]\nca_hash = "%s"\n' "$SERVER_ADDRESS:9443" "$(root_pin)" >"$WORK/agent.toml"
for_each set_up_machine "${PLANES[@]}" "${WORKERS[@]}"
for name in "${PLANES[@]}" "${WORKERS[@]}"; do
  add_bmc "$name" "$(uuid "$name")" <<<"echo \"\$EPOCHREALTIME $name \$1\" >>$WORK/power.log; exec flock --close $WORK/$name.lock $HERE/node.sh \$1 $name"
done
cat >"$WORK/cluster.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.1:6443" }
  pools:
    - { name: cp, role: control-plane, install: { osImage: unused }, nodes: [$(rows "${PLANES[@]}")] }
    - { name: worker, role: worker, install: { osImage: unused }, nodes: [$(rows "${WORKERS[@]}")] }
END
if [ "$MODE" = real ]; then
  edit_spec 'encryption | .addons = [{ name: "network-plugin", files: ["network-plugin.yaml"] }]'
  # tests/soak/storage.py keeps the ConfigMap.
  edit_spec 'pool("worker"; .healthGate = { settle: "5s", objects: [{ resource: "configmaps", namespace: "default",
    all: "metadata.name != \"volume\" || metadata.labels.robustness == \"healthy\"" }] })'
  start_balancer
fi
apply_file >/dev/null
start_bmcs
muster -q node provision --all --trust-boot-network --yes --timeout 10m
if [ "$MODE" = real ]; then
  sed "s|TOOLS_IMAGE|$(tools_image)|" "$HERE/features/soak/workloads.yaml" | kubectl apply -f -
  kubectl -n soak rollout status deployments,statefulsets,daemonsets --timeout 3m
fi
wait_until_healthy 180

section "soak"
# shellcheck disable=SC2090 # declare quotes the values
{ declare -p HERE TOP PATH WORK K8S_LAB MODE APT_URL SERVER_ADDRESS SPEC_FUNCTIONS; declare -f; } >"$WORK/functions.sh"
TEST_SEED=${TEST_SEED:-$SRANDOM}
export TEST_SEED TO SOAK_MINUTES=${SOAK_MINUTES:-20} SOAK_RESULT=${SOAK_RESULT:-$TOP/target/soak/$MODE-$TEST_SEED}
NODE_SH=$HERE/node.sh TOOLS_IMAGE=$(tools_image) PYTHONPATH=$TOP/tests in_lab python3 -B -m soak "$MODE" "$WORK" 8>&-
# The test has verified the cluster after each round.
touch "$WORK/verified"
