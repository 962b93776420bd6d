//! Plans the steps of power actions, fences, provisioning and reinstalls (docs/provisioning/power.md).

use std::collections::BTreeSet;

use muster_state::{
    Message, NodeName, State,
    command::{AdvancePower, PowerEvent},
    message::msg,
    power::{Evidence, PowerMove, SILENCE_TIMEOUT_MS, Task, record::PowerStep},
    record::{Cluster, Node, Outcome, Target},
};

use crate::maintenance::canary::Trial;

/// How long after its power-on a machine must have enrolled or be Ready again, in milliseconds.
pub const BOOT_TIMEOUT_MS: u64 = 30 * 60_000;

/// Returns the moves that are due for the cluster's machines.
#[must_use]
pub fn plan(state: &State, cluster: &Cluster, now_ms: u64) -> Vec<AdvancePower> {
    let command = |name: &NodeName, position, action| AdvancePower {
        cluster: cluster.id.clone(),
        name: name.clone(),
        position,
        event: PowerEvent::Planned(action),
    };
    let of_record = |name| Some(command(name, None, state.record_move(cluster, name, now_ms)?));
    let mut planned: Vec<AdvancePower> = cluster.machines.keys().filter_map(of_record).collect();
    // The moves of a plan are proposed concurrently, so each queue starts one machine per plan, in order.
    let (mut visited, mut started) = (BTreeSet::new(), BTreeSet::new());
    for task in state.power_tasks(cluster) {
        let is_queued = matches!(task.step(), Some(PowerStep::AwaitSlot | PowerStep::AwaitTurn));
        let queues = reinstalled_pools(state, task);
        if is_queued && (!visited.insert((task.operation.number, queues.clone())) || !started.is_disjoint(&queues)) {
            continue;
        }
        if let Evidence::Allows(action) = progress(state, task, now_ms) {
            if is_queued {
                started.extend(queues);
            }
            planned.push(command(task.name, Some(task.position()), action));
        }
    }
    planned
}

/// Describes what the task is doing.
#[must_use]
pub fn status(state: &State, task: Task<'_>, now_ms: u64) -> Option<Message> {
    let doing = match (progress(state, task, now_ms), task.step()?) {
        (Evidence::Allows(_), _) => return None,
        (Evidence::Waiting(why), _) => why,
        (Evidence::Bmc, PowerStep::Switch(power)) => msg::switching_power(&power),
        (Evidence::Bmc, _) => msg::selecting_network_boot(),
    };
    Some(if task.work.error.is_empty() { doing } else { msg::detail(&doing, &task.work.error) })
}

/// Returns the pools that the reinstalled node leaves and joins. The reinstalls of each pool have their own queue.
fn reinstalled_pools<'a>(state: &'a State, task: Task<'a>) -> BTreeSet<&'a str> {
    let Some(provision) = &task.work.provision else { return BTreeSet::new() };
    let Some(former) = &provision.former else { return BTreeSet::new() };
    let current = state.nodes.get(former).and_then(Node::placement).map(|placement| placement.pool.as_str());
    current.into_iter().chain([provision.pool.as_str()]).collect()
}

fn fail(why: Message) -> Evidence {
    Evidence::Allows(PowerMove::Fail(why))
}

/// Adds the batch, the canary and the timeouts to what the records allow.
fn progress(state: &State, task: Task<'_>, now_ms: u64) -> Evidence {
    let evidence = state.step_evidence(task, now_ms);
    match (task.step(), &evidence) {
        (_, Evidence::Allows(PowerMove::Fail(_))) => evidence,
        (Some(PowerStep::AwaitSlot), _) => batch_progress(task),
        (Some(PowerStep::AwaitTurn), _) => awaited_canary(state, task)
            .map_or(evidence, |canary| Evidence::Waiting(msg::reinstall_canary_pending(canary))),
        (_, Evidence::Waiting(_)) => timeout(state, task, now_ms).map_or(evidence, fail),
        _ => evidence,
    }
}

/// Returns why the step that the task waits in has taken too long, if it has.
fn timeout(state: &State, task: Task<'_>, now_ms: u64) -> Option<Message> {
    let Task { cluster, name, work, .. } = task;
    match task.step()? {
        PowerStep::AwaitSilence if now_ms >= work.since_ms + SILENCE_TIMEOUT_MS => {
            state.sign_of_life(cluster, name).map(|sign| msg::machine_is_not_off(&sign))
        }
        PowerStep::AwaitMachine if now_ms >= work.provision.as_ref()?.off_ms + BOOT_TIMEOUT_MS => {
            Some(msg::machine_did_not_enrol())
        }
        PowerStep::AwaitReturn if now_ms >= work.since_ms + BOOT_TIMEOUT_MS && !cluster.place(name)?.has_returned => {
            Some(msg::node_did_not_return(name))
        }
        _ => None,
    }
}

/// Admits a machine to its batch. A failed machine keeps its place, so that a fault of the boot network does not
/// power on the whole site.
fn batch_progress(Task { operation, work, .. }: Task<'_>) -> Evidence {
    let size = work.provision.as_ref().map_or(1, |provision| provision.batch_size as usize);
    let failed = operation.targets.values().filter(|target| matches!(target.outcome, Some(Outcome::Failed(_)))).count();
    let steps = operation.machines().filter_map(|(_, other)| other.steps.first());
    let booting = steps.filter(|step| !matches!(step, PowerStep::AwaitSlot | PowerStep::AwaitReady)).count();
    if failed >= size {
        fail(msg::batch_has_failed())
    } else if failed + booting < size {
        Evidence::Allows(PowerMove::Complete)
    } else {
        Evidence::Waiting(msg::batch_is_full(&size))
    }
}

/// Returns the absent worker for whose return a reinstall waits, because none of its pool has returned yet.
fn awaited_canary<'a>(state: &'a State, task: Task<'a>) -> Option<&'a NodeName> {
    #[cfg(feature = "testing")]
    if muster_state::testing::Safeguard::ReinstallTurn.is_removed() {
        return None;
    }
    let provision = task.work.provision.as_ref()?;
    let node = state.nodes.get(provision.former.as_ref()?).filter(|node| !node.is_control_plane())?;
    let absent = state.absent_peers(task.cluster, node).into_iter().find(|name| *name != task.name)?;
    let has_returned = |target: &Target| {
        let successor = NodeName::parse(&target.name).ok().and_then(|name| state.node_named(&task.cluster.id, &name));
        matches!(target.outcome, Some(Outcome::Succeeded(_)))
            && successor.and_then(Node::placement).is_some_and(|place| place.pool == provision.pool)
    };
    let trial = if task.operation.targets.values().any(has_returned) { Trial::Passed } else { Trial::Running };
    (!trial.admits_node()).then_some(absent)
}
