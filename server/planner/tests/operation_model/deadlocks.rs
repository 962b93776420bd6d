//! Shows that work which waits in a cycle is reported, with a command that ends the cycle.

use muster_state::testing::{Safeguard, without};

use super::*;

/// A CA rotation holds back the join of a reinstalled control plane, whose maintenance domain it needs.
fn reinstall_and_rotation() -> Vec<Op> {
    let reinstall = [Op::Power(0, PowerAction::Reinstall, Urgency::Normal), Op::Tick(6)];
    let drain = [Op::Drain(0, Urgency::Normal), Op::Tick(6)];
    let rotation = [Op::RotateCa(Mode::Unspecified), Op::RelaxLimits, Op::SetDomains];
    [&[Op::Snapshot][..], &reinstall, &drain, &rotation].concat()
}

/// A reboot without a drain begins during the patch of another control plane.
fn patch_and_retried_reboot() -> Vec<Op> {
    let patch = [Op::Snapshot, Op::EnableOsUpdates, Op::ChangeLeader, Op::Tick(2)];
    let power = |action| Op::Power(WORKER, action, Urgency::Normal);
    let delay = [power(PowerAction::Fence), Op::Tick(3), power(PowerAction::Unfence), Op::Tick(0), Op::Tick(3)];
    let pause = [Op::ChangeData, Op::Heal, Op::Tick(7)];
    let reboot = [Op::Inject(1, Fault::FailingJob), Op::Reboot(1, Urgency::Normal), Op::Tick(0), Op::Tick(8)];
    [&patch[..], &delay, &pause, &reboot].concat()
}

/// A rollout holds back the join of a reinstalled control plane, without which another's removal cannot begin.
fn reinstall_and_removal(rollout: Op) -> Vec<Op> {
    let reinstall =
        [Op::Snapshot, Op::Inject(0, Fault::NoNetworkBoot), Op::Power(0, PowerAction::Reinstall, Urgency::Normal)];
    [&reinstall[..], &[Op::Settle, Op::Remove(1, Urgency::Normal), rollout]].concat()
}

#[test]
fn rollout_updates_a_leaving_control_plane_whose_removal_waits_for_it() {
    let reinstall = Op::PowerAll(0, PowerAction::Reinstall, Urgency::Normal);
    let upgrade = [Op::Inject(WORKER, Fault::FailingJob), Op::Upgrade(Urgency::Normal), Op::Tick(2)];
    let before = [Op::Snapshot, reinstall, Op::Tick(1), Op::Drain(0, Urgency::Normal), reinstall];
    run(&[&before[..], &upgrade, &[Op::Remove(1, Urgency::Normal), Op::ChangeLeader, Op::Tick(7)]].concat());
    for rollout in [Op::Upgrade(Urgency::Normal), Op::Apply(Edit::AddKey), Op::RotateCaUnattended] {
        run(&reinstall_and_removal(rollout));
    }
}

#[test]
fn rotation_does_not_wait_for_the_domain_of_a_control_plane_whose_join_it_holds() {
    run(&reinstall_and_rotation());
}

#[test]
fn patch_and_retried_reboot_of_two_control_planes_do_not_wait_for_each_other() {
    run(&patch_and_retried_reboot());
}

#[test]
fn cycle_of_waits_is_a_problem_whose_command_ends_it() {
    let release = Op::Power(0, PowerAction::Release, Urgency::Normal);
    for (history, cycle, command, op) in [
        (
            reinstall_and_rotation(),
            "the rollout waits for the join of cp0, which waits for the rollout",
            "release cp0",
            release,
        ),
        (patch_and_retried_reboot(), "the patch of cp0 waits for the reboot of cp1", "uncordon cp0", Op::Uncordon(0)),
    ] {
        without(Safeguard::MutualWaits, || {
            let mut model = Model::after(&history).recover();
            assert_eq!(model.violation.take().map(|it| it.0), Some(Invariant::Deadlock), "{}", model.describe());
            let printed = model.printed();
            let is_problem = |line: &&str| line.contains("has stopped: work waits in a cycle");
            let problem = printed.lines().find(is_problem).unwrap_or_else(|| panic!("{printed}"));
            assert!(problem.contains(cycle) && problem.contains(&format!("muster node {command}")), "{problem}");
            model.run_op(op);
            model.recover().assert_no_violation();
        });
    }
}
