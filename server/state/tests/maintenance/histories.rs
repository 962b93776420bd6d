//! Randomized tests of the maintenance planner. Machines fail, disconnect and join, evictions are
//! blocked, and users intervene. Then all faults are cleared, and maintenance must finish.
//!
//! Set `MAINTENANCE_HISTORIES=100000` to change the number of histories.

mod view;

use muster_planner::maintenance::{Etcd, Move, Plan, Wait, schedule};
use muster_state::{
    maintenance::record::{Purpose, Stage, Step},
    record::JobKind,
};

use view::{Cluster, Leaving, Machine, Needs, Request};

/// Number of steps with faults, and maximum number of fault-free steps to finish afterwards.
const STEPS: (u32, u32) = (60, 600);

/// A simulated cluster: what Muster knows, plus the state hidden from it.
#[derive(Default)]
struct History {
    chance: u64,
    view: Cluster,
    /// The actual state of etcd, which a cluster inspection would report.
    etcd: Etcd,
    /// Whether a control plane join or certificate renewal is in progress.
    has_other_work: bool,
    /// Bit sets of the machines with an unevictable or unready Pod, and (`stays`) of those drained by a user.
    blocked: u32,
    stays: u32,
    /// Bit set of the machines named by an unhealthy control plane condition; `None` while healthy.
    unhealthy: Option<u32>,
    is_dns_down: bool,
    /// Whether the planner is waiting for the controller manager and the scheduler to renew their
    /// Leases after a control plane restart.
    awaits_leases: bool,
    /// Whether the controller manager and the scheduler have stopped renewing their Leases.
    are_leases_stuck: bool,
    /// Whether an add-on is rolling out.
    are_addons_rolling: bool,
    /// Whether the workers of a pool are alike, so that they may download late.
    are_workers_alike: bool,
    versions_left: u32,
    is_calm: bool,
}

fn needs(machine: &Machine) -> Needs {
    let fetch = !machine.diskless;
    Needs { images: fetch, fetch, etcd: false, control_plane: machine.control_plane, kubelet: true }
}

fn is_stopped(machine: &Machine) -> bool {
    let has_job = machine.job.is_some_and(|job| job != JobKind::PrepareUpdate);
    machine.control_plane && (has_job || matches!(machine.cycle, Some((_, Step::Working | Step::Returning))))
}

fn is_restarting(machine: &Machine) -> bool {
    machine.control_plane && machine.job.is_some_and(|job| job != JobKind::PrepareUpdate)
}

fn is_in_cycle(machine: &Machine) -> bool {
    !matches!(machine.cycle, None | Some((_, Step::Held)))
}

impl History {
    fn new(seed: u64) -> Self {
        let mut new = Self { chance: seed, are_workers_alike: seed.is_multiple_of(2), ..Self::default() };
        new.view.budgets = vec![1, 1 + new.random_below(3), 1 + new.random_below(2)];
        (0..1 + new.random_below(3)).for_each(|_| new.add(0));
        (0..new.random_below(8)).for_each(|at| new.add(1 + usize::from(at % 3 == 2)));
        (new.etcd, new.versions_left) = (if new.is_one_in(3) { Etcd::Old } else { Etcd::Fit }, new.random_below(3));
        new.view.is_window_open = true;
        new.next_version();
        new
    }

    /// Returns a pseudo-random number below `end` (SplitMix64).
    fn random_below(&mut self, end: u32) -> u32 {
        self.chance = self.chance.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.chance ^ (self.chance >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        ((mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb) >> 32) as u32 % end
    }

    fn is_one_in(&mut self, many: u32) -> bool {
        self.random_below(many) == 0
    }

    /// Decides randomly whether a long-running operation finishes in this step.
    fn ends(&mut self) -> bool {
        self.is_calm || !self.is_one_in(4)
    }

    fn add(&mut self, pool: usize) {
        let (control_plane, diskless) = (pool == 0, pool > 0 && self.is_one_in(5));
        let mut machine = Machine { pool, control_plane, diskless, able: true, ..Machine::default() };
        machine.may_download_late =
            self.are_workers_alike && !control_plane && self.view.machines.iter().any(|it| it.pool == pool);
        if self.view.stage.is_some() && !self.is_one_in(3) {
            machine.needs = needs(&machine);
        }
        self.view.machines.push(machine);
    }

    fn next_version(&mut self) {
        let view = &mut self.view;
        view.stage = (self.versions_left > 0).then_some(Stage::Check);
        self.versions_left = self.versions_left.saturating_sub(1);
        (view.etcd, view.has_etcd_step, view.has_snapshot, view.settings_kept) = (Etcd::Unknown, false, false, false);
        for machine in &mut view.machines {
            (machine.skipped, machine.upgraded) = (machine.skipped && view.stage.is_some(), false);
            machine.needs = if view.stage.is_some() && !machine.skipped { needs(machine) } else { Needs::default() };
        }
    }

    fn down(&self, pool: usize) -> u32 {
        let is_down = |it: &&Machine| is_in_cycle(it) || (!it.skipped && (it.down || it.cycle.is_some()));
        self.view.machines.iter().filter(|it| it.pool == pool).filter(is_down).count() as u32
    }

    /// Applies one random fault, repair or user request.
    fn disturb(&mut self) {
        let at = self.random_below(self.view.machines.len() as u32) as usize;
        let (what, now, is_rare) = (self.random_below(26), self.is_one_in(6), self.is_one_in(3));
        let (is_any_stopped, has_room) = (self.view.machines.iter().any(is_stopped), self.view.machines.len() < 16);
        let (is_upgraded, machine) = (self.view.stage.is_some(), &mut self.view.machines[at]);
        match what {
            0 => (machine.able, machine.down) = (false, true),
            1 => machine.down |= !machine.control_plane,
            2 => self.blocked ^= 1 << at,
            3 => self.view.paused = is_rare,
            4 => self.view.is_window_open = !is_rare,
            5 => self.has_other_work = is_rare && !is_any_stopped,
            6 if !machine.failed && machine.leaving.is_none() => {
                machine.request = Some(Request { purpose: Purpose::Reboot, now })
            }
            7 if machine.cycle.is_none() && machine.leaving.is_none() => {
                machine.request = Some(Request { purpose: Purpose::Drain, now })
            }
            8 => machine.wants_reboot = true,
            9 if is_rare
                && is_upgraded
                && !machine.control_plane
                && machine.cycle.is_none()
                && machine.leaving.is_none() =>
            {
                (machine.skipped, machine.needs, machine.job, machine.failed) = (true, Needs::default(), None, false);
            }
            10 if is_rare && has_room => self.add(usize::from(!now || is_any_stopped)),
            11 => self.view.knows_who_is_down = false,
            // The node was locked, or a user freed its lock.
            12 if !machine.able => machine.job = None,
            20 => machine.drained_long_ago = true,
            21 => self.unhealthy = is_rare.then_some(u32::from(machine.control_plane) << at),
            22 => self.is_dns_down = is_rare,
            23 => self.are_leases_stuck = is_rare,
            24 => (self.are_addons_rolling, self.view.addons_ready) = (is_rare, false),
            // The first control plane stays, as the state machine requires.
            25 if at > 0 && machine.cycle.is_none() && machine.job.is_none() && !machine.failed => {
                machine.request = Some(Request { purpose: Purpose::Remove, now });
                machine.leaving = Some(if is_rare { Leaving::Waiting } else { Leaving::Allowed });
            }
            13..=19 => self.repair(at),
            _ => {}
        }
    }

    fn repair(&mut self, at: usize) {
        let machine = &mut self.view.machines[at];
        (machine.able, machine.down, machine.failed) = (true, false, false);
        machine.leaving = machine.leaving.map(|it| if it == Leaving::Waiting { Leaving::Allowed } else { it });
        if let Some((_, step @ Step::Held)) = &mut machine.cycle {
            *step = Step::Uncordoning;
        }
        self.blocked &= !(1 << at);
    }

    fn plan(&mut self) -> Plan {
        let planes_down = self.view.machines.iter().filter(|it| it.control_plane && !it.able).count();
        let has_restart = self.view.machines.iter().any(is_restarting);
        self.view.leases_renewed = !self.awaits_leases && !has_restart;
        for (at, machine) in self.view.machines.iter_mut().enumerate() {
            let step = machine.cycle.map(|(_, step)| step);
            machine.has_blocking_peer =
                machine.control_plane && (self.has_other_work || planes_down > usize::from(!machine.able));
            let is_degraded = self.unhealthy.is_some_and(|named| named & (1 << at) == 0);
            machine.degraded = machine.control_plane && is_degraded;
            machine.unsafe_to_drain = is_degraded || (self.is_dns_down && self.unhealthy.is_none());
            machine.may_repair = !has_restart && self.unhealthy.is_some_and(|named| named & (1 << at) != 0);
            machine.ignores_addons = step.is_some();
            machine.evicts =
                step == Some(Step::Draining) && (machine.urgent || machine.may_repair || self.view.leases_renewed);
            machine.sync_due = machine.evicts || matches!(step, Some(Step::Uncordoning | Step::Verifying));
            machine.slow = step == Some(Step::Draining) && self.blocked & (1 << at) != 0;
            machine.drained_long_ago &= step == Some(Step::Drained);
            machine.others_answer &= machine.job.is_none() && step.is_some();
            machine.is_back = step == Some(Step::Returning) && machine.able && !machine.down;
        }
        schedule(&self.view.summarise())
    }

    /// Asserts the health gates' invariants before the control plane `machine` is restarted.
    fn check_restart(&self, machine: &Machine) {
        let is_exempt = machine.urgent || machine.may_repair || is_stopped(machine);
        assert!(is_exempt || !self.awaits_leases, "a control plane restarts before the Leases are renewed");
        assert!(self.view.machines.iter().all(|it| !it.evicts || it.slow), "a control plane restarts during a drain");
    }

    /// Asserts that the cluster is healthy enough for non-urgent maintenance to begin on `machine`.
    fn check_gate(&self, machine: &Machine, purpose: Purpose) {
        let all = &self.view.machines;
        assert!(!all.iter().any(is_restarting), "a drain begins while a control plane restarts");
        if machine.may_repair {
            return;
        }
        assert!(!self.awaits_leases, "a drain begins before the Leases are renewed");
        assert!(machine.ignores_addons || !self.are_addons_rolling, "a drain begins while an add-on rolls out");
        if purpose == Purpose::Update && machine.control_plane && all.iter().filter(|it| it.control_plane).count() == 1
        {
            assert!(all.iter().all(|it| it.control_plane || !it.needs.kubelet), "the only control plane is not last");
        }
    }

    /// Asserts the invariants that must hold before a machine gets a job.
    fn check_job(&self, at: usize, kind: JobKind) {
        let (view, machine) = (&self.view, &self.view.machines[at]);
        assert!(
            machine.able && machine.job.is_none() && !machine.failed,
            "{kind} was assigned to a machine that cannot run it"
        );
        if machine.control_plane && kind != JobKind::PrepareUpdate {
            let others = view.machines.iter().enumerate().filter(|(other, it)| *other != at && it.control_plane);
            assert!(
                others.into_iter().all(|(_, it)| it.able && !is_stopped(it)),
                "two etcd members are stopped at once"
            );
            self.check_restart(machine);
            assert!(!self.has_other_work, "an etcd member is stopped during a join");
            assert!(
                !matches!(kind, JobKind::Reboot | JobKind::LeaveControlPlane) || machine.others_answer,
                "a control plane reboots without an etcd health check"
            );
        }
        assert_eq!(kind.removes_node(), machine.leaving.is_some(), "{kind} does not fit the machine's removal");
        assert!(!kind.removes_node() || machine.leaving == Some(Leaving::Allowed), "{kind} ignores a safety check");
        assert!(kind != JobKind::Decommission || !machine.control_plane, "a control plane is reset with its member");
        let has_failure = view.machines.iter().any(|it| it.failed);
        if matches!(kind, JobKind::UpgradeEtcd | JobKind::UpdateControlPlane) {
            assert!(view.has_snapshot && !machine.needs.fetch, "stopped without an etcd snapshot or its binaries");
            assert!(
                !view.paused && view.is_window_open && !has_failure,
                "a control plane is upgraded while maintenance is blocked"
            );
            assert!(!machine.degraded, "a control plane is stopped in an unhealthy cluster");
            assert!(
                kind == JobKind::UpgradeEtcd || self.etcd == Etcd::Fit,
                "upgrade to etcd 3.6 without the intermediate version"
            );
        } else if !kind.prepares_update() {
            let (purpose, step) = machine.cycle.expect("stopped without a cycle");
            assert!(!machine.drained_long_ago, "stopped, and may have Pods again");
            assert!(step == Step::Working || (step == Step::Drained && (machine.urgent || !has_failure)));
            let pool = || view.machines.iter().filter(|it| it.pool == machine.pool);
            let is_updating = |it: &Machine| matches!(it.cycle, Some((Purpose::Update, _)));
            let is_tried =
                |it: &Machine| is_updating(it) && !matches!(it.cycle, Some((_, Step::Draining | Step::Drained)));
            let is_second = purpose == Purpose::Update && step == Step::Drained && pool().any(is_tried);
            assert!(
                !is_second || pool().any(|it| it.upgraded && !is_updating(it)),
                "a batch starts before the pool's first machine has passed its health gates"
            );
        }
    }

    fn begin(&mut self, at: usize, purpose: Purpose) {
        let (before, machine) = (self.down(self.view.machines[at].pool), self.view.machines[at]);
        let (now, budget) = (machine.request.is_some_and(|request| request.now), self.view.budgets[machine.pool]);
        let is_held = purpose == Purpose::Drain || machine.cycle.is_some();
        self.stays = self.stays & !(1 << at) | u32::from(is_held) << at;
        self.view.machines[at] =
            Machine { cycle: Some((purpose, Step::Draining)), request: None, urgent: now, ..machine };
        let all = &self.view.machines;
        assert!(!is_in_cycle(&machine) && machine.job.is_none(), "two things at once on one machine");
        if purpose == Purpose::Update {
            assert!(all.iter().all(|it| !it.needs.control_plane), "a kubelet before an API server");
            assert!(self.view.settings_kept && !machine.needs.fetch);
        }
        if !now {
            self.check_gate(&machine, purpose);
            assert!(!machine.unsafe_to_drain, "a drain in an unhealthy cluster");
            let cycles = all.iter().filter(|it| it.pool == machine.pool && is_in_cycle(it)).count() as u32;
            assert!(cycles <= budget, "more cycles than the budget");
            let is_within = self.view.knows_who_is_down && self.down(machine.pool) <= budget.max(before);
            assert!(machine.control_plane || is_within, "more machines down than the budget");
            assert!(!self.view.paused && all.iter().all(|it| !it.failed), "a cycle in a pause or after a failure");
            assert!(self.view.is_window_open || machine.request.is_some(), "a cycle outside of the hours");
        }
    }

    fn make(&mut self, next: Move) {
        match next {
            Move::EnterStage(stage) => {
                let is_fetched =
                    self.view.machines.iter().all(|it| !it.needs.fetch || (it.may_download_late && it.able));
                assert!(stage != Stage::Snapshot || is_fetched, "some machines have not fetched their binaries");
                let has_images = self.view.machines.iter().all(|it| !it.needs.images);
                assert!(stage != Stage::Snapshot || has_images, "some machines have not fetched their images");
                if stage == Stage::Prepare && self.view.etcd == Etcd::Old {
                    self.view.has_etcd_step = true;
                    self.view.machines.iter_mut().for_each(|it| it.needs.etcd = it.needs.control_plane);
                }
                self.view.stage = Some(stage);
            }
            Move::EndRun => {
                assert!(
                    self.view.machines.iter().all(|it| it.needs == Needs::default()),
                    "the upgrade ended with outdated machines"
                );
                let is_restart_over = !self.awaits_leases && !self.view.machines.iter().any(is_restarting);
                assert!(is_restart_over && !self.are_addons_rolling, "the upgrade ended before the cluster gate held");
                self.next_version();
            }
            Move::StartJob(at, kind) => {
                self.check_job(at, kind);
                let machine = &mut self.view.machines[at];
                machine.job = Some(kind);
                if matches!(kind, JobKind::UpdateKubelet | JobKind::Reboot) || kind.removes_node() {
                    machine.cycle = machine.cycle.map(|(purpose, _)| (purpose, Step::Working));
                }
            }
            Move::StartCycle(at, purpose) => self.begin(at, purpose),
            Move::DrainAgain(at) => {
                let machine = &mut self.view.machines[at];
                machine.cycle = machine.cycle.map(|(purpose, _)| (purpose, Step::Draining));
            }
            Move::Return(at) => self.finish(at),
            Move::LeaveBehind(_) => panic!("no pool tolerates failures"),
            Move::StartTask(_) | Move::LeaveOut(_) => panic!("no machine has a task or a step"),
            Move::RebootUndrained(_) => panic!("the API is never down"),
            // An empty machine takes its place, so that the indexes of the other moves stay valid.
            Move::Remove(at, _) => {
                let Machine { pool, control_plane, leaving, upgraded, needs, .. } = self.view.machines[at];
                assert_eq!(leaving, Some(Leaving::Due));
                self.view.machines[at] = Machine { pool, control_plane, upgraded, able: true, ..Machine::default() };
                if needs.etcd && !self.view.machines.iter().any(|it| it.needs.etcd) {
                    self.etcd = Etcd::Fit;
                }
            }
        }
    }

    fn finish(&mut self, at: usize) {
        let machine = &mut self.view.machines[at];
        let (purpose, _) = machine.cycle.expect("a cycle");
        if purpose == Purpose::Update {
            (machine.needs.kubelet, machine.upgraded) = (false, true);
        }
        let stays = self.stays & (1 << at) != 0;
        machine.cycle = Some(if stays { (Purpose::Drain, Step::Held) } else { (purpose, Step::Uncordoning) });
    }

    fn end_job(&mut self, at: usize, kind: JobKind) {
        let (fails, machine) = (!self.is_calm && self.is_one_in(20), &mut self.view.machines[at]);
        self.awaits_leases |= is_restarting(machine);
        (machine.job, machine.failed) = (None, fails);
        match kind {
            _ if fails => {}
            JobKind::LeaveControlPlane | JobKind::Decommission => machine.leaving = Some(Leaving::Due),
            JobKind::PrepareImages => machine.needs.images = false,
            JobKind::PrepareUpdate => (machine.needs.images, machine.needs.fetch) = (false, false),
            JobKind::UpdateControlPlane => machine.needs.control_plane = false,
            JobKind::UpdateKubelet => self.finish(at),
            JobKind::UpgradeEtcd => {
                (machine.needs.etcd, self.view.etcd) = (false, Etcd::Unknown);
                self.etcd = if self.view.machines.iter().any(|it| it.needs.etcd) { Etcd::Old } else { Etcd::Fit };
            }
            _ => (machine.cycle, machine.wants_reboot) = (machine.cycle.map(|(it, _)| (it, Step::Returning)), false),
        }
    }

    /// Plans, applies the moves and simulates the agents' reports. Returns false if no work is
    /// left.
    fn step(&mut self) -> bool {
        let plan = self.plan();
        let has_work =
            |it: &Machine| is_in_cycle(it) || it.request.is_some() || (it.wants_reboot && it.cycle.is_none());
        let has_work = self.view.stage.is_some() || self.view.machines.iter().any(has_work);
        assert!(
            !has_work || !plan.moves.is_empty() || !plan.waits.is_empty(),
            "work remains, but the plan has no move or wait reason"
        );
        let made = if self.ends() { plan.moves.len() } else { self.random_below(1 + plan.moves.len() as u32) as usize };
        plan.moves[..made].iter().for_each(|next| self.make(next.clone()));
        let has_sync = (plan.sync || self.view.machines.iter().any(|it| it.sync_due)) && self.ends();
        self.view.knows_who_is_down |= has_sync;
        self.awaits_leases &= !has_sync || self.are_leases_stuck;
        self.view.addons_ready |= has_sync && !self.are_addons_rolling;
        let holds_gate = self.view.leases_renewed && self.view.addons_ready;
        self.view.etcd = if plan.inspection && self.ends() { self.etcd } else { self.view.etcd };
        self.view.has_snapshot |= plan.waits.contains(&Wait::Snapshot) && self.ends();
        self.view.settings_kept |= plan.waits.contains(&Wait::Settings) && self.ends();
        for at in 0..self.view.machines.len() {
            self.view.machines[at].others_answer |= plan.inspection;
            let Machine { job, able, cycle, sync_due, slow, .. } = self.view.machines[at];
            self.view.machines[at].cycle = match cycle.filter(|_| has_sync && sync_due && !slow) {
                Some((Purpose::Drain, Step::Draining)) => Some((Purpose::Drain, Step::Held)),
                Some((purpose, Step::Draining)) => Some((purpose, Step::Drained)),
                Some((Purpose::Drain, Step::Uncordoning)) => None,
                Some((purpose, Step::Uncordoning)) => Some((purpose, Step::Verifying)),
                Some((_, Step::Verifying)) if holds_gate && self.blocked & (1 << at) == 0 => None,
                _ => cycle,
            };
            if let Some(kind) = job.filter(|_| able && self.ends()) {
                self.end_job(at, kind);
            }
        }
        has_work
    }

    fn play(&mut self) {
        // Run a random number of fault-free steps first, so that faults hit every stage.
        self.is_calm = true;
        (0..self.random_below(30)).for_each(|_| _ = self.step());
        self.is_calm = false;
        for _ in 0..STEPS.0 {
            self.disturb();
            self.step();
        }
        (self.is_calm, self.has_other_work, self.view.paused, self.view.is_window_open) = (true, false, false, true);
        (self.unhealthy, self.is_dns_down, self.are_leases_stuck, self.are_addons_rolling) =
            (None, false, false, false);
        let has_ended = (0..STEPS.1).any(|_| {
            (0..self.view.machines.len()).for_each(|at| self.repair(at));
            !self.step()
        });
        assert!(has_ended, "maintenance did not finish although all faults are cleared: {:?}", self.plan());
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "how long the test runs")]
fn maintenance_respects_disruption_limits_and_finishes_under_random_event_sequences() {
    let histories = std::env::var("MAINTENANCE_HISTORIES").map_or(3_000, |count| count.parse().expect("a number"));
    let first = muster_state::testing::seed().unwrap_or(0);
    // Regression seed: a cycle started in the same plan that ended an upgrade, while a machine was
    // skipped.
    for seed in (first..first + histories).chain([10_941]) {
        let mut history = History::new(seed);
        let played = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| history.play()));
        assert!(played.is_ok(), "history {seed}: {:?}", history.view);
    }
}
