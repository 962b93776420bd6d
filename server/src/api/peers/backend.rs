//! What this server does for its peers: it reports the state of the Raft group, and does for relays
//! whatever needs a voter.

use std::io;

use muster_secrets::pki::CertificateRequest;
use muster_state::{
    Bytes, NodeId, Refusal, State,
    command::{Enrolled, RecordHello, ServerRequested},
    record::{AuditRecord, Certificate},
};
use muster_trust::{
    signed::attachment,
    statement::{Purpose, verify_for},
};
use prost::Message as _;

use crate::{
    api::{
        join::{VOTERS_ONLY, instruction, is_control_plane},
        wire::statement,
    },
    ledger::MembershipError,
    operations::{
        NotAVoter, Server, admit_server, audit_log, enrol_machine, kubelet_certificate, lasting_key, signing, snapshots,
    },
    peers::{
        backend::{
            AttachmentAsk, Backend, CertificateAsk, InstructionAsk, KubeletCertificateAsk, ProofAsk, ServerInfo,
            SignError, SignedInstruction, SnapshotAsk,
        },
        leader::{Progress, has_known_leader},
    },
};

#[async_trait::async_trait]
impl Backend for Server {
    fn standing(&self, id: u64) -> ServerInfo {
        let member = self.ledger.status().members.get(&id).map(|member| member.voter);
        self.ledger.read(|state| {
            let (removed, generation) = match state.servers.get(&id) {
                Some(server) => (server.standing.is_removed(), server.generation),
                // Its number was given, and its record is gone: it was removed so long ago that it
                // was forgotten.
                None => (member.is_none() && id <= state.last_server, 0),
            };
            let (votes, state_version) = (member.unwrap_or_default(), state.version);
            ServerInfo { member: member.is_some(), votes, removed, generation, state_version }
        })
    }

    fn has_known_leader(&self) -> bool {
        has_known_leader(&self.ledger.status())
    }

    fn progress(&self) -> Result<Progress, Option<u64>> {
        let status = self.ledger.status();
        Progress::of(&status).ok_or(status.leader)
    }

    async fn hand_over(&self, to: u64) -> Result<(), MembershipError> {
        self.ledger.hand_over_leadership(to).await
    }

    async fn enrol(&self, _: u64, proof: ProofAsk) -> Result<Enrolled, SignError> {
        self.keys()?;
        let claims = statement::parse_machine(&proof.statement.0).map_err(SignError::Statement)?;
        enrol_machine::admit(self, claims, proof).await
    }

    fn nonce(&self) -> Result<[u8; 32], SignError> {
        self.keys()?;
        lasting_key::own_nonce()
    }

    async fn request_server(&self, _: u64, proof: ProofAsk) -> Result<ServerRequested, SignError> {
        self.keys()?;
        let claims = statement::parse_server(&proof.statement.0).map_err(SignError::Statement)?;
        admit_server::admit(self, claims, proof).await
    }

    async fn certify(&self, _: u64, ask: CertificateAsk) -> Result<(u64, Certificate), SignError> {
        read_for_relay(self, |_| ()).await?;
        signing::certify(self, ask).await
    }

    async fn certify_kubelet(&self, ask: KubeletCertificateAsk) -> Result<Bytes, SignError> {
        read_for_relay(self, |_| ()).await?;
        kubelet_certificate::issue(self, ask).await
    }

    async fn attach(&self, from: u64, AttachmentAsk { hello, signature }: AttachmentAsk) -> Result<(), SignError> {
        self.keys()?;
        if self.ledger.read(|state| is_control_plane(state, &hello.node)) {
            return Err(SignError::Request(VOTERS_ONLY.to_owned()));
        }
        let not_signed = || SignError::Statement("the machine has not signed that it is attached there".to_owned());
        let key =
            hello.key.filter(|_| hello.stream.is_some_and(|stream| stream.server == from)).ok_or_else(not_signed)?;
        // A machine with an old key is sent to an enrolment listener, like a removed node. It
        // proves that key there, which is how a copy is detected.
        let unknown = || SignError::from(Refusal::not_found("key", key));
        let request = self
            .ledger
            .read(|state| state.node(&hello.node)?.identity.request_of(&key).cloned().ok_or_else(unknown))?;
        let request = CertificateRequest::parse(&request.0).map_err(|_| not_signed())?;
        let (fleet, server) = (self.fleet.as_str(), from.to_string());
        let statement = attachment(fleet, hello.node.as_str(), &server, hello.instance, hello.streams);
        let signed = verify_for(Purpose::Attachment, request.spki_der(), &statement, &signature.0);
        signed.map_err(|_| not_signed())?;
        Ok(self.ledger.propose(RecordHello { relayed: true, ..hello }).await?)
    }

    async fn is_attached(&self, from: u64, node: &NodeId) -> bool {
        let look = |state: &State| is_relayed_by(state, from, node);
        // This server may not have applied yet what the relay has seen.
        self.ledger.read(look) || self.ledger.linearizable_read(look).await.unwrap_or_default()
    }

    async fn audit_records(&self, after: u64) -> io::Result<Vec<AuditRecord>> {
        audit_log::after(self, after).await
    }

    async fn snapshot(&self, from: u64, ask: SnapshotAsk) -> Result<Bytes, SignError> {
        let SnapshotAsk::Read { id, offset } = ask;
        snapshots::read_for(self, from, id, offset).await
    }

    async fn instruct(
        &self,
        from: u64,
        InstructionAsk { node, key }: InstructionAsk,
    ) -> Result<SignedInstruction, SignError> {
        if !self.speaks_to_machines() {
            return Err(NotAVoter.into());
        }
        let found = read_for_relay(self, |state| {
            is_relayed_by(state, from, &node).then(|| instruction::current(state, &node, &key)).flatten()
        });
        let Some(current) = found.await? else {
            tracing::info!(from, %node, "a relay asked for the instruction of a node that is not attached to it");
            return Err(SignError::Moved);
        };
        let message = instruction::finish(self, (&node, key), &current).await?.encode_to_vec();
        let signed = self.identity.sign_instruction(self.fleet.as_str(), node.as_str(), &message);
        let by = signed.map_err(|err| {
            tracing::error!(err = %err, "an instruction could not be signed");
            SignError::Failed
        })?;
        Ok(SignedInstruction { instruction: Bytes(message), by })
    }
}

/// Checks whether relay `from` may speak for the node. It never may for a control plane, even for
/// one that attached while that server was still a voter.
fn is_relayed_by(state: &State, from: u64, node: &NodeId) -> bool {
    let attached = state.nodes.get(node).and_then(|node| node.attached);
    attached.is_some_and(|at| at.server == from) && !is_control_plane(state, node)
}

/// A linearizable read, so the state includes whatever the relay has seen. A server without keys
/// refuses, so that the relay asks another.
async fn read_for_relay<T>(server: &Server, look: impl FnOnce(&State) -> T + Send) -> Result<T, SignError> {
    server.keys()?;
    server.ledger.linearizable_read(look).await.map_err(|error| SignError::Unavailable(error.to_string()))
}

#[cfg(test)]
mod tests;
