//! Installs as operations.

use crate::{
    NodeId, Phase, Refusal, State,
    message::{Message, msg},
    operation::commands::work::{Work, nothing_to_retry},
    record::{Cluster, Job, JobKind, JobState, Node, Operation, Outcome, Target},
    state::Context,
};

pub(crate) struct Install;

impl Work for Install {
    fn target_outcome(&self, state: &State, _: &Cluster, node: &Node, _: &Target) -> Option<Outcome> {
        let own = &node.install;
        let is_prepared = node.jobs.iter().any(|job| job.kind == JobKind::PrepareHost && job.state == JobState::Done);
        let is_installed = (own.software.is_some() || own.os_boot_id.is_some() || is_prepared) && own.error.is_empty();
        (!state.is_installing(node)).then(|| match is_installed && state.pending_install(node).is_some() {
            true => Outcome::Succeeded(msg::target_installed()),
            false => Outcome::Failed(msg::install_abandoned()),
        })
    }

    fn has_started(&self, state: &State, node: &Node) -> bool {
        node.phase == Phase::Installing && state.is_installing(node)
    }

    fn is_shared(&self) -> bool {
        true
    }

    fn owns(&self, job: &Job) -> bool {
        job.kind.is_install()
    }

    fn status(&self, state: &State, _: &Operation, node: &Node) -> Option<(Message, bool)> {
        state.install_status(node)
    }

    fn retry(&self, state: &mut State, operation: &Operation, _: Context) -> Result<(), Refusal> {
        // Writing a disk again needs a request that names the machine.
        let is_written = |node: &Node| node.facts.runs_from_memory && node.install.os_boot_id.is_some();
        let has_failed = |node: &&Node| !node.install.error.is_empty() && !is_written(node);
        let failed: Vec<NodeId> = state.pending_nodes(operation).filter(has_failed).map(|it| it.id.clone()).collect();
        let retried = failed.iter().filter(|id| state.retry_install(id)).count();
        if retried == 0 { Err(nothing_to_retry()) } else { Ok(()) }
    }
}
