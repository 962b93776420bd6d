//! Tests for `kubeadm config validate`.

use super::*;

#[tokio::test]
async fn invalid_kubeadm_config_fails_the_join_before_the_machine_is_changed() {
    let refused = |line: &str| FakeHost { answers: vec![(VALIDATE, 1, vec![line.to_owned()])], ..FakeHost::default() };
    let host =
        Arc::new(refused("error: podSubnet: Invalid value: \"10.0.0.0/30\": the size of pod subnet is too small"));
    let (outcome, ..) = execute(&host, mk_job(JobKind::Init, Mode::Fresh, mk_payload())).await;
    let JobResult::Failed(failure) = outcome else { panic!("{outcome:?}") };
    assert!(failure.clean && failure.cause == Cause::InvalidConfiguration && failure.message.contains("podSubnet"));
    assert!(host.calls().is_empty() && !host.has("/etc/kubernetes/pki/ca.key"));
    // The command does not exist before 1.26.
    let host = Arc::new(refused("error: unknown flag: --config"));
    let (outcome, ..) = execute(&host, mk_job(JobKind::JoinWorker, Mode::Fresh, mk_payload())).await;
    assert!(matches!(outcome, JobResult::Succeeded(_)) && host.calls().len() == 1);
}
