//! The readiness check of a control plane's etcd and API server.

use super::*;

const API: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
const ETCD: &str = "/etc/kubernetes/manifests/etcd.yaml";
const PEER: &str = "/etc/kubernetes/pki/etcd/peer.crt";

#[tokio::test]
async fn only_the_static_pods_that_should_serve_are_reported_as_unready() {
    for (case, files, kubectl_exit, has_quorum, expected) in [
        ("worker", &[][..], 1, false, ""),
        ("waits for its turn to join etcd", &[API, PEER], 1, false, ""),
        ("healthy", &[API, PEER, ETCD], 0, true, ""),
        ("API server fails", &[API, PEER, ETCD], 1, true, "kube-apiserver"),
        ("no quorum", &[API, PEER, ETCD], 1, false, "etcd kube-apiserver"),
        ("external etcd", &[API], 1, false, "kube-apiserver"),
    ] {
        let host = FakeHost {
            files: Mutex::new(files.iter().map(|path| ((*path).to_owned(), Vec::new())).collect()),
            answers: vec![("kubectl", kubectl_exit, Vec::new())],
            members: Mutex::new(Vec::from_iter(has_quorum.then(|| mk_members(false)))),
            ..FakeHost::default()
        };
        assert_eq!(Kubeadm::new(Arc::new(host)).unready_pods().await.join(" "), expected, "{case}");
    }
}
