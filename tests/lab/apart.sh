#!/bin/bash
# apart.sh COMMAND…: runs a command in a separate lab, so that several labs can run at once. Requires root.
#
# All labs use the same machine names and addresses. A private /run and a distinct cgroup separate them.
set -euo pipefail
[ -z "${KEEP:-}" ] || { echo "error: machines of a separate lab cannot be reached after it ends; unset KEEP" >&2; exit 2; }
export LAB_NAME=muster-lab-$$
# shellcheck disable=SC2016 # for the inner shell
exec unshare --mount bash -c 'mount -t tmpfs -o mode=755 tmpfs /run && mkdir /run/lock && exec "$@"' apart "$@"
