//! Decides when the certificates of a control-plane node are renewed (see
//! docs/clusters/certificates.md). Callers pass the current time, because the state's time advances
//! only when commands are applied.

pub(crate) mod commands;
pub(crate) mod messages;

use muster_cluster::certificates::{BACKDATED_MS, CertificateKind, CertificateValidity};

use crate::{
    Blocker, NodeId, PauseReason, Reason, State,
    message::msg,
    record::{Job, JobKind, JobState, Node, Renewal},
};

/// The backoff after the first failed renewal, in milliseconds. It doubles with each failure.
const RENEWAL_BACKOFF_MS: u64 = 10 * 1000;
/// The maximum backoff after a failed renewal, in milliseconds. It is long because each retry may
/// restart control plane components and adds events.
const RENEWAL_BACKOFF_MAX_MS: u64 = 3600 * 1000;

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

    /// Checks whether a cluster pause blocks the renewal of this node's certificates.
    ///
    /// A renewal that a user requested is never blocked. Expired certificates are also renewed
    /// despite a pause, unless the cluster is paused for a clock mismatch.
    pub fn is_renewal_paused(&self, node: &Node, now_ms: u64) -> bool {
        let Some(cluster) = node.placement().and_then(|place| self.clusters.get(&place.cluster)) else { return false };
        let is_down = self.has_expired(node, now_ms) && !cluster.is_paused_for(PauseReason::ClockMismatch);
        let is_exempt = is_down || self.renewal(node).is_some_and(|renewal| renewal.requested);
        (cluster.maintenance.paused || cluster.safety_pause().is_some()) && !is_exempt
    }

    /// Checks whether one of the node's renewable certificates has expired.
    pub fn has_expired(&self, node: &Node, now_ms: u64) -> bool {
        node.first_to_expire(CertificateKind::Renewable).is_some_and(|first| first.ends_ms <= self.wall_ms(now_ms))
    }

    /// Returns what currently blocks a control-plane node's certificate renewal, if anything.
    ///
    /// A node with expired certificates does not wait for other nodes to recover, because they
    /// could wait for each other forever.
    pub fn renewal_blocker(&self, node: &Node, now_ms: u64) -> Option<Blocker> {
        let has_run_out = self.has_expired(node, now_ms);
        let is_urgent = has_run_out || self.renewal(node).is_some_and(|renewal| now_ms < renewal.forced_until_ms);
        let offset_ms = node.preflight.as_ref().map_or(0, |report| report.clock_offset_ms);
        let is_ahead = u64::try_from(offset_ms).is_ok_and(|ahead_ms| ahead_ms >= BACKDATED_MS);
        self.blocker(node, JobKind::RenewCertificates, is_urgent).or_else(|| {
            let why = msg::clock_ahead();
            (is_ahead && !is_urgent).then(|| Blocker::Unable(node.label(), why))
        })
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
        let now_ms = self.now_ms;
        let Some(node) = self.nodes.get(&job.node) else { return };
        let Some(cluster) = node.placement().map(|place| place.cluster.clone()) else { return };
        let has_failed = job.state == JobState::Failed;
        let problem = if has_failed {
            job.evidence.message.clone()
        } else if node.has_due_certificates(self.wall_ms(now_ms)) {
            let problem = msg::renewed_certificates_already_due();
            self.node_event(true, Reason::JobFailed, problem.clone(), &job.node);
            problem
        } else {
            self.clusters.get_mut(&cluster).and_then(|cluster| cluster.renewals.remove(&job.node));
            return;
        };
        if let Some(renewal) = self.renewal_mut(&job.node) {
            let pause_ms =
                RENEWAL_BACKOFF_MS.saturating_mul(2u64.saturating_pow(renewal.failures)).min(RENEWAL_BACKOFF_MAX_MS);
            renewal.failures = renewal.failures.saturating_add(1);
            // Repeating a renewal that did not help would only restart the control plane again.
            renewal.retry_at_ms = if has_failed { now_ms.saturating_add(pause_ms) } else { u64::MAX };
            (renewal.requested, renewal.problem) = (false, problem);
        }
    }
}
