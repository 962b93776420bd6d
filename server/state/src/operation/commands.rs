//! State machine commands that cancel and retry operations of any kind.

pub(crate) mod agent_upgrade;
pub(crate) mod settle;
pub(crate) mod steps;
pub(crate) mod work;

use serde::{Deserialize, Serialize};

use crate::{
    Refusal, State,
    message::{Message, msg},
    record::{Node, Operation, Outcome},
    state::Context,
};

/// Cancels what an operation has not done yet, if its kind and its stage allow that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CancelOperation {
    /// The operation's number.
    pub operation: u64,
}

impl CancelOperation {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if state.operation(self.operation).is_some_and(|it| matches!(it.outcome, Some(Outcome::Cancelled(_)))) {
            return Ok(());
        }
        let operation = open(state, self.operation)?;
        operation.kind.work().cancel(state, &operation, context)?;
        let outcome = Outcome::Cancelled(msg::operation_cancelled(&operation.kind));
        state.end_operations(&operation.cluster, |it| it.number == operation.number, &outcome);
        Ok(())
    }
}

/// Repeats the failed steps of an open operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RetryOperation {
    /// The operation's number.
    pub operation: u64,
    /// Whether the user has the role `admin`.
    pub by_administrator: bool,
}

impl RetryOperation {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let operation = open(state, self.operation)?;
        // A rollout retries only its failed nodes, but a renewal retries all pending ones.
        let is_retried = |node: &Node| {
            node.maintenance.failure.is_some() || operation.kind.work().is_shared() || operation.kind.job().is_some()
        };
        let is_protected = |node: &&Node| node.is_control_plane() && node.has_joined() && is_retried(node);
        if !self.by_administrator && state.affected_nodes(&operation).iter().any(is_protected) {
            return Err(Refusal::NeedsAdministrator(msg::retry_on_control_plane()));
        }
        operation.kind.work().retry(state, &operation, context)
    }
}

fn open(state: &State, number: u64) -> Result<Operation, Refusal> {
    let operation = state.operation(number).ok_or_else(|| Refusal::not_found("operation", number))?;
    let open = operation.is_open().then(|| operation.clone());
    open.ok_or_else(|| Refusal::invalid("operation", msg::operation_has_ended()))
}

/// Describes an operation for the audit log.
pub(crate) fn describe(state: &State, number: u64) -> Option<Message> {
    let operation = state.operation(number)?;
    let cluster = &state.clusters.get(&operation.cluster)?.spec.name;
    Some(msg::operation_of_cluster(&operation.id(), &operation.kind, cluster))
}
