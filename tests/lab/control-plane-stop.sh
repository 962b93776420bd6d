#!/bin/bash
# control-plane-stop.sh NAME: stops the processes of `control-plane.sh NAME`, and keeps their files.
set -euo pipefail
# shellcheck source=tests/common.sh
. "$(dirname "$0")/../common.sh"
PIDS=${K8S_RUN:-${K8S_LAB:?is a directory that prepare.sh has built}/run}/$1/pids
for file in "$PIDS"/kube-controller-manager "$PIDS"/kube-apiserver "$PIDS"/etcd; do
  [ -e "$file" ] || continue
  pid=$(cat "$file")
  # The PID may have been reused.
  if grep -qzF "${file##*/}" "/proc/$pid/cmdline" 2>/dev/null; then
    kill "$pid"
    RETRY_INTERVAL=0.1 retry 10 test ! -e "/proc/$pid" 2>/dev/null || kill -KILL "$pid"
  fi
  rm "$file"
done
