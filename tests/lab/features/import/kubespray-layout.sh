# shellcheck shell=bash
# Sourced after lab.sh. Builds a cluster with the layout of Kubespray 2.31's defaults, without Ansible. kubespray/ has the longer files.
#
# The defaults that the lab cannot have are replaced: Calico by the lab's network plugin, IPVS by iptables, and containerd 2 by the
# version of the machine image. NodeLocal DNSCache, the DNS autoscaler, crictl, nerdctl, and Kubespray's scripts, backups
# and input files are missing.

# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
KUBESPRAY_FILES=$HERE/features/import/kubespray

# Boots the machines and creates the cluster. The agent's package is installed, but no agent runs.
# WORK then has admin.conf and ssl/ of the first control plane, and etcd-ssl/, a copy of its /etc/ssl/etcd/ssl.
kubespray_cluster() { # "CONTROL-PLANE…" "WORKER…"
  read -ra KUBESPRAY_PLANES <<<"$1"
  read -ra KUBESPRAY_WORKERS <<<"${2:-}"
  CONTROL_PLANE=${KUBESPRAY_PLANES[0]}
  "$HERE/prepare.sh" --tool kubespray
  kubespray_etcd_certificates
  for_each kubespray_machine "${KUBESPRAY_PLANES[@]}" "${KUBESPRAY_WORKERS[@]}"
  kubespray_init
  for_each kubespray_join "${KUBESPRAY_PLANES[@]:1}" "${KUBESPRAY_WORKERS[@]}"
  node exec "$CONTROL_PLANE" tar -C /etc/kubernetes -c admin.conf ssl | tar -C "$WORK" -x
  chmod -R go= "$WORK"
  wait_for_ready_nodes $((${#KUBESPRAY_PLANES[@]} + ${#KUBESPRAY_WORKERS[@]}))
  # Kubespray installs CoreDNS last, so its replicas run on different nodes.
  kubespray_file "$CONTROL_PLANE" coredns.yaml | kubectl apply -f - >/dev/null
  wait_for_observer
  for_each kubespray_finish "${KUBESPRAY_PLANES[@]}" "${KUBESPRAY_WORKERS[@]}"
}

# Writes the cluster's inventory.ini.
kubespray_inventory() { # FILE
  local name
  {
    echo '[kube_control_plane]'
    for name in "${KUBESPRAY_PLANES[@]}"; do
      echo "$name ansible_host=$(lab_address "$name") ip=$(lab_address "$name") etcd_member_name=$(kubespray_member "$name")"
    done
    printf '\n[etcd:children]\nkube_control_plane\n\n[kube_node]\n'
    for name in "${KUBESPRAY_WORKERS[@]}"; do echo "$name ansible_host=$(lab_address "$name") ip=$(lab_address "$name")"; done
  } >"$1"
}

# Starts the observer again, with its API requests going through a worker's local proxy. Earlier writes stay in its results.
observe_through_proxy() { # WORKER
  printf '[Service]\nExecStart=socat TCP-LISTEN:16443,fork,reuseaddr TCP:127.0.0.1:6443\n[Install]\nWantedBy=multi-user.target\n' |
    write_on "$1" 644 /etc/systemd/system/observer.service
  node exec "$1" systemctl --quiet enable --now observer
  # The API servers' certificates do not name the worker, but they all name the first control plane.
  in_lab iptables -t nat -A OUTPUT -p tcp --dport 16443 -j DNAT --to-destination "$(lab_address "$1")"
  kill "$OBSERVER"
  echo "https://$(lab_address "${KUBESPRAY_PLANES[0]}"):16443" >"$WORK/observer/server"
  nice -n -20 nsenter --net=/run/netns/muster-lab "$HERE/fixtures/observer.py" run "$WORK/observer" 2>>"$WORK/observer/errors" 8>&- &
  OBSERVER=$!
  wait_for_observer
}

lab_address() { echo "192.0.2.1${1#n}"; } # NODE
# Prints the name of a control plane's etcd member, and nothing for a worker.
kubespray_member() { printf '%s\n' "${KUBESPRAY_PLANES[@]}" | awk -v name="$1" '$0 == name { print "etcd" NR }'; } # NODE
# Prints TEXT once for each control plane, with its values for {name}, {address} and {member}.
for_control_planes() { # TEXT SEPARATOR
  local name text separator=''
  for name in "${KUBESPRAY_PLANES[@]}"; do
    text=${1//\{name\}/$name} text=${text//\{address\}/$(lab_address "$name")}
    printf %s "$separator${text//\{member\}/$(kubespray_member "$name")}"
    separator=$2
  done
}

# Prints a file of kubespray/, with its @WORDS@ replaced for one node.
kubespray_file() { # NODE NAME
  sed -e "s|@NODE@|$1|g; s|@ADDRESS@|$(lab_address "$1")|g; s|@MEMBER@|$(kubespray_member "$1")|; s|@KUBERNETES@|$KUBERNETES|" \
    -e "s|@TOKEN@|$KUBEADM_TOKEN|; s|@CERTIFICATE_KEY@|$CERTIFICATE_KEY|; s|@COUNT@|${#KUBESPRAY_PLANES[@]}|" \
    -e "s|@COREDNS_IMAGE@|$(image coredns)|; s|@COREDNS_TAG@|$(image coredns | cut -d: -f2)|" \
    -e "s|@PEERS@|$(for_control_planes '{member}=https://{address}:2380' ,)|" \
    -e "s|@ETCD_ENDPOINTS@|$(for_control_planes '"https://{address}:2379"' ', ')|" \
    -e "s|@CONTROL_PLANES@|$(for_control_planes '{address}' ', '), $(for_control_planes '{name}' ', ')|" \
    -e "s|@BACKENDS@|$(for_control_planes 'server {address}:6443;' '\n    ')|" "$KUBESPRAY_FILES/$2"
}
write_on() { node exec "$1" install -D -m "$2" /dev/stdin "$3"; }                    # NODE MODE PATH
kubespray_install() { kubespray_file "$1" "${3##*/}" | write_on "$1" "$2" "$3"; } # NODE MODE PATH

# Creates etcd's CA, and three certificates for each control plane. All have the same names and usages, and last 100 years.
kubespray_etcd_certificates() (
  local name role names
  mkdir -m 700 "$WORK/etcd-ssl"
  cd "$WORK/etcd-ssl" || exit
  names="DNS:localhost,$(for_control_planes 'DNS:{name}' ,),$(printf 'DNS:etcd%s,' .kube-system{.svc.cluster.local,.svc,} '')"
  names+="$(for_control_planes 'IP:{address}' ,),IP:127.0.0.1,IP:::1"
  issue() { openssl req -x509 -newkey rsa:2048 -nodes -days 36500 -keyout "$1-key.pem" -out "$1.pem" "${@:2}" 2>>"$WORK/openssl.log"; } # FILE OPTION…
  issue ca -subj /CN=etcd-ca
  for name in "${KUBESPRAY_PLANES[@]}"; do
    for role in member admin node; do
      issue "$role-$name" -subj "/CN=etcd-$role-$name" -CA ca.pem -CAkey ca-key.pem \
        -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth,serverAuth -addext "subjectAltName=$names"
    done
  done
)

kubespray_machine() { # NODE
  machine "$1"
  node exec "$1" bash -s <"$KUBESPRAY_FILES/unpackage.sh" >"$WORK/unpackage-$1.log" 2>&1 || { cat "$WORK/unpackage-$1.log" >&2; return 1; }
  kubespray_install "$1" 644 /etc/systemd/system/containerd.service
  kubespray_install "$1" 600 /etc/systemd/system/kubelet.service
  kubespray_install "$1" 600 /etc/kubernetes/kubelet.env
  kubespray_install "$1" 600 /etc/kubernetes/kubelet-config.yaml
  node exec "$1" sh -c 'systemctl daemon-reload && systemctl --quiet enable kubelet && systemctl --quiet enable --now containerd'
  if [ -n "$(kubespray_member "$1")" ]; then kubespray_control_plane "$1"; else kubespray_worker "$1"; fi
}

# Every control plane has all of etcd's keys, including the CA's.
kubespray_control_plane() { # NODE
  tar -C "$K8S_LAB/bin" -c etcd etcdctl etcdutl | node exec "$1" tar -C /usr/local/bin -x
  # kubeadm 1.34 refuses an external etcd before 3.5.24.
  if [[ $KUBERNETES > v1.34 && $K8S_LAB/bin/etcd -ef $K8S_LAB/../tools/etcd ]]; then
    write_on "$1" 755 /usr/local/bin/etcd <"$K8S_LAB/../tools/etcd-newer"
  fi
  tar -C "$WORK/etcd-ssl" -c . | node exec "$1" sh -ec 'useradd --system --shell /sbin/nologin etcd
    mkdir -p /etc/ssl/etcd/ssl && cd /etc/ssl/etcd/ssl && tar -x && chown -R etcd:root .. && chmod 700 .. && chmod 640 ./*
    install -D -m 640 ca.pem /usr/local/share/ca-certificates/etcd-ca.crt'
  # The first control plane created the files, and the others got copies.
  [ "$1" != "$CONTROL_PLANE" ] || node exec "$1" sh -ec 'cd /etc/ssl/etcd/ssl; chown root ./*; chmod 644 ./*; chmod 600 ./*-key.pem'
  kubespray_install "$1" 640 /etc/etcd.env
  kubespray_install "$1" 644 /etc/systemd/system/etcd.service
  kubespray_install "$1" 644 /etc/kubernetes/kubescheduler-config.yaml
  kubespray_install "$1" 640 /etc/kubernetes/kubeadm-config.yaml
  node exec "$1" sh -c 'systemctl daemon-reload && systemctl --quiet enable --now etcd && sed -i /CLUSTER_STATE/s/new/existing/ /etc/etcd.env'
}

kubespray_worker() { # NODE
  node exec "$1" sh -c 'rm /usr/local/bin/kubectl && mkdir -m 700 /etc/nginx'
  import_image "$1" "$K8S_LAB/../kubespray/nginx.tar"
  kubespray_install "$1" 755 /etc/nginx/nginx.conf
  kubespray_install "$1" 640 /etc/kubernetes/manifests/nginx-proxy.yml
}

kubespray_init() {
  run_kubeadm "$CONTROL_PLANE" init --config /etc/kubernetes/kubeadm-config.yaml --skip-phases addon/coredns --upload-certs
  kubectl -n kube-system get configmap kube-proxy -o yaml | sed 's|server: .*|server: https://127.0.0.1:6443|' | kubectl replace -f - >/dev/null
  kubectl -n kube-system delete pods -l k8s-app=kube-proxy --wait=false >/dev/null
  kubectl create clusterrolebinding kubespray:system:node --clusterrole system:node --group system:nodes >/dev/null
  kubectl apply -f - <"$WORK/network-plugin.yaml" >/dev/null
}

kubespray_join() { # NODE
  local file=/etc/kubernetes/kubeadm-client.conf role='caCertPath: /etc/kubernetes/ssl/ca.crt'
  if [ -n "$(kubespray_member "$1")" ]; then
    file=/etc/kubernetes/kubeadm-controlplane.yaml
    role="controlPlane: { certificateKey: $CERTIFICATE_KEY, localAPIEndpoint: { advertiseAddress: $(lab_address "$1") } }"
  fi
  write_on "$1" 640 "$file" <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
discovery: { bootstrapToken: { apiServerEndpoint: "$(lab_address "$CONTROL_PLANE"):6443", token: $KUBEADM_TOKEN, unsafeSkipCAVerification: true } }
nodeRegistration: { name: $1, criSocket: "unix:///var/run/containerd/containerd.sock" }
$role
END
  run_kubeadm "$1" join --config "$file" --ignore-preflight-errors DirAvailable--etc-kubernetes-manifests
  [ -n "$(kubespray_member "$1")" ] ||
    node exec "$1" sh -c 'sed -i "s|server: .*|server: https://localhost:6443|" /etc/kubernetes/kubelet.conf && systemctl restart kubelet'
}

kubespray_finish() { # NODE
  [ -z "$(kubespray_member "$1")" ] || node exec "$1" install -D -m 600 /etc/kubernetes/admin.conf /root/.kube/config
  # The host asks the cluster's DNS first. This comes last, because each lookup takes seconds while that is down.
  printf '%s\n' 'search default.svc.cluster.local svc.cluster.local' 'nameserver 10.233.0.3' 'nameserver 192.0.2.1' 'options ndots:2 timeout:2 attempts:2' |
    write_on "$1" 644 /etc/resolv.conf
}
