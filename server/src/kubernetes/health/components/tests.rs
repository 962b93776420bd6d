use serde_json::json;

use super::*;
use crate::kubernetes::{
    health::tests::{mk_cluster, summary},
    http_calls::parse,
    nodes::{CachedNode, cached},
};

/// Returns a ready mirror Pod on `cp1`.
pub(in crate::kubernetes::health) fn mk_pod(component: &str, command: &[&str]) -> StaticPod {
    let pod = json!({
        "metadata": { "labels": { "component": component } },
        "spec": { "nodeName": "cp1", "containers": [{ "command": command }] },
        "status": { "conditions": [{ "type": "Ready", "status": "True" }] },
    });
    StaticPod::from_object(&parse(pod).unwrap())
}

fn mk_node(name: &str, conditions: &[(&str, &str)]) -> (String, CachedNode) {
    let conditions: Vec<_> =
        conditions.iter().map(|(kind, status)| json!({ "type": kind, "status": status })).collect();
    cached(&parse(json!({ "metadata": { "name": name }, "status": { "conditions": conditions } })).unwrap())
}

/// Evaluates the scheduler's Lease at 01:00:00 on this server's clock.
fn scheduler(components: &mut Components, cluster: &Cluster, renewed: Option<&str>) -> String {
    let lease = renewed.map(|time| json!({ "spec": { "renewTime": format!("1970-01-01T{time}.000000Z") } }));
    let lease = lease.map(|it| parse::<coordination::Lease>(it).unwrap());
    summary(&components.lease_condition(&mk_cluster().0, cluster, ELECTED[1], lease.as_ref(), 3_600_000))
}

#[test]
fn lease_check_tolerates_cluster_clock_skew() {
    let cluster = mk_cluster().1;
    for (first, expected, second) in [
        ("00:59:58", "True LeaseRenewed", "01:00:00"),
        ("00:10:00", "Unknown NotObserved", "00:10:02"),
        ("05:00:00", "Unknown NotObserved", "05:00:02"),
    ] {
        let mut components = Components::default();
        assert_eq!(scheduler(&mut components, &cluster, Some(first)), expected);
        components.renewals.values_mut().for_each(|renewal| renewal.first_seen -= Duration::from_secs(20));
        assert_eq!(scheduler(&mut components, &cluster, Some(first)), "False LeaseExpired");
        assert_eq!(scheduler(&mut components, &cluster, Some(second)), "True LeaseRenewed");
        assert_eq!(scheduler(&mut components, &cluster, Some("00:05:00")), "Unknown NotObserved", "it was restored");
    }
}

#[test]
fn scheduler_is_not_reported_healthy_until_it_has_been_seen_to_renew_its_lease() {
    let mut cluster = mk_cluster().1;
    for (status, expected) in [(False, "False Earlier"), (True, "Unknown NotObserved")] {
        cluster.health.conditions.insert(SchedulerReady, Condition::new(status, "Earlier", ""));
        assert_eq!(scheduler(&mut Components::default(), &cluster, Some("00:10:00")), expected);
    }
}

#[test]
fn scheduler_that_should_hold_a_lease_is_unhealthy_if_the_lease_is_missing() {
    let evaluate = |cluster: &Cluster, static_pods| {
        scheduler(&mut Components { static_pods, ..Components::default() }, cluster, None)
    };
    let (mut cluster, sole) =
        (mk_cluster().1, mk_pod("kube-scheduler", &["--leader-elect=true", "--leader-elect=false"]));
    assert_eq!(evaluate(&cluster, vec![]), "False NotRunning");
    assert_eq!(evaluate(&cluster, vec![sole.clone()]), "True Running");
    assert_eq!(evaluate(&cluster, vec![StaticPod { is_ready: false, ..sole.clone() }]), "False NotRunning");
    assert_eq!(evaluate(&cluster, vec![StaticPod { is_current: false, ..sole }]), "Unknown APIUnavailable");
    cluster.spec.kubeadm.init = json!({ "skipPhases": ["control-plane/scheduler"] });
    assert_eq!(evaluate(&cluster, vec![]), "NotApplicable Disabled");
    assert_eq!(evaluate(&cluster, vec![mk_pod("kube-scheduler", &[])]), "False NotRunning");
}

#[test]
fn nodes_ready_condition_is_false_if_a_node_is_missing_or_not_ready() {
    let (state, cluster) = mk_cluster();
    let evaluate = |nodes: &[(&str, bool)]| {
        let node = |&(name, ready): &(&str, bool)| mk_node(name, &[("Ready", if ready { "True" } else { "False" })]);
        summary(&nodes_condition(&state, &cluster, &nodes.iter().map(node).collect()))
    };
    let nodes = [("cp1", true), ("cp2", true), ("cp3", true), ("foreign", false)];
    assert_eq!(evaluate(&nodes[..3]), "True Ready");
    assert_eq!(evaluate(&nodes), "False NodeNotReady foreign");
    assert_eq!(evaluate(&nodes[1..]), "False NodeMissing cp1");
}

#[test]
fn every_pressure_that_a_kubelet_reports_is_named() {
    let mut nodes = Nodes::from([
        mk_node("calm", &[("Ready", "True"), ("DiskPressure", "False")]),
        mk_node("off", &[("Ready", "Unknown"), ("DiskPressure", "Unknown")]),
    ]);
    assert_eq!(summary(&resources_condition(&nodes)), "True NoPressure");
    nodes.extend([mk_node("a", &[("PIDPressure", "True")])]);
    assert_eq!(summary(&resources_condition(&nodes)), "False PIDPressure a");
    nodes.extend([mk_node("b", &[("MemoryPressure", "True"), ("DiskPressure", "True")])]);
    let condition = resources_condition(&nodes);
    assert_eq!((condition.reason.as_str(), condition.nodes.len()), ("DiskPressure", 2));
    assert_eq!(
        condition.message,
        "b is short of disk space or inodes; b is short of memory; a is short of process IDs"
    );
}

#[test]
fn dns_is_unhealthy_without_a_ready_endpoint_unless_it_was_never_installed() {
    let slices = |ready: bool| {
        let endpoint = json!({ "nodeName": "w1", "conditions": { "ready": ready } });
        [parse::<EndpointSlice>(json!({ "endpoints": [endpoint] })).unwrap()]
    };
    let (mut cluster, mut components) = (mk_cluster().1, Components::default());
    assert_eq!(summary(&components.update_dns_condition(&cluster, &[])), "False Starting");
    // An API outage must not reset whether DNS is starting or was present before.
    cluster.health.conditions.insert(DnsReady, Condition::new(Unknown, "APIUnavailable", "timeout"));
    assert_eq!(summary(&components.update_dns_condition(&cluster, &slices(false))), "False Starting w1");
    cluster.spec.kubeadm.init = json!({ "skipPhases": ["addon/coredns"] });
    components = Components::default();
    assert_eq!(summary(&components.update_dns_condition(&cluster, &[])), "NotApplicable Disabled");
    let ready = components.update_dns_condition(&cluster, &slices(true));
    assert_eq!(summary(&ready), "True Ready");
    assert_eq!(summary(&components.update_dns_condition(&cluster, &slices(false))), "False NoEndpoints w1");
    assert_eq!(summary(&components.update_dns_condition(&cluster, &[])), "False NoEndpoints");
    // A new leader continues from the recorded condition, also if that has expired.
    for recorded in [ready, Condition::new(Unknown, "Stale", "")] {
        assert_eq!(summary(&dns_condition(&cluster, Some(&recorded), &[])), "False NoEndpoints");
    }
}
