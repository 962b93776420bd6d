#!/bin/bash
# rotate-ca-workloads.sh: rotates the keys of a cluster with one control plane and one worker, whose Pods mount the CA. Requires root.
#
# A Deployment that can start its new Pod first must stay available, and be restarted once although the server is killed meanwhile.
# The first plan must name the others. Every Pod must be replaced, and no rollout may be left unfinished.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/rotate-ca-helpers.sh
. "$HERE/rotate-ca-helpers.sh"
RESTARTED_AT=kubectl.kubernetes.io/restartedAt

# Prints a Deployment of one web server on n2. The jq filter changes it; `pod` is its Pod's spec.
deployment() { # NAME [JQ-FILTER]
  jq -n --arg name "$1" --arg image "$(tools_image)" 'def pod: .spec.template.spec;
    { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: $name, namespace: "default", labels: { test: "restart" } },
      spec: { selector: { matchLabels: { app: $name } }, template: { metadata: { labels: { app: $name, test: "restart" } }, spec: {
        nodeSelector: { "kubernetes.io/hostname": "n2" }, terminationGracePeriodSeconds: 1,
        containers: [{ name: "web", image: $image, command: ["sh", "-c", "hostname >/tmp/index.html; exec httpd -f -h /tmp"] }] } } } }
    | '"${2:-.}"
}
deploy() { deployment "$@" | kubectl create -f -; } # NAME [JQ-FILTER]
namespace_with_quota() { kubectl create namespace "$1"; kubectl -n "$1" create quota pods --hard "pods=$2"; } # NAME PODS
deployments() { kubectl get deployments -A -l test=restart -o json | jq -r "[.items[] | $1] | sort | join(\" \")"; } # JQ-FILTER
unfinished() {
  deployments 'select(.status.observedGeneration != .metadata.generation
    or ([.spec.replicas, (.status | .replicas, .updatedReplicas, .availableReplicas)] | unique | length > 1)).metadata.name' | sed 's/.*/[&]/'
}
restarted() { deployments "select(.spec.template.metadata.annotations[\"$RESTARTED_AT\"]).metadata.name"; }
generation() { kubectl get deployment "$1" -o 'jsonpath={.metadata.generation}'; } # NAME
is_restarted() { [ "$(generation "$1")" -gt 1 ]; }                                 # NAME
pods() { kubectl get pods -A -l test=restart -o name | sort; }
old_pods() { echo "[$(pods | comm -12 - "$WORK/pods" | xargs)]"; }
# Prints the Deployments in the line of the last captured output that has this text.
named_in() { grep -F -- "$1" "$WORK/output" | grep -oE 'Deployment [a-z/-]+' | cut -d/ -f2 | sort | xargs; } # TEXT
addon_phase() { cluster_field '.addons[] | select(.name == "managed").phase'; }

create_workloads() {
  deploy slow 'pod.containers[0] |= (.command[2] |= "sleep 20; " + .
    | .readinessProbe = { tcpSocket: { port: 80 }, periodSeconds: 1 } | .resources.requests.cpu = "100m")'
  kubectl expose deployment slow --port 80
  deployment managed >"$WORK/managed.yaml"
  edit_spec '.addons += [{ name: "managed", files: ["managed.yaml"] }]'
  apply_file --yes
  namespace_with_quota roomy 3
  deploy first '.metadata.namespace = "roomy"'
  deploy second '.metadata.namespace = "roomy"'

  deploy recreate '.spec.strategy.type = "Recreate"'
  deploy no-surge '.spec.strategy.rollingUpdate = { maxSurge: 0, maxUnavailable: 1 }'
  deploy unavailable '.spec.strategy.rollingUpdate.maxUnavailable = "100%"'
  deploy paused
  deploy owned ".metadata.ownerReferences = [$(kubectl create configmap owner -o json | jq -c '{ apiVersion, kind } + (.metadata | { name, uid })')]"
  deploy volume 'pod.volumes = [{ name: "data", persistentVolumeClaim: { claimName: "data" } }]'
  namespace_with_quota full 1
  deploy quota '.metadata.namespace = "full"'

  deploy port 'pod.containers[0].ports = [{ containerPort: 80, hostPort: 8080 }]'
  deploy spread '.spec.replicas = 2 | pod |= (del(.nodeSelector) | .tolerations = [{ key: "node-role.kubernetes.io/control-plane", operator: "Exists" }]
    | .affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution =
      [{ topologyKey: "kubernetes.io/hostname", labelSelector: { matchLabels: { app: "spread" } } }])'
  kubectl create poddisruptionbudget spread --selector app=spread --min-available 2
  # Its new Pod is not available before the test has reverted the restart.
  deploy reverted '.spec.minReadySeconds = 20'
  deploy refused
  kubectl create -f - <<END
{ apiVersion: v1, kind: PersistentVolume, metadata: { name: data }, spec: { accessModes: [ReadWriteOnce], capacity: { storage: 1Mi }, hostPath: { path: /tmp } } }
---
{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: data }, spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } } }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: refused }
spec:
  matchConstraints: { resourceRules: [{ apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [deployments], resourceNames: [refused] }] }
  validations: [{ expression: object.spec == oldObject.spec }]
---
{ apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: { name: refused }, spec: { policyName: refused, validationActions: [Deny] } }
END
  check_eventually 60 "the add-on is applied" Ready addon_phase
  check_eventually 180 "all Deployments are available" "[]" unfinished
  kubectl rollout pause deployment/paused
  pods >"$WORK/pods"
}

default_cluster 1 1
wait_until_healthy 180
section "workloads"
create_workloads
address=$(kubectl get service slow -o 'jsonpath={.spec.clusterIP}')
in_lab ip route replace "$address" via 192.0.2.12
# shellcheck disable=SC2016 # for the inner shell
background sh -c 'while sleep 0.5; do curl -sf -m 1 -o /dev/null "http://$0" && date +%s; done' "$address" >"$WORK/answers"
require 30 "the Service answers" test -s "$WORK/answers"

section "the first plan"
check_succeeds "there is a plan" rotate --dry-run
check "it names the Deployments that will be down" "$(named_in 'will be DOWN')" "no-surge owned paused quota recreate unavailable volume"
check "and the one that needs another Node" "$(named_in 'unless another Node')" port
check_succeeds "there is a plan without restarts" rotate --dry-run --no-restart-pods
check "it names no Deployment" "$(count 'Deployment' cat "$WORK/output")" 0

section "the rotation"
check_succeeds "the certificates are reissued" rotate --until reissue
refresh_observer
check_succeeds "the last pass is requested" rotate --no-wait
operation=$(muster get operations -o json | jq -r '[.items[].id] | max_by(.[3:] | tonumber)')
require 120 "a Deployment is restarted" is_restarted reverted
kubectl patch deployment reverted --type json -p '[{ "op": "remove", "path": "/spec/template/metadata/annotations" }]'
require 30 "the slow Deployment is restarted" is_restarted slow
kill_server
serve
waits_for_budget() { cluster_field '.maintenance.waits[]?' | grep 'default/spread.* may not be evicted'; }
require 180 "a budget holds the restart that has stalled" waits_for_budget
kubectl patch poddisruptionbudget spread -p '{ "spec": { "minAvailable": 1 } }'
check_succeeds "the rotation succeeds" muster operation wait "$operation" --timeout 8m

section "the result"
check_eventually 60 "no rollout is unfinished" "[]" unfinished
check_eventually 30 "every Pod was replaced" "[]" old_pods
gap=$({ cat "$WORK/answers"; date +%s; } | awk 'NR > 1 && $1 - last > most { most = $1 - last } { last = $1 } END { print most + 0 }')
check "the longest gap of the Service whose Pod starts in 20 s, $gap s, is below 10 s" "$((gap < 10))" 1
check "only Deployments that start the new Pod first were changed" "$(restarted)" "first managed port second slow spread"
check "each was restarted once" "$(deployments '.metadata | select(.annotations["deployment.kubernetes.io/revision"] == "2").name')" "$(restarted)"
check "the reverted restart was not repeated" "$(generation reverted)" 3
for resource in deployments replicasets; do
  check "the routine identity cannot patch $resource" "$(kubectl auth can-i patch "$resource" -A --as muster --as-group muster:controller || true)" no
done

check_succeeds "the cluster is healthy" wait_until_healthy 120
check_no_drift
deployment managed '.metadata.labels.changed = "yes"' >"$WORK/managed.yaml"
apply_file --yes
check_eventually 60 "the add-on is applied again" yes kubectl get deployment managed -o 'jsonpath={.metadata.labels.changed}'
check "that keeps its Pod template" "$(restarted)" "first managed port second slow spread"
verify_cluster 1 1
