//! Encoding of the commands in one log entry.

use std::sync::Arc;

use muster_state::Stamp;
use serde::{Deserialize, Serialize};

use super::{Error, describe_json_error, from_text, to_json};
use crate::machine::ReplicatedState;
use crate::proposal::{Proposal, ProposalHeader, ProposalId};
use crate::types::{Batch, Part};

/// A command together with its JSON encoding. It is serialized once, when it is proposed, so that
/// its size is known early.
pub struct Rendered<M: ReplicatedState> {
    command: M::Command,
    json: String,
}

impl<M: ReplicatedState> Rendered<M> {
    /// Serializes the command to JSON, and replaces it with what that JSON decodes to. The proposer
    /// therefore applies the same value as the other servers, and as its own log replay.
    ///
    /// # Errors
    /// Returns [`Error::Form`] if the command cannot be serialized, such as a map with non-string
    /// keys, or if no server could decode it.
    pub fn new(command: M::Command) -> Result<Self, Error> {
        let what = "a command";
        let json = serde_json::to_string(&command).map_err(|error| Error::form(what, describe_json_error(&error)))?;
        // The parser limits nesting, and a log entry holds its commands 2 levels deep.
        let form: BatchForm<M::Command> = from_text(what, &format!("{{\"now_ms\":0,\"commands\":[{json}]}}"))?;
        let command = form.commands.into_iter().next().ok_or_else(|| Error::form(what, "is empty"))?;
        Ok(Self { command, json })
    }

    /// Returns whether the command may be delayed for batching. See [`ReplicatedState::can_wait`].
    #[must_use]
    pub fn can_wait(&self) -> bool {
        M::can_wait(&self.command)
    }

    /// Returns the number of bytes that the command adds to a log entry.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.json.len() + 1
    }
}

/// Combines commands into one proposal.
#[must_use]
pub fn pack<M: ReplicatedState>(id: ProposalId, rendered: Vec<Rendered<M>>) -> Proposal<M> {
    let mut json = String::with_capacity(rendered.iter().map(Rendered::bytes).sum());
    for (at, one) in rendered.iter().enumerate() {
        if at > 0 {
            json.push(',');
        }
        json.push_str(&one.json);
    }
    Proposal { id, commands: rendered.into_iter().map(|one| one.command).collect(), json: json.into() }
}

/// Combines proposals into the payload of one log entry. A proposal paired with `Some(term)` may be
/// applied only in that Raft term.
#[must_use]
pub fn batch<M: ReplicatedState>(stamp: Stamp, proposals: &[(Option<u64>, Proposal<M>)]) -> Batch<M> {
    let bytes: usize = proposals.iter().map(|(_, proposal)| proposal.bytes() + 1).sum();
    let mut json = String::with_capacity(bytes + proposals.len() * 128 + 64);
    json.push_str(&format!("{{\"now_ms\":{},\"commands\":[", stamp.now_ms));
    for (at, (_, proposal)) in proposals.iter().enumerate() {
        if at > 0 {
            json.push(',');
        }
        json.push_str(&proposal.json);
    }
    json.push(']');
    if !proposals.is_empty() {
        let headers = proposals.iter().map(|(fence, proposal)| HeaderForm::new(*fence, proposal)).collect::<Vec<_>>();
        json.push_str(",\"proposals\":");
        json.push_str(&to_json(&headers));
    }
    json.push('}');
    let part = |(fence, proposal): &(Option<u64>, Proposal<M>)| Part {
        header: Some(ProposalHeader { id: proposal.id, fence: *fence }),
        commands: proposal.commands.clone(),
    };
    Batch::from_parts(stamp, proposals.iter().map(part).collect(), &json)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BatchForm<C> {
    now_ms: u64,
    commands: Vec<C>,
    proposals: Option<Vec<HeaderForm>>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct HeaderForm {
    server: u64,
    generation: u64,
    sequence: u64,
    first_pending: u64,
    commands: usize,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    fence: Option<u64>,
}

impl HeaderForm {
    fn new<M: ReplicatedState>(fence: Option<u64>, proposal: &Proposal<M>) -> Self {
        let ProposalId { server, generation, sequence, first_pending } = proposal.id;
        Self { server, generation, sequence, first_pending, commands: proposal.commands.len(), fence }
    }

    fn header(&self) -> ProposalHeader {
        let Self { server, generation, sequence, first_pending, fence, .. } = *self;
        ProposalHeader { id: ProposalId { server, generation, sequence, first_pending }, fence }
    }
}

/// Decodes the JSON payload of a log entry into a batch of commands.
///
/// # Errors
/// Returns [`Error::Form`] if the JSON is malformed or contains an unknown command.
pub fn parse_batch<M: ReplicatedState>(json: &str) -> Result<Batch<M>, Error> {
    let what = "a batch of commands";
    let form: BatchForm<M::Command> = from_text(what, json)?;
    let stamp = Stamp { now_ms: form.now_ms };
    let Some(headers) = form.proposals else {
        let all = Part { header: None, commands: form.commands.into() };
        return Ok(Batch::from_parts(stamp, [all].into(), json));
    };
    let counted = headers.iter().try_fold(0_usize, |sum, header| sum.checked_add(header.commands));
    if counted != Some(form.commands.len()) {
        return Err(Error::form(what, "the proposals' command counts do not match the batch"));
    }
    let mut commands = form.commands.into_iter();
    let part = |form: &HeaderForm| Part {
        header: Some(form.header()),
        commands: commands.by_ref().take(form.commands).collect(),
    };
    let parts: Arc<[Part<M>]> = headers.iter().map(part).collect();
    Ok(Batch::from_parts(stamp, parts, json))
}

#[cfg(test)]
mod tests {
    use muster_state::{CommandEnvelope, State, command::UpdateCluster, record::ClusterSpec};
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn mk_update(change: impl FnOnce(&mut ClusterSpec)) -> CommandEnvelope {
        let mut spec = ClusterSpec::default();
        change(&mut spec);
        UpdateCluster::new("c1".into(), 1, spec).into()
    }

    /// Returns the command as its proposer applies it, and as the other servers do.
    fn applied(command: CommandEnvelope) -> Result<[CommandEnvelope; 2], Error> {
        let id = ProposalId { server: 1, generation: 1, sequence: 1, first_pending: 1 };
        let own = batch::<State>(Stamp { now_ms: 1 }, &[(None, pack(id, vec![Rendered::new(command)?]))]);
        let other = parse_batch(own.json()).expect("an accepted command can be decoded");
        Ok([own, other].map(|batch| batch.parts()[0].commands[0].clone()))
    }

    #[test]
    fn proposer_does_not_apply_a_field_that_the_encoding_omits() {
        let [own, other] = applied(mk_update(|spec| spec.addons = Some(Vec::new()))).unwrap();
        assert_eq!(own, other);
    }

    #[test]
    fn command_that_is_nested_too_deeply_for_a_log_entry_is_not_proposed() {
        let nested = |depth| (0..depth).fold(json!(1), |inner, _| json!([inner]));
        let is_accepted = |depth: &u32| applied(mk_update(|spec| spec.kubeadm.kubelet = nested(*depth))).is_ok();
        assert!((1..30).contains(&(100..130).filter(is_accepted).count()));
    }

    proptest! {
        #[test]
        fn floats_survive_encoding(number in prop_oneof![Just(9.990_360_091_919_841e-9), any::<f64>()]) {
            let command = mk_update(|spec| spec.kubeadm.kubelet = json!({ "memoryThrottlingFactor": number }));
            prop_assert_eq!(applied(command.clone()).unwrap(), [command.clone(), command]);
        }
    }
}
