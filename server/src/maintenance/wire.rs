//! Renders the status of upgrades, drains and reboots for the admin API, including the reasons why
//! they are waiting.

mod order;

use std::collections::BTreeMap;

use muster_model::configuration::difference::{Difference, keep_lines};
use muster_model::enums::OsUpdates;
use muster_model::maintenance::{drain::DrainOptions, label_selector::LabelSelector, seconds::Seconds};
use muster_model::release::{EtcdStep, EtcdVerdict, VersionNumbers};
use muster_planner::maintenance::{MaintenancePlan, NodeView, RolloutView, UpdateResult, Wait, Work, holders::Holders};
use muster_proto::admin::v1::{
    ClusterConfiguration, ClusterMaintenance, Cordon, DrainOptions as WireDrainOptions, FailedPatch, NodeMaintenance,
    Problem, Rollout as WireUpgrade, SafetyPause, node_maintenance::Step as WireStep, problem::Kind as ProblemKind,
    rollout::Stage as WireStage,
};
use muster_proto::{Fix, fix};
use muster_state::{
    PauseReason, State,
    disruption::{Override, PoolUsage, Rule},
    maintenance::object_gates::ObjectVerdict,
    maintenance::record::Publication,
    maintenance::record::{Cycle, Purpose, Rollout, StageEntry, Step},
    message::msg,
    record::{Cluster, JobKind, JobState, Node, Operation},
};

use super::rollout_plan::format_names;
use crate::api::wire::time::timestamp;
use crate::context::OperationError;
use crate::restore;

/// The maximum number of reasons shown for why a cluster's maintenance is waiting.
/// `LISTED_NAMES_MAX` limits the node names in each reason.
const LISTED_WAITS_MAX: usize = 8;
const LISTED_NAMES_MAX: usize = 3;
/// The maximum number of manual configuration changes (drift) shown for a cluster.
const LISTED_DRIFT_MAX: usize = 50;
const LISTED_CORDONS_MAX: usize = 100;

/// Converts the drain options of a request.
///
/// # Errors
/// Returns an error if the Pod selector is malformed.
pub(crate) fn parse_drain_options(options: Option<WireDrainOptions>) -> Result<DrainOptions, OperationError> {
    let options = options.unwrap_or_default();
    let pod_selector = options.pod_selector.map(LabelSelector::try_from).transpose();
    Ok(DrainOptions {
        skip: options.skip,
        force: options.force,
        disable_eviction: options.disable_eviction,
        delete_emptydir_data: options.delete_emptydir_data,
        grace_period: options.grace_period_seconds.map(Seconds),
        timeout: options.timeout_seconds.map(Seconds),
        skip_wait_for_delete_timeout: options.skip_wait_for_delete_timeout_seconds.map(Seconds),
        pod_selector: pod_selector.map_err(|problem| OperationError::invalid("pod_selector", problem))?,
    })
}

/// Renders a cluster's maintenance status, or returns `None` if there is nothing to report.
pub fn of_cluster(state: &State, cluster: &Cluster, now_ms: u64) -> Option<ClusterMaintenance> {
    let (record, maintenance_plan) = (&cluster.maintenance, muster_planner::maintenance::plan(state, cluster, now_ms));
    let machines = maintenance_plan.as_ref().map_or(&[][..], |maintenance_plan| &maintenance_plan.view.nodes);
    let mut rendered = ClusterMaintenance {
        paused: record.paused,
        safety_pauses: safety_pauses(state, cluster, now_ms),
        rollout: record.rollout.as_ref().map(|it| upgrade(it, machines)),
        key_removal: state.control_planes(&cluster.id).find_map(|node| key_removal(state, node)).unwrap_or_default(),
        cordoned: count(machines, |machine| machine.step().is_some_and(|step| step != Step::Verifying)),
        held_places: crate::power::wire::held_places(state, cluster, now_ms),
        pending_power_cuts: crate::power::wire::pending_cuts(state, cluster, now_ms),
        failed_patches: failed_patches(state, cluster),
        order: order::render(state, cluster, now_ms),
        ..ClusterMaintenance::default()
    };
    if let Some(maintenance_plan) = &maintenance_plan {
        let (formatter, waits) =
            (WaitFormatter { state, cluster, maintenance_plan, now_ms }, &maintenance_plan.plan.waits);
        let problem = (!record.problem.is_empty() && !waits.is_empty()).then(|| record.problem.to_string());
        // Omit control planes that only wait for each other, which is expected.
        let is_plane_busy = machines.iter().any(|it| it.is_control_plane() && it.is_in_cycle());
        let is_relevant =
            |wait: &&Wait| !matches!(wait, Wait::ControlPlanes(at) if is_plane_busy && !machines[*at].is_in_cycle());
        let descriptions =
            waits.iter().filter(is_relevant).take(LISTED_WAITS_MAX).map(|wait| formatter.describe(*wait));
        rendered.waits = problem.into_iter().chain(descriptions).collect();
        rendered.closed_gates = closed_gates(state, cluster, waits, now_ms);
        rendered.moved = maintenance_plan.expects_progress().then_some(record.moved_ms).and_then(timestamp);
        rendered.cordons = cordons(maintenance_plan, &Holders::new(state, cluster, maintenance_plan, now_ms));
        if let Some(wait) = maintenance_plan.blocking_wait(cluster) {
            rendered.stopped = Some(stopped(formatter.describe(wait), formatter.suggested_fix(wait)));
        }
    }
    (rendered != ClusterMaintenance::default()).then_some(rendered)
}

/// Creates the problem of work that continues only after a user's command.
pub(crate) fn stopped(reason: String, fix: Fix) -> Problem {
    Problem::of(ProblemKind::MaintenanceStopped, "").because(reason).with_fix(fix)
}

fn cordons(planned: &MaintenancePlan<'_>, holders: &Holders<'_>) -> Vec<Cordon> {
    let blocking = holders.blocking_cordons();
    let render = |(at, node): (usize, &&Node)| {
        let own = &node.maintenance;
        let cycle =
            own.cycle.as_ref().filter(|it| !it.is_active() && own.request.is_none() && own.removal.is_none())?;
        let (interrupted, blocks_work) = (cycle.hold.as_ref().and_then(|it| it.interrupted), blocking.contains(&at));
        (interrupted.is_some() || blocks_work).then(|| Cordon {
            node_name: node.label(),
            interrupted: interrupted.map(|purpose| purpose.to_string()).unwrap_or_default(),
            blocks_work,
        })
    };
    planned.nodes.iter().enumerate().filter_map(render).take(LISTED_CORDONS_MAX).collect()
}

/// Describes the gates that work waits for because an object fails them, or because they cannot be read.
fn closed_gates(state: &State, cluster: &Cluster, waits: &[Wait], now_ms: u64) -> Vec<String> {
    let describe = |wait: &Wait| {
        let Wait::Objects(at) = wait else { return None };
        let pool = cluster.spec.pools.get(*at)?;
        let ObjectVerdict::Fails(_) = cluster.object_verdict(&pool.name)? else { return None };
        Some(state.why_objects_wait(cluster, pool, now_ms)?.to_string())
    };
    waits.iter().filter_map(describe).collect()
}

fn failed_patches(state: &State, cluster: &Cluster) -> Vec<FailedPatch> {
    if cluster.spec.pools.iter().all(|pool| pool.os_updates == OsUpdates::None) {
        return Vec::new();
    }
    let mut by_pool = BTreeMap::new();
    for node in state.nodes_of(&cluster.id) {
        let Some((operation, why)) = state.failed_automatic_patch(cluster, node) else { continue };
        let Some(pool) = cluster.pool_of(node) else { continue };
        let failed = by_pool.entry(&pool.name).or_insert_with(|| FailedPatch {
            pool: pool.name.clone(),
            updates: pool.os_updates.to_string(),
            count: 0,
            node_name: node.label(),
            operation: operation.id(),
            message: why.to_string(),
        });
        failed.count += 1;
    }
    by_pool.into_values().collect()
}

/// Renders the versions of a cluster's configuration, and the manual changes (drift) found in it.
pub fn configuration(state: &State, cluster: &Cluster) -> ClusterConfiguration {
    let stored = &cluster.configuration;
    let of_nodes =
        state.nodes_of(&cluster.id).flat_map(|node| node.local_changes().iter().map(move |it| (Some(node), it)));
    let all: Vec<_> =
        of_nodes.chain(stored.config_map_drift.iter().map(|it| (None, it))).take(LISTED_DRIFT_MAX).collect();
    let line = |(node, it): &(Option<&Node>, &Difference)| {
        node.map_or(it.to_string(), |node| format!("{}: {it}", node.label()))
    };
    ClusterConfiguration {
        generation: stored.desired().number,
        published_generation: stored.published.number,
        endpoint: cluster.endpoint().to_owned(),
        former_endpoints: stored.published.settings.former_endpoints.iter().cloned().collect(),
        drift: all.iter().map(line).collect(),
        keep: keep_lines(all.iter().map(|(node, it)| (node.and_then(Node::placement).map_or("", |at| &at.pool), *it))),
    }
}

fn safety_pauses(state: &State, cluster: &Cluster, now_ms: u64) -> Vec<SafetyPause> {
    let render = |reason: &PauseReason| {
        let restore = (*reason == PauseReason::Restoring).then(|| restore::wire::status(state, cluster, now_ms));
        let (cause, fix) = match restore.flatten().filter(|restore| restore.blocked) {
            Some(blocked) => {
                (format!("its restore has stopped: {}", blocked.message), restore::wire::remedy(state, cluster))
            }
            None => (reason.cause().to_string(), end_of_pause(state, cluster, *reason)),
        };
        SafetyPause { reason: reason.to_string(), message: format!("{cause}; {}", reason.effect()), fix }
    };
    // Show only this reason. The others suggest a resume, which would also allow `kubeadm init`.
    let rendered = if cluster.is_paused_for(PauseReason::MayExist) { 1 } else { usize::MAX };
    cluster.maintenance.safety_pauses.iter().take(rendered).map(render).collect()
}

fn end_of_pause(state: &State, cluster: &Cluster, reason: PauseReason) -> Fix {
    let name = &cluster.spec.name;
    match reason {
        PauseReason::MayExist => fix![
            "if it is running, approve one of its control planes, then" => "muster node adopt NAME";
            "only if it was never created" => "muster cluster resume {name}";
        ],
        PauseReason::RolledBack => fix![
            "follow \"Server data was rolled back\" in docs/troubleshooting/disaster-recovery.md, apply the current \
             cluster file, then" => "muster cluster resume {name}"
        ],
        PauseReason::Restoring => fix!["to follow the restore" => "muster cluster restore {name}"],
        PauseReason::Restored if state.nodes_ahead(cluster).next().is_some() => fix![
            "the backup is older than the cluster; apply the current cluster file" => "muster cluster apply -f FILE"
        ],
        PauseReason::Restored => fix![
            "apply the current cluster file" => "muster cluster apply -f FILE";
            "if the backup is current" => "muster cluster resume {name}";
        ],
        PauseReason::DataChanged => fix![
            "to return to the last good snapshot" => "muster cluster restore {name}";
            "to keep the data, as after a manual restore" => "muster cluster accept-data {name}";
            "if etcd's disk was only not mounted, first" => "muster node reboot NAME";
        ],
        PauseReason::ClockMismatch => fix![
            "correct the clock that is wrong, and the pause ends automatically; or, to accept the servers' clock, run"
                => "muster cluster resume {name}"
        ],
        PauseReason::ClockMovedBackwards => {
            // The state's time runs at half speed until the clock has caught up.
            let hours = state.clock_lead_ms.saturating_mul(2).div_ceil(3_600_000);
            fix![
                "check the servers' clock; if it is correct now" => "muster cluster resume {name}";
                "otherwise correct it. If you do neither, the pause ends in {hours} h";
            ]
        }
    }
}

/// Returns a warning if the last upgrade skipped nodes that still run an older version.
pub fn skipped(state: &State, cluster: &Cluster) -> Option<String> {
    let upgrade = cluster.maintenance.rollout.as_ref().filter(|rollout| !rollout.releases.is_empty())?;
    let is_behind = |node: &&Node| {
        node.maintenance.skipped_in == upgrade.number && !node.runs_at_least(VersionNumbers::of(upgrade.to()))
    };
    let names: Vec<String> = state.nodes_of(&cluster.id).filter(is_behind).map(Node::label).collect();
    let some = names[..names.len().min(LISTED_NAMES_MAX)].join(", ");
    (!names.is_empty()).then(|| format!("{} skipped machines do not run {}, such as {some}", names.len(), upgrade.to()))
}

/// Returns a warning if nodes lack the container runtime of a replaced bundle.
pub fn outdated_runtimes(state: &State, cluster: &Cluster) -> Option<String> {
    let pool = &state.nodes_with_outdated_runtime(cluster).next()?.placement()?.pool;
    let names = format_names(state.nodes_with_outdated_runtime(cluster).map(Node::label))?;
    Some(format!(
        "the bundle has another containerd or runc than {names}: drain and update them pool by pool, with `muster \
         node patch --runtime --cluster {} --pool {pool}`",
        cluster.spec.name
    ))
}

fn count(machines: &[NodeView], counts: impl Fn(&NodeView) -> bool) -> u32 {
    u32::try_from(machines.iter().filter(|machine| counts(machine)).count()).unwrap_or(u32::MAX)
}

fn upgrade(upgrade: &Rollout, machines: &[NodeView]) -> WireUpgrade {
    let stage = |entry: &StageEntry| WireStage {
        version: entry.version.clone(),
        generation: entry.generation,
        name: entry.stage.to_string(),
        began: timestamp(entry.at_ms),
    };
    let is_updated = |machine: &NodeView| machine.result == UpdateResult::Updated;
    WireUpgrade {
        from: upgrade.from.clone(),
        to: upgrade.to().to_owned(),
        stages: upgrade.stages.iter().map(stage).collect(),
        began: timestamp(upgrade.began_ms),
        ended: timestamp(upgrade.ended_ms),
        cancelled: upgrade.cancelled,
        rotates_ca: upgrade.rotation.is_some(),
        converts_layout: upgrade.is_conversion,
        generation: upgrade.last_generation,
        machines: count(machines, |machine| {
            let jobs = [JobKind::UpdateKubelet, JobKind::ConvertKubelet];
            machine.result != UpdateResult::None || jobs.into_iter().any(|job| machine.needs.contains(job))
        }),
        machines_done: count(machines, is_updated),
    }
}

struct WaitFormatter<'a> {
    state: &'a State,
    cluster: &'a Cluster,
    maintenance_plan: &'a MaintenancePlan<'a>,
    now_ms: u64,
}

impl WaitFormatter<'_> {
    fn describe(&self, wait: Wait) -> String {
        let Self { state, cluster, maintenance_plan, .. } = *self;
        let (name, pool) = (&cluster.spec.name, |at: usize| &cluster.spec.pools[at].name);
        match wait {
            Wait::Deadlock => self.deadlock(),
            Wait::Recovery(at) => self.recovery(maintenance_plan.nodes[at]),
            Wait::Pods(at) if !cluster.is_connected() => format!(
                "{} cannot be drained while the cluster's API is unavailable; if all API servers are down, `muster \
                 node reboot` reboots a control plane without a drain",
                maintenance_plan.nodes[at].label()
            ),
            Wait::Leases => self.cluster_gate(&state.lease_wait(cluster).to_string()),
            Wait::Addons => self.cluster_gate(self.addon_wait()),
            Wait::Dns => self.cluster_gate(&self.dns_wait()),
            Wait::Drains(at) => format!("{} restarts after the running drains", maintenance_plan.nodes[at].label()),
            Wait::Workers(at) => format!("the only control plane, {}, goes last", maintenance_plan.nodes[at].label()),
            Wait::Failed(at) | Wait::Pods(at) | Wait::Return(at) | Wait::Job(at) => self.activity(at),
            Wait::Uncordon(at) | Wait::Verify(at) | Wait::Removal(at) => self.activity(at),
            Wait::Unable(at) => {
                let node = maintenance_plan.nodes[at];
                let may_skip = !node.is_control_plane() && maintenance_plan.view.rollout.is_some() && node.has_joined();
                let skip = may_skip.then(|| format!("; to skip it, run `muster node skip {}`", node.label()));
                format!(
                    "waiting for {}: {}{}",
                    node.label(),
                    node.why_unable().unwrap_or_default(),
                    skip.unwrap_or_default()
                )
            }
            Wait::ControlPlanes(at) => {
                self.violation(at, &[Rule::Exclusion, Rule::Quorum, Rule::Budget], "control planes")
            }
            Wait::LastNode(at) => self.violation(at, &[Rule::LastNode], "the last nodes of pools"),
            Wait::Budget(at) | Wait::LeftBehind(at) => self.budget(at),
            Wait::Domain(at) => self.violation(at, &[Rule::Domain], "domains"),
            Wait::Objects(at) => self.object_gate(at),
            Wait::Canary(at) => format!("pool {} waits until its first machine is updated", pool(at)),
            Wait::Paused => match cluster.safety_pause() {
                Some(reason) => format!("the cluster is paused: {}; see `muster status`", reason.cause()),
                None => format!("the cluster is paused; to continue, run `muster cluster resume {name}`"),
            },
            Wait::Window => format!("waiting for the maintenance window: {}", cluster.spec.maintenance.join(", ")),
            Wait::Order => order::describe_wait(state, cluster),
            Wait::Etcd | Wait::EtcdTooOld => self.etcd(),
            Wait::NodeAhead => "the backup that holds this rollout is older than the cluster".to_owned(),
            Wait::KeyCheck(at) => self.through_link(&format!(
                "checking that the new encryption keys of {} keep all data readable",
                maintenance_plan.nodes[at].label()
            )),
            Wait::Snapshot => {
                match state.snapshot_taker(cluster).err().unwrap_or(&cluster.snapshots.problem.to_string()) {
                    "" => "taking an etcd snapshot".to_owned(),
                    why => format!("no etcd snapshot yet: {why}"),
                }
            }
            Wait::Publication | Wait::PublicationFailed => {
                match cluster.maintenance.running().map(|it| &it.publication) {
                    Some(Publication::Waiting(what) | Publication::Failed(what)) if !what.is_empty() => what.clone(),
                    _ if cluster.pki.rotation.is_some() => self.through_link("verifying the keys"),
                    _ => self.through_link("updating kubeadm's ConfigMaps"),
                }
            }
            Wait::VirtualIp => {
                format!(
                    "waiting until all control planes have configured the virtual IP; see `muster describe cluster {name}`"
                )
            }
            Wait::Settings => self.through_link("checking the API servers' version, and reconciling cluster settings"),
            Wait::Unhealthy(at) => self.unhealthy(at),
            Wait::Sync => self.through_link("checking which Nodes are unavailable"),
        }
    }

    /// Describes the work that waits in a cycle.
    fn deadlock(&self) -> String {
        let MaintenancePlan { nodes, deadlock, .. } = self.maintenance_plan;
        let name = |work: &Work| match *work {
            Work::Rollout => "the rollout".to_owned(),
            Work::Machine(at) => {
                let node = nodes[at];
                let cycle = node.maintenance.cycle.as_ref().filter(|cycle| cycle.is_active());
                let purpose = cycle.map(|it| it.purpose).or(node.maintenance.request.as_ref().map(|it| it.purpose));
                let what = match purpose {
                    _ if node.maintenance.removal.is_some() => "removal".to_owned(),
                    Some(purpose) => purpose.to_string(),
                    None => "join".to_owned(),
                };
                format!("the {what} of {}", node.label())
            }
        };
        let names: Vec<String> = deadlock.iter().chain(deadlock.first()).map(name).collect();
        let (first, others) = names.split_first().map_or(("", &[][..]), |(first, others)| (first.as_str(), others));
        format!("work waits in a cycle: {first} waits for {}", others.join(", which waits for "))
    }

    /// Returns the command that ends the deadlock and withdraws the least work. `cancel` cancels the rollout.
    fn way_out_of_deadlock(&self, operation: &str) -> Fix {
        let MaintenancePlan { nodes, deadlock, .. } = self.maintenance_plan;
        let machines =
            || deadlock.iter().filter_map(|work| if let Work::Machine(at) = work { Some(nodes[*at]) } else { None });
        let has_place = |node: &&Node| node.placement().is_some_and(|it| self.cluster.place(&it.name).is_some());
        let can_withdraw = |node: &&Node| {
            let own = &node.maintenance;
            let is_of_rollout = own.cycle.as_ref().is_some_and(|it| it.purpose == Purpose::Update && it.is_active());
            node.has_joined() && !is_of_rollout && !own.removal.as_ref().is_some_and(|removal| removal.is_final)
        };
        let has_begun = |node: &&Node| node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.is_at_work());
        // A released place would let a removal shrink etcd further, so withdrawing work comes first.
        if let Some(node) = machines().filter(can_withdraw).min_by_key(has_begun) {
            let node = node.label();
            fix!["withdraw the work on {node}, and request it again later" => "muster node uncordon {node}"]
        } else if let Some(node) = machines().filter(|node| !node.has_joined()).find(has_place) {
            let (node, cluster) = (node.label(), &self.cluster.spec.name);
            fix![
                "to continue before {node} has returned" => "muster node release {node} --cluster {cluster}";
            ]
        } else {
            fix!["cancel the rollout, and start it again later" => "muster operation cancel {operation}"]
        }
    }

    /// Describes the first of `rules` that holds back the machine at index `at`. They keep `subjects` apart.
    fn violation(&self, at: usize, rules: &[Rule], subjects: &str) -> String {
        let (state, node) = (self.state, self.maintenance_plan.nodes[at]);
        let blocker = rules.iter().find_map(|rule| state.violation(*rule, self.cluster, Some(node), state.now_ms));
        let why = blocker.map_or_else(|| format!("{subjects} are maintained one at a time"), |it| it.to_string());
        format!("{} waits: {why}", node.label())
    }

    fn recovery(&self, node: &Node) -> String {
        let blocker = self.state.job_blocker(
            node,
            JobKind::RepairControlPlane,
            &[Override::Repair, Override::Recovery, Override::Now],
            self.state.now_ms,
        );
        let blocker = node.why_unable().map(|it| it.to_string()).or_else(|| blocker.map(|it| it.to_string()));
        let quorum =
            || Some(self.state.why_etcd_must_run(self.cluster, node, node.maintenance.request.as_ref()?)?.to_string());
        let why = blocker
            .or_else(quorum)
            .unwrap_or_else(|| "a control plane is being repaired, or has just restarted".to_owned());
        format!("{} waits: {why}", node.label())
    }

    fn etcd(&self) -> String {
        let cluster = self.cluster;
        match cluster.etcd_verdict() {
            Some(EtcdVerdict::TooOld(why) | EtcdVerdict::Unhealthy(why)) => why,
            Some(EtcdVerdict::Old(members)) => {
                let step = cluster.maintenance.running().and_then(|rollout| EtcdStep::before(rollout.version()));
                format!(
                    "after their upgrade, these etcd members still report a version below {}: {}",
                    step.map_or("the minimum", |step| step.minimum),
                    members.join(", ")
                )
            }
            Some(EtcdVerdict::Fit) | None => {
                let problem = cluster.inspection_since(cluster.maintenance.moved_ms).and_then(|it| it.etcd_problem());
                problem.unwrap_or_else(|| self.through_link("querying the etcd members"))
            }
        }
    }

    fn activity(&self, at: usize) -> String {
        let node = self.maintenance_plan.nodes[at];
        format!("{}: {}", node.label(), current_activity(self.state, node))
    }

    fn cluster_gate(&self, why: &str) -> String {
        self.through_link(&format!("waiting for the cluster's health gate: {why}"))
    }

    /// Describes the gates on objects of the pool at index `at`.
    fn object_gate(&self, at: usize) -> String {
        let pool = &self.cluster.spec.pools[at];
        match self.state.why_objects_wait(self.cluster, pool, self.now_ms) {
            Some(why) => self.through_link(&why.to_string()),
            None => format!("pool {} waits for a node whose maintenance is about to begin", pool.name),
        }
    }

    fn addon_wait(&self) -> &str {
        let problem = self.cluster.maintenance.gate.addons.as_ref();
        problem.map_or("checking that the add-ons have rolled out", |problem| &problem.message)
    }

    fn dns_wait(&self) -> String {
        let why = &self.cluster.maintenance.gate.dns_wait;
        if why.is_empty() { msg::dns_not_observed().to_string() } else { why.to_string() }
    }

    fn through_link(&self, what: &str) -> String {
        match self.cluster.link.as_ref().filter(|_| !self.cluster.is_connected()) {
            None => what.to_owned(),
            Some(link) => format!("{what}, but the leader cannot use the cluster's API: {}", link.message),
        }
    }

    fn unhealthy(&self, at: usize) -> String {
        let name = self.maintenance_plan.nodes[at].label();
        let why = self.cluster.blocking_condition(&name, true).map(|kind| {
            let condition = self.cluster.condition(kind);
            format!(": {kind} is {}: {}", condition.status, condition.message)
        });
        format!("{name} waits until the cluster is healthy{}", why.unwrap_or_default())
    }

    /// Describes a pool that has reached `maxUnavailable`. The message names the nodes that are
    /// down for a reason other than maintenance.
    fn budget(&self, pool: usize) -> String {
        let MaintenancePlan { nodes, view, .. } = self.maintenance_plan;
        let down = nodes.iter().zip(&view.nodes).filter(|(_, it)| it.pool == pool && it.availability.is_down());
        let others = down
            .filter(|(node, it)| !it.is_in_cycle() && (node.maintenance_job().is_none() || node.attached.is_none()))
            .take(LISTED_NAMES_MAX)
            .map(|(node, machine)| {
                let why = match (node.disconnection(), machine.cycle) {
                    _ if machine.result == UpdateResult::LeftBehind => "left behind",
                    _ if node.maintenance.cycle.as_ref().is_some_and(Cycle::only_cordons) => "cordoned",
                    (_, Some(_)) => "drained",
                    _ if node.placement().is_some_and(|it| self.cluster.place(&it.name).is_some()) => "not back yet",
                    (Some(_), None) => "disconnected",
                    (None, None) => "not Ready, or cordoned by somebody else",
                };
                format!("; {} is {why}", node.label())
            });
        let (name, PoolUsage { budget, down, .. }) = (&self.cluster.spec.pools[pool].name, view.pools[pool].usage);
        let vacant = self.state.vacant_places(self.cluster).filter(|(_, place)| place.pool == *name);
        let absent = vacant.take(LISTED_NAMES_MAX).map(|(node, _)| format!("; {node} is not back yet"));
        format!(
            "pool {name} has {down} down, and maxUnavailable is {budget}{}",
            others.chain(absent).collect::<String>()
        )
    }

    /// Returns what a user should do to unblock maintenance. `wait` is the reason why
    /// it is blocked.
    fn suggested_fix(&self, wait: Wait) -> Fix {
        let (cluster, plan) = (&self.cluster.spec.name, self.maintenance_plan);
        let kind = self.cluster.maintenance.running().map(Rollout::kind);
        let operation = self.state.open_operations(&self.cluster.id).find(|operation| Some(operation.kind) == kind);
        let id = operation.map_or_else(|| "ID".to_owned(), Operation::id);
        let node = if let Wait::Failed(at) = wait { plan.nodes[at].label() } else { String::new() };
        let has_local_changes = |at: usize| {
            let job = plan.nodes[at].jobs.iter().rfind(|job| job.is_maintenance());
            job.is_some_and(|job| job.kind.prepares_update()) && !plan.nodes[at].local_changes().is_empty()
        };
        let configures = plan.view.rollout.as_ref().is_some_and(RolloutView::publishes);
        // The rotation's command repeats only its own jobs.
        let is_of_rotation = self.cluster.pki.rotation.is_some()
            && !matches!(wait, Wait::Failed(at) if !plan.nodes[at].has_failed_rotation());
        match wait {
            Wait::Deadlock => self.way_out_of_deadlock(&id),
            Wait::Failed(at) if plan.view.nodes[at].step() == Some(Step::Draining) => {
                fix!["fix the Pod or repeat the command with other drain options, then" => "muster node retry {node}"]
            }
            Wait::Failed(at) if plan.view.nodes[at].leaving.is_some() => {
                fix!["" => "muster logs {node}"; "once it is fixed" => "muster node remove {node}"]
            }
            Wait::Failed(_) | Wait::PublicationFailed | Wait::NodeAhead if is_of_rotation => {
                fix!["fix the problem, then" => "muster cluster rotate-ca {cluster}"]
            }
            Wait::Failed(at) if plan.nodes[at].has_failed_trial_start() => fix![
                "correct the cluster file, then" => "muster cluster apply -f FILE";
                "or fix the node, then" => "muster node retry {node}";
                "--no-trial-start skips the trial start";
            ],
            Wait::Failed(at) if has_local_changes(at) => fix![
                "to print the lines that keep the local changes" => "muster describe cluster {cluster}";
                "--overwrite-drift discards them";
            ],
            Wait::Failed(_) if configures && self.cluster.pki.rotation.is_none() => fix![
                "correct the cluster file, then" => "muster cluster apply -f FILE";
                "or fix the node, then" => "muster node retry {node}";
            ],
            Wait::Failed(_) => fix!["" => "muster logs {node}"; "once it is fixed" => "muster node retry {node}"],
            Wait::PublicationFailed => fix!["correct the cluster file, then" => "muster cluster apply -f FILE"],
            Wait::NodeAhead => fix![
                "" => "muster operation cancel {id}";
                "then apply the current cluster file" => "muster cluster apply -f FILE";
            ],
            Wait::LeftBehind(_) => {
                fix!["if the node works" => "muster node uncordon NAME"; "otherwise" => "muster node skip NAME"]
            }
            Wait::Snapshot => {
                fix!["fix the problem, or" => "muster operation cancel {id}"; "start again with --no-snapshot"]
            }
            _ => fix!["upgrade those members by hand, or" => "muster operation cancel {id}"],
        }
    }
}

/// Describes a node's current maintenance activity, or returns an empty string if there is none.
fn current_activity(state: &State, node: &Node) -> String {
    let own = &node.maintenance;
    if let Some(why) = &own.failure {
        return why.to_string();
    }
    if let Some(job) = node.maintenance_job() {
        if let Some(why) = state.why_secrets_are_withheld(node).filter(|_| job.started_ms == 0) {
            return why.to_string();
        }
        return match (node.attached, job.phase.as_str()) {
            (None, _) if job.kind == JobKind::Reboot => "it is rebooting".to_owned(),
            (None, _) if job.kind.removes_node() => format!(
                "its agent disconnected during {}, which continues when it reconnects; if the machine is off for \
                 good, run `muster node remove {} --powered-off`",
                job.kind,
                node.label()
            ),
            (None, _) => format!("its agent disconnected during {}, which continues when it reconnects", job.kind),
            (Some(_), _) if job.state == JobState::Waiting => {
                format!("its agent has not begun {} yet; it runs one job at a time", job.kind)
            }
            (Some(_), "") => format!("{} is running", job.kind),
            (Some(_), phase) => format!("{} is running ({})", job.kind, muster_model::claim::word(phase)),
        };
    }
    if let Some(why) = muster_planner::removal::wait(state, node) {
        return why.to_string();
    }
    let Some(cycle) = &own.cycle else {
        return own
            .request
            .as_ref()
            .map(|requested| match requested.purpose {
                Purpose::Remove => "its removal has not begun yet".to_owned(),
                purpose => format!("its {purpose} has not begun yet"),
            })
            .unwrap_or_default();
    };
    match cycle.step {
        Step::Draining | Step::Verifying if !cycle.waits_for.is_empty() => return cycle.waits_for.to_string(),
        Step::Draining => "it is being drained",
        Step::Working if node.has_left() => "it is being removed",
        Step::Drained if cycle.awaits_probe() => "it is drained, and starts a probe Pod before its update",
        Step::Drained | Step::Working => "it is drained, and waits for its job",
        Step::Returning if node.is_control_plane() => {
            "it has rebooted; its static Pods and all etcd members must be healthy"
        }
        Step::Returning => "it has rebooted, and is not Ready yet",
        Step::Uncordoning => "it is being uncordoned",
        Step::Verifying => "its health gates are being checked",
        Step::Held => "it is cordoned until `muster node uncordon`",
    }
    .to_owned()
}

/// Describes the encryption keys that the open job of `node` removes, if any.
fn key_removal(state: &State, node: &Node) -> Option<String> {
    let (job, cluster) = node.maintenance_job().zip(state.clusters.get(&node.placement()?.cluster))?;
    let keys = format_names(job.cleared_keys().iter().map(ToString::to_string))?;
    Some(if cluster.have_cleared_keys_expired(job, state.now_ms) {
        format!("unless {} has already removed {keys}, etcd is scanned again first", node.label())
    } else {
        format!("{} may remove {keys}, which no stored object needs", node.label())
    })
}

/// Renders a node's maintenance status, or returns `None` if it has never had any maintenance.
pub fn of_node(state: &State, node: &Node) -> Option<NodeMaintenance> {
    let (own, job) = (&node.maintenance, node.maintenance_job());
    let cycle = own.cycle.as_ref();
    let step = match cycle.map(|cycle| cycle.step) {
        _ if own.failure.is_some() => WireStep::Failed,
        _ if job.is_some() => WireStep::Working,
        None | Some(Step::Held) if own.request.is_some() => WireStep::Queued,
        None => own.last.as_ref().map(|_| WireStep::Idle)?,
        // Until its job starts, the node's maintenance does not explain a component that is down.
        Some(Step::Draining | Step::Drained) => WireStep::Draining,
        Some(Step::Working) => WireStep::Working,
        Some(Step::Returning) => WireStep::Returning,
        Some(Step::Uncordoning) => WireStep::Uncordoning,
        Some(Step::Verifying) => WireStep::Verifying,
        Some(Step::Held) => WireStep::Drained,
    };
    let last = own.last.as_ref().filter(|_| step == WireStep::Idle);
    let requested = own.request.as_ref().map(|requested| requested.purpose).filter(|_| step == WireStep::Queued);
    let rendered = cycle.or(last);
    Some(NodeMaintenance {
        // Only an upgrade runs jobs outside a maintenance cycle.
        purpose: requested.or(rendered.map(|cycle| cycle.purpose)).unwrap_or(Purpose::Update).to_string(),
        step: step.into(),
        message: current_activity(state, node),
        removal_stage: own.removal.as_ref().map(|removal| removal.stage.to_string()).unwrap_or_default(),
        began: rendered.and_then(|cycle| timestamp(cycle.began_ms)),
        drained: rendered.and_then(|cycle| timestamp(cycle.drained_ms)),
        ended: last.and_then(|cycle| timestamp(cycle.sync_ms)),
        reconnect_deadline: node.reconnect_deadline_ms().and_then(timestamp),
    })
}
