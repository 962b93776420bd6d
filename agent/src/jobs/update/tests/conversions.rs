//! Tests for the conversion of a control plane that Kubespray has installed.

use muster_model::configuration::config_map::{ConfigMapChange, Flag};
use muster_model::configuration::{CHANGE_PATH, ConfigurationChange, NodeConfiguration, Part};
use muster_model::conversion::{EtcdPod, LayoutChange};
use serde_json::json;
use zeroize::Zeroizing;

use super::configuration_changes::report;
use super::kubespray::{ETCD_CA, OWN_CONFIG, UNIT, mk_kubespray};
use super::scripted::{Deaf, mk_certificate};
use super::*;
use crate::host::static_pods::API;
use crate::instruction::JobKind::{ConvertEtcd, ConvertKubelet};
use crate::instruction::PayloadFile;
use crate::jobs::kubeadm::certificates::PKI;
use crate::jobs::kubeadm::units::KUBEADM_DROP_IN;

const PASSES: [JobKind; 4] = [PrepareUpdate, ConvertEtcd, UpdateControlPlane, ConvertKubelet];

fn mk_change() -> ConfigurationChange {
    let part = Part { generation: 1, digest: "1".to_owned(), ..Part::default() };
    let kubelet = Part { flags: vec![Flag { name: "v".to_owned(), value: "2".to_owned() }], ..part.clone() };
    let change = |desired| ConfigMapChange { previous: vec![json!({})], desired, overwrite: false };
    let [version, tag, data_directory] = ["3.5.21", "3.5.21-0", "/var/lib/etcd"].map(str::to_owned);
    ConfigurationChange {
        node: NodeConfiguration { control_plane: part, kubelet, ..NodeConfiguration::default() },
        cluster: change(
            json!({ "etcd": { "local": { "extraArgs": [{ "name": "election-timeout", "value": "5000" }] } } }),
        ),
        kubelet: change(json!({ "maxPods": 120, "cgroupDriver": "systemd", "failSwapOn": true })),
        layout: Some(LayoutChange { etcd: Some(EtcdPod { version, tag, data_directory }) }),
        ..ConfigurationChange::default()
    }
}

async fn run(host: &Arc<Scripted>, kind: JobKind, change: &ConfigurationChange, ca: &str) -> Result<(), Failure> {
    let files = [
        (CHANGE_PATH.to_owned(), json!(change).to_string()),
        (format!("{PKI}/etcd/ca.crt"), ca.to_owned()),
        (format!("{PKI}/etcd/ca.key"), "key".to_owned()),
    ];
    let file = |(path, content): (String, String)| PayloadFile {
        path,
        mode: 0o600,
        content: Zeroizing::new(content.into_bytes()),
        transient: false,
    };
    let payload = Payload { files: files.map(file).into(), ..Payload::default() };
    let target = Target { generation: 1, control_plane: true, ..Target::default() };
    Box::pin(execute_with(host, kind, &target, payload)).await
}

/// Runs one job of the conversion that the node's report leads to.
pub(super) async fn convert(host: &Arc<Scripted>, kind: JobKind) -> Result<(), Failure> {
    let ca = host.world().file(ETCD_CA);
    Box::pin(run(host, kind, &mk_change(), &ca)).await
}

fn assert_runs_service(host: &Scripted) {
    let mut world = host.world();
    assert!(world.kubespray().runs_service && !world.files.contains_key(&ETCD.manifest()));
    assert_eq!(world.file(UNIT), "Kubespray's unit");
}

#[tokio::test(start_paused = true)]
async fn report_has_the_shared_settings_until_the_kubelet_is_updated_after_its_conversion() {
    let host = mk_kubespray(3);
    let layout = Box::pin(report(&host)).await.layout;
    let (kubelet, etcd) = (layout.kubelet.clone().unwrap(), layout.etcd.clone().unwrap());
    let names = |flags: &[Flag]| Vec::from_iter(flags.iter().map(|flag| flag.name.clone()));
    assert_eq!((layout.pki_directory.as_str(), layout.obstacles.len()), ("/etc/kubernetes/ssl", 0));
    assert!(kubelet.configuration.contains("maxPods") && !kubelet.configuration.contains("address"));
    assert_eq!(names(&kubelet.flags), ["v", "node-ip"]);
    assert_eq!(names(&etcd.flags), ["election-timeout"]);
    assert_eq!((etcd.name.as_str(), etcd.version.as_str(), etcd.ca_pins.len()), ("etcd1", "3.5.21", 1));
    for kind in PASSES {
        convert(&host, kind).await.unwrap();
        assert_eq!(Box::pin(report(&host)).await.layout, layout, "{kind}");
    }
    convert(&host, UpdateKubelet).await.unwrap();
    assert!(Box::pin(report(&host)).await.layout.is_kubeadms());
}

#[tokio::test(start_paused = true)]
async fn conversion_restarts_each_component_once_and_leaves_no_drift() {
    let host = mk_kubespray(3);
    let restarts = || {
        let found = calls(&host, &["TERM", "systemctl stop"]);
        host.world().calls.clear();
        found
    };
    let expected: [&[&str]; 4] = [
        &[],
        &["systemctl stop etcd.service"],
        &["systemctl stop kubelet", "TERM kube-scheduler", "TERM kube-apiserver"],
        &["systemctl stop kubelet"],
    ];
    for (kind, expected) in PASSES.into_iter().zip(expected) {
        convert(&host, kind).await.unwrap();
        assert_eq!(restarts(), expected, "{kind}");
    }
    for kind in PASSES {
        convert(&host, kind).await.unwrap();
        assert_eq!(restarts(), [""; 0], "{kind} runs again");
    }
    let found = Box::pin(report(&host)).await;
    assert_eq!((found.drift.len(), found.drift_error.as_str(), found.kubelet_digest.as_str()), (0, "", "1"));
    for path in [api::KUBELET, "/etc/kubernetes/scheduler.conf"] {
        assert_eq!(api::server_address(host.as_ref(), path).unwrap(), "192.0.2.11:6443");
    }
    let world = host.world();
    assert!(world.file(&ETCD.manifest()).contains("--name=etcd1"));
    assert!(world.file(&API.manifest()).contains("--etcd-servers=https://127.0.0.1:2379"));
    assert_eq!(world.file(KUBELET_FLAGS), "KUBELET_KUBEADM_ARGS=\"--node-ip=192.0.2.11 --address=192.0.2.11 --v=2\"\n");
    assert!(!world.links.contains_key(PKI));
}

#[tokio::test(start_paused = true)]
async fn etcd_service_is_not_stopped_unless_the_pod_would_be_the_same_member_of_a_healthy_cluster() {
    type InjectFault = fn(&mut World, &mut EtcdPod);
    let cases: [(InjectFault, &str); 6] = [
        (|world, _| world.silent_members = vec!["etcd2".to_owned()], "\"etcd2\" is not a healthy voter"),
        (|world, _| world.refusal = Some(("PULL", "not found")), "not found"),
        (|world, _| world.kubespray().variables = "ETCD_MAX_WALS=9", "another --max-wals"),
        (|world, _| world.write(ETCD_CA, &mk_certificate(&[])), "another etcd CA"),
        (|_, pod| pod.tag = "3.6.5-0".to_owned(), "would run r/etcd:3.6.5-0"),
        (|_, pod| pod.data_directory = "/srv/etcd".to_owned(), "would not use etcd's data"),
    ];
    for (inject_fault, words) in cases {
        let (host, mut change) = (mk_kubespray(3), mk_change());
        let ca = host.world().file(ETCD_CA);
        inject_fault(&mut host.world(), change.layout.as_mut().unwrap().etcd.as_mut().unwrap());
        let message = Box::pin(run(&host, ConvertEtcd, &change, &ca)).await.unwrap_err().message;
        assert!(message.contains(words) && calls(&host, &["systemctl stop"]).is_empty(), "{words}: {message}");
        assert_runs_service(&host);
    }
}

#[tokio::test(start_paused = true)]
async fn api_server_does_not_move_to_the_local_member_before_that_is_a_static_pod() {
    let message = convert(&mk_kubespray(3), UpdateControlPlane).await.unwrap_err().message;
    assert!(message.contains("would change the etcd data directory or endpoints"), "{message}");
}

#[tokio::test(start_paused = true)]
async fn etcd_service_runs_again_if_its_pod_fails() {
    type InjectFault = fn(&mut World);
    let cases: [(InjectFault, &str); 3] = [
        (|world| world.crashes_on = Some("--data-dir"), "etcd is crash-looping"),
        (|world| world.deaf = Some(Deaf::Manifests), "the static Pod is the member etcd1 (b)"),
        (|world| world.deaf = Some(Deaf::Systemd), "etcd still runs"),
    ];
    for (inject_fault, words) in cases {
        let host = mk_kubespray(3);
        inject_fault(&mut host.world());
        let message = convert(&host, ConvertEtcd).await.unwrap_err().message;
        assert!(message.contains(words) && message.contains("etcd.service runs again"), "{words}: {message}");
        assert_runs_service(&host);
        host.world().crashes_on = None;
        host.world().deaf = None;
        convert(&host, ConvertEtcd).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn exactly_one_etcd_runs_after_a_power_cut_at_any_point_and_the_job_then_succeeds() {
    for (members, crashes_on) in [(3, None), (1, None), (3, Some("--data-dir"))] {
        for changes in 0.. {
            let host = mk_kubespray(members);
            host.world().crashes_on = crashes_on;
            host.world().changes_until_crash = Some(changes);
            let outcome = convert(&host, ConvertEtcd).await;
            host.world().crashes_on = None;
            host.world().boot();
            take_over(host.as_ref()).await;
            let runs_service = host.world().kubespray().runs_service;
            assert_ne!(runs_service, ETCD.process(host.as_ref()).is_some(), "after {changes} changes");
            assert_eq!(convert(&host, ConvertEtcd).await, Ok(()), "after {changes} changes");
            assert!(ETCD.process(host.as_ref()).is_some());
            if outcome.err().is_none_or(|failure| failure.message.contains("etcd.service runs again")) {
                break;
            }
            assert!(changes < 500, "the job never ends");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn kubelet_keeps_its_settings_after_a_power_cut_at_any_point_and_the_job_then_succeeds() {
    for changes in 0.. {
        let host = mk_kubespray(3);
        host.world().changes_until_crash = Some(changes);
        let has_finished = convert(&host, ConvertKubelet).await.is_ok();
        host.world().boot();
        let settings = host.world().kubespray().settings.clone();
        assert_eq!(json!([settings["maxPods"], settings["address"]]), json!([120, "192.0.2.11"]), "after {changes}");
        take_over(host.as_ref()).await;
        assert_ne!(host.link_target(PKI).as_deref(), Some("pki"), "after {changes} changes");
        assert_eq!(convert(&host, ConvertKubelet).await, Ok(()), "after {changes} changes");
        assert!(host.world().kubespray().command.contains(SETTINGS));
        if has_finished {
            break;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn kubelet_is_not_restarted_if_a_setting_would_change() {
    let cases = [
        (json!({ "cgroupDriver": "cgroupfs" }), "the kubelet's cgroupDriver:"),
        (json!({ "maxPods": null }), "the kubelet's maxPods:"),
        (json!({ "cgroupRoot": "/a" }), "the kubelet's cgroupRoot:"),
    ];
    for (edit, words) in cases {
        let (host, mut change) = (mk_kubespray(3), mk_change());
        json_patch::merge(&mut change.kubelet.desired, &edit);
        for kind in [PrepareUpdate, ConvertKubelet] {
            let message = Box::pin(run(&host, kind, &change, "")).await.unwrap_err().message;
            assert!(message.contains(words) && calls(&host, &["systemctl stop"]).is_empty(), "{words}: {message}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn kubelet_returns_to_its_own_files_if_it_replaces_the_containers() {
    let host = mk_kubespray(3);
    host.world().kubespray().replaces_containers = true;
    let message = convert(&host, ConvertKubelet).await.unwrap_err().message;
    assert!(message.contains("restarted 3 of 3 containers") && message.contains("healthy again"), "{message}");
    assert!(!host.exists(KUBEADM_DROP_IN));
    assert!(host.world().kubespray().command.contains(OWN_CONFIG));
}

#[tokio::test(start_paused = true)]
async fn obstacles_are_reported_without_secrets_and_stop_the_conversion() {
    type InjectFault = fn(&mut World);
    let cases: [(InjectFault, &str); 4] = [
        (|world| world.write(OWN_CONFIG, "staticPodURLHeader: { a: [hunter2] }"), "may hold a secret"),
        (|world| world.kubespray().command += " --node-labels=a=$B", "a kubelet flag has"),
        (|world| world.kubespray().variables = "ETCD_WAL_DIR=/wal", "wal-dir is a path"),
        (|world| world.kubespray().variables = "ETCD_ADVERTISE_CLIENT_URLS=https://a:1", "advertise-client-urls"),
    ];
    for (inject_fault, words) in cases {
        let host = mk_kubespray(3);
        inject_fault(&mut host.world());
        let layout = json!(Box::pin(report(&host)).await.layout).to_string();
        assert!(layout.contains(words) && !layout.contains("hunter2"), "{words}: {layout}");
        let message = convert(&host, PrepareUpdate).await.unwrap_err().message;
        assert!(message.contains(words), "{words}: {message}");
    }
}
