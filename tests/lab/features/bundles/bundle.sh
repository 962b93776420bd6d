#!/bin/bash
# bundle.sh [ha] [SECTION…]: forms a cluster of 1.33.4 from a bundle, on plain Debian machines that reach no registry. Requires root.
#
# The machines first wait for the bundle. The cluster has one worker, and one control plane or, with `ha`, three.
# Without `ha`, the section `upgrade` adds two workers, so that n4 downloads its binaries during the rollout.
#
#   create               `fleet bundle create` resumes, repairs its cache, and refuses a wrong checksum and a missing image
#   damaged              a damaged bundle is refused, and nothing changes
#   garbage-collection   under disk pressure the kubelet deletes an unused image, but none of the bundle's
#   power-cut            the worker returns after a power cut
#   addon                an add-on is refused until a replaced bundle has its image, which the nodes import without a drain
#   runtime              on request, a replaced bundle updates containerd and runc on one node after another, without a reboot or an upgrade
#   upgrade              a second bundle upgrades the cluster to 1.34.3, and containerd to its next major version
#   behind               a worker that has 1.33.4 installed joins at the cluster's version; needs `upgrade`
#   runtime-config       an unusable containerd configuration stops the installation until the pool allows its replacement
#   packages             a plain machine joins with `software: packages`
set -euo pipefail
VARIANTS=(ha) PLANE_COUNT=1 TO=1.34.3
[ "${1:-}" != "${VARIANTS[0]}" ] || { PLANE_COUNT=3 VARIANT_ARGUMENTS=(ha); shift; }
SECTIONS=(create damaged garbage-collection power-cut addon runtime upgrade behind runtime-config packages)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
! is_selected behind || is_selected upgrade || { echo "error: the section behind needs the section upgrade" >&2; exit 2; }
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"
# shellcheck source=tests/lab/bundle-helpers.sh
. "$HERE/bundle-helpers.sh"
"$HERE/prepare.sh" --mirror "${KUBERNETES#v}"

mapfile -t PLANES < <(seq -f n%g "$PLANE_COUNT")
WORKERS=(n4) SOURCE=() BUNDLE=$WORK/bundle.tar
if [ "$PLANE_COUNT" = 1 ] && is_selected upgrade; then WORKERS=(n2 n3 n4); fi
# An image that no Pod uses until a test starts one, named by tag and digest.
SPARE=$(image etcd | sed 's/:.*/:3.5.26-0/')@$(<"$K8S_LAB/../registry/docker/registry/v2/repositories/etcd/_manifests/tags/3.5.26-0/current/link")

first_bundle() { create_bundle "${KUBERNETES#v}" "$1" -f "$WORK/cluster.yaml" --image "$SPARE" "${@:2}"; } # FILE [ARGUMENT…]
plain_machines() { PLAIN=1 machines "$@"; }
# Prints the software and configuration that a machine has, or "none".
software() { # NODE
  node exec "$1" sh -c 'find /usr/bin /usr/sbin /usr/local /opt /etc -name "kube*" -o -name "containerd*" -o -name runc -o -name cni | grep . || echo none' | xargs
}
images() { node exec "$1" ctr -n k8s.io images list --quiet | grep -v ^sha256: | sort | xargs; } # NODE
has_image() { if [[ " $(images "$1") " == *" $2 "* ]]; then echo yes; else echo no; fi; } # NODE IMAGE
node_info() { kubectl get node "$1" -o "jsonpath={.status.nodeInfo.$2}"; }                                        # NODE FIELD
node_condition() { kubectl get node "$1" -o "jsonpath={.status.conditions[?(@.type==\"$2\")].status}"; }          # NODE TYPE
cluster_version() { if is_selected upgrade; then echo "v$TO"; else echo "$KUBERNETES"; fi; }
mirrored_containerd() { sed -n 's/^--containerd-version=//p' "$K8S_LAB/../${1#v}/mirror/options"; } # VERSION
running_containerd() { node_info "$1" containerRuntimeVersion | grep -oE '[0-9]+\.[0-9]+\.[0-9]+' | sed -n 1p; } # NODE
edit_cluster() { sed -i "$1" "$WORK/cluster.yaml"; muster cluster apply -f "$WORK/cluster.yaml" --yes >/dev/null; } # SED-SCRIPT

# Runs a Pod on a Node, and checks that it succeeds.
check_pod() { # DESCRIPTION NODE IMAGE COMMAND…
  local name=check-$RANDOM
  kubectl run "$name" --image "$3" --restart Never --overrides "{\"spec\":{\"nodeName\":\"$2\"}}" --command -- "${@:4}" >/dev/null
  check_eventually 90 "$1" Succeeded kubectl get pod "$name" -o 'jsonpath={.status.phase}'
}
check_service_by_name() { # NODE
  check_pod "a Pod on $1 calls a Service by its name" "$1" "$(tools_image)" \
    curl --fail --max-time 3 --retry 20 --retry-delay 1 --retry-all-errors http://web.observer.svc.cluster.local
}
check_joins() { # NODE
  check_eventually 180 "$1 is Ready" True node_condition "$1" Ready
  check "its kubelet has the cluster's version" "$(node_info "$1" kubeletVersion)" "$(cluster_version)"
  check_service_by_name "$1"
}

test_create() {
  local cache=$WORK/cache kubelet binaries=release/$KUBERNETES/bin/linux/amd64
  kubelet=$cache/$(<"$K8S_LAB/mirror/$binaries/kubelet.sha256")
  cp -as "$K8S_LAB/mirror" "$WORK/mirror"
  rm "$WORK/mirror/$binaries/kubelet"
  # Only a resumed download gets the right file from this mirror.
  { printf wrong; tail -c +6 "$K8S_LAB/bin/kubelet"; } >"$WORK/mirror/$binaries/kubelet"
  CACHE=$cache MIRROR=$WORK/mirror check_fails "a file that does not match its checksum is refused" first_bundle "$WORK/again.tar"
  check_output 'kubelet does not match its checksum'
  head -c 1000 "$K8S_LAB/bin/kubelet" >"$kubelet"
  CACHE=$cache MIRROR=$WORK/mirror check_fails "an image that does not exist is refused" first_bundle "$WORK/again.tar" --image registry.example.org/absent:1
  check_output 'cannot add the image registry.example.org/absent:1'
  check "the partial download was resumed" "$(cmp "$kubelet" "$K8S_LAB/bin/kubelet" && echo yes)" yes
  check "no file is left" "$(find "$WORK" -maxdepth 1 \( -name again.tar -o -name '.muster*' \))" ""
  CACHE=$cache first_bundle "$WORK/again.tar" >/dev/null
  rm "$WORK/again.tar"
  find "$cache" -type f -size +1M -exec sh -c 'printf damage | dd of="$0" conv=notrunc status=none' {} \;
  CACHE=$cache check_succeeds "a damaged cache is repaired" first_bundle "$WORK/again.tar"
  check "the kubelet is compressed to less than half" "$(tar -xOf "$BUNDLE" index.json | jq '.files[] | select(.name == "kubelet.zst") | 2 * .size < .uncompressedSize')" true
  check "equal inputs yield an identical bundle" "$(cmp "$BUNDLE" "$WORK/again.tar" && echo yes)" yes
  check_output "^SHA-256: $(openssl sha256 -r "$BUNDLE" | cut -d' ' -f1)\$"
  rm -r "$cache" "$WORK"/{mirror,again.tar}
}

test_damaged() {
  local name offset=$(($(stat -c %s "$BUNDLE") - 100000))
  overwrite() { dd of="$BUNDLE" bs=1 seek="$offset" conv=notrunc status=none; }
  dd if="$BUNDLE" of="$WORK/original" bs=1 skip="$offset" count=6 status=none
  printf damage | overwrite
  check_fails "a bundle with damage in its last file is refused" muster fleet bundle upload "$BUNDLE"
  check_output 'control-plane-images\.tar'
  overwrite <"$WORK/original"
  head -c 100M "$BUNDLE" >"$WORK/truncated.tar"
  check_fails "a truncated bundle is refused" muster fleet bundle upload "$WORK/truncated.tar"
  check_output 'has [0-9]+ bytes instead of [0-9]+'
  rm "$WORK/truncated.tar"
  check "no bundle is listed" "$(muster get bundles -o json | jq '.items | length')" 0
  for name in "${PLANES[@]}" "${WORKERS[@]}"; do check "$name is unchanged" "$(software "$name")" none; done
}

test_garbage-collection() {
  local unused=registry.example.org/unused:1 before
  # The pins must outlast a restart of containerd.
  node exec n4 systemctl restart containerd
  before=$(images n4)
  "$HERE/prepare/images/pack.py" "$WORK/unused.tar" "$unused" "/unused=$K8S_LAB/../debian/usr/bin/busybox"
  import_image n4 "$WORK/unused.tar"
  check "n4 has an image that is not from the bundle" "$(has_image n4 "$unused")" yes
  # The kubelet deletes all unused images when less than 10% of the disk is free.
  # shellcheck disable=SC2016 # for the machine's shell
  node exec n4 sh -c 'fallocate --length $(($(df --output=avail -k / | tail -n 1) - 500000))KiB /filler'
  check_eventually 90 "the kubelet deletes that image" no has_image n4 "$unused"
  # The kubelet evicts Pods only after it has deleted all the images that it can.
  retry 60 node exec n4 sh -c 'journalctl --unit kubelet | grep -q "must evict pod"'
  check "the bundle's images remain" "$(images n4)" "$before"
  # A restart ends the DiskPressure condition 5 minutes sooner.
  node exec n4 sh -c 'rm /filler && systemctl restart kubelet'
  check_eventually 60 "the disk pressure ends" False node_condition n4 DiskPressure
  check_pod "a Pod starts from an image that was unused, named by tag and digest" n4 "$SPARE" etcd --version
}

test_power-cut() {
  node off n4
  node on n4
  check_eventually 120 "the kubelet of n4 reports again" "$(boot_id n4)" node_info n4 bootID
  check_service_by_name n4
}

test_addon() {
  local image pods
  image=$(image kube-proxy "$K8S_LAB/../$TO") pods=$(kubectl get pods -A -o name)
  jq -n --arg image "$image" '{ apiVersion: "apps/v1", kind: "DaemonSet", metadata: { name: "extra" }, spec: {
    selector: { matchLabels: { app: "extra" } }, template: { metadata: { labels: { app: "extra" } }, spec: { tolerations: [{ operator: "Exists" }],
    terminationGracePeriodSeconds: 1, containers: [{ name: "main", image: $image, command: ["sh", "-c", "sleep 1d"] }] } } } }' >"$WORK/extra.json"
  sed -i 's/^\(  addons: .*\)]$/\1, { name: extra, files: [extra.json] }]/' "$WORK/cluster.yaml"
  check_fails "an add-on whose image the bundle lacks is refused" muster cluster apply -f "$WORK/cluster.yaml" --yes
  check_output "lacks $image, and n[0-9] cannot pull"
  printf '# Not used by any add-on\n%s\n' "$SPARE" >"$WORK/images.txt"
  create_bundle "${KUBERNETES#v}" "$WORK/extra.tar" -f "$WORK/cluster.yaml" --image-list "$WORK/images.txt" | tee "$WORK/output"
  check_output "${SPARE#*@}"
  muster fleet bundle upload "$WORK/extra.tar" --replace
  rm "$WORK/extra.tar"
  muster cluster apply -f "$WORK/cluster.yaml"
  check_succeeds "the add-on becomes ready" muster wait cluster/lab --for condition=AddonsReady --timeout 3m
  check "its Pods never lacked the image" "$(count 'Pulling|ErrImage' kubectl get events --field-selector involvedObject.kind=Pod)" 0
  check "no Pod was evicted" "$(kubectl get pods -A -o name | grep -v pod/extra-)" "$pods"
}

test_runtime() {
  local name file boot mirror=$WORK/mirror
  # Prints the end of the running containerd and of runc.
  # shellcheck disable=SC2016 # for the machine's shell
  marks() { node exec "$1" sh -c 'tail -qc 9 "/proc/$(pgrep -x containerd)/exe" /usr/local/bin/runc' | xargs; } # NODE
  cp -rsL "$K8S_LAB/mirror" "$mirror"
  mkdir "$WORK/containerd"
  file=$(find "$mirror/containerd" -name "*-$(mirrored_containerd "$KUBERNETES")-*.tar.gz")
  tar -C "$WORK/containerd" -xf "$file"
  echo replaced >>"$WORK/containerd/bin/containerd"
  rm "$file" "$file.sha256sum"
  tar -C "$WORK/containerd" --use-compress-program 'gzip -1' -cf "$file" bin
  (cd "${file%/*}" && sha256sum "${file##*/}") >"$file.sha256sum"
  file=$(find "$mirror/opencontainers" -name runc.amd64)
  { cat "$file"; echo replaced; } >"$WORK/containerd/runc"
  mv "$WORK/containerd/runc" "$file"
  rm "${file%.*}.sha256sum"
  (cd "${file%/*}" && sha256sum runc.amd64) >"${file%.*}.sha256sum"
  MIRROR=$mirror create_bundle "${KUBERNETES#v}" "$WORK/runtime.tar" -f "$WORK/cluster.yaml" --image "$SPARE" >/dev/null
  boot=$(boot_id n4)
  muster fleet bundle upload "$WORK/runtime.tar" --replace
  rm -r "$mirror" "$WORK"/{containerd,runtime.tar}
  check_consistently 15 "no patch starts by itself" null last_patch .id
  capture muster describe cluster lab
  check_output 'muster node patch --runtime'
  check_succeeds "a requested patch completes" muster node patch "${PLANES[@]}" "${WORKERS[@]}" --runtime --yes --timeout 10m
  for name in "${PLANES[@]}" "${WORKERS[@]}"; do check "$name runs the new containerd, and has the new runc" "$(marks "$name")" "replaced replaced"; done
  check "n4 was drained, and has not rebooted" "$(count 'n4.*draining the node: patch' muster events) $(boot_id n4) $(cordons)" "1 $boot /"
  check_service_by_name n4
}

test_upgrade() {
  local name
  check_fails "an upgrade is refused without its bundle" upgrade --dry-run
  check_output 'muster fleet bundle'
  if is_selected addon; then
    create_bundle "$TO" "$WORK/next.tar" >/dev/null
    muster fleet bundle upload "$WORK/next.tar"
    rm "$WORK/next.tar"
    check_fails "an upgrade is refused with a bundle that lacks the add-ons' images" upgrade --dry-run
    check_output 'lacks images of add-ons'
  fi
  create_bundle "$TO" "$WORK/next.tar" -f "$WORK/cluster.yaml"
  muster fleet bundle upload "$WORK/next.tar" --replace
  rm "$WORK/next.tar"
  begin; until_done 15
  sed -i "s/version: v[0-9.]*/version: v$TO/" "$WORK/cluster.yaml"
  verify_upgraded ''
  [ "${#WORKERS[@]}" = 1 ] ||
    check "n4 first got only kubeadm and its images" "$(count 'prepare-images +Done .*fetched kubeadm and' muster get jobs --node n4)" 1
  for name in "${PLANES[@]}" "${WORKERS[@]}"; do
    check_eventually 30 "$name runs the second bundle's containerd" "$(mirrored_containerd "$TO")" running_containerd "$name"
  done
  check_service_by_name n4
}

test_behind() {
  machine n5
  # The machine's own containerd configuration names this image, which the second bundle does not have.
  import_image n5 "$K8S_LAB/images/pause.tar"
  check "n5 has the older kubelet" "$(node exec n5 kubelet --version)" "Kubernetes $KUBERNETES"
  agent n5
  check_joins n5
  check "it keeps its own containerd" "$(running_containerd n5)" "$(mirrored_containerd "$KUBERNETES")"
  check "its usable containerd configuration is kept" "$(node exec n5 cat /etc/containerd/config.toml)" "$(<"$K8S_LAB/root/etc/containerd/config.toml")"
}

test_runtime-config() {
  local config='disabled_plugins = ["cri"]'
  plain_machines n6
  node exec n6 install -D -m 644 /dev/stdin /etc/containerd/config.toml <<<"$config"
  agent n6
  check_eventually 120 "the installation stops, and names the setting" yes describe_matches n6 replaceRuntimeConfig
  check "the configuration is unchanged" "$(node exec n6 cat /etc/containerd/config.toml)" "$config"
  check "nothing is installed" "$(software n6)" /etc/containerd
  edit_cluster 's/replaceRuntimeConfig: false/replaceRuntimeConfig: true/'
  check_joins n6
  check "a copy of the old configuration is kept" "$(count '^/etc/containerd/config.toml.' node exec n6 grep -rlF "$config" /etc/containerd)" 1
}

test_packages() {
  local version; version=$(cluster_version)
  build_repositories "${version#v}" >"$WORK/repositories.log" 2>&1
  sign_repository "$WORK/kubernetes" "${version#v}"
  edit_cluster "s|^    version:.*|&\n    packageRepository: $REPOSITORY|"
  in_lab iptables --insert INPUT --source 192.0.2.17 --jump ACCEPT
  plain_machines n7
  node exec n7 sh -c 'echo "deb [trusted=yes] http://192.0.2.1:8000/debian /" >/etc/apt/sources.list'
  agent n7
  check_joins n7
  check "it has the Kubernetes packages, and holds them" "$(count "^hi +kube(adm|let|ctl) +${version#v}-1.1 " node exec n7 dpkg --list)" 3
  check "it has the distribution's runtime" "$(count '^[hi]i +(containerd|runc) ' node exec n7 dpkg --list)" 2
}

section "plain machines wait for the bundle"
plain_machines "${PLANES[@]}" "${WORKERS[@]}"
in_lab iptables --append INPUT --protocol tcp --dport 443 --jump REJECT
ENDPOINT=192.0.2.11
[ "$PLANE_COUNT" = 1 ] || { ENDPOINT=192.0.2.1; start_balancer; }
! is_selected packages || serve_repository
serve
sed "s/ENDPOINT/$ENDPOINT/; s/COUNT/$PLANE_COUNT/; s/CONTROL_PLANES/$(listed "${PLANES[@]}")/; s/WORKERS/$(listed "${WORKERS[@]}" n5)/" \
  "$HERE/features/bundles/bundle.yaml" >"$WORK/given.yaml"
apply "$WORK/given.yaml" "${PLANES[@]}" "${WORKERS[@]}" n5 n6 n7
agents "${PLANES[@]}" "${WORKERS[@]}"
first_bundle "$BUNDLE"
for NAME in "${PLANES[@]}" "${WORKERS[@]}"; do
  check_eventually 60 "$NAME says how to upload the bundle" yes describe_matches "$NAME" 'muster fleet bundle upload'
  check "$NAME has no Kubernetes or container runtime" "$(software "$NAME")" none
done
AFTER_FORMING=("${SECTIONS[@]:2}") SECTIONS=("${SECTIONS[@]:0:2}")
run_sections

section "the cluster forms from the bundle"
muster fleet bundle upload "$BUNDLE"
rm "$BUNDLE"
muster wait cluster/lab --for "control-planes=$PLANE_COUNT,workers=${#WORKERS[@]}" --timeout 8m 2>&1 | tail -n 1
wait_for_observer
check "n4 runs the bundle's containerd" "$(running_containerd n4)" "$(mirrored_containerd "$KUBERNETES")"
check "the worker has no control plane images" "$(has_image n4 "$(image kube-apiserver)")" no
check "the worker has no kubectl" "$(node exec n4 sh -c 'command -v kubectl' || true)" ""
check "its kubelet is the released binary" "$(node exec n4 sha256sum /usr/local/bin/kubelet | cut -d' ' -f1)" \
  "$(<"$K8S_LAB/mirror/release/$KUBERNETES/bin/linux/amd64/kubelet.sha256")"
check "no preflight report from before the installation counted" "$(count PreflightFailed muster events)" 0
check_service_by_name n4
check_fails "the registry is unreachable" node exec n4 ctr images pull "$(image pause)"
check_output 'connection refused'

SECTIONS=("${AFTER_FORMING[@]}")
run_sections
WORKER_COUNT=${#WORKERS[@]}
for NAME in behind runtime-config packages; do ! is_selected $NAME || WORKER_COUNT=$((WORKER_COUNT + 1)); done
verify_cluster "$PLANE_COUNT" "$WORKER_COUNT" "$(cluster_version)"
