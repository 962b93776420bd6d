//! Restore drills: only an answer about the snapshot is a result, and no other work waits for one.

use muster_state::{
    command::{OpenSnapshot, StartDrill, SubmitJob},
    operation::Kind,
    record::{Job, Outcome},
};

use super::*;

impl Model {
    pub(super) fn drill(&mut self) {
        self.request(StartDrill { cluster: self.world.cluster.clone(), snapshot: 0 }, |_| ());
    }

    fn copy_job(&self) -> Option<Job> {
        self.world.state.nodes_of(&self.world.cluster).find_map(|node| Some(node.copy_job()?.0.clone()))
    }

    /// Starts a drill, and returns its job while that is open.
    fn run_to_copy(&mut self) -> Job {
        self.run_op(Op::Drill);
        for _ in 0..10 {
            if let Some(job) = self.copy_job() {
                return job;
            }
            self.run_op(Op::Tick(1));
        }
        panic!("no copy has started\n{}", self.describe());
    }

    fn fail_copy(&mut self, cause: &str) {
        let job = self.run_to_copy();
        let outcome = JobOutcome::Failed { cause: cause.into(), message: "the cause".into(), clean: true };
        self.request(Report::new(job.node, job.id, outcome), |_| ());
    }

    fn drill_outcome(&self) -> Option<&Outcome> {
        let all = &self.world.state.operations[&self.world.cluster];
        all.iter().rfind(|it| it.kind == Kind::RestoreDrill)?.outcome.as_ref()
    }

    fn has_passed_drill(&self) -> Option<bool> {
        self.cluster().snapshots.last_drill.as_ref().map(|drill| drill.has_passed)
    }
}

#[test]
fn skipped_drill_keeps_the_last_result_and_a_failed_one_replaces_it() {
    let mut model = run(&[Op::Snapshot, Op::Settle, Op::Drill, Op::Settle]);
    assert!(matches!(model.drill_outcome(), Some(Outcome::Succeeded(_))), "{}", model.describe());
    model.fail_copy("PreflightFailed");
    assert!(matches!(model.drill_outcome(), Some(Outcome::Aborted(_))), "{}", model.describe());
    assert_eq!(model.has_passed_drill(), Some(true));
    model.run_op(Op::Settle);
    model.fail_copy("CopyFailed");
    assert!(matches!(model.drill_outcome(), Some(Outcome::Failed(_))), "{}", model.describe());
    assert_eq!(model.has_passed_drill(), Some(false));
}

#[test]
fn other_job_ends_the_copy_without_a_result() {
    let mut model = Model::after(&[Op::Snapshot, Op::Settle]);
    let node = model.run_to_copy().node;
    model.request(SubmitJob { node, kind: JobKind::Inspect, by_administrator: true }, |_| ());
    assert_eq!(model.copy_job(), None);
    model.run_op(Op::Tick(3));
    let why = model.world.state.why_drill_was_skipped(model.cluster()).map(ToString::to_string).unwrap_or_default();
    assert!(why.ends_with("got the job inspect"), "{why}");
    assert_eq!(model.has_passed_drill(), None);
}

#[test]
fn only_the_node_that_runs_the_copy_may_download_its_snapshot() {
    let mut model = Model::after(&[Op::Snapshot, Op::Settle]);
    let downloaders = |model: &Model| {
        let state = &model.world.state;
        Vec::from_iter(state.nodes.keys().filter(|id| state.snapshot_to_restore(id).is_ok()).cloned())
    };
    let node = model.run_to_copy().node;
    assert_eq!(downloaders(&model), [node]);
    model.run_op(Op::Settle);
    assert!(downloaders(&model).is_empty());
}

#[test]
fn open_snapshot_ends_a_drill_on_its_node_and_is_neither_shared_nor_a_result() {
    let mut model = Model::after(&[Op::Snapshot, Op::Settle]);
    let node = model.run_to_copy().node;
    // The other control planes cannot take the copy.
    for other in model.world.state.nodes.values_mut().filter(|it| it.id != node && it.is_control_plane()) {
        other.job_kinds = Default::default();
    }
    model.request(OpenSnapshot { cluster: model.world.cluster.clone(), number: 0 }, |_| ());
    assert!(matches!(model.drill_outcome(), Some(Outcome::Aborted(_))), "{}", model.describe());
    model.run_op(Op::OpenSnapshot);
    assert!(model.last_refusal.contains("already has an open snapshot"), "{}", model.describe());
    model.run_op(Op::Settle);
    let last = model.world.state.operations[&model.world.cluster].iter().rfind(|it| it.kind == Kind::SnapshotOpen);
    assert!(matches!(last.unwrap().outcome, Some(Outcome::Succeeded(_))), "{}", model.describe());
    assert_eq!(model.has_passed_drill(), None);
}

#[test]
fn scheduled_snapshot_waits_for_a_copy_only_until_the_last_one_is_two_hours_old() {
    let mut model = Model::after(&[Op::Snapshot, Op::Settle]);
    let node = model.run_to_copy().node;
    let (state, cluster) = (&model.world.state, model.cluster());
    let taken_ms = state.snapshot_pending_since(cluster).unwrap();
    let waits = |minutes: u64| {
        let at_ms = taken_ms + minutes * 60_000;
        Vec::from_iter(
            state.nodes.values().filter(|it| state.snapshot_waits_for_copy(cluster, it, at_ms)).map(|it| &it.id),
        )
    };
    assert_eq!(waits(119), [&node]);
    assert!(waits(120).is_empty());
}

#[test]
fn no_drill_vouches_for_a_snapshot_from_before_a_conversion() {
    let mut model = Model::after(&[Op::Snapshot, Op::Settle, Op::Drill, Op::Settle]);
    let snapshot = model.cluster().snapshots.last_drill.as_ref().unwrap().snapshot;
    model.run_ops(&[Op::Convert, Op::Settle]);
    assert_eq!(model.has_passed_drill(), None);
    model.request(StartDrill { cluster: model.world.cluster.clone(), snapshot }, |_| ());
    assert!(model.last_refusal.contains("before the cluster's conversion"), "{}", model.last_refusal);
}
