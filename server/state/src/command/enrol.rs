use std::collections::BTreeSet;

use muster_cluster::claim;
use serde::{Deserialize, Serialize};

mod admission;
mod lasting;
mod queue;
mod waiting;

pub(super) use queue::correct as correct_queue;
pub(super) use waiting::{is_due as is_return_due, let_back};

use super::{lock_node::lock_as_copied, record_hello::confirm::confirm, remove_node::remove};
use crate::{
    Bytes, Digest, NodeId, Phase, Reason, Refusal, State, TokenId,
    facts::Facts,
    limits,
    record::{Certificate, Identity, Instances, JobKinds, Labelling, Node, ProvedKey, Standing},
    state::{Change, Context},
};

/// Redeems a credential *and* binds a machine to its keys in one step. This is what makes a token
/// single-use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Enrol {
    /// Id for the machine if it is new, minted by the proposer.
    pub candidate: NodeId,
    /// Id of the token that the machine holds, and SHA-256 of that token's public key.
    pub token: Option<(TokenId, Digest)>,
    /// SHA-256 of the identity key's SPKI.
    pub key: Digest,
    /// PKCS#10, DER. The API layer has checked its signature.
    pub csr: Bytes,
    /// HPKE public key.
    pub sealing_key: Bytes,
    /// The hardware facts that the machine claims.
    pub facts: Facts,
    /// Address it came from.
    pub from: String,
    /// The lasting key that has signed these keys.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub lasting_key: Option<ProvedKey>,
}

/// What the machine may be told.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Enrolled {
    /// Its id.
    pub node: NodeId,
    /// It is let in: a certificate may be issued.
    pub admitted: bool,
    /// Its certificate, if one was issued for its present key and has not run out.
    pub certificate: Option<Certificate>,
    /// Why the machine waits, as a sentence.
    pub message: String,
}

/// What is decided about a machine, before anything is changed.
struct Decision {
    standing: Standing,
    /// The token that is redeemed.
    redeems: Option<TokenId>,
    /// The node that this machine was before it lost its keys.
    replaces: Option<NodeId>,
}

impl Enrol {
    pub(super) fn apply(mut self, state: &mut State, context: Context) -> Result<Enrolled, Refusal> {
        if self.csr.0.len() > limits::CSR_MAX {
            return Err(Refusal::invalid("csr", format!("is longer than {} bytes", limits::CSR_MAX)));
        }
        self.facts = self.facts.bounded();
        self.facts.check_length().map_err(|problem| Refusal::invalid("facts", problem))?;
        self.from = limits::clip_to(&self.from, limits::CLAIM_MAX);
        let known = state.index.by_key(&self.key).cloned();
        if self.worker(state).is_some() {
            // Its lasting key says who it is. A token in its image is not used up at each boot.
            self.token = None;
        }
        let id = match (self.come_back(state, context, known.as_ref().unwrap_or(&self.candidate))?, known) {
            (Some(id), _) => id,
            (None, Some(id)) => self.again(state, context, id)?,
            (None, None) => self.first_time(state, context)?,
        };
        let node = state.node(&id)?;
        let is_good =
            |issued: &Certificate| node.locked.is_none() && state.wall_ms(context.now_ms) < issued.not_after_ms;
        let certificate = node.identity.certificate.clone().filter(is_good);
        Ok(Enrolled { admitted: node.placement().is_some(), certificate, message: node.message.clone(), node: id })
    }

    /// Handles a known key: the machine lost an answer, or was off until its certificate expired.
    /// Proving a key here counts as using it, so a key of an earlier generation locks the node.
    fn again(self, state: &mut State, context: Context, id: NodeId) -> Result<NodeId, Refusal> {
        let node = state.node(&id)?;
        node.check_unlocked()?;
        match &node.standing {
            Standing::Denied(reason) => Err(Refusal::Denied(reason.clone())),
            // The machine from before a return has another sealing key too.
            Standing::Admitted(_)
                if node.identity.lasting_key.is_some() && node.identity.previous.contains(&self.key) =>
            {
                confirm(state, &id, &self.key).map(|()| id)
            }
            Standing::Admitted(_) if node.identity.sealing_key != self.sealing_key => {
                let problem = "is not the one that this machine enrolled with: its state directory is damaged; run `muster-agent reset` there, \
                               then approve it anew";
                Err(Refusal::invalid("sealing key", problem))
            }
            Standing::Admitted(_) => {
                if !node.identity.has_certificate_for(&self.key, state.wall_ms(context.now_ms)) {
                    state.check_lasting_key(node, self.lasting_key)?;
                }
                confirm(state, &id, &self.key)?;
                self.check_life(state, &id)?;
                self.note_clock(state, &id);
                Ok(id)
            }
            Standing::Pending { .. } => self.queued(state, context, id),
        }
    }

    /// Records that a node can't attach because of its clock, or that it can again.
    fn note_clock(self, state: &mut State, id: &NodeId) {
        let Some(node) = state.nodes.get_mut(id) else { return };
        if node.facts.wrong_clock != self.facts.wrong_clock {
            node.facts.wrong_clock = self.facts.wrong_clock;
            state.touch(id);
        }
    }

    /// Locks the node if its machine has since been another node, for example in another fleet.
    /// Nothing is then left of its join, so the record must not say that it has joined.
    fn check_life(&self, state: &mut State, id: &NodeId) -> Result<(), Refusal> {
        let was = self.facts.was_node.as_str();
        if state.node(id)?.attempt > 0 && !was.is_empty() && was != id.as_str() {
            let was = claim::word(was);
            let reason = format!(
                "its machine has been another node since ({was}), and what it did as this one does not count any more: `muster node remove {id}`, \
                 then approve the machine anew"
            );
            lock_as_copied(state, id, &reason);
        }
        Ok(())
    }

    /// Handles a machine that is still in the queue. It may have a token now, and what an approver
    /// saw may have changed.
    fn queued(self, state: &mut State, context: Context, id: NodeId) -> Result<NodeId, Refusal> {
        let node = state.node(&id)?;
        let Decision { standing, redeems, replaces } = self.decide(state, context, Some(node))?;
        let (was_probed, has_new_marks) =
            (node.probed_ms.is_some(), !crate::twins::same_marks(&node.facts, &self.facts));
        let is_expected = self.worker(state).is_some();
        take_place(state, replaces.as_ref());
        if matches!(standing, Standing::Admitted(_)) {
            state.readmit(&self.key, &self.facts);
        }
        redeem(state, redeems.as_ref(), &id);
        let (before, has_moved) = state.change_node(&id, |node| {
            (node.last_seen_ms, node.probed_ms) = (context.now_ms, None);
            node.enrolment_token = redeems.or(node.enrolment_token.take());
            let seen_differs = self.is_seen_differently(node);
            if seen_differs {
                // A TPM that is slow this time takes back nothing that it has signed.
                let earlier = node.identity.lasting_key.filter(|_| node.identity.sealing_key == self.sealing_key);
                node.identity.lasting_key = self.lasting_key.map(Into::into).or(earlier);
                node.facts = self.facts;
                node.identity.sealing_key = self.sealing_key;
                node.identity.csr = self.csr;
                node.facts_revision += 1;
            }
            let before = std::mem::replace(&mut node.standing, standing);
            let moved = before != node.standing;
            (before, moved || seen_differs)
        })?;
        lasting::look_for_others(state, &id, false);
        // A repeated request without changes wakes no watcher.
        if has_moved {
            if !is_expected {
                warn_of_conflict(state, &id, Some(&before));
            }
            state.touch(&id);
        } else if was_probed {
            state.changes.push(Change::Node(id.clone()));
        }
        if has_new_marks {
            state.probe_twins(&id);
        }
        Ok(id)
    }

    /// An approver would see something else than before.
    fn is_seen_differently(&self, node: &Node) -> bool {
        let identity = &node.identity;
        let has_new_key = self.lasting_key.is_some() && self.lasting_key != identity.lasting_key.map(|it| it.proved);
        has_new_key || node.facts != self.facts || identity.sealing_key != self.sealing_key || identity.csr != self.csr
    }

    fn first_time(self, state: &mut State, context: Context) -> Result<NodeId, Refusal> {
        if state.nodes.contains_key(&self.candidate) {
            return Err(Refusal::Exists { kind: "node".into(), name: self.candidate.to_string() });
        }
        let Decision { standing, redeems, replaces } = self.decide(state, context, None)?;
        let is_expected = self.worker(state).is_some();
        if matches!(standing, Standing::Pending { .. }) {
            // Strangers who fill the queue keep no worker out. Two places are for its lasting key:
            // one may be of the boot before.
            let has_place = self.lasting_key.is_some_and(|it| is_expected && state.waiting_with(&it.key).count() < 2);
            if !has_place {
                queue::check(state, &self.from)?;
            }
        } else {
            take_place(state, replaces.as_ref());
            state.readmit(&self.key, &self.facts);
        }
        redeem(state, redeems.as_ref(), &self.candidate);
        let id = self.candidate.clone();
        state.put_node(self.record(context, standing, redeems));
        if !is_expected {
            warn_of_conflict(state, &id, None);
        }
        warn_of_copy(state, &id);
        state.probe_twins(&id);
        lasting::look_for_others(state, &id, true);
        state.touch(&id);
        Ok(id)
    }

    fn identity(self) -> Identity {
        Identity {
            generation: 1,
            key: self.key,
            csr: self.csr,
            sealing_key: self.sealing_key,
            certificate: None,
            next: None,
            previous: Vec::new(),
            lasting_key: self.lasting_key.map(Into::into),
        }
    }

    fn record(mut self, context: Context, standing: Standing, enrolment_token: Option<TokenId>) -> Node {
        Node {
            id: self.candidate.clone(),
            created_ms: context.now_ms,
            facts: std::mem::take(&mut self.facts),
            facts_revision: 1,
            identity: self.identity(),
            standing,
            enrolment_token,
            phase: Phase::Discovered,
            message: String::new(),
            timeline: Vec::new(),
            locked: None,
            preflight: None,
            preflight_revision: 0,
            preflight_judged: 0,
            preflight_passed: false,
            boot_id: String::new(),
            instances: Instances::default(),
            agent_version: String::new(),
            rehearsed: false,
            last_seen_ms: context.now_ms,
            attempt: 0,
            steps: Vec::new(),
            jobs: Vec::new(),
            job_kinds: JobKinds::default(),
            labelling: Labelling::default(),
            failure: None,
            failures: 0,
            bootstrap_token: None,
            observation: None,
            missed_tasks: 0,
            attached: None,
            departure: None,
            probed_ms: None,
            other_than: BTreeSet::new(),
            upkeep: crate::record::NodeUpkeep::default(),
            maintenance: crate::record::maintenance::NodeMaintenance::default(),
            api: None,
            requests: Vec::new(),
            revision: 0,
        }
    }
}

/// Frees the place of the node that the machine was.
fn take_place(state: &mut State, former: Option<&NodeId>) {
    if let Some(former) = former {
        remove(state, former, "its machine has come back without its keys, with the node's own token");
    }
}

/// Uses up one use of the token. All checks were made earlier in the same command, so a use can't
/// be spent twice.
fn redeem(state: &mut State, token: Option<&TokenId>, node: &NodeId) {
    let Some(record) = token.and_then(|token| state.enrolment_tokens.get_mut(token)) else { return };
    record.used_by.push(node.clone());
    let (cluster, text) = (record.cluster.clone(), format!("enrolment token {} was used", record.id));
    state.event(false, Reason::TokenUsed, text, Some(cluster), Some(node.clone()));
}

/// Warns once that a node with the same hardware marks already exists.
fn warn_of_conflict(state: &mut State, id: &NodeId, before: Option<&Standing>) {
    let conflict = |standing: &Standing| match standing {
        Standing::Pending { conflict, .. } => conflict.clone(),
        Standing::Admitted(_) | Standing::Denied(_) => None,
    };
    let now = state.nodes.get(id).and_then(|node| conflict(&node.standing));
    if let Some(reason) = now.filter(|_| before.and_then(conflict).is_none()) {
        state.queue_event(true, Reason::DuplicateHardware, reason, id);
    }
}

/// Warns that a new machine has the disk, or a copy of the disk, of an existing node.
fn warn_of_copy(state: &mut State, id: &NodeId) {
    let was = state.nodes.get(id).map(|node| NodeId::from(node.facts.was_node.as_str()));
    if let Some(node) = was.and_then(|was| state.nodes.get(&was)).filter(|node| node.is_proven()) {
        let text = format!("its disk is that of {}, or a copy of it; it enrols as a machine of its own", node.label());
        state.queue_event(true, Reason::DiskOfAnother, text, id);
    }
}
