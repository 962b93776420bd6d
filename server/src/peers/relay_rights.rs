//! Which commands a server may forward to the leader.
//!
//! A voter holds the data keys and serves operators, so it may forward almost anything. A relay may
//! forward only commands about itself, and reports from workers attached to it. A machine's other
//! requests need the machine's own signature, which a voter verifies: see [`super::backend`].

use muster_state::{NodeId, command::Command};

use muster_consensus::ServerId;

/// What a server may do with a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Right {
    /// Forward it.
    Yes,
    /// It may not forward it.
    No,
    /// Forward it if this node is attached to it.
    For(NodeId),
}

/// Whether member `from` may forward this command to the leader. Commands that are not listed are
/// for voters only. No server may report another server's start or state.
#[must_use]
pub fn may_forward(from: ServerId, votes: bool, command: &Command) -> Right {
    let if_so = |may| if may { Right::Yes } else { Right::No };
    match command {
        Command::RecordServer(start) => if_so(start.server == from),
        Command::RecordSnapshotCopies(word) => if_so(word.server == from),
        Command::RecordCopy(word) => if_so(votes || word.server == from),
        Command::CompareState(word) => if_so(votes && word.server == from),
        Command::ReplaceDataKeyCopies(copies) => if_so(votes && copies.server == from),
        _ if votes => Right::Yes,
        Command::RecordDetached(ended) => if_so(ended.stream.server == from),
        // The first hello on a stream is not forwarded this way: the machine signs it, and a voter
        // verifies it.
        Command::RecordHello(hello)
            if hello.key.is_none() && hello.stream.is_none_or(|stream| stream.server == from) =>
        {
            Right::For(hello.node.clone())
        }
        Command::Report(report) => Right::For(report.node.clone()),
        _ => Right::No,
    }
}

#[cfg(test)]
mod tests {
    use muster_state::command::{Enrol, LockNode, RecordDetached, RecordServer, RenewIdentity};
    use muster_state::fixture::mk_hello;
    use muster_state::record::{Attachment, ServerUrls, StreamEnd};
    use muster_state::{Bytes, Digest};

    use super::*;

    #[test]
    fn a_relay_speaks_for_machines_that_are_attached_to_it_and_for_nobody_else() {
        let node = NodeId::from("n");
        let ended = |server| RecordDetached {
            node: "n".into(),
            stream: Attachment { server, start: 1, stream: 1 },
            how: StreamEnd::Unseen,
        };
        let (key, csr) = (Digest([0; 32]), Bytes::default());
        let renewal = RenewIdentity {
            node: node.clone(),
            key,
            generation: 1,
            new_key: Digest([1; 32]),
            csr: csr.clone(),
            lasting_key: None,
        };
        let enrolment = Enrol {
            candidate: node.clone(),
            token: None,
            key,
            csr: csr.clone(),
            sealing_key: csr,
            facts: Default::default(),
            from: String::new(),
            lasting_key: None,
        };
        for (command, right) in [
            (Command::from(ended(2)), Right::Yes),
            (ended(3).into(), Right::No),
            (mk_hello(&node, Default::default(), Some(ended(2).stream)).into(), Right::For(node.clone())),
            (mk_hello(&node, Default::default(), Some(ended(3).stream)).into(), Right::No),
            (LockNode { node, reason: String::new() }.into(), Right::No),
            (renewal.into(), Right::No),
            (enrolment.into(), Right::No),
        ] {
            assert_eq!(may_forward(2, false, &command), right, "{}", command.name());
            assert_eq!(may_forward(2, true, &command), Right::Yes);
        }
    }

    #[test]
    fn a_server_tells_of_its_own_start_and_of_no_others() {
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
            assert_eq!((may_forward(2, votes, &start), may_forward(3, votes, &start)), (Right::Yes, Right::No));
        }
    }
}
