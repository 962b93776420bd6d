//! Messages about jobs.

use muster_cluster::JobKind;

use crate::message::Message;

use crate::message::messages;

messages! {
    job_not_cancellable() = "was started by Muster and cannot be cancelled";
    job_already_ended() = "has already ended";
    job_running(id, minutes) = "{id} is running and cannot be interrupted; its timeout is {minutes} min";
    job_cancelled(id, kind) = "{id} ({kind}) was cancelled";
    cancelled_by_user() = "cancelled by a user";
    job_kind_reserved(kind) = "{kind} can only be started by Muster";
    job_needs_joined_node() = "only a joined node can run jobs";
    kind_identical_job() = "an identical job";
    open_jobs_per_node() = "open jobs per node";
    invalid_job_dependency() = "must be a user-requested job of this node that is waiting, running or has succeeded";
    job_requested(id, kind) = "{id} ({kind}) was requested";
    job_on_control_plane() = "a job on a control plane";
    job_of_kind(kind) = "a job of kind {kind}";
    agent_lacks_job_kind(kind) = "its agent does not support jobs of kind {kind}: install a newer agent";
    job_kind_unsupported() = "the current agent does not support this kind of job";
    step_not_open(id) = "step {id} is neither running nor allowed to start now";
    report_needs_ready_node() = "must be Ready for the job to be reported as successful";
    job_failed(id, kind, message) = "{id} ({kind}) failed: {message}";
    job_completed(id, kind, elapsed_ms) = "{id} ({kind}) completed in {elapsed_ms} ms";
    disconnected_too_long() = "the machine was disconnected for an hour";
    waiting_jobs_cancelled(why) = "jobs that had not started were cancelled: {why}";
    not_a_control_plane() = "it is not a control plane";
    disconnected_during_job(id, kind) = "it disconnected during {id} ({kind})";
    upgrade_renews_certificates() = "the control planes are being upgraded, which also renews their certificates";
    etcd_member_unhealthy() = "its etcd member is unreachable or not a voter";
    locked_or_unverified() = "it is locked, or must be approved again";
    agent_not_connected() = "its agent is not connected";
    agent_too_old() = "its agent is too old";
    agent_disconnected() = "its agent is disconnected";
    kubelet_not_running() = "its kubelet is not running";
    its_certificates_have_expired() = "its certificates have expired";
    static_pod_not_running(pod) = "its {pod} is not running";
    job_dependency_failed(id) = "it depends on {id}, which did not succeed";
    invalid_job_argument(kind, argument) = "{}", argument_error(kind, argument).unwrap_or_default();
    done() = "done";
}

/// Returns the validation error for a job's argument, or `None` if the argument is valid or the job
/// kind cannot be requested by a user.
fn argument_error(kind: &Message, argument: &Message) -> Option<String> {
    kind.to_string().parse::<JobKind>().ok()?.submission_rules()?.check(&argument.to_string()).err()
}
