//! Handles machines that re-enrol, with their node's token or device key, while that node still
//! appears to be connected. Such a machine stays pending, and is admitted once the old node is
//! known to be gone.

use super::{admission::find_returning_node, device_key, remove_replaced_node};
use crate::{
    NodeId, State,
    audit::commands::Action,
    record::{ApprovalStatus, Node, Placement},
};

/// Checks whether any pending machine can now be re-admitted automatically as the node that it was
/// before it lost its keys.
pub(crate) fn is_due(state: &State, now_ms: u64) -> bool {
    let mut waiting = state.pending_machines().filter(|machine| waits(machine));
    waiting.any(|machine| {
        device_key::worker_to_readmit(state, machine, now_ms).is_some()
            || former_node_by_token(state, machine, now_ms).is_some()
    })
}

/// Re-admits each eligible pending machine in place of its former node.
pub(crate) fn readmit_returning_machines(state: &mut State, now_ms: u64) {
    let waiting: Vec<NodeId> =
        state.pending_machines().filter(|machine| waits(machine)).map(|machine| machine.id.clone()).collect();
    for id in waiting {
        // Checked one by one, because a machine admitted earlier in this loop may have taken the
        // place.
        if let Some(worker) =
            state.nodes.get(&id).and_then(|machine| device_key::worker_to_readmit(state, machine, now_ms))
        {
            device_key::readmit_as_worker(state, &id, &worker);
            continue;
        }
        let Some((former, placement)) =
            state.nodes.get(&id).and_then(|machine| former_node_by_token(state, machine, now_ms))
        else {
            continue;
        };
        remove_replaced_node(state, Some(&former));
        let cluster = placement.cluster.clone();
        let admitted = state.change_node(&id, |machine| {
            let before = std::mem::replace(&mut machine.approval_status, ApprovalStatus::Admitted(placement));
            (before, machine.identity.key, machine.facts.clone(), machine.enrolment_token.clone())
        });
        let Ok((ApprovalStatus::Pending { from, .. }, key, facts, Some(token))) = admitted else { continue };
        state.readmit(&cluster, &key, &facts);
        state.bind_device_key(&id);
        state.suspend_other_bindings(&id);
        state.add_audit_record(Action::enrolment(&from, &key, &token));
        state.refresh_node(&id);
    }
}

fn waits(machine: &Node) -> bool {
    matches!(machine.approval_status, ApprovalStatus::Pending { .. })
        && machine.locked.is_none()
        && machine.probed_ms.is_none()
}

/// Returns the ID and placement of the node that a pending machine can now replace, because the
/// machine has presented that node's enrolment token.
fn former_node_by_token(state: &State, machine: &Node, now_ms: u64) -> Option<(NodeId, Placement)> {
    let token = machine.enrolment_token.as_ref().filter(|_| waits(machine))?;
    let token = state.enrolment_tokens.get(token).filter(|token| token.revoked_ms.is_none())?;
    find_returning_node(state, token, &machine.facts, &machine.id, now_ms).ok()?
}
