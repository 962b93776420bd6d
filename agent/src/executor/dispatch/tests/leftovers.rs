//! Tests that pre-existing files never override the files written by a join.

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::*;
use crate::preflight::JoinProgress;
use crate::report::Tristate;

const CURRENT: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";
const BACKUP: &str = "/etc/kubernetes/manifests/etcd.yaml.bak";

fn pod(name: &str) -> String {
    format!("apiVersion: v1\nkind: Pod\nmetadata:\n  name: {name}\n  namespace: kube-system\nspec: {{}}\n")
}

/// Returns a certificate and its key in one PEM file, as the kubelet stores them.
fn certificate(name: &str) -> String {
    let rcgen::CertifiedKey { cert, signing_key } = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
    cert.pem() + &signing_key.serialize_pem()
}

fn with(files: &[(&str, &str)]) -> Arc<FakeHost> {
    let host = FakeHost { leaves: Some("/run/kubeadm-was-here"), ..FakeHost::default() };
    for (path, content) in files {
        host.write_atomic(path, 0o600, content.as_bytes()).unwrap();
    }
    Arc::new(host)
}

fn text(host: &FakeHost, path: &str) -> String {
    String::from_utf8(host.read(path).unwrap()).unwrap()
}

#[tokio::test]
async fn preexisting_static_pod_survives_reset() {
    let (vip, api) = ("/etc/kubernetes/manifests/kube-vip.yaml", "/etc/kubernetes/manifests/kube-apiserver.yaml");
    let host = FakeHost { leaves: Some(api), ..FakeHost::default() };
    host.write_atomic(vip, 0o600, b"kind: Pod").unwrap();
    let host = Arc::new(host);
    let job = || mk_job(JobKind::Reset, Mode::Fresh, Payload::default());
    let (outcome, _, _) = execute(&host, job()).await;
    assert_eq!(outcome, JobResult::Succeeded(Observations::default()));
    assert_eq!((host.read(vip).unwrap(), host.has(api)), (b"kind: Pod".to_vec(), false));
    // Simulate an agent crash during the reset.
    host.remove(vip).unwrap();
    let kept = format!("/var/lib/muster-agent-kept/files{vip}");
    host.write_atomic(&kept, 0o600, b"kind: Pod").unwrap();
    execute(&host, job()).await;
    assert!(host.has(vip) && !host.has(&kept));
}

#[tokio::test]
async fn reset_deletes_manifests_that_duplicate_a_kubeadm_static_pod_and_keeps_other_manifests() {
    let (vip, hidden) = ("/etc/kubernetes/manifests/vip.yaml", "/etc/kubernetes/manifests/.etcd.yaml.swp");
    let list = "kind: PodList\nitems:\n- metadata: {name: kube-apiserver, namespace: kube-system}\n";
    let listed = "/etc/kubernetes/manifests/all.json";
    let host = with(&[(BACKUP, &pod("etcd")), (vip, &pod("vip")), (hidden, &pod("etcd")), (listed, list)]);
    let (outcome, ..) = execute(&host, mk_job(JobKind::Reset, Mode::Fresh, Payload::default())).await;
    assert_eq!(outcome, JobResult::Succeeded(Observations::default()));
    assert!(host.has(vip) && host.has(hidden) && !host.has(BACKUP) && !host.has(listed));
}

#[tokio::test]
async fn preflight_fails_if_manifests_or_certificates_remain_from_an_earlier_join() {
    let host = with(&[(BACKUP, &pod("etcd")), (CURRENT, &certificate("system:node:old"))]);
    host.write_atomic("/etc/kubernetes/manifests/own.txt", 0o600, b"no Pod").unwrap();
    let report = Kubeadm::new(host.clone()).preflight(JoinProgress::default()).await;
    assert_eq!(report.leftovers, [CURRENT, BACKUP]);
    assert!(report.findings.iter().any(|finding| finding.check == "Leftovers" && finding.fatal));
    // On a joined node, the copy is only a warning.
    let report = Kubeadm::new(host).preflight(JoinProgress { joined: true, begun: true }).await;
    let found = report.findings.iter().find(|finding| finding.check == "ManifestCopy").unwrap();
    assert!(found.message.contains(BACKUP) && !found.fatal);
}

#[tokio::test]
async fn truncated_kubelet_certificate_is_replaced_with_the_previous_one() {
    let whole = certificate("system:node:n1");
    let [old, older] = ["2026-05-01-00-00-00", "2026-01-01-00-00-00"]
        .map(|date| format!("/var/lib/kubelet/pki/kubelet-client-{date}.pem"));
    for cut in ["", &whole[..whole.len() / 2], &whole[..whole.len() - 40]] {
        let host = with(&[(CURRENT, cut), (&old, ""), (&older, &whole)]);
        Kubeadm::new(host.clone()).take_over().await;
        assert_eq!(text(&host, CURRENT), whole);
    }
    let host = with(&[(CURRENT, ""), ("/etc/kubernetes/bootstrap-kubelet.conf", "")]);
    Kubeadm::new(host.clone()).take_over().await;
    assert!(!host.has(CURRENT), "the kubelet requests a new certificate with its token");
}

#[tokio::test]
async fn kubelet_serving_certificate_and_key_are_both_deleted_if_either_file_is_empty() {
    let [certificate, key] = kubelet_certificate::SERVING;
    for (contents, is_kept) in [(["", ""], false), (["pem", ""], false), (["", "pem"], false), (["pem", "pem"], true)] {
        let host = with(&[(certificate, contents[0]), (key, contents[1])]);
        Kubeadm::new(host.clone()).take_over().await;
        assert_eq!([host.has(certificate), host.has(key)], [is_kept; 2], "{contents:?}");
    }
}

#[tokio::test]
async fn empty_cni_result_is_deleted_when_the_agent_starts() {
    let [empty, intact] = ["pods-1a-eth0", "pods-2b-eth0"].map(|name| format!("{}/{name}", cni_state::RESULTS));
    let host = Arc::new(FakeHost { now_ms: 60_000, ..FakeHost::default() });
    host.write_atomic(&empty, 0o600, b"").unwrap();
    host.write_atomic(&intact, 0o600, b"{}").unwrap();
    Kubeadm::new(host.clone()).take_over().await;
    assert_eq!([host.has(&empty), host.has(&intact)], [false, true]);
}

#[tokio::test]
async fn unusable_kubelet_certificate_is_reported_on_joined_node() {
    let host = with(&[(CURRENT, ""), ("/etc/kubernetes/kubelet.conf", "")]);
    let kubeadm = Kubeadm::new(host.clone());
    kubeadm.take_over().await;
    let report = kubeadm.preflight(JoinProgress { joined: true, begun: true }).await;
    assert!(report.findings.iter().any(|finding| finding.check == "KubeletCertificate"), "{report:?}");
    assert!(!kubeadm.evidence("n1").await.kubelet_conf);
}

#[tokio::test]
async fn kubelet_certificate_is_issued_before_kubeadm_init_runs() {
    let whole = certificate("system:node:n1");
    let key = whole.find("-----BEGIN PRIVATE").unwrap();
    let [certificate, key] = [&whole[..key], &whole[key..]].map(|pem| STANDARD.encode(pem));
    let user = format!("client-certificate-data: {certificate}\n    client-key-data: {key}\n");
    let kubeconfig = format!("kind: Config\nusers:\n- name: n1\n  user:\n    {user}");
    let host = with(&[("/run/muster/kubelet.conf", &kubeconfig)]);
    let (outcome, ..) = execute(&host, mk_job(JobKind::Init, Mode::Fresh, mk_payload())).await;
    assert_eq!(outcome, JobResult::Succeeded(Observations::default()));
    assert_eq!(text(&host, CURRENT), whole);
    assert!(!host.has("/run/muster/kubelet.conf"));
    let calls = host.calls();
    assert!(calls[0].starts_with("kubeadm init phase kubeconfig kubelet"), "{calls:?}");
    assert!(calls[1].starts_with("kubeadm init --config"), "{calls:?}");
}

#[tokio::test]
async fn agent_infers_the_progress_of_an_interrupted_join_from_local_files_and_the_node_object() {
    let host = Arc::new(FakeHost::default());
    let kubeadm = Kubeadm::new(host.clone());
    assert!(!kubeadm.evidence("n1").await.traces);
    host.write_atomic("/etc/kubernetes/kubelet.conf", 0o600, b"").unwrap();
    assert!(!kubeadm.evidence("n1").await.kubelet_conf, "the kubelet writes it before it has a certificate");
    host.write_atomic(CURRENT, 0o600, certificate("system:node:n1").as_bytes()).unwrap();
    let evidence = kubeadm.evidence("n1").await;
    assert!(evidence.traces && evidence.kubelet_conf && !evidence.admin_conf);
    assert_eq!(evidence.node, Tristate::Yes);
    assert!(host.calls()[0].starts_with("/etc/kubernetes/kubelet.conf GET /api/v1/nodes/n1"));
}

#[tokio::test]
async fn resumed_worker_join_sets_cri_socket_annotation() {
    let flags = r#"KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///run/cri.sock --node-ip=192.0.2.1""#;
    let bootstrap = "/etc/kubernetes/bootstrap-kubelet.conf";
    let host = with(&[("/var/lib/kubelet/kubeadm-flags.env", flags), (bootstrap, "")]);
    let (outcome, ..) = execute(&host, mk_job(JobKind::JoinWorker, Mode::Remainder, mk_payload())).await;
    assert_eq!(outcome, JobResult::Succeeded(Observations::default()));
    let annotates = concat!(
        "kubelet.conf PATCH /api/v1/nodes/n1 ",
        r#"{"metadata":{"annotations":{"kubeadm.alpha.kubernetes.io/cri-socket":"unix:///run/cri.sock"}}}"#
    );
    assert!(matches!(&host.calls()[..], [only] if only.ends_with(annotates)) && !host.has(bootstrap));
}
