//! The replicated state and its single entry point, [`State::apply`], which dispatches each
//! command.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::nodes::{derive_phase, table::NodeTable};
use crate::{
    ClusterId, Command, CommandEnvelope, Digest, NodeId, NodeName, Phase, Reason, Refusal, Reply, TokenId,
    TypedCommand,
    audit::Action,
    command::Request,
    enrolment::queue::QueueEvents,
    index::Index,
    limits,
    message::Message,
    planted::{Bug, is_planted},
    record::{
        ApprovalStatus, AuditLog, BootstrapToken, BootstrapTokenState, Cluster, Comparison, EnrolmentToken, Event,
        Fleet, Node, Operation, PhaseEntry, RemovedNode, Rollback, ServerRecord, ServerStatus, ServerToken, User,
    },
    size_limit::StateSize,
    version::Version,
};

/// The timestamp of a command. The leader derives it from the clocks of a quorum of voters. The
/// state's time is the latest timestamp applied so far, so it never decreases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stamp {
    /// Milliseconds since the Unix epoch.
    pub now_ms: u64,
}

/// A notification of what a command changed, so that only the affected watchers wake up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// A node's status, or the work assigned to its agent, changed.
    Node(NodeId),
    /// A cluster's record changed.
    Cluster(ClusterId),
    /// Something that belongs to a cluster changed: its record, or one of its nodes, bootstrap tokens
    /// or operations. [`State::apply`] adds it to the other changes of the cluster and its nodes.
    InCluster(ClusterId),
    /// A server's record, or the data keys that it holds, changed.
    Server(u64),
    /// An event was added.
    Event(u64),
    /// The fleet's record, its data keys, its artifacts or its clock changed.
    Fleet,
    /// A voter reported its state hash.
    StateHash,
    /// A token was deleted from the state, and no longer appears in token lists.
    TokenGone(TokenId),
    /// An expired user was deleted.
    UserGone(String),
    /// Another record changed, such as an enrolment token. No controller depends on it.
    Other,
}

impl Change {
    /// Checks whether the change can affect any cluster, without a [`Change::InCluster`].
    pub const fn affects_all_clusters(&self) -> bool {
        matches!(self, Self::Fleet | Self::Server(_))
    }
}

/// The outcome of one command.
#[derive(Debug)]
pub struct Applied {
    /// The reply for the caller that submitted the command.
    pub reply: Result<Reply, Refusal>,
    /// The change notifications for watchers.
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
    /// The numbers of the operations that the command started or continued.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) operations: BTreeSet<u64>,
}

/// The complete replicated state of a fleet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct State {
    /// The active state version, which determines what a log entry may contain and how it is
    /// applied. It is stored at the start of a snapshot.
    #[serde(skip)]
    pub version: Version,
    /// The state's time: the latest command timestamp, in Unix milliseconds. It never decreases.
    pub now_ms: u64,
    /// How far the state's time (the latest command timestamp) is ahead of the servers' clocks, in
    /// milliseconds.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub clock_lead_ms: u64,
    /// The fleet's own record, once the fleet is initialised.
    pub fleet: Option<Fleet>,
    /// The clusters, by ID.
    pub clusters: BTreeMap<ClusterId, Cluster>,
    /// The machines, by ID.
    pub nodes: NodeTable,
    /// The machines that were removed or denied, by their former ID.
    pub removed_nodes: BTreeMap<NodeId, RemovedNode>,
    /// The SHA-256 digests of device keys (keys kept in a machine's TPM or firmware) that were seen
    /// on two machines.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) copied_device_keys: BTreeSet<Digest>,
    /// The latest expiry among the certificates of all removed nodes, in Unix milliseconds. Used to
    /// detect a rollback of the state.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) left_certified_until_ms: u64,
    /// The evidence, presented by machines, that the servers' data was rolled back to an earlier
    /// state. `None` if there is none.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub rollback: Option<Rollback>,
    /// The state of the scheduled backups.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub backups: crate::record::Backups,
    /// The uploaded bundles and OS images, sorted by kind, name and architecture.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub artifacts: Vec<crate::record::StoredArtifact>,
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) queue_events: QueueEvents,
    /// The enrolment tokens, by public ID.
    pub enrolment_tokens: BTreeMap<TokenId, EnrolmentToken>,
    /// The bootstrap tokens, by public ID.
    pub bootstrap_tokens: BTreeMap<TokenId, BootstrapToken>,
    /// The last job number that was assigned. The jobs themselves are stored in their nodes.
    pub last_job: u64,
    /// The open and the retained operations of each cluster, sorted by number.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub operations: BTreeMap<ClusterId, Vec<Operation>>,
    /// The last operation number that was assigned.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub last_operation: u64,
    /// Muster's own servers, by ID.
    pub servers: BTreeMap<u64, ServerRecord>,
    /// The highest server ID that was ever assigned. IDs are never reused.
    pub last_server: u64,
    /// The tokens with which servers can request to join, by public ID.
    pub server_tokens: BTreeMap<TokenId, ServerToken>,
    /// The users, by name. Revoked users are kept until they expire, so that their keys are refused.
    pub users: BTreeMap<String, User>,
    /// The OpenID Connect issuers, by name.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub issuers: BTreeMap<String, crate::record::Issuer>,
    /// The users who have set the issuers, SSH keys and other settings that give lasting access.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub(crate) authors: crate::users::settings::Authors,
    /// The voters' state hashes for each compared range of the Raft log, by the index of the
    /// range's last entry.
    pub comparisons: BTreeMap<u64, Comparison>,
    /// The latest events, oldest first.
    pub events: VecDeque<Event>,
    /// The sequence number of the last event.
    pub last_event: u64,
    /// The audit log's head and latest records.
    pub audit: AuditLog,
    pub(crate) replies: BTreeMap<String, StoredReply>,
    /// The measured size of the state.
    pub(crate) weight: StateSize,
    /// The keys of `replies`, ordered by age. Rebuilt from `replies`.
    #[serde(skip)]
    pub(crate) replies_by_age: BTreeSet<(u64, String)>,
    /// Indexes of the nodes and tokens, rebuilt from their records.
    #[serde(skip)]
    pub(crate) index: Index,
    /// The number of events per node, rebuilt from `events`.
    #[serde(skip)]
    pub(crate) event_budget: crate::event_budget::EventBudget,
    #[serde(skip)]
    pub(crate) changes: Vec<Change>,
    /// The numbers of the operations that the current command has started or continued.
    #[serde(skip)]
    pub(crate) requested: BTreeSet<u64>,
}

/// The context in which a command is applied.
#[derive(Clone, Copy, Debug)]
pub struct Context {
    /// The state's time while the command runs, in Unix milliseconds.
    pub now_ms: u64,
    /// The maximum size of a snapshot, in bytes.
    pub(crate) room: u64,
}

impl State {
    /// Applies one committed command, and returns its reply and change notifications.
    pub fn apply(&mut self, stamp: Stamp, envelope: CommandEnvelope) -> Applied {
        self.apply_within(limits::STATE_BYTES_MAX, stamp, envelope)
    }

    /// Like `apply`, with a snapshot limit of `room` bytes. For tests.
    pub fn apply_within(&mut self, room: u64, stamp: Stamp, envelope: CommandEnvelope) -> Applied {
        self.now_ms = self.now_ms.max(stamp.now_ms);
        let context = Context { now_ms: self.now_ms, room };
        let reply = match envelope.request {
            None => self.execute(None, envelope.command, context),
            Some(request) => self.apply_once(request, envelope.command, context),
        };
        self.requested.clear();
        self.notify_virtual_ip_peers();
        Applied { reply, changes: self.take_changes() }
    }

    /// Returns the current command's changes, with one [`Change::InCluster`] per affected cluster.
    fn take_changes(&mut self) -> Vec<Change> {
        let mut changes = std::mem::take(&mut self.changes);
        let clusters = changes.iter().filter_map(|change| match change {
            Change::Cluster(id) | Change::InCluster(id) => Some(id.clone()),
            Change::Node(id) => Some(self.nodes.get(id)?.placement()?.cluster.clone()),
            Change::Server(_)
            | Change::Event(_)
            | Change::Fleet
            | Change::StateHash
            | Change::TokenGone(_)
            | Change::UserGone(_)
            | Change::Other => None,
        });
        let clusters: BTreeSet<ClusterId> = clusters.collect();
        changes.retain(|change| !matches!(change, Change::InCluster(_)));
        changes.extend(clusters.into_iter().map(Change::InCluster));
        changes
    }

    /// Checks whether a command of `request` has already succeeded.
    pub fn has_applied(&self, request: &Request) -> bool {
        self.replies.get(&request.key()).is_some_and(|stored| stored.digest == request.digest && stored.reply.is_ok())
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
        let reply = self.execute(Some(&request), command, context);
        self.replies_by_age.insert((self.now_ms, key.clone()));
        let (digest, operations) = (request.digest, std::mem::take(&mut self.requested));
        let stored = StoredReply { command: name, digest, at_ms: self.now_ms, reply: reply.clone(), operations };
        self.replies.insert(key, stored);
        reply
    }

    /// Executes a command: checks its version, the caller's scope and the state size, applies it, and writes the audit
    /// record if it changed anything.
    fn execute(&mut self, request: Option<&Request>, mut command: Command, context: Context) -> Result<Reply, Refusal> {
        self.check_version(&command)?;
        request.map_or(Ok(()), |request| self.check_scope(&request.scope, &command))?;
        self.check_size_limit(&command, context)?;
        self.limit_token_lifetimes(request, &mut command);
        let (bytes, action) = (crate::size_limit::bytes_of(&command), Action::for_command(self, request, &command));
        let granting = self.prepare_grants(request, &command);
        let last_operation = self.last_operation;
        let reply = command.apply(self, context)?;
        if !self.changes.is_empty() {
            self.track_drain_suspensions();
            self.settle_operations(request, last_operation);
            if let Some(granting) = granting {
                self.record_grants(granting);
            }
            if let Some(action) = action {
                self.audit(action, &reply);
            }
            self.note_change(bytes, context);
        }
        Ok(reply)
    }

    /// Drops stored replies that have expired, and the oldest ones if there are too many.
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

    /// Rebuilds the derived indexes, which are not stored.
    pub(crate) fn reindex(&mut self) {
        self.replies_by_age = self.replies.iter().map(|(key, stored)| (stored.at_ms, key.clone())).collect();
        self.index = Index::of(self);
        self.event_budget = crate::event_budget::EventBudget::of(&self.events);
    }

    /// Looks up a node by cluster and name, using the index.
    pub fn node_named(&self, cluster: &ClusterId, name: &NodeName) -> Option<&Node> {
        self.nodes.get(self.index.by_name(cluster, name)?)
    }

    /// Returns the name that the current cluster file assigns to a pending machine, if any.
    pub fn named_for(&self, node: &Node) -> Option<&NodeName> {
        let ApprovalStatus::Pending { suggested: Some(to), .. } = &node.approval_status else { return None };
        let (pool, named) = self.clusters.get(&to.cluster)?.spec.named_node(to.name.as_ref()?)?;
        (pool.name == to.pool && node.facts.fit(&named.selector)).then_some(&named.name)
    }

    /// Returns the node whose current, next or previous key is `key`.
    pub fn node_of_key(&self, key: &Digest) -> Option<&Node> {
        self.nodes.get(self.index.by_key(key)?)
    }

    /// Applies a command directly, for tests. Its change notifications are dropped.
    pub fn apply_command<V: TypedCommand>(&mut self, now_ms: u64, command: V) -> Result<V::Reply, Refusal> {
        self.now_ms = self.now_ms.max(now_ms);
        let reply = command.apply(self, Context { now_ms: self.now_ms, room: limits::STATE_BYTES_MAX });
        self.track_drain_suspensions();
        self.settle_operations(None, self.last_operation);
        self.changes.clear();
        self.requested.clear();
        reply
    }

    /// Returns the cluster with the given ID, or [`Refusal::NotFound`].
    pub fn cluster(&self, id: &ClusterId) -> Result<&Cluster, Refusal> {
        self.clusters.get(id).ok_or_else(|| Refusal::not_found("cluster", id))
    }

    /// Returns a cluster for modification, or [`Refusal::NotFound`].
    pub(crate) fn cluster_mut(&mut self, id: &ClusterId) -> Result<&mut Cluster, Refusal> {
        self.clusters.get_mut(id).ok_or_else(|| Refusal::not_found("cluster", id))
    }

    /// Returns the cluster with the given name.
    pub fn cluster_named(&self, name: &str) -> Option<&Cluster> {
        self.clusters.values().find(|cluster| cluster.spec.name == name)
    }

    /// Returns the node with the given ID, or [`Refusal::NotFound`].
    pub fn node(&self, id: &NodeId) -> Result<&Node, Refusal> {
        self.nodes.get(id).ok_or_else(|| Refusal::not_found("node", id))
    }

    /// Returns the control-plane nodes of a cluster that have joined, have a verified key, are not
    /// locked, and have not left the cluster.
    pub fn joined_control_planes<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = &'a Node> {
        let control_planes = self.index.control_planes(cluster).filter_map(|id| self.nodes.get(id));
        control_planes
            .filter(|node| node.locked.is_none() && node.has_verified_key() && node.has_joined() && !node.has_left())
    }

    /// Adds an event, unless its node has exceeded [`limits::NODE_EVENTS_MAX`].
    pub(crate) fn event(
        &mut self,
        warning: bool,
        reason: Reason,
        message: Message,
        cluster: Option<ClusterId>,
        node: Option<NodeId>,
    ) {
        let (sequence, at_ms) = (self.last_event + 1, self.now_ms);
        let event = Event { sequence, at_ms, warning, reason, message, cluster, node: node.clone(), server: None };
        let Some(event) = self.event_budget.take(event) else {
            // A command is audited only if it announces a change.
            return self.changes.extend(node.map(Change::Node));
        };
        self.last_event = sequence;
        self.changes.extend(event.cluster.clone().map(Change::InCluster));
        self.events.push_back(event);
        while self.events.len() > limits::EVENTS_MAX {
            self.events.pop_front().inspect(|oldest| self.event_budget.release(oldest));
        }
        self.changes.push(Change::Event(sequence));
    }

    /// Adds an event about a node.
    pub(crate) fn node_event(&mut self, warning: bool, reason: Reason, message: Message, id: &NodeId) {
        let cluster = self.nodes.get(id).and_then(|node| node.placement().map(|place| place.cluster.clone()));
        self.event(warning, reason, message, cluster, Some(id.clone()));
    }

    /// Recomputes a node's phase after a change, and notifies the stream that serves its agent.
    pub(crate) fn refresh_node(&mut self, id: &NodeId) {
        if let Some(view) = self.nodes.get(id).map(|node| self.phase_of(node)) {
            self.set_phase(id, view);
        }
    }

    /// Recomputes the phases of all nodes of a cluster. Only nodes whose phase or message has
    /// changed are notified, so that one node's progress does not wake 10,000 agent streams.
    pub(crate) fn refresh_cluster(&mut self, id: &ClusterId) {
        self.changes.push(Change::Cluster(id.clone()));
        let moved: Vec<_> = self
            .nodes_of(id)
            .map(|node| (node, self.phase_of(node)))
            .filter(|(node, (phase, message))| node.phase != *phase || node.message != *message)
            .map(|(node, view)| (node.id.clone(), view))
            .collect();
        moved.into_iter().for_each(|(id, view)| self.set_phase(&id, view));
    }

    /// Recomputes the phases of all nodes of a cluster and notifies every one. Use this for a
    /// change that affects what is sent to every agent.
    pub(crate) fn touch_cluster(&mut self, id: &ClusterId) {
        self.changes.push(Change::Cluster(id.clone()));
        let nodes: Vec<NodeId> = self.nodes_of(id).map(|node| node.id.clone()).collect();
        nodes.iter().for_each(|node| self.refresh_node(node));
    }

    /// Has the leader evaluate the cluster's failed preflight reports again, after its spec has changed.
    pub(crate) fn reopen_failed_preflights(&mut self, id: &ClusterId) {
        self.update_nodes_of(id, |node| {
            if !node.preflight_passed {
                node.preflight_judged = 0;
            }
        });
    }

    fn set_phase(&mut self, id: &NodeId, (phase, message): (Phase, Message)) {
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
        let text = entered.then(|| derive_phase::event_text(node));
        // Clone the record's own ID, so that changes and events do not keep the command's
        // allocation alive.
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

    /// Sets a server's desired role.
    pub(crate) fn set_approval_status(&mut self, server: u64, approval_status: ServerStatus, context: Context) {
        if let Some(server) = self.servers.get_mut(&server) {
            server.approval_status = approval_status;
            server.since_ms = context.now_ms;
        }
    }

    /// Marks a bootstrap token as no longer needed, so that the leader deletes its Secret.
    pub(crate) fn revoke_bootstrap_token(&mut self, id: &TokenId) {
        if let Some(token) = self.bootstrap_tokens.get_mut(id) {
            let shown = token.differs.take().and(token.purpose.node().cloned());
            token.state = match token.state {
                // Even a minted token must be deleted: the leader may be creating it right now.
                BootstrapTokenState::Minted | BootstrapTokenState::Present => BootstrapTokenState::Ending,
                ended @ (BootstrapTokenState::Ending | BootstrapTokenState::Deleted) => ended,
            };
            self.changes.push(Change::InCluster(token.cluster.clone()));
            // The node's status message mentioned this token.
            shown.iter().for_each(|node| self.refresh_node(node));
        }
    }
}
