# shellcheck shell=bash
# Sourced by node.sh and boot.sh. Gives each machine a cgroup subtree, on hosts with cgroup v2, v1 or both (hybrid).

CGROUP_ROOT=/sys/fs/cgroup LAB_CGROUP=${LAB_NAME:-muster-lab}

is_cgroup_v2() { [ "$(stat -f -c %T "$CGROUP_ROOT")" = cgroup2fs ]; }

# Prints the mount point of each hierarchy.
hierarchies() { awk -v root="$CGROUP_ROOT" '$3 ~ /^cgroup2?$/ && index($2, root) == 1 { print $2 }' /proc/mounts; }

# Enables all controllers for the children of a v2 cgroup.
delegate() { # DIRECTORY
  local controller
  for controller in $(<"$1/cgroup.controllers"); do echo "+$controller" >"$1/cgroup.subtree_control" || true; done 2>/dev/null
  grep -q memory "$1/cgroup.subtree_control" || { echo "error: cannot enable the memory controller in $1" >&2; return 1; }
}

create_cgroup() { # NAME
  local hierarchy path
  for hierarchy in $(hierarchies); do
    mkdir -p "$hierarchy/$LAB_CGROUP/$1"
    # By default all machines together would get the CPU share of one process on the host.
    [ ! -e "$hierarchy/cpu.shares" ] || echo 16384 >"$hierarchy/$LAB_CGROUP/cpu.shares"
    [ -e "$hierarchy/cpuset.cpus" ] || continue
    # A new v1 cpuset has no CPUs.
    for path in "$LAB_CGROUP" "$LAB_CGROUP/$1"; do
      cat "$hierarchy/cpuset.cpus" >"$hierarchy/$path/cpuset.cpus"
      cat "$hierarchy/cpuset.mems" >"$hierarchy/$path/cpuset.mems"
    done
  done
  ! is_cgroup_v2 || { delegate "$CGROUP_ROOT"; delegate "$CGROUP_ROOT/$LAB_CGROUP"; }
}

# Gives a machine 16 times the CPU weight of the others.
prioritise_cgroup() { # NAME
  local hierarchy directory
  for hierarchy in $(hierarchies); do
    directory=$hierarchy/$LAB_CGROUP/$1
    [ ! -e "$directory/cpu.shares" ] || echo 16384 >"$directory/cpu.shares"
    [ ! -e "$directory/cpu.weight" ] || echo 1600 >"$directory/cpu.weight"
  done
}

# Moves a process into a machine's cgroup. In v2 only leaves may hold processes, so it uses that of systemd once it exists.
enter_cgroup() { # NAME PID
  local hierarchy directory
  for hierarchy in $(hierarchies); do
    directory=$hierarchy/$LAB_CGROUP/$1
    [ ! -d "$directory/init.scope" ] || directory+=/init.scope
    echo "$2" >"$directory/cgroup.procs"
  done
}

# Mounts the hierarchies below ROOT, from inside the machine's cgroup namespace.
mount_cgroups() { # ROOT
  local hierarchy options
  if is_cgroup_v2; then mount -t cgroup2 cgroup2 "$1$CGROUP_ROOT"; return; fi
  mount -t tmpfs -o mode=755 tmpfs "$1$CGROUP_ROOT"
  awk '$3 == "cgroup" { kept = ""
    n = split($4, option, ","); for (i = 1; i <= n; i++)
      if (option[i] !~ /^(rw|ro|nosuid|nodev|noexec|relatime|xattr|release_agent=.*|clone_children)$/) kept = kept "," option[i]
    print $2, (kept ~ /name=/ ? "none" kept : substr(kept, 2)) }' /proc/mounts | sort -u | while read -r hierarchy options; do
    mkdir -p "$1$hierarchy"
    mount -t cgroup -o "$options" cgroup "$1$hierarchy"
  done
}

# Removes the cgroup of one machine, or of the lab. Fails while it has processes.
remove_cgroup() { # [NAME]
  local hierarchy directory=$CGROUP_ROOT/freezer/$LAB_CGROUP${1:+/$1}
  # A power cut can leave a container frozen. With cgroup v1, SIGKILL takes effect only after a thaw.
  [ ! -d "$directory" ] || find "$directory" -name freezer.state -exec tee {} + <<<THAWED >/dev/null 2>&1 || true
  for hierarchy in $(hierarchies); do
    directory=$hierarchy/$LAB_CGROUP${1:+/$1}
    [ ! -d "$directory" ] || find "$directory" -depth -type d -delete 2>/dev/null || return 1
  done
}
