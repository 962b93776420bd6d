# shellcheck shell=bash
# access.sh: read after lab.sh by scripts that form a cluster anyway. It adds two things to their run: the first control plane has
# no network plugin until `manifests:` brings one, and two operators use kubectl from their desks. Call the functions in their order.
desk() { # OPERATOR COMMAND...: with that operator's own kubeconfig
  in_lab env HOME="$WORK/$1" KUBECONFIG='' PATH="$BIN:$K8S_LAB/bin:$PATH" "${@:2}"
}
has() { grep -F -- "$1" >/dev/null && echo there || echo "no $1"; } # TEXT: whether standard input has it
until_written() { # FILE TEXT
  for _ in $(seq 1200); do ! grep -qF -- "$2" "$1" || return 0; sleep 0.2; done
}
page_of() { # NODE: its page, as a browser gets it
  local link site id pid
  ( exec ip netns exec muster-lab env MUSTER_CONFIG="$WORK/operator/config.toml" "$BIN/muster" dashboard --web ) >"$WORK/link.txt" 2>&1 &
  pid=$!
  until_written "$WORK/link.txt" http://
  link=$(grep -om1 'http://[^ ]*' "$WORK/link.txt") id=$(muster get nodes "$1" -o name)
  site=${link%/*}
  in_lab curl -s -c "$WORK/cookies" -H "Origin: $site" -d "${link#*\?}" "$site/sign-in" >/dev/null
  in_lab curl -s -b "$WORK/cookies" "$site/machine/${id#*/}"
  kill "$pid"
}

start_without_network_plugin() { # starts the agent of n1
  node exec n1 rm /etc/cni/net.d/10-bridge.conflist
  agent n1
  muster wait cluster/lab --for control-planes=1 --timeout 6m >"$WORK/wait.txt" 2>&1 & WAITING=$!
  until_written "$WORK/wait.txt" 'cni plugin not initialized'
  cat "$WORK/wait.txt"
  holds "wait says that a network plugin is missing" "$(has 'no network plugin runs on it' <"$WORK/wait.txt")" there
  holds "the page says what helps" "$(page_of n1 | has 'kubectl apply -f PLUGIN.yaml')" there
  holds "the next command is named" "$(muster describe node n1 | grep ^Next:)" "Next: muster kubeconfig lab"
}

set_kubectl_up() {
  desk admin muster kubeconfig --ttl 15s
  holds "an administrator's kubectl sees the Node" "$(desk admin kubectl get node n1 --no-headers | awk '{print $2}')" NotReady
  python3 -c 'import json,sys; kept=json.load(sys.stdin); print(kept["certificate"], kept["key"], sep="")' \
    <"$(echo "$WORK"/operator/*.kubectl)" >"$WORK/first.pem"
  muster operator add ann --role look --to "$WORK/ann"
  desk ann muster kubeconfig --ttl 15s --config "$WORK/ann/config.toml"
  # `view` has no rules until the controller manager has gathered them, some seconds after its start.
  for _ in $(seq 120); do ! desk ann kubectl auth can-i list pods -A >/dev/null || break; sleep 0.5; done
  holds "who may look sees Pods and no Secret" \
    "$(for kind in pods secrets; do desk ann kubectl auth can-i list $kind -A || true; done | xargs)" "yes no"
  holds "revoking says how long kubectl works" "$(muster operator revoke ann --yes | has 'still works in cluster lab')" there
}

bring_network_plugin() {
  sed "s|PAUSE_IMAGE|$(grep /pause: "$K8S_LAB/images/names")|" "$HERE/plugin.yaml" >"$WORK/plugin.yaml"
  echo '  manifests: [plugin.yaml]' >>"$WORK/cluster.yaml"
  muster cluster apply -f "$WORK/cluster.yaml"
  wait "$WAITING" || { muster describe cluster lab; kubectl -n plugin describe pods; false; }
  holds "the Node is Ready once manifests have brought a plugin" "$(has 'Next: muster kubeconfig lab' <"$WORK/wait.txt")" there
  holds "they were applied at the first try" "$(muster job list | awk '/apply-manifests/' | grep -oE 'Done|Failed' | xargs)" Done
  holds "describe says so" "$(muster describe cluster lab | has 'plugin.yaml (5 objects): applied')" there
  holds "they were read as kubectl reads them" \
    "$(kubectl -n plugin get daemonset plugin -o jsonpath='{..secret.defaultMode}')" 256
}

kubectl_goes_on() { # once the first certificates have ended
  local answer
  for _ in $(seq 120); do
    answer=$(in_lab curl -sk --cert "$WORK/first.pem" -o /dev/null -w '%{http_code}' https://192.0.2.11:6443/api/v1/nodes)
    if [ "$answer" = 401 ] && ! desk ann kubectl get pods >"$WORK/ann.txt" 2>&1; then break; fi
    sleep 0.5
  done
  holds "the first certificate has ended" "$answer" 401
  holds "kubectl still works" "$(desk admin kubectl get node n1 -o name)" node/n1
  cat "$WORK/ann.txt"
  holds "that of the revoked operator does not" "$(has 'it was revoked' <"$WORK/ann.txt")" there
  desk admin kubectl delete clusterrolebinding muster:operators:admin --wait=false
  desk admin muster kubeconfig
  holds "a deleted binding locks out, and stays deleted" "$(desk admin kubectl auth can-i list secrets || true)" no
  desk admin muster kubeconfig --restore-bindings
  holds "an administrator has it made again" "$(desk admin kubectl auth can-i list secrets || true)" yes
}
