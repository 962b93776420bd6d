//! Authorizes the commands that a server forwards to the leader.

use muster_consensus::ServerId;
use muster_state::command::Command;

/// Checks whether member `from` may forward a command to the leader. A learner may forward only
/// commands that report its own status. No server may report the startup or status of another
/// server.
#[must_use]
pub fn may_forward(from: ServerId, votes: bool, command: &Command) -> bool {
    match command {
        Command::RecordServer(start) => start.server == from,
        Command::RecordSnapshotCopies(report) => report.server == from,
        Command::RecordCopy(report) => votes || report.server == from,
        Command::CompareState(report) => votes && report.server == from,
        Command::ReplaceDataKeyCopies(copies) => votes && copies.server == from,
        _ => votes,
    }
}

#[cfg(test)]
mod tests {
    use muster_state::command::{LockNode, RecordDisconnection, RecordServer, Report};
    use muster_state::record::{Attachment, ServerUrls, StreamEnd};
    use muster_state::testing::{done, mk_enrol, mk_hello};
    use muster_state::{Bytes, Digest, NodeId};

    use super::*;

    #[test]
    fn only_voters_may_forward_commands_from_agents_and_users_to_the_leader() {
        let (node, stream) = (NodeId::from("n"), Attachment { server: 2, start: 1, stream: 1 });
        for command in [
            Command::from(mk_enrol("n", None)),
            mk_hello(&node, Default::default(), Some(stream)).into(),
            Report::new(node.clone(), "init".into(), done(None)).into(),
            RecordDisconnection { node: node.clone(), stream, how: StreamEnd::Unseen }.into(),
            LockNode { node, reason: String::new() }.into(),
        ] {
            assert!(may_forward(2, true, &command) && !may_forward(2, false, &command), "{}", command.name());
        }
    }

    #[test]
    fn server_may_report_its_own_startup_but_not_that_of_another_server() {
        let start = Command::from(RecordServer {
            server: 2,
            key: Digest([0; 32]),
            sealing_key: Bytes::default(),
            address: String::new(),
            urls: ServerUrls::default(),
            version: String::new(),
            knows: muster_state::version::newest(),
            generation: 1,
        });
        for votes in [false, true] {
            assert_eq!((may_forward(2, votes, &start), may_forward(3, votes, &start)), (true, false));
        }
    }
}
