//! Messages about CAs and certificate renewal.

use crate::message::messages;

messages! {
    kubelet_repair_needs_ca_key() = "Muster lacks the CA's key, so it cannot issue a new one (docs/clusters/certificates.md)";
    kubelet_repair_needs_member() = "a node that is joining or leaving gets no new one";
    kubelet_repair_paused() = "Muster issues a new one when the cluster is no longer paused";
    kubelet_repair_failed(why) = "the last attempt to replace it failed: {why}";
    kubelet_certificates_per_repair() = "kubelet certificates per repair";
    clock_ahead() = "its clock is ahead, so other nodes would reject its new certificates";
    renewed_certificates_already_due() =
        "the new certificates are already due for renewal: the node's clock may be behind";
    ca_ca_rotation_finished(count) =
        "certificates of the previous CAs are no longer accepted; {count} machines still had such a certificate";
    cannot_issue_api_certificate() =
        "is not running, or Muster does not have its CA key, so Muster cannot issue a certificate for it";
    kind_user_with_key() = "user with this key and role";
    api_certificate(cluster, role, seconds, key) =
        "a certificate for the API of cluster {cluster} ({role}, {seconds} s) for key {key}";
    cas_already_distributed() = "its machines already have the CA certificates";
    ca_keys_mismatch() = "do not match the cluster's CA keys";
    cluster_cas_renewed(name) = "the CA certificates of cluster {name} were renewed with the same keys";
    no_control_plane_to_renew() =
        "has no control plane that was joined by Muster; on other control planes, run `kubeadm certs renew all`";
    disconnected_during_forced_renewal() = "the machine was disconnected when a user forced certificate renewal";
    even_while_down() = ", even while some are down";
    renewal_requested(how) = "a user requested certificate renewal on all control planes{how}";
    no_fleet() = "there is no fleet yet";
    ca_rotation_in_progress() = "a CA rotation is already in progress; run `muster fleet ca finish` first";
    cas_changed_concurrently() = "the fleet's CAs changed concurrently; try again";
    ca_rotation_started() = "the fleet has new CAs; machines, servers and users switch to them when they next connect";
}
