//! Checks whether an action of a restore is safe now.

use super::{RestoreAction, RestoreProgress, cannot_start, cannot_stop, enter};
use crate::{
    State,
    message::msg,
    nodes::control_planes::why_unable,
    record::{Cluster, Job, JobKind, JobState, Node, Restore, RestoreStage},
};

impl State {
    /// Checks the safety preconditions of `action` in the restore's current stage. These are part of
    /// the replicated behaviour, so backoffs, timeouts and ordering do not belong here.
    pub(crate) fn is_safe_restore_action(&self, cluster: &Cluster, restore: &Restore, action: &RestoreAction) -> bool {
        use RestoreAction::{DeleteNode, Enter, Instruct, Open};
        use RestoreStage::{Aborted, Done, Prepare, Rejoin, Start, Stop};
        let target = self.nodes.get(&restore.node);
        let usable = || target.filter(|it| self.cannot_prepare(cluster, it).is_none());
        match (restore.stage, action) {
            (Prepare, Open(id, JobKind::PrepareRestore)) => {
                usable().is_some_and(|it| it.id == *id && restore.job(it, JobKind::PrepareRestore).is_none())
            }
            (Prepare, Enter(Stop, _)) => {
                let job = usable().and_then(|it| restore.job(it, JobKind::PrepareRestore));
                job.is_some_and(|job| job.state == JobState::Done) && self.cannot_stop_all(cluster, restore).is_none()
            }
            (Stop, Open(id, kind @ JobKind::StopControlPlane)) => {
                let node = self.nodes.get(id).filter(|_| target.is_some() && restore.stopping.contains(id));
                node.is_some_and(|it| cannot_stop(it).is_none() && !restore.job(it, *kind).is_some_and(Job::is_open))
            }
            (Stop, Enter(Start, _)) => {
                target.is_some()
                    && restore.stopping.is_empty()
                    && self.doubtful_fence(cluster, restore, self.now_ms).is_none()
            }
            (Start, Instruct) => target.is_some_and(|it| it.steps.is_empty() && cannot_start(it).is_none()),
            (Start, Enter(Rejoin, _)) => target.is_some_and(Node::has_joined),
            (Prepare, Enter(Aborted, _)) | (Rejoin, Enter(Done, _)) => true,
            (Done | Aborted, DeleteNode(former)) => self.returned_machines(restore).any(|(id, _)| id == former),
            _ => false,
        }
    }

    /// Returns what happens instead if `target` cannot receive the snapshot now.
    pub fn cannot_prepare(&self, cluster: &Cluster, target: &Node) -> Option<RestoreProgress> {
        if target.preflight.is_none() {
            return Some(RestoreProgress::Waiting(msg::restore_waits_for_agent(&target.label())));
        }
        // A simulated machine would report success, and real control planes would be stopped.
        if cluster.restored_snapshot().is_none_or(|snapshot| snapshot.content.simulated != target.simulated) {
            return Some(enter(RestoreStage::Aborted, msg::restore_mixes_simulated(&target.label())));
        }
        if let Some((why, fails)) = self.install_status(target) {
            let text = msg::detail(&target.label(), &why);
            return Some(if fails { RestoreProgress::Blocked(text) } else { RestoreProgress::Waiting(text) });
        }
        let why = why_unable(target, JobKind::PrepareRestore)?;
        Some(RestoreProgress::Blocked(msg::restore_target_unable(&target.label(), &why)))
    }
}
