//! Tests of the probe gate.

use serde_json::json;

use super::configuration_changes::{Generation, mk_adopted};
use super::scripted::mk_certificate;
use super::*;

#[tokio::test(start_paused = true)]
async fn kubelet_configuration_is_rolled_back_unless_a_new_pod_starts() {
    for (uid, starts_no_pods, problem) in
        [(1, None, None), (1, Some("resolvConf"), Some("does not start")), (0, None, Some("could not be tested"))]
    {
        let (host, _) = mk_adopted();
        host.world().probe_uid = uid;
        host.world().starts_no_pods = starts_no_pods;
        let generation =
            Generation { number: 1, pool: json!({ "resolvConf": "/a" }), probe: true, ..Generation::default() };
        let message = generation.run(&host, UpdateKubelet).await.err().map(|it| it.message).unwrap_or_default();
        assert!(
            problem.map_or(message.is_empty(), |it| message.contains(it) && message.contains("were restored")),
            "{message}"
        );
        assert_eq!(host.world().file(SETTINGS).contains("resolvConf"), problem.is_none());
    }
}

#[tokio::test(start_paused = true)]
async fn kubelet_upgrade_is_rolled_back_unless_a_new_pod_starts() {
    for (starts_no_pods, expected) in [(None, NEW), (Some(NEW), OLD)] {
        let (host, target) = mk_machine(false);
        host.world().probe_uid = 1;
        host.world().starts_no_pods = starts_no_pods;
        let result = execute(&host, UpdateKubelet, &Target { probe: true, ..target }).await;
        assert_eq!((result.is_ok(), host.world().kubelet.as_deref()), (expected == NEW, Some(expected)), "{result:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn withdrawn_job_does_not_wait_for_a_probe_pod() {
    let (host, target) = mk_machine(false);
    let argument = JobArgument::Update(Box::new(Target { probe: true, ..target }));
    let job = mk_job(UpdateKubelet, argument, Payload::default());
    let reporter = JobReporter::new(job.key.clone(), tokio::sync::mpsc::channel(1).0);
    reporter.preemption().cancel();
    let started_at = tokio::time::Instant::now();
    let result = Box::pin(Kubeadm::new(host.clone()).execute(job, &reporter)).await;
    assert!(matches!(&result, JobResult::Failed(failure) if failure.message.contains("withdrawn")), "{result:?}");
    assert!(started_at.elapsed() < crate::jobs::update::READY_TIMEOUT);
    assert_eq!(host.world().kubelet.as_deref(), Some(OLD), "the untested update is rolled back");
}

#[tokio::test(start_paused = true)]
async fn server_tls_bootstrap_is_rolled_back_unless_the_kubelet_gets_a_serving_certificate() {
    for is_signed in [true, false] {
        let (host, _) = mk_adopted();
        if is_signed {
            let path = "/var/lib/kubelet/pki/kubelet-server-current.pem";
            host.write_atomic(path, 0o600, mk_certificate(&["cp1"]).as_bytes()).unwrap();
        }
        let generation = Generation { number: 1, pool: json!({ "serverTLSBootstrap": true }), ..Generation::default() };
        let message = generation.run(&host, UpdateKubelet).await.err().map(|it| it.message).unwrap_or_default();
        assert_eq!(message.contains("gets no serving certificate"), !is_signed, "{message}");
        assert_eq!(host.world().file(SETTINGS).contains("serverTLSBootstrap"), is_signed);
    }
}

#[tokio::test(start_paused = true)]
async fn check_that_passed_before_an_update_must_pass_after_it_and_after_its_retry() {
    let (host, _) = mk_adopted();
    host.world().probe_uid = 1;
    let generation = Generation { number: 1, pool: json!({ "port": 1 }), probe: true, ..Generation::default() };
    // The second time, the fault has outlasted the rollback.
    for cause in ["port", ""] {
        host.world().breaks_kubelet_api = Some(cause);
        let message = generation.run(&host, UpdateKubelet).await.unwrap_err().message;
        let expected = "a request from the API server on cp1 to the kubelet fails: tls: internal error";
        assert!(message.contains(expected) && message.contains("were restored"), "{message}");
    }
    host.world().breaks_kubelet_api = None;
    generation.run(&host, UpdateKubelet).await.unwrap();
    assert!(!host.exists("/etc/kubernetes/muster/probe.json"));
}

#[tokio::test(start_paused = true)]
async fn resolver_file_with_which_coredns_would_exit_is_rolled_back() {
    for (file, problem) in [("/dev/null", "names no name server"), ("", "names no"), ("/stub", "names 127.0.0.53")] {
        let (host, _) = mk_adopted();
        host.world().probe_uid = 1;
        host.write_atomic("/etc/resolv.conf", 0o644, b"nameserver 192.0.2.1").unwrap();
        host.write_atomic("/stub", 0o644, b"nameserver 127.0.0.53").unwrap();
        let generation =
            Generation { number: 1, pool: json!({ "resolvConf": file }), probe: true, ..Generation::default() };
        let message = generation.run(&host, UpdateKubelet).await.unwrap_err().message;
        assert!(message.contains(problem) && message.contains("were restored"), "{message}");
    }
}
