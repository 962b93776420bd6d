//! Starts every kind of operation at every stage of every other.

use super::*;

/// The default test checks one of this many pairs. It is prime, so that the sample has every operation.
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

/// Checks one of every `stride` pairs. The second operation is aimed at the machines of the first, and at
/// others. In 3 of 4 pairs, the leader changes before it, and the old leader's batches arrive after it.
///
/// `OPERATION_PAIRS` selects the pairs whose text `[FIRST] then [SECOND]` contains one of its parts, which `|` separates.
fn check_pairs(offset: usize, stride: usize) {
    #[expect(clippy::disallowed_methods, reason = "a developer selects pairs through the environment")]
    let filter = std::env::var("OPERATION_PAIRS").unwrap_or_default();
    let mut seconds = operations(0, WORKER);
    seconds.extend(operations(1, WORKER + 1).into_iter().filter(|it| !operations(0, WORKER).contains(it)));
    let (mut count, mut violations) = (0, Vec::new());
    for first in operations(0, WORKER) {
        for (stage, second) in stages(&first).iter().flat_map(|stage| seconds.iter().map(move |it| (stage, it))) {
            count += 1;
            if count % stride != offset
                || !filter.split('|').any(|it| format!("{first:?} then {second:?}").contains(it))
            {
                continue;
            }
            let mut model = stage.clone();
            // The shift after each stage lets each operation meet each kind of delivery.
            let variant = count + count / seconds.len();
            match DELIVERIES.get(variant % 4) {
                None => model.run_ops(second),
                Some(delivery) => {
                    let delay = Op::Tick([0, 1, 3][variant / 4 % 3]);
                    model.run_ops(&[&[Op::ChangeLeader], &second[..], &[delay, Op::Deliver(*delivery)]].concat());
                }
            }
            model.run_op(Op::Settle);
            // With --nocapture, a long run shows each failure at once.
            violations.extend(model.recover().violation.inspect(|(_, description)| println!("{description}\n")));
        }
    }
    if let Some((_, first)) = violations.first() {
        panic!("{} of {} pairs fail. The first: {first}", violations.len(), count / stride);
    }
}

#[test]
fn sample_of_pairs_violates_no_invariant() {
    check_pairs(0, SAMPLE_STRIDE);
}

#[test]
#[ignore = "e2e: slow"]
fn every_operation_at_every_stage_of_every_other_violates_no_invariant() {
    std::thread::scope(|scope| {
        scope.spawn(|| check_pairs(0, 2));
        check_pairs(1, 2);
    });
}
