//! Decides when the certificates of a control-plane node are renewed (see
//! docs/clusters/certificates.md). Callers pass the current time, because the state's time advances
//! only when commands are applied.

pub(crate) mod commands;
mod kubelet;
pub(crate) mod messages;
mod policy;

use muster_model::certificates::{CertificateKind, CertificateValidity};

use crate::{
    State,
    record::{Job, JobKind, JobState, Node, Renewal},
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

    /// Checks whether one of the node's renewable certificates has expired.
    pub fn has_expired(&self, node: &Node, now_ms: u64) -> bool {
        node.first_to_expire(CertificateKind::Renewable).is_some_and(|first| first.ends_ms <= self.wall_ms(now_ms))
    }

    /// Returns the job of the node's unfinished renewal, if that job has ended without completing it.
    pub fn failed_renewal<'a>(&self, node: &'a Node) -> Option<&'a Job> {
        let since_ms = self.renewal(node)?.requested_ms;
        let last = node.jobs.iter().rfind(|job| job.kind == JobKind::RenewCertificates);
        last.filter(|job| matches!(job.state, JobState::Failed | JobState::Done) && job.finished_ms > since_ms)
    }
}
