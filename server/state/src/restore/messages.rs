//! Messages about restores from etcd snapshots.

use crate::message::messages;

messages! {
    restore_of_external_etcd(name) =
        "Muster cannot restore an external etcd: run `muster cluster snapshot export {name} FILE`, and restore its \
         etcd.db on each member with etcdutl. A healthy etcd on the control planes can be handed over to Muster with \
         `muster cluster convert {name}`";
    snapshot_has_other_endpoint(number, endpoint) =
        "snapshot {number} was taken while the cluster's endpoint was {endpoint}, which the nodes no longer use: \
         choose a snapshot from after the endpoint changed";
    not_powered_off(name, sign) = "control plane {name} is not powered off: {sign}";
    control_plane_is_powering_on(name) =
        "Muster has just asked the BMC of {name} to power on: run `muster node fence {name}`, or wait for its agent";
    implausible_revision(snapshot, revision) =
        "snapshot {snapshot} claims the implausible revision {revision}; choose an earlier snapshot";
    not_an_old_control_plane(name) = "{name} is not an unreachable control plane of this cluster";
    confirm_powered_off(names) =
        "Muster cannot stop the control planes {names}, which could keep serving old data: power them off, and confirm \
         that with --powered-off";
    confirmed_powered_off() = "it was confirmed to be powered off for a restore";
    cannot_restore_on(name) = "{name} is neither a control plane of this cluster nor a machine that awaits approval";
    no_restore_target() =
        "no control plane is connected: start the agent on an empty machine, and select that machine with --on";
    restore_target_lacks_endpoint(endpoint, owner, target) =
        "the endpoint {endpoint} is the address of {owner}, so workers could not reach {target}: restore on a machine \
         that has this address";
    restore_target_removed() = "the machine that was to receive the data was removed: restore again on another machine";
    restore_target_unable(name, why) = "{name} cannot receive the data: {why}. Fix that, or restore on another machine";
    restore_cannot_stop(name, why) =
        "cannot stop the old control plane {name}: {why}. Fix that, or power it off and repeat the restore with \
         --powered-off {name}";
    restore_mixes_simulated(name) =
        "cannot restore on {name}: a simulated snapshot requires a simulated machine, and a real snapshot a real machine";
    restore_waits_for_agent(name) = "waiting for the agent of {name} to connect";
    restore_preparing(name) = "{name} is verifying the snapshot";
    restore_stopping(names) = "stopping the old control planes: {names}";
    restore_starting(name) = "{name} is starting the restored control plane";
    restore_checking_cordons() = "cordoning the drained nodes again, and removing the snapshot's other cordons";
    restore_cordons_pending() = "some Nodes do not have the cordon that `muster get nodes` shows yet";
    restore_waits_for_api() = "waiting for Muster to connect to the restored API server";
    restore_deleting_node(name) = "deleting the stale Node {name}";
    restore_restarting_kubelet(name) = "restarting the kubelet of {name}, which joined after the snapshot";
    restore_checking_keys() = "checking that joining control planes get every encryption key that the data needs";
    restore_joining(nodes) = "control planes are joining: {nodes}";
    restore_node_not_joined(name, why) = "control plane {name} has not joined: {why}";
    restore_node_not_ready(name, why) = "control plane {name} is not Ready: {why}";
    restore_condition_false(condition, why) = "the condition {condition} is False: {why}";
    restore_kubelet_failed(name, why) = "the kubelet of {name} has not registered its Node again: {why}";
    restore_holds_joins(cluster) =
        "the restored control plane has manual changes or keys that a joining one would lack, so it could reject tokens, \
         fail to decrypt Secrets or exceed its etcd quota. Add the changes to the cluster file and apply it, or accept \
         the difference; then run `muster cluster resume {cluster}`";
    restore_with_stale_keys(claimed, lock) = "{claimed}. To keep the nodes' keys, restore a newer backup of the fleet first. {lock}";
    restore_needs_new_keys(cluster) =
        "a control plane has reported the keys of a later CA rotation, so the restore must replace all keys: run `muster \
         cluster restore {cluster}` again, and confirm its plan";
    restore_keys_incomplete(keys) = "must be exactly those that Muster can rotate: {keys}";
    restore_replaced_keys(keys) = "the restored cluster gets new keys, because Muster's were stale: {keys}";
    with_new_keys(restore) = "{restore}, with new keys";
    restore_without_snapshot() = "no new etcd snapshot could be taken";
    restore_started(number) = "a restore from etcd snapshot {number} has started";
    restore_stage_stop(number) = "etcd snapshot {number} is verified; the old control planes are being stopped";
    restore_stage_start() = "all old control planes are stopped or confirmed to be powered off; starting the restored one";
    restore_stage_rejoin(number) = "the API serves the data of etcd snapshot {number}";
    restore_completed(number) = "the restore from etcd snapshot {number} is complete";
    restore_completed_except(number, problem) = "etcd snapshot {number} is restored, but {problem}";
    restore_aborted(number, problem) = "the restore from etcd snapshot {number} was aborted: {problem}";
    restore_action_not_allowed() = "is outdated, or is not safe in the restore's current state";
    restore_not_cancellable() = "the restore is replacing the control planes, and can no longer be cancelled";
    cluster_is_restored() = "the cluster is being restored from an etcd snapshot";
    control_plane_stopped() = "the old control plane has stopped";
    apply_after_restore() =
        "a restore has returned the cluster to an earlier configuration: run `muster cluster apply` first";
    restore_from_snapshot(number, cluster) = "cluster {cluster} from etcd snapshot {number}";
}
