//! A custodian's look at what its cluster says of its own endpoint.

use super::*;

async fn confirm(info: &str, config: &str) -> Ended {
    let get = "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout=30s get configmap";
    let lines = |text: &str| text.lines().map(str::to_owned).collect();
    let info = format!("clusters:\n- cluster:\n    server: https://{info}\n");
    let answers = vec![
        (
            concat!(
                "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout=30s get configmap",
                " cluster-info"
            ),
            0,
            lines(&info),
        ),
        (get, 0, lines(&format!("controlPlaneEndpoint: {config}\n"))),
    ];
    let host = Arc::new(FakeHost { answers, ..FakeHost::default() });
    let job = mk_job(JobKind::ConfirmEndpoint, Mode::Fresh, Payload::default());
    execute(&host, Job { argument: "new:6443".to_owned(), ..job }).await.0
}

#[tokio::test]
async fn an_endpoint_is_confirmed_only_if_both_places_name_it() {
    assert_eq!(confirm("new:6443", "new").await, Ended::Succeeded(Seen::default()));
    for (info, config, place) in [("old:6443", "new:6443", "cluster-info"), ("new:6443", "old:6443", "kubeadm-config")]
    {
        let Ended::Failed(failure) = confirm(info, config).await else { panic!("{info} {config}") };
        assert!(
            failure.clean && failure.message.contains(place) && failure.message.contains("old:6443"),
            "{failure:?}"
        );
    }
}
