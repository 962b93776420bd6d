//! Uses agents as witnesses: their log positions reveal a rollback of the servers' data, and their
//! clocks a jump of the servers' clock.

use std::{sync::atomic::Ordering, time::Duration};

use muster_consensus::LogPosition;
use muster_secrets::seal::SecretContext;
use muster_state::{NodeId, command::RecordLostEntries};
use tonic::Status;

use super::{NodeStream, ToAgent, last_hello};
use crate::api::status;

/// How long a server that is behind an agent's position may take to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
/// The smallest change of a clock offset that is recorded, in milliseconds. The state compares
/// offsets in whole minutes, rounded towards zero, so it could ignore a smaller one.
const OFFSET_STEP_MS: u64 = 120_000;

/// A position is sealed for its node, so that no machine can pause the fleet with a forged one.
fn context(node: &NodeId) -> SecretContext<'_> {
    SecretContext { cluster: "", kind: "log-position", object: node.as_str(), revision: 1 }
}

/// Sends the agent this server's log position if it has changed. A relay has no key to seal it.
pub(super) async fn send_position(stream: &NodeStream) -> Result<(), Status> {
    let (ledger, position) = (&stream.server.ledger, stream.server.ledger.position());
    let Ok(keys) = stream.server.keys() else { return Ok(()) };
    if stream.sent_index.swap(position.index, Ordering::Relaxed) == position.index {
        return Ok(());
    }
    let plain = serde_json::json!((position, ledger.now_ms())).to_string();
    let sealed = keys.sealer.seal(&context(&stream.node.id), plain.as_bytes());
    let sealed = sealed.map_err(|error| Status::internal(error.to_string()))?;
    stream.send(ToAgent::LogPosition(serde_json::json!(sealed).to_string().into_bytes())).await
}

/// Records a rollback if the log lacks the position in an agent's hello. Call it before the agent
/// gets an instruction. A position that can't be opened proves nothing: it may be from another
/// fleet, or sealed with a retired key.
pub(super) async fn check_position(stream: &NodeStream, shown: &[u8]) -> Result<(), Status> {
    let (server, node) = (&stream.server, &stream.node.id);
    let open = || {
        let plain = server.keys().ok()?.sealer.open(&context(node), &serde_json::from_slice(shown).ok()?).ok()?;
        serde_json::from_slice::<(LogPosition, u64)>(&plain).ok()
    };
    let Some((position, issued_ms)) = open() else { return Ok(()) };
    let is_lost = server.ledger.has_lost(position, CATCH_UP_TIMEOUT).await;
    let command = RecordLostEntries { node: node.clone(), issued_ms };
    if is_lost.map_err(|error| Status::unavailable(error.to_string()))? && server.ledger.read(|it| command.is_new(it)) {
        tracing::error!(%node, index = position.index, "the fleet's data has gone back in time: all clusters are paused");
        server.ledger.propose(command).await.map_err(status::of_propose)?;
    }
    Ok(())
}

/// Records the offset of the agent's clock if it has changed, and refreshes its log position.
pub(super) async fn compare_clock(stream: &NodeStream, agent_unix_ms: u64) -> Result<(), Status> {
    let ledger = &stream.server.ledger;
    let offset_ms = i64::try_from(i128::from(agent_unix_ms) - i128::from(ledger.clock_ms())).unwrap_or(i64::MAX);
    let recorded_ms = ledger.read(|state| Some(state.nodes.get(&stream.node.id)?.preflight.as_ref()?.clock_offset_ms));
    if recorded_ms.is_some_and(|recorded_ms| recorded_ms.abs_diff(offset_ms) >= OFFSET_STEP_MS)
        && let Some(mut hello) = last_hello(stream)
    {
        hello.preflight.clock_offset_ms = offset_ms;
        ledger.propose(hello).await.map_err(status::of_propose)?;
    }
    send_position(stream).await
}
