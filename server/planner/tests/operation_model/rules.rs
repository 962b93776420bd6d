//! Shows that the model notices the absence of each rule of the disruption policy, and of its other safeguards.

use muster_state::{
    disruption::Rule,
    testing::{Safeguard, without},
};
use strum::VariantArray as _;

use super::*;

/// Returns the invariant that `rule` protects, and a history in which nothing else protects it.
fn case(rule: Rule) -> (Invariant, Vec<Op>) {
    let reboot = |at| Op::Reboot(at, Urgency::Normal);
    let not_ready = |at| Op::Inject(at, Fault::NotReady);
    let renew = Op::Renew(Urgency::Normal);
    match rule {
        Rule::Restore => {
            let stalled_restore = [Op::RestoreCluster(0), Op::Inject(2, Fault::Disconnected)];
            (Invariant::Restore, [&[Op::Snapshot, reboot(WORKER), Op::Tick(3)], &stalled_restore[..]].concat())
        }
        Rule::DataChanged => (Invariant::DataChanged, vec![renew, Op::ChangeData]),
        Rule::Pause => (Invariant::Pause, vec![Op::Pause, reboot(WORKER)]),
        Rule::Window => (Invariant::Window, vec![Op::CloseWindow, Op::LoseCa(0)]),
        Rule::Order => (Invariant::Order, vec![Op::Follow(Staging::Outdated), Op::Upgrade(Urgency::Normal)]),
        Rule::Concurrency => {
            let remove = |at| Op::Remove(at, Urgency::Normal);
            (Invariant::Concurrency, vec![not_ready(WORKER), not_ready(WORKER + 1), remove(WORKER), remove(WORKER + 1)])
        }
        Rule::Budget => (Invariant::Budget, vec![not_ready(WORKER), reboot(WORKER + 1)]),
        Rule::LastNode => {
            let one_in_each = [Op::Move(WORKER), Op::Settle, Op::Remove(WORKER + 1, Urgency::Normal), Op::Settle];
            (Invariant::LastNode, [&one_in_each[..], &[reboot(WORKER), reboot(WORKER + 2)]].concat())
        }
        Rule::Domain => (Invariant::Domain, vec![Op::RelaxLimits, Op::SetDomains, reboot(WORKER), reboot(WORKER + 1)]),
        Rule::Objects => (Invariant::Replicas, vec![Op::SetGate, reboot(WORKER), reboot(WORKER + 1)]),
        Rule::Exclusion => (Invariant::Exclusion, vec![Op::Age(None, Certificates::Expired)]),
        Rule::Quorum => (Invariant::Quorum, vec![Op::Inject(0, Fault::PoweredOff), renew]),
        Rule::EtcdMember => (Invariant::EtcdMember, vec![Op::NetworkBoot(0), Op::Wipe(0)]),
        Rule::Drains => (Invariant::Drains, vec![reboot(WORKER), Op::Tick(2), renew]),
    }
}

/// Returns the safeguards outside the table, each with its invariant and a history that needs it.
fn other_cases() -> Vec<(Safeguard, Invariant, Vec<Op>)> {
    use PowerAction::{Cycle, Fence, Off, Reinstall};
    let power = |at, action| Op::Power(at, action, Urgency::Normal);
    let reboot = |at| Op::Reboot(at, Urgency::Normal);
    let blocked_drain = [Op::Inject(WORKER, Fault::NeedsNextNode), reboot(WORKER), Op::Tick(2)];
    let repair = [Op::Inject(WORKER + 1, Fault::HungKubelet), Op::RestartKubelet(WORKER + 1, Urgency::Normal)];
    let failure = [Op::Pause, Op::Inject(WORKER, Fault::NotReady), power(WORKER, Fence), Op::Tick(2)];
    vec![
        (
            Safeguard::Place,
            Invariant::Concurrency,
            vec![Op::SlowBoots, power(WORKER, Reinstall), Op::Tick(3), reboot(WORKER + 1)],
        ),
        (
            Safeguard::ReinstallTurn,
            Invariant::Reinstall,
            vec![Op::RelaxLimits, Op::PowerAll(WORKER, Reinstall, Urgency::Normal)],
        ),
        (Safeguard::NotReadyOverride, Invariant::Liveness, [&blocked_drain[..], &repair].concat()),
        (Safeguard::Reason, Invariant::Reason, [&failure[..], &[Op::Heal, Op::Tick(2), Op::Resume]].concat()),
        (Safeguard::Reason, Invariant::Reason, vec![Op::Pause, power(WORKER, Off), Op::Tick(80), Op::Resume]),
        (Safeguard::EtcdAnswer, Invariant::Quorum, vec![Op::Remove(2, Urgency::Normal), Op::Settle, power(0, Cycle)]),
    ]
}

#[test]
fn each_safeguard_is_needed_for_its_invariant() {
    let of_rule = |rule: &Rule| {
        let (invariant, history) = case(*rule);
        (Safeguard::Rule(*rule), invariant, history)
    };
    let mut unnoticed = Vec::new();
    for (safeguard, invariant, mut history) in Rule::VARIANTS.iter().map(of_rule).chain(other_cases()) {
        history.push(Op::Settle);
        run(&history);
        let model = without(safeguard, || Model::after(&history).recover());
        if model.violation.as_ref().map(|it| it.0) != Some(invariant) {
            let found = model.violation.clone().map_or_else(|| model.describe(), |it| it.1);
            unnoticed.push(format!("without {safeguard:?}, {invariant:?} holds: {found}"));
        }
    }
    assert!(unnoticed.is_empty(), "{}", unnoticed.join("\n\n"));
}
