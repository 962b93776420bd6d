//! State machine commands for nodes.

pub(crate) mod record_hello;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::derive_phase::lost_membership;
use crate::{
    ClusterId, NodeId, NodeName, Reason, Refusal, State, limits,
    message::{Message, msg},
    record::{
        ApiNode, ApiObservation, Attachment, Disconnection, Job, JobKind, JobState, LockKind, Node, Relabel, Role,
        StreamEnd,
    },
    state::{Change, Context},
};

/// Locks (quarantines) a node, so that its agent receives no work until the node is unlocked. If
/// the node is already locked, the original reason is kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockNode {
    /// The node.
    pub node: NodeId,
    /// The reason for the lock.
    pub reason: String,
}

impl LockNode {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        state.node(&self.node)?;
        let reason = Message::user_reason_or(&self.reason, msg::locked_by_user());
        lock(state, &self.node, reason);
        Ok(())
    }
}

/// Records in the audit log that a user reads a log on a machine, and has its agent offer a tunnel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReadUnitLog {
    /// The node.
    pub node: NodeId,
    /// The log.
    pub unit: muster_model::unit_log::Unit,
}

impl ReadUnitLog {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        node.check_unlocked()?;
        node.check_approved()?;
        if node.attached.is_none() || node.simulated {
            let problem = if node.simulated { msg::simulated_has_no_logs() } else { msg::logs_need_agent() };
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        state.change_node(&self.node, |node| node.serves_logs = true)?;
        state.changes.push(Change::Node(self.node));
        Ok(())
    }
}

pub(crate) fn lock(state: &mut State, id: &NodeId, reason: Message) {
    let Some(node) = state.nodes.get_mut(id).filter(|node| node.locked.is_none()) else { return };
    node.locked = Some(reason.clone());
    if node.has_failed_rotation() {
        node.maintenance.failure = None;
    }
    node.withdraw_jobs(|_| true, msg::job_node_locked(), state.now_ms);
    let cluster = control_plane_cluster(node);
    // Anyone can enrol a pending machine, and each backup displaces an older one.
    if node.placement().is_some() {
        state.request_backup();
    }
    state.node_event(true, Reason::NodeLocked, reason, id);
    state.refresh_node(id);
    cluster.iter().for_each(|cluster| state.refresh_cluster(cluster));
}

/// Returns the cluster of a control-plane node, or `None` for a worker. Used to refresh a cluster's
/// nodes after a control-plane node is locked or unlocked.
pub(crate) fn control_plane_cluster(node: &Node) -> Option<ClusterId> {
    let place = node.placement().filter(|place| place.role == Role::ControlPlane)?;
    Some(place.cluster.clone())
}

/// Locks (quarantines) a node whose key was copied. Also revokes its bootstrap token, which the
/// attacker may have.
pub(crate) fn lock_as_copied(state: &mut State, id: &NodeId, reason: Message) {
    let token = state.nodes.get(id).and_then(|node| node.bootstrap_token.clone());
    token.iter().for_each(|token| state.revoke_bootstrap_token(token));
    lock(state, id, reason);
}

/// Records the Node objects that the leader observed in a cluster's API. Names that Muster does not
/// know are ignored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ObserveNodes {
    /// The cluster.
    pub cluster: ClusterId,
    /// The Nodes by name. `None` means that the Node does not exist.
    pub nodes: BTreeMap<NodeName, Option<ApiNode>>,
}

impl ObserveNodes {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        if self.nodes.len() > limits::OBSERVED_MAX {
            return Err(Refusal::full(msg::nodes_per_command(), limits::OBSERVED_MAX));
        }
        for (name, seen) in self.nodes {
            let Some(id) = state.node_named(&self.cluster, &name).map(|node| node.id.clone()) else { continue };
            let seen = seen.map(bounded);
            let Some(node) = state.nodes.get_mut(&id) else { continue };
            let known = node.api.as_ref().map(|witnessed| &witnessed.node);
            // A Node that was never seen is not recorded as gone.
            if known == Some(&seen) || (known.is_none() && seen.is_none()) {
                continue;
            }
            node.api = Some(ApiObservation { node: seen, at_ms: context.now_ms });
            state.refresh_node(&id);
            state.wake_waiting_like(&id);
        }
        Ok(())
    }
}

fn bounded(node: ApiNode) -> ApiNode {
    let claim = |text: &str| limits::clip_to(text, limits::CLAIM_MAX);
    let (uid, kubelet_version) = (claim(&node.uid), claim(&node.kubelet_version));
    ApiNode { uid, kubelet_version, message: limits::clip(&node.message), ready: node.ready }
}

/// Records that a server has lost the stream of a node's agent. Has no effect if the node has since
/// opened another stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordDisconnection {
    /// The node.
    pub node: NodeId,
    /// The stream that ended.
    pub stream: Attachment,
    /// How the stream ended, as observed by the server.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub how: StreamEnd,
}

impl RecordDisconnection {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if state.node(&self.node)?.attached == Some(self.stream) {
            detach(state, self.node, self.how, context.now_ms);
        }
        Ok(())
    }
}

/// Marks as disconnected the nodes that connected to `server` before it restarted. `start` is the
/// server's current start counter.
pub(crate) fn forget_streams(state: &mut State, server: u64, start: u64, context: Context) {
    let is_gone = |at: &Attachment| at.server == server && at.start < start;
    let gone = state.nodes.values().filter(|node| node.attached.as_ref().is_some_and(is_gone));
    let gone: Vec<NodeId> = gone.map(|node| node.id.clone()).collect();
    gone.into_iter().for_each(|id| detach(state, id, StreamEnd::Unseen, context.now_ms));
}

pub(crate) fn detach(state: &mut State, id: NodeId, how: StreamEnd, now_ms: u64) {
    if let Some(node) = state.nodes.get_mut(&id) {
        if node.attached.is_some() {
            node.departure = Some(Disconnection { how, at_ms: now_ms });
        }
        (node.attached, node.probed_ms) = (None, None);
        node.last_seen_ms = now_ms;
    }
    state.wake_waiting_like(&id);
    state.changes.push(Change::Node(id));
}

/// Records that the leader has changed the labels and taints of Nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordLabels {
    /// The cluster.
    pub cluster: ClusterId,
    /// The Nodes that were changed, with their labels and taints before and after.
    pub relabel: Relabel,
}

impl RecordLabels {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        state.record_relabelled(&self.cluster, &self.relabel);
        Ok(())
    }
}

/// Forgets a node. Its identity is no longer accepted, its token is revoked, and a pool's enrolment
/// token cannot admit the machine again. The machine and its Node object are not changed. If the
/// node holds the `etcd-join` lock, the lock is released only when etcd lists no learner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveNode {
    /// The node to remove.
    pub node: NodeId,
    /// The reason, which is recorded in an event.
    pub reason: String,
    /// Whether to remove the node even if it is its cluster's only control-plane node.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub force: bool,
}

impl RemoveNode {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if state.is_only_control_plane(node) && !self.force {
            return Err(Refusal::NeedsForce(msg::cannot_remove_only_control_plane(&node.label())));
        }
        let member =
            (node.has_verified_key() && node.has_joined() && lost_membership(node).is_none()).then(|| node.clone());
        let reason = Message::user_reason_or(&self.reason, msg::removed_by_user());
        state.require_stop_for_restore(&self.node);
        state.give_up_place(&self.node);
        remove(state, &self.node, reason);
        member.into_iter().for_each(|node| state.keep_forgotten(node));
        Ok(())
    }
}

/// Drops the record of a machine that is no longer admitted. An older backup would admit it again.
pub(crate) fn remove(state: &mut State, id: &NodeId, reason: Message) {
    if state.nodes.get(id).is_some_and(|node| node.placement().is_some()) {
        state.request_backup();
    }
    state.suspend_own_binding(id);
    drop_record(state, id, reason);
}

/// Like [`remove`], but requests no backup. Use it for a record that a newer one of the same machine replaces.
pub(crate) fn drop_record(state: &mut State, id: &NodeId, reason: Message) {
    let label = state.nodes.get(id).map(crate::record::Node::label).unwrap_or_default();
    state.node_event(true, Reason::NodeRemoved, msg::detail(&label, &reason), id);
    let Some(node) = state.take_node(id) else { return };
    state.remember_removed(&node, &reason);
    state.remember_possible_member(&node);
    state.keep_cycle_of(&node);
    node.bootstrap_token.iter().for_each(|token| state.revoke_bootstrap_token(token));
    let cluster = node.placement().map(|place| place.cluster.clone());
    if let Some(cluster) = cluster {
        if let Some(record) = state.clusters.get_mut(&cluster) {
            let init = record.locks.get_mut(&LockKind::Init).filter(|lock| lock.holder.as_ref() == Some(id));
            // The removal frees the init lock for another node, unless init has succeeded.
            if let Some(lock) = init.filter(|_| !record.initialised) {
                lock.holder = None;
            }
        }
        state.want_etcd_evidence(&cluster, id, true);
        state.refresh_cluster(&cluster);
    }
    state.changes.push(Change::Node(id.clone()));
}

/// Retries a failed node, normally with a new join attempt. If the machine has already joined, or
/// the failed step can be resumed, only that step runs again. A failed install, upgrade or reboot job
/// is run again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RetryNode {
    /// The node.
    pub node: NodeId,
    /// Whether this is an automatic retry by the controller, which keeps the failure count. A
    /// user's retry resets the count.
    pub automatic: bool,
}

impl RetryNode {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        node.check_unlocked()?;
        if node.maintenance.failure.is_some() && !self.automatic && node.failure.is_none() {
            state.retry_maintenance(&self.node);
            return Ok(());
        }
        if !self.automatic && state.retry_install(&self.node) {
            return Ok(());
        }
        let node = state.node(&self.node)?;
        let Some(failure) = node.failure.as_ref().filter(|_| node.has_stopped()) else {
            let problem = msg::retry_not_needed(&node.message);
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        };
        if self.automatic && (failure.retry_at_ms == 0 || context.now_ms < failure.retry_at_ms) {
            return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::retry_not_due() });
        }
        if let Some(node) = state.nodes.get_mut(&self.node) {
            node.failure = None;
            let failed: Vec<&mut Job> = node.steps.iter_mut().filter(|step| step.state == JobState::Failed).collect();
            // An attempt number and a step ID must identify exactly one run, so repeating a step
            // needs a new attempt.
            node.attempt += u32::from(!failed.is_empty());
            for step in failed {
                *step = Job {
                    after: step.after.take(),
                    failures: step.failures,
                    ..Job::new(step.id.clone(), &self.node, step.kind, context.now_ms)
                };
            }
            node.failures = if self.automatic { node.failures } else { 0 };
        }
        self.carry_init_lock(state);
        let who = if self.automatic { msg::after_backoff() } else { msg::on_user_request() };
        state.node_event(false, Reason::NodeRetried, msg::retry_started(&who), &self.node);
        state.refresh_node(&self.node);
        Ok(())
    }

    /// Renews the node's `init` lock for its new join attempt, so that it can resume `kubeadm
    /// init`. If the node no longer holds the lock, its join restarts from the beginning.
    fn carry_init_lock(&self, state: &mut State) {
        let Some(node) = state.nodes.get_mut(&self.node) else { return };
        if node.current_step().is_none_or(|step| step.kind != JobKind::Init) {
            return;
        }
        let cluster = node.placement().and_then(|place| state.clusters.get_mut(&place.cluster));
        match cluster.and_then(|cluster| cluster.locks.get_mut(&LockKind::Init)) {
            Some(lock) if lock.holder.as_ref() == Some(&self.node) => lock.attempt = node.attempt,
            _ => node.steps.clear(),
        }
    }
}

/// Unlocks a locked (quarantined) node. If the machine is not trusted, remove the node instead.
///
/// This is also a user's consent to release secrets that are withheld from a node that is not locked.
/// After a duplicate agent, the node must first replace its keys.
///
/// A pending key renewal that has no certificate yet is discarded, so that the node can request a
/// renewal again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnlockNode {
    /// The node.
    pub node: NodeId,
}

impl UnlockNode {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if node.is_contested() {
            return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::advice_for_contested(&node.id) });
        } else if node.locked.is_none() && state.why_release_needs_consent(node).is_none() {
            return Ok(());
        }
        let cluster = state.change_node(&self.node, |node| {
            if node.locked.take().is_some() {
                node.identity.next.take_if(|next| next.certificate.is_none());
            }
            if std::mem::take(&mut node.instances.returns) > 0 {
                node.identity.forced_renewal.restart();
            }
            node.pki_reached = node.pki_reached.min(node.preflight.as_ref().map_or(0, |it| it.control_plane_pki));
            control_plane_cluster(node)
        })?;
        state.node_event(false, Reason::NodeUnlocked, msg::unlocked_by_user(), &self.node);
        state.refresh_node(&self.node);
        cluster.iter().for_each(|cluster| state.refresh_cluster(cluster));
        Ok(())
    }
}

impl State {
    /// Recomputes the status of all nodes in a cluster after a job has started or ended on `node`.
    /// Does nothing unless `node` is a control-plane node and the job needs a lock.
    pub(crate) fn refresh_if_exclusive(&mut self, kind: JobKind, node: &NodeId) {
        let node = self.nodes.get(node).filter(|node| node.is_control_plane());
        let place = node.and_then(Node::placement).filter(|_| kind.lock().is_some());
        if let Some(cluster) = place.map(|place| place.cluster.clone()) {
            self.refresh_cluster(&cluster);
        }
    }

    /// Continues the node's join attempts at the number that its agent claims, if that is higher. The agent
    /// ignores the instructions of an earlier attempt, and so would run no job.
    pub(crate) fn adopt_join_attempt(&mut self, id: &NodeId) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        let claimed = u32::from(node.facts.join_attempt);
        if claimed <= node.attempt {
            return;
        } else if node.has_joined() {
            node.attempt = claimed;
            return;
        }
        // A machine that has joined must not do so twice. Its next attempt gets the claimed number, for which
        // the agent repeats the results in its journal.
        let has_results = node.preflight.as_ref().is_some_and(|report| report.joined);
        node.attempt = claimed - u32::from(has_results);
        if !node.steps.is_empty() && !node.has_stopped() {
            self.forget_join(id);
        }
    }

    /// Locks a node whose keys 2 machines hold. If either may have received the keys that replaced the cluster's
    /// compromised ones, records that those are exposed.
    pub(crate) fn lock_as_contested(&mut self, id: &NodeId) {
        let Some((node, place)) = self.nodes.get(id).and_then(|node| Some((node, node.placement()?))) else { return };
        let is_exposed = self.last_compromise(node) != 0 && self.forced_renewals_left(node) == 0;
        let (cluster, name) = (place.cluster.clone(), place.name.clone());
        if let Some(cluster) = self.clusters.get_mut(&cluster).filter(|_| is_exposed) {
            cluster.pki.exposed_by = Some(name);
        }
        if let Some(node) = self.nodes.get_mut(id) {
            node.identity.forced_renewal.is_contested = true;
        }
        self.mark_device_key_copied(id, msg::previous_keys_used());
        lock_as_copied(self, id, msg::keys_contested());
        self.refresh_cluster(&cluster);
    }

    /// Records the key revision in a joined control plane's report, if it is the node's highest.
    pub(crate) fn note_key_revision(&mut self, id: &NodeId) {
        let Some(node) = self.nodes.get(id).filter(|node| node.is_control_plane() && node.has_joined()) else { return };
        let current = self.cluster_of(node).map_or(0, |cluster| cluster.pki.revisions.control_plane);
        let reported = node.preflight.as_ref().map_or(0, |report| report.control_plane_pki.min(current));
        if let Some(node) = self.nodes.get_mut(id) {
            node.pki_reached = node.pki_reached.max(reported);
        }
    }
}
