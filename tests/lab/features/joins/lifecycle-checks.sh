# shellcheck shell=bash
# Sourced by all-features.sh. Closes cluster-info, and lets only Muster approve CSRs.

configure() { edit_spec '.kubernetes += { csrApproval: "muster", clusterInfo: "closed" }'; }

verify() {
  check_eventually 30 "cluster-info is closed" 403 cluster_info
  check_eventually 30 "the cluster approves nothing by itself" 0 count autoapprove kubectl get clusterrolebindings
  check_eventually 30 "no join credential is left" 0 count 'bootstrap-token|kubeadm-certs' kubectl -n kube-system get secrets
}
