# shellcheck shell=bash
# Sourced by the tests that install Muster from its repositories, and type the manual's commands.
#
#   RELEASE_DIR  the output of `deploy/sign.sh`. Default: an apt repository with the lab's debs and a throwaway key

INSTALLATION=docs/getting-started/install.md
RELEASE_DIR=${RELEASE_DIR:+$(realpath -e "$RELEASE_DIR")}

# Serves the repositories from the directory SERVED at RELEASE_URL, for as long as s1 exists.
serve_release() {
  SERVED=$(realpath /run/muster-lab/s1)/release
  RELEASE_URL=http://192.0.2.1${SERVED#"$(dirname "$K8S_LAB")"}
  rm -rf "$SERVED"
  mkdir "$SERVED"
  if [ -n "$RELEASE_DIR" ]; then cp -r "$RELEASE_DIR"/{apt,rpm,muster.asc} "$SERVED/"; return; fi
  (
    # shellcheck source=deploy/packages/release.sh
    . "$TOP/deploy/packages/release.sh"
    use_throwaway_openpgp_key
    apt_repository "$SERVED" "$WORK"/muster_*.deb
  ) 8>&-
}

# Reads commands, and runs them as root. Confirms approvals on a terminal.
type_on() { # MACHINE
  local command
  while read -r command; do
    printf '\nroot@%s:~# %s\n' "$1" "$command"
    # shellcheck disable=SC2016 # for the machine's shell
    case $command in
    *"node approve"*) echo y | node exec "$1" sh -c 'cd; script -qec "$0" /dev/null' "$command" ;;
    *) node exec "$1" env DEBIAN_FRONTEND=noninteractive RELEASE="$RELEASE_URL" timeout 10m bash -eo pipefail -c "cd; $command" </dev/null ;;
    esac || return
  done
}
add_repository() { commands_in $INSTALLATION "Add the $2 repository" | type_on "$1"; } # MACHINE apt|dnf

# Lets root on s1 log in to these machines.
allow_ssh() { # MACHINE…
  node exec s1 ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
  for_each start_sshd "$@"
  node exec s1 sh -c "ssh-keyscan $* >/root/.ssh/known_hosts 2>/dev/null"
}
start_sshd() { # MACHINE
  node exec s1 cat /root/.ssh/id_ed25519.pub | node exec "$1" install -D -m 600 /dev/stdin /root/.ssh/authorized_keys
  node exec "$1" systemctl start ssh
}
