//! Decides when a failed renewal of certificates is repeated.

use muster_state::{
    Message, State,
    message::msg,
    record::{JobState, Node},
};

use crate::backoff::retry_at_ms;

/// Returns why the node's last renewal failed, and when it is retried, in Unix milliseconds.
/// `u64::MAX` means only at a user's request.
#[must_use]
pub fn failure(state: &State, node: &Node) -> Option<(Message, u64)> {
    let job = state.failed_renewal(node)?;
    // Repeating a renewal that did not help would only restart the control plane again.
    if job.state == JobState::Done {
        return Some((msg::renewed_certificates_already_due(), u64::MAX));
    }
    Some((job.evidence.message.clone(), retry_at_ms(job)))
}
