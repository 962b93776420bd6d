//! Renders operations for the admin API. Their progress is derived from the features' records.

pub(super) mod progress;

use std::collections::BTreeMap;

use muster_model::ca_rotation::AWAITING_CONFIRMATION;
use muster_planner::maintenance::{Work, steps::Steps};
use muster_proto::admin::v1::{
    ClusterMaintenance, Operation as Wire, Problem,
    control_plane_certificates::Renewal,
    node_maintenance::Step,
    operation::{Outcome as WireOutcome, Target},
    problem::Severity,
};
use muster_proto::{Fix, fix};
use muster_state::{
    ClusterId, State,
    conflict::OpenWork,
    operation::Kind,
    power::{Task, record::PowerStep},
    record::{Cluster, Node, Operation, OperationStep, Outcome, StepProgress},
};

use crate::{
    api::wire::time::timestamp,
    certificate_renewal,
    maintenance::{self, wire::stopped},
    restore,
};

/// The maximum number of nodes whose activities are listed.
const LISTED_WAITS_MAX: usize = 8;

/// Renders operations, and plans each cluster's maintenance at most once for all of them.
pub struct Renderer<'a> {
    state: &'a State,
    now_ms: u64,
    maintenance: BTreeMap<ClusterId, ClusterMaintenance>,
}

fn outcome(outcome: Option<&Outcome>) -> (i32, String) {
    let kind = match outcome {
        None => WireOutcome::Pending,
        Some(Outcome::Succeeded(_)) => WireOutcome::Succeeded,
        Some(Outcome::Failed(_)) => WireOutcome::Failed,
        Some(Outcome::Cancelled(_)) => WireOutcome::Cancelled,
        Some(Outcome::Aborted(_)) => WireOutcome::Aborted,
    };
    (kind.into(), outcome.map(|outcome| outcome.message().to_string()).unwrap_or_default())
}

fn await_confirmation(wire: &mut Wire, cluster: &Cluster) {
    AWAITING_CONFIRMATION.clone_into(&mut wire.stage);
    let reason = "both versions of the keys are trusted until you confirm its next pass".to_owned();
    wire.stopped = Some(stopped(reason, continue_rotation(cluster)).with_severity(Severity::Decide));
}

fn continue_rotation(cluster: &Cluster) -> Fix {
    let name = &cluster.spec.name;
    fix!["" => "muster cluster rotate-ca {name}"]
}

impl<'a> Renderer<'a> {
    /// Creates a renderer for the state at `now_ms`.
    pub fn new(state: &'a State, now_ms: u64) -> Self {
        Self { state, now_ms, maintenance: BTreeMap::new() }
    }

    /// Renders an operation, or returns `None` if its cluster is gone.
    pub fn render(&mut self, operation: &Operation) -> Option<Wire> {
        let cluster = self.state.clusters.get(&operation.cluster)?;
        let mut wire = Wire {
            id: operation.id(),
            r#type: operation.kind.to_string(),
            cluster: cluster.spec.name.clone(),
            requester: operation.requester.clone().unwrap_or_default(),
            created: timestamp(operation.created_ms),
            ended: timestamp(operation.ended_ms),
            done: !operation.is_open(),
            ..Wire::default()
        };
        (wire.outcome, wire.message) = outcome(operation.outcome.as_ref());
        for (id, target) in &operation.targets {
            let (outcome, message) = outcome(target.outcome.as_ref());
            wire.targets.push(Target { node: id.to_string(), node_name: target.name.clone(), outcome, message });
        }
        wire.targets.sort_by(|one, other| one.node_name.cmp(&other.node_name));
        if operation.is_open() {
            self.add_progress(&mut wire, cluster, operation);
        }
        Some(wire)
    }

    fn add_progress(&mut self, wire: &mut Wire, cluster: &Cluster, operation: &Operation) {
        match operation.kind {
            Kind::CaRotation if cluster.rolling_rotation().is_none() => await_confirmation(wire, cluster),
            Kind::Upgrade | Kind::ConfigurationChange | Kind::CaRotation | Kind::Conversion => {
                self.rollout(wire, cluster)
            }
            Kind::Drain | Kind::Reboot | Kind::Uncordon | Kind::Removal => self.cycles(wire, cluster, operation),
            kind if kind.drains() => self.drained_steps(wire, cluster, operation),
            Kind::CertificateRenewal => self.renewal(wire, cluster, operation),
            Kind::Restore => self.restore(wire, cluster),
            _ if operation.machines().next().is_some() => self.machines(wire, cluster, operation),
            _ => self.statuses(wire, cluster, operation),
        }
        wire.progress = progress::of(self.state, cluster, operation, self.now_ms);
        wire.retries = self.state.operation_retries(operation);
        if let Some(problem) = wire.stopped.take() {
            let done = wire.targets.iter().filter(|target| target.outcome() == WireOutcome::Succeeded).count();
            let count = (wire.targets.len() > 1).then(|| format!(" after {done} of {} nodes", wire.targets.len()));
            let kind = wire.r#type.replace('-', " ");
            let (subject, what) = (wire.id.clone(), format!("the {kind} has stopped{}", count.unwrap_or_default()));
            wire.stopped = Some(muster_health::with_effect(Problem { subject, what, ..problem }));
        }
    }

    fn maintenance(&mut self, cluster: &Cluster) -> ClusterMaintenance {
        let render = || maintenance::wire::of_cluster(self.state, cluster, self.now_ms).unwrap_or_default();
        self.maintenance.entry(cluster.id.clone()).or_insert_with(render).clone()
    }

    fn rollout(&mut self, wire: &mut Wire, cluster: &Cluster) {
        let ClusterMaintenance { rollout, waits, stopped, .. } = self.maintenance(cluster);
        (wire.waits, wire.stopped) = (waits, stopped);
        let rollout = rollout.unwrap_or_default();
        let Some(stage) = rollout.stages.last() else { return };
        let pass =
            if stage.generation == 0 { stage.version.clone() } else { format!("generation {}", stage.generation) };
        wire.stage = format!("{pass}: {}", stage.name);
    }

    fn cycles(&mut self, wire: &mut Wire, cluster: &Cluster, operation: &Operation) {
        let (state, all) = (self.state, self.maintenance(cluster));
        let nodes = state.pending_nodes(operation).filter_map(|node| maintenance::wire::of_node(state, node));
        let Some(node) = nodes.max_by_key(|it| (it.step() == Step::Failed, it.step() != Step::Queued)) else { return };
        // The failure of any node holds back the requests that are not urgent.
        let is_queued = |it: &Node| it.maintenance.request.as_ref().is_some_and(|it| !it.now && !it.skips_drain);
        let is_held_back = state.pending_nodes(operation).all(is_queued)
            && state.active_nodes_of(&cluster.id).any(|it| it.maintenance.failure.is_some());
        let is_stopped = node.step() == Step::Failed || is_held_back || self.is_deadlocked(cluster, operation);
        if is_stopped && operation.kind != Kind::Uncordon {
            wire.stopped = all.stopped;
        }
        let is_removed = operation.kind == Kind::Removal;
        wire.stage = if is_removed { node.removal_stage } else { node.step().as_str_name().to_lowercase() };
        wire.waits = all.waits;
    }

    /// Checks whether one of the operation's nodes waits in a cycle.
    fn is_deadlocked(&mut self, cluster: &Cluster, operation: &Operation) -> bool {
        if self.maintenance(cluster).stopped.is_none() {
            return false;
        }
        muster_planner::maintenance::plan(self.state, cluster, self.now_ms).is_some_and(|planned| {
            let is_own =
                |work: &Work| matches!(work, Work::Machine(at) if operation.is_pending(&planned.nodes[*at].id));
            planned.deadlock.iter().any(is_own)
        })
    }

    fn drained_steps(&mut self, wire: &mut Wire, cluster: &Cluster, operation: &Operation) {
        let ClusterMaintenance { waits, stopped, .. } = self.maintenance(cluster);
        let mut steps = operation.targets.keys().filter_map(|id| operation.step_of(id));
        let is_downloading = steps.all(|step| matches!(step, OperationStep::Job(_)));
        if operation.kind == Kind::Patch {
            (if is_downloading { "download" } else { "install" }).clone_into(&mut wire.stage);
        }
        // The failure of any node holds back the nodes that are not urgent.
        let is_stopped = |node: &Node| {
            node.maintenance.failure.is_some() || operation.targets.get(&node.id).is_some_and(|it| !it.is_urgent)
        };
        if !is_downloading && self.state.pending_nodes(operation).any(is_stopped) {
            wire.stopped = stopped;
        }
        wire.waits = waits;
        self.statuses(wire, cluster, operation);
    }

    fn renewal(&self, wire: &mut Wire, cluster: &Cluster, operation: &Operation) {
        let mut planes = certificate_renewal::wire::render(self.state, cluster, self.now_ms);
        planes.retain(|plane| operation.is_pending(&plane.node.as_str().into()));
        for plane in &planes {
            let status = if plane.renewal() == Renewal::Running { "being renewed" } else { "queued" };
            let status = if plane.message.is_empty() { status } else { &plane.message };
            wire.waits.push(format!("{}: {status}", plane.node_name));
        }
        let continues = planes.iter().any(|plane| matches!(plane.renewal(), Renewal::Waiting | Renewal::Running));
        let first = planes.iter().min_by_key(|plane| plane.renewal() != Renewal::Failed).filter(|_| !continues);
        if let Some(plane) = first {
            let reason = format!("{}: {}; it continues when possible", plane.node_name, plane.message);
            wire.stopped = Some(stopped(reason, plane.fix.clone()));
        }
    }

    fn restore(&self, wire: &mut Wire, cluster: &Cluster) {
        let Some(status) = restore::wire::status(self.state, cluster, self.now_ms) else { return };
        wire.stage = status.stage().as_str_name().to_lowercase();
        if status.blocked {
            let fix = restore::wire::remedy(self.state, cluster);
            (wire.stopped, wire.transient) = (Some(stopped(status.message.clone(), fix)), true);
        }
        wire.waits.extend(Some(status.message).filter(|message| !message.is_empty()));
    }

    fn machines(&self, wire: &mut Wire, cluster: &Cluster, operation: &Operation) {
        let mut tasks: Vec<_> =
            operation.machines().map(|(name, work)| Task { cluster, operation, name, work }).collect();
        tasks.sort_by_key(|task| {
            (matches!(task.step(), Some(PowerStep::AwaitSlot | PowerStep::AwaitTurn)), task.is_pending_cut())
        });
        let status = |task: Task<'_>| {
            Some(format!("{}: {}", task.name, muster_planner::power::status(self.state, task, self.now_ms)?))
        };
        wire.waits = tasks.into_iter().take(LISTED_WAITS_MAX).filter_map(status).collect();
    }

    fn statuses(&mut self, wire: &mut Wire, cluster: &Cluster, operation: &Operation) {
        let steps = Steps::new(self.state, cluster, self.now_ms);
        let status = |node: &Node| Some((node.label(), steps.status(operation, node)?));
        // Explaining why a node has not begun may count its whole pool.
        let has_begun = |node: &&Node| {
            let target = operation.targets.get(&node.id);
            target.is_none_or(|target| target.steps.is_empty() || target.progress != StepProgress::Queued)
        };
        let (begun, queued): (Vec<&Node>, Vec<&Node>) = self.state.pending_nodes(operation).partition(has_begun);
        for (name, (text, has_failed)) in
            begun.into_iter().chain(queued.into_iter().take(LISTED_WAITS_MAX)).filter_map(status)
        {
            if has_failed && wire.stopped.is_none() {
                let id = &wire.id;
                let fix =
                    fix!["" => "muster describe node {name}"; "once it is fixed" => "muster operation retry {id}"];
                wire.stopped = Some(stopped(format!("{name}: {text}"), fix));
            }
            wire.waits.extend((wire.waits.len() < LISTED_WAITS_MAX).then(|| format!("{name}: {text}")));
        }
        let all = self.maintenance(cluster);
        if wire.stopped.is_none() && all.stopped.is_some() && steps.is_held_back(operation) {
            wire.stopped = all.stopped;
        }
    }
}

/// Returns the cluster's first work that has stopped without stopping its other maintenance.
pub(crate) fn stopped_alone(state: &State, cluster: &Cluster, now_ms: u64) -> Option<Problem> {
    let mut renderer = Renderer::new(state, now_ms);
    let open = state.open_operations(&cluster.id).filter(|it| it.kind.job().is_some() || it.kind == Kind::CaRotation);
    let of_operation = open.filter_map(|operation| renderer.render(operation)).find_map(|it| it.stopped);
    // The keys stay as they are when the rotation's operation is cancelled or aborted.
    let reason = "the CA rotation is unfinished, so upgrades and configuration changes are refused";
    let is_unfinished = || OpenWork::StoppedRotation.is_open(cluster, None);
    of_operation.or_else(|| is_unfinished().then(|| stopped(reason.to_owned(), continue_rotation(cluster))))
}
