#!/bin/bash
# control-plane-stop.sh NAME: stops the processes of `control-plane.sh NAME`, and keeps their files.
set -euo pipefail
PIDS=${K8S_RUN:-${K8S_LAB:?is a directory that prepare.sh has built}/run}/$1/pids
for file in "$PIDS"/kube-controller-manager "$PIDS"/kube-apiserver "$PIDS"/etcd; do
  [ -e "$file" ] || continue
  pid=$(cat "$file")
  # The PID may have been reused.
  if grep -qzF "${file##*/}" "/proc/$pid/cmdline" 2>/dev/null; then
    kill "$pid"
    for _ in {1..100}; do [ -e "/proc/$pid" ] || break; sleep 0.1; done
    [ ! -e "/proc/$pid" ] || kill -KILL "$pid"
  fi
  rm "$file"
done
