#!/bin/bash
# https.sh: machines without an agent discover their cluster over HTTPS. Requires root.
#
# Imports a cluster created by plain `kubeadm init`, closes its cluster-info, and adds three machines with unmodified join commands:
# a worker using the fleet's certificate, a control plane using that certificate and an embedded token, and a worker using a web
# certificate that it trusts. Also runs commands that must fail, and checks kubeadm's errors.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
hide() { sed -E 's/([a-z0-9]{6})[.:][a-z0-9]{16}/\1.…/; s/(certificate-key )[0-9a-f]*/\1…/; s/echo LS0[A-Za-z0-9+=\/]*/echo LS0…/'; }
boot() { node up "$1"; }
settings() { # LINE...: restarts the server with these lines under [discovery]
  # shellcheck disable=SC2016 # for sed
  node exec s1 sed -i '/^\[discovery\]/,$d' /etc/muster/server.toml
  printf '%s\n' '[discovery]' 'port = 9447' "$@" | node exec s1 sh -c 'cat >>/etc/muster/server.toml && systemctl restart muster'
  serve
}
line() { # NODE ARGUMENT...
  local node=$1; shift
  muster node join-command --cluster old --node-name "$node" "$@" >"$WORK/line-$node" 2>"$WORK/said-$node"
  hide <"$WORK/line-$node"; hide <"$WORK/said-$node"
}
join_n3() { run_join_command n3 "$WORK/line-wrong" 60 | hide; }
check_join_fails() { # DESCRIPTION PATTERN
  check_fails "$1" join_n3
  check_output "$2"
  rm "$WORK/line-wrong"
}
fetch() { in_lab curl -s --cacert "$WORK/root.crt" "$@"; }
status_of() { fetch -o /dev/null -w '%{http_code}' "$1"; } # URL

section "a cluster made by kubeadm init alone"
for_each boot n1 n2 n3 n4
kubeadm_init; copy_credentials

section "muster server run, cluster import, and cluster-info closed"
serve; settings
muster cluster import old --kubeconfig "$WORK/admin.conf" --pki "$WORK/pki"
with_lab_version "$HERE/features/import/https.yaml" >"$WORK/https.yaml"
muster cluster apply -f "$WORK/https.yaml"
check_eventually 60 "cluster-info is closed" 403 cluster_info
retry 60 count '^cluster-info: *closed' muster describe cluster old
check_fails "no join command is printed that needs cluster-info" muster node join-command --cluster old --node-name n2
check_output 'cluster-info of cluster old is not public'

section "what the server gives"
muster server ca >"$WORK/root.crt"
fetch -i https://$SERVER_ADDRESS:9447/discovery/v1/clusters/old | sed 's/\(authority-data: LS0\).*/\1…/'
check "another cluster is not found" "$(status_of https://$SERVER_ADDRESS:9447/discovery/v1/clusters/prod)" 404
check "a wrong token gets the same answer" "$(status_of https://abcdef:0123456789abcdef@$SERVER_ADDRESS:9447/discovery/v1/clusters/old)" 404

section "a worker, with the fleet's root CA in its join command"
line n2 --discovery https
run_join_command n2 "$WORK/line-n2" | tail -3

section "a control plane, with the token embedded"
line n3 --discovery https-embedded --role control-plane
sed 's/\(https:\/\/[a-z0-9]*:\)[a-z0-9]*/\1wrongwrongwrong1/' "$WORK/line-n3" >"$WORK/line-wrong"
check_join_fails "another secret is refused" 'muster: .*the join command has expired'
sed 's/.*\(kubeadm join\)/\1/' "$WORK/line-n3" >"$WORK/line-wrong"
check_join_fails "without the root CA, the server is not trusted" 'certificate signed by unknown authority'
run_join_command n3 "$WORK/line-n3" | tail -6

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
run_join_command n4 "$WORK/line-n4" | tail -3

section "check the cluster (read-only)"
verify_cluster 2 2
kubectl get nodes -o wide
kubectl get csr -o custom-columns='NAME:.metadata.name,USER:.spec.username,REASON:.status.conditions[0].reason'
etcd_members
muster events --cluster old | grep -E 'SecretsReleased|CsrApproved' | hide

section "secrets"
rm "$WORK"/line-*; muster describe cluster old -o json >"$WORK/describe.json"
# shellcheck disable=SC2119 # no machine has an agent
scan_for_secrets
