# shellcheck shell=bash
# Sourced after lab.sh by tests that rotate a cluster's CAs. Every check uses a new connection.

# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"
PKI=/etc/kubernetes/pki

rotate() { timeout 20m "$HERE/node.sh" exec s1 muster cluster rotate-ca lab --yes "$@"; }
key_digests() { local name; for name in "${PLANES[@]}"; do node exec "$name" sh -c "cd $PKI; cat ./*ca.crt etcd/ca.crt sa.pub | sha256sum"; done | uniq; }

# Copies a credential from each of the four keys into a directory of WORK. `check_rotated` tries those named retired-*.
save_credentials() { # NAME
  mkdir -p "$WORK/$1"
  node exec n1 tar -C $PKI -c . | tar -C "$WORK/$1" -x
  kubectl -n observer create token observer --duration 24h >"$WORK/$1/token"
  check_credentials "$1" accepted
}

# Prints the HTTP status for a client certificate, the front proxy's certificate, a token, and at etcd's client and peer ports.
answers() ( # NAME NODE
  local host=https://192.0.2.1${2#n}
  cd "$WORK/$1" || return
  status() { in_lab curl -sk -m 10 -o /dev/null -w '%{http_code}\n' "$@" || true; }
  as() { status --cert "$1.crt" --key "$1.key" "${@:2}"; }
  {
    as apiserver-kubelet-client "$host:6443/api"
    as front-proxy-client -H 'X-Remote-User: ann' "$host:6443/api"
    status -H "Authorization: Bearer $(<token)" "$host:6443/api"
    as apiserver-etcd-client --http1.1 "$host:2379/version"
    # etcd accepts a peer only from an address in its certificate.
    cat etcd/peer.{crt,key} | node exec n1 sh -c "cat >/run/peer.pem; curl -sk --http1.1 -m 10 -o /dev/null -w '%{http_code}' --cert /run/peer.pem $host:2380/version; :"
  } | xargs
)
check_credentials() { # NAME accepted|refused
  local name
  for name in "${PLANES[@]}"; do
    case $2 in
      accepted) check_eventually 120 "$name accepts the $1 credentials" "200 200 200 200 200" answers "$1" "$name" ;;
      refused) check "$name refuses the $1 credentials" "$(answers "$1" "$name")" "401 401 401 000 000" ;;
    esac
  done
}

# Prints a digest of each different bundle of cluster CAs that the nodes and the API hold.
ca_copies() { # NODE…
  local name
  digest() { tr -d '\n' | sha256sum; }
  embedded() { sed -n 's/.*certificate-authority-data: //p' | while read -r data; do base64 -d <<<"$data" | digest; done; }
  {
    for name; do
      node exec "$name" cat $PKI/ca.crt | digest
      node exec "$name" sh -c 'cat /etc/kubernetes/*.conf' | embedded
    done
    kubectl -n kube-public get configmap cluster-info -o 'jsonpath={.data.kubeconfig}' | embedded
    kubectl get configmap kube-root-ca.crt -o 'jsonpath={.data.ca\.crt}' | digest
    kubectl -n kube-system get configmap extension-apiserver-authentication -o 'jsonpath={.data.client-ca-file}' | digest
  } | sort -u
}
http_status_from() { in_lab ip route replace "$2" via "192.0.2.1${1#n}"; in_lab curl -s -m 2 -o /dev/null -w '%{http_code}' "http://$2"; } # NODE ADDRESS

# Only a kube-proxy or CoreDNS that can still reach the API learns of a new Service.
check_new_service() { # NODE…
  local name address service=new-$RANDOM
  address=$(kubectl -n observer expose deployment web --name "$service" --port 80 -o 'jsonpath={.spec.clusterIP}')
  for name; do check_eventually 180 "a new Service works on $name" 200 http_status_from "$name" "$address"; done
  check_eventually 60 "DNS knows it" 1 count "$address" kubectl -n observer exec deployment/web -- sh -c "nslookup -type=a $service.observer.svc.cluster.local"
}

check_rotated() {
  local nodes retired
  require 240 "the API answers" kubectl get nodes
  check_succeeds "the cluster is healthy" wait_until_healthy 240
  save_credentials current
  mapfile -t nodes < <(kubectl get nodes -o name | cut -d/ -f2)
  check_new_service "${nodes[@]}"
  for retired in "$WORK"/retired-*; do check_credentials "${retired##*/}" refused; done
  check "admin.conf has one CA" "$(authorities)" 1
  check "all other copies are the same" "$(count . ca_copies "${nodes[@]}")" 1
  check "extension-apiserver-authentication has one CA of each kind" "$(count BEGIN config_map extension-apiserver-authentication)" 2
  wait_for_observer
}
