//! Tests of vendor version suffixes, and of generated specs against a real kubeadm binary.

use muster_model::ClusterSpec;
use proptest::{prelude::*, sample::select, strategy::ValueTree as _, test_runner::TestRunner};
use serde_json::{Value, json};

use super::{
    super::{Networking, render_init},
    documents,
    fixtures::{init, version},
    lab::{kubeadm, validate},
};
use crate::{cluster_spec, cross_field_validation, version::check_skew};

/// Version suffixes as reported by vendor builds of the kubelet and the API server.
const SUFFIXES: [&str; 11] = [
    "+fips.1",
    "+vmware.1-fips.1",
    "-eks-1-34-7",
    "-eks-a737599",
    "-gke.1200000",
    "+k3s1",
    "+rke2r1",
    "-aliyun.1",
    "-r0-31.0.3.6",
    "-80+89e0897d2cb807",
    "-dirty",
];

#[test]
fn version_skew_checks_ignore_the_vendor_suffix_of_a_kubernetes_version() {
    let plain = version("v1.34.3");
    for text in SUFFIXES.map(|suffix| format!("v1.34.3{suffix}")) {
        assert_eq!(cluster_spec::check_version(&text), Ok(()));
        assert_eq!(documents(&render_init(&init(&text)).unwrap())[1]["kubernetesVersion"], text);
        let own = version(&text);
        assert!(
            own.has_vendor_suffix() && own.is_same_release(&plain) && !own.is_same_release(&version("v1.34.4")),
            "{text}"
        );
        assert_eq!([check_skew(&own, &plain, &plain), check_skew(&plain, &own, &own)], [Ok(None), Ok(None)]);
    }
    assert_eq!(version("v1.34.3+fips.1"), plain);
    assert!(!plain.has_vendor_suffix() && !version("v1.35.0-rc.1").has_vendor_suffix());
}

fn subnets(v4: impl Strategy<Value = String>, v6: impl Strategy<Value = String>) -> impl Strategy<Value = String> {
    (v4, v6, 0..4).prop_map(|(v4, v6, form)| match form {
        0 => format!("{v4},{v6}"),
        1 => v6,
        _ => v4,
    })
}

fn any_spec() -> impl Strategy<Value = Value> {
    let of = |address: &'static str, bits: std::ops::Range<u8>| bits.prop_map(move |bits| format!("{address}/{bits}"));
    let pods = subnets(of("10.0.0.0", 6..29), of("fd00::", 44..68));
    let services = subnets(of("172.16.0.0", 10..31), of("fd01::", 106..127));
    let flags = vec![
        ("node-cidr-mask-size", "26"),
        ("node-cidr-mask-size-ipv4", "20"),
        ("node-cidr-mask-size-ipv4", "28"),
        ("node-cidr-mask-size-ipv6", "72"),
        ("allocate-node-cidrs", "false"),
    ];
    let etcd = select(vec![
        json!({ "local": { "dataDir": "/data/etcd" } }),
        json!({ "local": { "dataDir": "etcd" } }),
        json!({ "external": { "endpoints": ["http://192.0.2.31:2379"] } }),
        json!({ "external": { "endpoints": ["192.0.2.31:2379"] } }),
        Value::Null,
    ]);
    (pods, services, prop::sample::subsequence(flags, 0..=2), etcd).prop_map(|(pods, services, flags, etcd)| {
        let flags: Vec<Value> = flags.iter().map(|(name, value)| json!({ "name": name, "value": value })).collect();
        json!({
            "name": "prod",
            "kubernetes": { "endpoint": "k8s.prod:6443", "podSubnet": pods, "serviceSubnet": services },
            "kubeadm": { "cluster": { "controllerManager": { "extraArgs": flags }, "etcd": etcd } },
        })
    })
}

/// The number of specs accepted by Muster that are checked with kubeadm. Each check takes about 50
/// ms.
const ACCEPTED_SPECS: usize = 40;

#[test]
#[ignore = "e2e: needs kubeadm"]
fn specs_accepted_by_muster_pass_kubeadm_validation() {
    let kubeadm = kubeadm();
    let (directory, mut runner, any_spec) = (tempfile::tempdir().unwrap(), TestRunner::deterministic(), any_spec());
    let specs = std::iter::repeat_with(|| any_spec.new_tree(&mut runner).unwrap().current()).take(100 * ACCEPTED_SPECS);
    let specs = specs.map(|spec| {
        let mut spec = ClusterSpec::from_json(&spec.to_string()).unwrap();
        spec.kubernetes.version.clone_from(&kubeadm.version);
        spec
    });
    let is_taken = |spec: &ClusterSpec| {
        cluster_spec::faults(spec).is_empty() && cross_field_validation::refusals(spec, None).is_empty()
    };
    let taken: Vec<ClusterSpec> = specs.filter(is_taken).take(ACCEPTED_SPECS).collect();
    assert_eq!(taken.len(), ACCEPTED_SPECS);
    for ClusterSpec { kubernetes, kubeadm: extra, .. } in taken {
        let mut inputs = init(&kubeadm.version);
        let (pod_subnet, service_subnet) = (Some(kubernetes.pod_subnet), Some(kubernetes.service_subnet));
        (inputs.networking, inputs.extra) = (Networking { pod_subnet, service_subnet, dns_domain: None }, extra);
        let rendered = render_init(&inputs).unwrap();
        assert_eq!(validate(&kubeadm, directory.path(), rendered.file.expose()), Ok(()), "{}", rendered.file.expose());
    }
}
