//! Plans the stages of a node's removal that follow its drain.

use muster_state::{Message, State, command::RemovalStep, message::msg, record::Node, removal::Leaving};

/// The minimum time between two requests to remove the same etcd member, in milliseconds. Each
/// request that etcd rejects causes an event.
const MEMBER_RETRY_MS: u64 = 30_000;

/// Returns the move that is due for the removal of `node`, or what it waits for. `None` if it is not being removed.
pub(crate) fn plan(state: &State, node: &Node, now_ms: u64) -> Option<Result<Leaving, Message>> {
    let requested_ms = node.maintenance.removal.as_ref()?.member_requested_ms;
    let is_early = requested_ms != 0 && now_ms < requested_ms + MEMBER_RETRY_MS;
    Some(match state.removal_move(node, now_ms)? {
        Ok(Leaving::Due(RemovalStep::RemoveMember(id))) if is_early => Err(msg::member_removal_retried(&id)),
        safe => safe,
    })
}

/// Returns what the removal of `node` waits for, apart from its drain and the maintenance gates.
#[must_use]
pub fn wait(state: &State, node: &Node) -> Option<Message> {
    plan(state, node, state.now_ms)?.err()
}
