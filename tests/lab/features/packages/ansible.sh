#!/bin/bash
# ansible.sh: installs three servers from the deb with the role in deploy/ansible, over SSH. Requires root.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/prepare/debian.sh
. "$HERE/prepare/debian.sh"
TOOLS=$(dirname "$K8S_LAB")/ansible

if [ ! -e "$TOOLS/ready" ]; then
  rm -rf "$TOOLS"
  # The lab's machines have no Python, which Ansible's modules need.
  from_debian "$TOOLS/python" "$RELEASE" python3-{apt,minimal} {,lib}python3.13-minimal libpython3.13-stdlib libexpat1 libffi8 >/dev/null
  python3 -m venv "$TOOLS/venv"
  "$TOOLS/venv/bin/pip" install --quiet ansible-core==2.19.15
  touch "$TOOLS/ready"
fi

host() { # NAME
  node up "$1"
  tar -C "$TOOLS/python" -c usr | node exec "$1" tar -C / -x
  node exec "$1" sh -c 'install -D -m 600 /dev/stdin /root/.ssh/authorized_keys && ssh-keygen -A && systemctl restart ssh' <"$WORK/key.pub" >/dev/null
}
play() { # OPTION…
  in_lab env HOME="$WORK" LC_ALL=C.UTF-8 ANSIBLE_HOST_KEY_CHECKING=false ANSIBLE_PIPELINING=true ANSIBLE_SSH_CONTROL_PATH_DIR="/run/muster-lab/ssh" \
    "$TOOLS/venv/bin/ansible-playbook" -i "$WORK/hosts" --private-key "$WORK/key" -e "muster_package=$(echo "$WORK"/muster_*.deb)" \
    "$TOP/deploy/ansible/servers.yml" "$@"
}
started() { for name in s1 s2 s3; do node exec "$name" systemctl show --value --property InvocationID muster; done; }

ssh-keygen -q -t ed25519 -N '' -f "$WORK/key"
printf '[muster_servers]\n192.0.2.[2:4] ansible_python_interpreter=/usr/bin/python3\n' >"$WORK/hosts"
for_each host s1 s2 s3

section "a play that omits a server"
capture play --limit 192.0.2.3
check "the role refuses it" "$STATUS" 2
check_output 'without --limit or serial'

section "the first run"
check_succeeds "the role installs three servers" play -v
check "its output has no token" "$(grep -c 'mst-[a-z0-9]*-' "$WORK/output")" 0
check "all three vote" "$(has_three_voters && echo yes)" yes
check "they belong to one fleet" "$(for name in s1 s2 s3; do node exec "$name" muster status -o json | jq -r .fleet; done | grep . | sort | uniq -c | awk '{print $1}')" 3
before=$(started)

section "the second run"
check_succeeds "the role runs again" play
check "it changes nothing" "$(grep -c 'changed=0 ' "$WORK/output")" 3
check "no server was restarted" "$(started)" "$before"

section "new settings"
check_succeeds "the role applies them" play -e '{"muster_settings": "[seal]\nkind = \"credential\"\n[log]\nformat = \"text\"\n"}'
check "every server was restarted" "$(started | grep -cvxFf <(echo "$before"))" 3
check "all three vote" "$(has_three_voters && echo yes)" yes
# There is no cluster to verify.
touch "$WORK/verified"
