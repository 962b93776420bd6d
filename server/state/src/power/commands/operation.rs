//! Power actions, fencing, provisioning and reinstalls as operations.

use crate::{
    ClusterId, NodeName, Reason, Refusal, State,
    maintenance::record::Purpose,
    message::{Message, msg},
    operation::{
        Kind,
        commands::work::{Work, nothing_to_retry},
    },
    power::{
        record::{MachineWork, PowerStep},
        target_id,
    },
    record::{Job, Operation, Outcome, Target},
    state::Context,
};

/// The work of all operations that give machines a list of steps. A failure ends a machine's work.
pub(crate) struct MachineSteps;

impl Work for MachineSteps {
    fn targets_names(&self) -> bool {
        true
    }

    fn owns(&self, _: &Job) -> bool {
        false
    }

    fn cancel(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        for (_, work) in operation.machines() {
            let former = work.provision.as_ref().and_then(|it| it.former.as_ref());
            let removal = former.and_then(|id| state.nodes.get(id)?.maintenance.removal.as_ref().map(|it| (id, it)));
            if let Some((id, _)) = removal.filter(|(_, removal)| !removal.is_final) {
                state.nodes.get_mut(id).into_iter().for_each(|node| node.cancel_work(Purpose::Remove, context.now_ms));
                state.cancel_removal(id);
                state.refresh_node(id);
            }
        }
        state.refresh_cluster(&operation.cluster);
        Ok(())
    }

    fn retry(&self, _: &mut State, _: &Operation, _: Context) -> Result<(), Refusal> {
        Err(nothing_to_retry())
    }
}

/// Describes the success of work of this kind, whose last step was `step`.
pub(crate) fn success(kind: Kind, step: PowerStep, is_tainted: bool) -> Message {
    if let PowerStep::Switch(state) = step {
        msg::target_powered(&state)
    } else if kind == Kind::Fence {
        if is_tainted { msg::target_fenced() } else { msg::target_fenced_without_taint() }
    } else if kind == Kind::Unfence {
        msg::target_unfenced()
    } else {
        msg::target_ready()
    }
}

impl State {
    pub(crate) fn machine_work(&mut self, cluster: &ClusterId, name: &NodeName) -> Option<&mut MachineWork> {
        self.machine_target(cluster, name)?.machine.as_mut().map(|(_, work)| work)
    }

    /// Returns the target that has unfinished steps for the machine `name`.
    fn machine_target(&mut self, cluster: &ClusterId, name: &NodeName) -> Option<&mut Target> {
        let id = target_id(name);
        let targets = self.operations.get_mut(cluster)?.iter_mut().filter_map(|it| it.targets.get_mut(&id));
        targets.into_iter().find(|target| target.machine.is_some())
    }

    /// Ends the work on a machine, if it has any.
    pub(crate) fn end_machine_work(&mut self, cluster: &ClusterId, name: &NodeName, outcome: Outcome) {
        self.settle_reinstall_queue(cluster, name, &outcome);
        let Some(target) = self.machine_target(cluster, name) else { return };
        target.machine = None;
        let (text, has_failed) = (outcome.message().clone(), !matches!(outcome, Outcome::Succeeded(_)));
        target.outcome = Some(outcome);
        let reason = if has_failed { Reason::MaintenanceFailed } else { Reason::MaintenanceEnded };
        self.machine_event(reason, &text, cluster, name);
    }

    /// Records an event about the machine `name`, and announces the change of its records.
    pub(crate) fn machine_event(&mut self, reason: Reason, text: &Message, cluster: &ClusterId, name: &NodeName) {
        let node = self.node_named(cluster, name).map(|node| node.id.clone());
        let is_warning = !matches!(reason, Reason::MaintenanceEnded | Reason::BmcChanged);
        self.event(is_warning, reason, msg::detail(name, text), Some(cluster.clone()), node.clone());
        node.iter().for_each(|id| self.refresh_node(id));
        self.refresh_cluster(cluster);
    }
}
