# shellcheck shell=bash
# Sourced after lab.sh by the tests of upgrades, maintenance, tunnels and conditions.

PLANES=() WORKERS=()
cordoned() { kubectl get nodes -o 'jsonpath={.items[?(@.spec.unschedulable)].metadata.name}'; }
marked() { kubectl get nodes -o 'jsonpath={.items[?(@.metadata.annotations.muster/cordoned)].metadata.name}'; }
cordons() { echo "$(cordoned)/$(marked)"; }
is_cordoned() { cordoned | grep -qw "$1"; }
pod_of() { kubectl get pods -l "app=$1" -o 'jsonpath={.items[*].metadata.name}'; }
pods_on() { count . kubectl get pods --field-selector "spec.nodeName=$1" -o name; }
boot_id() { node exec "$1" cat /proc/sys/kernel/random/boot_id; }
has_rebooted() { local now; now=$(boot_id "$1") && [ "$now" != "$2" ] && echo yes; } # NODE BOOT-ID
last_patch() { muster get operations -o json | jq -r "[.items[] | select(.type == \"patch\")] | max_by(.id[3:] | tonumber) | $1"; } # JQ-FILTER

patches() { # NODE
  node exec "$1" sh -s <<'M'
mkdir /etc/patches; cd /etc/patches
echo '[{"op": "add", "path": "/spec/containers/0/command/-", "value": "--event-ttl=2h"}]' >kube-apiserver+json.json
echo 'maxPods: 77' >kubeletconfiguration.yaml
M
}
# Replaces a Kubernetes binary with that of the version in $NEXT.
put_binary() { node exec "$1" sh -c "cat >/usr/bin/$2.new; chmod +x /usr/bin/$2.new; mv /usr/bin/$2.new /usr/bin/$2" <"$NEXT/bin/$2"; } # NODE NAME
has_kubelet() { kubectl get node "$1" --no-headers | grep " Ready .* v$2\$"; } # NODE VERSION
listed() { local n; for n; do printf '{ name: %s, address: 192.0.2.1%s }, ' "$n" "${n#n}"; done; }

# Gives all control planes another etcd under the name of kubeadm's image.
replace_etcd_image() { # newer|older
  local name
  "$HERE/prepare/images/pack.py" "$WORK/etcd.tar" "$(image etcd)" "/usr/local/bin/etcd=$K8S_LAB/../tools/etcd-$1" "/usr/local/bin/etcdutl=$K8S_LAB/bin/etcdutl"
  for name in "${PLANES[@]}"; do import_image "$name" "$WORK/etcd.tar"; done
}

# Boots the machines, and applies the cluster file. The endpoint is a load balancer if there are several control planes.
#   ETCD=newer|older   another etcd than kubeadm's
#   LATE               one more worker for the cluster file, which is not started
#   EDIT               a sed script for the cluster file
#   NO_KUBECTL=1       workers have no kubectl
declare_cluster() { # CONTROL-PLANES WORKERS
  local name endpoint=192.0.2.11
  mapfile -t PLANES < <(seq -f n%g "$1"); mapfile -t WORKERS < <(seq -f n%g $(($1 + 1)) $(($1 + $2)))
  machines "${PLANES[@]}" "${WORKERS[@]}"
  if [ -n "${NO_KUBECTL:-}" ]; then
    for name in "${WORKERS[@]}"; do node exec "$name" dpkg --purge --force-hold kubectl >>"$WORK/dpkg.log" 2>&1; done
  fi
  [ -z "${ETCD:-}" ] || replace_etcd_image "$ETCD"
  [ "$1" = 1 ] || { endpoint=192.0.2.1; start_balancer; }
  serve
  # shellcheck disable=SC2086 # no word, or one
  sed "s/ENDPOINT/$endpoint/; s/COUNT/$1/; s/CONTROL_PLANES/$(listed "${PLANES[@]}")/
    s/WORKERS/$(listed "${WORKERS[@]}" ${LATE:-})/; ${EDIT:-}" "$HERE/upgrade/cluster.yaml" >"$WORK/given.yaml"
  # shellcheck disable=SC2086
  apply "$WORK/given.yaml" "${PLANES[@]}" "${WORKERS[@]}" ${LATE:-}
  for_each patches "${PLANES[@]}" "${WORKERS[@]}"
}
# Forms a cluster, with the variables of `declare_cluster`.
cluster() { # CONTROL-PLANES WORKERS
  declare_cluster "$@"
  agents "${PLANES[@]}" "${WORKERS[@]}"
  muster wait cluster/lab --for "control-planes=$1,workers=$2" --timeout 10m 2>&1 | tail -n 1
  wait_for_observer
}
# Forms a cluster without patches.
default_cluster() { EDIT="/^  kubeadm:/,\$d; ${EDIT:-}" cluster "$@"; } # CONTROL-PLANES WORKERS

# Writes $WORK/service-proxy.yaml: kube-proxy under another name, as in a cluster whose network plugin replaces that add-on.
write_service_proxy() {
  sed "s|PROXY_IMAGE|$(image kube-proxy)|" "$HERE/upgrade/service-proxy.yaml" >"$WORK/service-proxy.yaml"
}

workload() { # NAME REPLICAS ALLOWED [NODE]: ALLOWED of its Pods may be unavailable at once
  sed "s/NAME/$1/; s/REPLICAS/$2/; s/ALLOWED/$3/; s|PLACE|${4:+kubernetes.io/hostname: $4}|; s|IMAGE|$(image pause)|" "$HERE/upgrade/workload.yaml" |
    kubectl apply -f - >/dev/null
  kubectl rollout status "deployment/$1" --timeout 3m | tail -n 1
}
delete_workloads() { kubectl delete deployments,daemonsets,poddisruptionbudgets --all --cascade=foreground --timeout 1m >/dev/null; }

serve_repository() { background python3 -m http.server --bind 192.0.2.1 --directory "$WORK/repository" 8000 >"$WORK/files.log" 2>&1; }
# Publishes an apt repository in upstream's layout through `serve_repository`, and sets REPOSITORY to the cluster file's value for it.
sign_repository() { # DIRECTORY VERSION
  command -v gpg >/dev/null || die "gpg is missing: apt-get install gpg gpg-agent"
  local directory=$WORK/repository/v${2%.*}/deb key
  mkdir -p "$directory"; mkdir -m 700 "$WORK/gnupg"
  ln -s "$1"/* "$directory/"
  sign() { gpg --homedir "$WORK/gnupg" --batch --quiet --pinentry-mode loopback --passphrase '' "$@" 8>&-; }
  sign --quick-generate-key lab ed25519
  sign --armor --export >"$WORK/repository/key.asc"
  printf 'Date: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru)" "$(sha256sum <"$1/Packages" | cut -d' ' -f1)" "$(wc -c <"$1/Packages")" |
    sign --clearsign >"$directory/InRelease"
  gpgconf --homedir "$WORK/gnupg" --kill all
  key="{ url: \"http://192.0.2.1:8000/key.asc\", sha256: \"$(sha256sum <"$WORK/repository/key.asc" | cut -d' ' -f1)\" }"
  # shellcheck disable=SC2034 # for the caller
  REPOSITORY="{ url: \"http://192.0.2.1:8000/v{minor}/{format}/\", signingKey: $key }"
}

check_outages() { # SINCE
  [ "${#PLANES[@]}" = 1 ] || check_longest_outage api 5 "$1"
  check_longest_outage dns 2 "$1"
  check_longest_outage service 2 "$1"
}
