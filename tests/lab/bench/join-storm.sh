#!/bin/bash
# join-storm.sh kubeadm|muster [COUNT]: measures how long COUNT workers (300) take to join one real control plane. Requires root.
#
#   kubeadm  a cluster created by plain kubeadm, with one shared token and automatic CSR approval
#   muster   a Muster cluster, with real agents
#
# Workers are hollow (hollow_kubelets.py): they have real tokens, certificates and Nodes, but no kubelet. "joins" is the time from when
# all have started `kubeadm join` to the last Node. "preparation" is approval, preflight and tokens; it is an upper bound, because all
# agents share this host's cores. Set BIN to a release build.
set -euo pipefail
MODE=${1:?name a mode: kubeadm or muster} COUNT=${2:-300}
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../lab.sh"
# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
python3 -c 'import cryptography' 2>/dev/null || die "Python lacks a package; run: apt-get install python3-cryptography"
ulimit -n "$(ulimit -Hn)"
RESULTS=$WORK/results ROOTS=$WORK/workers POD_SUBNET=100.64.0.0/10

start_hollow_kubelets() { # [TOKEN]
  node exec n1 cat /etc/kubernetes/pki/ca.crt >"$WORK/ca.crt"
  : >"$RESULTS"
  background python3 "$HERE/bench/hollow_kubelets.py" "$WORK/ca.crt" "$RESULTS" "$COUNT" "$ROOTS" "$@"
}

# Creates a root directory whose kubeadm passes the join to the hollow kubelets.
create_worker_root() { # DIRECTORY
  local tool
  mkdir -p "$1"/{bin,usr/bin,etc,proc/sys/kernel,run/containerd,var/lib,tmp,dev,dmi}
  cp "$K8S_LAB/root/usr/bin/busybox" "$1/bin/"
  for tool in sh nc grep mkdir touch head rm; do ln -s busybox "$1/bin/$tool"; done
  cat >"$1/usr/bin/kubeadm" <<END
#!/bin/sh
case "\$1 \$2" in
version*) echo $KUBERNETES ;;
reset*) rm -rf /etc/kubernetes ;;
"join --config")
  token=\$(grep -i token "\$3" | grep -oE '[a-z0-9]{6}\.[a-z0-9]{16}' | head -n 1); read -r name </name
  discovery=file; grep -q caCertHashes "\$3" && discovery=token
  echo "\$name \$token \$discovery" | nc 127.0.0.1 7000 | grep -q ok || { echo "error: timed out waiting for the condition" >&2; exit 1; }
  mkdir -p /etc/kubernetes; touch /etc/kubernetes/kubelet.conf ;;
esac
END
  printf '#!/bin/sh\necho Kubernetes %s\n' "$KUBERNETES" >"$1/usr/bin/kubelet"
  printf '#!/bin/sh\necho containerd github.com/containerd/containerd/v2 2.1.9 abc\n' >"$1/usr/bin/containerd"
  chmod +x "$1"/usr/bin/*
  echo Filename >"$1/proc/swaps"
  echo 6.1.0 >"$1/proc/sys/kernel/osrelease"
  background python3 -c 'import os, socket, sys
os.chdir(sys.argv[1]); listener = socket.socket(socket.AF_UNIX); listener.bind("containerd.sock"); listener.listen(4096)
while True: listener.accept()[0].close()' "$1/run/containerd"
  retry 30 test -S "$1/run/containerd/containerd.sock"
}

start_agent() { # NAME CA-HASH
  local root=$ROOTS/$1
  cp -al "$ROOTS/base" "$root"
  echo "$1" >"$root/name"
  echo "STORM-$1" >"$root/dmi/product_serial"
  cat /proc/sys/kernel/random/uuid >"$root/dmi/product_uuid"
  # shellcheck disable=SC2016 # for the inner shell
  background nice -n 20 unshare --uts --pid --fork --kill-child --mount-proc sh -c 'hostname "$0"; mount -t tmpfs none /sys/class/net; exec "$@"' "$1" \
    "$BIN/muster-agent" run --tpm none --root "$root" --dmi-dir "$root/dmi" --state-dir "$root/state" \
    --server "$SERVER_ADDRESS:9443" --ca-hash "$2" >"$root.log" 2>&1
}
all_pending() { [ "$(count '"phase": *"PendingApproval"' muster get nodes -o json)" -ge "$COUNT" ]; }
all_ended() { [ "$(wc -l <"$RESULTS")" -ge "$COUNT" ]; }

machine n1
case $MODE in
kubeadm)
  kubeadm_init
  verify_cluster 1 0
  START=$EPOCHREALTIME
  start_hollow_kubelets "$KUBEADM_TOKEN"
  ;;
muster)
  cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443", podSubnet: $POD_SUBNET }
  manifests: [network-plugin.yaml]
  pools:
    - { name: cp, role: control-plane, admission: bound, nodes: [{ name: n1 }] }
    - { name: worker, role: worker, names: hostname }
END
  serve
  apply "$WORK/given.yaml" n1
  agent n1
  muster wait cluster/lab --for control-planes=1 --timeout 10m >"$WORK/wait.log" 2>&1
  verify_cluster 1 0
  start_hollow_kubelets
  create_worker_root "$ROOTS/base"
  for ((index = 0; index < COUNT; index++)); do start_agent "w$index" "$(grep -om1 'sha256:[0-9a-f]*' "$WORK/line-n1")"; done
  retry 240 all_pending
  START=$EPOCHREALTIME
  muster node approve --all --pool worker --yes >"$WORK/approve.log" 2>&1
  ;;
*) die "unknown mode $MODE; the modes are kubeadm and muster" ;;
esac
retry 900 all_ended
check "all workers have a Node" "$(count ^node/w kubectl get nodes -o name)" "$COUNT"
check_eventually 30 "no acknowledged write is lost" 0 lost_writes
awk -v mode="$MODE" -v start="$START" '{ if (!first || $2 < first) first = $2; if ($3 > last) last = $3 }
  END { printf "%s: preparation %.1f s, joins %.1f s\n", mode, first - start, last - first }' "$RESULTS"
