# shellcheck shell=bash
# shellcheck disable=SC2153 # parts.sh sets PLANES
# Sourced after parts.sh by tests that run `muster cluster upgrade` to the version $TO, such as 1.34.3.

"$HERE/prepare.sh" "$TO"
NEXT=$(dirname "$K8S_LAB")/$TO FILES=$WORK/files SOURCE=(--files "$WORK/files.yaml")

# Makes `cluster` start with an etcd that needs no separate upgrade before 1.34.
# shellcheck disable=SC2034 # parts.sh reads ETCD
skip_etcd_step() { [[ $KUBERNETES != v1.33.* ]] || ETCD=newer; }

files() { # writes files.yaml for the next version, and serves the files over HTTP
  local name
  mkdir "$FILES"
  ln -s "$(realpath "$NEXT")"/{bin/kube{adm,let,ctl},images/*.tar} "$FILES/"
  rm "$FILES/tools.tar"
  echo "v$TO:"
  for name in "$FILES"/*; do
    printf '  - { name: %s, url: "http://192.0.2.1:8000/%s", sha256: "%s", controlPlanesOnly: %s }\n' "${name##*/}" "${name##*/}" \
      "$(openssl sha256 -r "$name" | cut -d' ' -f1)" "$(case ${name##*/} in etcd* | kube-[acs]*) echo true ;; *) echo false ;; esac)"
  done
  background python3 -m http.server --bind 192.0.2.1 --directory "$FILES" 8000 >"$WORK/files.log" 2>&1
} >"$WORK/files.yaml"
upgrade() { muster cluster upgrade lab --to "v$TO" --no-wait "${SOURCE[@]}" "$@"; }
begin() { section "muster cluster upgrade"; BEGAN=$SECONDS; upgrade --yes 2>&1 | tee "$WORK/plan"; }
until_done() { # MINUTES [CONDITION]
  muster wait cluster/lab --for "${2:-version=v$TO}" --timeout "$1m" 2>&1 | while read -r line; do printf '%4d s  %s\n' $((SECONDS - BEGAN)) "$line"; done
  echo "upgraded after $((SECONDS - BEGAN)) s"
}

on_planes() { local n; for n in "${PLANES[@]}"; do node exec "$n" "$@"; done; }
runs_next() { in_lab curl -skm 1 "https://192.0.2.1${1#n}:6443/version" | grep -q "\"v$TO\""; } # NODE: its API server
has_new_api_server() { runs_next n1 || runs_next n2 || runs_next n3; }
verify_upgraded() { # CORDONED: the Nodes that must still be cordoned
  local planes=${#PLANES[@]} all=$((${#PLANES[@]} + ${#WORKERS[@]})) n
  section "check the cluster"
  check_eventually 60 "all $all Nodes are Ready with v$TO" "$all" count " Ready.* v$TO\$" kubectl get nodes --no-headers
  for n in "${PLANES[@]}"; do check "the API server of $n says v$TO" "$(runs_next "$n" && echo yes)" yes; done
  check "all static Pods have the new images" "$(count "image: .*(:v$TO|$(image etcd "$NEXT"))\$" on_planes sh -c 'cat /etc/kubernetes/manifests/*')" $((4 * planes))
  check "kubeadm-config has the new version" "$(count "kubernetesVersion: v$TO" kubectl -n kube-system get configmap kubeadm-config -o yaml)" 1
  check "no cordon is left${1:+ but that of somebody else}" "$(cordoned)/$(marked)" "$1/"
  verify_cluster "$planes" "${#WORKERS[@]}" "v$TO"
}
# Without its archive, a worker cannot run CoreDNS in an air-gapped cluster. The lab's registry would hide that.
check_worker_has_coredns() { # NODE
  check "$1 has the new CoreDNS image" "$(count "^$(image coredns "$NEXT")\$" node exec "$1" ctr -n k8s.io images list --quiet)" 1
  [ "$(image coredns)" = "$(image coredns "$NEXT")" ] ||
    check "it is from the archive" "$(grep -q "^192.0.2.1${1#n} .*GET /coredns.tar" "$WORK/files.log" && echo yes)" yes
}
verify_settings() {
  local all=$((${#PLANES[@]} + ${#WORKERS[@]}))
  check_eventually 30 "the cluster approves nothing by itself" 0 count autoapprove kubectl get clusterrolebindings
  check_eventually 30 "cluster-info is closed" 403 cluster_info
  check "CoreDNS has the new image" "$(kubectl -n kube-system get deployment coredns -o 'jsonpath={..image}')" "$(image coredns "$NEXT")"
  if [ -e "$WORK/service-proxy.yaml" ]; then
    check "the skipped add-on is still absent" "$(kubectl -n kube-system get daemonset kube-proxy --ignore-not-found -o name)" ""
  else
    check "kube-proxy has the new image" "$(kubectl -n kube-system get daemonset kube-proxy -o 'jsonpath={..image}')" "$(image kube-proxy "$NEXT")"
  fi
  check "the workers have their label" "$(count . kubectl get nodes -l rack=r7 -o name)" ${#WORKERS[@]}
  check_eventually 30 "all kubelets run with their patch" "$all" count '^77$' kubectl get nodes --no-headers -o custom-columns=P:.status.capacity.pods
  check "each API server has its patch, once" "$(count event-ttl on_planes cat /etc/kubernetes/manifests/kube-apiserver.yaml)" ${#PLANES[@]}
  check_eventually 60 "admin.conf has both authorities" 2 authorities
  check "a snapshot was taken" "$(count '^etcd snapshot: .* by n' muster describe cluster lab)" 1
}
