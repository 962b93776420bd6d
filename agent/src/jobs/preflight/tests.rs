use super::*;

fn mk_report() -> Preflight {
    Preflight {
        kubeadm_version: "v1.36.2".to_owned(),
        kubelet_version: "v1.36.2".to_owned(),
        container_runtime: "containerd 2.1.9".to_owned(),
        ..Preflight::default()
    }
}

fn names(report: &Preflight) -> Vec<(&'static str, bool)> {
    names_of(report, JoinProgress::default())
}

fn names_of(report: &Preflight, progress: JoinProgress) -> Vec<(&'static str, bool)> {
    let found = findings(report, progress, |_| false, false).into_iter();
    found.map(|finding| (&*finding.check.leak(), finding.fatal)).collect()
}

#[test]
fn reset_is_not_suggested_if_etcd_data_exists() {
    let report = Preflight { leftovers: vec!["/var/lib/etcd".into()], ..Preflight::default() };
    for holds_etcd in [false, true] {
        let found = findings(&report, JoinProgress::default(), |_| true, holds_etcd);
        assert_eq!(found.iter().any(|finding| finding.message.contains("kubeadm reset")), !holds_etcd);
    }
}

#[test]
fn only_top_level_phases_are_parsed_from_the_kubeadm_join_help_text() {
    let help = |phases: &[&str]| {
        let mut lines = vec!["The \"join\" command executes the following phases:".to_owned(), "```".to_owned()];
        lines.extend(phases.iter().map(|phase| format!("{phase}   Does something")));
        lines.extend(["```", "", "Usage:", "  kubeadm join [flags]", "preflight"].map(str::to_owned));
        lines
    };
    // As kubeadm 1.33.4 and 1.34.3 list them.
    let earlier = ["preflight", "control-plane-prepare", "  /certs", "kubelet-start", "control-plane-join", "  /etcd"];
    let own = ["preflight", "control-plane-prepare", "kubelet-start", "control-plane-join"];
    assert_eq!(join_phases(&help(&earlier)), own);
    assert_eq!(join_phases(&help(&["kubelet-start", "etcd-join"])), ["kubelet-start", "etcd-join"]);
    assert_eq!(join_phases(&[]), Vec::<String>::new());
}

#[test]
fn healthy_machine_has_no_findings() {
    assert_eq!(names(&mk_report()), []);
}

#[test]
fn missing_components_fail_preflight_but_enabled_swap_does_not() {
    let bare = Preflight { swap_on: true, ..Preflight::default() };
    assert_eq!(
        names(&bare),
        [("KubeadmMissing", true), ("KubeletMissing", true), ("ContainerRuntimeMissing", true), ("Swap", false)]
    );
}

#[test]
fn binary_that_responds_slowly_is_not_reported_as_missing() {
    let slow = Preflight { kubelet_version: String::new(), ..mk_report() };
    let found = findings(&slow, JoinProgress::default(), |_| true, false);
    assert!(matches!(&found[..], [Finding { check, fatal: true, .. }] if check == "VersionUnknown"), "{found:?}");
}

#[test]
fn leftover_kubeadm_files_fail_preflight_unless_the_agents_own_join_created_them() {
    let left = Preflight { leftovers: vec!["/etc/kubernetes/kubelet.conf".to_owned()], ..mk_report() };
    assert_eq!(names(&left), [("Leftovers", true)]);
    let member = Preflight { joined: true, ..left.clone() };
    assert_eq!(names_of(&member, JoinProgress { joined: true, begun: false }), []);
    assert_eq!(names_of(&mk_report(), JoinProgress { joined: true, begun: true }), [("WasReset", true)]);
    assert_eq!(names_of(&left, JoinProgress { joined: false, begun: true }), []);
}
