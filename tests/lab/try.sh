#!/bin/bash
# try.sh: from nothing to a cluster of real Kubernetes on this computer, formed by Muster: two control planes and two workers. Wants root, Debian, the
# package registries, 4 GiB of memory, and Muster built (`cargo build`). The first time it fetches Kubernetes; then it takes a minute or two.
#
#   sudo tests/lab/try.sh                      forms the cluster. It stays, in the background, until it is ended
#   sudo tests/lab/try.sh --machines-only      four machines with nothing on their disks, for README's commands
#   sudo tests/lab/try.sh desk [COMMAND…]      where you are the operator: muster, kubectl, and `machine n1 [COMMAND…]`
#   sudo tests/lab/try.sh end                  ends it, and nothing is left but what was fetched, in target/lab
#
# The machines are namespaces (node.sh), in a network of their own. Nothing is installed on this computer. Kernel modules for containers stay
# loaded, and controllers of control groups switched on, until its next boot.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) TOP=$(cd "$HERE/../.." && pwd)
DESK=$TOP/target/lab/desk ME="${SUDO_USER:+sudo }${0#"$PWD/"}"
[ "$(id -u)" = 0 ] || ME="sudo ${0#"$PWD/"}"
NODES=(n1 n2 n3 n4)

desk() { # COMMAND…: in the machines' network, with programs and context
  [ -e "$DESK/environment" ] || { echo "error: there is nothing to work on yet: $ME" >&2; exit 1; }
  # shellcheck source=/dev/null
  . "$DESK/environment"
  # Not `ip netns exec`: it mounts /sys anew, and `machine` then finds no control groups.
  if [ -e "$DESK/hosts" ]; then
    cd "$DESK"
    # shellcheck disable=SC2016 # for the inner shell
    set -- unshare --mount sh -c 'mount --bind hosts /etc/hosts && exec "$@"' desk "$@"
  fi
  exec nsenter --net=/run/netns/muster-lab "$@"
}
furnish() { # lays down what the desk has
  mkdir -p "$DESK/bin"
  ln -s "$BIN/muster" "$DESK/bin/muster"
  cat >"$DESK/environment" <<M
export PATH="$DESK/bin:\$PATH" K8S_LAB="$K8S_LAB" PS1='desk:\w# '
export MUSTER_CONFIG="$DESK/config.toml" MUSTER_DATA_DIR="$DESK/data" KUBECONFIG="$DESK/admin.conf"
M
  cat >"$DESK/bin/machine" <<M
#!/bin/sh
# machine NAME [COMMAND…]: as root on that machine; a shell without a command
name=\${1:?which machine: ${NODES[*]}}; shift
exec "$HERE/node.sh" exec "\$name" "\${@:-bash}"
M
  cat >"$DESK/bin/kubectl" <<M
#!/bin/sh
# As the administrator whom kubeadm has made on the first control plane.
machine n1 cat /etc/kubernetes/admin.conf >"$DESK/admin.conf" || exit
exec "$K8S_LAB/bin/kubectl" "\$@"
M
  chmod +x "$DESK/bin/"{machine,kubectl}
  fitted "$HERE/cluster.yaml" >"$DESK/cluster.yaml"
}
typed() { # as at the desk, and seen
  echo "\$ $*"
  (desk "$@")
}

serve() {
  echo "\$ muster serve"
  (desk setsid muster serve) </dev/null >"$DESK/server.log" 2>&1 8>&- &
  for _ in $(seq 300); do
    ip netns exec muster-lab curl -sf http://192.0.2.1:9080/readyz >/dev/null && return
    sleep 0.1
  done
  tail -n 5 "$DESK/server.log" >&2
  give_up "muster serve does not get ready: $DESK/server.log"
}
form() { # by a cluster file that names each machine
  local each
  serve
  typed muster cluster apply -f "$DESK/cluster.yaml" | tee "$DESK/applied"
  echo "Each line now runs on its machine."
  for each in "${NODES[@]}"; do
    awk -v name="$each" '$1 == "#" && $2 == name { getline; print }' "$DESK/applied" >"$DESK/line-$each"
    node exec "$each" sh -s <"$DESK/line-$each" >"$DESK/agent-$each.log" 2>&1 8>&- &
  done
  typed muster wait cluster/lab --for control-planes=2,workers=2 --timeout 10m || give_up "it did not form; $DESK has what was said: $ME desk muster doctor"
  typed kubectl get nodes
}
undo() { # whatever was begun is taken away, after an error or Ctrl-C
  trap - EXIT
  echo "This did not come to an end, so all machines are ended." >&2
  "$HERE/node.sh" end
}

case ${1:-} in
"" | --machines-only) ;;
desk) shift; if [ $# = 0 ]; then set -- bash --norc; fi; desk "$@" ;;
end) "$HERE/node.sh" end; rm -rf "$DESK"; exit ;;
*) sed -n '2,/^set /s/^# \{0,1\}//p' "$0"; exit 2 ;;
esac
# shellcheck source=tests/lab/programs.sh
. "$HERE/programs.sh"
rm -rf "$DESK"
trap undo EXIT
for each in "${NODES[@]}"; do machine "$each"; done
furnish
if [ -z "${1:-}" ]; then
  form
else
  # shellcheck source=tests/lab/empty.sh
  . "$HERE/empty.sh"
  furnish_for_readme
fi
trap - EXIT
cat <<M

$ME desk                     a shell with muster, kubectl and \`machine n1\`; or one command:
$ME desk muster get nodes
$ME end                      ends all of it
M
