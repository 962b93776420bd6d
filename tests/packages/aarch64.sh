#!/bin/bash
# aarch64.sh RELEASE: runs the release's aarch64 binaries under qemu-user: the demo, and an agent that enrols and checks its machine. Requires Linux 6.7 or later.
set -euo pipefail
# shellcheck source=tests/common.sh
. "$(dirname "$0")/../common.sh"
[ $# = 1 ] || usage
# The demo starts its own binary, which needs binfmt_misc. In a user namespace, that leaves the host's handlers alone.
[ $$ = 1 ] || exec unshare --map-root-user --mount-proc --net --pid --fork --kill-child "$0" "$@"
mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
printf '%s\n' ":aarch64:M:18:\\xb7\\x00::$(command -v qemu-aarch64):" >/proc/sys/fs/binfmt_misc/register
# A common server CPU. QEMU emulates its default one, which has every feature, more slowly.
export QEMU_CPU=neoverse-n1
ip link set lo up
work=$(mktemp -d)
trap '[ $? = 0 ] || tail -n 30 "$work"/*.log; rm -rf "$work"' EXIT
tar -C "$work" --strip-components 2 -xf "$1"/muster-*-aarch64.tar.gz
cd "$work"
export HOME=$work MUSTER_CONFIG=$work/context.toml PATH=$work:$PATH

section "the demo"
muster demo </dev/null 2>&1 | tee demo.log
grep -q 'Nothing was lost' demo.log

# The demo's machines run inside `muster`.
section "the agent's own binary enrols, and reports its preflight checks"
printf '[server]\ndata_dir = "%s/data"\nadvertise = "127.0.0.1"\n[seal]\npath = "%s/seal.key"\n' "$work" "$work" >server.toml
muster server run --config server.toml >server.log 2>&1 &
retry 120 muster status
muster cluster create arm --endpoint k8s.example.org:6443 --kubernetes v1.34.3
mkdir machine
! muster-agent run --simulate 2>simulate.log || die "a packaged agent contains the simulator"
grep -q 'unexpected argument' simulate.log
muster-agent run --server 127.0.0.1:9443 --ca-hash "$(muster status -o json | jq -r .rootPin)" --state-dir "$work/agent" --root "$work/machine" \
  --tpm none >agent.log 2>&1 &
pending() { muster get nodes -o json | jq -er '.items[0].id'; }
retry 120 pending
muster node approve "$(pending)" --role control-plane --name n1 --yes
# The machine has no kubeadm, so it comes no further.
muster wait node/n1 --for phase=Preflight --timeout 5m
