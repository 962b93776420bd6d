//! Uses data from agents to detect server faults. The last Raft log position that an agent saw
//! reveals whether the servers' data was rolled back, and the agent's clock reveals whether the
//! servers' clock has jumped.

use std::{sync::atomic::Ordering, time::Duration};

use muster_state::{command::RecordLostEntries, facts::Preflight};
use tonic::Status;

use super::{NodeStream, ToAgent, last_hello};
use crate::join::log_position;

/// How long this server may take to catch up with the Raft log position that a connecting agent
/// last saw.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
/// The smallest change in an agent's clock offset that is written to the replicated state, in
/// milliseconds. It is 2 minutes because the state machine compares offsets in whole minutes.
const OFFSET_STEP_MS: u64 = 120_000;

/// Sends the agent this server's Raft log position, if the position has changed since it was last
/// sent.
pub(super) async fn send_position(stream: &NodeStream) -> Result<(), Status> {
    let position = stream.server.store.position();
    if stream.sent_index.swap(position.index, Ordering::Relaxed) == position.index {
        return Ok(());
    }
    match log_position::seal(&stream.server, &stream.node.id, position) {
        Some(sealed) => stream.send(ToAgent::LogPosition(sealed)).await,
        None => Ok(()),
    }
}

/// Detects a rollback of the servers' data when an agent connects. `presented` is the last Raft log
/// position that a server sent to that agent, in encrypted form. If the log no longer contains that
/// position, records a rollback. Ignores a position that cannot be decrypted.
///
/// Must be called before any jobs are sent to the agent.
pub(super) async fn check_position(stream: &NodeStream, presented: &[u8]) -> Result<(), Status> {
    let (server, node) = (&stream.server, &stream.node.id);
    let Some((position, issued_ms)) = log_position::open(server, node, presented) else { return Ok(()) };
    let is_lost = server.store.has_lost(position, CATCH_UP_TIMEOUT).await;
    let command = RecordLostEntries { node: node.clone(), issued_ms };
    if is_lost.map_err(|error| Status::unavailable(error.to_string()))? && server.store.read(|it| command.is_new(it)) {
        tracing::error!(%node, index = position.index, "the fleet's data was rolled back: all clusters are paused");
        server.store.propose(command).await?;
    }
    Ok(())
}

/// Records the offset of the agent's clock if the offset has changed, and sends the agent the
/// latest Raft log position.
pub(super) async fn compare_clock(stream: &NodeStream, agent_unix_ms: u64) -> Result<(), Status> {
    let store = &stream.server.store;
    let offset_ms = Preflight::clock_offset_ms(agent_unix_ms, store.clock_ms());
    let recorded_ms = store.read(|state| Some(state.nodes.get(&stream.node.id)?.preflight.as_ref()?.clock_offset_ms));
    if recorded_ms.is_some_and(|recorded_ms| recorded_ms.abs_diff(offset_ms) >= OFFSET_STEP_MS)
        // The agent sends its clock again every few seconds.
        && stream.server.budgets.node_writes.take(stream.node.id.as_str(), std::time::Instant::now()).is_ok()
        && let Some(mut hello) = last_hello(stream)
    {
        hello.preflight.clock_offset_ms = offset_ms;
        store.propose(hello).await?;
    }
    send_position(stream).await
}
