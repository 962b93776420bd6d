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
    rotation_needs_reissue() = "the keys can be distrusted only after the reissue pass has completed";
    rotation_needs_keys() = "name at least one key to rotate";
    rotation_omits_key(key) = "the unfinished rotation includes the {key} key: include it too";
    rotation_lacks_key(key, file) = "the {key} key cannot be rotated, because Muster does not have {file}";
    rotation_of_external_etcd() = "the etcd key cannot be rotated, because etcd is external";
    rotation_ends_credentials() =
        "the service-account key cannot be rotated, because Muster authenticates with a token and does not have ca.key";
    rotation_needs_control_plane() = "no control plane has an agent: adopt them with `muster node adopt`";
    rotation_needs_node(node, why) =
        "control plane {node} cannot get the keys ({why}): repair or remove it, or lock it and use --compromised";
    rotation_needs_current_records() =
        "Muster's records may lack a lock or a removal: check them, then run `muster cluster resume`";
    keys_older_than_cluster(node) =
        "Muster's keys are stale, because {node} has those of a later CA rotation: restore a newer backup of the fleet, \
         or replace all keys with `muster cluster rotate-ca --compromised`";
    secret_standby_key(key, cluster) = "the standby {key} key of cluster {cluster}";
}
