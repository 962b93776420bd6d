# shellcheck shell=bash
# Sourced after lab.sh by tests of a cluster with a virtual IP. These functions ask the machines, not Muster.

# Prints the running machines that have an address, such as "n2". Prints an empty line if none has it.
holders() { # ADDRESS
  local previous current
  current=$(read_holders "$1")
  # The machines are read in turn, so a single pass can find a moving address on two that never had it together.
  until [ "$current" = "${previous-unread}" ]; do previous=$current current=$(read_holders "$1"); done
  echo "$current"
}
read_holders() { # ADDRESS
  local namespace found=()
  for namespace in /run/netns/muster-lab-[ns][1-9]; do
    [ -z "$(ip -n "${namespace##*/}" -oneline address show to "$1" 2>/dev/null)" ] || found+=("${namespace##*-}")
  done
  echo "${found[*]}"
}
holder_count() { holders "$1" | wc -w; } # ADDRESS

# Checks that a new connection to an address reaches a ready API server.
is_ready_at() { # ADDRESS
  local host=$1
  [[ $host != *:* ]] || host="[$host]"
  in_lab curl -gskf --connect-timeout 0.5 -m 3 -o /dev/null "https://$host:6443/readyz"
}
# Waits up to 2 minutes for `is_ready_at`, and prints the seconds since SINCE, a value of $EPOCHREALTIME.
seconds_until_ready() { # ADDRESS SINCE
  local deadline=$((SECONDS + 120))
  until is_ready_at "$1" || [ $SECONDS -ge $deadline ]; do sleep 0.1; done
  awk -v since="$2" -v now="$EPOCHREALTIME" 'BEGIN { printf "%.1f\n", now - since }'
}

# Appends the holders of an address to a file whenever they change, until the test ends. "none" stands for no holder.
record_holders() { # ADDRESS FILE
  (
    last=''
    while sleep 0.2; do
      now=$(holders "$1")
      [ "${now:-none}" = "$last" ] || echo "${now:-none}" >>"$2"
      last=${now:-none}
    done
  ) 8>&- &
  BACKGROUND+=($!)
}
