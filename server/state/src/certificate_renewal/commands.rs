//! State machine commands for certificate renewal.

pub(crate) mod operation;

use muster_model::JobArgument;
use serde::{Deserialize, Serialize};

use super::kubelet::KIND;
use crate::{
    ClusterId, JobId, NodeId, Reason, Refusal, State,
    conflict::NewWork,
    disruption::Override,
    limits,
    message::msg,
    operation::Kind,
    record::{Job, JobInput, JobKind, JobState, Renewal},
    state::Context,
};

/// Requests certificate renewal on all joined control-plane nodes of a cluster, and resets any
/// backoff. The controller then runs the renewals one at a time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewCertificates {
    /// The cluster.
    pub cluster: ClusterId,
    /// Whether to allow certificate renewals for the next hour even if other control-plane nodes
    /// are down or joining. A renewal in progress on a disconnected node is cancelled, and runs
    /// again when that node reconnects.
    pub force: bool,
}

impl RenewCertificates {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if let Some(why) = NewWork::Renewal.refusal(state.cluster(&self.cluster)?, None) {
            return Err(Refusal::invalid("cluster", why));
        }
        let joined = state.control_planes(&self.cluster).filter(|node| node.has_joined());
        let joined: Vec<NodeId> = joined.map(|node| node.id.clone()).collect();
        if joined.is_empty() {
            let problem = msg::no_control_plane_to_renew();
            return Err(Refusal::invalid("cluster", problem));
        }
        let forced_until_ms = if self.force { context.now_ms.saturating_add(limits::JOB_START_TIMEOUT_MS) } else { 0 };
        for id in &joined {
            if let Some(renewal) = state.renewal_mut(id) {
                *renewal = Renewal { requested: true, requested_ms: context.now_ms, forced_until_ms };
            }
            if let Some(node) = state.nodes.get_mut(id).filter(|node| self.force && node.attached.is_none()) {
                let why = msg::disconnected_during_forced_renewal();
                node.withdraw_jobs(|job| job.kind == JobKind::RenewCertificates, why, context.now_ms);
                state.refresh_node(id);
            }
        }
        state.request_operation(Kind::CertificateRenewal, &self.cluster, joined.into_iter().collect());
        let how = self.force.then(msg::even_while_down);
        let text = msg::renewal_requested(&how);
        state.event(false, Reason::JobSubmitted, text, Some(self.cluster.clone()), None);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

impl State {
    /// Gives a control plane the job that renews its certificates, and returns the job number. `extra`
    /// adds to the renewal's own overrides.
    pub(crate) fn start_renewal(&mut self, id: &NodeId, extra: &[Override]) -> Result<u64, Refusal> {
        let (node, kind) = (self.node(id)?, JobKind::RenewCertificates);
        let overrides = [&self.renewal_overrides(node, self.now_ms), extra].concat();
        if let Some(blocker) = self.renewal_blocker_with(node, &overrides, self.now_ms) {
            return Err(blocker.refusal(node));
        }
        let (permit, failures) =
            (self.permit(id, kind, &overrides)?, self.failed_renewal(node).map_or(0, |it| it.failures));
        self.renewal_mut(id);
        let number = self.add_job(permit, |job| Job { input: JobInput::Order(JobArgument::None), failures, ..job });
        self.node_event(false, Reason::JobSubmitted, msg::job_requested(&JobId::numbered(number), &kind), id);
        self.refresh_if_exclusive(kind, id);
        Ok(number)
    }

    /// Returns the node's renewal record, creating it if necessary. Also drops the records of
    /// removed nodes.
    pub(crate) fn renewal_mut(&mut self, id: &NodeId) -> Option<&mut Renewal> {
        let cluster = self.clusters.get_mut(&self.nodes.get(id)?.placement()?.cluster)?;
        cluster.renewals.retain(|id, _| self.nodes.contains_key(id));
        Some(cluster.renewals.entry(id.clone()).or_default())
    }

    /// Records the result of a certificate renewal job. The agent must already have reported the
    /// expiry dates of the new certificates.
    pub(crate) fn record_renewal_result(&mut self, job: &Job) {
        let Some(node) = self.nodes.get(&job.node) else { return };
        let Some(cluster) = node.placement().map(|place| place.cluster.clone()) else { return };
        if job.state == JobState::Done {
            if !node.has_due_certificates(self.wall_ms(self.now_ms)) {
                self.clusters.get_mut(&cluster).and_then(|cluster| cluster.renewals.remove(&job.node));
                return;
            }
            self.node_event(true, Reason::JobFailed, msg::renewed_certificates_already_due(), &job.node);
        }
        self.renewal_mut(&job.node).into_iter().for_each(|renewal| renewal.requested = false);
    }

    /// Authorises the one certificate of the node's open repair or rotation job, if it has one. Returns
    /// whether it has.
    pub(crate) fn authorise_kubelet_repair(&mut self, id: &NodeId) -> Result<bool, Refusal> {
        let node = self.node(id)?;
        let certifies = |job: &&Job| matches!(job.kind, KIND | JobKind::UpdateKubeletPki);
        let Some(job) = node.open_jobs().filter(certifies).min_by_key(|job| job.is_certified) else { return Ok(false) };
        if let Some(problem) = self.why_kubelet_is_not_repaired(node) {
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        } else if job.is_certified {
            return Err(Refusal::full(msg::kubelet_certificates_per_repair(), 1));
        }
        let job = job.id.clone();
        self.nodes.get_mut(id).and_then(|node| node.job_mut(&job)).into_iter().for_each(|job| job.is_certified = true);
        self.changes.push(crate::Change::Node(id.clone()));
        Ok(true)
    }
}
