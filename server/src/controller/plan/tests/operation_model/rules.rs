//! Shows that the model notices the absence of each rule of the disruption policy.

use muster_state::{disruption::Rule, testing::without_rule};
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
        Rule::Concurrency => {
            (Invariant::Concurrency, vec![not_ready(WORKER), not_ready(WORKER + 1), reboot(WORKER), reboot(WORKER + 1)])
        }
        Rule::Budget => (Invariant::Budget, vec![not_ready(WORKER), reboot(WORKER + 1)]),
        Rule::Domain => (Invariant::Domain, vec![Op::RelaxLimits, Op::SetDomains, reboot(WORKER), reboot(WORKER + 1)]),
        Rule::Exclusion => (Invariant::Exclusion, vec![Op::Age(None, Certificates::Expired)]),
        Rule::Quorum => (Invariant::Quorum, vec![Op::Inject(0, Fault::PoweredOff), renew]),
        Rule::EtcdMember => (Invariant::EtcdMember, vec![Op::NetworkBoot(0), Op::Wipe(0)]),
        Rule::Drains => (Invariant::Drains, vec![reboot(WORKER), Op::Tick(2), renew]),
    }
}

#[test]
fn each_rule_is_needed_for_its_invariant() {
    let mut unnoticed = Vec::new();
    for rule in Rule::VARIANTS {
        let (invariant, mut history) = case(*rule);
        history.push(Op::Settle);
        run(&history);
        let model = without_rule(*rule, || Model::after(&history));
        if model.violation.as_ref().map(|it| it.0) != Some(invariant) {
            let found = model.violation.clone().map_or_else(|| model.describe(), |it| it.1);
            unnoticed.push(format!("without the rule {rule}, {invariant:?} holds: {found}"));
        }
    }
    assert!(unnoticed.is_empty(), "{}", unnoticed.join("\n\n"));
}
