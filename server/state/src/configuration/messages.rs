//! Messages about the rollout of a cluster's configuration.

use crate::message::messages;

messages! {
    generation(number) = "configuration generation {number}";
    cluster_file_settings() = "the settings of its cluster file";
    configuration_rollout_started(number) = "rolling out configuration generation {number}";
    rollout_deferred(number) =
        "configuration generation {number} is stored without a rollout, because the API is unavailable or the cluster is \
         being restored";
    configuration_rollout_completed(number, seconds) = "configuration generation {number} was rolled out in {seconds} s";
    stage_check_configuration() = "determining the nodes that the change affects";
    stage_hosts() = "applying the host settings, first to one node of each pool";
    stage_prepare_configuration() = "checking the change on the affected nodes";
    stage_configuration_checked() = "all affected nodes can apply the change";
    stage_configure_control_planes() = "updating the affected control planes, one at a time";
    stage_control_planes_configured() = "all control planes have the configuration";
    stage_configure_kubelets() = "draining the affected nodes and updating their kubelets";
    stage_switch_endpoint(endpoint) = "switching the nodes' kubeconfigs to {endpoint}";
    waiting_for_endpoint(endpoint) = "the node joins when the rollout of the endpoint {endpoint} is complete";
    no_control_plane_endpoint() =
        "the cluster has no controlPlaneEndpoint, which kubeadm needs to add a control plane: adopt its nodes, then \
         apply a cluster file with a new spec.kubernetes.endpoint or virtualIP";
    endpoint_without_generation() = "can change only together with a configuration generation that has the new endpoint";
    stage_publish() = "updating kubeadm's ConfigMaps and kube-proxy";
    publication_failed(why) = "kubeadm's ConfigMaps were not updated: {why}";
    generations_out_of_order() = "the configuration generations must be numbered consecutively, after the stored ones";
    too_many_unfinished_generations(max) =
        "{max} configuration generations were started but not completed: apply the last working cluster file and wait for its rollout";
    records_older_than_cluster(node) =
        "the backup is older than the cluster, because {node} runs a later configuration: apply the current cluster file";
    encryption_keys_unknown(node) = "the encryption keys of control plane {node} are unknown: approve it again, or remove it";
    encryption_keys_differ(node) =
        "the node would get other encryption keys than control plane {node} has: apply the cluster file, and wait for its rollout";
    kubeadms_layout() = "kubeadm's layout";
    conversion_started() = "converting the cluster to kubeadm's layout";
    stage_convert_etcd() = "replacing each etcd service with a static Pod, one member at a time";
    stage_convert_control_planes() = "giving the control planes kubeadm's paths, one at a time";
    stage_convert_kubelets() = "giving the nodes kubeadm's PKI directory and kubelet unit, first one node of each pool";
    cluster_converted(cluster) =
        "cluster {cluster} has kubeadm's layout: replace your cluster file with `muster cluster export {cluster}`";
    conversion_unfinished(cluster) = "the cluster is partly converted: finish that with `muster cluster convert {cluster}`";
    conversion_needs_applied_file() =
        "only a running cluster whose file is rolled out can be converted: apply the cluster file, and wait for its rollout";
    conversion_needs_etcd_ca() = "Muster needs the key of etcd's CA: add --etcd-ca with a copy of /etc/ssl/etcd/ssl";
    snapshot_precedes_conversion(number) =
        "snapshot {number} is from before the cluster's conversion, so its kubeadm-config describes a layout that no node \
         has: choose a later one, or export this one and restore it with etcd's own tools";
    secret_file_hash_key(cluster) = "the key that hashes the managed files of cluster {cluster}";
    secret_managed_files(number, cluster) = "the managed files of generation {number} of cluster {cluster}";
}
