use super::*;
use crate::testing;
use proptest::prelude::*;
use serde_json::json;

fn problems(version: &str, extra: Value) -> Vec<String> {
    let extra: KubeadmFields = serde_json::from_value(extra).unwrap();
    let version = KubernetesVersion::parse(version).unwrap();
    match validate_extra(&version, &extra) {
        Ok(()) => vec![],
        Err(problems) => problems.to_string().split("; ").map(str::to_owned).collect(),
    }
}

#[test]
fn valid_fields_are_accepted_for_old_and_new_kubeadm_api_versions() {
    let newest = json!({
        "init": { "skipPhases": ["addon/kube-proxy"], "timeouts": { "etcdAPICall": "5m0s" } },
        "cluster": {
            "apiServer": { "extraArgs": [{ "name": "audit-log-maxage", "value": "2" }], "certSANs": ["k8s.example.org"] },
            "etcd": { "local": { "extraArgs": { "quota-backend-bytes": 8_000_000_000_u64 } } },
            "featureGates": { "NodeLocalCRISocket": true },
            "proxy": { "disabled": true },
        },
        "join": { "nodeRegistration": { "taints": [], "kubeletExtraArgs": [{ "name": "v", "value": "4" }] }, "patches": null },
        "kubelet": { "serverTLSBootstrap": true, "maxPods": 250 },
    });
    assert_eq!(problems("v1.36.2", newest), [""; 0]);
    let older = json!({
        "cluster": { "apiServer": { "extraArgs": { "v": "4" }, "timeoutForControlPlane": "8m0s" } },
        "join": { "discovery": { "timeout": "10m" }, "nodeRegistration": { "imagePullPolicy": "Never" } },
    });
    assert_eq!(problems("v1.30.1", older), [""; 0]);
    assert_eq!(
        problems(
            "v1.20.0",
            json!({ "init": { "skipPhases": ["addon"] }, "cluster": { "dns": { "type": "CoreDNS" } } })
        ),
        [""; 0]
    );
    assert_eq!(problems("v1.36.2", json!({})), [""; 0]);
}

#[test]
fn setting_a_field_that_muster_manages_is_rejected_with_an_explanation() {
    let extra = json!({
        "init": { "bootstrapTokens": [], "certificateKey": "00", "localAPIEndpoint": { "advertiseAddress": "192.0.2.1" }, "dryRun": true, "kind": "X" },
        "cluster": {
            "kubernetesVersion": "v1.0.0", "controlPlaneEndpoint": "a:1", "clusterName": "x", "certificatesDir": "/x",
            "encryptionAlgorithm": "RSA-2048", "apiVersion": "x",
        },
        "join": {
            "discovery": { "bootstrapToken": {}, "file": {}, "tlsBootstrapToken": "x" },
            "controlPlane": {}, "caCertPath": "/x",
            "nodeRegistration": { "name": "x", "kubeletExtraArgs": { "hostname-override": "x", "provider-id": "y", "node-ip": "192.0.2.1" } },
        },
        "kubelet": { "providerID": "x", "apiVersion": "x" },
    });
    let found = problems("v1.36.2", extra);
    assert_eq!(found.len(), 22, "{found:#?}");
    for problem in &found {
        assert!(problem.contains(": cannot be set here: "), "{problem}");
    }
    assert!(found.contains(
        &"kubeadm.join.nodeRegistration.name: cannot be set here: it is the node's name in Muster".to_owned()
    ));
    assert!(found.iter().any(|p| p.starts_with("kubeadm.join.nodeRegistration.kubeletExtraArgs.provider-id: ")));
}

#[test]
fn unknown_fields_are_rejected_at_every_depth() {
    for (extra, problem) in [
        (json!({ "init": { "x": 1 } }), "kubeadm.init.x: unknown field"),
        (json!({ "cluster": { "etcd": { "local": { "x": 1 } } } }), "kubeadm.cluster.etcd.local.x: unknown field"),
        (
            json!({ "cluster": { "apiServer": { "extraVolumes": [{ "name": "a" }, { "hostpath": "/" }] } } }),
            "kubeadm.cluster.apiServer.extraVolumes[1].hostpath: unknown field, did you mean hostPath?",
        ),
        (json!({ "kubelet": { "maxpods": 1 } }), "kubeadm.kubelet.maxpods: unknown field, did you mean maxPods?"),
    ] {
        assert_eq!(problems("v1.36.2", extra), [problem]);
    }
    assert!(serde_json::from_value::<KubeadmFields>(json!({ "dns": {} })).is_err());
}

#[test]
fn error_for_an_unavailable_field_mentions_the_version_that_supports_it() {
    for (version, extra, problem) in [
        (
            "v1.30.1",
            json!({ "join": { "timeouts": {} } }),
            "kubeadm.join.timeouts: kubeadm.k8s.io/v1beta3 (Kubernetes v1.30.1) has no such field, it was added in \
             Kubernetes 1.31",
        ),
        (
            "v1.36.2",
            json!({ "join": { "discovery": { "timeout": "5m" } } }),
            "kubeadm.join.discovery.timeout: kubeadm.k8s.io/v1beta4 (Kubernetes v1.36.2) has no such field, it was \
             removed after kubeadm.k8s.io/v1beta3",
        ),
        (
            "v1.34.0",
            json!({ "cluster": { "etcd": { "external": { "httpEndpoints": [] } } } }),
            "kubeadm.cluster.etcd.external.httpEndpoints: kubeadm.k8s.io/v1beta4 (Kubernetes v1.34.0) has no such \
             field, it was added in Kubernetes 1.35",
        ),
    ] {
        assert_eq!(problems(version, extra).join("; "), problem);
    }
}

#[test]
fn type_errors_mention_the_expected_type() {
    for (extra, problem) in [
        (json!({ "init": [] }), "kubeadm.init: must be an object"),
        (json!({ "init": { "skipPhases": "addon" } }), "kubeadm.init.skipPhases: must be a list of strings"),
        (
            json!({ "init": { "timeouts": { "discovery": 300 } } }),
            "kubeadm.init.timeouts.discovery: must be a duration such as 1h30m0s",
        ),
        (
            json!({ "cluster": { "imageRepository": 1 } }),
            "kubeadm.cluster.imageRepository: must be a registry and a path, such as registry.example.com/k8s, without https://",
        ),
        (
            json!({ "cluster": { "apiServer": { "certSANs": ["https://k8s.example.org"] } } }),
            "kubeadm.cluster.apiServer.certSANs: must be a list of DNS names (the first part may be *) and IP addresses",
        ),
        (
            json!({ "cluster": { "featureGates": { "A": "true" } } }),
            "kubeadm.cluster.featureGates: must be a map of names to true or false",
        ),
        (
            json!({ "cluster": { "proxy": { "disabled": "yes" } } }),
            "kubeadm.cluster.proxy.disabled: must be true or false",
        ),
        (
            json!({ "join": { "nodeRegistration": { "taints": {} } } }),
            "kubeadm.join.nodeRegistration.taints: must be a list",
        ),
        (
            json!({ "join": { "nodeRegistration": { "taints": ["a"] } } }),
            "kubeadm.join.nodeRegistration.taints[0]: must be an object",
        ),
    ] {
        assert_eq!(problems("v1.36.2", extra), [problem]);
    }
    for args in [
        json!("x"),
        json!([{ "name": "a" }]),
        json!([{ "name": "a", "value": "b", "c": 1 }]),
        json!({ "a": [] }),
        json!({ "a": 1.5 }),
    ] {
        let found = problems("v1.36.2", json!({ "cluster": { "scheduler": { "extraArgs": args } } })).join("; ");
        assert!(found.starts_with("kubeadm.cluster.scheduler.extraArgs: must be a list of"), "{found}");
    }
    let found = problems("v1.36.2", json!({ "cluster": { "scheduler": { "extraArgs": { "--v": "1" } } } }));
    assert_eq!(found, ["kubeadm.cluster.scheduler.extraArgs: \"--v\" must be a flag name without leading dashes"]);
}

#[test]
fn repeated_flag_is_rejected_before_v1beta4() {
    let issuers =
        json!([{ "name": "service-account-issuer", "value": "a" }, { "name": "service-account-issuer", "value": "b" }]);
    let extra = json!({ "cluster": { "apiServer": { "extraArgs": issuers } } });
    assert_eq!(problems("v1.36.2", extra.clone()), [""; 0]);
    let found = problems("v1.30.8", extra).join("; ");
    assert!(
        found.starts_with("kubeadm.cluster.apiServer.extraArgs.service-account-issuer: \"service-account-issuer\" is given more than once"),
        "{found}"
    );
}

#[test]
fn specific_node_ip_address_is_rejected_in_settings_shared_by_all_nodes() {
    let with = |address: &str| {
        problems("v1.36.2", json!({ "join": { "nodeRegistration": { "kubeletExtraArgs": { "node-ip": address } } } }))
    };
    assert_eq!(with("::"), [""; 0]);
    assert!(with("198.51.100.21").concat().contains("spec.pools[].nodes[].address"));
}

#[test]
fn api_server_bind_port_is_read_and_validated() {
    let fields = |port: Value| json!({ "init": { "localAPIEndpoint": { "bindPort": port } } });
    assert_eq!(problems("v1.36.2", fields(json!(8443))), [""; 0]);
    assert_eq!(api_port(&serde_json::from_value(fields(json!(8443))).unwrap()), 8443);
    assert_eq!(api_port(&KubeadmFields::default()), 6443);
    for bad in [json!(0), json!(70_000), json!("8443")] {
        assert_eq!(
            problems("v1.36.2", fields(bad)),
            ["kubeadm.init.localAPIEndpoint.bindPort: must be a port, 1 to 65535"]
        );
    }
}

/// Returns the document of the given kind from a multi-document test vector.
fn document(name: &str, kind: &str) -> Value {
    let text = testing::text(name);
    let trees = text.split("\n---\n").map(|part| serde_saphyr::from_str::<Value>(part).unwrap());
    trees.into_iter().find(|tree| tree["kind"] == kind).unwrap()
}

/// Every field in kubeadm's printed defaults must be in the schema with the right type. Only
/// Muster-managed fields may be rejected.
#[test]
fn schema_includes_every_field_of_the_default_kubeadm_config() {
    let vector = "config/init-defaults-kubelet.yaml";
    let extra = json!({
        "init": document(vector, "InitConfiguration"),
        "cluster": document(vector, "ClusterConfiguration"),
        "join": document("config/join-defaults.yaml", "JoinConfiguration"),
        "kubelet": document(vector, "KubeletConfiguration"),
    });
    let found = problems("v1.36.2", extra);
    assert!(found.len() > 10);
    for problem in found {
        assert!(problem.contains(": cannot be set here: "), "{problem}");
    }
}

#[test]
fn ca_lifetime_is_parsed_as_go_duration() {
    let fields = |lifetime: &str| KubeadmFields {
        cluster: json!({ "caCertificateValidityPeriod": lifetime }),
        ..KubeadmFields::default()
    };
    assert_eq!(ca_lifetime(&fields("1h30m0.5s")), Some(Duration::from_millis(5_400_500)));
    assert_eq!(ca_lifetime(&KubeadmFields::default()), None);
}

#[test]
fn duration_parsing_follows_go_syntax() {
    for text in ["0", "5m", "1h30m0s", "1.5h", "100ms", "2us", "2µs"] {
        assert!(go_duration(text).is_some(), "{text}");
    }
    for text in ["", "5", "m", ".s", "1.2.3s", "5 m", "-5m", "1d", "5mm"] {
        assert_eq!(go_duration(text), None, "{text}");
    }
}

#[test]
fn conflicting_or_incomplete_etcd_fields_are_rejected() {
    let found = |etcd: Value| problems("v1.36.2", json!({ "cluster": { "etcd": etcd } })).join("; ");
    let [ca, crt, key] = ["/ca.crt", "/c.crt", "/c.key"];
    let whole = json!({ "endpoints": ["https://192.0.2.31:2379"], "caFile": ca, "certFile": crt, "keyFile": key });
    assert_eq!(found(json!({ "external": whole })), "");
    assert_eq!(found(json!({ "external": { "endpoints": ["http://192.0.2.31:2379"] } })), "");
    for (etcd, expected) in [
        (json!({ "local": {}, "external": whole }), "mutually exclusive"),
        (json!({ "external": { "caFile": ca, "keyFile": key } }), "certFile and keyFile must be set together"),
        (json!({ "external": { "certFile": crt, "keyFile": key } }), "need caFile"),
        (json!({ "external": { "caFile": ca, "endpoints": ["http://192.0.2.31:2379"] } }), "https://"),
        (json!({ "external": { "caFile": "ca.crt" } }), "must be an absolute path"),
    ] {
        let found = found(etcd);
        assert!(found.contains(expected), "{expected}: {found}");
    }
}

#[test]
fn external_etcd_is_detected() {
    let extra = |cluster: Value| KubeadmFields { cluster, ..KubeadmFields::default() };
    assert_eq!(etcd_topology(&extra(Value::Null)), EtcdTopology::Stacked);
    assert_eq!(etcd_topology(&extra(json!({ "etcd": { "local": {} } }))), EtcdTopology::Stacked);
    assert_eq!(etcd_topology(&extra(json!({ "etcd": { "external": {} } }))), EtcdTopology::External);
}

fn any_tree() -> impl Strategy<Value = Value> {
    let names = prop::sample::select(vec![
        "nodeRegistration",
        "kubeletExtraArgs",
        "taints",
        "apiServer",
        "extraArgs",
        "etcd",
        "local",
        "external",
        "skipPhases",
        "discovery",
        "timeouts",
        "networking",
        "name",
        "value",
        "x",
    ]);
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        "[a-z0-9 :.-]{0,6}".prop_map(Value::from),
    ];
    leaf.prop_recursive(4, 40, 5, move |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::btree_map(names.clone(), inner, 0..4).prop_map(|map| map
                .into_iter()
                .map(|(name, value)| (name.to_owned(), value))
                .collect::<Map<_, _>>()
                .into()),
        ]
    })
}

proptest! {
    /// Validation and merging never panic, and merging never changes a Muster-managed field.
    #[test]
    fn arbitrary_input_never_panics_or_overrides_managed_fields(tree in any_tree(), minor in 20u32..38) {
        let version = KubernetesVersion::parse(&format!("v1.{minor}.0")).unwrap();
        let extra = KubeadmFields { init: tree.clone(), cluster: tree.clone(), join: tree.clone(), kubelet: tree.clone(), proxy: tree.clone() };
        let _ = validate_extra(&version, &extra);
        let ours = json!({ "nodeRegistration": { "name": "ours" }, "discovery": { "file": { "kubeConfigPath": "/ours" } } });
        let mut merged = ours.as_object().unwrap().clone();
        super::super::merge::merge(&mut merged, &tree, schema::JOIN);
        prop_assert_eq!(&merged["nodeRegistration"]["name"], "ours");
        prop_assert_eq!(&merged["discovery"]["file"], &json!({ "kubeConfigPath": "/ours" }));
    }
}

#[test]
fn feature_gate_is_rejected_if_the_kubernetes_version_does_not_have_it() {
    let gates = |version, name: &str| {
        let configured = json!({
            "cluster": {
                "featureGates": { name: true },
                "apiServer": { "extraArgs": [{ "name": "feature-gates", "value": format!("A=true,{name}=false") }] },
            },
            "kubelet": { "featureGates": { name: true } },
            "proxy": { "featureGates": { name: true } },
        });
        problems(version, configured)
    };
    let found = gates("v1.36.2", "CPUManager");
    assert_eq!(found.len(), 4, "{found:#?}");
    assert!(found.iter().filter(|problem| problem.contains("removed in Kubernetes 1.33")).count() == 3, "{found:#?}");
    assert_eq!(gates("v1.32.0", "CPUManager").len(), 1, "kubeadm never had it");
    assert_eq!(gates("v1.32.0", "EtcdLearnerMode"), [""; 0]);
    assert!(gates("v1.33.0", "EtcdLearnerMode")[0].contains("NodeLocalCRISocket"));
    assert_eq!(gates("v1.30.0", "Anything"), [""; 0], "there is no feature gate data for 1.30");
}

#[test]
fn kubelet_fields_with_wrong_type_are_rejected() {
    let configured = json!({ "kubelet": {
        "maxPods": "200", "clusterDNS": "10.96.0.10", "systemReserved": { "cpu": 1 }, "failSwapOn": false,
        "kubeReserved": { "memory": "1Gi" }, "streamingConnectionIdleTimeout": "4h0m0s",
    } });
    let found = problems("v1.36.2", configured);
    assert_eq!(found.len(), 3, "{found:#?}");
}

#[test]
fn unknown_fields_are_accepted_only_for_a_version_newer_than_the_schemas() {
    let extra = json!({ "cluster": { "dns": { "future": 1 } }, "kubelet": { "future": {} }, "proxy": { "future": 1 } });
    let next = "v1.37.0";
    assert_eq!(problems("v1.36.2", extra.clone()).len(), 3);
    assert_eq!(problems(next, extra.clone()), [""; 0]);
    let unknown = unknown_fields(&KubernetesVersion::parse(next).unwrap(), &serde_json::from_value(extra).unwrap());
    let paths: Vec<&str> = unknown.iter().map(|field| field.path.as_str()).collect();
    assert_eq!(paths, ["cluster.dns.future", "kubelet.future", "proxy.future"]);
    assert_eq!(problems(next, json!({ "init": { "dryrun": true } })).len(), 1, "a known field in the wrong case");
}

#[test]
fn kubeadm_1_37_rejects_only_the_feature_gates_that_are_known_to_be_removed() {
    let errors = |name: &str| problems("v1.37.0", json!({ "cluster": { "featureGates": { name: true } } })).len();
    assert_eq!(["PublicKeysECDSA", "NodeLocalCRISocket", "RootlessControlPlane", "Future"].map(errors), [1, 1, 0, 0]);
}

#[test]
fn feature_gates_are_rejected_from_the_version_that_removed_them() {
    for (name, errors) in [("SidecarContainers", [0, 1, 1, 1]), ("DynamicResourceAllocation", [0, 0, 1, 1])] {
        let count = |version| problems(version, json!({ "kubelet": { "featureGates": { name: true } } })).len();
        assert_eq!(["v1.36.2", "v1.37.0", "v1.38.0", "v1.99.0"].map(count), errors, "{name}");
    }
}
