//! Starts every kind of operation at every stage of every other.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;

/// The default test checks one of this many pairs. It is prime, so that the sample has every operation.
/// `TEST_SEED` selects another sample.
const SAMPLE_STRIDE: usize = 211;

impl Model {
    /// Describes how far all work is, without naming the machines that it has reached.
    fn stage(&self) -> String {
        let of_machine = |at: usize| (self.machines[at].is_control_plane, self.work_of(at));
        let machines: BTreeSet<_> = (0..MACHINES).map(of_machine).filter(|(_, work)| !work.is_empty()).collect();
        let (cluster, is_gated) = (self.cluster(), !self.cluster().maintenance.gate.leases.is_empty());
        format!(
            "{:?}",
            (
                cluster.maintenance.stage(),
                cluster.rotation_pass(),
                cluster.restore.as_ref().map(|it| it.stage),
                is_gated,
                machines
            )
        )
    }
}

/// Runs the operation `first`, and returns the model at each distinct stage.
fn stages(first: &[Op]) -> Vec<Model> {
    let mut model = Model::after(&[&[Op::Snapshot], first].concat());
    let (mut seen, mut stages, mut ticks) = (BTreeSet::from([model.stage()]), vec![model.clone()], 0);
    model.settle_with(|model| {
        ticks += 1;
        if seen.insert(model.stage()) {
            let mut stage = model.clone();
            stage.history.push(Op::Tick(ticks));
            stages.push(stage);
        }
    });
    model.assert_no_violation();
    stages
}

/// Calls `work` for each item on all cores, and returns the results in the items' order.
fn in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let worker = || {
        let mut results = Vec::new();
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            let Some(item) = items.get(at) else { return results };
            results.push((at, work(item)));
        }
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let results: BTreeMap<usize, R> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    });
    results.into_values().collect()
}

/// A second operation that starts at one stage of a first.
struct Pair<'a> {
    stage: &'a Model,
    second: &'a [Op],
    /// Selects the delivery of the old leader's batches, and their delay.
    variant: usize,
}

impl Pair<'_> {
    /// Runs the pair to its end, and describes the violation that it causes. In 3 of 4 variants, the leader
    /// changes before the second operation, and the old leader's batches arrive after it.
    fn violation(&self) -> Option<String> {
        let mut model = self.stage.clone();
        match DELIVERIES.get(self.variant % 4) {
            None => model.run_ops(self.second),
            Some(delivery) => {
                let delay = Op::Tick([0, 1, 3][self.variant / 4 % 3]);
                model.run_ops(&[&[Op::ChangeLeader], self.second, &[delay, Op::Deliver(*delivery)]].concat());
            }
        }
        model.run_op(Op::Settle);
        let (_, description) = model.recover().violation?;
        // With --nocapture, a long run shows each failure at once.
        println!("{description}\n");
        Some(description)
    }
}

/// Checks one of every `stride` pairs. The second operation is aimed at the machines of the first, and at
/// others.
///
/// `OPERATION_PAIRS` selects the pairs whose text `[FIRST] then [SECOND]` contains one of its parts, which `|` separates.
fn check_pairs(offset: usize, stride: usize) {
    #[expect(clippy::disallowed_methods, reason = "a developer selects pairs through the environment")]
    let filter = std::env::var("OPERATION_PAIRS").unwrap_or_default();
    let firsts = operations(0, WORKER);
    let mut seconds = firsts.clone();
    seconds.extend(operations(1, WORKER + 1).into_iter().filter(|it| !firsts.contains(it)));
    let stages_of_firsts = in_parallel(&firsts, |first| stages(first));
    let (mut count, mut pairs) = (0, Vec::new());
    for (first, stages) in firsts.iter().zip(&stages_of_firsts) {
        for (stage, second) in stages.iter().flat_map(|stage| seconds.iter().map(move |it| (stage, it))) {
            count += 1;
            let is_selected = |part| format!("{first:?} then {second:?}").contains(part);
            if count % stride == offset && filter.split('|').any(is_selected) {
                // The shift after each stage lets each operation meet each kind of delivery.
                pairs.push(Pair { stage, second, variant: count + count / seconds.len() });
            }
        }
    }
    let violations: Vec<String> = in_parallel(&pairs, Pair::violation).into_iter().flatten().collect();
    if let Some(first) = violations.first() {
        panic!("{} of {} pairs fail. The first: {first}", violations.len(), pairs.len());
    }
}

#[test]
fn sample_of_pairs_violates_no_invariant() {
    let seed = usize::try_from(muster_state::testing::seed().unwrap_or(0)).unwrap();
    check_pairs(seed % SAMPLE_STRIDE, SAMPLE_STRIDE);
}

#[test]
#[ignore = "e2e: slow"]
fn every_operation_at_every_stage_of_every_other_violates_no_invariant() {
    check_pairs(0, 1);
}
