#!/bin/bash
# machines.sh PACKAGES SYSTEM WORK: installs the Debian packages in PACKAGES on fresh machines, tests them, and prints each command with
# its output. Upgrades to the packages in $NEXT, or reinstalls the same ones. The machines are systemd-nspawn containers copied from
# SYSTEM, in a private network. With FIRST=here, the first machine is this host. Requires root. run.sh builds SYSTEM, and can run this
# script in QEMU.
set -euo pipefail
PACKAGES=$1 SYSTEM=$2 WORK=$3 FIRST=${FIRST:-} NEXT=${NEXT:-$1}
if [ -z "$FIRST${IN_NETWORK:-}" ]; then IN_NETWORK=yes exec unshare --net "$0" "$@"; fi
declare -A PIDS
# shellcheck source=tests/common.sh
. "$(dirname "$0")/../common.sh"
end() {
  local status=$?
  [ $status = 0 ] || echo "FAILED with $status at: $1"
  for pid in "${PIDS[@]}"; do kill -KILL "$pid" 2>/dev/null || true; done
  wait
}
trap 'end "$BASH_COMMAND"' EXIT
run() { # MACHINE LINE
  local enter=(nsenter --all --target "${PIDS[$1]:-1}")
  [ "$1 $FIRST" != "first here" ] || enter=()
  "${enter[@]}" /usr/bin/env -i HOME=/root TERM=dumb LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin /bin/bash -c "cd /root; $2" </dev/null 2>&1
}
on() { # MACHINE LINE: runs the command as root, and prints it and its output with secrets redacted
  echo "$1# $2" | redact
  run "$1" "$2" | redact
}
redact() { sed -u 's/\(mst-[a-z0-9]*\)-[a-z0-9]\{8,\}/\1-…/g; /^debconf: delaying/d; /^(Reading database/d; /^Preparing to unpack/d; /^Selecting/d'; }
fleet() { # ARGUMENTS: prints the CLI's output. Callers capture it, so that of a failure goes to the standard error
  local output
  output=$(run first "muster -q $1") || { printf 'first# muster %s\n%s\n' "$1" "$output" | redact >&2; return 1; }
  echo "$output"
}
refused() { # MACHINE LINE PATTERN: runs a command that must fail with this message
  local output
  ! output=$(on "$1" "$2") || die "this must fail: $output"
  echo "$output"
  grep -qE -- "$3" <<<"$output" || die "the output lacks /$3/"
}
boot_machine() { # NAME ADDRESS: boots a fresh machine
  local root=$WORK/$1
  if [ "$1 $FIRST" != "first here" ]; then
    mkdir -p "$root"; cp -a "$SYSTEM/." "$root/"; rm -f "$root/etc/machine-id"
    echo "$1" >"$root/etc/hostname"; echo "127.0.1.1 $1" >>"$root/etc/hosts"
    mkdir -p "$root"/{packages,next}; cp "$PACKAGES"/*.deb "$root/packages/"; cp "$NEXT"/*.deb "$root/next/"
    (
      # Without systemd on the host, create a cgroup by hand.
      if [ -d /run/systemd/system ]; then
        exec systemd-run --quiet --scope --unit="machine-$1" -p Delegate=yes "${NSPAWN[@]}" --machine="$1" --directory="$root"
      fi
      mkdir -p "/sys/fs/cgroup/systemd/$1"; echo $BASHPID >"/sys/fs/cgroup/systemd/$1/cgroup.procs"
      exec "${NSPAWN[@]}" --machine="$1" --directory="$root"
    ) </dev/null >"$WORK/$1.console" 2>&1 &
    retry 600 pid_of "$!"; PIDS[$1]=$(pid_of "$!")
    retry 600 run "$1" 'systemctl is-active multi-user.target'
    retry 600 run "$1" 'ip link show host0'
    run "$1" "ip address add $2/24 dev host0; ip link set host0 up"
  fi
}
NSPAWN=(systemd-nspawn --quiet --register=no --keep-unit --boot --network-bridge=br0 --link-journal=no)
pid_of() { # NSPAWN-PID: prints the host PID of the container's init
  local child; child=$(pgrep --parent "$1" | head -n 1)
  [ "$(cat "/proc/$child/comm")" = systemd ] && echo "$child"
}
install_server() { on "$1" 'apt-get install --yes -qq /packages/muster_*.deb'; }
ip link set lo up; ip link add br0 type bridge; ip address add 192.0.2.254/24 dev br0; ip link set br0 up
[ -z "$FIRST" ] || ip address add 192.0.2.1/24 dev br0

section "install a server"
boot_machine first 192.0.2.1
install_server first
refused first 'systemctl is-active muster' '^inactive'
refused first 'muster server run' 'only available to muster.service'
on first 'muster server init'
# shellcheck disable=SC2016 # for the machine's shell
on first 'before=$(cat /etc/muster/seal-key.cred; systemctl show -p MainPID muster); muster server init &&
  [ "$before" = "$(cat /etc/muster/seal-key.cred; systemctl show -p MainPID muster)" ]'
on first 'mv /etc/muster/seal-key.cred .'
refused first 'muster server init' 'is missing'
on first '[ ! -e /etc/muster/seal-key.cred ] && mv seal-key.cred /etc/muster/'
on first 'muster status'
on first 'systemd-analyze security --no-pager muster.service | tail -n 1'
on first 'curl -sSf http://localhost:9080/boot/'
on first 'muster cluster create prod --endpoint k8s.prod:6443 --kubernetes v1.36.2'
pin=$(fleet 'snippet kernel-args' | grep -o 'sha256:[0-9a-f]*')

section "enrol a machine"
boot_machine node 192.0.2.11
on node 'apt-get install --yes -qq /packages/muster-agent_*.deb'
on node 'systemctl is-enabled muster-agent; systemctl is-active muster-agent' || true
on node "muster-agent install --server 192.0.2.1:9443 --ca-hash $pin"
pending_nodes() { fleet 'get nodes' | grep PendingApproval; }
retry 600 pending_nodes
on first 'muster get nodes'
key=$(run node 'journalctl -u muster-agent -o cat' | grep -om1 'sha256:[0-9a-f]\{64\}')
on first "muster node approve $(pending_nodes | awk '{print $1}') --role control-plane --fingerprint $key"
admitted() { local nodes; nodes=$(fleet 'get nodes') && [[ $nodes != *PendingApproval* ]]; }
retry 600 admitted
on first 'muster get nodes'

section "run simulated machines"
on first 'muster demo --on-fleet --nodes 5'

section "add two servers"
join_server() { # MACHINE NUMBER ADDRESS
  local token joining
  boot_machine "$1" "$3"
  install_server "$1"
  on "$1" 'muster server init --no-start'
  token=$(fleet 'server token create' | grep -om1 'mst-[a-z0-9]*-[a-z0-9]*')
  on "$1" "echo $token | muster-on-disk server join https://192.0.2.1:9443 --ca $pin --token-file -" &
  joining=$!
  has_pending_server() { fleet 'get servers' | grep Pending; }
  retry 600 has_pending_server
  on first "muster server approve $2 --yes --fingerprint $(fleet "describe server $2" | grep -om1 'sha256:[0-9a-f]\{64\}')"
  wait $joining
  on "$1" 'muster server init'
}
join_server second 2 192.0.2.2
join_server third 3 192.0.2.3
for id in 2 3; do retry 600 fleet "server promote $id"; done
all_three_vote() { [ "$(fleet 'get servers' | grep -cE ' (Leader|Follower) ')" = 3 ]; }
retry 600 all_three_vote
on first 'muster get servers'

section "systemd replaces a server that hangs"
pid() { run "$1" 'systemctl show --value -p MainPID muster'; }
healthy=$(pid first) hung=$(pid second)
on second "kill -STOP $hung"
retry 120 run second 'journalctl -u muster | grep -F "Watchdog timeout"'
retry 600 run second 'systemctl is-active muster'
retry 600 all_three_vote
[ "$(pid second)" != "$hung" ] || die "the hung server still runs"
[ "$(pid first) $(run first 'systemctl show --value -p NRestarts muster')" = "$healthy 0" ] || die "a healthy server was restarted"

section "back up and restore the fleet"
on first 'install -d -m 0700 /srv/backup; cd /srv/backup; muster fleet backup fleet.muster --key-file backup.key'
on first 'cd /srv/backup; muster fleet backup verify fleet.muster --key-file backup.key'
boot_machine restored 192.0.2.13
install_server restored
run first 'tar -C /srv -c backup | base64 -w0' | base64 -d >"$WORK/backup.tar"
nsenter --all --target "${PIDS[restored]}" tar -C /srv -x <"$WORK/backup.tar"
on restored 'cd /srv/backup; muster server init --restore fleet.muster --key-file backup.key && muster get clusters'

# shellcheck disable=SC2016 # for the machine's shell
on first '[ -z "$(find /run/muster-user /var/lib/muster /var/lib/muster-seal ! -user muster)" ]'

section "rolling upgrade under load"
run first 'while [ ! -e /srv/stop ]; do muster -q token create --cluster prod --pool worker || echo "refused: $?"; done >/srv/tokens' &
users=$!
run first 'until [ -e /srv/stop ]; do muster demo --on-fleet --nodes 20 --fault machines-restart || exit; done >/srv/simulated 2>&1' &
machines=$!
leader=$(fleet 'get servers' | awk '/ Leader / {print $1}'); servers=(first second third)
for server in "${servers[@]:leader}" "${servers[@]:0:leader}"; do # the leader is last
  before=$(pid "$server")
  on "$server" 'apt-get install --yes -qq --reinstall /next/muster_*.deb'
  [ "$(pid "$server")" = "$before" ] || { echo "the package restarted the server"; exit 1; }
  on "$server" 'systemctl restart muster'
  retry 600 all_three_vote
done
run first 'touch /srv/stop'
wait $users
wait $machines || { on first 'tail -n 30 /srv/simulated'; die "the simulated machines have failed"; }
on first 'set -o pipefail; grep -hE "^[0-9]+ of|Nothing was lost" /srv/simulated | sort | uniq -c'
on first 'muster get servers'
run first 'muster get tokens' >"$WORK/tokens"
acknowledged=$(run first "sed -n 's/^\(mst-[a-z0-9]*\)-.*/\1/p' /srv/tokens")
[ -n "$acknowledged" ] || die "no token was acknowledged"
while read -r token; do
  grep -q "${token#mst-}" "$WORK/tokens" || { echo "$token is lost"; exit 1; }
done <<<"$acknowledged"
on first 'grep -c refused /srv/tokens' || true
echo "$(wc -l <<<"$acknowledged") tokens were acknowledged, and none is lost"
agent_pid() { run node 'systemctl show --value -p MainPID muster-agent'; }
before=$(agent_pid)
on node 'apt-get install --yes -qq --reinstall /next/muster-agent_*.deb'
restarted() { [ "$(agent_pid)" != "$before" ] && run node 'systemctl is-active muster-agent'; }
retry 600 restarted

section "purge the package"
on restored 'apt-get purge --yes -qq muster && ls /var/lib/muster'
section "done"
