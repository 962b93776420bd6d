#!/bin/bash
# renew.sh [LIFETIME]: tests certificate renewal on three control planes behind a load balancer. Requires root and Kubernetes 1.31 or later.
#
# LIFETIME is in minutes, such as 5m (default: 30m). The test takes 4/3 of LIFETIME plus about 7 minutes.
#
# Muster renews all three twice automatically, then through `muster cluster renew --force` with one API server down. After each round
# the test checks the files, the served certificates and the restarts; once also after the old certificates have expired.
# With RUN_OUT=1 it then stops the agents until all certificates expire, and checks that the cluster recovers unattended.
set -euo pipefail
NODES=(n1 n2 n3) LIFETIME=${1:-30m}
[[ $LIFETIME =~ ^[1-9][0-9]*m$ ]] || { echo "usage: $0 [MINUTESm]" >&2; exit 2; }
LIFE=$((${LIFETIME%m} * 60))
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# Checks that a command succeeds within 90 s.
works() { retry 90 "${@:2}" || true; check_succeeds "$@"; } # DESCRIPTION COMMAND…
renewed() { [ "$(muster events | grep -c 'renew-certificates) completed')" -ge "$1" ]; } # NUMBER of renewals so far
pid() { node exec "$1" pgrep -f "^[^ ]*$2[^ ]* --" || true; }                          # NODE PROGRAM
pids() { for n in "${NODES[@]}"; do for program; do pid "$n" "$program"; done; done | xargs; }
certificates() { # NODE: prints expiry, lifetime in seconds and key type, one line per file
  # shellcheck disable=SC2016 # for the machine's shell
  node exec "$1" bash -c 'cd /etc/kubernetes; for file in pki/*.crt pki/etcd/*.crt *admin.conf controller-manager.conf scheduler.conf; do
    case $file in *ca.crt) continue ;; *.crt) pem=$(cat "$file") ;; *) pem=$(sed -n "s/.*client-certificate-data: //p" "$file" | base64 -d) ;; esac
    text=$(openssl x509 -noout -text <<<"$pem")
    at() { date +%s -d "$(sed -n "s/.*Not $1 *: //p" <<<"$text")"; }
    echo "$(at After) $(($(at After) - $(at Before))) $(sed -n "s/.*NIST CURVE: //p" <<<"$text")"; done'
}
all_certificates() { for n in "${NODES[@]}"; do certificates "$n"; done | sort -n; }
serves() { # NODE PORT FILE
  [ "$(node exec "$1" sh -c "openssl s_client -connect 127.0.0.1:$2 </dev/null 2>/dev/null | openssl x509 -noout -serial")" = \
    "$(node exec "$1" openssl x509 -noout -serial -in "/etc/kubernetes/pki/$3")" ]
}
peer_serves() { # NODE
  [ "$(in_lab sh -c "openssl s_client -connect 192.0.2.1${1#n}:2380 </dev/null 2>/dev/null | openssl x509 -noout -serial")" = \
    "$(node exec "$1" openssl x509 -noout -serial -in /etc/kubernetes/pki/etcd/peer.crt)" ]
}
check_round() { # NODE…: checks a round of renewals. These nodes have a running API server
  all_certificates >"$WORK/now"
  check "all $(wc -l <"$WORK/now") certificates are new" "$(awk -v old="$LAST_END" '$1 <= old' "$WORK/now" | wc -l)" 0
  check "they have ECDSA keys and live for $LIFETIME" "$(cut -d' ' -f2- "$WORK/now" | sort -u)" "$((LIFE + 300)) P-256"
  for n; do works "$n: the API server serves the new one" serves "$n" 6443 apiserver.crt; done
  for n in "${NODES[@]}"; do
    works "$n: etcd serves the new one" serves "$n" 2379 etcd/server.crt
    works "$n: etcd serves the new one to its peers" peer_serves "$n"
  done
  check "a kubeconfig has kept its second CA" "$(authorities admin.conf n2)" 2
  OLD_END=$LAST_END LAST_END=$(tail -n 1 "$WORK/now" | cut -d' ' -f1)
}
own_api() { local n=$1; shift; node exec "$n" kubectl --kubeconfig /etc/kubernetes/admin.conf --server "https://192.0.2.1${n#n}:6443" "$@"; }
leads() { # LEASE: its holder has renewed it within the last seconds
  [ $(($(date +%s) - $(date +%s -d "$(kubectl -n kube-system get lease "$1" -o jsonpath='{.spec.renewTime}')"))) -lt 10 ]
}
refusals() { # NODE: of its controller manager and scheduler
  count Unauthorized node exec "$1" sh -c 'cat /var/log/pods/kube-system_kube-[cs]*/*/*.log'
}

machines "${NODES[@]}"
start_balancer
serve
sed "s/certificateValidityPeriod: .*/certificateValidityPeriod: $LIFETIME/" "$HERE/features/certificates/renew.yaml" >"$WORK/renew.yaml"
apply "$WORK/renew.yaml" "${NODES[@]}" >/dev/null
agents "${NODES[@]}"
muster wait cluster/lab --for control-planes=3 --timeout 10m

section "a second CA in a kubeconfig"
wait_for_observer
OBSERVED_SINCE=$EPOCHREALTIME
add_second_ca n2 admin.conf
LAST_END=$(all_certificates | tail -n 1 | cut -d' ' -f1) STEADY=$(pids etcd kube-apiserver)

for round in 1 2; do
  section "renewal $round, automatic"
  BEFORE=$(for n in "${NODES[@]}"; do echo "$(pid "$n" kube-controller-manager) $(pid "$n" kube-scheduler)"; done)
  retry $((LIFE + 120)) renewed $((round * 3)) || { muster describe cluster lab; muster get jobs; exit 1; }
  check_round "${NODES[@]}"
  check "etcd and the API servers were not restarted" "$(pids etcd kube-apiserver)" "$STEADY"
  check "controller managers and schedulers were" "$(for n in "${NODES[@]}"; do
    grep -cwE "$(pid "$n" kube-controller-manager)|$(pid "$n" kube-scheduler)" <<<"$(sed -n "${n#n}p" <<<"$BEFORE")" || true; done | xargs)" "0 0 0"
  [ $round = 1 ] || continue
  section "after the old certificates have expired"
  sleep $((OLD_END + 5 > $(date +%s) ? OLD_END + 5 - $(date +%s) : 0))
  # etcd checks a client's certificate only when it connects.
  for n in "${NODES[@]}"; do node exec "$n" ss -K -t '( dport = :2379 or dport = :2380 )' >"$WORK/cut-$n" 2>&1 || true; done
  echo "connections to etcd that were cut: $(cat "$WORK"/cut-n? | grep -c ESTAB || true)"
  for n in "${NODES[@]}"; do
    works "$n: admin.conf is accepted, and the API server writes to etcd" own_api "$n" annotate --overwrite namespace default "seen=$n"
    works "$n: the kubelet accepts the API server" own_api "$n" get --raw "/api/v1/nodes/$n/proxy/healthz"
    check "$n: controller manager and scheduler were never refused" "$(refusals "$n")" 0
  done
  works "a controller manager leads" leads kube-controller-manager
  works "a scheduler leads" leads kube-scheduler
  works "etcd accepts its health check's client" etcd_members
done
# Only kubeadm init gives a kubelet a short-lived certificate. Muster issues those of the others, for the controller manager's lifetime.
FIRST=$(for n in "${NODES[@]}"; do ! node exec "$n" test -e /etc/kubernetes/super-admin.conf || echo "$n"; done)
check "the kubelet of the node that ran kubeadm init has renewed its own certificate" \
  "$(count kubelet-client-2 node exec "$FIRST" readlink /var/lib/kubelet/pki/kubelet-client-current.pem)" 1

section "the API server of n3 is down"
node exec n3 mv /etc/kubernetes/manifests/kube-apiserver.yaml /root/
retry 180 describe_matches n3 'Not running.*kube-apiserver'
check_fails "without --force the others wait" muster cluster renew lab --timeout 10m
check_output '^error.*n3 is down'
muster cluster renew lab --force --timeout 15m
check_round n1 n2
node exec n3 mv /root/kube-apiserver.yaml /etc/kubernetes/manifests/
works "n3: the API server is back with the new one" serves n3 6443 apiserver.crt

check_longest_outage api 6 "$OBSERVED_SINCE"
check "no renewal has failed" "$(count 'renew-certificates\) failed' muster events)" 0
muster get jobs | grep -E 'KIND|renew-certificates'
muster describe cluster lab | sed -n '/^Certificates of/,+4p'

if [ -n "${RUN_OUT:-}" ]; then
  section "no agent runs until all certificates have expired, and that of the kubelet of n2 too"
  for n in "${NODES[@]}"; do node exec "$n" systemctl stop muster-agent; done
  # shellcheck disable=SC2016 # for the machine's shell
  node exec n2 sh -ec 'systemctl stop kubelet
    printf "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: $0\ncertificateValidityPeriod: 1s\n" >/tmp/short.yaml
    kubeadm init phase kubeconfig kubelet --config /tmp/short.yaml --kubeconfig-dir /tmp/short; sleep 2
    for part in certificate key; do sed -n "s/.*client-$part-data: //p" /tmp/short/kubelet.conf | base64 -d; done \
      >/var/lib/kubelet/pki/kubelet-client-current.pem
    systemctl start kubelet' "$KUBERNETES"
  LAST_END=$(all_certificates | tail -n 1 | cut -d' ' -f1)
  sleep $((LAST_END + 5 - $(date +%s)))
  for n in "${NODES[@]}"; do node exec "$n" pkill -KILL -f '^[^ ]*(etcd|kube-)[^ ]* --'; done # as a reboot would
  check "the API is disconnected" "$(kubectl get nodes >/dev/null 2>&1 || echo yes)" yes
  START=$SECONDS
  for n in "${NODES[@]}"; do node exec "$n" systemctl start muster-agent; done
  for n in "${NODES[@]}"; do retry 600 own_api "$n" get --raw /readyz; done
  echo "all API servers are back after $((SECONDS - START)) s"
  check_round "${NODES[@]}"
  works "the kubelet of n2 is accepted again" node exec n2 kubectl --kubeconfig /etc/kubernetes/kubelet.conf get node n2
fi
verify_cluster 3 0
