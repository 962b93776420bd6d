//! Tests of cluster conditions: root causes, effects and expected disruption.

use muster_proto::admin::v1::condition::Status::{False, NotApplicable, True, Unknown};
use muster_proto::admin::v1::{
    ControlPlaneCertificates, Etcd, EtcdMember, NodeMaintenance, control_plane_certificates::Renewal,
    node_maintenance::Step,
};
use muster_proto::fix;

use super::*;

struct Fleet {
    cluster: Cluster,
    nodes: Vec<Node>,
}

/// Creates the cluster `prod` with the Ready control planes `w0`, `w1`, … and these conditions.
fn mk_fleet(planes: usize, conditions: &[Condition]) -> Fleet {
    let mut nodes = mk_pool(planes, &[]);
    for node in &mut nodes {
        (node.role, node.connected, node.attempt) = ("control-plane".into(), true, 1);
        node.conditions = vec![mk_condition("NodeReady", True, "Ready", &[])];
    }
    let spec = muster_model::ClusterSpec { name: "prod".into(), ..Default::default() };
    let member =
        |node: &Node| EtcdMember { id: format!("8e-{}", node.name), name: node.name.clone(), ..Default::default() };
    let cluster = Cluster {
        spec: Some((&spec).into()),
        conditions: mk_conditions(conditions),
        control_planes_ready: planes.try_into().unwrap(),
        etcd: Some(Etcd { members: nodes.iter().map(member).collect(), ..Etcd::default() }),
        ..Cluster::default()
    };
    Fleet { cluster, nodes }
}

fn failed(kind: &str, reason: &str, nodes: &[&str]) -> Condition {
    mk_condition(kind, False, reason, nodes)
}

fn unknown(kind: &str, seconds: i64) -> Condition {
    Condition { last_transition_time: ago(seconds), ..mk_condition(kind, Unknown, "APIUnavailable", &[]) }
}

impl Fleet {
    fn verdict(&self) -> Verdict {
        let (nodes, clusters) = (self.nodes.iter().collect(), vec![&self.cluster]);
        crate::evaluate(&FleetView { nodes, clusters, status: Some(&mk_status()), now: noon(), is_selection: false })
    }

    fn headings(&self) -> Vec<String> {
        self.verdict().problems.iter().map(Problem::heading).collect()
    }

    fn only(&self) -> Problem {
        let mut problems = self.verdict().problems;
        assert_eq!(problems.len(), 1, "{problems:#?}");
        problems.remove(0)
    }

    fn disconnected(mut self, at: usize, how: DisconnectCause, seconds: i64) -> Self {
        (self.nodes[at].disconnected, self.nodes[at].connected) =
            (Some(Disconnection { how: how.into(), since: ago(seconds) }), false);
        self
    }

    fn at_step(mut self, at: usize, step: Step) -> Self {
        self.nodes[at].maintenance = Some(NodeMaintenance { step: step.into(), ..NodeMaintenance::default() });
        self
    }
}

#[test]
fn healthy_and_inapplicable_conditions_are_not_problems() {
    let fleet = mk_fleet(3, &[mk_condition("DNSReady", NotApplicable, "Disabled", &[])]);
    assert_eq!(fleet.verdict().sentence, "No problems: 3 machines Ready, 3 servers.");
}

#[test]
fn false_condition_is_reported_immediately_with_cause_and_fix() {
    for (kind, reason, what, fix) in [
        ("CertificatesValid", "Expired", "have expired on w1", "describe cluster prod"),
        ("CertificatesValid", "ManualRenewalDue", "must be renewed by hand", "sign new ones"),
        ("CertificatesValid", "CAExpiring", "a CA of prod", "muster cluster rotate-ca prod"),
        ("EtcdQuorum", "QuorumLost", "lost its quorum", "do not reset"),
        ("EtcdWritable", "NoSpace", "NOSPACE", "muster cluster etcd defragment prod"),
        ("EtcdMembersReady", "MemberDown", "member w1 of the etcd of prod does not answer", "node replace w1"),
        ("EtcdMembersReady", "MemberWithoutNode", "has no Node", "to remove it: muster node remove w1"),
        ("EtcdSpaceAvailable", "NearQuota", "close to its quota", "muster cluster etcd defragment prod"),
        ("APIServersReady", "CrashLoop", "crash loop on w1", "muster logs w1 --unit kube-apiserver"),
        ("APIAccess", "Forbidden", "can't use the API of prod", "reinstalls its RBAC"),
        ("APIAccess", "Unauthorized", "can't use the API of prod", "cluster rbac prod --link user:NAME"),
        ("EndpointReady", "EndpointUnreachable", "endpoint of prod is unreachable", "load balancer"),
        (
            "ControllerManagerReady",
            "LeaseExpired",
            "controller manager of prod is not running on w1",
            "muster logs w1 --unit kube-",
        ),
        ("SchedulerReady", "NotRunning", "scheduler of prod is not running on w1", "muster logs w1 --unit kube-"),
        ("NodeResourcesAvailable", "DiskPressure", "short of resources on w1", "df -h"),
        ("NodeResourcesAvailable", "MemoryPressure", "short of resources on w1", "--sort -rss"),
        ("DNSReady", "NoEndpoints", "no ready endpoints", "k8s-app in (kube-dns,coredns)"),
        ("SnapshotRecent", "Failing", "no etcd snapshot", "snapshot take prod"),
        ("SnapshotRecent", "FirstFailed", "has no etcd snapshot", "etcdSnapshots: false"),
        ("SnapshotRecent", "NoControlPlane", "has no etcd snapshot", "node adopt --all --cluster prod"),
    ] {
        let condition =
            Condition { last_transition_time: ago(0), message: "why".into(), ..failed(kind, reason, &["w1"]) };
        let problem = mk_fleet(3, &[condition]).only();
        assert_eq!((problem.severity(), problem.condition.as_deref()), (Severity::Broken, Some(kind)));
        assert!(problem.what.contains(what) && problem.fix_line().contains(fix), "{problem:#?}");
        assert_eq!(problem.reason, format!("why; {kind} is False ({reason})"));
    }
}

#[test]
fn etcd_that_crashes_is_not_reported_as_a_machine_to_start() {
    for (kind, reason, fix) in [
        ("EtcdQuorum", "QuorumLost", "muster cluster restore prod"),
        ("EtcdMembersReady", "MemberDown", "node replace w1"),
    ] {
        let message = "etcd is crash-looping: walpb: crc mismatch".into();
        let problem = mk_fleet(3, &[Condition { message, ..failed(kind, reason, &["w1"]) }]).only();
        assert!(problem.fix_line().contains(fix) && !problem.fix_line().contains("start"), "{problem:#?}");
    }
}

#[test]
fn full_disk_is_not_hidden_behind_the_failures_on_its_node() {
    let full = failed("NodeResourcesAvailable", "DiskPressure", &["w1"]);
    for (kind, reason) in
        [("EtcdQuorum", "QuorumLost"), ("EtcdMembersReady", "MemberDown"), ("APIServersReady", "CrashLoop")]
    {
        let problems = mk_fleet(3, &[failed(kind, reason, &["w1"]), full.clone()]).verdict().problems;
        assert!(problems.iter().any(|it| it.condition.as_deref() == Some("NodeResourcesAvailable")), "{problems:#?}");
    }
}

#[test]
fn open_removal_of_an_encryption_key_is_a_notice() {
    use muster_proto::admin::v1::ClusterMaintenance;
    let mut fleet = mk_fleet(1, &[]);
    let key_removal = "cp1 may remove the key old".to_owned();
    fleet.cluster.maintenance = Some(ClusterMaintenance { key_removal, ..ClusterMaintenance::default() });
    let problem = fleet.only();
    assert!(problem.severity() == Severity::Notice && format!("{problem:?}").contains("the key old"), "{problem:#?}");
}

#[test]
fn changed_etcd_data_its_pause_and_its_effects_are_reported_as_one_problem() {
    use muster_proto::admin::v1::{ClusterMaintenance, SafetyPause};
    let mut fleet = mk_fleet(1, &[failed("EtcdDataIntact", "OtherData", &[]), failed("DNSReady", "NoEndpoints", &[])]);
    let pause = SafetyPause { reason: "DataChanged".into(), message: String::new(), fix: fix!["restore it"] };
    fleet.cluster.maintenance =
        Some(ClusterMaintenance { safety_pauses: vec![pause], ..ClusterMaintenance::default() });
    let problem = fleet.only();
    assert!(
        problem.fix_line() == "restore it" && problem.effects[1..] == ["the DNS of prod has no ready endpoints"],
        "{problem:#?}"
    );
}

#[test]
fn loss_of_etcd_quorum_and_the_failures_it_causes_are_reported_as_one_problem() {
    let effects = [
        unknown("EtcdWritable", 60),
        failed("EtcdMembersReady", "MemberDown", &["w1", "w2"]),
        failed("APIServersReady", "NotReady", &["w0", "w1", "w2"]),
        failed("APIAccess", "Failing", &[]),
        failed("EndpointReady", "EndpointNotReady", &[]),
        unknown("DNSReady", 60),
    ];
    let problem = mk_fleet(3, &[&[failed("EtcdQuorum", "QuorumLost", &["w1", "w2"])], &effects[..]].concat()).only();
    assert_eq!(problem.what, "the etcd of prod has lost its quorum");
    assert!(problem.effects.contains(&"the API server of prod is not ready on w0, w1, w2".to_owned()), "{problem:#?}");
}

#[test]
fn only_the_root_cause_is_reported_when_one_failed_condition_causes_others() {
    let cause = |planes, conditions: &[Condition]| mk_fleet(planes, conditions).only().condition.unwrap();
    let (lease, access) = (failed("SchedulerReady", "LeaseExpired", &[]), failed("APIAccess", "Unreachable", &[]));
    let endpoint = failed("EndpointReady", "EndpointUnreachable", &[]);
    let crash = failed("APIServersReady", "CrashLoop", &["w0"]);
    assert_eq!(
        cause(
            3,
            &[failed("EtcdWritable", "NoSpace", &[]), failed("EtcdSpaceAvailable", "NearQuota", &[]), lease.clone()]
        ),
        "EtcdWritable"
    );
    assert_eq!(cause(3, &[failed("EtcdMembersReady", "MemberDown", &["w0"]), crash.clone()]), "EtcdMembersReady");
    assert_eq!(
        cause(1, &[unknown("EtcdQuorum", 60), crash, access.clone(), endpoint.clone(), lease]),
        "APIServersReady"
    );
    assert_eq!(cause(3, &[unknown("EtcdQuorum", 60), access, endpoint, unknown("DNSReady", 60)]), "EndpointReady");
}

#[test]
fn etcd_problems_are_listed_before_api_server_and_scheduler_and_dns_problems() {
    let conditions = [
        failed("DNSReady", "NoEndpoints", &[]),
        failed("SchedulerReady", "NotRunning", &["w2"]),
        failed("APIServersReady", "CrashLoop", &["w1"]),
        failed("EtcdMembersReady", "MemberDown", &["w0"]),
    ];
    let listed: Vec<_> =
        mk_fleet(3, &conditions).verdict().problems.into_iter().filter_map(|it| it.condition).collect();
    assert_eq!(listed, ["EtcdMembersReady", "APIServersReady", "SchedulerReady", "DNSReady"]);
}

#[test]
fn root_cause_search_terminates_for_every_pair_of_unhealthy_conditions() {
    let reasons = ["Unreachable", "Failing", "NotReady", "MemberDown", "EndpointNotReady", "LeaseExpired"];
    let states = reasons.map(|reason| (False, reason)).into_iter().chain([(Unknown, "Stale")]);
    let kinds = ClusterCondition::VARIANTS.iter().filter(|kind| **kind != ClusterCondition::NodesReady);
    let of_kind = |kind: &ClusterCondition| {
        let unhealthy = |status| if (*kind, status) == (ClusterCondition::Drifted, False) { True } else { status };
        let condition = |(status, reason)| mk_condition(kind.into(), unhealthy(status), reason, &["w0"]);
        states.clone().map(condition).collect::<Vec<_>>()
    };
    let all: Vec<Condition> = kinds.flat_map(of_kind).collect();
    for (at, one) in all.iter().enumerate() {
        for other in &all[at..] {
            let severity = mk_fleet(1, &[one.clone(), other.clone()]).verdict().severity();
            assert_eq!(severity, Some(Severity::Broken), "{one:?} {other:?}");
        }
    }
}

#[test]
fn drift_is_reported_as_a_problem_but_a_running_rollout_is_not() {
    let drift = mk_fleet(1, &[mk_condition("Drifted", True, "LocalChanges", &["w0"])]).only();
    assert_eq!(
        (drift.severity(), drift.what.as_str()),
        (Severity::Broken, "prod has drifted from its cluster file on w0")
    );
    assert!(
        drift.fix_line().contains("muster describe cluster prod") && drift.fix_line().contains("--overwrite-drift")
    );
    for (status, reason, seconds, expected) in [
        (False, "RollingOut", 3600, None),
        (False, "RolloutCancelled", 0, Some(Severity::Broken)),
        (False, "RolloutDeferred", 3_600, Some(Severity::Notice)),
        (False, "RolloutBlocked", 0, Some(Severity::Broken)),
        (False, "NodesLeftBehind", 0, Some(Severity::Broken)),
        (False, "NodesOutdated", 299, Some(Severity::Notice)),
        (False, "NodesOutdated", 300, Some(Severity::Broken)),
        (Unknown, "NotReported", 299, None),
        (Unknown, "NotReported", 300, Some(Severity::Broken)),
    ] {
        let condition = mk_condition("ConfigurationApplied", status, reason, &["w0"]);
        let condition = Condition { last_transition_time: ago(seconds), ..condition };
        assert_eq!(mk_fleet(1, &[condition]).verdict().severity(), expected, "{reason} for {seconds} s");
    }
}

#[test]
fn several_conditions_with_unknown_status_are_reported_as_one_problem() {
    let summarize =
        |seconds| mk_fleet(3, &[unknown("EtcdQuorum", seconds), unknown("DNSReady", seconds)]).verdict().sentence;
    assert_eq!(summarize(19), "No action needed yet, but the health of prod is unknown.");
    assert_eq!(summarize(20), "1 problem: the health of prod is unknown.");
}

#[test]
fn disconnected_machine_is_reported_as_the_cause_when_its_etcd_member_is_down() {
    let conditions =
        [failed("EtcdMembersReady", "MemberDown", &["w0"]), failed("APIServersReady", "NotReady", &["w0"])];
    // On its own, this machine would be only a notice.
    let fleet = mk_fleet(3, &conditions).disconnected(0, DisconnectCause::Unseen, 40);
    let problem = fleet.only();
    assert_eq!((problem.what.as_str(), problem.severity()), ("w0 is disconnected", Severity::Broken));
    assert!(problem.effects[1].contains("etcd") && problem.effects[2].contains("API server"), "{problem:#?}");
    assert!(problem.fix_line().contains("muster node remove w0 --powered-off"), "{problem:#?}");
    assert!(problem.fix_line().contains("muster node replace w0 --powered-off"), "{problem:#?}");
}

#[test]
fn disconnection_of_the_only_control_plane_node_is_reported_as_the_cause_of_an_api_outage() {
    let unreachable = [failed("APIAccess", "Unreachable", &[]), unknown("DNSReady", 60)];
    assert_eq!(
        mk_fleet(1, &unreachable).disconnected(0, DisconnectCause::Silent, 40).headings(),
        ["w0 is disconnected"]
    );
    assert_eq!(mk_fleet(3, &unreachable).disconnected(0, DisconnectCause::Silent, 40).headings().len(), 2);
    for condition in [failed("EtcdWritable", "NoSpace", &["w0"]), failed("EtcdQuorum", "QuorumLost", &["w0"])] {
        let headings = mk_fleet(1, &[condition]).disconnected(0, DisconnectCause::Silent, 40).headings();
        assert!(headings.len() == 2 && headings[0].starts_with("the etcd of prod"), "{headings:?}");
    }
}

#[test]
fn failure_caused_by_ongoing_maintenance_does_not_need_attention() {
    let severity =
        |planes, condition: Condition| mk_fleet(planes, &[condition]).at_step(0, Step::Working).only().severity();
    assert_eq!(severity(3, failed("APIServersReady", "NotReady", &["w0"])), Severity::Notice);
    assert_eq!(severity(3, failed("APIServersReady", "NotReady", &["w0", "w1"])), Severity::Broken);
    assert_eq!(severity(3, failed("EndpointReady", "EndpointUnreachable", &[])), Severity::Broken);
    assert_eq!(severity(1, failed("EndpointReady", "EndpointUnreachable", &[])), Severity::Notice);
    assert_eq!(severity(1, failed("EtcdWritable", "NoSpace", &["w0"])), Severity::Broken);

    let mk_down = || mk_fleet(3, &[failed("EtcdMembersReady", "MemberDown", &["w0"])]);
    let (mut joining, mut renewing, mut rebooting) =
        (mk_down(), mk_down(), mk_down().disconnected(0, DisconnectCause::Stopped, 90));
    joining.nodes[0].set_phase(Phase::JoiningEtcd);
    let plane =
        ControlPlaneCertificates { node: "id-0".into(), renewal: Renewal::Running.into(), ..Default::default() };
    renewing.cluster.control_plane_certificates = vec![plane];
    rebooting.nodes[0].maintenance =
        Some(NodeMaintenance { reconnect_deadline: ago(-60), ..NodeMaintenance::default() });
    assert_eq!([joining, renewing, rebooting].map(|it| it.only().severity()), [Severity::Notice; 3]);
}

#[test]
fn conditions_may_lag_behind_a_successful_restart_only_briefly_and_only_on_that_node() {
    let restarted = |seconds, failing: &[&str]| {
        let mut fleet = mk_fleet(3, &[failed("APIServersReady", "NotReady", failing)]);
        fleet.nodes[0].restarted = ago(seconds);
        fleet
    };
    assert_eq!(restarted(9, &["w0"]).only().severity(), Severity::Notice);
    assert_eq!(restarted(10, &["w0"]).only().severity(), Severity::Broken);
    assert_eq!(restarted(0, &["w1"]).only().severity(), Severity::Broken);
    assert_eq!(restarted(0, &["w0", "w1"]).at_step(1, Step::Working).only().severity(), Severity::Broken);
}

#[test]
fn dns_failure_is_tolerated_for_a_limited_time_while_dns_starts_or_a_node_is_drained() {
    let starting = |seconds| Condition { last_transition_time: ago(seconds), ..failed("DNSReady", "Starting", &[]) };
    assert_eq!(
        [299, 300].map(|it| mk_fleet(1, &[starting(it)]).only().severity()),
        [Severity::Notice, Severity::Broken]
    );
    let down = |seconds| Condition { last_transition_time: ago(seconds), ..failed("DNSReady", "NoEndpoints", &[]) };
    let at = |(step, seconds)| mk_fleet(1, &[down(seconds)]).at_step(0, step).only().severity();
    let cases = [(Step::Draining, 59), (Step::Draining, 60), (Step::Drained, 0)];
    assert_eq!(cases.map(at), [Severity::Notice, Severity::Broken, Severity::Broken]);

    let mut fleet = mk_fleet(1, &[starting(600), failed("NodesReady", "NodeNotReady", &["w0"])]);
    let node = &mut fleet.nodes[0];
    (node.phase, node.health_problem) = (Phase::WaitingForNodeReady.into(), HealthProblem::NoNetworkPlugin.into());
    (node.phase_since, fleet.cluster.control_planes_ready) = (ago(600), 0);
    assert_eq!(fleet.headings(), ["w0 has no network plugin"]);
}

#[test]
fn deleted_kubernetes_node_object_is_reported_as_a_problem() {
    let mut fleet = mk_fleet(2, &[failed("NodesReady", "NodeMissing", &["w1"])]);
    assert_eq!(fleet.headings(), ["Nodes of prod were deleted: w1"]);
    let node = &mut fleet.nodes[1];
    (node.phase, node.health_problem) = (Phase::WaitingForNodeReady.into(), HealthProblem::NotReady.into());
    node.conditions = vec![failed("NodeReady", "NodeMissing", &[])];
    assert_eq!(fleet.headings(), ["w1 has no Node: it was deleted"]);
    let foreign = mk_fleet(1, &[failed("NodesReady", "NodeNotReady", &["x is fine. Type: rm"])]).only();
    assert!(foreign.what == "Nodes of prod are not Ready: x…" && !foreign.fix_line().contains("rm"), "{foreign:#?}");
}

#[test]
fn stopped_etcd_pod_is_not_reported_separately_if_the_loss_of_etcd_quorum_is_reported() {
    let headings = |conditions: &[Condition]| {
        let mut fleet = mk_fleet(1, conditions);
        fleet.nodes[0].conditions =
            vec![Condition { message: "etcd is stopped".into(), ..failed("StaticPodsReady", "Stopped", &[]) }];
        fleet.headings()
    };
    assert_eq!(headings(&[]), ["on w0, etcd is stopped"]);
    assert_eq!(headings(&[failed("EtcdQuorum", "QuorumLost", &["w0"])]), ["the etcd of prod has lost its quorum"]);
}

#[test]
fn blocked_certificate_renewal_is_reported_as_needing_no_action_yet() {
    let mut fleet = mk_fleet(1, &[mk_condition("CertificatesValid", True, "RenewalHeld", &["w0"])]);
    let plane = ControlPlaneCertificates { node_name: "w0".into(), fix: fix!["resume it"], ..Default::default() };
    fleet.cluster.control_plane_certificates = vec![plane];
    assert_eq!(fleet.headings(), ["certificates of w0 in prod are not renewed (no action needed yet)"]);
    assert_eq!(fleet.only().fix_line(), "resume it");
    assert_eq!(mk_fleet(1, &[failed("SnapshotRecent", "Overdue", &[])]).only().severity(), Severity::Notice);
}
