//! State machine commands for restores.

pub(crate) mod keys;
pub(crate) mod operation;
pub(crate) mod stages;

use std::collections::BTreeSet;

use muster_model::restore::RestoreTarget;
use serde::{Deserialize, Serialize};

use super::{RestoreAction, keys::NewKeys};
use crate::{
    ClusterId, Digest, NodeId, NodeName, Refusal, State,
    command::{ApproveNode, RetryNode},
    etcd::addresses,
    limits,
    message::{Message, msg},
    nodes::{commands::remove, control_planes::why_unable},
    record::{ApprovalStatus, Cluster, JobKind, Node, Restore, RestoreStage, Role, Snapshot},
    state::Context,
};

/// The revisions that a restore skips per millisecond since the Unix epoch. etcd commits fewer
/// writes than that, so each restore starts above every revision of the earlier ones.
const REVISIONS_PER_MS: u64 = 100;
/// The revisions that a restore skips beyond a revision that is ahead of the clock, as after a
/// manual restore that skipped more.
const REVISION_MARGIN: u64 = 1_000_000_000;
/// How far the revision that a snapshot claims may be above that of the last restore. A control plane
/// can claim any revision, and etcd's are signed 64-bit numbers.
const REVISION_CLAIM_MAX: u64 = 1 << 53;

/// Starts to restore a cluster from one of its etcd snapshots, replacing any other running restore.
/// If the same restore is already running, only adds the confirmations and retries a failed step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RestoreCluster {
    /// The cluster.
    pub cluster: ClusterId,
    /// The number of the snapshot.
    pub snapshot: u64,
    /// The machines that become control planes. The first receives the data. If empty, a connected
    /// control-plane node is chosen.
    pub machines: Vec<RestoreMachine>,
    /// The names of the old control planes that the user has confirmed to be powered off.
    pub powered_off: BTreeSet<NodeName>,
    /// The keys that replace the cluster's, if the user has confirmed the restore in spite of stale keys.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub new_keys: Option<NewKeys>,
}

/// A control-plane node, or a pending machine that the restore approves as one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RestoreMachine {
    /// The machine.
    pub node: NodeId,
    /// The key fingerprint that the user verified.
    pub key: Digest,
    /// The revision of the machine's facts that the user reviewed.
    pub facts_revision: u64,
}

impl Cluster {
    /// Checks that Muster can restore the cluster's etcd.
    ///
    /// # Errors
    /// Fails if etcd is external. The refusal says what is possible instead.
    pub fn check_etcd_is_restorable(&self) -> Result<(), Refusal> {
        match self.spec.has_external_etcd() {
            true => Err(Refusal::Etcd(msg::restore_of_external_etcd(&self.spec.name))),
            false => Ok(()),
        }
    }
}

impl RestoreCluster {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        self.check_keys(state)?;
        let mut next = self.applied_to(state, context)?;
        next.request_restore_operation(&self.cluster, state);
        *state = next;
        Ok(())
    }

    /// Returns the state as it would be after this command.
    ///
    /// # Errors
    /// Returns the refusal with which the command would be rejected.
    pub fn preview(&self, state: &State) -> Result<State, Refusal> {
        self.applied_to(state, Context { now_ms: state.now_ms, room: limits::STATE_BYTES_MAX })
    }

    /// Describes the request for the audit log.
    pub(crate) fn describe(&self, cluster: &dyn crate::message::ToMessage) -> Message {
        let restore = msg::restore_from_snapshot(&self.snapshot, cluster);
        if self.new_keys.is_some() { msg::with_new_keys(&restore) } else { restore }
    }

    /// Applies the command to a copy of the state. An approval can be checked only after the node
    /// that it replaces is removed, and a rejected command must change nothing.
    fn applied_to(&self, state: &State, context: Context) -> Result<State, Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        let snapshot = self.check_snapshot(state, cluster)?;
        let running = cluster.restore.as_ref().filter(|running| self.continues(state, cluster, running));
        if running.is_some_and(|running| running.stage == RestoreStage::Rejoin) {
            return Ok(state.clone());
        }
        let unreachable = state.unreachable_control_planes(cluster);
        self.check_powered_off(state, cluster, &unreachable)?;
        let mut next = state.clone();
        let gone: Vec<&Node> = unreachable.iter().filter_map(|name| state.node_named(&cluster.id, name)).collect();
        for node in &gone {
            remove(&mut next, &node.id, msg::confirmed_powered_off());
            if node.has_verified_key() && node.has_joined() {
                next.keep_forgotten((*node).clone());
            }
        }
        for machine in &self.machines {
            self.admit(&mut next, machine, &gone, context)?;
        }
        let target = running.map_or_else(|| self.target(&next, snapshot), |running| Ok(running.node.clone()))?;
        check_endpoint(state, cluster, next.node(&target)?)?;
        let mut restore = running.cloned().unwrap_or_else(|| self.begin(&mut next, cluster, target));
        restore.powered_off.extend(gone.iter().map(|node| node.id.clone()));
        // A control plane that a user has only forgotten still has its data.
        let is_confirmed =
            |name: &NodeName| unreachable.contains(name) && state.node_named(&cluster.id, name).is_none();
        let forgotten = state.removed_nodes.iter().filter(|(_, removed)| {
            removed.name.as_ref().is_some_and(|(of, name)| *of == cluster.id && is_confirmed(name))
        });
        restore.powered_off.extend(forgotten.map(|(id, _)| id.clone()));
        restore.powered_off.retain(|id| next.removed_nodes.contains_key(id));
        restore.powered_off_names.extend(unreachable);
        // The confirmation covers a node's member, which has no node from now on, and may have another name.
        let members = gone.iter().filter_map(|node| state.member_of(node));
        let names = members.filter_map(|it| NodeName::parse(&it.member.name).ok());
        restore.powered_off_names.extend(names.filter(|name| state.node_named(&cluster.id, name).is_none()));
        let forgotten = restore.stopping.iter().filter(|id| !next.nodes.contains_key(id));
        restore.powered_off.extend(forgotten.cloned().collect::<Vec<NodeId>>());
        restore.stopping.retain(|id| next.nodes.contains_key(id));
        let (stage, node) = (restore.stage, restore.node.clone());
        next.clusters.entry(cluster.id.clone()).and_modify(|cluster| cluster.restore = Some(restore));
        if running.is_none() {
            self.prepare_keys(state, &mut next);
            next.enter_restore_stage(&cluster.id, RestoreStage::Prepare, Message::default());
        } else if stage > RestoreStage::Prepare {
            next.mark_superseded(&cluster.id);
        }
        if stage == RestoreStage::Start && next.node(&node)?.failure.is_some() {
            RetryNode { node, automatic: false }.apply(&mut next, context)?;
        }
        next.refresh_cluster(&cluster.id);
        Ok(next)
    }

    fn check_snapshot<'a>(&self, state: &State, cluster: &'a Cluster) -> Result<&'a Snapshot, Refusal> {
        cluster.check_etcd_is_restorable()?;
        let snapshot = cluster.snapshots.kept.iter().find(|snapshot| snapshot.number == self.snapshot);
        let snapshot = snapshot.filter(|snapshot| state.holders(snapshot).next().is_some());
        let snapshot = snapshot.ok_or_else(|| Refusal::not_found("snapshot", self.snapshot))?;
        if !is_plausible(cluster, snapshot) {
            return Err(Refusal::Etcd(msg::implausible_revision(&self.snapshot, &snapshot.content.revision)));
        }
        cluster.why_outdated(snapshot).map_or(Ok(snapshot), |why| Err(Refusal::Etcd(why)))
    }

    /// Checks that exactly the unreachable control planes are confirmed to be powered off, and that
    /// none of them shows signs of running.
    fn check_powered_off(&self, state: &State, cluster: &Cluster, unreachable: &[NodeName]) -> Result<(), Refusal> {
        // When a request is repeated, a new machine may already have the name of a confirmed one.
        let unfinished = cluster.restore.as_ref().filter(|restore| restore.stage != RestoreStage::Done);
        let confirmed = |name: &NodeName| {
            let is_old = state.old_control_planes(cluster).any(|node| node.label() == name.as_str());
            !is_old && !unreachable.contains(name) && unfinished.is_some_and(|it| it.powered_off_names.contains(name))
        };
        for name in &self.powered_off {
            if let Some(sign) = state.sign_of_life(cluster, name).filter(|_| !confirmed(name)) {
                return Err(Refusal::Etcd(msg::not_powered_off(name, &sign)));
            }
            if !unreachable.contains(name) && !confirmed(name) {
                return Err(Refusal::invalid("powered_off", msg::not_an_old_control_plane(name)));
            }
            // The user may have looked before the request took effect, so a client must not simply try again.
            // A fence is checked again before the restored etcd starts.
            if cluster.is_powering_on(name) && !state.is_fenced(cluster, name) && !confirmed(name) {
                return Err(Refusal::invalid("powered_off", msg::control_plane_is_powering_on(name)));
            }
        }
        let missing: Vec<&NodeName> = unreachable.iter().filter(|name| !self.powered_off.contains(*name)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        Err(Refusal::Etcd(msg::confirm_powered_off(&Message::list(missing))))
    }

    /// Approves a pending machine as a control plane. It takes the name that belongs to its address
    /// in the cluster file, or that a control plane in `gone` had at that address.
    fn admit(
        &self,
        state: &mut State,
        machine: &RestoreMachine,
        gone: &[&Node],
        context: Context,
    ) -> Result<(), Refusal> {
        let (node, spec) = (state.node(&machine.node)?, &state.cluster(&self.cluster)?.spec);
        let ApprovalStatus::Pending { suggested, .. } = &node.approval_status else {
            let is_own = node.placement().is_some_and(|it| it.cluster == self.cluster && it.role == Role::ControlPlane);
            return is_own
                .then_some(())
                .ok_or_else(|| Refusal::invalid("machines", msg::cannot_restore_on(&node.label())));
        };
        let pools = || spec.pools.iter().filter(|pool| pool.role == Role::ControlPlane);
        let own = &node.facts.addresses;
        let declared = pools().flat_map(|pool| pool.nodes.iter().map(move |named| (&pool.name, named)));
        let declared = declared.filter(|(_, named)| own.iter().any(|address| named.has_address(address)));
        let suggested =
            suggested.iter().filter(|to| to.cluster == self.cluster && pools().any(|it| it.name == to.pool));
        let replaced = gone.iter().filter(|old| old.facts.addresses.first().is_some_and(|it| own.contains(it)));
        let mut places = (declared.map(|(pool, named)| (pool, &named.name)))
            .chain(suggested.filter_map(|to| Some((&to.pool, to.name.as_ref()?))))
            .chain(replaced.filter_map(|old| old.placement()).map(|place| (&place.pool, &place.name)));
        let place = places.find(|(_, name)| state.node_named(&self.cluster, name).is_none());
        let approval = ApproveNode {
            node: machine.node.clone(),
            key: machine.key,
            facts_revision: machine.facts_revision,
            cluster: Some(self.cluster.clone()),
            pool: place.map(|(pool, _)| pool).or(pools().next().map(|pool| &pool.name)).cloned(),
            name: place.map(|(_, name)| name.clone()),
            replace: false,
            alongside: false,
            // Otherwise, the approval of a sole control plane's machine would undo its removal.
            force: true,
            workers_only: false,
            ignores_other_clusters: true,
        };
        approval.apply(state, context)
    }

    /// Checks whether this command asks for the restore that is already running.
    pub fn continues(&self, state: &State, cluster: &Cluster, running: &Restore) -> bool {
        let is_target_usable = state
            .nodes
            .get(&running.node)
            .is_some_and(|it| !it.placement().is_some_and(|place| self.powered_off.contains(&place.name)));
        running.is_running()
            && running.target.snapshot == self.snapshot
            && self.machines.first().is_none_or(|machine| machine.node == running.node)
            && is_target_usable
            && !(self.new_keys.is_some() && running.has_staged_old_keys())
            && (running.stage < RestoreStage::Rejoin || cluster.is_connected())
    }

    /// Returns the node that receives the data: the first of `machines`, or else the connected
    /// control plane that has the endpoint's address or took the snapshot.
    fn target(&self, state: &State, snapshot: &Snapshot) -> Result<NodeId, Refusal> {
        if let Some(machine) = self.machines.first() {
            return Ok(machine.node.clone());
        }
        let cluster = state.cluster(&self.cluster)?;
        let able = state.control_planes(&cluster.id).filter(|it| why_unable(it, JobKind::PrepareRestore).is_none());
        // A machine that is being installed may have the name of the one that took the snapshot.
        let best = able.max_by_key(|it| {
            (has_endpoint(cluster, it), !state.is_installing(it), it.label() == snapshot.node.as_str(), it.has_joined())
        });
        best.map(|node| node.id.clone()).ok_or_else(|| Refusal::Etcd(msg::no_restore_target()))
    }

    /// Creates the record of a new restore. It inherits the nodes that an unfinished restore had yet
    /// to stop.
    fn begin(&self, state: &mut State, cluster: &Cluster, node: NodeId) -> Restore {
        let last = cluster.restore.as_ref();
        let id = state.now_ms.max(last.map_or(0, |last| last.target.id + 1));
        let revision = first_revision(cluster, id);
        let mut stopping = last.map(|last| last.stopping.clone()).unwrap_or_default();
        if let Some(last) = last.filter(|last| last.stage == RestoreStage::Start) {
            stopping.insert(last.node.clone());
            state.forget_join(&last.node);
        }
        state.drop_tasks(&cluster.id, |job, _| job.kind == JobKind::PrepareRestore);
        if last.is_some_and(|last| last.stage < RestoreStage::Start) {
            state.discard_staged_data(&cluster.id);
        }
        let unfinished = last.filter(|last| last.stage != RestoreStage::Done);
        Restore {
            target: RestoreTarget { id, snapshot: self.snapshot, token: format!("{}-{id}", cluster.id), revision },
            node,
            stage: RestoreStage::Prepare,
            stage_ms: state.now_ms,
            stopping,
            powered_off: last.map(|last| last.powered_off.clone()).unwrap_or_default(),
            powered_off_names: unfinished.map(|last| last.powered_off_names.clone()).unwrap_or_default(),
            problem: Message::default(),
            holds_joins: false,
            unused_keys: None,
            keys: unfinished.map(|last| last.keys.clone()).unwrap_or_default(),
        }
    }
}

/// Returns the first etcd revision of a restore that is requested at `now_ms`.
///
/// It depends only on the clock, unless a known revision is ahead of the clock. A margin on every
/// restore would put the cluster ahead for hours, which an older backup of the fleet does not record.
fn first_revision(cluster: &Cluster, now_ms: u64) -> u64 {
    let by_clock = |at_ms: u64| at_ms.min(now_ms).saturating_mul(REVISIONS_PER_MS);
    let plausible = cluster.snapshots.kept.iter().filter(|it| is_plausible(cluster, it));
    let snapshots = plausible.filter(|it| it.content.revision >= by_clock(it.taken_ms)).map(|it| it.content.revision);
    let last = cluster.restore.iter().map(|it| &it.target).filter(|it| it.revision > by_clock(it.id));
    let ahead = snapshots.chain(last.map(|it| it.revision));
    ahead.map(|revision| revision.saturating_add(REVISION_MARGIN)).fold(by_clock(now_ms), u64::max)
}

fn is_plausible(cluster: &Cluster, snapshot: &Snapshot) -> bool {
    let last = cluster.restore.as_ref().map_or(0, |last| last.target.revision);
    snapshot.content.revision.saturating_sub(last) <= REVISION_CLAIM_MAX
}

/// Checks whether the cluster's endpoint is one of the node's own addresses.
fn has_endpoint(cluster: &Cluster, node: &Node) -> bool {
    let host = cluster.endpoint_host().parse::<std::net::IpAddr>().ok();
    host.is_some() && addresses(cluster, node).iter().any(|address| address.parse().ok() == host)
}

/// Rejects a target that workers could not reach, because the endpoint is another node's address.
fn check_endpoint(state: &State, cluster: &Cluster, target: &Node) -> Result<(), Refusal> {
    // Forgetting a machine does not move its address.
    let forgotten = state.removed_nodes.values().filter_map(|it| it.record.as_deref());
    let forgotten = forgotten.filter(|_| cluster.spec.kubernetes.virtual_ip.is_empty());
    let forgotten =
        forgotten.filter(|it| it.is_control_plane() && it.placement().is_some_and(|it| it.cluster == cluster.id));
    match state.control_planes(&cluster.id).chain(forgotten).find(|node| has_endpoint(cluster, node)) {
        Some(owner) if !has_endpoint(cluster, target) => {
            let problem = msg::restore_target_lacks_endpoint(&cluster.endpoint(), &owner.label(), &target.label());
            Err(Refusal::invalid("machines", problem))
        }
        Some(_) | None => Ok(()),
    }
}

impl State {
    /// Returns the sorted names of the old control planes that a restore cannot stop, including
    /// etcd members that have no node record.
    pub fn unreachable_control_planes(&self, cluster: &Cluster) -> Vec<NodeName> {
        let nodes = self.old_control_planes(cluster).filter(|it| why_unable(it, JobKind::StopControlPlane).is_some());
        let restore = cluster.restore.as_ref();
        // After an aborted restore, a user may have powered machines on again.
        let released = restore.iter().filter(|it| it.stage == RestoreStage::Aborted).flat_map(|it| &it.powered_off);
        let removed = restore.iter().flat_map(|it| &it.stopping).chain(released);
        let removed = removed.filter_map(|id| self.removed_nodes.get(id)).filter(|it| !it.superseded);
        let managed: Vec<_> = self.old_control_planes(cluster).filter_map(|node| self.member_of(node)).collect();
        let members = cluster.etcd.iter().flat_map(|view| &view.members).filter(|it| !managed.contains(it));
        let members = members.map(|it| &it.member.name);
        let unmanaged = members.chain(removed.map(|it| &it.label)).filter_map(|name| NodeName::parse(name).ok());
        let is_confirmed =
            |name: &NodeName| restore.is_some_and(|it| it.is_running() && it.powered_off_names.contains(name));
        let unmanaged = unmanaged.filter(|name| self.node_named(&cluster.id, name).is_none() && !is_confirmed(name));
        let names = nodes.filter_map(Node::placement).map(|place| place.name.clone()).chain(unmanaged);
        names.collect::<BTreeSet<NodeName>>().into_iter().collect()
    }

    /// Aborts the cluster's restore, unless it has begun to stop control planes.
    pub(crate) fn cancel_restore(&mut self, id: &ClusterId) -> Result<(), Refusal> {
        if self.restore_mut(id).is_none_or(|restore| restore.stage != RestoreStage::Prepare) {
            return Err(Refusal::Etcd(msg::restore_not_cancellable()));
        }
        self.enter_restore_stage(id, RestoreStage::Aborted, msg::cancelled_by_user());
        Ok(())
    }
}

/// Applies an action that the leader has planned for a cluster's restore. It is refused if the restore
/// or its stage has changed since, or if the action is not safe now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvanceRestore {
    /// The cluster.
    pub cluster: ClusterId,
    /// The restore's identity, which is also the argument of its jobs.
    pub target: RestoreTarget,
    /// The stage for which the action was planned.
    pub stage: RestoreStage,
    /// The action.
    pub action: RestoreAction,
}

impl AdvanceRestore {
    /// Creates the command for the current stage of the cluster's restore, if there is a restore.
    pub fn new(cluster: &Cluster, action: RestoreAction) -> Option<Self> {
        let restore = cluster.restore.as_ref()?;
        Some(Self { cluster: cluster.id.clone(), target: restore.target.clone(), stage: restore.stage, action })
    }

    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        let restore = cluster.restore.as_ref().filter(|it| it.target == self.target && it.stage == self.stage);
        if !restore.is_some_and(|restore| state.is_safe_restore_action(cluster, restore, &self.action)) {
            return Err(Refusal::invalid("action", msg::restore_action_not_allowed()));
        }
        state.apply_restore_action(&self.cluster, self.action);
        Ok(())
    }
}
