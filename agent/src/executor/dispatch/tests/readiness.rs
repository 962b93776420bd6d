//! The readiness check of a control plane's etcd and API server.

use super::*;

const API: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
const ETCD: &str = "/etc/kubernetes/manifests/etcd.yaml";
const PEER: &str = "/etc/kubernetes/pki/etcd/peer.crt";

#[tokio::test]
async fn static_pod_is_reported_unready_only_if_it_should_be_running_on_this_node() {
    for (case, files, readyz, has_quorum, expected) in [
        ("worker", &[][..], 500, false, ""),
        ("waits for its turn to join etcd", &[API, PEER], 500, false, ""),
        ("healthy", &[API, PEER, ETCD], 200, true, ""),
        ("API server fails", &[API, PEER, ETCD], 500, true, "kube-apiserver"),
        ("no quorum", &[API, PEER, ETCD], 500, false, "etcd kube-apiserver"),
        ("external etcd", &[API], 500, false, "kube-apiserver"),
    ] {
        let host = FakeHost {
            files: Mutex::new(files.iter().map(|path| ((*path).to_owned(), Vec::new())).collect()),
            api: Some((readyz, String::new())),
            members: Mutex::new(Vec::from_iter(has_quorum.then(|| mk_members(false)))),
            ..FakeHost::default()
        };
        assert_eq!(Kubeadm::new(Arc::new(host)).unready_pods().await.join(" "), expected, "{case}");
    }
}
