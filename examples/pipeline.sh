#!/bin/sh
# Applies a cluster file, approves the machines that it names, and waits until the cluster is ready. Safe to repeat.
#
# Usage: pipeline.sh CLUSTER CLUSTER_FILE FINGERPRINTS
#
# FINGERPRINTS has a line `NAME sha256:HEX` for each machine, taken from its console. The machines must already be booted.
# New enrolment tokens are written to the directory `tokens` next to it. MUSTER_CONFIG must name the credentials of an administrator.
set -eu
cluster=$1 file=$2 fingerprints=$3

# Exit code 9 means that the fleet is available but needs attention, as when machines wait for approval.
muster status || [ $? -eq 9 ]

# Without --yes, a change that restarts components or evicts Pods fails the pipeline. Add it once such changes are reviewed, for example with --dry-run.
muster cluster apply -f "$file" --tokens-to "$(dirname "$fingerprints")/tokens"

muster node approve --cluster "$cluster" --matching --fingerprints "$fingerprints" --yes

# Returns when the nodes are Ready and the file is rolled out. Fails at once if the rollout stops.
muster wait "cluster/$cluster" --for ready --timeout 30m
