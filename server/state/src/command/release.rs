use serde::{Deserialize, Serialize};

use crate::{
    Digest, JobId, NodeId, Reason, Refusal, State,
    record::{Job, JobState},
    state::Context,
};

/// Lets the secrets of one job go to one node, sealed to its key. Only after this has committed
/// does a voter unseal; it is the audit record too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Release {
    /// The node.
    pub node: NodeId,
    /// Its attempt; it counts only for a step of a join.
    pub attempt: u32,
    /// The job.
    pub job: JobId,
    /// Fingerprint of the identity key that asks.
    pub key: Digest,
    /// SPIFFE id of the server that will send it.
    pub caller: String,
}

impl Release {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        let wrong = |problem: &str| Err(Refusal::WrongPhase { phase: node.phase, problem: problem.into() });
        node.check_unlocked()?;
        if node.placement().is_none() {
            return wrong("it has not been admitted");
        }
        if node.identity.key != self.key {
            return Err(Refusal::SeenDiffers { what: "the identity key".into() });
        }
        let is_offered = |job: &Job| {
            // A step that has failed stays in its node's instruction until it is tried again.
            if job.kind.is_step() { node.attempt == self.attempt && job.state != JobState::Done } else { job.is_open() }
        };
        if !node.job(&self.job).is_some_and(|job| is_offered(job) && state.is_due(node, job)) {
            return wrong("that job is not open to it");
        }
        let job = state.nodes.get_mut(&self.node).and_then(|node| node.job_mut(&self.job));
        if job.is_some_and(|job| job.released_to.replace(self.key) != Some(self.key)) {
            let message = format!(
                "secrets of step {} (attempt {}) go to key {} by {}",
                self.job, self.attempt, self.key, self.caller
            );
            state.node_event(false, Reason::SecretsReleased, message, &self.node);
        }
        Ok(())
    }
}
