//! Messages about jobs.

use crate::message::messages;

messages! {
    cancelled_by_user() = "cancelled by a user";
    job_kind_reserved(kind) = "{kind} can only be started by Muster";
    job_needs_joined_node() = "only a joined node can run jobs";
    kind_identical_job() = "an identical job";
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
    done() = "done";
}
