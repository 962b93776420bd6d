//! Tests for jobs on joined machines.

use super::*;

#[tokio::test]
async fn inspect_job_reports_the_installed_kubelet_version() {
    let answers = vec![("kubelet --version", 0, vec!["Kubernetes v1.36.9".to_owned()])];
    let host = Arc::new(FakeHost { answers, ..FakeHost::default() });
    let (job, (events_tx, mut events_rx)) =
        (mk_job(JobKind::Inspect, Mode::Fresh, Payload::default()), mpsc::channel(8));
    let reporter = JobReporter::new(job.key.clone(), events_tx);
    let JobResult::Succeeded(seen) = Kubeadm::new(host).execute(job, &reporter).await else { panic!("it has failed") };
    assert!(seen.summary.starts_with("kubelet v1.36.9,"), "{seen:?}");
    assert!(matches!(events_rx.try_recv(), Ok(JobEvent::Inspected(report)) if report.kubelet_version == "v1.36.9"));
}
