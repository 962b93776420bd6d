use muster_model::etcd::MemberStatus;

use super::*;
use crate::kubernetes::{
    health::tests::{mk_cluster, summary},
    route::ConnectError,
};

/// Returns summaries of the quorum, alarm, member and space conditions.
fn evaluate(observed: &Observed, change: impl FnOnce(&mut Cluster)) -> Vec<String> {
    let (state, mut cluster) = mk_cluster();
    change(&mut cluster);
    conditions(&state, &cluster, observed, &[("cp2".to_owned(), 1000)].into(), None).values().map(summary).collect()
}

fn mk_report(change: impl FnOnce(&mut EtcdReport)) -> Observed {
    let status = Some(MemberStatus { has_leader: true, ..MemberStatus::default() });
    let member = |name: &str| MemberReport { name: name.into(), status: status.clone(), ..MemberReport::default() };
    let mut report = EtcdReport { has_quorum: true, members: ["cp1", "cp2", "cp3"].map(member).into() };
    change(&mut report);
    Observed::Report(report)
}

fn status(report: &mut EtcdReport, member: usize) -> &mut MemberStatus {
    report.members[member].status.as_mut().unwrap()
}

#[test]
fn etcd_conditions_name_the_problem_and_the_affected_member() {
    let unhealthy = |change: fn(&mut EtcdReport)| {
        let all = evaluate(&mk_report(change), |_| {});
        all.into_iter().filter(|it| !it.starts_with("True")).collect::<Vec<_>>().join(", ")
    };
    assert_eq!(unhealthy(|_| {}), "");
    assert_eq!(unhealthy(|it| it.members[2].status = None), "False MemberDown cp3");
    assert_eq!(unhealthy(|it| status(it, 0).has_leader = false), "False MemberDown cp1");
    assert_eq!(unhealthy(|it| it.members[2].learner = true), "False LearnerNotPromoted cp3");
    assert_eq!(unhealthy(|it| status(it, 0).alarms = vec!["NOSPACE".into()]), "False NoSpace");
    assert_eq!(unhealthy(|it| status(it, 0).alarms = vec!["NOSPACE".into(), "CORRUPT".into()]), "False Corrupt");
    assert_eq!(unhealthy(|it| status(it, 0).alarms = vec!["NEW".into()]), "False Alarm");
    assert_eq!(unhealthy(|it| status(it, 0).db_bytes = 1700 << 20), "False NearQuota cp1");
    assert_eq!(unhealthy(|it| status(it, 1).db_bytes = 799), "");
    assert_eq!(unhealthy(|it| status(it, 1).db_bytes = 800), "False NearQuota cp2", "the flag of its Pod counts");
    assert_eq!(
        unhealthy(|it| *status(it, 1) = MemberStatus { db_bytes: 800, quota_bytes: 2000, ..status(it, 1).clone() }),
        ""
    );
    assert_eq!(unhealthy(|it| it.has_quorum = false), "False QuorumLost, Unknown NoQuorum, Unknown NoQuorum");
    assert_eq!(
        unhealthy(|it| (it.has_quorum, it.members[1].status, it.members[2].status) = (false, None, None)),
        "False QuorumLost cp2 cp3, Unknown NoQuorum, False MemberDown cp2 cp3"
    );
}

#[test]
fn error_of_a_member_that_crashes_replaces_the_earlier_report_of_its_outage() {
    let (state, cluster) = mk_cluster();
    for (kind, has_quorum) in [(EtcdMembersReady, true), (EtcdQuorum, false)] {
        let [silent, crashing] =
            ["", "on cp3. Agent reported: etcd is crash-looping: walpb: crc mismatch"].map(|outage| {
                let report = mk_report(|it| {
                    it.has_quorum = has_quorum;
                    (it.members[2].status, it.members[2].outage) = (None, outage.into());
                });
                conditions(&state, &cluster, &report, &BTreeMap::new(), None).remove(&kind).unwrap()
            });
        assert!(crashing.message.ends_with("walpb: crc mismatch") && !crashing.is_equivalent(&silent), "{crashing:?}");
    }
}

#[test]
fn database_is_compared_with_the_quota_that_a_new_control_plane_would_get() {
    let space = |db_bytes: u64, change: fn(&mut muster_model::configuration::Settings)| {
        let report = mk_report(|it| (status(it, 0).db_bytes, status(it, 0).quota_bytes) = (db_bytes, 8 << 30));
        evaluate(&report, |cluster| change(&mut cluster.configuration.published.settings)).remove(3)
    };
    assert_eq!([space(1 << 30, |_| {}), space(3 << 30, |_| {})], ["True BelowQuota", "False JoinQuotaTooSmall"]);
    let in_file = space(3 << 30, |it| {
        it.cluster = serde_json::json!({ "etcd": { "local": { "extraArgs": { QUOTA_FLAG: "8589934592" } } } });
    });
    assert_eq!([in_file, space(3 << 30, |it| it.control_plane.patches = "/patches".into())], ["True BelowQuota"; 2]);
}

#[test]
fn etcd_member_without_a_node_is_reported_only_if_the_node_list_is_available() {
    let (state, cluster) = mk_cluster();
    let members =
        |nodes| summary(&conditions(&state, &cluster, &mk_report(|_| {}), &BTreeMap::new(), nodes)[&EtcdMembersReady]);
    let none = Nodes::new();
    assert_eq!([members(None), members(Some(&none))], ["True Ready", "False MemberWithoutNode cp1 cp2 cp3"]);
}

#[test]
fn quorum_is_reported_lost_only_if_agents_confirm_that_most_members_are_down() {
    let failed = |evidence: [Evidence; 3]| {
        let errors = (1..)
            .zip(evidence)
            .map(|(n, evidence)| (format!("cp{n}"), ConnectError { evidence, message: String::new() }));
        evaluate(&Observed::Failed(errors.collect()), |_| {})
    };
    assert_eq!(failed([Evidence::Down, Evidence::None, Evidence::Untrusted]), ["Unknown Unreachable"; 4]);
    let lost = failed([Evidence::Down, Evidence::None, Evidence::Down]);
    assert!(lost[0] == "False QuorumLost cp1 cp3" && lost[1..] == ["Unknown NoQuorum"; 3], "{lost:?}");
}

#[test]
fn unreachable_etcd_is_reported_as_quorum_lost_if_no_api_server_can_read_from_it() {
    let with_failing = |nodes: &[&str]| {
        evaluate(&Observed::Failed(Default::default()), |cluster| {
            let servers = Condition::new(False, "NotReady", "fails its readiness checks: etcd");
            cluster.health.conditions.insert(ApiServersReady, servers.on_nodes(nodes.iter().copied()));
        })
    };
    assert_eq!(with_failing(&["cp1"])[0], "Unknown Unreachable");
    assert_eq!(with_failing(&["cp1", "cp2", "cp3"])[0], "False QuorumLost");
}

#[test]
fn quorum_is_inferred_from_api_servers_when_muster_cannot_access_etcd() {
    let unobserved = evaluate(&Observed::NoAccess, |_| {});
    assert!(unobserved[0] == "Unknown APIUnavailable" && unobserved[1..] == ["NotApplicable NoAccess"; 3]);
    for (status, message, expected) in [
        (True, "", "True QuorumAvailable"),
        (False, "fails its readiness checks: etcd", "False QuorumLost"),
        (False, "is crash-looping", "Unknown APIUnavailable"),
    ] {
        let all = evaluate(&Observed::NoAccess, |cluster| {
            cluster.spec.kubeadm.cluster = serde_json::json!({ "etcd": { "external": {} } });
            cluster.health.conditions.insert(ApiServersReady, Condition::new(status, "", message));
        });
        assert!(all[0] == expected && all[1..] == ["NotApplicable NoAccess"; 3], "{all:?}");
    }
}

#[test]
fn external_etcd_has_conditions_once_an_agent_has_reached_it() {
    let external = |cluster: &mut Cluster| {
        cluster.spec.kubeadm.cluster = serde_json::json!({ "etcd": { "external": {} } });
    };
    assert_eq!(evaluate(&mk_report(|it| it.members[2].status = None), external)[2], "False MemberDown cp3");
    let space = |quota_bytes| {
        let report = mk_report(|it| {
            it.members.truncate(1);
            (status(it, 0).db_bytes, status(it, 0).quota_bytes) = (3 << 30, quota_bytes);
        });
        evaluate(&report, external).remove(3)
    };
    assert_eq!([0, 3 << 30, 8 << 30].map(space), ["NotApplicable NoAccess", "False NearQuota cp1", "True BelowQuota"]);
    let down = |name: &str| (name.to_owned(), ConnectError { evidence: Evidence::Down, message: String::new() });
    let failed = evaluate(&Observed::Failed(["cp1", "cp2", "cp3"].map(down).into()), external);
    assert!(failed[0] == "Unknown APIUnavailable" && failed[1..] == ["NotApplicable NoAccess"; 3], "{failed:?}");
}

#[test]
fn condition_names_the_node_of_a_member_that_has_another_name() {
    let (mut state, cluster) = mk_cluster();
    for node in state.nodes.values_mut().filter(|node| node.label() == "cp3") {
        node.facts.addresses = vec!["192.0.2.213".to_owned()];
    }
    let report = mk_report(|it| {
        let peer_urls = vec!["https://192.0.2.213:2380".to_owned()];
        it.members[2] = MemberReport { name: "etcd3".into(), peer_urls, ..MemberReport::default() };
    });
    let all = conditions(&state, &cluster, &report, &BTreeMap::new(), None);
    assert_eq!(summary(&all[&EtcdMembersReady]), "False MemberDown cp3");
}
