//! Runs the pair of each forbidding cell of the conflict table, with the cell as it is and flipped.

use muster_model::{artifact::ArtifactKind, enums::SoftwareSource, release::Release};
use muster_state::{
    PauseReason,
    command::{AcceptEtcdData, CheckUpdate, ControlMaintenance, MaintenanceAction},
    conflict::{NewWork, OpenWork},
    disruption::Rule,
    maintenance::record::Purpose,
    operation::Kind,
    record::{OperationStep, Relabel},
    testing::{Safeguard, cancellation, without},
};
use strum::VariantArray as _;

use super::*;

/// The number of ticks in which new work begins if nothing holds it back.
const TICKS: usize = 6;
const DAY_MS: u64 = 86_400_000;

/// What else keeps a pair apart when its cell is flipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Guard {
    /// These rules of the disruption policy. The pair fails without them.
    Policy(&'static [Rule]),
    /// The cells of these rows, which the same work must pass. The pair fails without them.
    Rows(&'static [NewWork]),
    /// The records of the open work leave the new work nothing to do.
    Records,
}

/// Returns the second guard of a cell, if it has one.
fn second_guard(new: NewWork, open: OpenWork) -> Option<Guard> {
    use OpenWork::{ChangedData, ConfigurationChange, Removal, Restore, RotationPass};
    Some(match (new, open) {
        (NewWork::DrainedJob, Restore) => Guard::Policy(&[Rule::Restore, Rule::Pause]),
        (NewWork::NodeSync, ChangedData) => Guard::Policy(&[Rule::DataChanged]),
        (NewWork::AutomaticDrain, Removal) => Guard::Rows(&[NewWork::Download, NewWork::DrainedJob]),
        (NewWork::Download, Restore | Removal) => Guard::Rows(&[NewWork::DrainedJob]),
        (NewWork::Reinstall, Restore | ChangedData) => Guard::Rows(&[NewWork::Removal]),
        (NewWork::ImageImport, Removal) => Guard::Rows(&[NewWork::Install]),
        (NewWork::Install, Removal) => Guard::Rows(&[NewWork::ImageImport]),
        // A node has missed neither a pending generation, nor keys that are not verified yet.
        (NewWork::AutomaticRollout, ConfigurationChange) | (NewWork::KeyUpdate, RotationPass) => Guard::Records,
        // A node has one request at a time, and that of its removal comes first.
        (NewWork::DrainedJob, Removal) => Guard::Records,
        _ => return None,
    })
}

/// New work for one machine, beside open work.
struct Pair {
    model: Model,
    new: NewWork,
    open: OpenWork,
    /// The machine that the new work is for.
    at: usize,
}

impl Pair {
    /// Runs the pair, and returns whether the new work has begun beside the open work.
    fn overlaps(new: NewWork, open: OpenWork) -> bool {
        let at = if new == NewWork::CaRepair { 1 } else { WORKER + 1 };
        let mut pair = Self { model: Model::after(&[Op::RelaxLimits, Op::Snapshot]), new, open, at };
        pair.prepare();
        pair.begin_open_work();
        pair.model.assert_no_violation();
        assert!(pair.is_open(), "{open} has not begun before {new}: {}", pair.model.describe());
        pair.begins()
    }

    fn is_open(&self) -> bool {
        self.open.is_open(self.model.cluster(), self.model.node(self.at))
    }

    /// Does what the new work needs, and what the open work would prevent.
    fn prepare(&mut self) {
        let Self { model, at, .. } = self;
        match (self.new, self.open) {
            (NewWork::DrainedJob, _) => {
                model.run_op(Op::Patch(*at, Urgency::Normal));
                let has_downloads = |model: &Model| {
                    let mut all = model.world.state.open_operations(&model.world.cluster);
                    all.any(|it| matches!(it.step_of(&model.machines[*at].id), Some(OperationStep::Cycle(_))))
                };
                while !has_downloads(model) {
                    model.tick();
                }
            }
            (NewWork::AutomaticRollout, OpenWork::StoppedRotation) => {
                model.run_op(Op::Inject(*at, Fault::Disconnected))
            }
            (NewWork::KeyUpdate, OpenWork::Removal) => {
                model.run_ops(&[Op::Inject(*at, Fault::Disconnected), Op::RotateCa(Mode::Unspecified), Op::Settle]);
                model.run_op(Op::Heal);
            }
            (NewWork::NodeUpdate | NewWork::RolloutCancellation, _) => model.run_op(Op::Upgrade(Urgency::Normal)),
            (NewWork::NodeSync, _) => {
                model.run_ops(&[Op::Inject(*at, Fault::BlockedDrain), Op::Reboot(*at, Urgency::Normal), Op::Tick(3)]);
            }
            (NewWork::SnapshotExpiry, _) => {
                for _ in 0..12 {
                    model.world.now_ms += DAY_MS / 24;
                    model.run_op(Op::Snapshot);
                }
            }
            _ => {}
        }
    }

    fn begin_open_work(&mut self) {
        let Self { model, at, .. } = self;
        match self.open {
            OpenWork::Restore => model.run_op(Op::RestoreCluster(0)),
            OpenWork::ChangedData => model.run_op(Op::ChangeData),
            OpenWork::OutdatedRecords => model.run_ops(&[Op::Backup, Op::RestoreFleet, Op::Tick(3)]),
            OpenWork::SafetyPause => {
                let cluster = model.world.state.clusters.get_mut(&model.world.cluster).unwrap();
                cluster.maintenance.safety_pauses.insert(PauseReason::MayExist);
            }
            OpenWork::Upgrade => model.run_op(Op::Upgrade(Urgency::Normal)),
            OpenWork::ConfigurationChange => model.run_op(Op::Apply(Edit::Kubelet)),
            OpenWork::RotationPass => model.run_op(Op::RotateCa(Mode::Unspecified)),
            OpenWork::StoppedRotation => model.run_ops(&[Op::RotateCa(Mode::Unspecified), Op::Settle]),
            OpenWork::Removal => {
                model.run_ops(&[Op::Inject(*at, Fault::BlockedDrain), Op::Remove(*at, Urgency::Normal)])
            }
        }
        model.observe();
    }

    /// Requests or provokes the new work, and returns whether Muster accepts or begins it.
    fn begins(&mut self) -> bool {
        let (at, normal, cluster) = (self.at, Urgency::Normal, self.model.world.cluster.clone());
        match self.new {
            NewWork::Rollout => self.model.apply(&ClusterFile { verbosity: 9, ..self.model.accepted.clone() }).is_ok(),
            NewWork::AutomaticRollout => {
                self.model.machines[at].disk.applied.kubelet.digest = "older".into();
                self.after(Op::Heal).comes_to(|model| model.world.state.has_missed_generation(model.cluster()))
            }
            NewWork::CaRotation => self.accepts(Op::RotateCa(Mode::Unspecified), Kind::CaRotation),
            NewWork::Drain => self.accepts(Op::Reboot(at, normal), Kind::Reboot),
            NewWork::AutomaticDrain => self.begins_automatic_drain(),
            NewWork::NodeJob => self.accepts(Op::RestartKubelet(at, normal), Kind::KubeletRestart),
            NewWork::Download if matches!(self.open, OpenWork::Restore | OpenWork::Removal) => {
                self.accepts(Op::Patch(at, normal), Kind::Patch)
            }
            NewWork::Download => self.accepts(Op::Patch(at, normal), Kind::Patch) && self.gives(JobKind::PreparePatch),
            NewWork::DrainedJob => self.drains_for(Purpose::Operation(Kind::Patch)),
            NewWork::Removal => self.accepts(Op::Remove(at, normal), Kind::Removal),
            NewWork::Reinstall => self.accepts(Op::Power(at, PowerAction::Reinstall, normal), Kind::Reinstall),
            NewWork::Renewal => self.accepts(Op::Renew(normal), Kind::CertificateRenewal),
            NewWork::KeyUpdate => self.needs(JobKind::UpdateKubeletPki),
            NewWork::KubeletRepair => self.after(Op::ExpireKubelet(at)).needs(JobKind::ReissueKubeletCertificate),
            NewWork::CaRepair => self.after(Op::LoseCa(at)).needs(JobKind::ReconcileControlPlane),
            NewWork::ImageImport | NewWork::Install => self.with_new_bundle().needs(JobKind::ImportImages),
            NewWork::DriftCorrection => {
                let World { state, now_ms, .. } = &self.model.world;
                state.settings_due(self.model.cluster(), now_ms + 2 * DAY_MS).is_some()
            }
            NewWork::Join => self.after(Op::Join(SPARE_WORKER)).gives(JobKind::JoinWorker),
            NewWork::NodeUpdate => self.after(Op::Skip(at)).model.memory.nodes[at].is_skipped,
            NewWork::UpdateCheck => {
                let releases = vec![Release { version: "v1.36.3".into(), files: Vec::new() }];
                self.as_real_machine().model.propose(CheckUpdate { cluster, releases, package_repository: None });
                self.gives(JobKind::CheckUpdate)
            }
            NewWork::NodeSync => self.comes_to(|model| {
                let (state, later_ms) = (&model.world.state, model.world.now_ms + TICK_MS);
                muster_planner::maintenance::plan(state, model.cluster(), later_ms).is_some_and(|it| it.plan.sync)
            }),
            NewWork::ObjectUpdate => {
                let nodes = [NodeName::parse(&self.model.machines[at].name).unwrap()].into();
                let interrupted = Relabel { nodes, from: Default::default(), to: Default::default() };
                self.model.world.state.relabel_next(self.model.cluster(), Some(&interrupted)).is_some()
            }
            NewWork::SnapshotExpiry => self.expires_a_snapshot(),
            NewWork::DataAcceptance => self.model.propose(AcceptEtcdData { cluster }),
            NewWork::Resumption => {
                self.model.propose(ControlMaintenance { cluster, action: MaintenanceAction::Resume })
            }
            NewWork::RolloutCancellation => {
                let operation = cancellation(&self.model.world.state, &cluster).operation - 1;
                self.model.propose(muster_state::command::CancelOperation { operation })
            }
        }
    }

    fn after(&mut self, op: Op) -> &mut Self {
        self.model.run_op(op);
        self.model.observe();
        self
    }

    /// Checks whether `op` opens an operation of this kind.
    fn accepts(&mut self, op: Op, kind: Kind) -> bool {
        let last = self.model.world.state.last_operation;
        let world = &self.after(op).model.world;
        world.state.open_operations(&world.cluster).any(|it| it.number > last && it.kind == kind)
    }

    /// Runs while the open work lasts, and returns whether `holds` becomes true.
    fn comes_to(&mut self, holds: impl Fn(&Model) -> bool) -> bool {
        for _ in 0..TICKS {
            if !self.is_open() {
                break;
            } else if holds(&self.model) {
                return true;
            }
            self.model.tick();
        }
        false
    }

    fn gives(&mut self, kind: JobKind) -> bool {
        self.comes_to(|model| {
            let mut nodes = model.world.state.nodes.values();
            nodes.any(|node| {
                node.open_jobs().chain(&node.steps).any(|job| job.kind == kind && job.state != JobState::Done)
            })
        })
    }

    fn drains_for(&mut self, purpose: Purpose) -> bool {
        let at = self.at;
        self.comes_to(|model| {
            model.node(at).unwrap().maintenance.cycle.as_ref().is_some_and(|it| it.purpose == purpose)
        })
    }

    /// Checks whether `apply` would accept a task of this kind, apart from the policy.
    fn needs(&self, kind: JobKind) -> bool {
        let World { state, now_ms, .. } = &self.model.world;
        state.task_need(self.model.node(self.at).unwrap(), kind, *now_ms).is_some()
    }

    fn begins_automatic_drain(&mut self) -> bool {
        self.after(Op::EnableOsUpdates).comes_to(|model| {
            let mut all = model.world.state.open_operations(&model.world.cluster);
            all.any(|it| it.kind == Kind::Patch && it.is_pending(&model.machines[WORKER + 1].id))
        })
    }

    fn expires_a_snapshot(&mut self) -> bool {
        let oldest = self.model.cluster().snapshots.kept[0].number;
        self.model.world.now_ms += 60 * DAY_MS;
        self.after(Op::Snapshot).model.cluster().snapshots.kept[0].number != oldest
    }

    /// Makes the records show a real machine, because a simulated one has no software.
    fn as_real_machine(&mut self) -> &mut Self {
        self.model.world.state.nodes.get_mut(&self.model.machines[self.at].id).unwrap().simulated = false;
        self
    }

    fn with_new_bundle(&mut self) -> &mut Self {
        self.model.upload(ArtifactKind::Bundle, VERSION.to_owned());
        let World { state, cluster, .. } = &mut self.model.world;
        let pools = &mut state.clusters.get_mut(cluster).unwrap().spec.pools;
        pools.iter_mut().for_each(|pool| pool.install.software = Some(SoftwareSource::Bundle));
        state.nodes.values_mut().for_each(|node| node.facts.architecture = "x86_64".into());
        self.as_real_machine()
    }
}

/// Runs the pair without these safeguards.
fn overlaps_without(removed: &[Safeguard], new: NewWork, open: OpenWork) -> bool {
    match removed.split_first() {
        Some((first, others)) => without(*first, || overlaps_without(others, new, open)),
        None => Pair::overlaps(new, open),
    }
}

/// Describes how the cell's pair differs from what the table and [`second_guard`] say, if it does.
fn surprise(new: NewWork, open: OpenWork) -> Option<String> {
    let (guard, mut removed) = (second_guard(new, open), vec![Safeguard::Conflict(new, open)]);
    match guard {
        Some(Guard::Policy(rules)) => removed.extend(rules.iter().copied().map(Safeguard::Rule)),
        Some(Guard::Rows(rows)) => removed.extend(rows.iter().map(|row| Safeguard::Conflict(*row, open))),
        Some(Guard::Records) | None => {}
    }
    let what = if Pair::overlaps(new, open) {
        "the work overlaps"
    } else if guard.is_some() && overlaps_without(&removed[..1], new, open) {
        "the second guard does not hold"
    } else if guard != Some(Guard::Records) && !overlaps_without(&removed, new, open) {
        "the work does not overlap without its guards"
    } else {
        return None;
    };
    Some(format!("{new} beside {open}: {what}"))
}

#[test]
fn each_forbidding_cell_keeps_its_pair_apart_and_the_pair_overlaps_without_it() {
    let cells = NewWork::VARIANTS.iter().flat_map(|new| OpenWork::VARIANTS.iter().map(move |open| (*new, *open)));
    let forbidding = cells.filter(|(new, open)| new.beside(*open).forbids());
    let surprises: Vec<String> = forbidding.filter_map(|(new, open)| surprise(new, open)).collect();
    assert!(surprises.is_empty(), "{}", surprises.join("\n"));
}
