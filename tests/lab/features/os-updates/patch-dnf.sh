#!/bin/bash
# patch-dnf.sh: OS updates with dnf 5 (n2 and n3) and dnf 4 (n4 and n5). Requires root.
#
# In each pool, the second machine installs the canary's versions after the repository has dropped them. Packages without a signature are refused.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
"$HERE/prepare.sh" --rpm "${KUBERNETES#v}"
LAB=$(realpath "$K8S_LAB/..") UPDATES=$WORK/repository/updates
# shellcheck source=tests/lab/prepare/rpm.sh
. "$HERE/prepare/rpm.sh"

rpm_machine() { MANAGER=$([[ $1 == n[45] ]] && echo dnf4 || echo dnf5) machine "$1"; } # NODE
package() { install -D /dev/stdin "$WORK/tree/usr/share/$1/version" <<<"$2"; rpm_package "$UPDATES" "$WORK/tree" "$@"; } # NAME VERSION [HEADER…]
versions() { node exec "$1" rpm --query --queryformat '%{VERSION}\n' "${@:2}" | xargs; } # NODE PACKAGE…
pending() { muster get nodes "$1" -o json | jq -c '(.items[0] // .).preflight.pendingUpdates | [.all, .security]'; } # NODE
# Signs the repository, and marks version 2 of lab-fix as a security update.
publish() {
  rpm_publish "$UPDATES"
  cat >"$WORK/updateinfo.xml" <<END
<updates><update from="lab" status="final" type="security" version="1"><id>LAB-1</id><title>lab-fix</title><issued date="2026-01-01 00:00:00"/>
<pkglist><collection><name>lab</name><package name="lab-fix" epoch="0" version="2" release="1.1" arch="x86_64"/></collection></pkglist></update></updates>
END
  modifyrepo_c "$WORK/updateinfo.xml" "$UPDATES/repodata"
}
# The repository does not ask for signatures.
add_repository() { # NODE
  printf '%s\n' '[updates]' name=updates baseurl=http://192.0.2.1:8000/updates gpgcheck=0 | node exec "$1" install -m 644 /dev/stdin /etc/yum.repos.d/updates.repo
  node exec "$1" dnf install -y lab-tool lab-fix >>"$WORK/dnf.log" 2>&1
}

package lab-tool 1; package lab-fix 1; publish
for_each rpm_machine n1 n2 n3 n4 n5
serve_repository
serve
cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: $KUBERNETES
    endpoint: 192.0.2.11:6443
    packageRepository: { url: "http://192.0.2.1/{version}/{format}/", signingKey: { url: /etc/lab-key.asc } }
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, count: 1, install: { software: packages }, nodes: [$(listed n1)] }
    - { name: dnf5, role: worker, install: { software: packages }, nodes: [$(listed n2 n3)] }
    - { name: dnf4, role: worker, install: { software: packages }, nodes: [$(listed n4 n5)] }
END
apply "$WORK/given.yaml" n1 n2 n3 n4 n5
agents n1 n2 n3 n4 n5
muster wait cluster/lab --for control-planes=1,workers=4 --timeout 10m 2>&1 | tail -n 1
for_each add_repository n2 n3 n4 n5

section "security updates"
package lab-tool 2 'Requires: lab-dependency'; package lab-dependency 2; package lab-fix 2; package kubelet 99; publish
check_succeeds "the canaries are patched" muster node patch n2 n4 --security --yes --timeout 5m
for NAME in n2 n4; do
  check "$NAME has only the security update" "$(versions $NAME lab-fix lab-tool)" "2 1"
  check_eventually 60 "it reports the other one as pending" '[1,0]' pending $NAME
done

section "exact versions"
muster cluster pause lab
muster node patch n2 n3 n4 n5 --yes --no-wait
# The canaries n2 and n4 have lab-fix already, so n3 and n5 download a second time.
for NAME in n2:2 n3:2 n4:2 n5:2; do
  check_eventually 120 "${NAME%:*} has downloaded" "${NAME#*:}" count 'prepare-patch +Done' muster get jobs --node "${NAME%:*}"
done
rm -r "$UPDATES"
package lab-tool 3; package lab-dependency 3; publish
for NAME in n3 n5; do node exec $NAME dnf --refresh makecache >>"$WORK/dnf.log" 2>&1; done
muster cluster resume lab
check_succeeds "the patch completes" muster operation wait "$(last_patch .id)" --timeout 10m
for NAME in n2 n3 n4 n5; do
  check "$NAME has the canary's versions, and its kubelet" "$(versions $NAME lab-tool lab-dependency kubelet)" "2 2 ${KUBERNETES#v}"
done
check "a machine also gets the update that the first canary did not need" "$(versions n3 lab-fix) $(versions n5 lab-fix)" "2 2"

section "a package without a signature"
rm -r "$UPDATES"
package lab-tool 4
createrepo_c --quiet "$UPDATES"
check_fails "it is refused" muster node patch n2 n4 --yes --timeout 5m
check_output 'n2: prepare-patch failed.*not signed' 'n4: prepare-patch failed.*not signed'
check "nothing is installed" "$(versions n2 lab-tool) $(versions n4 lab-tool)" "2 2"
verify_cluster 1 4
