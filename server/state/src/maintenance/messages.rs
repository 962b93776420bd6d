//! Messages about maintenance.

use crate::message::messages;

messages! {
    stage_check() = "checking the versions of the etcd members";
    stage_fetch() = "downloading binaries and images";
    stage_snapshot() = "all machines have the images, and the first have the binaries";
    rollback_needs_earlier_snapshot() =
        "a control plane already runs this version, so a rollback needs an earlier etcd snapshot";
    rollback_point(number) = "etcd snapshot {number} is the rollback point";
    no_snapshot_taken() = "no snapshot was taken";
    etcd_upgraded_first(etcd_step_tag) = "; etcd is upgraded to {etcd_step_tag} first";
    trial_start_passed() = "the new API server passed its trial start";
    trial_start_inconclusive() = "the rollout continues without a trial start";
    stage_control_planes() = "upgrading the control planes, one at a time";
    stage_settings() = "all API servers are upgraded; restoring settings that kubeadm reverted";
    stage_kubelets() = "draining the machines and upgrading their kubelets";
    upgrade_completed(from, to, seconds) = "the upgrade from {from} to {to} completed in {seconds} s";
    upgrade_completed_with_skips(done, skipped) = "{done}; skipped machines: {skipped}";
    node_left_behind() = "the rollout continues without this node, because its pool's maxFailed allows the failure";
    planned_move_preconditions() = "the preconditions of a planned move";
    reboot_required() = ", which the machine reports as required";
    drain_started(purpose, required) = "cordoning and draining the node: {purpose}{required}";
    upgrade_to(version) = "upgrade to {version}";
    maintenance_requested(action) = "a user requested to {action}";
    node_has_no_cluster() = "it does not belong to a cluster";
    cluster_not_upgrading() = "its cluster has no running rollout";
    cannot_skip_control_plane() =
        "a control plane cannot be skipped: repair it, or remove it with `muster node remove`";
    maintenance_job_running() = "its job is running and cannot be interrupted";
    node_being_upgraded() = "it is being upgraded: use `muster node skip` to exclude a worker";
    other_request_queued(purpose) = "its {purpose} has not begun yet: wait for it, or cancel it with `muster operation cancel`";
    node_not_joined() = "it has not joined";
    agent_too_old_to_reboot() = "its agent is too old: install a newer one";
    diskless_control_plane() = "it is a diskless control plane and would lose its etcd member";
    last_job_failed() = "its last job or drain failed: run `muster node retry` first";
    immediately() = ", immediately";
    node_action(action, nodes, more, options, now) = "{action} {nodes}{more}{options}{now}";
    with_drain_options(options) = " with {options}";
    drain_option(name, value) = "{name}={value}";
    no_failed_maintenance() = "it has no failed update, reboot or drain";
    locked_node_not_retried() = "it is locked: run `muster node unlock` first";
    drain_timed_out(timeout, pod) =
        "the drain did not finish within {timeout} (--drain-timeout allows more time, and --skip-drain evicts \
         nothing): {pod}";
    health_gate(why) = "waiting for the health gates, which `muster node uncordon` skips: {why}";
    health_gate_delay(delay) = "the pool's healthGate.delay of {delay} has not passed yet";
    object_gate_closed(pool, why) = "pool {pool} waits for its health gate: {why}";
    gated_node_in_maintenance(node) = "the maintenance of {node} must end first";
    objects_settling(settle) = "its objects are healthy, and must stay so for {settle}";
    objects_not_read() = "its objects have not been read yet";
    probe_unavailable(why) = "the probe gate cannot run, so the update is not tested with a new Pod: {why}";
    sandbox_image_unknown() = "the container runtime's sandbox image is unknown";
    control_plane_restarting(node, kind) = "control plane {node} is running {kind}";
    control_plane_restarts_next() = "a control plane must be restarted first";
    leases_not_renewed(leases) =
        "these Leases in kube-system have not been renewed since a control plane restarted: {leases}";
    leases_unreadable(why) = "the Leases of the controller manager and the scheduler cannot be read: {why}";
    drain_failed(why) = "the drain will be retried: {why}";
    inspection_failed(why) = "checking the cluster failed: {why}";
    key_check_failed(why) = "the check of the encryption keys will be retried: {why}";
    key_check_expired(job) = "{job} did not remove the encryption keys, because their check had expired";
    key_change_refused(why) = "its encryption keys were not changed: {why}";
    drained_again_after_restore() = "cordoning and draining the node again, because its cluster was restored";
    restored_cordon_removed() = "removing the cordon that the restored snapshot contains";
    cordoned_since_backup() = "the node was cordoned after the backup, and stays cordoned";
    uncordoned_since_backup() = "the node was uncordoned after the backup";
    reboot_needs_quorum() =
        "the node cannot be drained now, and etcd is not known to have quorum without this node's running member: to reboot it \
         regardless, add --allow-quorum-loss";
    rebooting_without_drain() = "rebooting the node without a drain, because the API is down or serves other data";
    maintenance_paused() = "maintenance is paused: no further machine is upgraded, rebooted or drained";
    maintenance_resumed() = "maintenance was resumed";
    rollout_cancelled(target) = "the rollout of {target} was cancelled; each machine keeps its current version and configuration";
    rollout_replaced(target) = "the rollout of {target} was replaced by a new one";
    rollout_options_changed() = "the options of the running rollout were changed";
    rollout_in_progress(target) = "the rollout of {target} is in progress: wait for it, or stop it with `muster operation cancel ID`";
    overwriting_drift() = ", discarding local changes";
    upgrade_started(from, to) = "upgrading Kubernetes from {from} to {to}";
    invalid_release_count(max) = "must list at most {max} versions";
    cancelled_upgrade_still_running(node) =
        "{node} is still running a job of a removal or a cancelled rollout: try again when it has finished";
    release_file(name, sha256) = "{name} {sha256}";
    release(version, files) = "{version} ({files})";
    maintenance_unfinished(purpose) = "its {purpose} has not finished";
    not_joined_yet() = "it has not joined yet";
    maintenance_job_failed(kind, message) = "{kind} failed: {message}";
    maintenance_job_done(id, kind, elapsed_ms) = "{id} ({kind}) is done after {elapsed_ms} ms";
    maintenance_retried() = "retrying the failed job or drain; nothing is reset";
    pods_to_evict(pods) = "{pods} of its Pods still to be evicted";
    cordon_started() = "cordoning the node";
    node_cordoned() = "the node is cordoned, and keeps its Pods";
    node_drained() = "the node is drained and stays cordoned";
    cordoned_by_other() = "it stays cordoned because someone else cordoned it";
    node_uncordoned() = "it is uncordoned";
    maintenance_finished(purpose, seconds, cordon) = "its {purpose} finished after {seconds} s: {cordon}";
    records_may_be_outdated() = "Muster's records of this cluster may be out of date";
    booted_old_version(runs, version) = "it rebooted with kubelet {runs}: boot it from an image with {version}";
    pause_cluster_may_exist() = "the cluster may already exist, although Muster has no record of its kubeadm init";
    pause_rolled_back() = "the servers' data was rolled back, so work recorded as pending may already be done";
    pause_restored() = "Muster's records were restored from a backup and may be out of date";
    pause_clock_mismatch() = "the clocks of the servers and of the control planes differ by more than 5 minutes";
    pause_clock_moved_backwards() = "the servers' clock went back, so it was wrong before or is wrong now";
    init_paused() = "kubeadm init is not run during the pause";
    disruptions_paused() = "no reboot, certificate renewal, upgrade or drift correction starts";
    pause_ended(reason) = "the pause for {reason} has ended: its cause is gone";
    node_reports_membership(node) =
        "{node} reports that it is a member of a cluster. If that is a different cluster, remove the node";
    unknown_former_node(id) =
        "the pending machine {id} was enrolled before, but Muster has no record of that. If the machine does not \
         belong to this cluster, approve it for another one or deny it";
    advice_to_adopt() =
        "If this cluster is running, approve one of its control planes and run `muster node adopt NAME`";
    cluster_may_exist(problem, fix) = "may already exist: {problem}. {fix}";
    control_plane_adopted() = "a running control plane was adopted";
    automatic_patch(nodes) = "starting an automatic patch; machines: {nodes}";
    diskless_not_patched() = "it runs from memory: update its OS image, and reboot it";
    other_patch_pending(id) = "{id} is already patching it: wait for that, or run `muster operation cancel {id}`";
    patch_packages_invalid() = "its list of packages is invalid or too long";
    nothing_to_patch() = "has nothing to install";
    target_patched(reboot, summary) = "patched{reboot}: {summary}";
    and_rebooted() = " and rebooted";
    kernel_fell_back(kernel, running) =
        "the new kernel {kernel} did not boot, and the machine runs {running}: its console shows why";
    uncordoned() = "uncordoned";
    skipped() = "skipped";
    cancelled() = "cancelled";
    packages() = "packages";
    maintenance_pause() = "maintenance pause";
    maintenance_resumption() = "maintenance resumption";
    invalid_release(version) = "release {version:?} is not valid";
}
