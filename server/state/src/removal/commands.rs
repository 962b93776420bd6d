//! State machine commands for removing nodes from their clusters.

pub(crate) mod operation;
pub(crate) mod stages;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use muster_model::maintenance::drain::DrainOptions;
use serde::{Deserialize, Serialize};

use super::checks::{arithmetic, check_agent, has_etcd_key};
use crate::{
    ClusterId, NodeId, NodeName, Reason, Refusal, State,
    command::ApproveNode,
    conflict::NewWork,
    enrolment::commands::approve_node::may_be_in_etcd,
    etcd::check_removal,
    limits,
    maintenance::record::{Cycle, Purpose, Step},
    message::{Message, msg},
    nodes::commands::remove,
    operation::Kind,
    record::{Cluster, Node, Removal, RemovalStage, Replacement},
    state::Context,
};

/// The maximum number of nodes whose steps a plan describes. The others are only counted.
const DESCRIBED_MAX: usize = 20;

/// Starts to remove nodes from their clusters, or changes the options of their running removals. A
/// machine that never joined is removed immediately. The command applies to all nodes or to none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StartRemoval {
    /// The nodes to remove.
    pub nodes: BTreeSet<NodeId>,
    /// Those of `nodes` whose machines a user has confirmed to be powered off.
    pub powered_off: BTreeSet<NodeId>,
    /// The reason, which is recorded in an event.
    pub reason: String,
    /// The drain options, which override those of the pools.
    pub drain: DrainOptions,
    /// Whether the drains start regardless of pauses, other failures and the pools' budgets.
    pub now: bool,
    /// The addresses to which the DNS name of each cluster's endpoint resolves, where known.
    pub endpoint_addresses: BTreeMap<ClusterId, Vec<IpAddr>>,
    /// The approval of a waiting machine that joins in the place of the only node in `nodes`, which
    /// must be a control-plane node. Its cluster and pool are those of that node.
    pub replacement: Option<ApproveNode>,
}

/// A description of what a [`StartRemoval`] would do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RemovalPlan {
    /// One line for each node, and one for each change to etcd's membership.
    pub steps: Vec<Message>,
    /// Consequences and delays that a user may not expect.
    pub warnings: Vec<Message>,
    /// The nodes that belong to a cluster, and so are not removed immediately.
    pub members: BTreeSet<NodeId>,
    /// The machine that joins in the removed node's place.
    replacement: Option<(ApproveNode, bool)>,
}

fn refusal(node: &Node, why: &Message) -> Refusal {
    Refusal::Removal(msg::detail(&node.label(), why))
}

impl StartRemoval {
    /// Checks the request, and describes what it would do.
    ///
    /// # Errors
    /// Returns the refusal that applying the command would cause.
    pub fn plan(&self, state: &State) -> Result<RemovalPlan, Refusal> {
        let (mut plan, mut clusters) = (RemovalPlan::default(), BTreeMap::new());
        if self.nodes.is_empty() {
            return Err(Refusal::invalid("nodes", msg::must_not_be_empty()));
        }
        for id in &self.nodes {
            let node = state.node(id)?;
            let step = match cluster_of_member(state, node).map_err(|why| refusal(node, &why))? {
                Some(cluster) => {
                    plan.members.insert(id.clone());
                    plan.warnings.extend(self.endpoint_warning(cluster, node));
                    clusters.extend(node.is_control_plane().then_some((&cluster.id, cluster)));
                    self.check_member(state, cluster, node).map_err(|why| refusal(node, &why))?
                }
                None => msg::plan_forget(),
            };
            plan.steps.extend((plan.steps.len() < DESCRIBED_MAX).then(|| msg::detail(&node.label(), &step)));
        }
        let more = self.nodes.len().saturating_sub(DESCRIBED_MAX);
        plan.steps.extend((more > 0).then(|| msg::plan_more_nodes(&more)));
        clusters.into_values().try_for_each(|cluster| self.check_quorum(state, cluster, &mut plan))?;
        if let Some(approval) = &self.replacement {
            self.check_replacement(state, approval, &mut plan)?;
        }
        Ok(plan)
    }

    /// Returns a warning if the endpoint is a DNS name that may lead only to the running control plane `node`.
    fn endpoint_warning(&self, cluster: &Cluster, node: &Node) -> Option<Message> {
        let is_name = cluster.endpoint_host().trim_matches(['[', ']']).parse::<IpAddr>().is_err();
        let is_unresolved = is_name && self.endpoint_addresses.get(&cluster.id).is_some_and(Vec::is_empty);
        (is_unresolved && node.is_control_plane() && !self.powered_off.contains(&node.id))
            .then(|| msg::endpoint_not_resolved(&cluster.endpoint_host(), &node.label()))
    }

    /// Checks the removal of one cluster member, apart from etcd's quorum, and describes its steps.
    fn check_member(&self, state: &State, cluster: &Cluster, node: &Node) -> Result<Message, Message> {
        if let Some(why) = NewWork::Removal.refusal(cluster, Some(node)) {
            return Err(why);
        }
        let is_off = self.powered_off.contains(&node.id);
        if node.is_control_plane() && !node.has_left() {
            let resolved = self.endpoint_addresses.get(&cluster.id).map_or(&[][..], Vec::as_slice);
            state.check_api_remains(cluster, node, &self.nodes, resolved)?;
        }
        let member = state.own_member(cluster, node)?.map(|watched| &watched.member.id);
        if is_off {
            // The signs of life outlast a fence by up to a minute. The removal waits for them to end.
            if !state.is_node_fenced(node) {
                state.check_powered_off(cluster, node)?;
            }
            if let Some(id) = member.filter(|_| !has_etcd_key(cluster)) {
                return Err(msg::member_needs_etcdctl(id));
            }
        } else {
            check_agent(node)?;
            if !node.has_joined() {
                return Err(msg::removal_during_join());
            }
        }
        let member = member.map(|id| msg::plan_remove_member(id));
        Ok(match (is_off, node.is_control_plane()) {
            (true, _) => msg::plan_powered_off(&member),
            (false, true) => msg::plan_control_plane(&member),
            (false, false) => msg::plan_worker(),
        })
    }

    /// Checks that etcd keeps its quorum after each member removal, including those that were
    /// requested earlier. Unhealthy members go first, as they do when the removals run.
    fn check_quorum(&self, state: &State, cluster: &Cluster, plan: &mut RemovalPlan) -> Result<(), Refusal> {
        let Some(view) = cluster.etcd.as_ref().filter(|_| !cluster.spec.has_external_etcd()) else { return Ok(()) };
        let is_leaving = |node: &&Node| plan.members.contains(&node.id) || node.maintenance.removal.is_some();
        let leaving = state.control_planes(&cluster.id).filter(is_leaving);
        let mut leaving: Vec<_> = leaving.filter_map(|node| Some((node, state.member_of(node)?))).collect();
        leaving.sort_by_key(|(node, watched)| (watched.counts_towards_quorum(), node.label()));
        let (mut members, mut stops_one) = (view.members.clone(), false);
        for (node, watched) in leaving {
            let (id, numbers) = (&watched.member.id, arithmetic(&members, &watched.member.id));
            if self.nodes.contains(&node.id) {
                check_removal(&members, id).map_err(|why| refusal(node, &msg::detail(&numbers, &why)))?;
                plan.steps.push(msg::detail(&node.label(), &numbers));
                stops_one |= !self.powered_off.contains(&node.id);
            }
            members.retain(|other| other.member.id != *id);
        }
        if let Some(down) = members.iter().find(|it| stops_one && !it.counts_towards_quorum()) {
            plan.warnings.push(msg::removal_waits_for_member(&down.describe()));
        }
        let voters = members.iter().filter(|watched| watched.is_voter()).count();
        if self.replacement.is_none() && (1..3).contains(&voters) {
            plan.warnings.push(msg::etcd_tolerates_no_failure(&cluster.spec.name, &voters));
        }
        Ok(())
    }

    /// Checks that the waiting machine can be approved in the place of the node to remove.
    fn check_replacement(&self, state: &State, given: &ApproveNode, plan: &mut RemovalPlan) -> Result<(), Refusal> {
        let old = self.nodes.first().filter(|_| self.nodes.len() == 1).map(|id| state.node(id)).transpose()?;
        let old = old.filter(|old| old.is_control_plane() && plan.members.contains(&old.id));
        let Some((old, place)) = old.and_then(|old| Some((old, old.placement()?))) else {
            return Err(Refusal::invalid("nodes", msg::replace_needs_control_plane()));
        };
        let (cluster, machine) = (state.cluster(&place.cluster)?, state.node(&given.node)?);
        let earlier = old.maintenance.removal.as_ref().and_then(|removal| removal.replacement.as_ref());
        let delay = state
            .why_control_planes_wait(cluster)
            .or(cluster.maintenance.running().map(|_| msg::waiting_for_upgrade()));
        if let Some(earlier) = earlier.and_then(|earlier| state.nodes.get(&earlier.node)) {
            return Err(refusal(old, &msg::already_being_replaced(&earlier.label())));
        } else if !cluster.workers_only.is_empty() {
            return Err(refusal(old, &msg::workers_only(&cluster.workers_only)));
        } else if let Some(why) = delay.filter(|_| !self.powered_off.contains(&old.id)) {
            // A rollout skips a node that is being removed, so each would wait for the other.
            return Err(refusal(old, &msg::replacement_cannot_join(&why)));
        } else if machine.facts.ephemeral_state {
            plan.warnings.push(msg::replacement_is_diskless());
        }
        let approval = ApproveNode {
            key: given.key,
            facts_revision: given.facts_revision,
            name: given.name.clone(),
            ..ApproveNode::in_place_of(machine, place)
        };
        let (to, replaced) = approval.preview(state)?;
        // Any other node with the machine's name or hardware makes the approval itself fail.
        if replaced.iter().any(|other| *other != old.id) {
            let other = replaced.iter().filter(|other| **other != old.id).filter_map(|other| state.nodes.get(other));
            return Err(refusal(old, &msg::replacement_conflicts(&machine.id, &Message::list(other.map(Node::label)))));
        }
        let is_deferred = !replaced.is_empty();
        plan.steps.push(match is_deferred || self.powered_off.contains(&old.id) {
            true => msg::plan_join(&machine.id, &to.name, &to.pool),
            false => msg::plan_check_then_join(&machine.id, &to.name, &to.pool, &place.name),
        });
        plan.replacement = Some((ApproveNode { name: Some(to.name), ..approval }, is_deferred));
        Ok(())
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let plan = self.plan(state)?;
        let replacement = match plan.replacement {
            Some((approval, true)) => Some(Replacement { node: approval.node.clone(), approval: Some(approval) }),
            Some((approval, false)) => {
                let node = approval.node.clone();
                approval.apply(state, context)?;
                Some(Replacement { node, approval: None })
            }
            None => None,
        };
        let reason = Message::user_reason_or(&self.reason, msg::removed_by_user());
        let mut clusters = BTreeSet::new();
        for id in &self.nodes {
            let is_reinstall = state.nodes.get(id).is_some_and(|node| state.is_being_reinstalled(node));
            let Some(node) = state.nodes.get_mut(id).filter(|_| plan.members.contains(id)) else {
                state.give_up_place(id);
                remove(state, id, reason.clone());
                continue;
            };
            clusters.extend(node.placement().map(|place| place.cluster.clone()));
            self.start(node, reason.clone(), replacement.clone(), context.now_ms);
            node.maintenance.removal.iter_mut().for_each(|removal| removal.is_reinstall = is_reinstall);
            state.node_event(true, Reason::MaintenanceRequested, msg::removal_requested(&reason), id);
            state.refresh_node(id);
        }
        state.request_node_operations(Kind::Removal, &plan.members);
        for cluster in &clusters {
            if let Some(replacement) = &replacement {
                state.request_operation(Kind::Replacement, cluster, [replacement.node.clone()].into());
            }
            state.record_maintenance_progress(cluster);
            state.touch_control_planes(cluster);
        }
        Ok(())
    }

    /// Starts the removal of a cluster member. If it has already started, updates its options and
    /// retries a failed step.
    fn start(&self, node: &mut Node, reason: Message, replacement: Option<Replacement>, now_ms: u64) {
        let own = &mut node.maintenance;
        let removal = own.removal.get_or_insert_with(|| {
            Box::new(Removal {
                stage: RemovalStage::Drain,
                powered_off: false,
                is_final: false,
                reason,
                drain: DrainOptions::default(),
                now: false,
                member_requested_ms: 0,
                is_reinstall: false,
                replacement: None,
            })
        });
        (removal.drain, removal.now) = (self.drain.or(&removal.drain), self.now || removal.now);
        removal.replacement = replacement.or(removal.replacement.take());
        if self.powered_off.contains(&node.id) {
            (removal.powered_off, removal.stage) = (true, removal.stage.max(RemovalStage::Etcd));
            (own.request, own.failure) = (None, None);
            let drained_ms = own.cycle.as_ref().filter(|it| !it.is_ending()).map_or(0, |it| it.drained_ms);
            own.replace_cycle(Cycle { drained_ms, ..Cycle::new(Purpose::Remove, Step::Working, now_ms) });
            // This also frees the control plane lock, if the machine died during a job.
            node.withdraw_jobs(|_| true, msg::node_is_being_removed(), now_ms);
        } else if let Some(cycle) = own.cycle.as_mut().filter(|cycle| cycle.purpose == Purpose::Remove) {
            (cycle.drain, cycle.now) = (removal.drain.clone(), removal.now);
            if own.failure.take().is_some() {
                cycle.enter(cycle.step, now_ms);
            }
        } else {
            node.queue_removal_drain(now_ms);
        }
    }

    /// Describes the nodes, and the confirmations that the user gave, for the audit log.
    pub(crate) fn describe(&self, state: &State) -> Message {
        let name = |id: &NodeId| state.nodes.get(id).map_or_else(|| id.to_string(), Node::label);
        let off = (!self.powered_off.is_empty()).then(|| Message::list(self.powered_off.iter().map(name)));
        let with = self.replacement.as_ref().map(|it| msg::replaced_with(&it.node, &it.key));
        msg::removal_of(&Message::list(self.nodes.iter().map(name)), &off.map(|it| msg::confirmed_off(&it)), &with)
    }
}

/// Returns the cluster in which the node has a Node object or an etcd member, or `None` if it never
/// joined. Fails if the node may have an etcd member and etcd does not answer.
fn cluster_of_member<'a>(state: &'a State, node: &Node) -> Result<Option<&'a Cluster>, Message> {
    let Some(cluster) = node.placement().and_then(|place| state.clusters.get(&place.cluster)) else { return Ok(None) };
    let is_member = node.has_joined()
        || node.maintenance.removal.is_some()
        // Its join is forgotten, but it may already run the restored etcd.
        || state.is_restore_target(node)
        // The kubelet of such a worker may have registered a Node.
        || (!node.is_control_plane() && (node.is_returning() || !node.has_stopped()))
        || (cluster.initialised
            && node.is_control_plane()
            && may_be_in_etcd(state, node)
            && state.own_member(cluster, node)?.is_some_and(|watched| !watched.is_unstarted_learner()));
    Ok(is_member.then_some(cluster))
}

/// Records the result of the leader's attempt to delete the Nodes in
/// [`Cluster::nodes_to_delete`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordNodeDeletion {
    /// The cluster.
    pub cluster: ClusterId,
    /// The Nodes that the API server has confirmed to be gone.
    pub gone: BTreeSet<NodeName>,
    /// Why another Node could not be deleted. Empty if there was no problem.
    pub problem: String,
}

/// How long a cluster without snapshots remembers a deleted Node, in milliseconds. Its first
/// snapshot may be in progress.
const FIRST_SNAPSHOT_MS: u64 = 3_600_000;

impl RecordNodeDeletion {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let now_ms = state.now_ms;
        let cluster = state.cluster_mut(&self.cluster)?;
        let problem = (!self.problem.is_empty()).then(|| msg::node_not_deleted(&limits::clip(&self.problem)));
        let before = std::mem::replace(&mut cluster.maintenance.deletion_problem, problem.clone().unwrap_or_default());
        let gone: Vec<&NodeName> = self.gone.iter().filter(|name| cluster.nodes_to_delete.remove(*name)).collect();
        let oldest_ms = cluster.snapshots.kept.iter().map(|it| it.taken_ms).min();
        let oldest_ms = oldest_ms.unwrap_or_else(|| now_ms.saturating_sub(FIRST_SNAPSHOT_MS));
        cluster.deleted_nodes.retain(|_, at_ms| *at_ms >= oldest_ms);
        cluster.deleted_nodes.extend(gone.iter().map(|name| ((*name).clone(), now_ms)));
        if !gone.is_empty() {
            let text = msg::nodes_deleted(&Message::list(gone));
            state.event(false, Reason::NodeRemoved, text, Some(self.cluster.clone()), None);
        }
        if let Some(problem) = problem.filter(|problem| *problem != before) {
            state.event(true, Reason::MaintenanceWaiting, problem, Some(self.cluster.clone()), None);
        }
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}
