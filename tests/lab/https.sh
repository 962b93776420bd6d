#!/bin/bash
# https.sh: machines without an agent discover their cluster over HTTPS. Requires root.
#
# Imports a cluster created by plain `kubeadm init`, closes its cluster-info, and adds three machines with unmodified join commands:
# a worker using the fleet's certificate, a control plane using that certificate and an embedded token, and a worker using a web
# certificate that it trusts. Also runs commands that must fail, and checks kubeadm's errors.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/lab.sh"
# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
hide() { sed -E 's/([a-z0-9]{6})[.:][a-z0-9]{16}/\1.…/; s/(certificate-key )[0-9a-f]*/\1…/; s/echo LS0[A-Za-z0-9+=\/]*/echo LS0…/'; }
boot() { node up "$1"; }
settings() { # LINE...: restarts the server with these lines under [discovery]
  node exec s1 sed -i '/^\[discovery\]/,$d' /etc/muster/server.toml
  printf '%s\n' '[discovery]' 'port = 9447' "$@" | node exec s1 sh -c 'cat >>/etc/muster/server.toml && systemctl restart muster'
  serve
}
join() { # NODE FILE: runs the join command unmodified in a POSIX shell
  timeout "${3:-180}" "$HERE/node.sh" exec "$1" sh -s <<<"$(cat "$2")" 2>&1 | tail -"${4:-3}"
}
line() { # NODE ARGUMENT...
  local node=$1; shift
  muster join-command --cluster old --node-name "$node" "$@" >"$WORK/line-$node" 2>"$WORK/said-$node"
  hide <"$WORK/line-$node"; hide <"$WORK/said-$node"
}
fails() { # prints kubeadm's error for a join command that must fail
  if join n3 "$WORK/line-wrong" 60 2 >"$WORK/wrong"; then echo 'it joined'; return 1; fi
  hide <"$WORK/wrong"; rm "$WORK/wrong" "$WORK/line-wrong"
}
fetch() { in_lab curl -s --cacert "$WORK/root.crt" "$@"; }

section "a cluster made by kubeadm init alone"
for_each boot n1 n2 n3 n4
kubeadm_init; copy_credentials

section "muster serve, cluster import, and cluster-info closed"
serve; settings
muster cluster import old --kubeconfig "$WORK/admin.conf" --pki "$WORK/pki"
with_lab_version "$HERE/https.yaml" >"$WORK/https.yaml"
muster cluster apply -f "$WORK/https.yaml"
for _ in $(seq 100); do muster cluster describe old | grep -q '^cluster-info: *closed' && break; sleep 0.2; done
echo "cluster-info for everybody: HTTP $(node exec n1 curl -sk -o /dev/null -w '%{http_code}' \
  https://192.0.2.11:6443/api/v1/namespaces/kube-public/configmaps/cluster-info)"
muster join-command --cluster old --node-name n2 2>&1 && { echo 'a join command that needs cluster-info was printed'; exit 1; }

section "what the server gives"
muster server ca >"$WORK/root.crt"
fetch -i https://$SERVER_ADDRESS:9447/discovery/v1/clusters/old | sed 's/\(authority-data: LS0\).*/\1…/'
fetch -o /dev/null -w 'another cluster: HTTP %{http_code}\n' https://$SERVER_ADDRESS:9447/discovery/v1/clusters/prod
fetch -o /dev/null -w 'a wrong token: HTTP %{http_code}\n' https://abcdef:0123456789abcdef@$SERVER_ADDRESS:9447/discovery/v1/clusters/old

section "a worker, with the fleet's root CA in its join command"
line n2 --discovery https
join n2 "$WORK/line-n2"

section "a control plane, with the token embedded"
line n3 --discovery https-embedded --role control-plane
sed 's/\(https:\/\/[a-z0-9]*:\)[a-z0-9]*/\1wrongwrongwrong1/' "$WORK/line-n3" >"$WORK/line-wrong"
echo "with another secret in it:"; fails
sed 's/.*\(kubeadm join\)/\1/' "$WORK/line-n3" >"$WORK/line-wrong"
echo "without the root:"; fails
join n3 "$WORK/line-n3" 240 6

section "a worker, with a web certificate that its machine trusts"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=web-ca -keyout "$WORK/web-ca.key" -out "$WORK/web-ca.crt" 2>/dev/null
openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=join.example.org -keyout "$WORK/web.key" -out "$WORK/web.csr" 2>/dev/null
openssl x509 -req -in "$WORK/web.csr" -CA "$WORK/web-ca.crt" -CAkey "$WORK/web-ca.key" -CAcreateserial -days 1 -out "$WORK/web.crt" \
  -extfile <(echo subjectAltName=DNS:join.example.org) 2>/dev/null
node exec s1 install -o muster -m 600 -t /etc/muster "$WORK"/web.{crt,key}
settings 'url = "join.example.org:9447"' 'certificate = "/etc/muster/web.crt"' 'key = "/etc/muster/web.key"'
check_eventually 30 "Muster reaches the API" True/Connected condition APIAccess old
node exec n4 tee -a /etc/hosts <<<"$SERVER_ADDRESS join.example.org" >/dev/null
node exec n4 tee /etc/ssl/certs/web-ca.pem <"$WORK/web-ca.crt" >/dev/null
line n4 --discovery https-embedded
join n4 "$WORK/line-n4"

section "check the cluster (read-only)"
verify_cluster 2 2
kubectl get nodes -o wide
kubectl get csr -o custom-columns='NAME:.metadata.name,USER:.spec.username,REASON:.status.conditions[0].reason'
etcd_members
muster events --cluster old | grep -E 'SecretsReleased|CsrApproved' | hide

section "secrets"
rm "$WORK"/line-*; muster cluster describe old -o json >"$WORK/describe.json"
# shellcheck disable=SC2119 # no machine has an agent
scan_for_secrets
