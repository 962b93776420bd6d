//! Tests with control-plane files in a temporary directory. tests/lab/features/joins/run.sh and
//! tests/lab/features/certificates/renew.sh cover real kubeadm and running components.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::FutureExt as _;
use muster_model::KeyAlgorithm;
use muster_model::certificates::{BACKDATED_MS, RenewalSettings};
use tempfile::TempDir;

use super::*;
use crate::host::{PodProcess, RealHost};
use crate::jobs::configuration::transaction::Transaction;
use crate::jobs::kubeadm::certificates::{API_SERVER, PKI, with_restored_cas};
use crate::jobs::update::renewal::configuration;
use crate::jobs::write_failure;

/// 2001-01-01, in Unix milliseconds.
const CREATED_MS: u64 = 978_307_200_000;

/// Creates an ECDSA certificate and key, dated as if kubeadm had issued them at `CREATED_MS`.
fn mk_certificate(life_ms: u64) -> String {
    let mut params = rcgen::CertificateParams::default();
    params.not_before = rcgen::date_time_ymd(2001, 1, 1) - Duration::from_millis(BACKDATED_MS);
    params.not_after = rcgen::date_time_ymd(2001, 1, 1) + Duration::from_millis(life_ms);
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    params.self_signed(&key).unwrap().pem() + &key.serialize_pem()
}

fn mk_kubeconfig(cas: &str, client: &str) -> String {
    let (cas, client) = (STANDARD.encode(cas), STANDARD.encode(client));
    format!(
        "clusters:\n- cluster:\n    certificate-authority-data: {cas}\n  name: a\n\
         users:\n- name: b\n  user:\n    client-certificate-data: {client}\n"
    )
}

/// Creates a control-plane machine with external etcd and certificates valid for 6 minutes.
fn mk_machine() -> (TempDir, Arc<RealHost>) {
    let root = tempfile::tempdir().unwrap();
    let (machine, leaf) = (RealHost::new(root.path().to_owned(), "", String::new()), mk_certificate(6 * 60_000));
    for file in ["apiserver.crt", "apiserver.key", "apiserver-etcd-client.crt", "ca.key"] {
        machine.write_atomic(&format!("{PKI}/{file}"), 0o600, leaf.as_bytes()).unwrap();
    }
    let ca = rcgen::generate_simple_self_signed([]).unwrap().cert.pem();
    machine.write_atomic(&format!("{PKI}/ca.crt"), 0o644, ca.as_bytes()).unwrap();
    machine.write_atomic("/etc/kubernetes/admin.conf", 0o600, mk_kubeconfig(&ca, &leaf).as_bytes()).unwrap();
    (root, Arc::new(machine))
}

#[test]
fn certificates_are_reported_with_expiry_and_kind() {
    let (_root, machine) = mk_machine();
    let ends = certificates::expiries(machine.as_ref());
    let kinds: Vec<_> = ends.iter().map(|end| (end.name.as_str(), end.kind)).collect();
    let expected = [
        ("apiserver.crt", CertificateKind::Renewable),
        ("apiserver-etcd-client.crt", CertificateKind::External),
        ("admin.conf", CertificateKind::Renewable),
        ("ca.crt", CertificateKind::CertificateAuthority),
    ];
    assert_eq!(kinds, expected);
    assert_eq!((ends[2].ends_ms, ends[2].due_ms()), (CREATED_MS + 6 * 60_000, CREATED_MS + 4 * 60_000));
}

#[test]
fn renewed_certificate_keeps_its_key_type_and_lifetime_unless_others_are_configured() {
    let (_root, machine) = mk_machine();
    let render = |version, settings| configuration(machine.as_ref(), version, "n1", settings, "/pki").unwrap();
    let file = RenewalSettings { key_algorithm: Some(KeyAlgorithm::Rsa4096), life_ms: Some(DAY_MS) };
    for (settings, key, lifetime) in [(file, "RSA-4096", "86400s"), (RenewalSettings::default(), "ECDSA-P256", "360s")]
    {
        let config = render("v1.34.3", settings);
        assert!(config.contains(&format!(r#""encryptionAlgorithm":"{key}""#)), "{config}");
        assert!(config.contains(&format!(r#""certificateValidityPeriod":"{lifetime}""#)), "{config}");
    }
    let old = render("v1.30.2", file);
    assert!(old.contains("v1beta3") && old.contains(r#""PublicKeysECDSA":true"#) && !old.contains("Period"), "{old}");
    assert_eq!(configuration(machine.as_ref(), "", "n1", file, "/pki"), None);
}

#[test]
fn kubeconfig_with_two_cas_keeps_both_after_renewal() {
    let [first, second, third, leaf] = [(); 4].map(|()| mk_certificate(DAY_MS));
    let both = format!("{first}{second}");
    let kept = |before: &str, written: &str| {
        let whole = with_restored_cas(mk_kubeconfig(before, "").as_bytes(), mk_kubeconfig(written, &leaf).as_bytes());
        whole.map(|whole| whole.to_string())
    };
    assert_eq!(kept(&both, &first), Some(mk_kubeconfig(&both, &leaf)));
    assert_eq!(kept(&both, &third), Some(mk_kubeconfig(&format!("{third}\n{both}"), &leaf)));
    assert_eq!(kept(&first, &second), None, "a single replaced CA is not restored");
}

#[tokio::test]
async fn agent_rolls_back_a_certificate_renewal_at_startup_only_if_it_was_interrupted() {
    let (_root, machine) = mk_machine();
    let (host, key) = (machine.as_ref(), format!("{PKI}/apiserver.key"));
    let before = (certificates::expiries(host), host.read(&key).unwrap());
    let paths = [key.clone(), "/etc/kubernetes/admin.conf".to_owned()];
    let interrupted = async {
        paths.iter().for_each(|path| host.write_atomic(path, 0o600, b"half").unwrap());
        pending().await
    };
    let mut transaction = Transaction::for_credentials(host).unwrap();
    assert_eq!(transaction.replace_credentials(host, &paths, interrupted).now_or_never(), None);
    assert_eq!(host.read(&key).unwrap(), b"half");
    Kubeadm::new(machine.clone()).take_over().await;
    assert_eq!((certificates::expiries(host), host.read(&key).unwrap()), before);

    let completed = async { host.write_atomic(&key, 0o600, b"new").map(|()| Vec::new()).map_err(write_failure(&key)) };
    Transaction::for_credentials(host).unwrap().replace_credentials(host, &paths, completed).await.unwrap();
    Kubeadm::new(machine.clone()).take_over().await;
    assert_eq!(host.read(&key).unwrap(), b"new");
    assert!(host.entries(PKI).unwrap().iter().all(|entry| !entry.name.starts_with("muster-")), "an old key remains");
}

#[tokio::test]
async fn failed_renewal_restores_a_key_that_kubeadm_overwrote_through_a_symlink() {
    let (root, machine) = mk_machine();
    let (host, paths) = (machine.as_ref(), [format!("{PKI}/linked.key")]);
    let link = root.path().join(&paths[0][1..]);
    std::os::unix::fs::symlink("apiserver.key", &link).unwrap();
    let before = host.read(&paths[0]).unwrap();
    let stopped = async {
        std::fs::write(&link, "half").unwrap();
        Err(JobResult::Stopped)
    };
    let outcome = Transaction::for_credentials(host).unwrap().replace_credentials(host, &paths, stopped).await;
    assert_eq!((outcome, host.read(&paths[0]).unwrap()), (Err(JobResult::Stopped), before));
}

#[tokio::test]
async fn kubelet_certificate_is_reported_only_after_it_has_expired() {
    let (root, machine) = mk_machine();
    let kubeadm = Kubeadm::new(machine.clone());
    machine.write_atomic("/etc/kubernetes/kubelet.conf", 0o600, b"").unwrap();
    for (life_ms, is_reported) in [(100 * 365 * DAY_MS, false), (DAY_MS, true)] {
        machine.write_atomic(kubelet_certificate::CURRENT, 0o600, mk_certificate(life_ms).as_bytes()).unwrap();
        kubeadm.take_over().await;
        assert!(root.path().join(&kubelet_certificate::CURRENT[1..]).is_symlink());
        assert_eq!(kubeadm.control_plane().certificates.iter().any(|it| it.name == "kubelet.conf"), is_reported);
    }
    machine.remove(&API_SERVER.path()).unwrap();
    let worker = kubeadm.preflight(JoinProgress { joined: true, begun: true }).await;
    let found = worker.finding("KubeletCertificate").unwrap();
    assert!(found.message.contains("has expired") && !found.message.contains("remove"), "{found:?}");
}

#[test]
fn loopback_certificate_lifetime_depends_on_api_server_version() {
    let (_root, machine) = mk_machine();
    let process = PodProcess { program: "kube-apiserver", pid: 2, started_ms: CREATED_MS + 5_000 };
    for (image, years) in [("kube-apiserver:v1.32.9", 1), ("kube-apiserver:v1.33.4", 3), ("own@sha256:0", 1)] {
        machine.write_atomic("/etc/kubernetes/manifests/kube-apiserver.yaml", 0o600, image.as_bytes()).unwrap();
        assert_eq!(loopback(machine.as_ref(), &process).ends_ms, CREATED_MS + years * 365 * DAY_MS);
    }
}
