#!/bin/bash
# readme.sh: runs the README's one command for a real cluster, which runs the quick start against the deb, and then uses the result.
set -euo pipefail
HERE=$(cd "$(dirname "$0")/../.." && pwd)
on_server() { "$HERE/try.sh" shell s1 "$@"; }
expect() { # EXIT-CODE PATTERN COMMAND…
  local output status=0
  output=$("${@:3}" 2>&1) || status=$?
  [[ $status = "$1" && $output =~ $2 ]] || { echo "FAILED: ${*:3}: expected exit code $1 and '$2', got $status: $output"; exit 1; }
}

"$HERE/try.sh"
# CI keeps only this output.
clean_up() {
  local status=$? command=$BASH_COMMAND
  if [ "$status" != 0 ]; then
    on_server journalctl --no-pager --lines 20 >&2 || true
    echo "the test ended at: $command" >&2
  fi
  "$HERE/try.sh" down
}
trap clean_up EXIT
on_server kubectl run hello --image "$(on_server kubectl -n observer get deployment web -o 'jsonpath={..image}')" -- -c 'curl -sSf --retry 10 --retry-all-errors http://web.observer && sleep 600'
on_server kubectl wait pod/hello --for condition=Ready --timeout 2m
on_server timeout 60 sh -c 'until kubectl logs hello | grep ^web-; do sleep 1; done'
echo "ok: a Pod reaches a Service by name"
# The power fails before the kernel has written what this command did not sync.
on_server muster kubeconfig prod
"$HERE/node.sh" off s1
"$HERE/node.sh" on s1
on_server timeout 60 sh -c 'until muster status; do sleep 1; done'
on_server kubectl get node n1
echo "ok: muster and kubectl work for root after a power cut of the server's host"
on_server useradd --create-home ann
on_server sh -c 'echo "ann ALL=(ALL) NOPASSWD:SETENV: ALL" >/etc/sudoers.d/ann'
as_ann() { on_server runuser --login ann --command "$1"; }
expect 1 'belongs to another user' as_ann 'sudo -E muster kubeconfig prod'
on_server test ! -e /home/ann/.kube
expect 0 'sudo kubectl get nodes' as_ann 'sudo muster kubeconfig prod'
as_ann 'sudo kubectl get nodes'
echo "ok: under sudo, muster kubeconfig writes only root's file and prints a command that works"

# Each case ends with the repair that the error advises.
expect_init_error() { # EXIT-CODE PATTERN
  expect "$1" "$2" on_server muster server init
  echo "ok: server init reports: $2"
}
CREDENTIAL=/etc/muster/seal-key.cred
on_server sh -c "systemd-creds decrypt --name=seal-key $CREDENTIAL seal.key && systemctl stop muster && rm $CREDENTIAL"
expect_init_error 4 'is missing'
on_server sh -c "echo damaged >$CREDENTIAL"
expect_init_error 1 'systemd cannot load'
on_server sh -c "head -c 32 /dev/urandom | systemd-creds encrypt --name=seal-key - $CREDENTIAL"
expect_init_error 6 'cannot decrypt its data'
on_server sh -c "systemctl stop muster; systemd-creds encrypt --name=seal-key seal.key $CREDENTIAL && busybox httpd -p 9443"
expect_init_error 1 '9443'
on_server sh -c 'pkill -x busybox; muster server init && muster wait cluster/prod --for control-planes=1,workers=2'
echo "ok: server init starts the repaired service with its data"
