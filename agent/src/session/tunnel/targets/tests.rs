use std::sync::Arc;

use super::*;
use crate::host::RealHost;
use crate::jobs::kubeadm::traces::KUBELET_SOCKET;

fn machine() -> (Kubeadm, tempfile::TempDir) {
    let root = tempfile::tempdir().unwrap();
    (Kubeadm::new(Arc::new(RealHost::new(root.path().to_owned(), "", String::new()))), root)
}

fn write(kubeadm: &Kubeadm, path: &str, content: &str) {
    kubeadm.host.write_atomic(path, 0o600, content.as_bytes()).unwrap();
}

fn write_kubeconfig(kubeadm: &Kubeadm, path: &str, server: &str) {
    let contexts = "current-context: a\ncontexts: [{name: a, context: {cluster: c}}]";
    write(kubeadm, path, &format!("{contexts}\nclusters: [{{name: c, cluster: {{server: '{server}'}}}}]"));
}

async fn error(kubeadm: &Kubeadm, target: TunnelTarget) -> String {
    kubeadm.connect_tunnel(target).await.err().unwrap()
}

#[test]
fn api_server_address_is_derived_from_its_bind_address_and_port() {
    let (kubeadm, _root) = machine();
    for (server, expected) in
        [("https://127.0.0.2:8443", Some("127.0.0.2:8443")), ("https://192.0.2.9:6443", None), ("https://lb", None)]
    {
        write_kubeconfig(&kubeadm, api::CONTROLLER_MANAGER, server);
        assert_eq!(api_server_address(kubeadm.host.as_ref()).as_deref(), expected, "without a manifest");
    }
    for (flags, expected) in [
        ("- --advertise-address=192.0.2.1", "127.0.0.1:6443"),
        ("- --secure-port=1\n- '--secure-port=443'\n# - --secure-port=2", "127.0.0.1:443"),
        ("- --bind-address=192.0.2.2\n- --advertise-address=192.0.2.1", "192.0.2.2:6443"),
        ("- --bind-address=fd00::2", "[fd00::2]:6443"),
        ("- \"--bind-address=::\"", "[::1]:6443"),
    ] {
        write(&kubeadm, &API.manifest(), flags);
        assert_eq!(api_server_address(kubeadm.host.as_ref()).unwrap(), expected, "{flags}");
    }
}

#[test]
fn tunnel_connects_to_etcd_on_loopback_if_etcd_listens_there_with_tls() {
    let (kubeadm, _root) = machine();
    assert_eq!(etcd_address(kubeadm.host.as_ref()), "127.0.0.1:2379");
    for (urls, expected) in [
        ("https://192.0.2.1:2379,https://localhost:3379", "127.0.0.1:3379"),
        ("https://[::1]:2379,https://[fd00::1]:2379", "[::1]:2379"),
        ("http://127.0.0.1:2378,https://192.0.2.1:2379", "192.0.2.1:2379"),
        ("https://0.0.0.0:4379", "127.0.0.1:4379"),
    ] {
        write(&kubeadm, &ETCD.manifest(), &format!("- --listen-client-urls={urls}"));
        assert_eq!(etcd_address(kubeadm.host.as_ref()), expected, "{urls}");
    }
}

#[tokio::test]
async fn tunnel_to_the_cluster_endpoint_uses_the_server_address_in_admin_conf() {
    let (kubeadm, _root) = machine();
    assert!(error(&kubeadm, TunnelTarget::Endpoint).await.contains("cannot read /etc/kubernetes/admin.conf"));
    for (server, expected) in [("https://k8s.prod", "k8s.prod:443"), ("https://[fd00::1]:6443/", "[fd00::1]:6443")] {
        write_kubeconfig(&kubeadm, api::ADMIN, server);
        assert_eq!(api::server_address(kubeadm.host.as_ref(), api::ADMIN).unwrap(), expected);
    }
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    write_kubeconfig(&kubeadm, api::ADMIN, &format!("https://localhost:{}", listener.local_addr().unwrap().port()));
    assert!(kubeadm.connect_tunnel(TunnelTarget::Endpoint).await.is_ok());
}

#[tokio::test]
async fn connection_error_explains_why_the_tunnel_target_is_down() {
    let (kubeadm, root) = machine();
    let cause = async || error(&kubeadm, TunnelTarget::ApiServer).await;
    assert_eq!(cause().await, format!("kube-apiserver is not running: its manifest {} is missing", API.manifest()));

    write(&kubeadm, &API.manifest(), "- --secure-port=1");
    let socket = KUBELET_SOCKET;
    write(&kubeadm, socket, "");
    kubeadm.host.remove(socket).unwrap();
    let _kubelet = tokio::net::UnixListener::bind(root.path().join(&socket[1..])).unwrap();
    let log = |run: u32| format!("/var/log/pods/kube-system_kube-apiserver-cp1_1a/kube-apiserver/{run}.log");
    write(&kubeadm, &log(0), "2026-01-01T00:00:00Z stderr F I0101 00:00:00.1 1 a.go:1] starting\n");
    assert!(cause().await.starts_with("kube-apiserver is not running: 127.0.0.1:1"), "it was never restarted");

    let line = format!("Error: token=hunter2 {} unknown flag: --typo", "x".repeat(400));
    write(&kubeadm, &log(3), &format!("2026-01-01T00:00:00Z stderr F {line}\n2026-01-01T00:00:00Z stderr F bye\n"));
    let crash = cause().await;
    let quoted = crash.strip_prefix("kube-apiserver is crash-looping: Error: ").expect(&crash);
    assert!(quoted.ends_with("unknown flag: --typo") && !quoted.contains("hunter2") && quoted.len() < 300, "{crash}");

    let trace = "go.etcd.io/etcd/server/v3/etcdmain.startEtcdOrProxyV2\n".repeat(20);
    let line = serde_json::json!({
        "level": "fatal", "caller": "x".repeat(100), "msg": "discovery failed", "error": "walpb: crc\nmismatch", "stacktrace": trace,
    });
    write(&kubeadm, &log(3), &format!("2026-01-01T00:00:00Z stderr F {line}\n"));
    assert_eq!(cause().await, "kube-apiserver is crash-looping: discovery failed: walpb: crc mismatch");

    let file = std::fs::File::open(root.path().join(&log(3)[1..])).unwrap();
    let socket = root.path().join(&socket[1..]);
    file.set_modified(std::fs::metadata(&socket).unwrap().modified().unwrap() - Duration::from_secs(1)).unwrap();
    assert!(cause().await.starts_with("kube-apiserver is not running: 127"), "this kubelet has yet to start it");

    assert!(std::process::Command::new("touch").args(["-d", "@0"]).arg(socket).status().unwrap().success());
    assert!(cause().await.contains(CRASH_LOOPING), "the kubelet is older than the crash");
    file.set_modified(std::time::UNIX_EPOCH).unwrap();
    assert!(cause().await.starts_with("kube-apiserver is not running: 127"), "the crash is old");
}
