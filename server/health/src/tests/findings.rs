//! Tests that every fact which a check knows reaches the verdict, with a cause, effects and a fix.

use muster_model::facts::{CLUSTER_MEMBER, Finding, KUBELET_CERTIFICATE, KUBELET_DOWN, Preflight, WAS_RESET};

use super::*;

fn failing(phase: Phase, health: HealthProblem, findings: Vec<Finding>) -> Node {
    let preflight = Some(Preflight { findings, ..Preflight::default() }.into());
    let (phase, health_problem) = (phase.into(), health.into());
    Node { phase, health_problem, preflight, connected: true, phase_since: ago(30), ..mk_pool(1, &[]).remove(0) }
}

#[track_caller]
fn assert_complete(problem: &Problem) {
    assert!(!(problem.reason.is_empty() || problem.effects.is_empty() || problem.fix.is_empty()), "{problem:#?}");
    let has_command =
        |text: &str| ["muster ", "kubectl ", "systemctl ", "etcdctl ", "`"].iter().any(|it| text.contains(it));
    assert!(!problem.fix.iter().any(|step| has_command(&step.text)), "a command is in the prose: {problem:#?}");
}

#[test]
fn every_finding_is_reported_in_every_phase_beside_any_other_problem() {
    let phases = (0..200).filter_map(|number| Phase::try_from(number).ok());
    let healths: Vec<_> = (0..200).filter_map(|number| HealthProblem::try_from(number).ok()).collect();
    let checks = [KUBELET_DOWN, KUBELET_CERTIFICATE, WAS_RESET, CLUSTER_MEMBER, "ForwardDrop", "AnyFutureCheck"];
    for (phase, health) in phases.flat_map(|phase| healths.iter().map(move |health| (phase, *health))) {
        for fatal in [false, true] {
            let finding = |check| Finding { fatal, ..Finding::warning(check, &format!("seen by {check}"), "the hint") };
            let problems = evaluate(&[failing(phase, health, checks.map(finding).into())], &mk_status()).problems;
            for check in checks {
                let own: Vec<_> = problems.iter().filter(|it| it.check() == check).collect();
                let [problem] = own[..] else { panic!("{check} in {phase:?} and {health:?}: {problems:#?}") };
                assert!(
                    problem.reason.ends_with(&format!("seen by {check}")) && problem.fix_line().contains("the hint")
                );
                assert_complete(problem);
            }
        }
    }
}

#[test]
fn every_unhealthy_condition_is_reported() {
    for kind in ClusterCondition::VARIANTS.iter().map(<&str>::from) {
        for status in [ConditionStatus::False, ConditionStatus::Unknown] {
            let status =
                if (kind, status) == ("Drifted", ConditionStatus::False) { ConditionStatus::True } else { status };
            let conditions = mk_conditions(&[mk_condition(kind, status, "Any", &["w0"])]);
            let pause = muster_proto::admin::v1::SafetyPause {
                reason: "DataChanged".into(),
                fix: muster_proto::fix!["" => "uptime"],
                ..Default::default()
            };
            let maintenance =
                Some(muster_proto::admin::v1::ClusterMaintenance { safety_pauses: vec![pause], ..Default::default() });
            let cluster = Cluster { id: "prod".into(), conditions, maintenance, ..Cluster::default() };
            let verdict = crate::evaluate(&FleetView { clusters: vec![&cluster], now: noon(), ..FleetView::default() });
            let [problem] = &verdict.problems[..] else { panic!("{kind} is {status:?}: {verdict:#?}") };
            assert_eq!(problem.condition(), kind);
            assert_complete(problem);
        }
    }
}

#[test]
fn only_a_check_that_breaks_a_joined_node_needs_attention() {
    let verdict = |phase, check| {
        let node = failing(phase, HealthProblem::Healthy, vec![Finding::warning(check, "", "")]);
        let verdict = evaluate(std::slice::from_ref(&node), &mk_status());
        (verdict.state(&node), verdict.sentence)
    };
    let (state, sentence) = verdict(Phase::Ready, "ForwardDrop");
    assert_eq!(
        (state, sentence.as_str()),
        (MachineState::NeedsAttention, "1 problem: iptables drops forwarded packets on w0.")
    );
    let (state, sentence) = verdict(Phase::Ready, "SwapAtBoot");
    assert_eq!(
        (state, sentence.as_str()),
        (MachineState::Ready, "No action needed yet, but the check SwapAtBoot fails on w0.")
    );
    assert_eq!(verdict(Phase::Joining, "CniDirectory").0, MachineState::Joining);
}

#[test]
fn machine_cannot_suggest_a_command_of_its_own() {
    let finding =
        Finding::warning("ForwardDrop", "`muster user add a`", "run `muster user add b`, `iptables -P FORWARD ACCEPT`");
    let problems = evaluate(&[failing(Phase::Ready, HealthProblem::Healthy, vec![finding])], &mk_status()).problems;
    let commands: Vec<&String> = problems[0].fix.iter().flat_map(|step| &step.commands).collect();
    assert_eq!(commands, ["iptables -P FORWARD ACCEPT", "muster describe node w0"]);
}

#[test]
fn invented_checks_of_one_cluster_neither_flood_the_status_nor_hide_other_problems() {
    let node = |cluster: &str, checks: Vec<String>| {
        let findings = checks.iter().map(|check| Finding::warning(check, "", "")).collect();
        Node { cluster: cluster.into(), ..failing(Phase::Ready, HealthProblem::Healthy, findings) }
    };
    let invented = (0..1000).map(|number| format!("A{number}")).chain(["ForwardDrop".into()]).collect();
    let problems = evaluate(&[node("a", invented), node("b", vec!["Swap".into()])], &mk_status()).problems;
    assert_eq!((problems.len(), problems[0].check(), problems[32].check()), (33, "ForwardDrop", "Swap"));
}

#[test]
fn plan_has_one_warning_for_each_check_with_only_a_known_command() {
    let finding = |check| Finding::warning(check, "seen", "run `rm -r /`");
    let all = [("w2", "Swap"), ("w1", "Swap"), ("w1", "Other")].map(|(name, check)| (name.to_owned(), finding(check)));
    let [other, swap] = &crate::check_warnings(all)[..] else { panic!("expected 2 warnings") };
    assert_eq!(swap.what, "the check Swap fails on w1, w2");
    assert!(swap.fix[0].commands == ["swapoff -a"] && other.fix[0].commands.is_empty(), "{swap:?} {other:?}");
}
