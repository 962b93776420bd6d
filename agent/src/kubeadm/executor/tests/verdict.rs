//! kubeadm's own word on its configuration.

use super::*;

#[tokio::test]
async fn a_configuration_that_kubeadm_refuses_fails_the_step_before_anything_is_changed() {
    let refused = |line: &str| FakeHost { answers: vec![(VALIDATE, 1, vec![line.to_owned()])], ..FakeHost::default() };
    let host =
        Arc::new(refused("error: podSubnet: Invalid value: \"10.0.0.0/30\": the size of pod subnet is too small"));
    let (ended, ..) = execute(&host, mk_job(JobKind::Init, Mode::Fresh, mk_payload())).await;
    let Ended::Failed(failure) = ended else { panic!("{ended:?}") };
    assert!(failure.clean && failure.cause == Cause::InvalidConfiguration && failure.message.contains("podSubnet"));
    assert!(host.calls().is_empty() && !host.has("/etc/kubernetes/pki/ca.key"));
    // Before 1.26 there is no such command.
    let host = Arc::new(refused("error: unknown flag: --config"));
    let (ended, ..) = execute(&host, mk_job(JobKind::JoinWorker, Mode::Fresh, mk_payload())).await;
    assert!(matches!(ended, Ended::Succeeded(_)) && host.calls().len() == 1);
}
