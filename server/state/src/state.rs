//! The state itself and the one way in: [`State::apply`], which hands each command to its rule.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Command, CommandEnvelope, NodeId, NodeName, Phase, Reason, Refusal, Reply, TokenId, TypedCommand,
    audit::Action,
    bytes::Digest,
    command::Request,
    index::Index,
    limits, node_phase,
    planted::{Bug, is_planted},
    queue::QueueEvents,
    record::{
        AuditLog, BootstrapToken, BootstrapTokenState, Cluster, Comparison, EnrolmentToken, Event, Fleet, Node,
        Operator, PhaseEntry, RemovedNode, Rollback, ServerRecord, ServerStanding, ServerToken, Standing,
    },
    version::Version,
    weight::Weight,
};

/// When a command was proposed. Set in one place, by the proposing leader, from what a majority of
/// the voters' clocks say; time never goes back in the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stamp {
    /// Milliseconds since the Unix epoch.
    pub now_ms: u64,
}

/// What a command changed, so that exactly the streams concerned wake.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// What a node is told, or what is shown of it.
    Node(NodeId),
    /// A cluster's record.
    Cluster(ClusterId),
    /// One of Muster's servers, or the data keys it holds.
    Server(u64),
    /// An event was added.
    Event(u64),
    /// The fleet's own record, its data keys, or what its servers found when they compared their
    /// states.
    Fleet,
    /// A token is forgotten. A list of the tokens no longer shows that it was there.
    TokenGone(TokenId),
    /// Tokens, permits: something for the conductor to look at.
    Other,
}

/// The outcome of one command.
#[derive(Debug)]
pub struct Applied {
    /// For whoever proposed it.
    pub reply: Result<Reply, Refusal>,
    /// For everybody else.
    pub changes: Vec<Change>,
}

/// A stored reply, so that a retry gets the same answer and is not executed again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StoredReply {
    pub(crate) command: String,
    pub(crate) digest: Digest,
    pub(crate) at_ms: u64,
    pub(crate) reply: Result<Reply, Refusal>,
}

/// All that is replicated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct State {
    /// The version in force: what an entry of the log may hold, and what it does. A snapshot begins
    /// with it.
    #[serde(skip)]
    pub version: Version,
    /// The latest stamp seen. Never goes back.
    pub now_ms: u64,
    /// How far that time is ahead of the servers' clock, in milliseconds.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub clock_lead_ms: u64,
    /// The installation, once founded.
    pub fleet: Option<Fleet>,
    /// Clusters by id.
    pub clusters: BTreeMap<ClusterId, Cluster>,
    /// Machines by id.
    pub nodes: BTreeMap<NodeId, Node>,
    /// Machines that were removed or denied, by the id they had.
    pub removed_nodes: BTreeMap<NodeId, RemovedNode>,
    /// SHA-256 of the lasting keys that were seen in two machines.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) copied_lasting_keys: BTreeSet<Digest>,
    /// The latest certificate expiry of any node that is gone, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) left_certified_until_ms: u64,
    /// Set once a machine has proved that this data was rolled back.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub rollback: Option<Rollback>,
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) queue_events: QueueEvents,
    /// Enrolment tokens by public id.
    pub enrolment_tokens: BTreeMap<TokenId, EnrolmentToken>,
    /// Bootstrap tokens by public id.
    pub bootstrap_tokens: BTreeMap<TokenId, BootstrapToken>,
    /// Number of the last task or order. The jobs themselves stand on their nodes.
    pub last_job: u64,
    /// Muster's own servers by number.
    pub servers: BTreeMap<u64, ServerRecord>,
    /// The highest number that a server ever had; none is used twice.
    pub last_server: u64,
    /// Tokens for servers that ask to join, by public id.
    pub server_tokens: BTreeMap<TokenId, ServerToken>,
    /// Who commands the fleet, by name. Those who were revoked stay, so that their keys never count
    /// again.
    pub operators: BTreeMap<String, Operator>,
    /// What voters said of their states, by the last entry of each window.
    pub comparisons: BTreeMap<u64, Comparison>,
    /// The latest events, oldest first.
    pub events: VecDeque<Event>,
    /// Sequence of the last event.
    pub last_event: u64,
    /// Who did what, and who was given which secret.
    pub audit: AuditLog,
    pub(crate) replies: BTreeMap<String, StoredReply>,
    /// How large the state is.
    pub(crate) weight: Weight,
    /// The same keys by age, rebuilt from `replies`.
    #[serde(skip)]
    pub(crate) replies_by_age: BTreeSet<(u64, String)>,
    /// Indexes of the nodes, rebuilt from `nodes`.
    #[serde(skip)]
    pub(crate) index: Index,
    #[serde(skip)]
    pub(crate) changes: Vec<Change>,
}

/// What a command may know besides its own input.
#[derive(Clone, Copy, Debug)]
pub struct Context {
    /// The state's time while the command runs.
    pub now_ms: u64,
    /// Bytes that a snapshot may have.
    pub(crate) room: u64,
}

impl State {
    /// Carries out one committed command.
    pub fn apply(&mut self, stamp: Stamp, envelope: CommandEnvelope) -> Applied {
        self.apply_within(limits::STATE_BYTES_MAX, stamp, envelope)
    }

    /// Like `apply`, with a snapshot limit of `room` bytes. For tests.
    pub fn apply_within(&mut self, room: u64, stamp: Stamp, envelope: CommandEnvelope) -> Applied {
        self.now_ms = self.now_ms.max(stamp.now_ms);
        let context = Context { now_ms: self.now_ms, room };
        let reply = match envelope.request {
            None => self.carry_out(None, envelope.command, context),
            Some(request) => self.apply_once(request, envelope.command, context),
        };
        Applied { reply, changes: std::mem::take(&mut self.changes) }
    }

    /// Applies a command idempotently: a repeated request is executed once and gets the same reply
    /// each time.
    fn apply_once(&mut self, request: Request, command: Command, context: Context) -> Result<Reply, Refusal> {
        request.check()?;
        self.forget_replies();
        let key = request.key();
        if let Some(stored) = self.replies.get(&key).filter(|_| !is_planted(Bug::RequestRepeated)) {
            let same = stored.digest == request.digest && stored.command == command.name();
            return if same { stored.reply.clone() } else { Err(Refusal::RequestReused(request.id)) };
        }
        let name = command.name().to_owned();
        let reply = self.carry_out(Some(&request), command, context);
        self.replies_by_age.insert((self.now_ms, key.clone()));
        let stored = StoredReply { command: name, digest: request.digest, at_ms: self.now_ms, reply: reply.clone() };
        self.replies.insert(key, stored);
        reply
    }

    /// Every command passes here: its version and the size of the state are checked, its own rule
    /// is applied, and what it changed is noted for the audit log.
    fn carry_out(&mut self, request: Option<&Request>, command: Command, context: Context) -> Result<Reply, Refusal> {
        self.check_version(&command)?;
        self.check_room(&command, context)?;
        let (bytes, action) = (self.counted_bytes(&command, context), Action::of(self, request, &command));
        let made = crate::made::of(request, &command);
        let reply = command.apply(self, context)?;
        if !self.changes.is_empty() {
            if let Some((operator, made)) = made {
                self.note_made(&operator, made);
            }
            if let Some(action) = action {
                self.audit(action, &reply);
            }
            self.note_change(bytes, context);
        }
        Ok(reply)
    }

    /// Drops replies that are too old, and the oldest of too many.
    fn forget_replies(&mut self) {
        while let Some((at_ms, key)) = self.replies_by_age.first() {
            let is_old = self.now_ms.saturating_sub(*at_ms) >= limits::REPLY_KEPT_MS;
            if !is_old && self.replies.len() < limits::REPLIES_MAX {
                return;
            }
            self.replies.remove(key);
            self.replies_by_age.pop_first();
        }
    }

    /// Rebuilds what is not stored but follows from what is.
    pub(crate) fn reindex(&mut self) {
        self.replies_by_age = self.replies.iter().map(|(key, stored)| (stored.at_ms, key.clone())).collect();
        self.index = Index::of(&self.nodes, &self.removed_nodes);
    }

    /// The node of that name in that cluster, without a walk through all of them.
    pub fn node_named(&self, cluster: &ClusterId, name: &NodeName) -> Option<&Node> {
        self.nodes.get(self.index.by_name(cluster, name)?)
    }

    /// The name that the current cluster file gives to a machine that waits for approval.
    pub fn named_for(&self, node: &Node) -> Option<&NodeName> {
        let Standing::Pending { suggested: Some(to), .. } = &node.standing else { return None };
        let (pool, named) = self.clusters.get(&to.cluster)?.spec.named_node(to.name.as_ref()?)?;
        (pool.name == to.pool && node.facts.fit(&named.selector)).then_some(&named.name)
    }

    /// The node that has, is about to have, or had that key.
    pub fn node_of_key(&self, key: &Digest) -> Option<&Node> {
        self.nodes.get(self.index.by_key(key)?)
    }

    /// Whether a node's current key has a certificate that begins with this leaf and intermediate
    /// (DER).
    pub fn has_issued(&self, key: &Digest, chain: [&[u8]; 2]) -> bool {
        let issued = self.node_of_key(key).and_then(|node| node.identity.certificate.as_ref());
        issued.is_some_and(|issued| issued.chain.iter().map(|der| der.0.as_slice()).take(2).eq(chain))
    }

    /// Applies a command directly, for tests. Its change notifications are dropped.
    pub fn apply_command<V: TypedCommand>(&mut self, now_ms: u64, command: V) -> Result<V::Reply, Refusal> {
        self.now_ms = self.now_ms.max(now_ms);
        let reply = command.apply(self, Context { now_ms: self.now_ms, room: limits::STATE_BYTES_MAX });
        self.changes.clear();
        reply
    }

    /// The cluster, or the refusal that names it.
    pub fn cluster(&self, id: &ClusterId) -> Result<&Cluster, Refusal> {
        self.clusters.get(id).ok_or_else(|| Refusal::not_found("cluster", id))
    }

    /// The cluster of that name.
    pub fn cluster_named(&self, name: &str) -> Option<&Cluster> {
        self.clusters.values().find(|cluster| cluster.spec.name == name)
    }

    /// The node, or the refusal that names it.
    pub fn node(&self, id: &NodeId) -> Result<&Node, Refusal> {
        self.nodes.get(id).ok_or_else(|| Refusal::not_found("node", id))
    }

    /// Nodes that belong to a cluster.
    pub fn nodes_of<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = &'a Node> {
        self.nodes.values().filter(move |node| node.placement().is_some_and(|place| place.cluster == *cluster))
    }

    /// The custodian for a task: the joined control plane that missed the fewest recent tasks, then
    /// the first by id.
    pub fn custodian<'a>(&'a self, cluster: &'a ClusterId) -> Option<&'a Node> {
        self.custodian_among(cluster, |_| true)
    }

    /// The custodian for a task, among the nodes for which `is_there` holds. One that is being
    /// upgraded or rebooted comes last: its agent does one job at a time.
    pub fn custodian_among<'a>(&'a self, cluster: &'a ClusterId, is_there: impl Fn(&Node) -> bool) -> Option<&'a Node> {
        let there = self.custodians(cluster).filter(|node| is_there(node));
        there.min_by_key(|node| (node.is_in_maintenance(), node.missed_tasks, &node.id))
    }

    /// All control planes of a cluster that can do tasks.
    pub fn custodians<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = &'a Node> {
        let control_planes = self.index.control_planes(cluster).filter_map(|id| self.nodes.get(id));
        control_planes.filter(|node| node.locked.is_none() && node.is_proven() && node.has_joined())
    }

    /// Adds an event.
    pub(crate) fn event(
        &mut self,
        warning: bool,
        reason: Reason,
        message: String,
        cluster: Option<ClusterId>,
        node: Option<NodeId>,
    ) {
        self.last_event += 1;
        let (sequence, at_ms) = (self.last_event, self.now_ms);
        let message = limits::clip(&message);
        self.events.push_back(Event { sequence, at_ms, warning, reason, message, cluster, node, server: None });
        while self.events.len() > limits::EVENTS_MAX {
            self.events.pop_front();
        }
        self.changes.push(Change::Event(sequence));
    }

    /// Adds an event about a node.
    pub(crate) fn node_event(&mut self, warning: bool, reason: Reason, message: String, id: &NodeId) {
        let cluster = self.nodes.get(id).and_then(|node| node.placement().map(|place| place.cluster.clone()));
        self.event(warning, reason, message, cluster, Some(id.clone()));
    }

    /// Recomputes where a node is after something about it changed, and wakes its stream.
    pub(crate) fn touch(&mut self, id: &NodeId) {
        if let Some(view) = self.nodes.get(id).map(|node| self.phase_of(node)) {
            self.show(id, view);
        }
    }

    /// Recomputes all nodes of a cluster, and wakes only those whose phase or message has changed.
    /// Ten thousand streams must not wake because one node made progress.
    pub(crate) fn refresh_cluster(&mut self, id: &ClusterId) {
        self.changes.push(Change::Cluster(id.clone()));
        let moved: Vec<_> = self
            .nodes_of(id)
            .map(|node| (node, self.phase_of(node)))
            .filter(|(node, (phase, message))| node.phase != *phase || node.message != *message)
            .map(|(node, view)| (node.id.clone(), view))
            .collect();
        moved.into_iter().for_each(|(id, view)| self.show(&id, view));
    }

    /// Recomputes and wakes all nodes of a cluster, for a change that affects every instruction.
    pub(crate) fn touch_cluster(&mut self, id: &ClusterId) {
        self.changes.push(Change::Cluster(id.clone()));
        let nodes: Vec<NodeId> = self.nodes_of(id).map(|node| node.id.clone()).collect();
        nodes.iter().for_each(|node| self.touch(node));
    }

    fn show(&mut self, id: &NodeId, (phase, message): (Phase, String)) {
        let now_ms = self.now_ms;
        let Some(node) = self.nodes.get_mut(id) else { return };
        node.revision += 1;
        let entered = node.phase != phase || node.timeline.is_empty();
        if entered {
            node.phase = phase;
            node.timeline.push(PhaseEntry { phase, at_ms: now_ms });
            if node.timeline.len() > limits::TIMELINE_MAX {
                node.timeline.remove(0);
            }
        }
        node.message = message;
        let text = entered.then(|| node_phase::event_text(node));
        // The record's own id: changes and events would keep the command's copy of it alive.
        let id = &node.id.clone();
        self.changes.push(Change::Node(id.clone()));
        if let Some(text) = text {
            if phase == Phase::PendingApproval {
                return self.queue_event(false, Reason::PhaseChanged, text, id);
            }
            let warning = matches!(phase, Phase::Failed | Phase::Locked | Phase::Denied);
            self.node_event(warning, Reason::PhaseChanged, text, id);
        }
    }

    /// Gives a server another standing.
    pub(crate) fn set_standing(&mut self, server: u64, standing: ServerStanding, context: Context) {
        if let Some(server) = self.servers.get_mut(&server) {
            server.standing = standing;
            server.since_ms = context.now_ms;
        }
    }

    /// Marks a bootstrap token as no longer needed; a custodian deletes it if the cluster knows it.
    pub(crate) fn end_bootstrap_token(&mut self, id: &TokenId) {
        if let Some(token) = self.bootstrap_tokens.get_mut(id) {
            let shown = token.differs.take().and(token.purpose.node().cloned());
            token.state = match token.state {
                // Even a minted token must be deleted: a custodian may be creating it right now.
                BootstrapTokenState::Minted | BootstrapTokenState::Present => BootstrapTokenState::Ending,
                ended @ (BootstrapTokenState::Ending | BootstrapTokenState::Deleted) => ended,
            };
            self.changes.push(Change::Other);
            // Its node's message mentioned this token.
            shown.iter().for_each(|node| self.touch(node));
        }
    }
}
