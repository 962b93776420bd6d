//! Control planes whose etcd or API server does not work.

use muster_cluster::Preflight;

use super::*;

#[test]
fn a_reported_etcd_or_api_server_ends_all_is_well_in_every_phase() {
    let stopped = Preflight { stopped_pods: vec!["etcd".into()], ..Preflight::default() };
    let unready = Preflight { unready_pods: vec!["kube-apiserver".into()], ..Preflight::default() };
    for (report, what) in [(stopped, "on w0, etcd is stopped"), (unready, "on w0, kube-apiserver is not ready")] {
        for (phase, start) in [
            (Phase::Ready, "1 thing needs you: "),
            (Phase::WaitingForNodeReady, "1 thing needs you: "),
            (Phase::Joining, "Nothing needs you yet, but "),
            (Phase::Failed, "2 things need you. First: "),
        ] {
            let node = Node {
                role: "control-plane".into(),
                connected: true,
                phase: phase.into(),
                preflight: Some(report.clone().into()),
                ..mk_pool(1, &[]).remove(0)
            };
            assert_eq!(judged(&[node], &mk_status()).sentence, format!("{start}{what}."));
        }
    }
}
