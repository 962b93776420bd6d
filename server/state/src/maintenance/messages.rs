//! Messages about maintenance.

use crate::message::messages;

messages! {
    stage_check() = "checking the versions of the etcd members";
    stage_fetch() = "downloading binaries and images on all machines";
    stage_snapshot() = "all machines have the binaries and images";
    rollback_needs_earlier_snapshot() =
        "a control plane already runs this version, so a rollback needs an earlier etcd snapshot";
    rollback_point(number) = "etcd snapshot {number} is the rollback point";
    no_snapshot_taken() = "no snapshot was taken";
    etcd_upgraded_first(etcd_step_tag) = "; etcd is upgraded to {etcd_step_tag} first";
    stage_control_planes() = "upgrading the control planes, one at a time";
    stage_settings() = "all API servers are upgraded; restoring settings that kubeadm reverted";
    stage_kubelets() = "draining the machines and upgrading their kubelets";
    upgrade_completed(from, to, seconds) = "the upgrade from {from} to {to} completed in {seconds} s";
    upgrade_completed_with_skips(done, skipped) = "{done}; skipped machines: {skipped}";
    reboot_required() = ", which the machine reports as required";
    drain_started(purpose, required) = "cordoning and draining the node: {purpose}{required}";
    upgrade_to(version) = "upgrade to {version}";
    maintenance_requested(action) = "a user requested to {action}";
    node_has_no_cluster() = "it does not belong to a cluster";
    cluster_not_upgrading() = "its cluster is not being upgraded";
    cannot_skip_control_plane() =
        "a control plane cannot be skipped: repair it, or remove it as described in \
         docs/clusters/replace-control-plane.md";
    maintenance_job_running() = "its job is running and cannot be interrupted";
    node_being_upgraded() = "it is being upgraded: use `muster node skip` to exclude a worker";
    node_not_joined() = "it has not joined";
    agent_too_old_to_reboot() = "its agent is too old: install a newer one";
    diskless_control_plane() = "it is a diskless control plane and would lose its etcd member";
    last_job_failed() = "its last job failed: run `muster node retry` first";
    immediately() = ", immediately";
    node_action(action, nodes, more, force, now) = "{action} {nodes}{more}{force}{now}";
    drain_failed(why) = "draining failed: {why}";
    survey_failed(why) = "checking the cluster failed: {why}";
    maintenance_paused() = "maintenance is paused: no further machine is upgraded, rebooted or drained";
    maintenance_resumed() = "maintenance was resumed";
    no_upgrade_to_cancel() = "is not being upgraded";
    upgrade_cancelled(version) = "the upgrade to {version} was cancelled; each machine keeps its current version";
    upgrade_started(from, to) = "upgrading Kubernetes from {from} to {to}";
    kind_upgrade() = "an upgrade to";
    invalid_release_count(max) = "must list 1 to {max} versions";
    cancelled_upgrade_still_running(node) = "{node} is still running a job of the cancelled upgrade";
    release_file(name, sha256) = "{name} {sha256}";
    release(version, files) = "{version} ({files})";
    maintenance_unfinished(purpose) = "its {purpose} has not finished";
    not_joined_yet() = "it has not joined yet";
    maintenance_job_failed(kind, message) = "{kind} failed: {message}";
    maintenance_job_done(id, kind, elapsed_ms) = "{id} ({kind}) is done after {elapsed_ms} ms";
    maintenance_retried() = "retrying the failed job; nothing is reset";
    pods_to_evict(pods) = "{pods} of its Pods still to be evicted";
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
    init_paused() = "kubeadm init is not run";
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
    uncordoned() = "uncordoned";
    skipped() = "skipped";
    cancelled() = "cancelled";
    packages() = "packages";
    maintenance_pause() = "maintenance pause";
    maintenance_resumption() = "maintenance resumption";
    upgrade_cancellation() = "upgrade cancellation";
    invalid_release(version) = "release {version:?} is not valid";
}
