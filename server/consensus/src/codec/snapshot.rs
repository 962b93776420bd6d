//! Encoding of a Raft snapshot's state: a consensus header followed by the state machine's bytes.
//!
//! ```text
//! state  = "MUSTHEAD" length:u32be header machine
//! header = {"format":2,"left":[3],"sessions":{"2":{"generation":4,"first_pending":7,"replies":{"8":[…]}}}}
//! ```
//!
//! `left` lists the former members, and `sessions` holds the [client
//! sessions](crate::client_sessions).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Error, FORMAT, describe_json_error, from_formatted};
use crate::client_sessions::{ClientSessions, Session};
use crate::machine::ReplicatedState;

const MAGIC: &[u8; 8] = b"MUSTHEAD";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct HeaderForm<R> {
    format: u8,
    left: BTreeSet<u64>,
    sessions: BTreeMap<u64, SessionForm<R>>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SessionForm<R> {
    generation: u64,
    first_pending: u64,
    replies: BTreeMap<u64, Vec<R>>,
}

/// Encodes the contents of a Raft snapshot: the client sessions, the IDs of former members and the
/// serialized state machine.
///
/// # Errors
/// Returns [`Error::Form`] if a session's stored reply cannot be serialized or the snapshot's
/// header is too large.
pub(crate) fn render_state<M: ReplicatedState>(
    sessions: &ClientSessions<M>,
    left: &BTreeSet<u64>,
    mut machine: Vec<u8>,
) -> Result<Vec<u8>, Error> {
    let form = |session: &Session<M::Reply>| SessionForm {
        generation: session.generation,
        first_pending: session.first_pending,
        replies: session.replies.iter().map(|(sequence, replies)| (*sequence, replies.to_vec())).collect(),
    };
    let forms = sessions.servers.iter().map(|(server, session)| (*server, form(session))).collect();
    let header = serde_json::to_vec(&HeaderForm { format: FORMAT, left: left.clone(), sessions: forms });
    let header = header.map_err(|error| Error::form("a reply", describe_json_error(&error)))?;
    let length = u32::try_from(header.len()).map_err(|_| Error::form("the replies", "too large"))?;
    machine.splice(..0, [MAGIC.as_slice(), &length.to_be_bytes(), &header].concat());
    Ok(machine)
}

/// The parts of a snapshot's state: client sessions, former members and state machine bytes.
type Parts<'a, M> = (ClientSessions<M>, BTreeSet<u64>, &'a [u8]);

/// Decodes the output of [`render_state`].
///
/// # Errors
/// Returns an [`Error`] if the header is missing, truncated, malformed or in an unsupported format.
pub(crate) fn parse_state<M: ReplicatedState>(bytes: &[u8]) -> Result<Parts<'_, M>, Error> {
    let what = "the header of a snapshot's state";
    let rest = bytes.strip_prefix(MAGIC).ok_or_else(|| Error::form(what, "header is missing"))?;
    let (length, rest) = rest.split_first_chunk::<4>().ok_or_else(|| Error::form(what, "truncated"))?;
    let length = usize::try_from(u32::from_be_bytes(*length)).unwrap_or(usize::MAX);
    let (header, machine) = rest.split_at_checked(length).ok_or_else(|| Error::form(what, "truncated"))?;
    let header: HeaderForm<M::Reply> = from_formatted(what, header)?;
    let session = |form: SessionForm<M::Reply>| Session {
        generation: form.generation,
        first_pending: form.first_pending,
        replies: form.replies.into_iter().map(|(sequence, replies)| (sequence, Arc::from(replies))).collect(),
    };
    let servers = header.sessions.into_iter().map(|(server, form)| (server, session(form))).collect();
    Ok((ClientSessions { servers }, header.left, machine))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::machine::test_machine::TestMachine;

    fn mk_sessions() -> ClientSessions<TestMachine> {
        let replies = BTreeMap::from([(8, Arc::from([5, 6])), (10, Arc::from([7]))]);
        ClientSessions { servers: BTreeMap::from([(2, Session { generation: 4, first_pending: 7, replies })]) }
    }

    #[test]
    fn snapshot_encoding_is_stable_and_round_trips() {
        let sessions = r#"{"2":{"generation":4,"first_pending":7,"replies":{"8":[5,6],"10":[7]}}}"#;
        let header = format!(r#"{{"format":2,"left":[3],"sessions":{sessions}}}"#);
        let length = u32::try_from(header.len()).unwrap().to_be_bytes();
        let stored = [b"MUSTHEAD".as_slice(), &length, header.as_bytes(), b"machine"].concat();
        assert_eq!(render_state(&mk_sessions(), &[3].into(), b"machine".to_vec()).unwrap(), stored);
        let (sessions, left, machine) = parse_state::<TestMachine>(&stored).unwrap();
        assert_eq!((&left, machine), (&[3].into(), b"machine".as_slice()));
        assert_eq!(render_state(&sessions, &left, machine.to_vec()).unwrap(), stored);
    }

    #[test]
    fn rendering_reuses_the_buffer_of_the_state() {
        let machine = Vec::with_capacity(4096);
        let buffer = machine.as_ptr();
        let rendered = render_state(&mk_sessions(), &BTreeSet::new(), machine).unwrap();
        assert_eq!(rendered.as_ptr(), buffer);
    }

    #[test]
    fn unknown_format_or_field_is_rejected() {
        for (book, says) in [(r#"{"format":3}"#, "format 3"), (r#"{"format":2,"extra":"hunter2"}"#, "Data error")] {
            let bytes = [b"MUSTHEAD\0\0\0".as_slice(), &[book.len() as u8], book.as_bytes()].concat();
            let refused = parse_state::<TestMachine>(&bytes).map(|_| ()).unwrap_err().to_string();
            assert!(refused.contains(says) && !refused.contains("hunter2"), "{refused}");
        }
        assert!(parse_state::<TestMachine>(b"MUSTHEAD\0\0\0\x09{}").is_err());
        assert!(parse_state::<TestMachine>(br#"{"notes":[]}"#).is_err());
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
            let _ = parse_state::<TestMachine>(&[MAGIC.as_slice(), &bytes].concat());
        }
    }
}
