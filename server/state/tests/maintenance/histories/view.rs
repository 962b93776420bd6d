//! What Muster knows about a simulated cluster, and the planner's input that follows from it.

use muster_planner::maintenance::{
    Activity, Agent, Etcd, Exemption, Health, NodeView, PoolView, RolloutView, UpdateResult, View, passes::UPGRADE,
};
use muster_state::{
    command::RemovalStep,
    disruption::{Availability, Override, PoolUsage, Readiness, Rule},
    maintenance::{
        self, CycleView, Progress,
        record::{Purpose, Stage, Step},
    },
    record::{JobKind, Role},
    removal,
};

#[derive(Debug, Default)]
pub(super) struct Cluster {
    pub(super) stage: Option<Stage>,
    pub(super) paused: bool,
    pub(super) is_window_open: bool,
    pub(super) etcd: Etcd,
    pub(super) has_etcd_step: bool,
    pub(super) has_snapshot: bool,
    pub(super) settings_kept: bool,
    pub(super) knows_who_is_down: bool,
    pub(super) leases_renewed: bool,
    pub(super) addons_ready: bool,
    pub(super) budgets: Vec<u32>,
    pub(super) machines: Vec<Machine>,
}

/// Independent facts, so that a history can change each of them alone.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Machine {
    pub(super) control_plane: bool,
    pub(super) diskless: bool,
    pub(super) may_download_late: bool,
    pub(super) able: bool,
    pub(super) down: bool,
    pub(super) has_blocking_peer: bool,
    pub(super) degraded: bool,
    pub(super) unsafe_to_drain: bool,
    pub(super) may_repair: bool,
    pub(super) ignores_addons: bool,
    pub(super) evicts: bool,
    pub(super) skipped: bool,
    pub(super) upgraded: bool,
    pub(super) wants_reboot: bool,
    pub(super) urgent: bool,
    pub(super) slow: bool,
    pub(super) drained_long_ago: bool,
    pub(super) others_answer: bool,
    pub(super) sync_due: bool,
    pub(super) is_back: bool,
    pub(super) failed: bool,
    pub(super) pool: usize,
    pub(super) needs: Needs,
    pub(super) request: Option<Request>,
    pub(super) cycle: Option<(Purpose, Step)>,
    pub(super) job: Option<JobKind>,
    pub(super) leaving: Option<Leaving>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Needs {
    pub(super) images: bool,
    pub(super) fetch: bool,
    pub(super) etcd: bool,
    pub(super) control_plane: bool,
    pub(super) kubelet: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    pub(super) purpose: Purpose,
    pub(super) now: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Leaving {
    Allowed,
    Waiting,
    Due,
}

/// Returns the values whose condition holds.
fn select<T, const N: usize>(all: [(bool, T); N]) -> impl Iterator<Item = T> {
    all.into_iter().filter_map(|(holds, value)| holds.then_some(value))
}

impl Cluster {
    pub(super) fn summarise(&self) -> View {
        let machines: Vec<_> = self.machines.iter().enumerate().map(|(at, it)| self.machine(at, it)).collect();
        let pool =
            |budget: &u32| PoolView { usage: PoolUsage { budget: *budget, ..PoolUsage::default() }, tolerance: 0 };
        let mut pools: Vec<PoolView> = self.budgets.iter().map(pool).collect();
        machines.iter().for_each(|it| pools[it.pool].usage.add(it.availability));
        let rollout = self.stage.map(|stage| RolloutView {
            workers_overlap: false,
            passes: UPGRADE,
            stage,
            overrides: &[],
            has_unready_addon: false,
            has_node_ahead: false,
            awaits_order: false,
            awaits_virtual_ip: false,
            etcd: if self.etcd == Etcd::Old && self.has_etcd_step { Etcd::OldAndListed } else { self.etcd },
            has_snapshot: self.has_snapshot,
            settings_kept: self.settings_kept,
            publication: None,
        });
        View {
            rollout,
            violations: select([(self.paused, Rule::Pause), (!self.is_window_open, Rule::Window)]).collect(),
            has_fresh_sync: self.knows_who_is_down,
            leases_renewed: self.leases_renewed,
            addons_ready: self.addons_ready,
            pools,
            nodes: machines,
            ..View::default()
        }
    }

    fn machine(&self, at: usize, it: &Machine) -> NodeView {
        let is_other_stopped = self.machines.iter().enumerate().any(|(other, it)| other != at && super::is_stopped(it));
        let is_blocked = it.control_plane && (it.has_blocking_peer || is_other_stopped);
        let required = (it.wants_reboot && self.stage.is_none() && it.cycle.is_none())
            .then_some(maintenance::Request { purpose: Purpose::Reboot, overrides: &[] });
        let request = it.request.map(|Request { purpose, now }| maintenance::Request {
            purpose,
            overrides: if now { &[Override::Now] } else { &[Override::Requested] },
        });
        let availability = [
            (super::is_in_cycle(it), Availability::InMaintenance),
            (it.skipped, Availability::Skipped),
            (it.down || it.cycle.is_some(), Availability::Unavailable),
        ];
        let needs = [
            (it.needs.images, JobKind::PrepareImages),
            (it.needs.fetch, JobKind::PrepareUpdate),
            (it.needs.etcd, JobKind::UpgradeEtcd),
            (it.needs.control_plane, JobKind::UpdateControlPlane),
            (it.needs.kubelet, JobKind::UpdateKubelet),
        ];
        let health = [(it.degraded, Health::BlocksAll), (it.unsafe_to_drain, Health::BlocksDrain)];
        let exemption = [(it.may_repair, Exemption::All), (it.ignores_addons, Exemption::Addons)];
        NodeView {
            gated_pool: None,
            domain: 0,
            holds_domain: false,
            leaves_rollout: it.leaving.is_some(),
            agent: if it.able { Agent::Ready } else { Agent::Unable },
            availability: select(availability).next().unwrap_or_default(),
            readiness: Readiness::Ready,
            violations: select([(is_blocked, Rule::Quorum)]).collect(),
            health: select(health).next().unwrap_or(Health::Healthy),
            exemption: select(exemption).next().unwrap_or(Exemption::None),
            activity: if it.failed { Activity::Failed } else { it.job.map_or(Activity::Idle, Activity::Running) },
            needs: select(needs).collect(),
            result: if it.upgraded { UpdateResult::Updated } else { UpdateResult::None },
            request: request.or(required),
            cycle: it.cycle.map(|(purpose, step)| cycle(it, purpose, step)),
            leaving: it.leaving.map(|leaving| match leaving {
                Leaving::Allowed => removal::Leaving::Allowed,
                Leaving::Waiting => removal::Leaving::Waiting,
                Leaving::Due => removal::Leaving::Due(RemovalStep::Finish),
            }),
            pool: it.pool,
            role: if it.control_plane { Role::ControlPlane } else { Role::Worker },
            proves_host_settings: false,
            serves_dns: false,
            needs_key_check: false,
            may_download_late: it.may_download_late && it.able,
            restarts_kubelet: false,
            step_canary: None,
            left_out: None,
            task: None,
            recovery: None,
        }
    }
}

fn cycle(it: &Machine, purpose: Purpose, step: Step) -> CycleView {
    let job = match purpose {
        Purpose::Update if !it.diskless => Some(JobKind::UpdateKubelet),
        Purpose::Update | Purpose::Reboot => Some(JobKind::Reboot),
        Purpose::Remove if it.control_plane => Some(JobKind::LeaveControlPlane),
        Purpose::Remove => Some(JobKind::Decommission),
        Purpose::Operation(_) => Some(JobKind::Patch),
        Purpose::Drain | Purpose::Return => None,
    };
    let has_job = matches!(step, Step::Drained | Step::Working);
    let awaits_etcd = has_job && it.control_plane && job != Some(JobKind::UpdateKubelet) && !it.others_answer;
    let progress = select([
        (it.evicts && it.slow, Progress::Slow),
        (it.evicts, Progress::Evicting),
        (it.drained_long_ago, Progress::Stale),
        (awaits_etcd, Progress::AwaitsEtcd),
        (has_job || it.is_back, Progress::Ready),
    ]);
    CycleView { purpose, job, step, progress: { progress }.next().unwrap_or(Progress::Pending), is_urgent: it.urgent }
}
