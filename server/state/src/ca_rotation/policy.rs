//! The task that updates a node which has missed a pass of a CA rotation.

use super::JOBS;
use crate::{
    State,
    conflict::NewWork,
    disruption::Override,
    maintenance::policy::TaskNeed,
    record::{Cluster, JobKind, Node},
};

impl State {
    /// Returns the need for a job of this kind, with which `node` catches up on a pass that it has missed.
    pub(crate) fn missed_keys_need<'a>(
        &self,
        cluster: &Cluster,
        node: &'a Node,
        kind: JobKind,
    ) -> Option<TaskNeed<'a>> {
        JOBS.into_iter().find(|kind| cluster.lacks_keys(node, *kind)).filter(|first| *first == kind)?;
        let is_settled = cluster.pki.rotation.as_ref().is_none_or(|it| it.is_verified);
        let is_free = self.why_secrets_are_withheld(node).is_none()
            && NewWork::KeyUpdate.may_start(cluster, Some(node))
            && !node.open_jobs().any(|job| job.kind.updates_pki());
        (is_settled && is_free && self.why_keys_are_stale(cluster).is_none()).then(|| TaskNeed {
            overrides: vec![Override::Repair],
            previous: node.failed_job(kind),
            ..TaskNeed::default()
        })
    }
}
