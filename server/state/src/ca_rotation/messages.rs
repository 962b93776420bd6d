//! Messages about the rotation of a cluster's CAs.

use crate::message::messages;

messages! {
    rotation_up_to(pass) = "the CA rotation's {pass} pass";
    rotation_pass_started(pass, keys) = "the {pass} pass has begun for these keys: {keys}";
    rotation_request(action, cluster, until) = "{action} the CA rotation of cluster {cluster}, up to its {until} pass";
    rotation_pass_of(pass, cluster) = "the end of the {pass} pass of the CA rotation of cluster {cluster}";
    rotation_stage_control_planes() = "updating the control planes' keys and certificates, one at a time";
    rotation_stage_kubelets() = "updating and restarting the kubelets";
    rotation_stage_publish() = "updating the cluster's objects, and verifying the keys on new connections";
    rotation_unfinished(cluster) = "a CA rotation is unfinished: complete it with `muster cluster rotate-ca {cluster}`";
    rotation_changed() = "the cluster's keys have changed since the plan: run the command again";
    rotation_not_begun() = "no CA rotation is in progress";
    rotation_is_final() = "the old keys are already being distrusted: complete the rotation, and then start another";
    rotation_needs_keys() = "name at least one key to rotate";
    rotation_omits_key(key) = "the unfinished rotation includes the {key} key: include it too";
    rotation_lacks_key(key, file) = "the {key} key cannot be rotated, because Muster does not have {file}";
    rotation_of_external_etcd() = "the etcd key cannot be rotated, because etcd is external";
    rotation_ends_credentials() =
        "the service-account key cannot be rotated, because Muster authenticates with a token and does not have ca.key";
    rotation_needs_control_plane(cluster) =
        "no control plane has an agent: adopt them with `muster node adopt`, or run `muster cluster restore {cluster}` if \
         they are lost";
    rotation_needs_node(node, why, cluster) =
        "control plane {node} cannot get the keys ({why}): repair or remove it, or lock it and use --compromised. If most \
         control planes are lost, run `muster cluster restore {cluster}`";
    rotation_needs_current_records() =
        "Muster's records may lack a lock or a removal: check them, then run `muster cluster resume`";
    claimant(node) = "{node}";
    pending_claimant(node) = "{node} (pending approval)";
    command_arguments(first, next) = "{first} {next}";
    later_keys_claimed(nodes) = "these nodes claim the keys of a later CA rotation, so Muster's keys are stale: {nodes}";
    later_generation_claimed(nodes) =
        "these nodes claim a later configuration than Muster has: {nodes}. Apply the current cluster file after the restore";
    keys_not_reported(nodes) =
        "Muster cannot tell whether its keys are stale, because these workers have not reported since its records were \
         restored: {nodes}. If the CAs were rotated after the backup, wait for their agents";
    keys_older_than_cluster(claimed, advice, lock) = "{claimed}. Fix: restore a newer backup of the fleet, or {advice}. {lock}";
    advice_to_lock(nodes) = "If a claim is false, withdraw it with `muster node lock {nodes}`";
    advice_to_resume_first(cluster) = "`muster cluster resume {cluster}` and then ";
    advice_to_replace_keys(resume, cluster) = "replace all keys with {resume}`muster cluster rotate-ca {cluster} --compromised`";
    advice_after_restore(advice) = "wait for the cluster's restore. If the claims remain, {advice}";
    advice_without_control_planes(cluster) =
        "reconnect and approve the control planes. If they are lost, run `muster cluster restore {cluster}`, which replaces \
         all keys";
    secret_restore_key(key, cluster) = "the {key} key for the restore of cluster {cluster}";
    secret_standby_key(key, cluster) = "the standby {key} key of cluster {cluster}";
}
