//! Tests for certificate renewals and CA repairs: what they restart, and their interruption.

use std::collections::BTreeMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_model::certificates::RenewalSettings;

use super::configuration_changes::{Generation, mk_adopted, take_signals};
use super::scripted::{mk_certificate, mk_kubeconfig};
use super::*;
use crate::clients::kubelet_signer::KubeletSigner;
use crate::host::static_pods::API;
use crate::instruction::JobKind::{ReconcileControlPlane, ReissueKubeletCertificate, RenewCertificates};

const CERTIFICATE: &str = "/etc/kubernetes/pki/apiserver.crt";
const KEY: &str = "/etc/kubernetes/pki/apiserver.key";
const SCHEDULER_CONF: &str = "/etc/kubernetes/scheduler.conf";
const BOTH_RESTARTS: [&str; 2] = ["TERM kube-controller-manager", "TERM kube-scheduler"];

/// A server that answers every request with a certificate.
#[derive(Debug)]
pub(super) struct Signer;

#[async_trait::async_trait]
impl KubeletSigner for Signer {
    async fn sign(&self, _: u32, _: Vec<u8>) -> Result<Vec<u8>, tonic::Status> {
        Ok(rcgen::generate_simple_self_signed([]).unwrap().cert.der().to_vec())
    }
}

/// Returns a control plane whose kubeconfigs trust 2 CAs, and their bundle in base64.
fn mk_control_plane() -> (Arc<Scripted>, String) {
    let ((host, _), ca) = (mk_adopted(), mk_certificate(&[]));
    let both = ca.clone() + &mk_certificate(&[]);
    let mut world = host.world();
    world.restarts_in_place = Some(BTreeMap::new());
    world.write("/etc/kubernetes/pki/ca.crt", &ca);
    world.write("/etc/kubernetes/pki/ca.key", "key");
    world.renew("apiserver").unwrap();
    for path in [api::CONTROLLER_MANAGER, SCHEDULER_CONF] {
        world.write(path, &mk_kubeconfig(&both));
    }
    drop(world);
    Kubeadm::new(host.clone()).record_ca_bundles();
    (host, STANDARD.encode(both))
}

async fn run(host: &Arc<Scripted>, kind: JobKind) -> Result<(), Failure> {
    let settings = JobArgument::Renewal(RenewalSettings::default());
    execute_argument(&Kubeadm::new(host.clone()), kind, settings, Payload::default()).await
}

fn credentials(host: &Scripted) -> [String; 4] {
    [CERTIFICATE, KEY, api::CONTROLLER_MANAGER, SCHEDULER_CONF].map(|path| host.world().file(path))
}

fn has_leftovers(host: &Scripted) -> bool {
    host.world().files.keys().any(|path| path.contains("muster-before-renewal"))
}

/// Runs a job during which the agent crashes after `changes` changes, and starts the agent again.
/// Returns `false` if the job made fewer changes.
async fn crash(host: &Arc<Scripted>, kind: JobKind, changes: usize) -> bool {
    host.world().changes_until_crash = Some(changes);
    drop(run(host, kind).await);
    let has_crashed = host.world().changes_until_crash.take() == Some(0);
    take_over(host.as_ref()).await;
    has_crashed
}

#[tokio::test(start_paused = true)]
async fn renewal_restarts_only_the_controller_manager_and_the_scheduler_even_while_the_api_is_down() {
    for is_down in [false, true] {
        let (host, both) = mk_control_plane();
        if is_down {
            let mut world = host.world();
            world.running.remove(API.name);
            (world.lacks_quorum, world.silent_members) = (true, vec!["n2".to_owned(), "n3".to_owned()]);
        }
        let before = credentials(&host);
        run(&host, RenewCertificates).await.unwrap();
        assert!(credentials(&host).iter().zip(&before).all(|(new, old)| new != old));
        assert!(calls(&host, &["systemctl start", "systemctl restart"]).is_empty());
        assert_eq!(take_signals(&host), BOTH_RESTARTS);
        assert!(host.world().file(SCHEDULER_CONF).contains(&both) && !has_leftovers(&host));
    }
}

#[tokio::test(start_paused = true)]
async fn failed_renewal_restores_all_files_and_restarts_nothing() {
    let (host, _) = mk_control_plane();
    let before = credentials(&host);
    host.world().refusal = Some(("renew scheduler.conf", "error: no"));
    run(&host, RenewCertificates).await.unwrap_err();
    assert!(credentials(&host) == before && take_signals(&host).is_empty() && !has_leftovers(&host));
}

#[tokio::test(start_paused = true)]
async fn renewal_is_all_or_nothing_after_a_crash_at_any_point() {
    for changes in 0.. {
        let (host, both) = mk_control_plane();
        let before = credentials(&host);
        if !crash(&host, RenewCertificates, changes).await {
            return assert!(changes > 10);
        }
        let after = credentials(&host);
        assert!(after == before || after.iter().zip(&before).all(|(new, old)| new != old), "{changes}");
        assert!(after[1] == format!("key of {}", after[0]) && after[3].contains(&both), "{changes}");
        take_signals(&host);
        run(&host, RenewCertificates).await.unwrap();
        assert_eq!(take_signals(&host), BOTH_RESTARTS, "{changes}");
        assert!(!has_leftovers(&host), "{changes}");
    }
}

#[tokio::test(start_paused = true)]
async fn ca_repair_restarts_the_affected_pod_exactly_once_after_a_crash_at_any_point() {
    for changes in 0.. {
        let (host, both) = mk_control_plane();
        host.world().renew("scheduler.conf").unwrap();
        host.world().clock_ms = 60_000;
        let has_crashed = crash(&host, ReconcileControlPlane, changes).await;
        run(&host, ReconcileControlPlane).await.unwrap();
        assert_eq!(take_signals(&host), ["TERM kube-scheduler"], "{changes}");
        assert!(host.world().file(SCHEDULER_CONF).contains(&both) && !has_leftovers(&host), "{changes}");
        if !has_crashed {
            return assert!(changes > 3);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn renewal_neither_finishes_nor_discards_an_interrupted_update() {
    let generation = Generation::with_audit(1, "one");
    for changes in 0..200 {
        let (host, _) = mk_control_plane();
        host.world().changes_until_crash = Some(changes);
        drop(generation.run(&host, UpdateControlPlane).await);
        host.world().changes_until_crash = None;
        if Transaction::is_open(host.as_ref()) {
            take_signals(&host);
            run(&host, RenewCertificates).await.unwrap();
            assert_eq!(take_signals(&host), BOTH_RESTARTS);
            assert!(Transaction::is_open(host.as_ref()));
            return generation.run(&host, UpdateControlPlane).await.unwrap();
        }
    }
    panic!("no crash point leaves the update open");
}

#[tokio::test(start_paused = true)]
async fn renewal_fails_after_renewing_the_others_if_a_static_pod_lacks_a_certificate() {
    const PEER: &str = "/etc/kubernetes/pki/etcd/peer.crt";
    for content in [None, Some("half")] {
        let (host, _) = mk_control_plane();
        let manifest = host.world().file(&ETCD.manifest());
        let command = format!(r#""command":["--peer-cert-file={PEER}"],"image""#);
        host.world().write(&ETCD.manifest(), &manifest.replace(r#""image""#, &command));
        content.iter().for_each(|content| host.world().write(PEER, content));
        let before = credentials(&host);
        let message = run(&host, RenewCertificates).await.unwrap_err().message;
        assert!(message.starts_with(PEER) && message.contains("`kubeadm init phase certs etcd-peer`"), "{message}");
        assert!(credentials(&host).iter().zip(&before).all(|(new, old)| new != old));
        assert_eq!(take_signals(&host), BOTH_RESTARTS);
        host.world().write(PEER, &mk_certificate(&[]));
        run(&host, RenewCertificates).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn reissue_of_the_kubelet_certificate_fails_if_the_kubelet_is_not_restarted() {
    let (host, _) = mk_machine(false);
    let (kubeadm, endpoint) = (Kubeadm::new(host.clone()), JobArgument::Text("192.0.2.11:6443".to_owned()));
    let reissue = || execute_argument(&kubeadm, ReissueKubeletCertificate, endpoint.clone(), Payload::default());
    reissue().await.unwrap();
    host.world().refusal = Some(("restart kubelet", "Unit kubelet.service is masked."));
    let failure = reissue().await.unwrap_err();
    assert!(failure.cause == Cause::KubeletUnhealthy && failure.message.contains("is masked"), "{failure:?}");
}
