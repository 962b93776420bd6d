//! The instruction of a node as a voter makes it: with what its open steps need, sealed to the
//! node's key.

use muster_proto::join::v1::{Instruction as WireInstruction, Sealed};
use muster_state::{Bytes, Digest, NodeId, State, command::Release};
use muster_trust::sealing::SealedToNode;

use crate::{
    api::wire,
    ledger::ProposeError,
    operations::{
        Server,
        instruction::{self, Instruction, JobOf},
        signing,
    },
    peers::backend::SignError,
};

/// What a node must do now, and what is needed to finish it for the wire.
pub(super) struct Current {
    pub(super) instruction: Instruction,
    revision: u64,
    sealing_key: Bytes,
}

/// The instruction of a node that shows this key. `None` if it is not a key of that node, or the
/// node was not admitted.
pub(super) fn current(state: &State, id: &NodeId, key: &Digest) -> Option<Current> {
    // A renewal moves the identity on; the old key is then no longer this node's.
    let node = state.nodes.get(id).filter(|node| node.owns_key(key) && node.placement().is_some())?;
    let (revision, sealing_key) = (node.revision, node.identity.sealing_key.clone());
    Some(Current { instruction: instruction::of(state, id)?, revision, sealing_key })
}

/// The instruction as the node gets it. A step whose payload can't be made has failed: the rest
/// goes out, and reports still come in.
///
/// # Errors
/// [`SignError::Moved`] if the state has gone on meanwhile; [`SignError::Unavailable`].
pub(super) async fn finish(
    server: &Server,
    (node, key): (&NodeId, Digest),
    current: &Current,
) -> Result<WireInstruction, SignError> {
    let Current { instruction: now, revision, sealing_key } = current;
    let mut message: WireInstruction = wire::instruction::render(now, *revision);
    for (step, wire_step) in now.jobs.iter().zip(&mut message.steps) {
        if step.needs_payload() && !now.hold {
            match released(server, (node, key), (now.attempt, step), sealing_key).await? {
                Some(SealedToNode { enc, ciphertext }) => wire_step.payload = Some(Sealed { enc, ciphertext }),
                None => wire_step.open = false,
            }
        }
    }
    Ok(message)
}

/// The release must commit first. Only then is anything decrypted, and sealed again to this node's
/// key.
async fn released(
    server: &Server,
    (node, key): (&NodeId, Digest),
    (attempt, step): (u32, &JobOf),
    sealing_key: &Bytes,
) -> Result<Option<SealedToNode>, SignError> {
    let release = Release { node: node.clone(), attempt, job: step.id.clone(), key, caller: server.spiffe.clone() };
    match server.ledger.propose(release).await {
        Ok(()) => signing::payload(server, node, (attempt, step), sealing_key).await,
        Err(ProposeError::Refused(refusal)) => {
            tracing::info!(%node, step = %step.id, why = %refusal, "nothing was released");
            Err(SignError::Moved)
        }
        Err(other) => Err(other.into()),
    }
}
