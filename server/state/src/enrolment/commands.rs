//! State machine commands for enrolment.

pub(crate) mod approve_node;
pub(crate) mod device_keys;
pub(crate) mod enrol;
pub(crate) mod queue;
pub(crate) mod removed_nodes;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{
    duplicate_hardware::are_two_machines,
    node_tokens::{NodeToken, NodeTokens},
};
use crate::{
    Bytes, CLOCK_TOLERANCE_MS, ClusterId, Digest, NodeId, NodeName, Reason, Refusal, State, TokenId,
    facts::{Facts, Selector},
    index::HardwareId,
    limits,
    message::{Message, msg},
    nodes::commands::lock_as_copied,
    record::{
        ApprovalStatus, BootstrapTokenState, Certificate, EnrolmentToken, NextIdentity, Node, TokenStatus,
        VerifiedDeviceKey,
    },
    state::{Change, Context},
};

/// Registers an enrolment token by its public key. The token's secret never leaves the user's CLI.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateEnrolmentToken {
    /// The token's public ID.
    pub id: TokenId,
    /// The SHA-256 of the token's public key.
    pub key_sha256: Digest,
    /// The cluster that the token enrols machines into.
    pub cluster: ClusterId,
    /// The node pool that the token enrols machines into. May be empty if the cluster spec lists
    /// `node_name` in a pool, or has only one pool.
    pub pool: String,
    /// The node name that the token is bound to, if any.
    pub node_name: Option<NodeName>,
    /// The selector that a machine must match to use the token.
    pub selector: Selector,
    /// The token's lifetime, in milliseconds.
    pub ttl_ms: u64,
    /// The number of times that the token can be used. If the token is bound to a node, each
    /// re-enrolment of that machine after losing its keys counts as a use.
    pub uses: u32,
}

impl CreateEnrolmentToken {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        let named = self.node_name.as_ref().and_then(|name| cluster.spec.named_node(name));
        let pool = match (&self.pool, named) {
            (pool, Some((of_name, _))) if pool.is_empty() || *pool == of_name.name => of_name.name.clone(),
            (pool, Some((of_name, node))) => {
                let problem = msg::node_in_other_pool(&node.name, &of_name.name, &pool);
                return Err(Refusal::invalid("pool", problem));
            }
            (pool, None) if pool.is_empty() && cluster.spec.pools.len() == 1 => cluster.spec.pools[0].name.clone(),
            (pool, None) if pool.is_empty() => {
                return Err(Refusal::invalid("pool", msg::token_pool_required()));
            }
            (pool, None) => pool.clone(),
        };
        let Some(role) = cluster.spec.pool(&pool).map(|pool| pool.role) else {
            return Err(Refusal::not_found("pool", pool));
        };
        if let Some(name) = &self.node_name {
            cluster
                .spec
                .check_name_for(role, name)
                .map_err(|_| Refusal::invalid("node_name", msg::api_server_name(name)))?;
        }
        if self.uses == 0 {
            return Err(Refusal::invalid("uses", msg::at_least_one()));
        }
        if self.uses > limits::TOKEN_USES_MAX {
            return Err(Refusal::invalid("uses", msg::at_most(&limits::TOKEN_USES_MAX)));
        }
        // All kinds of tokens share one namespace, because `muster token revoke` takes any kind.
        if state.is_token_id_taken(&self.id) {
            return Err(Refusal::Exists { kind: "token".into(), name: self.id.to_string() });
        }
        if state.enrolment_tokens.len() >= limits::ENROLMENT_TOKENS_MAX {
            return Err(Refusal::full(msg::enrolment_tokens(), limits::ENROLMENT_TOKENS_MAX));
        }
        self.insert(pool, state, context);
        Ok(())
    }

    /// Stores the token. The caller must have validated the command.
    pub(crate) fn insert(self, pool: String, state: &mut State, context: Context) {
        let whom = self.node_name.as_ref().map_or_else(|| msg::pool(&pool), |name| msg::node(&name));
        state.event(
            false,
            Reason::TokenCreated,
            msg::enrolment_token_created(&self.id, &whom),
            Some(self.cluster.clone()),
            None,
        );
        let token = EnrolmentToken {
            id: self.id.clone(),
            key_sha256: self.key_sha256,
            cluster: self.cluster,
            pool,
            node_name: self.node_name,
            selector: self.selector,
            created_ms: context.now_ms,
            expires_ms: context.now_ms.saturating_add(self.ttl_ms),
            uses: self.uses,
            used_by: Vec::new(),
            revoked_ms: None,
            misuses: 0,
        };
        state.index.enrolment_tokens.add(&token.cluster, &token.id);
        state.enrolment_tokens.insert(self.id, token);
        state.changes.push(Change::Other);
    }
}

/// Denies a pending machine. Its key is rejected from now on. Even with a new key, the machine
/// cannot be admitted automatically by a pool's enrolment token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DenyNode {
    /// The pending machine.
    pub node: NodeId,
    /// The reason, which is shown on the machine's console.
    pub reason: String,
}

impl DenyNode {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if matches!(node.approval_status, ApprovalStatus::Admitted(_)) {
            let problem = msg::denial_after_approval();
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        let reason = Message::user_reason_or(&self.reason, msg::no_reason_given());
        state.change_node(&self.node, |node| node.approval_status = ApprovalStatus::Denied(reason.clone()))?;
        if let Some(node) = state.nodes.get(&self.node).cloned() {
            state.remember_removed(&node, &reason);
        }
        state.node_event(true, Reason::NodeDenied, reason, &self.node);
        state.refresh_node(&self.node);
        Ok(())
    }
}

/// Stores the certificate for a node's key, unless one is already stored. Replies with the stored
/// certificate, which is the one to send to the node.
///
/// A stored certificate is replaced if it has expired (the machine was powered off for days), or if
/// it was issued by a server whose clock was ahead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IssueCertificate {
    /// The node.
    pub node: NodeId,
    /// The key that the certificate was issued for: the node's current or next key.
    pub key: Digest,
    /// The signed certificate.
    pub certificate: Certificate,
}

impl IssueCertificate {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<Certificate, Refusal> {
        let (node, wall_ms) = (state.node(&self.node)?, state.wall_ms(context.now_ms));
        node.check_unlocked()?;
        if !node.has_verified_key() {
            return Err(Refusal::FactsChanged { what: msg::identity_key() });
        }
        node.check_approved()?;
        let Some(node) = state.nodes.get_mut(&self.node) else { return Err(Refusal::not_found("node", self.node)) };
        let slot = if node.identity.key == self.key {
            &mut node.identity.certificate
        } else if let Some(next) = node.identity.next.as_mut().filter(|next| next.key == self.key) {
            &mut next.certificate
        } else {
            return Err(Refusal::FactsChanged { what: msg::identity_key() });
        };
        let has_run_out = slot.take_if(|stored| stored.not_after_ms <= wall_ms).is_some();
        // All certificates have the same lifetime, so one that expires after a new one is not valid
        // yet. Half the clock tolerance allows for the delay between signing and this command.
        slot.take_if(|stored| {
            stored.not_after_ms.saturating_sub(self.certificate.not_after_ms) > CLOCK_TOLERANCE_MS / 2
        });
        let stored = slot.get_or_insert(self.certificate).clone();
        if has_run_out {
            let text = msg::expired_certificate_replaced();
            state.node_event(false, Reason::IdentityVerified, text, &self.node);
        }
        state.changes.push(Change::Node(self.node));
        Ok(stored)
    }
}

/// Removes machines from the approval queue, and replies with the number removed. A machine that
/// has since been approved, denied or locked is kept.
///
/// The machines are not added to the list of removed hardware. Otherwise an unapproved client could
/// block a real machine by reporting its hardware identifiers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemovePendingNodes {
    /// The machines to remove, at most [`limits::PENDING_MAX`].
    pub nodes: Vec<NodeId>,
}

impl RemovePendingNodes {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<u32, Refusal> {
        if self.nodes.len() > limits::PENDING_MAX {
            return Err(Refusal::invalid("nodes", msg::too_many_entries(&limits::PENDING_MAX)));
        }
        let mut removed = 0;
        for id in self.nodes {
            if state.nodes.get(&id).is_some_and(|node| node.pending_from().is_some() && node.locked.is_none()) {
                state.take_node(&id);
                state.changes.push(Change::Node(id));
                removed += 1;
            }
        }
        if removed > 0 {
            state.event(false, Reason::PendingNodesRemoved, msg::queue_entries_removed(&removed), None, None);
        }
        Ok(removed)
    }
}

/// Extends an enrolment token that is not spent or revoked. Replies with its new expiry, in Unix
/// milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewEnrolmentToken {
    /// The token's public ID.
    pub id: TokenId,
    /// The new lifetime in milliseconds, counted from now.
    pub ttl_ms: u64,
}

impl RenewEnrolmentToken {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<u64, Refusal> {
        let Some(token) = state.enrolment_tokens.get_mut(&self.id) else {
            return Err(Refusal::not_found(msg::kind_enrolment_token(), self.id));
        };
        match token.approval_status(context.now_ms) {
            TokenStatus::Revoked => return Err(Refusal::TokenRevoked(self.id)),
            TokenStatus::Spent => return Err(Refusal::TokenSpent(self.id)),
            TokenStatus::Live | TokenStatus::Expired => {}
        }
        token.expires_ms = context.now_ms.saturating_add(self.ttl_ms);
        let expires_ms = token.expires_ms;
        state.changes.push(Change::Other);
        Ok(expires_ms)
    }
}

/// Registers a new identity key and sealing key for a node, and replies with their generation number.
///
/// If a renewal with a different key is already pending, the node is locked (quarantined) as a
/// suspected clone, and the reply is 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewIdentity {
    /// The node.
    pub node: NodeId,
    /// The fingerprint of the node's current identity key.
    pub key: Digest,
    /// The generation number of the node's current identity key, which increases with each renewal.
    pub generation: u64,
    /// The new key.
    pub new_key: Digest,
    /// The PKCS#10 request for the new key, as DER.
    pub csr: Bytes,
    /// The new HPKE public key.
    pub sealing_key: Bytes,
    /// The machine's device key (a key in its TPM or firmware), if it signed the new identity key.
    /// This is also how a node first registers a device key that is stored in firmware.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub device_key: Option<VerifiedDeviceKey>,
}

impl RenewIdentity {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<u64, Refusal> {
        let node = state.node(&self.node)?;
        node.check_unlocked()?;
        node.check_approved()?;
        if self.csr.0.len() > limits::CSR_MAX {
            return Err(Refusal::invalid("csr", msg::too_long(&limits::CSR_MAX)));
        }
        let identity = &node.identity;
        if identity.key != self.key {
            return Err(Refusal::FactsChanged { what: msg::identity_key() });
        }
        if identity.generation != self.generation {
            return Err(Refusal::WrongGeneration { given: self.generation, current: identity.generation });
        }
        let is_own_next = identity.next.as_ref().is_some_and(|next| next.key == self.new_key);
        if state.index.by_key(&self.new_key).is_some() && !is_own_next {
            return Err(Refusal::invalid("csr", msg::renewal_needs_new_key()));
        }
        if self.sealing_key == identity.sealing_key {
            return Err(Refusal::invalid("sealing_key", msg::renewal_needs_new_key()));
        }
        if identity.next.is_some() && !identity.has_keys(&self.new_key, &self.sealing_key) {
            if state.forced_renewals_left(node) > 0 {
                state.lock_as_contested(&self.node);
            } else {
                lock_as_copied(state, &self.node, msg::conflicting_renewals());
            }
            return Ok(0);
        }
        state.check_device_key(node, self.device_key)?;
        let first = self.device_key.filter(|proved| proved.in_firmware && state.wants_firmware_key(node));
        let (key, csr, sealing_key) = (self.new_key, self.csr, self.sealing_key);
        let generation = state.change_node(&self.node, |node| {
            node.identity
                .next
                .get_or_insert(NextIdentity { key, csr, sealing_key, certificate: None, device_key: None })
                .device_key = first;
            node.identity.generation + 1
        })?;
        state.changes.push(Change::Node(self.node));
        Ok(generation)
    }
}

/// Revokes a token. An enrolment or server token becomes invalid; a bootstrap token is deleted from
/// its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RevokeToken {
    /// The public ID of a token of any kind.
    pub id: TokenId,
}

impl RevokeToken {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if state.server_tokens.remove(&self.id).is_some() {
            // A server token grants no access by itself, so it is simply deleted.
            state.event(false, Reason::TokenRevoked, msg::server_token_revoked(&self.id), None, None);
            state.changes.push(Change::TokenGone(self.id));
            state.request_backup();
            return Ok(());
        }
        let cluster = if let Some(token) = state.enrolment_tokens.get_mut(&self.id) {
            if token.revoked_ms.is_some() {
                return Ok(());
            }
            token.revoked_ms = Some(context.now_ms);
            token.cluster.clone()
        } else if let Some(token) = state.bootstrap_tokens.get(&self.id) {
            let (cluster, now) = (token.cluster.clone(), token.state);
            let was_held = state.end_holds(&self.id);
            match now {
                BootstrapTokenState::Minted | BootstrapTokenState::Present => state.revoke_bootstrap_token(&self.id),
                BootstrapTokenState::Ending | BootstrapTokenState::Deleted if was_held => {}
                BootstrapTokenState::Ending | BootstrapTokenState::Deleted => return Ok(()),
            }
            cluster
        } else {
            return Err(Refusal::not_found("token", self.id));
        };
        state.event(false, Reason::TokenRevoked, msg::token_revoked(&self.id), Some(cluster), None);
        state.request_backup();
        state.changes.push(Change::Other);
        Ok(())
    }
}

/// The maximum size of `Node::other_than`, the set of nodes known to be different machines despite
/// matching hardware identifiers. A real machine needs 1 or 2 entries, but an unapproved client may
/// report the identifiers of many nodes.
const OTHER_THAN_MAX: usize = 16;

impl State {
    /// Returns the pending machines that share a hardware identifier with `facts` and may be the
    /// same machine, ordered by ID.
    pub(crate) fn waiting_like(&self, facts: &Facts) -> impl Iterator<Item = &Node> {
        // This runs at every hello, and usually no machine is pending.
        let marks = self.index.has_claims().then(|| HardwareId::of(facts)).into_iter().flatten();
        let ids: BTreeSet<&NodeId> = marks.flat_map(|mark| self.index.pending_with(&mark)).collect();
        ids.into_iter().filter_map(|id| self.nodes.get(id)).filter(|node| !are_two_machines(&node.facts, facts))
    }

    /// Emits a warning event if the node has the same machine-id as another.
    pub(crate) fn warn_of_machine_id(&mut self, id: &NodeId) {
        if let Some(warning) = self.nodes.get(id).and_then(|node| self.shared_machine_id(node)) {
            self.node_event(true, Reason::DuplicateHardware, warning, id);
        }
    }

    /// Records that a node's agent has responded. This proves that any pending machine with the
    /// same hardware identifiers is a different machine.
    pub(crate) fn record_probe_answer(&mut self, id: &NodeId) {
        for waiting in self.wake_waiting_like(id) {
            let machine = self.nodes.get_mut(&waiting).filter(|it| it.other_than.len() < OTHER_THAN_MAX);
            machine.into_iter().for_each(|machine| machine.other_than.extend([id.clone()]));
        }
    }

    /// Notifies the watchers of pending machines that share a node's hardware identifiers, because
    /// the status of those machines depends on whether the node is connected. Returns their IDs.
    pub(crate) fn wake_waiting_like(&mut self, id: &NodeId) -> Vec<NodeId> {
        let like = self.nodes.get(id).into_iter().flat_map(|node| self.waiting_like(&node.facts));
        let like: Vec<NodeId> = like.map(|machine| machine.id.clone()).collect();
        self.changes.extend(like.iter().cloned().map(Change::Node));
        like
    }

    /// Records that a node name was used in a cluster, so that it is never assigned automatically
    /// to another machine.
    pub(crate) fn remember_name(&mut self, cluster: &ClusterId, name: &NodeName) {
        let Some(cluster) = self.clusters.get_mut(cluster) else { return };
        let past = &mut cluster.past_names;
        if past.names.len() < limits::PAST_NAMES_MAX {
            past.names.insert(name.clone());
        } else if !past.names.contains(name) {
            past.incomplete = true;
        }
    }

    /// Stores the tokens of nodes that have not enrolled and still need one. The caller must have
    /// validated the tokens.
    pub(crate) fn store_node_tokens(&mut self, cluster: &ClusterId, given: NodeTokens, context: Context) {
        if given.tokens.is_empty() {
            return;
        }
        let mut live = self.live_node_tokens(cluster, context.now_ms);
        let named = self.clusters.get(cluster).into_iter().flat_map(|cluster| cluster.spec.named_nodes());
        let pools: BTreeMap<_, _> = named.map(|(pool, node)| (node.name.clone(), pool.name.clone())).collect();
        for NodeToken { node, id, key_sha256 } in given.tokens {
            let pool = pools.get(&node).cloned();
            let earlier = live.remove(&node).unwrap_or_default();
            let is_here = self.node_named(cluster, &node).is_some();
            let Some(pool) = pool.filter(|_| !is_here && (earlier.is_empty() || given.replace)) else { continue };
            for earlier in earlier {
                let text = msg::token_replaced(&earlier, &node);
                self.event(false, Reason::TokenRevoked, text, Some(cluster.clone()), None);
                if let Some(token) = self.enrolment_tokens.get_mut(&earlier) {
                    token.revoked_ms = Some(context.now_ms);
                }
            }
            let (node_name, selector, ttl_ms) = (Some(node), Selector::default(), given.ttl_ms);
            let (cluster, of_pool) = (cluster.clone(), pool.clone());
            let token =
                CreateEnrolmentToken { id, key_sha256, cluster, pool: of_pool, node_name, selector, ttl_ms, uses: 1 };
            token.insert(pool, self, context);
        }
    }
}
