//! Decides when the certificates of a control-plane node are renewed (see
//! docs/clusters/certificates.md). Callers pass the current time, because the state's time advances
//! only when commands are applied.

pub(crate) mod commands;
mod kubelet;
pub(crate) mod messages;
pub(crate) mod operation;

use muster_model::{
    JobArgument,
    certificates::{BACKDATED_MS, CertificateKind, CertificateValidity},
};

use crate::{
    Blocker, JobId, NodeId, PauseReason, Reason, Refusal, State,
    disruption::{Override, control_planes::why_unable},
    maintenance::tasks::TaskNeed,
    message::msg,
    record::{Job, JobInput, JobKind, JobState, Node, Renewal},
};

impl Node {
    /// Returns the node's certificates of the given kind, as last reported by its agent.
    pub fn certificates(&self, kind: CertificateKind) -> impl Iterator<Item = &CertificateValidity> {
        self.preflight.iter().flat_map(move |report| report.certificates_of(kind))
    }

    /// Returns the node's certificate of the given kind that expires first.
    pub fn first_to_expire(&self, kind: CertificateKind) -> Option<&CertificateValidity> {
        self.certificates(kind).min_by_key(|certificate| certificate.ends_ms)
    }

    /// Returns the earliest time at which any of the node's certificates of this kind is due for
    /// renewal, in Unix milliseconds.
    pub fn certificates_due_ms(&self, kind: CertificateKind) -> Option<u64> {
        self.certificates(kind).map(CertificateValidity::due_ms).min()
    }

    fn has_due_certificates(&self, now_ms: u64) -> bool {
        self.certificates_due_ms(CertificateKind::Renewable).is_some_and(|due_ms| due_ms <= now_ms)
    }
}

impl State {
    /// Returns the node's certificate renewal, if one was requested or started and has not
    /// succeeded yet.
    pub fn renewal(&self, node: &Node) -> Option<&Renewal> {
        self.clusters.get(&node.placement()?.cluster)?.renewals.get(&node.id)
    }

    /// Checks whether a control-plane node's certificates need to be renewed.
    pub fn needs_renewal(&self, node: &Node, now_ms: u64) -> bool {
        node.has_joined() && (self.renewal(node).is_some() || node.has_due_certificates(self.wall_ms(now_ms)))
    }

    /// Returns the overrides of the disruption policy for the renewal of this node's certificates.
    pub(crate) fn renewal_overrides(&self, node: &Node, now_ms: u64) -> Vec<Override> {
        let cluster = node.placement().and_then(|place| self.clusters.get(&place.cluster));
        // The pause holds if the clock may be why the certificates seem to have expired.
        let is_clock_suspect = cluster.is_some_and(|it| it.is_paused_for(PauseReason::ClockMismatch));
        let expired = if is_clock_suspect { Override::Repair } else { Override::Expired };
        let renewal = self.renewal(node);
        let all = [
            node.has_due_certificates(self.wall_ms(now_ms)).then_some(Override::Expiring),
            self.has_expired(node, now_ms).then_some(expired),
            renewal.is_some_and(|it| it.requested).then_some(Override::Now),
            renewal.is_some_and(|it| now_ms < it.forced_until_ms).then_some(Override::Forced),
        ];
        all.into_iter().flatten().collect()
    }

    /// Checks whether one of the node's renewable certificates has expired.
    pub fn has_expired(&self, node: &Node, now_ms: u64) -> bool {
        node.first_to_expire(CertificateKind::Renewable).is_some_and(|first| first.ends_ms <= self.wall_ms(now_ms))
    }

    /// Returns what currently blocks a control-plane node's certificate renewal, if anything.
    pub fn renewal_blocker(&self, node: &Node, now_ms: u64) -> Option<Blocker> {
        self.renewal_blocker_with(node, &self.renewal_overrides(node, now_ms), now_ms)
    }

    fn renewal_blocker_with(&self, node: &Node, overrides: &[Override], now_ms: u64) -> Option<Blocker> {
        let (kind, unable) = (JobKind::RenewCertificates, |why| Blocker::Unable(node.label(), why));
        let place = node.placement().filter(|_| node.is_control_plane());
        let Some(cluster) = place.and_then(|place| self.clusters.get(&place.cluster)) else {
            return Some(unable(msg::not_a_control_plane()));
        };
        let blocker = self.job_blocker(node, kind, overrides, now_ms);
        if matches!(blocker, Some(Blocker::Paused(_))) {
            return blocker;
        }
        // The job would start the static Pods that a removal has stopped. But a removal that has yet to
        // stop them may need this etcd member for the quorum.
        let is_leaving = node.maintenance.removal.as_ref().is_some_and(|removal| removal.is_final)
            && (node.has_left() || !self.has_expired(node, now_ms));
        let own = why_unable(node, kind).or_else(|| is_leaving.then(msg::node_is_being_removed));
        let is_urgent = self.has_expired(node, now_ms) || overrides.contains(&Override::Forced);
        // Unlike an upgrade, a configuration change renews no certificates, so it must not delay them.
        let is_upgraded = cluster.maintenance.running().is_some_and(|rollout| rollout.release().is_some())
            && cluster.maintenance.changes_control_planes();
        let offset_ms = node.preflight.as_ref().map_or(0, |report| report.clock_offset_ms);
        let is_ahead = u64::try_from(offset_ms).is_ok_and(|ahead_ms| ahead_ms >= BACKDATED_MS);
        let delay = is_upgraded.then(msg::upgrade_renews_certificates).or_else(|| is_ahead.then(msg::clock_ahead));
        own.map(unable).or(blocker).or_else(|| delay.filter(|_| !is_urgent).map(unable))
    }

    /// Returns the job of the node's unfinished renewal, if that job has ended without completing it.
    pub fn failed_renewal<'a>(&self, node: &'a Node) -> Option<&'a Job> {
        let since_ms = self.renewal(node)?.requested_ms;
        let last = node.jobs.iter().rfind(|job| job.kind == JobKind::RenewCertificates);
        last.filter(|job| matches!(job.state, JobState::Failed | JobState::Done) && job.finished_ms > since_ms)
    }

    /// Returns the need for the renewal of a control plane's certificates, if nothing blocks it.
    pub(crate) fn renewal_need<'a>(&self, node: &'a Node, now_ms: u64) -> Option<TaskNeed<'a>> {
        let is_due = node.is_control_plane() && self.needs_renewal(node, now_ms);
        (is_due && self.renewal_blocker(node, now_ms).is_none()).then(|| TaskNeed {
            overrides: self.renewal_overrides(node, now_ms),
            previous: self.failed_renewal(node),
            ..TaskNeed::default()
        })
    }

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
}
