use super::*;
use proptest::prelude::*;

fn v(text: &str) -> KubernetesVersion {
    KubernetesVersion::parse(text).unwrap()
}

#[test]
fn version_parses_with_optional_v_and_keeps_suffix() {
    for (text, printed) in [
        ("v1.36.2", "v1.36.2"),
        ("1.36.0", "v1.36.0"),
        ("v1.37.0-rc.1", "v1.37.0-rc.1"),
        ("v1.30.4+k3s1", "v1.30.4+k3s1"),
        ("v1.30.4-rc.0+build.5", "v1.30.4-rc.0+build.5"),
    ] {
        assert_eq!(v(text).to_string(), printed);
    }
}

#[test]
fn malformed_versions_are_rejected() {
    for text in [
        "",
        "v",
        "1.36",
        "v1.36.2.1",
        "v2.0.0",
        "v1.036.2",
        "v1.36.02",
        "v1.-1.0",
        "v1.36.x",
        "v1.36.2-",
        "v1.36.2+",
        "v1.36.2-a..b",
        "v1.36.2-rc.01",
        "v1.36.+2",
        "latest",
        "v1.36.2 ",
        "vv1.36.2",
        "v1.99999999999.0",
    ] {
        assert_eq!(KubernetesVersion::parse(text), Err(VersionError::Form(text.into())), "{text:?}");
    }
}

#[test]
fn too_old_versions_are_rejected_and_untested_versions_cause_a_warning() {
    assert_eq!(KubernetesVersion::parse_supported("v1.19.16"), Err(VersionError::TooOld(v("v1.19.16"))));
    for tried in ["v1.29.0", "v1.33.4", "v1.37.9"] {
        assert_eq!(KubernetesVersion::parse_supported(tried).unwrap().1, None);
    }
    let warning = |version| KubernetesVersion::parse_supported(version).unwrap().1.unwrap().to_string();
    assert!(warning("v1.20.0").starts_with("Muster has never run Kubernetes 1.20"));
    assert!(warning("v1.38.0").contains("knows only its changelog up to alpha.2"));
    assert!(warning("v1.99.0").contains("does not know Kubernetes 1.99"));
}

#[test]
fn kubeadm_api_version_is_chosen_by_kubernetes_minor_version() {
    for (minors, api) in [(20..=21, ConfigApi::V1Beta2), (22..=30, ConfigApi::V1Beta3), (31..=40, ConfigApi::V1Beta4)] {
        assert_eq!(*minors.start(), api.first_minor());
        for minor in minors {
            assert_eq!(v(&format!("v1.{minor}.0")).config_api(), api);
        }
    }
}

#[test]
fn pre_releases_sort_before_their_release() {
    let order = ["1.35.9", "1.36.0-alpha.1", "1.36.0-alpha.beta", "1.36.0-rc.2", "1.36.0-rc.10", "1.36.0", "1.36.1"];
    for pair in order.windows(2) {
        assert!(v(pair[0]) < v(pair[1]), "{pair:?}");
    }
}

#[test]
fn kubelet_newer_than_control_plane_is_rejected() {
    let (control_plane, kubelet) = (v("v1.35.9"), v("v1.36.0"));
    assert_eq!(
        check_skew(&control_plane, &v("v1.35.0"), &kubelet),
        Err(SkewError::KubeletNewer { kubelet, control_plane })
    );
    // A newer patch version is allowed by the skew policy.
    assert_eq!(check_skew(&v("v1.36.0"), &v("v1.36.2"), &v("v1.36.2")), Ok(None));
}

#[test]
fn kubelet_may_be_three_minors_older_than_kubeadm() {
    assert_eq!(check_skew(&v("v1.36.0"), &v("v1.36.0"), &v("v1.33.0")), Ok(None));
    let (kubeadm, kubelet) = (v("v1.36.0"), v("v1.32.9"));
    assert_eq!(check_skew(&v("v1.36.0"), &kubeadm, &kubelet), Err(SkewError::KubeletTooOld { kubelet, kubeadm }));
}

#[test]
fn cluster_may_be_at_most_one_minor_version_older_than_kubeadm() {
    assert_eq!(check_skew(&v("v1.35.0"), &v("v1.36.0"), &v("v1.35.0")), Ok(None));
    let (control_plane, kubeadm) = (v("v1.34.0"), v("v1.36.0"));
    assert_eq!(
        check_skew(&control_plane, &kubeadm, &v("v1.34.0")),
        Err(SkewError::ClusterTooOld { kubeadm: kubeadm.clone(), control_plane: control_plane.clone() })
    );
    assert!(matches!(
        check_skew(&v("v1.36.0"), &v("v1.35.0"), &v("v1.35.0")),
        Ok(Some(VersionWarning::KubeadmOlder { .. }))
    ));
}

proptest! {
    #[test]
    fn version_round_trips_through_display(minor in 0u32..100, patch in 0u32..100, pre in proptest::option::of("(alpha|beta|rc)\\.[0-9]")) {
        let pre = pre.map(|pre| format!("-{pre}")).unwrap_or_default();
        let text = format!("v1.{minor}.{patch}{pre}");
        prop_assert_eq!(v(&text).to_string(), text);
    }

    #[test]
    fn ordering_is_consistent_with_equality(one in "1\\.[0-9]\\.[0-9](-(0|[a-z1-9][a-z0-9]{0,2})(\\.(0|[a-z1-9][a-z0-9]?))?)?", two in "1\\.[0-9]\\.[0-9](-(0|[a-z1-9][a-z0-9]{0,2}))?") {
        let (one, two) = (v(&one), v(&two));
        prop_assert_eq!(one.cmp(&two) == Ordering::Equal, one == two);
        prop_assert_eq!(one.cmp(&two), two.cmp(&one).reverse());
    }
}

#[test]
fn list_of_tested_kubernetes_versions_matches_the_documented_support_matrix() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/support-matrix.md"))
        .unwrap();
    let rows = page.lines().skip_while(|line| !line.starts_with("| Kubernetes |")).skip(2);
    let passed = rows.take_while(|line| line.starts_with('|')).filter(|row| row.contains("| yes |"));
    let minors: std::collections::BTreeSet<u32> =
        passed.filter_map(|row| row.split(['.', ' ']).nth(2)?.parse().ok()).collect();
    assert_eq!(minors, MinorVersion::up_to(NEWEST_MINOR).filter(|row| row.has_run).map(|row| row.minor).collect());
}
