//! Whom a machine trusts for the instructions that it runs as root.

use std::time::Duration;

use muster_proto::join::v1 as proto;
use muster_trust::ServerVerifier;
use muster_trust::signed::ServerSignature;
use prost::Message as _;
use rustls_pki_types::UnixTime;

use crate::clock::unix_ms;
use crate::error::LinkError;

/// Checks that an instruction comes from a voter, since the machine carries it out as root: either
/// the server at the other end is one, or a voter has signed it.
pub(super) struct VoterCheck {
    /// Whether the server at the other end is a voter.
    pub(super) is_voter: bool,
    pub(super) verifier: ServerVerifier,
    pub(super) fleet: String,
    pub(super) node: String,
}

impl VoterCheck {
    pub(super) fn verified(&self, signed: proto::SignedInstruction) -> Result<proto::Instruction, LinkError> {
        let proto::SignedInstruction { instruction, signature, chain } = signed;
        let (to, by) = ((self.fleet.as_str(), self.node.as_str()), ServerSignature { chain, signature });
        let refused =
            |error: &dyn std::fmt::Display| LinkError::Protocol(format!("an instruction is not taken: {error}"));
        let now = UnixTime::since_unix_epoch(Duration::from_millis(unix_ms()));
        self.verifier.check_instruction(to, &instruction, &by, now).map_err(|error| refused(&error))?;
        proto::Instruction::decode(instruction.as_slice()).map_err(|error| refused(&error))
    }
}
