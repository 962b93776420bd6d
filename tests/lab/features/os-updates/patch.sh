#!/bin/bash
# patch.sh [SECTION…]: OS updates with apt, on 1 control plane and 4 workers. Requires root.
#
#   exact        all machines get the canary's versions, although one loses power in dpkg and the repository drops those versions halfway.
#                containerd is updated, held and Kubernetes packages are not, and only machines that run a replaced library reboot
#   unavailable  a machine that can no longer get the canary's version stops, and does not take the newer one
#   unsigned     a repository with `trusted=yes` and an unknown key is refused before any drain
#   automatic    `osUpdates: security` waits for the maintenance window, and installs only security updates
#   required     `reboot: when-required` notices a library that was replaced by hand
set -euo pipefail
SECTIONS=(exact unavailable unsigned automatic required)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/apt-helpers.sh
. "$HERE/apt-helpers.sh"
NODES=(n1 n2 n3 n4 n5)

# Its unpacking hangs on a machine that has /run/hang.
tool() { # VERSION
  maintainer_script preinst <<<'[ ! -e /run/hang ] || exec sleep 1234'
  install -D -m 644 /dev/stdin "$WORK/tree/usr/share/lab-tool/version" <<<"$1"
  deb_package lab lab-tool "$1" "${@:2}"
}
library() { # VERSION
  install -D -m 644 "$K8S_LAB/root/usr/lib/x86_64-linux-gnu/libz.so.1" "$WORK/tree/usr/lib/liblab.so"
  printf '[Service]\nEnvironment=LD_PRELOAD=/usr/lib/liblab.so\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n' |
    install -D -m 644 /dev/stdin "$WORK/tree/usr/lib/systemd/system/lab-library.service"
  deb_package lab lab-library "$1"
}
# Packs the machines' containerd with a later version, and a binary that differs.
newer_containerd() { # VERSION
  local file
  dpkg-query --admindir "$K8S_LAB/root/var/lib/dpkg" --listfiles containerd | grep -E '^/usr/(bin|lib)/' | while read -r file; do
    [ -d "$K8S_LAB/root$file" ] || install -D -m "$(stat -c %a "$K8S_LAB/root$file")" "$K8S_LAB/root$file" "$WORK/tree$file"
  done
  echo patched >>"$WORK/tree/usr/bin/containerd"
  maintainer_script postinst <<<'systemctl daemon-reload; systemctl restart containerd'
  deb_package lab containerd "$1"
}
set_up_packages() { # NODE
  use_suites "$1" lab lab-security
  node exec "$1" sh -c 'apt-get update && apt-get install --yes lab-tool lab-library lab-held lab-fix lab-late && apt-mark auto lab-late' >>"$WORK/dpkg.log" 2>&1
}
boot_ids() { for name in "${NODES[@]}"; do echo "$name $(boot_id "$name")"; done; }
rebooted_since() { boot_ids | grep -vxF "$1" | cut -d' ' -f1 | xargs; } # BOOT-IDS
pending() { muster get nodes "$1" -o json | jq -c '(.items[0] // .).preflight.pendingUpdates | [.all, .security]'; } # NODE
drains() { count 'cordoning and draining' muster events; }

test_exact() {
  local name before start
  tool 2 'Depends: lab-dependency'; library 2; deb_package lab lab-dependency 2; deb_package lab lab-held 2
  deb_package lab kubelet 99; newer_containerd 99; publish lab
  for name in n1 n3; do node exec $name systemctl enable --now --quiet lab-library; done
  node exec n2 apt-mark unhold kubelet
  node exec n5 apt-mark hold lab-held
  # After the power cut, the agent must not start before the test has seen dpkg's state.
  node exec n4 sh -c 'touch /run/hang && systemctl disable --quiet muster-agent && sync'
  for name in n1 n2; do node exec $name apt-get -qq update; done
  check_eventually 60 "n2 reports its pending updates" '[4,0]' pending n2
  before=$(boot_ids) start=$EPOCHREALTIME
  muster node patch "${NODES[@]}" --yes --no-wait
  require 600 "dpkg is unpacking on n4" node exec n4 pgrep -fx 'sleep 1234'
  check "n2 and n3 are patched, and n5 is not" "$(for name in n2 n3 n5; do installed $name lab-tool; done | xargs)" "2 2 1"
  rm "$WORK"/repository/pool/lab/{lab-*,containerd}_*.deb
  tool 3; library 3; publish lab
  node exec n5 apt-get -qq update
  node off n4
  node on n4
  check "the power cut has left the package half installed" "$(installed n4 lab-tool)" iHR1
  node exec n4 systemctl enable --now --quiet muster-agent
  check_succeeds "the patch completes" muster operation wait "$(last_patch .id)" --timeout 15m
  for name in "${NODES[@]}"; do
    check "$name has the canary's versions" "$(installed "$name" containerd lab-{dependency,library,tool})" "99 2 2 2"
    check "its files and dpkg's database are intact" "$(node exec "$name" sh -c 'cat /usr/share/lab-tool/version; dpkg --audit')" 2
    # shellcheck disable=SC2016 # for the machine's shell
    check "it runs the new containerd" "$(node exec "$name" sh -c 'tail -c 8 "/proc/$(pgrep -x containerd)/exe"')" patched
    check "its kubelet is unchanged" "$(installed "$name" kubelet)" "${KUBERNETES#v}-1.1"
  done
  check "only n5 has kept the package that it holds" "$(installed n4 lab-held) $(installed n5 lab-held)" "2 1"
  check "the new dependency is marked as automatic" "$(node exec n5 apt-mark showauto lab-dependency)" lab-dependency
  check "only the machines with the replaced library, and n4, have rebooted" "$(rebooted_since "$before")" "n1 n3 n4"
  check "no cordon is left" "$(cordons)" /
  check "no download is left" "$(node exec n5 ls /var/lib/muster-patch)" prepared.json
  check_longest_outage service 2 "$start"
  check_eventually 60 "n5 reports the newer updates" '[2,0]' pending n5
  check_succeeds "the list shows them" muster get nodes -o wide
  check_output UPDATES
  rm "$WORK"/repository/pool/lab/*.deb
  publish lab
}

test_unavailable() {
  deb_package lab lab-late 2; publish lab
  node exec n5 systemctl stop muster-agent
  muster node patch n2 n5 --yes --no-wait --now
  check_eventually 120 "the canary is patched" 2 installed n2 lab-late
  rm "$WORK"/repository/pool/lab/lab-late_*.deb
  deb_package lab lab-late 3; publish lab
  node exec n5 systemctl start muster-agent
  check_fails "the patch fails" muster operation wait "$(last_patch .id)" --timeout 5m
  check_output "n5.*cannot get the canary's lab-late 2"
  check "n5 keeps its version" "$(installed n5 lab-late)" 1
  check "the update has kept apt's mark" "$(node exec n2 apt-mark showauto lab-late)" lab-late
  check "no cordon is left" "$(cordons)" /
  rm "$WORK"/repository/pool/lab/lab-late_*.deb
  publish lab
}

test_unsigned() {
  local before
  before=$(drains)
  deb_package lab lab-late 4; publish lab
  node exec n3 sh -c 'rm -r /etc/apt/trusted.gpg.d/lab.asc /var/lib/apt/lists/*'
  check_fails "a repository with an unknown key is refused" muster node patch n3 --yes --timeout 2m
  check_output 'apt-get failed.*Missing key'
  node exec n3 sed -i 's/^deb /deb [trusted=yes] /' /etc/apt/sources.list
  check_fails "trusted=yes does not replace the signature" muster node patch n3 --yes --timeout 2m
  check_output 'without a valid signature offers lab-late 4'
  check "nothing was installed or drained" "$(installed n3 lab-late) $(drains)" "1 $before"
  use_suites n3 lab lab-security
}

test_automatic() {
  local before
  before=$(last_patch .id)
  deb_package lab lab-late 5; deb_package lab lab-fix 3; publish lab
  deb_package lab-security lab-fix 2; publish lab-security
  node exec n1 apt-get -qq update
  check_eventually 60 "n1 reports a security update" '[2,1]' pending n1
  edit_spec "pool(\"cp\"; .osUpdates = \"security\") | .maintenance = [\"$(date -u -d '+3 hours' +%H:00)-$(date -u -d '+4 hours' +%H:00)\"]"
  apply_file --yes
  check_consistently 5 "nothing starts outside the window" "$before" last_patch .id
  edit_spec 'del(.maintenance)'
  apply_file --yes
  check_eventually 120 "the package with the security update gets its newest version" 3 installed n1 lab-fix
  check_succeeds "the patch completes" muster operation wait "$(last_patch .id)" --timeout 5m
  check "the other package, and the other pool, are unchanged" "$(installed n1 lab-late) $(installed n2 lab-fix)" "1 1"
  check_consistently 5 "no second patch starts" Succeeded last_patch .outcome
}

test_required() {
  local before
  library 6; publish lab
  edit_spec 'pool("worker"; .reboot = "when-required")'
  apply_file --yes
  node exec n4 systemctl start lab-library
  before=$(boot_ids)
  for name in n4 n5; do node exec $name sh -c 'apt-get update && apt-get install --yes lab-library' >>"$WORK/dpkg.log" 2>&1; done
  check_eventually 180 "the machine that runs the library reboots" n4 rebooted_since "$before"
  check_eventually 120 "it is uncordoned" / cordons
}

create_apt_key
tool 1; library 1
for NAME in held fix late; do deb_package lab lab-$NAME 1; done
publish lab; publish lab-security
EDIT='/maxUnavailable:/d' default_cluster 1 4
serve_repository
retry 10 in_lab curl -sf "$APT_URL"
for_each set_up_packages "${NODES[@]}"
kubectl -n observer patch deployment web --patch "$(<"$HERE/upgrade/spread.yaml")"
kubectl -n observer create poddisruptionbudget web --selector app=web --min-available 1
kubectl -n observer rollout status deployment web --timeout 2m | tail -n 1
wait_for_observer
run_sections
verify_cluster 1 4
