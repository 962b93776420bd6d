//! Tests of the findings of joined nodes, and of the tasks that fix them.

use muster_model::facts::{FOREIGN_CA, Finding, KUBELET_CERTIFICATE};
use muster_state::command::{IssueKubeletCertificate, LockNode, ObserveNodes};
use muster_state::record::ApiNode;

use super::*;

impl Fleet {
    fn report(&mut self, machine: u8, version: &str, checks: &[&str]) {
        self.send_hello(&id(machine), version, |RecordHello { preflight, .. }| {
            (preflight.joined, preflight.api_server_version) = (true, OLD.into());
            preflight.findings = checks.iter().map(|check| Finding::warning(check, "seen", "fix")).collect();
        });
    }

    fn repair(&mut self) -> Option<Job> {
        self.run_until(|job| job.kind == JobKind::ReissueKubeletCertificate)
    }

    fn issue(&mut self, machine: u8) -> bool {
        let node = self.world.node(&id(machine));
        let command = IssueKubeletCertificate {
            node: node.id.clone(),
            attempt: node.attempt,
            identity_key: node.identity.key,
            kubelet_key: world::digest(7),
            not_after_ms: self.world.now_ms + 1000,
            caller: "spiffe://fleet/server/1".into(),
        };
        self.world.apply(command).is_ok()
    }

    fn failing_checks(&self, machine: u8) -> Vec<String> {
        self.world.state.findings(self.world.node(&id(machine))).into_iter().map(|it| it.check).collect()
    }
}

#[test]
fn each_repair_allows_one_certificate_for_its_own_node_and_repeats_back_off() {
    let mut fleet = Fleet::new();
    assert!(!fleet.issue(4));
    fleet.report(4, OLD, &[KUBELET_CERTIFICATE]);
    let mut repairs = 0;
    while let Some(job) = fleet.repair() {
        assert_eq!([fleet.issue(5), fleet.issue(4), fleet.issue(4)], [false, true, false]);
        fleet.end(&job, done(None));
        repairs += 1;
        assert!(repairs < 5, "a machine that keeps asking must wait");
    }
    assert!(repairs > 1 && !fleet.issue(4));
}

#[test]
fn repair_that_was_interrupted_after_the_signature_is_repeated_although_the_finding_has_ended() {
    let mut fleet = Fleet::new();
    fleet.report(4, OLD, &[KUBELET_CERTIFICATE]);
    let job = fleet.repair().unwrap();
    assert!(fleet.issue(4));
    fleet.report(4, OLD, &[]);
    assert!(!fleet.issue(4), "the restarted agent runs the job again");
    fleet.end(&job, failed("the kubelet's client certificate was not issued"));
    let retry = fleet.repair().unwrap();
    assert!(fleet.issue(4));
    fleet.end(&retry, done(None));
    assert_eq!(fleet.repair(), None);
}

#[test]
fn foreign_certificate_is_repaired_only_if_the_node_is_not_ready_and_trusts_the_cluster() {
    let cases = [
        ("sha256:00", true, None),
        ("sha256:00", false, Some(KUBELET_CERTIFICATE)),
        ("sha256:other", false, Some(FOREIGN_CA)),
    ];
    for (pin, ready, expected) in cases {
        let mut fleet = Fleet::new();
        fleet.send_hello(&id(4), OLD, |RecordHello { preflight, .. }| {
            (preflight.joined, preflight.has_foreign_kubelet_certificate) = (true, true);
            preflight.ca_pins = vec![pin.into()];
        });
        let seen = ApiNode { uid: "uid".into(), ready, message: String::new(), kubelet_version: OLD.into() };
        let name = fleet.world.node(&id(4)).placement().unwrap().name.clone();
        fleet.world.done(ObserveNodes { cluster: "c1".into(), nodes: [(name, Some(seen))].into() });
        assert_eq!(fleet.failing_checks(4), Vec::from_iter(expected));
        assert_eq!(fleet.repair().is_some(), expected == Some(KUBELET_CERTIFICATE));
    }
}

#[test]
fn locked_node_gets_no_certificate_even_if_its_repair_has_begun() {
    let mut fleet = Fleet::new();
    fleet.report(4, OLD, &[KUBELET_CERTIFICATE]);
    fleet.repair().unwrap();
    fleet.world.done(LockNode { node: id(4), reason: String::new() });
    assert!(!fleet.issue(4));
}

#[test]
fn node_without_a_repair_says_why() {
    let mut fleet = Fleet::new();
    fleet.world.state.clusters.values_mut().for_each(|cluster| drop(cluster.keys.remove("ca.key")));
    fleet.report(4, OLD, &[KUBELET_CERTIFICATE]);
    assert_eq!(fleet.repair(), None);
    assert!(fleet.world.state.findings(fleet.world.node(&id(4)))[0].message.contains("lacks the CA's key"));
}

#[test]
fn findings_include_a_kubelet_that_is_too_new_and_omit_ignored_checks() {
    let mut fleet = Fleet::new();
    fleet.report(1, OLD, &[]);
    fleet.report(4, NEW, &["Swap"]);
    fleet.report(5, "v1.36.9", &["Swap"]);
    assert_eq!([fleet.failing_checks(4), fleet.failing_checks(5)], [vec!["Swap", "KubeletTooNew"], vec!["Swap"]]);
    fleet.configure(|spec| spec.kubeadm.join = json!({ "nodeRegistration": { "ignorePreflightErrors": ["swap"] } }));
    assert_eq!(fleet.failing_checks(5), [""; 0]);
}

#[test]
fn worker_of_an_idle_cluster_imports_a_changed_bundle_and_reports_a_failure() {
    use muster_model::{enums::SoftwareSource, install::Install};
    let mut fleet = Fleet::new();
    fleet.world.done(crate::artifacts::add(crate::artifacts::bundle(OLD)));
    fleet.configure(|spec| {
        spec.pools[1].install = Install { software: Some(SoftwareSource::Bundle), ..Install::default() }
    });
    fleet.send_hello(&id(4), OLD, |hello| {
        (hello.facts.architecture, hello.preflight.joined, hello.simulated) = ("x86_64".into(), true, false);
    });
    let is_import = |job: &Job| job.kind == JobKind::ImportImages;
    let job = fleet.run_until(is_import).unwrap();
    assert_eq!((&job.node, fleet.step(&job.node)), (&id(4), None));
    fleet.end(&job, failed("no space left"));
    assert_eq!(fleet.failing_checks(4), ["ImageImport"]);
    let retry = fleet.run_until(is_import).unwrap();
    fleet.end(&retry, done(None));
    assert_eq!((fleet.run_until(is_import), fleet.failing_checks(4)), (None, vec![]));
}
