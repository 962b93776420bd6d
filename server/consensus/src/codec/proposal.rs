//! The wire encoding of a proposal sent between servers. It is never stored.
//!
//! ```text
//! proposal = format:u8 server:u64be generation:u64be sequence:u64be first_pending:u64be commands      JSON, with commas between
//! ```

use super::{Error, FORMAT, from_json};
use crate::machine::ReplicatedState;
use crate::proposal::{Proposal, ProposalId};

const HEAD_BYTES: usize = 1 + 4 * 8;

/// Encodes a proposal for the wire.
#[must_use]
pub fn render_proposal<M: ReplicatedState>(proposal: &Proposal<M>) -> Vec<u8> {
    let ProposalId { server, generation, sequence, first_pending } = proposal.id;
    let mut bytes = Vec::with_capacity(HEAD_BYTES + proposal.bytes());
    bytes.push(FORMAT);
    for number in [server, generation, sequence, first_pending] {
        bytes.extend_from_slice(&number.to_be_bytes());
    }
    bytes.extend_from_slice(proposal.json.as_bytes());
    bytes
}

/// Decodes the output of [`render_proposal`].
///
/// # Errors
/// Returns an [`Error`] if the bytes are malformed, have an unsupported format, contain no commands
/// or contain an unknown command.
pub fn parse_proposal<M: ReplicatedState>(bytes: &[u8]) -> Result<Proposal<M>, Error> {
    let what = "a proposal";
    let (head, json) = bytes.split_at_checked(HEAD_BYTES).ok_or_else(|| Error::form(what, "too short"))?;
    if head[0] != FORMAT {
        return Err(Error::Format { what, found: head[0].into() });
    }
    let (numbers, _) = head[1..].as_chunks::<8>();
    let number = |at: usize| numbers.get(at).map_or(0, |bytes| u64::from_be_bytes(*bytes));
    let id = ProposalId { server: number(0), generation: number(1), sequence: number(2), first_pending: number(3) };
    // Parse the commands as a JSON list, which is how they will appear in an entry.
    let list = [b"[", json, b"]"].concat();
    let commands: Vec<M::Command> = from_json(what, &list)?;
    let json = std::str::from_utf8(json).map_err(|_| Error::form(what, "not UTF-8"))?;
    if commands.is_empty() {
        return Err(Error::form(what, "no commands"));
    }
    Ok(Proposal { id, commands: commands.into(), json: json.into() })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::codec::{Rendered, pack};
    use crate::machine::test_machine::{TestMachine, Write};

    fn mk_proposal(texts: &[&str]) -> Proposal<TestMachine> {
        let commands: Vec<_> = texts.iter().map(|text| Rendered::new(Write::new(*text)).unwrap()).collect();
        pack(ProposalId { server: 3, generation: 0x0102, sequence: 9, first_pending: 7 }, commands)
    }

    #[test]
    fn wire_encoding_is_stable() {
        let head = "0200000000000000030000000000000102".to_owned() + "00000000000000090000000000000007";
        let bytes = render_proposal(&mk_proposal(&["a", "b"]));
        assert_eq!(hex::encode(&bytes[..33]), head);
        assert_eq!(std::str::from_utf8(&bytes[33..]).unwrap(), r#"{"text":"a"},{"text":"b"}"#);
    }

    #[test]
    fn invalid_proposal_is_rejected_and_the_error_does_not_leak_its_content() {
        let whole = render_proposal(&mk_proposal(&["hunter2", "b"]));
        let first_ends = 33 + r#"{"text":"hunter2"}"#.len();
        for length in (0..whole.len()).filter(|length| *length != first_ends) {
            let refused = parse_proposal::<TestMachine>(&whole[..length]).unwrap_err().to_string();
            assert!(!refused.contains("hunter2"), "{refused}");
        }
        let later = [vec![3], whole[1..].to_vec()].concat();
        assert!(parse_proposal::<TestMachine>(&later).unwrap_err().to_string().contains("format 3"));
    }

    #[test]
    fn json_injection_in_proposal_is_rejected() {
        let head = &render_proposal(&mk_proposal(&["a"]))[..33];
        for json in [
            r#"{"text":"a"}],"proposals":[{"text":"b"}"#,
            r#"{"text":"a"}]"#,
            r#"[{"text":"a"}]"#,
            r#"{"text":"a"},"#,
            r#"{"text":"a"} {"text":"b"}"#,
            "",
        ] {
            assert!(parse_proposal::<TestMachine>(&[head, json.as_bytes()].concat()).is_err(), "{json}");
        }
    }

    proptest! {
        #[test]
        fn proposal_round_trips(texts in prop::collection::vec(".*", 1..9)) {
            let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
            let sent = mk_proposal(&texts);
            let read = parse_proposal::<TestMachine>(&render_proposal(&sent)).unwrap();
            prop_assert_eq!(read.id, sent.id);
            prop_assert_eq!(read.commands(), texts.into_iter().map(Write::new).collect::<Vec<_>>());
            prop_assert_eq!(read.bytes(), sent.bytes());
        }

        #[test]
        fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
            let _ = parse_proposal::<TestMachine>(&bytes);
        }
    }
}
