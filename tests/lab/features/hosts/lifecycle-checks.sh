# shellcheck shell=bash
# Sourced by all-features.sh. Adds a sysctl, an SSH key, and a proxy for all downloads except images.

configure() {
  install_packages tinyproxy-bin
  printf 'Listen 192.0.2.1\nPort 3128\nTimeout 600\nLogLevel Connect\n' >"$WORK/tinyproxy.conf"
  background tinyproxy -d -c "$WORK/tinyproxy.conf" >"$WORK/proxy.log" 2>&1
  ssh-keygen -q -t ed25519 -N '' -C lab -f "$WORK/ssh-key"
  # shellcheck disable=SC2016 # for jq
  edit_spec '.host = { sysctls: { "net.ipv4.tcp_keepalive_time": 600 }, sshKeys: [$key], proxy: { url: "http://192.0.2.1:3128", noProxy: [$registry] } }' \
    --arg key "$(<"$WORK/ssh-key.pub")" --arg registry "$(tools_image | cut -d/ -f1)"
}

# shellcheck disable=SC2016 # for the machine's shell
runtime_proxy() { node exec "$1" sh -c 'tr "\0" "\n" <"/proc/$(pgrep -x containerd)/environ"' | sed -n 's/^HTTPS_PROXY=//p'; } # NODE
login() { in_lab ssh -i "$WORK/ssh-key" -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -q "root@192.0.2.1${1#n}" whoami; } # NODE

populate() { local name; for name in "${NODES[@]}"; do node exec "$name" systemctl start ssh; done; }

verify() {
  local name
  for name in "${NODES[@]}"; do
    check "$name has the sysctl" "$(node exec "$name" cat /proc/sys/net/ipv4/tcp_keepalive_time)" 600
    check "its runtime has the proxy" "$(runtime_proxy "$name")" http://192.0.2.1:3128
    check "root can log in with the key" "$(login "$name")" root
  done
}
