//! The state machine's single entry point, [`State::apply`], and the changes that all commands share.

use std::collections::BTreeSet;

use super::Request;
use crate::{
    ClusterId, Command, CommandEnvelope, NodeId, Phase, Reason, Refusal, Reply, TokenId, TypedCommand,
    audit::commands::Action,
    index::Index,
    limits,
    message::Message,
    nodes::derive_phase,
    planted::{Bug, is_planted},
    record::{BootstrapTokenState, Cluster, Event, PhaseEntry, ServerStatus},
    state::{Applied, Change, Context, Stamp, State, StoredReply},
};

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
        self.nodes.index_changes();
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
            self.track_soaks();
            self.track_stopwatches();
            self.discard_outdated_readings();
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

    /// Applies a command directly, for tests. Its change notifications are dropped.
    pub fn apply_command<V: TypedCommand>(&mut self, now_ms: u64, command: V) -> Result<V::Reply, Refusal> {
        self.now_ms = self.now_ms.max(now_ms);
        let reply = command.apply(self, Context { now_ms: self.now_ms, room: limits::STATE_BYTES_MAX });
        self.track_drain_suspensions();
        self.track_soaks();
        self.track_stopwatches();
        self.discard_outdated_readings();
        self.settle_operations(None, self.last_operation);
        self.nodes.index_changes();
        self.changes.clear();
        self.requested.clear();
        reply
    }

    /// Returns a cluster for modification, or [`Refusal::NotFound`].
    pub(crate) fn cluster_mut(&mut self, id: &ClusterId) -> Result<&mut Cluster, Refusal> {
        self.clusters.get_mut(id).ok_or_else(|| Refusal::not_found("cluster", id))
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
