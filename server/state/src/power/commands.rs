//! The command with which the leader advances the work on a machine.

pub(crate) mod evidence;
pub(crate) mod operation;
pub(crate) mod place;
pub(crate) mod request;

use serde::{Deserialize, Serialize};

use super::{
    ACTION_TTL_MS, Evidence, Position, PowerMove, Task,
    provision::CLAIM_WINDOW_MS,
    record::{Absence, Claim, Fence, InFlight, PowerState, PowerStep, Provision},
};
use crate::{
    Change, ClusterId, NodeId, NodeName, Reason, Refusal, State,
    command::{ApproveNode, RemovePendingNodes, StartRemoval},
    limits,
    maintenance::commands::advance_maintenance::require,
    message::{Message, msg},
    nodes::commands::lock,
    operation::Kind,
    record::{Node, Outcome},
    state::Context,
};
use operation::success;

/// What the leader has planned or observed for a machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PowerEvent {
    /// The planner's move.
    Planned(PowerMove),
    /// The leader is about to send the current step's request to the BMC. It sends nothing if this is refused.
    Send,
    /// A request has taken effect, was refused, or was not sent. It can have no later effect.
    Answered,
    /// The BMC or the cluster shows the result of the current step.
    Done,
    /// The current step has this error, and is retried.
    Retrying(String),
    /// The current step has failed for good, with this error.
    Failed(String),
    /// The BMC of a fenced machine has reported this state, to a request that began at this time.
    Read(PowerState, u64),
}

/// Advances the work on a machine, or its fence. It is refused if it is outdated, repeated or not safe now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvancePower {
    /// The cluster.
    pub cluster: ClusterId,
    /// The machine's node name.
    pub name: NodeName,
    /// The step that the event belongs to. `None` for an event of the machine's record.
    pub position: Option<Position>,
    /// The event.
    pub event: PowerEvent,
}

impl AdvancePower {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        require(self.is_allowed(state, context.now_ms)?)?;
        let Self { cluster, name, event, .. } = &self;
        let error = |text: &str| Message::from(limits::clip(text));
        match event {
            PowerEvent::Planned(action) => self.apply_move(state, action, context),
            PowerEvent::Send => self.record_request(state),
            PowerEvent::Answered => state.change_machine(cluster, name, |machine| {
                machine.in_flight.iter_mut().for_each(|it| it.count = it.count.saturating_sub(1));
            }),
            PowerEvent::Done => self.complete_step(state, context),
            PowerEvent::Retrying(why) => {
                state.machine_work(cluster, name).into_iter().for_each(|work| work.error = error(why));
                state.changes.push(Change::InCluster(cluster.clone()));
            }
            PowerEvent::Failed(why) => state.end_machine_work(cluster, name, Outcome::Failed(error(why))),
            PowerEvent::Read(PowerState::On, _) => self.end_fence(state, msg::its_bmc_reports_on()),
            PowerEvent::Read(PowerState::Off, at_ms) => state.change_machine(cluster, name, |machine| {
                machine.fence.iter_mut().for_each(|fence| fence.off_ms = fence.off_ms.max(Some(*at_ms)));
            }),
        }
        Ok(())
    }

    fn is_allowed(&self, state: &State, now_ms: u64) -> Result<bool, Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        let task = state.power_task(&cluster.id, &self.name).filter(|task| Some(task.position()) == self.position);
        let step = task.and_then(|task| task.step());
        let is_reported = step.is_some_and(|it| it.uses_bmc() || it.uses_api());
        Ok(match &self.event {
            PowerEvent::Planned(action) if self.position.is_none() => {
                state.record_move(cluster, &self.name, now_ms).as_ref() == Some(action)
            }
            // Giving up is safe, unless the result of a request to the BMC is still to be read.
            PowerEvent::Planned(PowerMove::Fail(_)) if task.is_some_and(|task| !task.work.is_sent) => true,
            PowerEvent::Planned(action) => task.is_some_and(
                |task| matches!(state.step_evidence(task, now_ms), Evidence::Allows(safe) if safe == *action),
            ),
            PowerEvent::Send => {
                task.is_some_and(|it| state.needs_bmc(it, now_ms) && state.bmc_blocker(it, now_ms).is_none())
            }
            PowerEvent::Answered => true,
            PowerEvent::Done | PowerEvent::Retrying(_) | PowerEvent::Failed(_) => is_reported,
            PowerEvent::Read(_, at_ms) => cluster.fence(&self.name).is_some_and(|fence| {
                fence.ended.is_none() && fence.off_ms.is_some() && (fence.since_ms..=now_ms).contains(at_ms)
            }),
        })
    }

    fn apply_move(&self, state: &mut State, action: &PowerMove, context: Context) {
        let Self { cluster, name, .. } = self;
        match action {
            PowerMove::Complete => self.complete_step(state, context),
            PowerMove::Fail(why) => state.end_machine_work(cluster, name, Outcome::Failed(why.clone())),
            PowerMove::Approve(machine) => self.approve(state, machine, context),
            PowerMove::ConsentToWipe => {
                let consent = state.power_task(cluster, name).and_then(|task| state.reinstall_consent(task));
                // The move is due only if the consent is accepted.
                consent.into_iter().for_each(|consent| _ = consent.apply(state, context));
                let provision = state.machine_work(cluster, name).and_then(|work| work.provision.as_mut());
                provision.into_iter().for_each(|it| it.disks.clear());
                state.changes.push(Change::InCluster(cluster.clone()));
            }
            PowerMove::EndFence(sign) => self.end_fence(state, sign.clone()),
            PowerMove::DropFence => state.change_machine(cluster, name, |machine| machine.fence = None),
            PowerMove::LockClaimant(second) => {
                let mut first = None;
                state.change_machine(cluster, name, |machine| first = machine.claim.take());
                first.into_iter().for_each(|it| lock(state, &it.node, msg::row_has_two_claimants(&it.node, second)));
            }
            PowerMove::DropRequests => {
                state.change_machine(cluster, name, |machine| machine.in_flight = None);
                self.change_node(state, |node| node.maintenance.switched_off = None);
            }
            PowerMove::VerifyReturn => state.verify_return(cluster, name),
            PowerMove::FreePlace => {
                state.pass_turn(cluster, name);
                state.free_place(cluster, name);
            }
            PowerMove::DropClaim => state.change_machine(cluster, name, |machine| machine.claim = None),
        }
    }

    fn record_request(&self, state: &mut State) {
        let (Self { cluster, name, .. }, now_ms) = (self, state.now_ms);
        let Some(work) = state.machine_work(cluster, name) else { return };
        work.is_sent = true;
        let Some(step) = work.steps.first().copied() else { return };
        state.change_machine(cluster, name, |machine| {
            let earlier = machine.in_flight.filter(|it| now_ms < it.expires_ms).map_or(0, |it| it.count);
            let (count, expires_ms) = (earlier.saturating_add(1), now_ms + ACTION_TTL_MS);
            machine.in_flight = Some(InFlight { state: step.leaves_machine(), count, expires_ms });
        });
        if step == PowerStep::Switch(PowerState::Off) {
            state.hold_place_for_power_cut(cluster, name);
            self.change_node(state, |node| node.maintenance.switched_off = node.attached);
        }
    }

    fn change_node(&self, state: &mut State, change: impl FnOnce(&mut Node)) {
        let Some(id) = state.node_named(&self.cluster, &self.name).map(|node| node.id.clone()) else { return };
        state.nodes.get_mut(&id).map(change).into_iter().for_each(|()| state.refresh_node(&id));
    }

    fn complete_step(&self, state: &mut State, context: Context) {
        let (Self { cluster, name, .. }, now_ms) = (self, context.now_ms);
        let Some(task) = state.power_task(cluster, name) else { return };
        let (kind, is_connected) = (task.operation.kind, task.cluster.is_connected());
        let (removal, has_place) = (task.removal(), task.cluster.place(name).is_some());
        // The machine is off, so these are the entries of the system that is being replaced.
        let is_reinstall =
            task.step() == Some(PowerStep::NetworkBoot) && task.work.provision.iter().any(|it| it.former.is_some());
        let stale = is_reinstall.then(|| state.claimants(task.cluster, name).iter().map(|it| it.id.clone()).collect());
        stale.into_iter().for_each(|nodes| _ = RemovePendingNodes { nodes }.apply(state, context));

        let Some(work) = state.machine_work(cluster, name).filter(|work| !work.steps.is_empty()) else { return };
        let done = work.steps.remove(0);
        // A node that was already out of service has no place to return to.
        if done == PowerStep::Switch(PowerState::On) && kind == Kind::Power && !has_place {
            work.steps.clear();
        }
        (work.since_ms, work.is_sent, work.error) = (now_ms, false, Message::default());
        work.was_read_off |= done == PowerStep::Switch(PowerState::Off);
        work.provision.iter_mut().filter(|_| done == PowerStep::NetworkBoot).for_each(|it| it.off_ms = now_ms);
        let (next, off_ms) = (work.steps.first().copied(), work.was_read_off.then_some(now_ms));
        state.changes.push(Change::InCluster(cluster.clone()));
        match next {
            None => state.end_machine_work(cluster, name, Outcome::Succeeded(success(kind, done, is_connected))),
            // The move is due only if the removal is accepted.
            Some(PowerStep::AwaitRemoval) => removal.into_iter().for_each(|removal| _ = removal.apply(state, context)),
            Some(PowerStep::Taint) => state.begin_fence(cluster, name, off_ms),
            Some(PowerStep::Untaint) => self.end_fence(state, msg::user_has_unfenced()),
            Some(_) => {}
        }
    }

    fn end_fence(&self, state: &mut State, why: Message) {
        let (Self { cluster, name, .. }, text) = (self, msg::fence_ended(&why));
        let mut was_fenced = false;
        state.change_machine(cluster, name, |machine| {
            let fence = machine.fence.as_mut().filter(|fence| fence.ended.is_none());
            was_fenced = fence.map(|fence| fence.ended = Some(why)).is_some();
        });
        if was_fenced {
            state.machine_event(Reason::FenceEnded, &text, cluster, name);
        }
    }

    fn approve(&self, state: &mut State, id: &NodeId, context: Context) {
        let Self { cluster, name, .. } = self;
        let provision = state.power_task(cluster, name).and_then(|task| task.work.provision.as_ref());
        let (Some(provision), Some(machine)) = (provision, state.nodes.get(id)) else { return };
        let claim = Claim { node: id.clone(), until_ms: provision.off_ms + CLAIM_WINDOW_MS };
        let approval = ApproveNode {
            node: id.clone(),
            key: machine.identity.key,
            facts_revision: machine.facts_revision,
            cluster: Some(cluster.clone()),
            pool: Some(provision.pool.clone()),
            name: Some(name.clone()),
            replace: false,
            alongside: false,
            force: false,
            workers_only: false,
            ignores_other_clusters: false,
        };
        if approval.apply(state, context).is_err() {
            return state.end_machine_work(cluster, name, Outcome::Failed(msg::claimant_not_approved(id)));
        }
        state.change_machine(cluster, name, |machine| machine.claim = Some(claim));
        self.complete_step(state, context);
    }

    /// Describes the event for the audit log, if it is a request to a BMC or an approval.
    pub(crate) fn describe(&self, state: &State) -> Option<Message> {
        let task = state.power_task(&self.cluster, &self.name)?;
        let what = match (&self.event, task.step()?) {
            (PowerEvent::Send, PowerStep::Switch(state)) => msg::switching_power(&state),
            (PowerEvent::Send, _) => msg::selecting_network_boot(),
            (PowerEvent::Planned(PowerMove::Approve(id)), _) => {
                msg::claimant_approved(id, &state.nodes.get(id)?.identity.key)
            }
            _ => return None,
        };
        Some(msg::power_step(&self.name, &task.cluster.spec.name, &task.operation.id(), &what))
    }
}

impl State {
    /// Records that the machine `name` is off. `off_ms` is when its BMC reported that, if it did.
    pub(super) fn begin_fence(&mut self, cluster: &ClusterId, name: &NodeName, off_ms: Option<u64>) {
        let earlier =
            self.clusters.get(cluster).filter(|it| self.relies_on_off(it, name)).and_then(|it| it.fence(name));
        let id = earlier.map(|it| &it.node).or(self.node_named(cluster, name).map(|node| &node.id));
        let Some(node) = id.cloned() else { return };
        let stream = self.nodes.get(&node).and_then(|it| it.attached);
        let fence = Fence { node, since_ms: self.now_ms, stream, off_ms, ended: None };
        self.change_machine(cluster, name, |machine| machine.fence = Some(fence));
        let text = if off_ms.is_some() { msg::fenced_by_bmc() } else { msg::fenced_by_user() };
        self.machine_event(Reason::NodeFenced, &text, cluster, name);
    }

    /// Suspends the binding of the node `id`, which is being removed, unless a reinstall or a fence still needs it.
    pub(crate) fn suspend_own_binding(&mut self, id: &NodeId) {
        let Some(own) = self.nodes.get(id).and_then(Node::placement).cloned() else { return };
        let Some(cluster) = self.clusters.get(&own.cluster) else { return };
        let is_reinstalled = cluster.place(&own.name).is_some_and(|place| place.cause == Absence::Reinstall);
        if !is_reinstalled && !self.is_fenced(cluster, &own.name) {
            self.suspend_binding(&own.cluster, &own.name, msg::its_node_was_removed());
        }
    }

    /// Suspends the bindings that other names have to the hardware of the node `id`, which was just approved.
    pub(crate) fn suspend_other_bindings(&mut self, id: &NodeId) {
        let Some(node) = self.nodes.get(id).filter(|node| node.placement().is_some() && !self.has_own_bmc(node)) else {
            return;
        };
        let mut others: Vec<(ClusterId, NodeName)> = Vec::new();
        for cluster in self.clusters.values() {
            let bound =
                cluster.machines.iter().filter(|(_, it)| it.bmc.as_ref().is_some_and(|it| it.identity.is_node(node)));
            let is_other =
                |name: &&NodeName| node.placement().is_some_and(|it| it.cluster != cluster.id || it.name != **name);
            others.extend(bound.map(|(name, _)| name).filter(is_other).map(|name| (cluster.id.clone(), name.clone())));
        }
        for (cluster, name) in others {
            self.suspend_binding(&cluster, &name, msg::its_hardware_is_another_node());
        }
    }

    fn suspend_binding(&mut self, cluster: &ClusterId, name: &NodeName, why: Message) {
        let machine = self.clusters.get(cluster).and_then(|it| it.machines.get(name));
        if machine.is_some_and(|it| it.bmc.is_some() && it.suspension.is_none()) {
            let text = msg::bmc_is_suspended(&why, name);
            self.change_machine(cluster, name, |machine| machine.suspension = Some(why));
            self.machine_event(Reason::BmcChanged, &text, cluster, name);
        }
    }

    /// Restarts the expiry of the power cuts that have only waited for the return of `name`.
    pub(crate) fn pass_turn(&mut self, id: &ClusterId, name: &NodeName) {
        let Some(Task { cluster, operation, .. }) = self.power_task(id, name) else { return };
        let now_ms = self.now_ms;
        let tasks = operation.machines().map(|(name, work)| Task { cluster, operation, name, work });
        let waiting = tasks.filter(|task| task.is_pending_cut() && self.cut_deadline_ms(*task, now_ms).is_none());
        for other in waiting.map(|task| task.name.clone()).collect::<Vec<NodeName>>() {
            self.machine_work(id, &other).into_iter().for_each(|work| work.since_ms = now_ms);
        }
    }

    /// Ends the reinstall of the node `id`, if it still waits for its turn.
    pub(crate) fn cancel_queued_reinstall(&mut self, id: &NodeId) {
        let Some(own) = self.nodes.get(id).and_then(Node::placement).cloned() else { return };
        if self.power_task(&own.cluster, &own.name).is_some_and(|task| task.step() == Some(PowerStep::AwaitTurn)) {
            self.end_machine_work(&own.cluster, &own.name, Outcome::Failed(msg::removal_cancelled()));
        }
    }

    /// Ends the reinstalls of the same pool that wait behind that of `name`, unless it has succeeded. Each would
    /// remove a node that may not return.
    pub(crate) fn settle_reinstall_queue(&mut self, cluster: &ClusterId, name: &NodeName, outcome: &Outcome) {
        let Some(ended) = self.power_task(cluster, name).filter(Task::has_begun_reinstall) else { return };
        if matches!(outcome, Outcome::Succeeded(_)) {
            return;
        }
        let pool_of = |provision: &Option<Provision>| provision.as_ref().map(|it| it.pool.clone());
        let pool = pool_of(&ended.work.provision);
        let queued = ended.operation.machines().filter(|(_, work)| work.steps.first() == Some(&PowerStep::AwaitTurn));
        let of_pool = queued.filter(|(_, work)| pool_of(&work.provision) == pool);
        for other in of_pool.map(|(other, _)| other.clone()).collect::<Vec<NodeName>>() {
            self.end_machine_work(cluster, &other, Outcome::Failed(msg::earlier_reinstall_failed(name)));
        }
    }
}

impl Task<'_> {
    /// Returns the command that removes the node which the task reinstalls.
    pub(crate) fn removal(&self) -> Option<StartRemoval> {
        self.work.provision.as_ref()?.removal().map(|removal| StartRemoval { now: self.work.is_urgent, ..removal })
    }
}

impl Provision {
    /// Returns the command that removes the former node, if there is one.
    pub(crate) fn removal(&self) -> Option<StartRemoval> {
        let nodes = [self.former.clone()?].into();
        Some(StartRemoval { nodes, drain: self.drain.clone(), ..StartRemoval::default() })
    }
}
