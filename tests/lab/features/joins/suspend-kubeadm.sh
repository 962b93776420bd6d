#!/bin/bash
# Stands in for /usr/bin/kubeadm on a machine of the fault matrix. Runs the real one as the same process, and suspends it once, when it
# prints a line that matches /run/suspend/pattern. Watching the journal would be too slow: some steps take a few milliseconds.
[[ -s /run/suspend/pattern && $1 =~ ^(init|join|reset)$ ]] || exec /run/suspend/kubeadm "$@"
pattern=$(</run/suspend/pattern)
exec /run/suspend/kubeadm "$@" > >(
  renice -n -20 $BASHPID >/dev/null 2>&1
  while IFS= read -r line; do
    if [[ -s /run/suspend/pattern && $line =~ $pattern ]] && kill -STOP $$; then : >/run/suspend/pattern; fi
    printf '%s\n' "$line"
  done
)
