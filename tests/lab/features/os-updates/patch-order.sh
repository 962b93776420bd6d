#!/bin/bash
# patch-order.sh: automatic patches with apt in a cluster (n1 to n3) that follows a staging cluster (n4 and n5). Requires root.
#
# Staging installs version 2 of a package, and version 3 before its follower patches. The follower gets version 2 and its dependency,
# a version that staging had from the start, and nothing that staging lacks.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/apt-helpers.sh
. "$HERE/apt-helpers.sh"
SOAK_SECONDS=90

install_from_lab() { # NODE PACKAGE…
  use_suites "$1" lab
  node exec "$1" sh -c "apt-get update && apt-get install --yes ${*:2}" >>"$WORK/dpkg.log" 2>&1
}
soak_state() { muster get clusters staging -o json | jq -r '.maintenance.order.soak | split("; ")[-1]'; }
withheld() { { muster status -o json || true; } | jq -r '.verdict.problems[]? | select(.kind == "UpdatesWithheld").reason'; }

create_apt_key
for NAME in tool base late; do deb_package lab lab-$NAME 1; done
deb_package lab lab-base 2
publish lab
EDIT='/maxUnavailable:/d' default_cluster 1 2
machines n4 n5
cat >"$WORK/staging.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: staging, labels: { env: staging } }
spec:
  kubernetes:
    version: $KUBERNETES
    endpoint: "192.0.2.14:6443"
  keyAlgorithm: ECDSA-P256
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, count: 1, nodes: [$(listed n4)] }
    - { name: worker, role: worker, nodes: [$(listed n5)] }
END
cp "$WORK/cluster.yaml" "$WORK/follower.yaml"
apply "$WORK/staging.yaml" n4 n5
cp "$WORK/follower.yaml" "$WORK/cluster.yaml"
agents n4 n5
muster wait cluster/staging --for control-planes=1,workers=1 --timeout 10m 2>&1 | tail -n 1
serve_repository
retry 10 in_lab curl -sf "$APT_URL"
for NAME in n2 n3; do install_from_lab $NAME lab-tool lab-base=1 lab-late; done
install_from_lab n5 lab-tool lab-base
edit_spec ".after = { clusters: \"env=staging\", soak: \"${SOAK_SECONDS}s\" }"
apply_file --yes
wait_until_healthy 180 staging

section "staging patches twice"
deb_package lab lab-tool 2 'Depends: lab-dependency'; deb_package lab lab-dependency 2; deb_package lab lab-late 2; publish lab
check_succeeds "the first patch completes" muster node patch n5 --yes --timeout 5m
check_eventually 120 "the soak time counts" counting soak_state
check_consistently $((SOAK_SECONDS * 2 / 3)) "staging stays healthy" counting soak_state
deb_package lab lab-tool 3 'Depends: lab-dependency'; publish lab
check_succeeds "the second patch completes" muster node patch n5 --yes --timeout 5m
check "staging has replaced the version before it has soaked" "$(installed n5 lab-tool)" 3
check_eventually 120 "the soak time counts again" counting soak_state
check_consistently $((SOAK_SECONDS / 3 + 5)) "staging stays healthy" counting soak_state
# Without an agent, the time stops between the soak times of the two versions.
node exec n5 systemctl stop muster-agent
check_eventually 60 "the soak time stops" "not counting while the health is unknown" soak_state

section "the follower patches automatically"
BEFORE=$(last_patch .id)
edit_spec 'pool("worker"; .osUpdates = "all")'
apply_file --yes
has_new_patch() { [ "$(last_patch .id)" != "$BEFORE" ]; }
require 60 "the patch starts" has_new_patch
check_succeeds "it completes" muster operation wait "$(last_patch .id)" --timeout 10m
for NAME in n2 n3; do
  check "$NAME has only the soaked versions" "$(installed $NAME lab-base lab-dependency lab-late lab-tool)" "2 2 1 2"
  check "it has downloaded once" "$(count 'prepare-patch +Done' muster get jobs --node $NAME)" 1
done

section "an update that staging never gets"
check_eventually $((SOAK_SECONDS * 2 + 30)) "the status reports it" "the clusters env=staging have not soaked lab-late 2" withheld
check_succeeds "a user's patch ignores the order" muster node patch --cluster lab --pool worker --yes --timeout 10m
check "it installs the newest versions" "$(installed n3 lab-late lab-tool)" "2 3"
check "the problem is gone" "$(withheld)" ""
node exec n5 systemctl start muster-agent
verify_cluster 1 2
