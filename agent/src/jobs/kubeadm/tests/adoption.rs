//! Tests for machines that already run a Node.

use muster_model::configuration::APPLIED_PATH;
use muster_model::facts::{CLUSTER_MEMBER, MEMBER_MISMATCH};
use rcgen::{Certificate, CertificateParams, DnType, KeyPair};

use super::failures::run_with;
use super::*;
use crate::instruction::{JobKind, Payload, PayloadFile};
use crate::report::JobResult;

const CA_FILE: &str = "/etc/kubernetes/pki/ca.crt";
const NODE: &str = "/api/v1/nodes/n1";
const KUBELET_CONF: &str = "current-context: c
contexts: [{ name: c, context: { cluster: k, user: u } }]
clusters: [{ name: k, cluster: { server: 'https://192.0.2.11:6443', certificate-authority: pki/ca.crt } }]
users: [{ name: u, user: { client-certificate: client.crt } }]
";

fn certificate(common_name: &str) -> Certificate {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.self_signed(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap()
}

/// Returns a worker whose kubelet has the credentials of Node `name`, and the cluster's CA.
fn member(name: &str) -> (Arc<TestHost>, Certificate) {
    let (host, ca) = (TestHost::new(), certificate("kubernetes"));
    host.write("/etc/kubernetes/kubelet.conf", KUBELET_CONF);
    host.write(CA_FILE, &ca.pem());
    host.write("/etc/kubernetes/client.crt", &certificate(&format!("system:node:{name}")).pem());
    host.write("/proc/sys/kernel/random/boot_id", "boot-1\n");
    host.write(NODE, r#"{"status":{"nodeInfo":{"bootID":"boot-1"}}}"#);
    (host, ca)
}

/// Adopts the machine as n1. Returns the failure message, which is empty on success.
async fn adopt(host: &Arc<TestHost>, requirements: &Requirements, ca: &Certificate) -> String {
    let file = |(path, text): (&str, &str)| PayloadFile {
        path: path.to_owned(),
        mode: 0o600,
        content: text.as_bytes().to_vec().into(),
        transient: false,
    };
    let pem = ca.pem();
    let files = [(CA_FILE, pem.as_str()), (APPLIED_PATH, "{}"), ("/etc/old.yaml", "sent"), ("/etc/new.yaml", "sent")];
    let payload = Payload { files: files.map(file).into(), ..Payload::default() };
    match Box::pin(run_with(host, requirements, JobKind::Adopt, payload, JobArgument::None)).await.0 {
        JobResult::Succeeded(_) => String::new(),
        JobResult::Failed(failure) => failure.message,
        JobResult::Stopped => panic!("the job was stopped"),
    }
}

#[tokio::test]
async fn adoption_writes_missing_files_and_keeps_existing_ones() {
    let (host, ca) = member("n1");
    host.write("/etc/old.yaml", "local");
    assert_eq!(adopt(&host, &worker(), &ca).await, "");
    assert_eq!([APPLIED_PATH, "/etc/old.yaml", "/etc/new.yaml"].map(|path| host.text(path)), ["{}", "local", "sent"]);
}

#[tokio::test]
async fn adoption_is_refused_unless_the_machine_already_runs_the_expected_node_in_the_expected_cluster() {
    let (host, ca) = member("n1");
    assert!(adopt(&TestHost::new(), &worker(), &ca).await.contains("no Node runs on this machine"));
    assert!(adopt(&host, &worker(), &certificate("kubernetes")).await.contains("belongs to another cluster"));
    assert!(adopt(&host, &control_plane(), &ca).await.contains("a worker pool"));
    host.write(NODE, r#"{"status":{"nodeInfo":{"bootID":"boot-2"}}}"#);
    assert!(adopt(&host, &worker(), &ca).await.contains("another machine runs it"));
    host.remove(NODE).unwrap();
    assert!(adopt(&host, &worker(), &ca).await.contains("no route"));
    assert!(!host.exists(APPLIED_PATH));
    let (host, ca) = member("n2");
    assert!(adopt(&host, &worker(), &ca).await.contains("--name n2"));
}

#[tokio::test]
async fn control_plane_is_adopted_only_if_its_etcd_responds_and_has_no_alarms() {
    let (host, ca) = member("n1");
    for name in ["admin.conf", "manifests/kube-apiserver.yaml", "manifests/etcd.yaml"] {
        host.write(&format!("/etc/kubernetes/{name}"), "");
    }
    assert!(adopt(&host, &control_plane(), &ca).await.contains("does not answer"));
    host.write("/alarms", "NOSPACE");
    assert!(adopt(&host, &control_plane(), &ca).await.contains("the alarm NOSPACE"));
    host.write("/alarms", "");
    assert_eq!(adopt(&host, &control_plane(), &ca).await, "");
}

#[tokio::test]
async fn preflight_proposes_adoption_instead_of_a_reset_for_a_member_of_the_cluster() {
    for (name, check) in [("n1", CLUSTER_MEMBER), ("n2", MEMBER_MISMATCH)] {
        let (host, ca) = member(name);
        host.take_port(10250);
        let pin = muster_trust::Pin::of_certificate(ca.der()).unwrap().to_string();
        let report = host.preflight(&Requirements { ca_pins: vec![pin], ..worker() }).await;
        assert!(found(&report, check, &[&format!("muster node adopt {name}")]).fatal);
        assert!(report.findings.iter().all(|finding| !finding.message.contains("reset")), "{:?}", report.findings);
        found(&host.preflight(&worker()).await, "Leftovers", &["kubeadm reset"]);
    }
}
