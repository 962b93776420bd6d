# shellcheck shell=bash
# shellcheck disable=SC2034,SC2016 # standing.sh reads the variables, and jq expands its own
# Gives a mirror to machines whose containerd Muster did not configure, with editRuntimeConfig. Run it with standing.sh.
#
#   mirror    The plan names the nodes. With the setting, they pull through the mirror, and get their files back at its removal.
#   rollback  A conflicting key is named. A wrong mirror, and a containerd that loses its CRI, are rolled back at the first node.
STANDING_CLUSTER=small
SECTIONS=(mirror rollback)
CONFIG=/etc/containerd/config.toml

on() { node exec "$1" sh -ec "$2"; }                                                           # NODE COMMANDS
on_each() { local name; for name in n1 n2 n3; do on "$name" "$1"; done; }                      # COMMANDS
configs() { on_each "stat -c %a $CONFIG; sha256sum $CONFIG"; }
# The registry's name does not resolve, so only its mirror can serve a pull.
set_mirror() { edit_spec '.host.registries = [{ name: "mirrored.test", mirrors: [$url] }]' --arg url "${1:-https://$(tools_image | cut -d/ -f1)}"; } # [URL]
pull() { # NODE IMAGE
  local name=pull-$RANDOM
  kubectl run "$name" --image "$2" --image-pull-policy Always --restart Never --overrides "{\"spec\":{\"nodeName\":\"$1\"}}" --command -- sh -c :
  kubectl wait "pod/$name" --for 'jsonpath={.status.phase}=Succeeded' --timeout 60s && kubectl delete pod "$name"
}

test_mirror() {
  local name before original api_server
  named_nodes() { apply_file --dry-run 2>&1 | tr -s ' \n' ' ' | grep -oP 'would ignore host.registries.*? on \Kn\d(, n\d)*' || true; }
  on n2 "chmod 640 $CONFIG"
  before=$(configs) original=$(on n2 "cat $CONFIG") api_server=$(on n1 'pgrep -x kube-apiserver')
  set_mirror
  check "the plan names the nodes" "$(named_nodes)" "n1, n2, n3"
  check_fails "the rollout stops without the setting" apply_file --yes --wait --timeout 3m
  check_output 'set host.editRuntimeConfig: true' 'has its previous settings'
  check "no file has changed" "$(configs)" "$before"

  edit_spec '.host.editRuntimeConfig = true'
  check "with it, the plan names none" "$(named_nodes)" ""
  check_succeeds "the mirror is rolled out" apply_file --yes --wait --timeout 5m
  for name in n1 n2 n3; do check_succeeds "$name pulls through it" pull "$name" mirrored.test/lab/tools:1; done
  check "the file keeps its lines and its mode" "$(on n2 "head -n -3 $CONFIG; stat -c %a $CONFIG")" "$original"$'\n'640
  check "it has a copy" "$(on n2 "cat $CONFIG.*.bak")" "$original"

  on n3 "cp $CONFIG.*.bak $CONFIG"
  check_eventually 60 "a file that loses the setting is drift" yes describe_matches n3 'config.toml was edited'
  check_succeeds "which can be discarded" apply_file --yes --wait --overwrite-drift --timeout 3m
  check "n3 has the setting again" "$(on n3 "grep -c config_path $CONFIG")" 1

  revert_file
  check_succeeds "the mirror is removed" apply_file --yes --wait --timeout 5m
  check "the files are as before" "$(configs)" "$before"
  check "the API server has kept running" "$(on n1 'pgrep -x kube-apiserver')" "$api_server"
}

test_rollback() {
  local before unit=/etc/systemd/system/containerd.service.d/lab.conf
  check_rolled_back() { # DESCRIPTION PATTERN
    before=$(configs)
    check_fails "$1" apply_file --yes --wait --timeout 5m
    check_output "n2.*$2" 'has its previous settings'
    check "the files are as before" "$(configs)" "$before"
    check_succeeds "n2 starts a Pod" pull n2 "$(tools_image)"
  }
  edit_spec '.host.editRuntimeConfig = true'
  set_mirror
  on n2 "cp $CONFIG /root/config.toml; echo '[plugins.\"io.containerd.grpc.v1.cri\".registry.mirrors.\"docker.io\"]' >>$CONFIG"
  check_rolled_back "a mirror in the older format is refused" 'has registry.mirrors."docker.io"'
  on n2 "cp /root/config.toml $CONFIG"

  set_mirror http://192.0.2.1:1
  check_rolled_back "an unreachable mirror undoes the edit" 'containerd cannot reach'

  # With the edit, this containerd starts without its CRI plugin.
  on n2 "printf 'version = 2\ndisabled_plugins = [\"io.containerd.grpc.v1.cri\"]\n' >/root/no-cri.toml"
  printf '[Service]\nExecStart=\nExecStart=sh -c "grep -q config_path %s && exec containerd --config /root/no-cri.toml; exec containerd"\n' "$CONFIG" |
    on n2 "install -D -m 644 /dev/stdin $unit; systemctl daemon-reload"
  set_mirror
  check_rolled_back "so does a containerd without the CRI" 'does not serve the CRI'
  on n2 "rm $unit; systemctl daemon-reload"
  revert_file
  roll_out
}
