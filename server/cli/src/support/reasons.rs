//! Extracts the user-supplied `--reason` text from server messages.
//! `tests/tests/scenarios/free_text.rs` checks this against a real server.

use muster_proto::admin::v1::{Event, Node, event::Reason};
use muster_proto::enrolment::v1::Phase;

pub(super) fn of_event(event: &Event) -> Option<&str> {
    match event.reason() {
        Reason::NodeDenied | Reason::NodeLocked => user_supplied(&event.message),
        Reason::NodeRemoved | Reason::ServerRemoved | Reason::ClusterDeleted => {
            user_supplied(event.message.split_once(": ")?.1)
        }
        _ => user_supplied(event.message.split_once(" by a user: ")?.1),
    }
}

/// Extracts the reason from a node's message, which outlives the corresponding event.
pub(super) fn of_node(node: &Node) -> Option<&str> {
    match node.phase() {
        Phase::Locked | Phase::Denied => user_supplied(node.message.rsplit_once("; ")?.0),
        _ => user_supplied(node.message.split_once(" was removed as ")?.1.split_once(" (")?.1.rsplit_once("); ")?.0),
    }
}

/// Returns `reason` unless it is one of the default texts used when no reason was given.
fn user_supplied(reason: &str) -> Option<&str> {
    let none = ["no reason given", "by a user", "locked by a user", "removed by a user"];
    (!none.contains(&reason)).then_some(reason)
}
