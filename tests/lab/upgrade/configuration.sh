# shellcheck shell=bash
# Sourced after parts.sh by tests that change the cluster file of a running cluster, or edit its nodes by hand.

MANIFESTS=/etc/kubernetes/manifests KUBELET_CONFIG=/var/lib/kubelet/config.yaml

# --- The cluster file, $WORK/cluster.yaml

# Debian's Python is the one that has python3-yaml.
to_json() { /usr/bin/python3 -c 'import json, sys, yaml; json.dump(yaml.safe_load(sys.stdin), sys.stdout)'; }
to_yaml() { /usr/bin/python3 -c 'import json, sys, yaml; yaml.safe_dump(json.load(sys.stdin), sys.stdout, sort_keys=False)'; }

# shellcheck disable=SC2016 # for jq
SPEC_FUNCTIONS='
  def put($key; $entry): map(select(.[$key] != $entry[$key])) + [$entry];
  def pool($name; change): .pools |= map(if .name == $name then change else . end);
  def flag($component; $name; $value): .kubeadm.cluster[$component].extraArgs |= (. // [] | put("name"; { name: $name, value: $value }));
  def volume($volume): .kubeadm.cluster.apiServer.extraVolumes |= (. // [] | put("name"; $volume));
  def file($path; $source): .files |= (. // [] | put("path"; { path: $path, source: $source }));
  def encryption:
    file("/etc/kubernetes/encryption/config.yaml"; "encryption.yaml")
    | flag("apiServer"; "encryption-provider-config"; "/etc/kubernetes/encryption/config.yaml")
    | volume({ name: "encryption", hostPath: "/etc/kubernetes/encryption", mountPath: "/etc/kubernetes/encryption", readOnly: true });
  # Merges objects by key, and lists of objects by name.
  def merge($new):
    if type == "object" and ($new | type) == "object" then reduce ($new | keys_unsorted[]) as $key (.; .[$key] |= merge($new[$key]))
    elif type == "array" and ($new | type == "array" and all(type == "object" and has("name"))) then
      reduce $new[] as $entry (.; if any(.name == $entry.name) then map(if .name == $entry.name then merge($entry) else . end) else . + [$entry] end)
    else $new end;'

# Changes the file's spec with a jq filter, which can use SPEC_FUNCTIONS.
edit_spec() { # FILTER [JQ-OPTION…]
  to_json <"$WORK/cluster.yaml" | jq "${@:2}" "$SPEC_FUNCTIONS .spec |= ($1)" | to_yaml >"$WORK/edited.yaml"
  mv "$WORK/edited.yaml" "$WORK/cluster.yaml"
}
# Restores the file as it was at the start of the current section.
revert_file() { cp "$WORK/before-section.yaml" "$WORK/cluster.yaml"; }
apply_file() { muster cluster apply -f "$WORK/cluster.yaml" "$@"; }
wait_until_ready() { muster wait cluster/lab --for ready --timeout "${1:-4m}"; }
# shellcheck disable=SC2120 # the options are optional
roll_out() { apply_file --yes "$@" && wait_until_ready; }
cluster_field() { muster get clusters lab -o json | jq -r "$1"; } # JQ-FILTER

# Writes $WORK/encryption.yaml for Secrets. The first key encrypts. Unencrypted Secrets stay readable.
write_encryption() { # KEY-NAME…
  local name keys=()
  for name; do
    [ -e "$WORK/$name.key" ] || openssl rand -base64 32 >"$WORK/$name.key"
    keys+=("{ name: $name, secret: \"$(<"$WORK/$name.key")\" },")
  done
  cat >"$WORK/encryption.yaml" <<END
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{ resources: [secrets], providers: [{ secretbox: { keys: [${keys[*]}] } }, { identity: {} }] }]
END
}
write_audit_policy() {
  printf '%s\n' 'apiVersion: audit.k8s.io/v1' 'kind: Policy' \
    'rules: [{ level: Metadata, verbs: [create], resources: [{ resources: [secrets] }] }]' >"$WORK/audit.yaml"
}

# --- Local changes

# Adds flags to a static Pod, and waits until it runs with them. The kubelet would read a temporary file in the manifests directory.
add_flags_by_hand() { # NODE COMPONENT FLAG…
  printf '    - %s\n' "${@:3}" | node exec "$1" sh -ec "cat >/root/flags
    sed '/^    - $2\$/r /root/flags' $MANIFESTS/$2.yaml >/root/edited.yaml; chmod 600 /root/edited.yaml; mv /root/edited.yaml $MANIFESTS/$2.yaml"
  retry 120 node exec "$1" pgrep -f -- "^[^ ]*$2 .*$3"
  retry 120 kubectl --request-timeout 3s get --raw /readyz
}
add_kubelet_settings_by_hand() { # NODE LINE…
  printf '%s\n' "${@:2}" | node exec "$1" sh -c "cat >>$KUBELET_CONFIG && systemctl restart kubelet"
}
# Prints those of the words that the reported drift contains.
drift_among() { # WORD…
  local drift word
  drift=$(cluster_field '.configuration.drift[]?')
  for word; do [[ $drift != *"$word"* ]] || echo "$word"; done | xargs
}
check_drift() { # WORD…
  check_eventually 90 "the drift names $*" "$*" drift_among "$@"
  check_eventually 15 "the cluster has the condition Drifted" 1 count '^Drifted True/' conditions
}
check_no_drift() { check_eventually 30 "the cluster has no drift" 0 count '^Drifted ' conditions; }
# Adds the lines that keep the local changes to the cluster file. The last captured command must have printed them.
add_keep_lines() {
  local line missing=0
  cluster_field '.configuration.keep // ""' >"$WORK/keep.yaml"
  while read -r line; do grep -qF -- "$line" "$WORK/output" || missing=$((missing + 1)); done <"$WORK/keep.yaml"
  check "it prints all lines that keep the local changes" "$missing" 0
  # shellcheck disable=SC2016 # for jq
  edit_spec 'merge($lines.spec // $lines // {})' --argjson lines "$(to_json <"$WORK/keep.yaml")"
}
# Prints "yes" if one of a node's previous files matches all patterns.
has_previous_file() { # NODE PATTERN…
  local files pattern
  mapfile -t files < <(find "$(node root "$1")/etc/kubernetes/muster/previous" -type f)
  for pattern in "${@:2}"; do mapfile -t files < <(grep -lE -- "$pattern" /dev/null "${files[@]}"); done
  [ "${#files[@]}" = 0 ] || echo yes
}

# --- What runs, asked without Muster

# Prints the value of a flag of a running component. The kernel keeps 15 bytes of a process name.
flag_of() { node exec "$1" pgrep -a "${2:0:15}" | tr ' ' '\n' | sed -n "s/^--$3=//p"; }                  # NODE COMPONENT FLAG
kubelet_setting() { kubectl get --raw "/api/v1/nodes/$1/proxy/configz" | jq -r ".kubeletconfig.$2"; }     # NODE FIELD
pod_capacity() { kubectl get node "$1" -o 'jsonpath={.status.capacity.pods}'; }                           # NODE
config_map() { kubectl -n kube-system get configmap "$1" -o json | jq -r '.data[]'; }                     # NAME
config_map_field() { kubectl -n kube-system get configmap "$1" -o json | jq -r --arg key "$2" '.data[$key]' | to_json | jq -cS "$3"; } # NAME KEY JQ-FILTER
config_map_versions() { kubectl -n kube-system get configmap kubeadm-config kubelet-config kube-proxy -o 'jsonpath={.items[*].metadata.resourceVersion}'; }
served_certificate() { # NODE OPENSSL-OPTION…
  { in_lab openssl s_client -connect "192.0.2.1${1#n}:6443" </dev/null 2>/dev/null || true; } | openssl x509 -noout "${@:2}"
}
serves_name() { count "DNS:$2" served_certificate "$1" -ext subjectAltName; } # NODE NAME
# Prints the server in a node's kubeconfig, without https://.
server_in() { node exec "$1" sed -n 's|^ *server: https://||p' "/etc/kubernetes/$2.conf"; } # NODE NAME
# Prints the endpoints in kubeadm-config, cluster-info and kube-proxy's ConfigMap.
published_endpoints() {
  { config_map kubeadm-config | sed -n 's/^controlPlaneEndpoint: //p'
    { kubectl -n kube-public get configmap cluster-info -o 'jsonpath={.data.kubeconfig}'; config_map kube-proxy; } | sed -n 's|^ *server: https://||p'
  } | xargs
}
# Checks the modes and the owner that the CIS benchmark requires. The control plane must have the account etcd.
check_permissions() { # CONTROL-PLANE WORKER
  local name files=(/usr/lib/systemd/system/kubelet.service{,.d/10-kubeadm.conf} "$KUBELET_CONFIG")
  check "etcd's directory on $1 belongs to etcd" "$(node exec "$1" stat -c '%U:%G %a' /var/lib/etcd)" "etcd:etcd 700"
  for name; do check "the kubelet's files on $name are private" "$(node exec "$name" stat -c %a "${files[@]}" | xargs)" "600 600 600"; done
}
# Prints the PIDs of the kubelet, kube-proxy and the static Pods.
processes() { local name; for name; do node exec "$name" pgrep '^(etcd|kube-|kubelet)'; done | xargs; } # NODE…
create_secret() { retry 30 kubectl create secret generic "$1" --from-literal "name=$1"; }               # NAME
read_secret() { kubectl get secret "$1" -o 'jsonpath={.data.name}' | base64 -d; }                       # NAME
# Prints the prefix of a Secret's value in etcd: k8s:enc:PROVIDER:v1:KEY, or k8s if it is not encrypted.
stored_prefix() { etcdctl get --print-value-only "/registry/secrets/default/$1" | LC_ALL=C grep -aoE '^k8s(:enc:[a-z]+:v1:[a-z0-9]+)?'; } # NAME
