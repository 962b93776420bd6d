//! The parts of a node's status that follow from its own record.

use muster_model::facts::{KUBELET_CERTIFICATE, WAS_RESET};

use crate::{
    Phase,
    message::{Message, msg},
    record::Node,
};

/// The names of the preflight findings that mean a joined machine is no longer a cluster member: it
/// was reset, or its kubelet cannot start.
const LOST_MEMBERSHIP_FINDINGS: [&str; 2] = [WAS_RESET, KUBELET_CERTIFICATE];

/// Returns the event message for a node that has entered a new phase. The reason why a node was
/// locked or denied is omitted, because a separate event reports it.
pub(crate) fn event_text(node: &Node) -> Message {
    let message = if node.phase == Phase::Locked {
        &advice_for_locked(node)
    } else if node.phase == Phase::Denied {
        &msg::advice_for_denied(&node.id)
    } else {
        &node.message
    };
    msg::detail(&node.phase, &message)
}

pub(crate) fn advice_for_locked(node: &Node) -> Message {
    if node.is_contested() { msg::advice_for_contested(&node.id) } else { msg::advice_for_locked(&node.id) }
}

/// Returns the phase of a joined node whose agent reports that the machine is no longer a cluster
/// member.
pub(crate) fn lost_membership(node: &Node) -> Option<(Phase, Message)> {
    let mut findings = node.preflight.iter().flat_map(|report| &report.findings);
    let found = findings.find(|finding| LOST_MEMBERSHIP_FINDINGS.contains(&finding.check.as_str()))?;
    Some((Phase::WaitingForNodeReady, msg::quote(&found.check, &found.message)))
}
