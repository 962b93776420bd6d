# shellcheck shell=bash
# shellcheck disable=SC2034,SC2016 # standing.sh reads the variables, and jq expands its own
# Checks that a command succeeds, and `muster status` finds no problem, only if the cluster shows the effect. Run it with standing.sh.
#
#   stale-lists      A pool's patch reaches a worker with old package lists, although the other worker has the update already.
#   automatic-patch  The status quotes the error of an automatic patch, until its command has installed the update.
#   mirror           A mirror that would break pulls stops at the first node.
#   canary           Host and kubelet settings that break DNS, Services or `kubectl logs` are rolled back at the first node.
#   overrides        A kubelet setting that a flag, another file or an edited unit overrides is refused or rolled back.
#   patch-canary     A package that breaks Services after its reboot stops the patch at the first node.
#   manifest-copy    A scheduler flag that a copy of the manifest hides is rolled back.
#   boot             A sysctl that a file would override at the next boot is refused, and is reported if that file comes later.
#   resolver         A node gets the resolver file of systemd-resolved that it inherits, and the status names any other that it lacks.
#   nodes            The status quotes why the API server does not reach a kubelet, and why Pods get no sandbox. It names a node without Services.
#   replaced-dns     A DNS Service under the name coredns is observed.
#   kubelet-client   An API server whose kubelet client certificate has no group, as newer kubeadm issues it, still serves logs.
#   static-pod       A static Pod that mounts admin.conf gets the renewed one.
#   serving          With serverTLSBootstrap, nodes without a declared address serve logs, and a node that would not is named.
STANDING_CLUSTER=small
SECTIONS=(stale-lists automatic-patch patch-canary mirror canary overrides manifest-copy boot resolver nodes replaced-dns kubelet-client static-pod serving)
# shellcheck source=tests/lab/apt-helpers.sh
. "$HERE/apt-helpers.sh"

on() { node exec "$1" sh -ec "$2"; } # NODE COMMANDS
status_matches() { { muster status || true; } | grep -E -- "$1" >/dev/null; } # PATTERN
# Runs a server until the section ends.
during_section() { background "$@" >>"$WORK/effects.log" 2>&1; trap 'kill "${BACKGROUND[-1]}"' EXIT; } # COMMAND…

# Installs version 1 of a package on the workers, and then publishes version 2 as a security update.
publish_update() { # PACKAGE
  local name
  [ -e "$WORK/lab.asc" ] || create_apt_key
  deb_package lab "$1" 1; publish lab; publish lab-security
  APT_URL=http://192.0.2.1:8001
  during_section python3 -m http.server --bind 192.0.2.1 --directory "$WORK/repository" 8001
  for name in n2 n3; do
    use_suites "$name" lab lab-security
    retry 30 on "$name" "apt-get update && apt-get install --yes $1"
  done
  deb_package lab-security "$1" 2; publish lab-security
}

test_stale-lists() {
  publish_update lab-fix
  check_succeeds "one worker is patched" muster node patch n2 --security --yes --timeout 4m
  check_succeeds "the pool is patched" muster node patch --pool worker --security --yes --timeout 4m
  check "both workers have the update" "$(installed n2 lab-fix) $(installed n3 lab-fix)" "2 2"
}

test_automatic-patch() {
  local name command
  publish_update lab-late
  for name in n2 n3; do on "$name" "echo 'deb $APT_URL retired main' >/etc/apt/sources.list.d/retired.list"; done
  edit_spec 'pool("worker"; .osUpdates = "security")'
  apply_file --yes
  require 120 "the status names the failure" status_matches 'automatic patch of lab has failed on n[23] and 1 more'
  check_succeeds "and the repository" status_matches retired
  read -ra command < <({ muster status -o json || true; } | jq -r '.verdict.problems[] | select(.kind == "PatchFailed").fix[-1].commands[0]')
  for name in n2 n3; do on "$name" 'rm /etc/apt/sources.list.d/retired.list'; done
  check_succeeds "its command succeeds" "${command[@]}" --yes --timeout 4m
  check "both workers have the update" "$(installed n2 lab-late) $(installed n3 lab-late)" "2 2"
  check_succeeds "the problem is gone" wait_until_healthy 60
  revert_file
  apply_file --yes
}

test_patch-canary() {
  local name updated
  publish_update lab-harm
  install -D -m 644 /dev/stdin "$WORK/tree/usr/lib/systemd/system/lab-harm.service" <<<'[Service]
ExecStart=sh -c "while sleep 1; do echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables; done"
[Install]
WantedBy=multi-user.target'
  maintainer_script postinst <<<'systemctl enable lab-harm; touch /run/reboot-required'
  deb_package lab-security lab-harm 3; publish lab-security
  check_fails "the patch stops" muster node patch --pool worker --security --yes --timeout 8m
  check_output 'since the update, .*a Service with an endpoint on the same node fails'
  check "only one worker has the package" "$({ installed n2 lab-harm; echo; installed n3 lab-harm; } | sort | xargs)" "1 3"
  updated=$(cordoned)
  on "$updated" 'systemctl disable --now lab-harm; echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables'
  for name in n2 n3; do on "$name" 'dpkg --purge lab-harm'; done
  cancel_operation patch
  muster node uncordon "$updated"
}

pull() { # NODE IMAGE
  local name=pull-$RANDOM
  kubectl run "$name" --image "$2" --image-pull-policy Always --restart Never --overrides "{\"spec\":{\"nodeName\":\"$1\"}}" --command -- sh -c :
  kubectl wait "pod/$name" --for 'jsonpath={.status.phase}=Succeeded' --timeout 30s && kubectl delete pod "$name"
}

test_mirror() {
  local name image records
  image=$(tools_image)
  during_section "$HERE/features/status/mirror.py"
  for name in n2 n3; do
    on "$name" "printf '[plugins.\"io.containerd.grpc.v1.cri\".registry]\nconfig_path = \"/etc/containerd/certs.d\"\n' >>/etc/containerd/config.toml
      systemctl restart containerd"
    retry 30 pull "$name" "$image"
  done
  use_mirror() { # URL
    edit_spec 'pool("worker"; .host.registries = [{ name: $name, mirrors: [$url] }])' --arg name "${image%%/*}" --arg url "$1"
    apply_file --yes --wait --timeout 4m
  }
  # shellcheck disable=SC2016 # for awk
  image_records() { for name in n2 n3; do on "$name" 'ctr --namespace k8s.io images list' | awk -v node="$name" '{ print node, $1, $2, $3 }'; done; }
  changed_records() { diff <(echo "$records") <(image_records) || true; }
  records=$(image_records)
  check_fails "a project's URL without /v2/ is refused" use_mirror http://192.0.2.1:8002/hub
  check_output "is not a registry's API; that of a project is at http://192.0.2.1:8002/v2/hub"
  check_fails "a mirror that breaks a real pull is refused" use_mirror http://192.0.2.1:8002/v2/stale
  check_output 'containerd no longer pulls .*@sha256:' 'has its previous settings'
  check "the failed pulls have changed no image" "$(changed_records)" ""
  for name in n2 n3; do check_succeeds "$name still pulls" pull "$name" "$image"; done
  check_succeeds "a mirror that lacks the image is accepted" use_mirror http://192.0.2.1:8002/v2/stale/muster
  check "after a real pull" "$(count 'containerd pulls' muster logs n3)" 1
  in_lab curl -fsS -X POST http://192.0.2.1:8002/break
  check_succeeds "a mirror that has broken since is replaced" use_mirror http://192.0.2.1:8002/v2/empty
  check "the pulls from it have changed no image" "$(changed_records)" ""
  revert_file
  roll_out
}

test_canary() {
  local name key=net.bridge.bridge-nf-call-iptables
  probe_lines() { for name in n2 n3; do muster logs "$name"; done | grep -F '[probe]' | tail -n "$1"; } # COUNT
  sysctl_values() { for name in n2 n3; do on "$name" "cat /proc/sys/${key//.//}"; done | xargs; }
  leftovers() { kubectl -n kube-system get pods,services -o name | grep -E 'muster-(probe|peer)' || true; }
  kubectl -n kube-system patch deployment coredns -p '{ "spec": { "template": { "spec": { "nodeSelector": { "kubernetes.io/hostname": "n1" } } } } }'
  kubectl -n kube-system rollout status deployment/coredns --timeout 2m

  edit_spec 'pool("worker"; .host.sysctls[$key] = 0)' --arg key "$key"
  check_fails "a sysctl that breaks Services stops the rollout" apply_file --yes --wait --timeout 4m
  check_output 'a Service with an endpoint on the same node fails' 'has its previous settings'
  check "no worker has it" "$(sysctl_values)" "1 1"
  edit_spec 'pool("worker"; .host.sysctls = { "net.core.somaxconn": 777 })'
  check_succeeds "a harmless one is rolled out" apply_file --yes --wait --timeout 4m
  check "after all checks have run on one node" "$(probe_lines 99 | grep -c 'not run' || true) $(probe_lines 99 | grep -o 'passed: .*' | sort -u | wc -l)" "0 6"

  edit_spec 'pool("worker"; .kubelet.clusterDNS = ["10.96.0.99"])'
  check_fails "a wrong DNS server stops the rollout" apply_file --yes --wait --timeout 5m
  check_output 'a DNS lookup from a Pod fails: .* at 10.96.0.99' 'previous files were restored'
  edit_spec 'pool("worker"; .kubelet = { resolvConf: "/dev/null" })'
  check_fails "a resolver file with which CoreDNS would exit stops the rollout" apply_file --yes --wait --timeout 5m
  check_output 'names no name server' 'previous files were restored'
  edit_spec 'pool("worker"; .kubelet = { address: "127.0.0.1" })'
  check_fails "a kubelet that the API server cannot reach stops the rollout" apply_file --yes --wait --timeout 5m
  check_output 'from the API server on n1 to the kubelet fails: .*refused' 'previous files were restored'
  revert_file
  roll_out
  check_eventually 30 "no probe Pod or Service is left" "" leftovers
  # Reverting the patch would leave kubectl as the field's manager, which counts as drift.
  on n1 'kubeadm upgrade node phase addon coredns'
}

test_overrides() {
  local name unit=/etc/systemd/system/kubelet.service.d/99-lab.conf
  on n2 'echo KUBELET_EXTRA_ARGS=--max-pods=120 >/etc/default/kubelet; systemctl restart kubelet'
  on n3 'cp /var/lib/kubelet/config.yaml /etc/kubernetes/kubelet-config.yaml
    echo KUBELET_EXTRA_ARGS=--config=/etc/kubernetes/kubelet-config.yaml >/etc/default/kubelet; systemctl restart kubelet'
  edit_spec 'pool("worker"; .kubelet.maxPods = 200)'
  refused_nodes() { { apply_file --dry-run 2>&1 || true; } | grep -oP 'would ignore its new settings on \K\w+' | sort -u | xargs; }
  check_eventually 60 "the plan names both workers" "n2 n3" refused_nodes
  check_fails "the change is refused" apply_file --yes --wait
  check_output 'n2.*maxPods is overridden by --max-pods in /etc/default/kubelet' 'n3.*--config=/etc/kubernetes/kubelet-config.yaml'
  for name in n2 n3; do on "$name" 'echo >/etc/default/kubelet; systemctl restart kubelet'; done
  check_eventually 20 "the plan names none once the overrides are gone" "" refused_nodes

  on n2 "mkdir -p ${unit%/*}; systemctl cat kubelet | grep ^ExecStart= | tail -n 1 | sed 's/.*/[Service]\\nExecStart=\\n& --max-pods=130/' >/root/unit
    mv /root/unit $unit"
  check_fails "an override that only the restart loads stops the rollout" apply_file --yes --wait --timeout 4m
  check_output 'maxPods is overridden by --max-pods on its command line' 'previous files were restored'
  on n2 "rm $unit; systemctl daemon-reload; systemctl restart kubelet"
  muster node retry n2
  wait_until_ready
  for name in n2 n3; do check_eventually 30 "the kubelet of $name runs with the new value" 200 kubelet_setting "$name" maxPods; done
  check "the agent has read that from /configz" "$(count '/configz has the new settings' muster logs n3 | sed 's/^[1-9].*/yes/')" yes
  on n2 'echo KUBELET_EXTRA_ARGS=--max-pods=120 >/etc/default/kubelet; systemctl restart kubelet'
  require 60 "the status names a later override" status_matches 'maxPods is overridden by --max-pods in /etc/default/kubelet'
  on n2 'echo >/etc/default/kubelet; systemctl restart kubelet'
}

test_manifest-copy() {
  # The kubelet keeps one Pod of each name, and reads the files in the order of their names.
  on n1 'cd /etc/kubernetes/manifests; cp kube-scheduler.yaml kube-scheduler.bak; cp kube-scheduler.yaml kube-scheduler.yaml.bak'
  edit_spec 'flag("scheduler"; "profiling"; "false")'
  check_fails "the rollout stops" apply_file --yes --wait --timeout 6m
  check_output 'kube-scheduler runs with another --profiling than /etc/kubernetes/manifests/kube-scheduler.yaml has' 'previous files were restored'
  on n1 'rm /etc/kubernetes/manifests/*.bak'
  muster node retry n1
  wait_until_ready
  check "the scheduler has the flag once the copies are gone" "$(flag_of n1 kube-scheduler profiling)" false
}

test_boot() {
  local name file=/etc/sysctl.d/zz-site.conf
  for name in n2 n3; do on "$name" "echo net.core.somaxconn=100 >$file; systemctl restart muster-agent"; done
  edit_spec 'pool("worker"; .host.sysctls = { "net.core.somaxconn": 888 })'
  refused_nodes() { { apply_file --dry-run 2>&1 || true; } | grep -oP "lost at the next boot on \K\w+(?=.*$file)" | xargs; }
  check_eventually 60 "the plan names both workers and the file" "n2 n3" refused_nodes
  for name in n2 n3; do on "$name" "rm $file"; done
  check_eventually 60 "the plan names none once the files are gone" "" refused_nodes
  roll_out
  on n3 "echo net.core.somaxconn=100 >$file"
  require 60 "the status names a file that comes later" status_matches "$file would override the sysctl net.core.somaxconn"
  on n3 "rm $file"
  revert_file
  roll_out
}

start_pod() { # NODE NAME
  kubectl run "$2" --image "$(tools_image)" --overrides "{\"spec\":{\"nodeName\":\"$1\"}}" --command -- sh -c 'sleep 3600'
}
check_pod_starts() { # NODE DESCRIPTION
  start_pod "$1" new
  check_succeeds "$2" kubectl wait pod/new --for condition=Ready --timeout 90s
  kubectl delete pod new --now
}

test_nodes() {
  local rule='INPUT -p tcp --dport 10250 ! -i lo -j REJECT --reject-with tcp-reset' services='OUTPUT -d 10.96.0.1 -j DROP' plugin
  plugin=$(on n2 'realpath /opt/cni/bin/host-local')
  on n3 "iptables -t raw -I $services; iptables -I $rule; ss -K sport = :10250 >/dev/null || systemctl restart kubelet"
  printf '#!/bin/sh\necho %q\nexit 1\n' '{ "code": 11, "msg": "no address is left" }' | on n2 "mv $plugin /root/host-local; install /dev/stdin $plugin"
  start_pod n2 waiting
  require 90 "the status quotes the API server's error" status_matches 'API server on n1 does not reach the kubelet of n3: .*refused'
  require 150 "the status quotes the kubelet's error" status_matches 'Pod default/waiting gets no sandbox on n2: .*no address is left'
  check "each is a condition" "$(condition KubeletsReachable) $(condition PodSandboxesReady)" "False/Failing False/SandboxFailed"
  require 120 "the status names the node without Services" status_matches 'Services do not work on n3'
  on n3 "iptables -D $rule; iptables -t raw -D $services"
  on n2 "mv /root/host-local $plugin"
  check_succeeds "the problems end with their causes" wait_until_healthy 120
  kubectl delete pod waiting --now
}

test_replaced-dns() {
  rename_service() { # OLD NEW
    kubectl -n kube-system get service "$1" -o json | jq --arg name "$2" '.metadata |= { $name, namespace, labels }' >"$WORK/service.json"
    kubectl -n kube-system delete service "$1"
    kubectl create --field-manager kubeadm -f - <"$WORK/service.json"
  }
  rename_service kube-dns coredns
  check_consistently 25 "the condition stays healthy" True/Ready condition DNSReady
  kubectl -n kube-system scale deployment coredns --replicas 0
  require 90 "the status reports its outage" status_matches 'Service coredns in kube-system has no ready endpoint'
  kubectl -n kube-system scale deployment coredns --replicas 2
  rename_service coredns kube-dns
  check_eventually 90 "DNS is back" True/Ready condition DNSReady
}

test_resolver() {
  local boot
  on n3 'cp /var/lib/kubelet/config.yaml /root/config.yaml
    sed -i /^resolvConf:/d /var/lib/kubelet/config.yaml
    echo "resolvConf: /etc/site-resolv.conf" >>/var/lib/kubelet/config.yaml; systemctl restart kubelet'
  require 60 "the status names the file" status_matches 'resolvConf is /etc/site-resolv.conf, which this machine lacks'
  on n3 'cp /root/config.yaml /var/lib/kubelet/config.yaml; systemctl restart kubelet'

  muster node remove n3 --yes
  # This is what kubeadm stores if the first control plane runs systemd-resolved.
  kubectl -n kube-system get configmap kubelet-config -o json |
    jq '.data.kubelet += "resolvConf: /run/systemd/resolve/resolv.conf\n"' | kubectl replace -f -
  retry 60 waiting_id n3
  muster node approve "$(waiting_id n3)" --pool worker --name n3 --yes
  check_succeeds "a worker without systemd-resolved joins" muster wait node/n3 --for phase=Ready --timeout 4m
  check "with the inherited setting" "$(kubelet_setting n3 resolvConf)" /run/systemd/resolve/resolv.conf
  boot=$(boot_id n3)
  muster node reboot n3 --yes --timeout 5m
  check "it has rebooted" "$(has_rebooted n3 "$boot")" yes
  check_pod_starts n3 "it starts a Pod after the reboot"
}

test_kubelet-client() {
  on n1 'cd /etc/kubernetes/pki
    openssl req -new -key apiserver-kubelet-client.key -subj /CN=kube-apiserver-kubelet-client -addext extendedKeyUsage=clientAuth |
      openssl x509 -req -CA ca.crt -CAkey ca.key -days 365 -copy_extensions copy -out apiserver-kubelet-client.crt
    pkill -KILL -x kube-apiserver'
  read_log() { kubectl -n kube-system logs etcd-n1 --tail 1; }
  require 180 "kubectl logs works" read_log
  kubectl delete clusterrolebinding kubeadm:apiserver-kubelet-client
  require 120 "Muster creates a deleted binding again" kubectl get clusterrolebinding kubeadm:apiserver-kubelet-client
}

test_static-pod() {
  jq -n --arg image "$(tools_image)" '{ apiVersion: "v1", kind: "Pod", metadata: { name: "holder", namespace: "kube-system" }, spec: {
    hostNetwork: true, terminationGracePeriodSeconds: 1, volumes: [{ name: "file", hostPath: { path: "/etc/kubernetes/admin.conf" } }],
    containers: [{ name: "holder", $image, volumeMounts: [{ name: "file", mountPath: "/admin.conf" }],
      command: ["sh", "-c", "trap exit TERM; sha256sum </admin.conf; sleep 3600 & wait"] }] } }' |
    on n1 'cat >/root/pod; mv /root/pod /etc/kubernetes/manifests/holder.yaml'
  loaded() { kubectl -n kube-system logs holder-n1; }
  current() { on n1 'sha256sum </etc/kubernetes/admin.conf'; }
  local before; before=$(current)
  check_eventually 60 "the Pod has loaded admin.conf" "$before" loaded
  check_succeeds "the certificates are renewed" muster cluster renew lab --timeout 4m
  check "admin.conf was replaced" "$([ "$(current)" != "$before" ] && echo yes)" yes
  check_eventually 30 "the Pod has loaded the new one" "$(current)" loaded
  on n1 'rm /etc/kubernetes/manifests/holder.yaml'
}

test_serving() {
  local name address=192.0.2.113
  serves() { kubectl get --raw "/api/v1/nodes/$1/proxy/healthz"; } # NODE
  declare_n3() { edit_spec 'pool("worker"; .nodes = [.nodes[]? | select(.name != "n3")] + [{ name: "n3", $address }])' --arg address "$1"; } # ADDRESS
  plan_matches() { apply_file --dry-run 2>&1 | grep -E -- "$1" >/dev/null; } # PATTERN
  edit_spec 'del(.pools[].nodes[]?.address)'
  apply_file --yes
  on n3 "ip address add $address/24 dev eth0; ip route replace default via 192.0.2.1 src $address
    echo KUBELET_EXTRA_ARGS=--node-ip=$address >/etc/default/kubelet; systemctl restart kubelet muster-agent"
  edit_spec '.kubeadm.kubelet.serverTLSBootstrap = true'
  require 60 "the plan names only the node whose address is new" plan_matches "with their address: n3 \(address: $address\)$"
  check_fails "the rollout stops there" apply_file --yes --wait --timeout 8m
  check_output 'n3.*gets no serving certificate' 'previous files were restored'
  for name in n1 n2 n3; do check_eventually 30 "$name serves the API server" ok serves "$name"; done

  declare_n3 "$address"
  apply_file --yes
  muster node retry n3
  wait_until_ready
  check_eventually 30 "n3 serves with its declared address" ok serves n3
  check_succeeds "the control plane has a certificate for the endpoint's address" on n1 'test -s /var/lib/kubelet/pki/kubelet-server-current.pem'

  declare_n3 ""
  apply_file --yes
  on n3 'rm /var/lib/kubelet/pki/kubelet-server-*; systemctl restart kubelet'
  require 150 "the status names a kubelet that has lost its certificate" status_matches 'the kubelet has no serving certificate'
  declare_n3 "$address"
  apply_file --yes
  check_eventually 30 "its waiting request is approved" ok serves n3
}
