# shellcheck shell=bash
# shellcheck disable=SC2034 # standing.sh reads the variables
# Breaks the machines of a running cluster. Run it with standing.sh.
#
#   forward-drop   The status names a FORWARD policy that cuts a node's Pods off
#   cni            It names a missing CNI binary, and an older plugin's configuration
#   too-new        It names a kubelet that is newer than the API server. Needs a K8S_LAB of 1.33 or older
#   swap           A finding reaches the status, the plans of a reboot and a rollout, and the error of the job that it breaks
#   cpu-manager    A rollout changes the policy of the kubelet's CPU manager, and changes it back
#   address        The status names a control plane's lost address
#   damaged        A worker of an idle cluster gets new credentials for its kubelet after 4 kinds of damage
#   expired        A cluster that was off until its certificates expired returns by itself, except for a locked node
STANDING_CLUSTER=small
SECTIONS=(forward-drop cni too-new swap cpu-manager address damaged expired)
CERTIFICATE=/var/lib/kubelet/pki/kubelet-client-current.pem

problems() { { muster status -o json || true; } | jq -r '.verdict.problems[]? | "\(.check // .condition // .kind) \(.severity // "broken") \(.subject)"'; }
check_quiet() { check_eventually "${1:-60}" "the status has no problem and no notice" "" problems; } # [SECONDS]
check_reported() { # PROBLEM PATTERN…
  check_eventually 60 "the status reports: $1" 1 count "^$1\$" problems
  capture muster status
  check_output "${@:2}"
}

set_up() { check_quiet; }

test_forward-drop() {
  node exec n2 iptables -P FORWARD DROP
  check_reported 'ForwardDrop broken n2' 'iptables drops forwarded packets on n2' 'effects: +Pods cannot reach' '^ +iptables -P FORWARD ACCEPT$'
  node exec n2 iptables -P FORWARD ACCEPT
  check_quiet
}

test_cni() {
  node exec n2 mv /opt/cni/bin/host-local /root/
  node exec n3 sh -c 'cd /etc/cni/net.d; cp 10-lab.conflist 05-old.conflist; touch -d yesterday 05-old.conflist'
  check_reported 'CniBinaries broken n2' 'needs host-local, which is not in /opt/cni/bin'
  check_reported 'CniLeftovers broken n3' 'uses /etc/cni/net.d/05-old.conflist'
  node exec n2 mv /root/host-local /opt/cni/bin/
  node exec n3 rm /etc/cni/net.d/05-old.conflist
  check_quiet
}

test_too-new() {
  local newer=1.34.3
  [ "$KUBERNETES" != "v$newer" ] || die "the lab has no newer kubelet than $newer; set K8S_LAB=target/lab/1.33.4"
  "$HERE/prepare.sh" $newer
  NEXT=$K8S_LAB/../$newer put_binary n3 kubelet
  check_reported 'KubeletTooNew broken n3' "its kubelet v$newer is newer than the API server $KUBERNETES"
  NEXT=$K8S_LAB put_binary n3 kubelet
  check_quiet
}

test_swap() {
  local operation
  # The lab's machines share the host's kernel, so they cannot have swap of their own. The kubelet reads this file.
  node exec n2 sh -c 'printf "Filename\tType\tSize\tUsed\tPriority\n/swap\tfile\t1024\t0\t-2\n" >/run/swaps; mount --bind /run/swaps /proc/swaps
    systemctl restart muster-agent'
  check_reported 'Swap notice n2' 'swap is on'
  capture muster node reboot n2
  check_output 'warning: the check Swap fails on n2'
  edit_spec 'pool("worker"; .kubelet.maxPods = 90)'
  check_succeeds "the plan of a rollout is shown" apply_file --dry-run
  check_output 'warning: the check Swap fails on n2'
  revert_file
  check_fails "a restart of the kubelet fails" muster node restart-kubelet n2 --timeout 5m
  check_output 'the check Swap fails: swap is on'
  check_reported 'KubeletDown broken n2' 'running with swap on is not supported'
  node exec n2 sh -c 'umount /proc/swaps; systemctl restart muster-agent kubelet'
  check_eventually 120 "only the stopped restart remains" 'MaintenanceStopped broken lab' problems
  operation=$({ muster status || true; } | sed -n 's/^ *muster operation retry //p')
  muster operation retry "$operation"
  check_succeeds "the retry that the status suggests completes it" muster operation wait "$operation" --timeout 3m
  check_quiet
}

test_cpu-manager() {
  local policy
  for policy in static none; do
    edit_spec "pool(\"worker\"; .kubelet = { cpuManagerPolicy: \"$policy\", reservedSystemCPUs: \"0\" })"
    check_succeeds "the policy $policy is rolled out" roll_out
    check "the kubelet runs it" "$(node exec n2 cat /var/lib/kubelet/cpu_manager_state | jq -r .policyName)" "$policy"
  done
  check_quiet
}

readdress() { node exec n1 sh -ec "sed -i 's/^Address=$1/Address=$2/' /etc/systemd/network/lan.network; networkctl reload; systemctl restart muster-agent"; } # FROM TO
test_address() {
  readdress 192.0.2.11 192.0.2.41
  check_reported 'AddressChanged broken n1' 'joined with the address 192.0.2.11'
  readdress 192.0.2.41 192.0.2.11
  check_quiet 300
}

# Signs the certificate on standard input again, with dates in the past. The lab cannot set the machines' clocks.
backdate() { # CA
  node exec n1 openssl x509 -CA "/etc/kubernetes/pki/$1.crt" -CAkey "/etc/kubernetes/pki/$1.key" \
    -not_before "$(date -ud '400 days ago' +%Y%m%d000000Z)" -not_after "$(date -ud '35 days ago' +%Y%m%d000000Z)" 2>/dev/null
}
renews_lease() { # NODE UNIX-TIME
  local renewed
  renewed=$(kubectl -n kube-node-lease get lease "$1" -o 'jsonpath={.spec.renewTime}') && [ "$(date +%s -d "$renewed")" -gt "$2" ] && echo yes
}

test_damaged() {
  local damage
  for damage in 'rm kubelet-client-*' ': >/etc/kubernetes/kubelet.conf' 'truncate -s 300 kubelet.key' \
    "{ openssl x509 <$CERTIFICATE; openssl ecparam -genkey -name prime256v1 -noout; } >mixed; mv mixed $CERTIFICATE"; do
    node exec n2 sh -ec "systemctl stop kubelet; cd /var/lib/kubelet/pki; $damage"
    check_eventually 120 "the kubelet is started again after: $damage" active node exec n2 systemctl is-active kubelet
    check_eventually 30 "it serves, and the API server accepts it" ok kubectl get --raw /api/v1/nodes/n2/proxy/healthz
    check_succeeds "its kubeconfig works" node exec n2 kubectl --kubeconfig /etc/kubernetes/kubelet.conf get node n2
  done
  check_quiet
}

test_expired() {
  local name pem file pair etc before since
  muster node lock n3 --yes
  for name in n1 n2 n3; do
    node exec "$name" systemctl stop muster-agent kubelet
    pem=$(node exec "$name" cat $CERTIFICATE)
    { backdate ca <<<"$pem"; openssl pkey <<<"$pem"; } | node exec "$name" sh -c "cat >$CERTIFICATE"
  done
  etc=$(node root n1)/etc/kubernetes before=$(node exec n3 sha256sum $CERTIFICATE)
  for pair in apiserver{,-kubelet-client}:ca front-proxy-client:front-proxy-ca {apiserver-etcd-client,etcd/{server,peer,healthcheck-client}}:etcd/ca; do
    pem=$(backdate "${pair#*:}" <"$etc/pki/${pair%:*}.crt")
    echo "$pem" >"$etc/pki/${pair%:*}.crt"
  done
  for file in "$etc"/{*admin,controller-manager,scheduler}.conf; do
    pem=$(sed -n 's/.*client-certificate-data: //p' "$file" | base64 -d | backdate ca | base64 -w0)
    sed -i "s|client-certificate-data: .*|client-certificate-data: $pem|" "$file"
  done
  for name in n1 n2 n3; do node exec "$name" sync --file-system /; node off "$name"; done
  since=$EPOCHSECONDS
  for name in n1 n2 n3; do node on "$name"; done
  check_eventually 300 "the control plane returns unattended" yes renews_lease n1 "$since"
  check_eventually 90 "the worker returns unattended" yes renews_lease n2 "$since"
  check_consistently 15 "the locked node keeps its expired certificate" "$before" node exec n3 sha256sum $CERTIFICATE
  muster node unlock n3
  check_eventually 120 "it returns once it is unlocked" yes renews_lease n3 "$since"
  check_quiet 180
}
