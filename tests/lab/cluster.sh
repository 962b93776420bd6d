# shellcheck shell=bash
# Sourced after lab.sh by tests that need a cluster that Muster did not create.

# Valid only for these machines, which end with the test.
KUBEADM_TOKEN=abcdef.0123456789abcdef CERTIFICATE_KEY=e6a2eb8581237ab72a4f494f30285ec12a9694d750b9785706a83bfcbbbd2204

run_kubeadm() { node exec "$1" kubeadm "${@:2}" >"$WORK/kubeadm-$1.log" 2>&1 || { tail -n 20 "$WORK/kubeadm-$1.log" >&2; return 1; }; } # NODE ARGUMENT…

# Creates a cluster with plain kubeadm on n1, which must be running. $ENDPOINT, $CERTIFICATES and $POD_SUBNET override the defaults.
kubeadm_init() {
  run_kubeadm n1 init --kubernetes-version "$KUBERNETES" --control-plane-endpoint "${ENDPOINT:-192.0.2.11}:6443" --pod-network-cidr "${POD_SUBNET:-10.244.0.0/16}" \
    --cert-dir "${CERTIFICATES:-/etc/kubernetes/pki}" --token $KUBEADM_TOKEN --certificate-key $CERTIFICATE_KEY --upload-certs
  kubectl apply -f - <"$WORK/network-plugin.yaml" >/dev/null
}
kubeadm_join() { # NODE [--control-plane]
  run_kubeadm "$1" join 192.0.2.11:6443 --token $KUBEADM_TOKEN --discovery-token-ca-cert-hash "$(grep -om1 'sha256:[0-9a-f]*' "$WORK/kubeadm-n1.log")" \
    ${2:+--control-plane --certificate-key $CERTIFICATE_KEY}
}
# Copies admin.conf and the PKI of n1 into WORK, for `muster cluster import`.
copy_credentials() { node exec n1 tar -C /etc/kubernetes -c admin.conf "$(basename "${CERTIFICATES:-pki}")" | tar -C "$WORK" -x; chmod -R go= "$WORK"; }

enrolled_id() { muster get nodes -o json | jq -er --arg host "$1" '.items[]? | select(.facts.hostname == $host) | .id'; } # NODE
enrol() { # NODE POOL
  local id
  new_token "$1" "$2"
  agent "$1"
  retry 60 enrolled_id "$1"
  id=$(enrolled_id "$1")
  if [ "$(muster get nodes "$id" -o json | jq -r '(.items[0] // .).phase')" = PendingApproval ]; then
    muster node approve "$id" --cluster lab --pool "$2" --name "$1" --yes
  fi
}
