//! Messages about joining a cluster.

use crate::message::messages;

messages! {
    adopt_needs_initialised_cluster() = "it cannot be adopted, because its cluster has never had a control plane";
    init_lock_held_by_other() =
        "another node holds the init lock: wait for its result, or run `muster node release-lock`";
    already_joining() = "it has already joined or is joining";
    agent_never_connected() = "its agent has not connected yet";
    adoption_started(attempt) = "attempt {attempt} started: adopting the running Node";
    lock_holder(kind) = "the holder of lock {kind}";
    init_already_succeeded() = "kubeadm init has already succeeded";
    lock_holder_connected(node) =
        "the agent of {node} is connected and may be running a job: wait for its report, power off the machine, or \
         remove the node";
    job_lock_force_released() = "a user released the control plane lock that the job held";
    lock_force_released(kind, holder, reason) = "lock {kind} was taken from {holder} by a user: {reason}";
    lock_not_grantable() = "the control plane lock cannot be granted: a running job holds it implicitly";
    lock(kind) = "lock {kind}";
    not_eligible_for_lock() = "it is not a control plane of that cluster, is locked, or has no verified identity";
    cluster_already_initialised() = "the cluster is already initialised";
    not_ready_for_init() = "it is not ready to run kubeadm init";
    not_waiting_for_etcd() = "it is not waiting to join etcd";
    waiting_for_join_slot() = "waiting for other workers to finish joining, so that the API server is not overloaded";
    attempt_started(attempt) = "attempt {attempt} started";
    node_not_approved() = "it has not been approved";
    not_ready_to_join() = "it is not ready to start a join attempt";
    name_has_ready_node() = "the cluster already has a Ready Node with its name";
    steps_do_not_match_role() = "the join steps do not match its role";
    cluster_gone() = "its cluster no longer exists";
    init_lock_not_held() = "it does not hold the init lock";
    init_with_bootstrap_token() = "the first control plane must not have a bootstrap token";
    bootstrap_token_not_in_cluster() = "its bootstrap token is not in the cluster";
    not_at_first_step() = "it can get a kubelet certificate only at the first step of its current join attempt";
    bootstrap_token_invalid() = "its bootstrap token has expired or was revoked";
    kubelet_must_submit_csr() =
        "in this join attempt, its kubelet must submit a CSR to the cluster to get a certificate";
    kind_ready_node() = "Ready Node";
    kubelet_certificates_per_attempt() = "kubelet certificates per join attempt";
    preflight_report() = "the preflight report";
    kind_preflight_report() = "preflight report of node";
    preflight_passed() = "preflight checks passed";
    see_preflight_findings() = "see the preflight findings";
    kubeadm_certs_refreshed() = "kubeadm-certs was refreshed";
    kubeadm_certs_uploaded() = "kubeadm-certs was uploaded";
    kubeadm_certs_deleted() = "kubeadm-certs was deleted";
    job_not_due() = "it cannot run that job now, so it may not fetch the job's secrets";
    step_secrets_released(job, attempt, key, caller) =
        "secrets of step {job} (attempt {attempt}) were released to key {key} by {caller}";
    certificate_key_in_use() = "a control plane is joining with the current certificate key";
    certificate_key_in_join_command() =
        "a join command with the current certificate key was issued and is valid until its token expires";
    join_window_ended() = "the time allowed for control plane joins has ended; the certificate key was replaced";
    step_failed(cause, step) = "{cause} in step {step}";
    csr_approved_but_join_failed(name, uid, digest) =
        "certificate request {name} (uid {uid}, {digest}) was approved, but the join failed: check that the \
         certificate is in /var/lib/kubelet/pki on the machine; if it is not, someone else holds a certificate for \
         this node";
    reset_before_init() = "the machine was reset before kubeadm init had succeeded";
    step_completed(step, elapsed_ms) = "step {step} completed in {elapsed_ms} ms";
    first_control_plane_up() = "the first control plane is up";
    external_etcd() = "the cluster uses external etcd";
    etcd_member_is_voter() = "its etcd member is a voter";
    etcd_lock_held() = "lock etcd-join is held until etcd shows no learner";
    retry_not_needed(message) = "it has not failed and needs no retry: {message}";
    retry_not_due() = "no automatic retry is due";
    after_backoff() = "after the backoff";
    on_user_request() = "at a user's request";
    retry_started(who) = "starting a new attempt {who}";
}
