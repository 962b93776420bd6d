//! Jobs on machines that have joined.

use super::*;

const GET_W1: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout=30s get node w1";
const PATCH: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout=30s patch";

async fn label(patch_ends_with: i32) -> (Ended, Vec<String>) {
    let node = vec![r#"{"metadata":{"labels":{"rack":"6"}}}"#.to_owned()];
    let answers = vec![(GET_W1, 0, node), (PATCH, patch_ends_with, Vec::new())];
    let host = Arc::new(FakeHost { answers, ..FakeHost::default() });
    let argument =
        r#"{"nodes":["gone","w1"],"from":{"labels":{},"taints":[]},"to":{"labels":{"rack":"7"},"taints":[]}}"#;
    let job = Job { argument: argument.to_owned(), ..mk_job(JobKind::LabelNodes, Mode::Fresh, Payload::default()) };
    let ended = execute(&host, job).await.0;
    (ended, host.calls().iter().filter_map(|call| call.strip_prefix(PATCH)).map(str::to_owned).collect())
}

#[tokio::test]
async fn a_node_that_is_gone_is_passed_over_and_a_patch_that_fails_is_tried_three_times() {
    let (ended, patches) = label(0).await;
    assert!(matches!(ended, Ended::Succeeded(_)), "{ended:?}");
    assert_eq!(patches, [r#" node w1 --type=merge -p {"metadata":{"labels":{"rack":"7"}}}"#]);
    let (ended, patches) = label(1).await;
    assert!(matches!(ended, Ended::Failed(_)) && patches.len() == 3, "{ended:?} {patches:?}");
}

#[tokio::test]
async fn an_inspection_hands_on_what_the_machine_runs_now() {
    let answers = vec![("kubelet --version", 0, vec!["Kubernetes v1.36.9".to_owned()])];
    let host = Arc::new(FakeHost { answers, ..FakeHost::default() });
    let (job, (news, mut told)) = (mk_job(JobKind::Inspect, Mode::Fresh, Payload::default()), mpsc::channel(8));
    let feed = Feed::new(job.key.clone(), news);
    let Ended::Succeeded(seen) = Kubeadm::new(host).execute(job, &feed).await else { panic!("it has failed") };
    assert!(seen.summary.starts_with("kubelet v1.36.9,"), "{seen:?}");
    assert!(matches!(told.try_recv(), Ok(News::Inspected(report)) if report.kubelet_version == "v1.36.9"));
}

#[tokio::test]
async fn definitions_are_awaited_before_other_objects_and_a_refusal_shows_no_secret() {
    const APPLY: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout=30s apply";
    const WAIT: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout=30s wait";
    let apply = async |code: i32| {
        let answers = vec![(APPLY, code, vec!["invalid value hunter2".to_owned()]), (WAIT, 0, Vec::new())];
        let host = Arc::new(FakeHost { answers, ..FakeHost::default() });
        let manifest = br#"{"items":[{"kind":"Pool"},{"kind":"CustomResourceDefinition"}]}"#.to_vec().into();
        let payload = Payload { manifest, scrub: vec!["hunter2".to_owned().into()], ..Payload::default() };
        let ended = execute(&host, mk_job(JobKind::ApplyManifests, Mode::Fresh, payload)).await.0;
        (ended, host.calls().iter().map(|call| call.starts_with(WAIT)).collect::<Vec<_>>())
    };
    let (ended, waits) = apply(0).await;
    assert!(matches!(ended, Ended::Succeeded(_)) && waits == [false, true, false], "{ended:?} {waits:?}");
    let (Ended::Failed(failure), waits) = apply(1).await else { panic!("it has not failed") };
    assert_eq!((failure.message.as_str(), waits.len()), ("invalid value [redacted]", 1));
}
