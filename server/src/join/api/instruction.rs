//! Builds the message that tells a node's agent which jobs to run. The files and secrets that the
//! jobs need are encrypted with the node's public key. Only Raft voters build this message.

use muster_proto::join::v1::{Instruction as WireInstruction, Sealed};
use muster_state::{Digest, NodeId, State, command::Release};
use muster_trust::sealing::SealedToNode;

use crate::{
    context::Server,
    join::instruction::{self, Instruction, InstructionJob},
    peers::backend::SignError,
    store::ProposeError,
};
use crate::{enrolment::signing, join};

/// The jobs that a node's agent must currently run, and the data needed to build the message that
/// carries them.
pub(super) struct CurrentInstruction {
    pub(super) instruction: Instruction,
    revision: u64,
}

/// Returns the jobs that the node's agent must currently run, or `None` if `key` does not belong to
/// the node or the node is not approved.
pub(super) fn current(state: &State, id: &NodeId, key: &Digest) -> Option<CurrentInstruction> {
    // After a renewal, the old key no longer belongs to the node.
    let node = state.nodes.get(id).filter(|node| node.owns_key(key) && node.placement().is_some())?;
    // The holder of a contested key must reconnect, to learn that it needs new keys.
    let instruction = instruction::for_node(state, id).filter(|_| !node.is_contested())?;
    Some(CurrentInstruction { instruction, revision: node.revision })
}

/// Builds the message that tells an agent which jobs to run, with each payload encrypted to the
/// node's key.
///
/// If a job's payload cannot be built, that job fails and is marked as not runnable. The other jobs
/// are still sent.
///
/// # Errors
/// Returns [`SignError::Moved`] if the replicated state changed while the message was being built,
/// or [`SignError::Unavailable`] if the request cannot be served now.
pub(super) async fn finish(
    server: &Server,
    (node, key): (&NodeId, Digest),
    current: &CurrentInstruction,
) -> Result<WireInstruction, SignError> {
    let CurrentInstruction { instruction: now, revision } = current;
    let mut message: WireInstruction = join::wire::render(now, *revision);
    for (step, wire_step) in now.jobs.iter().zip(&mut message.steps) {
        if step.needs_payload() && !now.hold {
            match release_payload(server, (node, key), (now.attempt, step)).await? {
                Some(SealedToNode { enc, ciphertext }) => wire_step.payload = Some(Sealed { enc, ciphertext }),
                None => wire_step.open = false,
            }
        }
    }
    Ok(message)
}

/// Returns a job's payload (its files and secrets), encrypted for the node. Before reading any
/// secret, records in the Raft log that the node receives it.
async fn release_payload(
    server: &Server,
    (node, key): (&NodeId, Digest),
    (attempt, step): (u32, &InstructionJob),
) -> Result<Option<SealedToNode>, SignError> {
    let release = Release { node: node.clone(), attempt, job: step.id.clone(), key, caller: server.spiffe.clone() };
    match server.store.propose(release).await {
        Ok(()) => {
            let recipient = || server.store.read(|state| state.recipient(node, &key)).map_err(|_| SignError::Moved);
            let sealed = signing::payload(server, node, (attempt, step), &recipient()?).await?;
            // The payload is built from a later state, which may have the keys that end a compromise.
            recipient().map(|_| sealed)
        }
        Err(ProposeError::Refused(refusal)) => {
            tracing::info!(%node, step = %step.id, why = %refusal, "payload release refused");
            Err(SignError::Moved)
        }
        Err(other) => Err(other.into()),
    }
}
