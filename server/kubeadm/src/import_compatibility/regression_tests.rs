//! Tests with clusters created by other installers, and clusters that have drifted from their
//! ConfigMaps.

use muster_model::ClusterSpec;
use serde_json::json;

use super::*;
use crate::testing;

const WRITTEN: &str = "apiVersion: kubeadm.k8s.io/v1beta4
kubernetesVersion: v1.34.3
controlPlaneEndpoint: k8s.site.example:6443
certificatesDir: /etc/kubernetes/pki
imageRepository: registry.k8s.io
networking: { podSubnet: 10.244.0.0/16, serviceSubnet: 10.96.0.0/12 }
";

fn kubeconfig(server: &str) -> String {
    json!({ "clusters": [{ "cluster": { "server": format!("https://{server}") } }] }).to_string()
}

/// Returns a survey of a plain kubeadm cluster, with `from` replaced by `to` in its configuration.
fn written(from: &str, to: &str) -> Survey {
    let node = json!({
        "metadata": { "name": "cp1" },
        "spec": { "podCIDR": "10.244.0.0/24" },
        "status": { "addresses": [{ "address": "192.0.2.11" }] },
    });
    let command = ["kube-apiserver", "--advertise-address=192.0.2.11", "--secure-port=6443"];
    let container = json!({ "image": "registry.k8s.io/kube-apiserver:v1.34.3", "command": command });
    Survey {
        version: "v1.34.3".into(),
        configuration: Lookup::Found(ClusterConfiguration::parse(&WRITTEN.replacen(from, to, 1)).unwrap()),
        kubelet: Lookup::Found("address: 0.0.0.0".into()),
        proxy_kubeconfig: kubeconfig("k8s.site.example:6443"),
        cluster_info: kubeconfig("k8s.site.example:6443"),
        nodes: vec![node.clone()],
        control_planes: Some(vec![node]),
        api_servers: vec![json!({ "spec": { "containers": [container] } })],
        api_service: "10.96.0.1".parse().ok(),
        ..Survey::default()
    }
}

fn plain() -> Survey {
    written("", "")
}

fn with(line: &str) -> Survey {
    written("", &format!("{line}\n"))
}

fn with_flag(flag: &str) -> Survey {
    let mut survey = plain();
    survey.api_servers[0]["spec"]["containers"][0]["args"] = json!([flag]);
    survey
}

fn with_node(node: Value) -> Survey {
    Survey { nodes: vec![node], ..plain() }
}

#[test]
fn cluster_matching_its_configuration_has_no_findings() {
    assert_eq!((plain().refusal(), plain().verdict(true)), (None, CompatibilityReport::default()));
    let vendors =
        Survey { version: "v1.34.3-eks-a737599".into(), api_servers: vec![], ..written("34.3", "34.3-eks-1-34-7") };
    assert_eq!((vendors.refusal(), vendors.verdict(true)), (None, CompatibilityReport::default()));
    assert_eq!(vendors.cluster_version(), Some("v1.34.3-eks-1-34-7"));
}

#[test]
fn non_kubeadm_distribution_is_rejected_and_named_in_the_error() {
    let label = |key: &str| json!({ "metadata": { "labels": { key: "" } } });
    for (version, node, name) in [
        ("v1.34.3+k3s1", Value::Null, "k3s"),
        ("v1.34.3+rke2r1", Value::Null, "RKE2"),
        ("v1.34.3+k0s", Value::Null, "k0s"),
        ("v1.34.3-eks-a737599", Value::Null, "EKS"),
        ("v1.34.3-gke.1200", Value::Null, "GKE"),
        ("v1.34.3", label("kubernetes.azure.com/cluster"), "AKS"),
        ("v1.34.3", label("kops.k8s.io/instancegroup"), "kOps"),
        ("v1.34.3", label("microk8s.io/cluster"), "MicroK8s"),
        ("v1.34.3", json!({ "status": { "nodeInfo": { "osImage": "Talos (v1.11.0)" } } }), "Talos"),
    ] {
        for configuration in [Lookup::Absent, Lookup::Hidden] {
            let survey = Survey { version: version.into(), configuration, ..with_node(node.clone()) };
            assert!(survey.refusal().unwrap().contains(name), "{name}");
        }
    }
    assert_eq!(Survey { configuration: Lookup::Hidden, ..plain() }.refusal(), None);
}

#[test]
fn imported_cluster_accepts_only_workers_if_muster_cannot_reproduce_its_control_plane_setup() {
    let cluster_api = json!({ "metadata": { "annotations": { "cluster.x-k8s.io/machine": "m1" } } });
    for (survey, why) in [
        (written("v1.34.3", "v1.34.1"), "runs v1.34.3, but kubeadm-config says v1.34.1"),
        (written("/etc/kubernetes/pki", "/var/lib/minikube/certs"), "certificatesDir"),
        (written("10.96.0.0", "10.32.0.0"), "not in the service subnet"),
        (written("10.244.0.0", "10.245.0.0"), "not in the Pod subnet"),
        (with("apiServer: { extraArgs: { advertise-address: 192.0.2.11 } }"), "advertise-address"),
        (with("etcd: { local: { extraArgs: [{ name: name, value: cp1 }] } }"), "etcd.local.extraArgs.name"),
        (
            with_flag("--encryption-provider-config=/etc/kubernetes/pki/e"),
            "read the Secrets: copy its file to each new",
        ),
        (Survey { control_planes: Some(Vec::new()), ..plain() }, "runs elsewhere"),
        (with_node(cluster_api), "Cluster API"),
    ] {
        let CompatibilityReport { workers_only, .. } = survey.verdict(true);
        assert!(workers_only.len() == 1 && workers_only[0].contains(why), "{why}: {workers_only:#?}");
    }
}

#[test]
fn missing_control_plane_endpoint_is_detected() {
    assert!(written("controlPlaneEndpoint", "other").lacks_endpoint());
    assert!(!plain().lacks_endpoint());
}

#[test]
fn missing_node_prerequisites_are_reported() {
    for (survey, expected) in [
        (Survey { kubelet: Lookup::Absent, ..plain() }, "upload-config kubelet"),
        (
            Survey { kubelet: Lookup::Found("address: 192.0.2.11".into()), ..plain() },
            "kubelet.address in kubelet-config",
        ),
        (Survey { proxy_kubeconfig: kubeconfig("127.0.0.1:6443"), ..plain() }, "kube-proxy looks for the API"),
        (Survey { cluster_info: kubeconfig("192.0.2.11:6443"), ..plain() }, "cluster-info names 192.0.2.11:6443"),
        (
            Survey { cluster_info: String::new(), ..written("k8s.site.example", "192.0.2.11") },
            "is a single control plane",
        ),
        (written("v1beta4", "v1beta2"), "kubeadm config migrate"),
        (written("registry.k8s.io", "k8s.gcr.io"), "would get k8s.gcr.io/kube-apiserver:v1.34.3"),
        (with("scheduler: { extraArgs: { config: /etc/kubernetes/s.yaml } }"), "must have /etc/kubernetes/s.yaml"),
        (with("etcd: { external: { endpoints: ['https://127.0.0.1:2379'] } }"), "starts no etcd"),
        (with("etcd: { external: { certFile: /etc/etcd/node-cp1.pem } }"), "one node's name"),
        (with_flag("--oidc-client-id=canary"), "without them: oidc-client-id"),
        (with_node(json!({ "spec": { "providerID": "kind://docker/kind/kind-control-plane" } })), "created by kind"),
    ] {
        let CompatibilityReport { workers_only, notes } = survey.verdict(true);
        assert!(workers_only.is_empty() && notes.len() == 1 && notes[0].contains(expected), "{expected}: {notes:#?}");
        assert!(!notes[0].contains("canary"));
    }
}

/// Returns the spec that an import of the surveyed cluster stores, and the warnings about it.
fn imported(survey: &Survey) -> (ClusterSpec, Vec<String>) {
    let mut spec = ClusterSpec::default();
    spec.kubernetes.version = "v1.34.3".into();
    let notes = survey.copy_settings(&mut spec);
    (spec, notes)
}

/// Returns a survey of the ConfigMaps and static Pods that real kubeadm writes by default.
fn kubeadm_defaults() -> Survey {
    let text = testing::text("kubeadm-files/defaults-1.34.3.yaml");
    let documents: Vec<&str> = text.split("---\n").collect();
    Survey {
        kubelet: Lookup::Found(documents[1].into()),
        proxy: documents[2].into(),
        static_pods: documents[3..].iter().map(|pod| serde_saphyr::from_str(pod).unwrap()).collect(),
        ..ClusterConfiguration::parse(documents[0]).unwrap().into()
    }
}

#[test]
fn cluster_with_kubeadm_defaults_is_imported_without_kubeadm_fields_or_local_changes() {
    let survey = kubeadm_defaults();
    let (mut spec, mut notes) = imported(&survey);
    notes.extend(survey.add_local_changes(&mut spec));
    assert_eq!((spec.kubeadm, notes), (KubeadmFields::default(), Vec::new()));
}

#[test]
fn import_copies_non_default_settings_and_warns_about_those_that_it_leaves_out() {
    let survey = Survey {
        kubelet: Lookup::Found("{ maxPods: 200, failSwapOn: false, healthzPort: 10248, address: 192.0.2.11 }".into()),
        proxy: "{ mode: ipvs, conntrack: { maxPerCore: 0, min: null } }".into(),
        ..with("encryptionAlgorithm: ECDSA-P256\napiServer: { extraArgs: { v: '2', oidc-client-secret: canary } }")
    };
    let (spec, notes) = imported(&survey);
    let expected = json!({
        "cluster": { "apiServer": { "extraArgs": { "v": "2" } } },
        "kubelet": { "maxPods": 200, "failSwapOn": false },
        "proxy": { "mode": "ipvs", "conntrack": { "maxPerCore": 0 } },
    });
    assert_eq!(serde_json::to_value(&spec.kubeadm).unwrap(), expected);
    assert_eq!(spec.key_algorithm, Some(muster_model::KeyAlgorithm::EcdsaP256));
    let notes = notes.join("\n");
    assert!(notes.contains("kubelet.address") && notes.contains("oidc-client-secret"), "{notes}");
    assert!(!notes.contains("canary"), "{notes}");
}

#[test]
fn import_records_manually_added_static_pod_flags_and_volumes_but_omits_secrets() {
    let mut survey = kubeadm_defaults();
    let pod = &mut survey.static_pods[0]["spec"];
    pod["containers"][0]["args"] = json!(["--audit-log-maxage", "7", "--oidc-client-secret=canary"]);
    let mounts = pod["containers"][0]["volumeMounts"].as_array_mut().unwrap();
    mounts.push(json!({ "name": "audit", "mountPath": "/audit" }));
    pod["volumes"].as_array_mut().unwrap().push(json!({ "name": "audit", "hostPath": { "path": "/var/audit" } }));
    let (mut spec, _) = imported(&survey);
    assert_eq!(spec.kubeadm, KubeadmFields::default());
    assert!(!survey.add_local_changes(&mut spec).concat().contains("canary"));
    let api_server = json!({
        "extraArgs": [{ "name": "audit-log-maxage", "value": "7" }],
        "extraVolumes": [{ "name": "audit", "hostPath": "/var/audit", "mountPath": "/audit" }],
    });
    assert_eq!(spec.kubeadm.cluster, json!({ "apiServer": api_server }));
}

#[test]
fn cluster_file_with_its_own_kubeadm_section_inherits_only_immutable_fields_from_the_import() {
    let mut survey = with_flag("--secure-port=8443");
    let more = "controllerManager: { extraArgs: { allocate-node-cidrs: 'false', profiling: 'false' } }
etcd: { external: { endpoints: ['http://192.0.2.31:2379'], caFile: '', certFile: '', keyFile: '' } }
certificatesDir: /etc/kubernetes/ssl";
    survey.configuration = written("certificatesDir: /etc/kubernetes/pki", more).configuration;
    let stored = imported(&survey).0.kubeadm;
    let join = |flags: Value| json!({ "nodeRegistration": { "kubeletExtraArgs": flags } });
    let mut own = KubeadmFields { join: join(json!({ "v": "2" })), ..KubeadmFields::default() };
    merge_imported_fields(&mut own, &stored, "v1.34.3");
    let expected = json!({
        "init": { "localAPIEndpoint": { "bindPort": 8443 } },
        "cluster": { "etcd": { "external": { "endpoints": ["http://192.0.2.31:2379"] } } },
        "join": join(json!({ "v": "2", "client-ca-file": "/etc/kubernetes/pki/ca.crt" })),
    });
    assert_eq!(serde_json::to_value(&own).unwrap(), expected);
    let malformed = KubeadmFields { init: json!([]), cluster: json!(1), join: join(json!("x")), ..own };
    let mut after = malformed.clone();
    merge_imported_fields(&mut after, &stored, "v1.34.3");
    assert_eq!(after, malformed);
}

#[test]
fn import_copies_non_default_resolv_conf() {
    let of_systemd = "/run/systemd/resolve/resolv.conf";
    for (path, expected) in [(of_systemd, json!(of_systemd)), ("/etc/resolv.conf", Value::Null)] {
        let survey = Survey { kubelet: Lookup::Found(format!("resolvConf: {path}")), ..plain() };
        assert_eq!(imported(&survey).0.kubeadm.kubelet["resolvConf"], expected);
    }
}

#[test]
fn import_detects_keys_and_certificates_that_the_running_api_servers_do_not_use() {
    let file = |name: &str| (name.to_owned(), testing::bytes(&format!("external-etcd/pki/{name}")));
    let files = BTreeMap::from(["sa.pub", "front-proxy-ca.crt"].map(file));
    let trusts = |name: &str| Survey { front_proxy_ca: testing::text(&format!("external-etcd/pki/{name}")), ..plain() };
    assert_eq!([plain().pki_mismatch(&files), trusts("front-proxy-ca.crt").pki_mismatch(&files)], [None, None]);
    assert!(trusts("ca.crt").pki_mismatch(&files).unwrap().contains("front-proxy-ca.crt"));
    assert!(Survey { signing_keys: vec!["other".into()], ..plain() }.pki_mismatch(&files).unwrap().contains("sa.key"));
}

#[test]
fn problems_that_block_a_join_are_reported_with_a_suggested_fix() {
    let down = json!({ "conditions": [{ "type": "Ready", "status": "Unknown" }] });
    let healthy = || {
        let pod = |name: &str| json!({ "metadata": { "name": name, "labels": { "component": name } } });
        let (mut manager, mut etcd) = (pod("kube-controller-manager"), pod("etcd"));
        let flags = ["--controllers=*,bootstrapsigner,tokencleaner", "--cluster-signing-key-file=/ca.key"];
        manager["spec"] = json!({ "containers": [{ "command": flags }] });
        etcd["metadata"]["annotations"] = json!({ "kubeadm.kubernetes.io/etcd.advertise-client-urls": "https://a" });
        let issuer = with_flag("--service-account-issuer=https://kubernetes.default.svc.site");
        Survey { static_pods: vec![manager, etcd], ..issuer }
    };
    let pod_with = |at: usize, field: &str, value: Value| {
        let mut survey = healthy();
        survey.static_pods[at][field] = value;
        survey
    };
    let manager = |flag: &str| {
        let mut survey = healthy();
        survey.static_pods[0]["spec"]["containers"][0]["args"] = json!([flag]);
        survey
    };
    assert_eq!(healthy().verdict(true), CompatibilityReport::default());
    assert_eq!(manager("--controllers=*,bootstrap-signer-controller").verdict(true), CompatibilityReport::default());
    let dead = json!({ "metadata": { "name": "cp2" }, "status": down });
    for (survey, thing, fix) in [
        (Survey { absent: vec![REQUIRED_OBJECTS[0].0], ..plain() }, "kubeadm:get-nodes", "phase bootstrap-token"),
        (Survey { absent: vec![REQUIRED_OBJECTS[3].0], ..plain() }, "cluster-info", "phase bootstrap-token"),
        (Survey { control_planes: Some(vec![dead]), ..plain() }, "cp2 is not ready", "member remove"),
        (Survey { kubelet: Lookup::Found("a: [".into()), ..plain() }, "kubelet-config", "edit configmap"),
        (pod_with(0, "status", down.clone()), "kube-controller-manager", "check-expiration"),
        (pod_with(1, "status", down.clone()), "etcd is not ready", "member remove"),
        (pod_with(1, "metadata", Value::Null), "advertise-client-urls", "etcd.external"),
        (manager("--cluster-signing-key-file="), "external CA", "get csr"),
        (manager("--controllers=*"), "bootstrapsigner", "discovery: file"),
        (with_flag("--anonymous-auth=false"), "anonymous-auth=false", "discovery: file"),
        (with_flag("--enable-bootstrap-token-auth=false"), "bootstrap tokens", "set it to true"),
        (with_flag("--service-account-issuer=https://canary"), "--service-account-issuer", "upload-config"),
        (with_flag("--enable-admission-plugins=NodeRestriction,canary"), "admission-plugins", "upload-config"),
    ] {
        let CompatibilityReport { workers_only, notes } = survey.verdict(true);
        assert!(notes.iter().any(|note| note.contains(thing) && note.contains(fix)), "{thing}: {notes:#?}");
        assert!(workers_only.is_empty() && !notes.concat().contains("canary"));
    }
}

#[test]
fn endpoint_port_is_taken_from_the_cluster_info_config_map_if_the_kubeadm_config_has_none() {
    let bare = Survey { cluster_info: kubeconfig("k8s.site.example:8443"), ..written(":6443", "") };
    assert_eq!(
        (bare.endpoint().unwrap().as_str(), bare.verdict(true)),
        ("k8s.site.example:8443", CompatibilityReport::default())
    );
    let pem = |name: &str| testing::text(&format!("external-etcd/pki/{name}"));
    let endpoint = "k8s.site.example:6443".parse().unwrap();
    let cluster_info = discovery::Discovery { ca_pem: &pem("ca.crt"), endpoint: &endpoint }.cluster_info();
    let survey = Survey { cluster_info, ..plain() };
    assert_eq!(survey.published_ca_mismatch(&pem("ca.crt")), None);
    assert!(survey.published_ca_mismatch(&pem("front-proxy-ca.crt")).unwrap().contains("rotation"));
}

#[test]
fn files_that_the_api_server_reads_are_required_on_new_control_plane_nodes() {
    let survey = with(
        "apiServer:
  extraArgs: { encryption-provider-config: /in/keys.yaml, audit-policy-file: /by/a/patch.yaml }
  extraVolumes: [{ name: keys, hostPath: /etc/keys, mountPath: /in }]",
    );
    let (own, mut applied) = (imported(&survey).0.kubeadm, KubeadmFields::default());
    assert_eq!(crate::host_files(&own), ["/by/a/patch.yaml", "/etc/keys/keys.yaml"]);
    merge_imported_fields(&mut applied, &own, "v1.34.3");
    assert_eq!(applied, own);
}
