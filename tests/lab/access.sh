# shellcheck shell=bash
# Sourced after lab.sh by tests that form a cluster. Adds two checks: the first control plane has no network plugin until `addons:`
# installs one, and two users run kubectl with their own credentials. Call the functions in the order in which they are defined.
as_user() { # USER COMMAND...: runs it with that user's kubeconfig
  node exec s1 env HOME="$WORK/$1" MUSTER_CONFIG="$WORK/$1/config.toml" "${@:2}"
}
has() { grep -F -- "$1" >/dev/null && echo there || echo "no $1"; } # TEXT: checks that standard input contains it
node_page() { # NODE: prints its dashboard page
  local link site id
  node exec s1 systemd-run --quiet --unit dashboard --setenv HOME=/root -p "StandardOutput=file:$WORK/link.txt" muster dashboard
  retry 60 grep -F http:// "$WORK/link.txt"
  link=$(grep -om1 'http://[^ ]*' "$WORK/link.txt") id=$(muster get nodes "$1" -o name)
  site=${link%/*}
  node exec s1 curl -s -c "$WORK/cookies" -H "Origin: $site" -d "${link#*\?}" "$site/sign-in" >/dev/null
  node exec s1 curl -s -b "$WORK/cookies" "$site/machine/${id#*/}"
  node exec s1 systemctl stop dashboard
}

start_without_network_plugin() { # starts the agent of n1
  agent n1
  muster wait cluster/lab --for control-planes=1 --timeout 6m >"$WORK/wait.txt" 2>&1 & WAITING=$!
  retry 240 grep -F 'cni plugin not initialized' "$WORK/wait.txt"
  cat "$WORK/wait.txt"
  check "wait says that a network plugin is missing" "$(has 'no network plugin runs on it' <"$WORK/wait.txt")" there
  check "the dashboard shows the fix" "$(node_page n1 | has 'kubectl apply -f PLUGIN.yaml')" there
  check "the next command is named" "$(muster describe node n1 | grep ^Next:)" "Next: muster kubeconfig lab"
}

set_up_kubectl() {
  muster user add admin --role admin --to "$WORK/admin"
  as_user admin muster kubeconfig --ttl 15s
  check "an administrator's kubectl sees the Node" "$(as_user admin kubectl get node n1 --no-headers | awk '{print $2}')" NotReady
  python3 -c 'import json,sys; kept=json.load(sys.stdin); print(kept["certificate"], kept["key"], sep="")' \
    <"$(echo "$WORK"/admin/*.kubectl)" >"$WORK/first.pem"
  muster user add ann --role viewer --to "$WORK/ann"
  as_user ann muster kubeconfig --ttl 15s
  # `view` has no rules until the controller manager has aggregated them, some seconds after its start.
  retry 60 as_user ann kubectl auth can-i list pods -A
  check "a viewer can list Pods but not Secrets" \
    "$(for kind in pods secrets; do as_user ann kubectl auth can-i list $kind -A || true; done | xargs)" "yes no"
  check "revoking removes the role" "$(muster user revoke ann --yes | has 'has lost its role in cluster lab')" there
}

# Saves the result of the first try to apply the add-on as $WORK/outcome. Fails until then.
addon_outcome() { muster get clusters lab -o json | jq -er '.addons[0].phase | select(. != "Pending") | if . == "Failed" then . else "Applied" end' >"$WORK/outcome"; }
install_network_plugin() {
  sed "s|PAUSE_IMAGE|$(image pause)|" "$HERE/fixtures/manifest-features.yaml" >"$WORK/plugin.yaml"
  echo '  addons: [{ name: plugin, files: [network-plugin.yaml, plugin.yaml] }]' >>"$WORK/cluster.yaml"
  muster cluster apply -f "$WORK/cluster.yaml"
  RETRY_INTERVAL=0.1 retry 120 addon_outcome
  check "the add-on was applied at the first try" "$(<"$WORK/outcome")" Applied
  wait "$WAITING" || { muster describe cluster lab; kubectl -n plugin describe pods; false; }
  check "the Node is Ready once the add-on has brought a plugin" "$(has 'Next: muster kubeconfig lab' <"$WORK/wait.txt")" there
  check "describe says so" "$(muster describe cluster lab | has 'network-plugin.yaml, plugin.yaml, 10 objects')" there
  check "they were read as kubectl reads them" \
    "$(kubectl -n plugin get daemonset plugin -o jsonpath='{..secret.defaultMode}')" 256
}

first_certificate_status() { in_lab curl -sk --cert "$WORK/first.pem" -o /dev/null -w '%{http_code}' https://192.0.2.11:6443/api/v1/nodes; }
is_viewer_refused() { ! as_user ann kubectl get pods >"$WORK/ann.txt" 2>&1 && grep -q 'could not get' "$WORK/ann.txt"; }
check_kubectl_renewal() { # call after the first certificates have expired
  check_eventually 90 "the first certificate has ended" 401 first_certificate_status
  retry 60 is_viewer_refused || true
  check "kubectl still works" "$(as_user admin kubectl get node n1 -o name)" node/n1
  cat "$WORK/ann.txt"
  check "the revoked user's kubectl does not" "$(has 'it was revoked' <"$WORK/ann.txt")" there
  as_user admin kubectl delete clusterrolebinding muster:users:admin --wait=false
  check_eventually 60 "Muster restores a deleted binding" yes as_user admin kubectl auth can-i list secrets
}
