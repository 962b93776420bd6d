use serde::{Deserialize, Serialize};

use crate::{
    Digest, JobId, NodeId, Reason, Refusal, State,
    message::{Message, msg},
    record::{Job, JobState},
    state::Context,
};

/// Authorises and audits sending one job's secrets to a node, sealed to the node's key. A voter
/// unseals the secrets only after this command is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Release {
    /// The node.
    pub node: NodeId,
    /// The node's join attempt. Used only if the job is a join step.
    pub attempt: u32,
    /// The job.
    pub job: JobId,
    /// The fingerprint of the requesting identity key.
    pub key: Digest,
    /// The SPIFFE ID of the server that sends the secrets.
    pub caller: String,
}

impl Release {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        let wrong = |problem: Message| Err(Refusal::WrongPhase { phase: node.phase, problem });
        node.check_unlocked()?;
        if node.placement().is_none() {
            return wrong(msg::node_not_approved());
        }
        if node.identity.key != self.key {
            return Err(Refusal::FactsChanged { what: msg::identity_key() });
        }
        let is_offered = |job: &Job| {
            // A failed step stays in the node's instruction until it is retried.
            if job.kind.is_step() { node.attempt == self.attempt && job.state != JobState::Done } else { job.is_open() }
        };
        if !node.job(&self.job).is_some_and(|job| is_offered(job) && state.is_due(node, job)) {
            return wrong(msg::job_not_due());
        }
        let job = state.nodes.get_mut(&self.node).and_then(|node| node.job_mut(&self.job));
        if job.is_some_and(|job| job.released_to.replace(self.key) != Some(self.key)) {
            let message = msg::step_secrets_released(&self.job, &self.attempt, &self.key, &self.caller);
            state.node_event(false, Reason::SecretsReleased, message, &self.node);
        }
        Ok(())
    }
}
