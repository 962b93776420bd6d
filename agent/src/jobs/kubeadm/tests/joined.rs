//! Tests of the checks that the agent repeats on a joined node.

use std::time::SystemTime;

use super::*;

pub(super) const JOINED: JoinProgress = JoinProgress { joined: true, begun: true };
const FLANNEL: &str = "/etc/cni/net.d/10-flannel.conflist";
const KUBELET: &str = "/var/lib/kubelet/config.yaml";
const DOCKER: &str = "-P FORWARD DROP
-N DOCKER-USER
-N KUBE-FORWARD
-A FORWARD -j KUBE-FORWARD
-A FORWARD -j DOCKER-USER
-A FORWARD -i docker0 -j ACCEPT
-A KUBE-FORWARD -m mark --mark 0x4000/0x4000 -j ACCEPT";

/// Returns a worker that runs Flannel.
pub(super) fn mk_node() -> Arc<TestHost> {
    let host = TestHost::new();
    host.write("/etc/kubernetes/kubelet.conf", "");
    host.write(KUBELET, "kind: KubeletConfiguration");
    host.write(FLANNEL, r#"{"plugins": [{"type": "flannel"}, {"type": "portmap"}]}"#);
    for name in ["flannel", "portmap", "bridge", "host-local"] {
        host.write_atomic(&format!("/opt/cni/bin/{name}"), 0o755, b"").unwrap();
    }
    host.write_atomic("/usr/bin/iptables", 0o755, b"").unwrap();
    host.stub("iptables -S", 0, "");
    host.take_port(10250);
    host
}

fn older_config(host: &TestHost, name: &str, plugin: &str) {
    let path = format!("/etc/cni/net.d/{name}");
    host.write(&path, &format!(r#"{{"type": "{plugin}"}}"#));
    host.write_atomic(&format!("/opt/cni/bin/{plugin}"), 0o755, b"").unwrap();
    fs::File::open(host.at(&path)).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
}

fn swap(host: &TestHost) {
    host.write("/proc/swaps", "Filename\n/swap file");
}

#[tokio::test]
async fn fault_after_the_join_is_noticed_reported_and_added_to_the_error_of_a_job() {
    type Row = (fn(&TestHost), &'static str, &'static str);
    let rows: [Row; 10] = [
        (
            |host| host.remove("/opt/cni/bin/bridge").unwrap(),
            "CniBinaries",
            "needs bridge, which is not in /opt/cni/bin",
        ),
        (|host| host.write("/etc/containerd/config.toml", "bin_dir = \"/usr/lib/cni\""), "CniBinaries", "set bin_dir"),
        (|host| older_config(host, "10-calico.conflist", "calico"), "CniLeftovers", "uses /etc/cni/net.d/10-calico"),
        (|host| host.stub("iptables -S", 0, DOCKER), "ForwardDrop", "iptables -P FORWARD ACCEPT"),
        (|host| host.write("/opt/cni/bin/bridge", ""), "CniBinaries", "not executable"),
        (|host| host.write(FLANNEL, "{"), "CniConfiguration", "not valid JSON"),
        (|host| host.write("/proc/sys/net/ipv4/ip_forward", "0"), "Forwarding", "sysctl -w"),
        (swap, "Swap", "/swap"),
        (|host| host.write("/etc/fstab", "/swap none swap sw"), "SwapAtBoot", "/etc/fstab"),
        (
            |host| host.write("/etc/kubernetes/kubelet.conf", crate::jobs::kubeadm::kubelet_certificate::CURRENT),
            "KubeletCertificate",
            "missing",
        ),
    ];
    for (change, check, words) in rows {
        let host = mk_node();
        let kubeadm = host.kubeadm(&worker());
        assert_eq!((kubeadm.preflight(JOINED).await.findings, kubeadm.has_host_changed().await), (vec![], false));
        change(&host);
        assert!(kubeadm.has_host_changed().await, "{check}");
        found(&kubeadm.preflight(JOINED).await, check, &[words]);
        assert!(!kubeadm.has_host_changed().await, "{check}");
        let failure = kubeadm.explain(Failure::untouched(Cause::Unknown, "x".repeat(5000))).await;
        assert!(failure.message.contains(check) && failure.message.len() <= crate::report::MESSAGE_BYTES_MAX);
    }
}

#[tokio::test]
async fn working_setups_have_no_findings() {
    let changes: [fn(&TestHost); 6] = [
        |host| host.stub("iptables -S", 0, &format!("{DOCKER}\n-A FORWARD -j FLANNEL-FWD\n-A FLANNEL-FWD -j ACCEPT")),
        |host| host.stub("iptables -S", 0, &format!("{DOCKER}\n-A DOCKER-USER -s 10.244.0.0/16 -j ACCEPT")),
        |host| older_config(host, "00-multus.conf", "multus-shim"),
        |host| older_config(host, "20-calico.conflist", "calico"),
        |host| {
            host.write("/etc/containerd/config.toml", "bin_dir = ''\nbin_dirs = [\n'/usr/lib/cni',\n'/opt/cni/bin'\n]")
        },
        |host| {
            swap(host);
            host.write(KUBELET, "failSwapOn: false");
        },
    ];
    for (at, change) in changes.iter().enumerate() {
        let host = mk_node();
        change(&host);
        let joined_with = Requirements { refuses_swap: true, ..worker() };
        assert_eq!(host.kubeadm(&joined_with).preflight(JOINED).await.findings, [], "case {at}");
    }
}

#[tokio::test]
async fn new_operating_system_and_slower_link_are_noticed_and_reported() {
    let host = mk_node();
    host.write("/usr/lib/os-release", "NAME=Debian\nPRETTY_NAME=\"Debian GNU/Linux 12 (bookworm)\"\n");
    for (name, speed) in [("eno1", "25000"), ("eno2", "-1"), ("eno1v0", "25000"), ("bond0", "25000"), ("cali1", "1")] {
        host.write(&format!("/sys/class/net/{name}/speed"), speed);
    }
    for file in ["eno1/device/vendor", "eno2/device/vendor", "eno1v0/device/physfn"] {
        host.write(&format!("/sys/class/net/{file}"), "");
    }
    let kubeadm = host.kubeadm(&worker());
    let report = kubeadm.preflight(JOINED).await;
    assert_eq!(report.os, "Debian GNU/Linux 12 (bookworm)");
    assert_eq!(report.link_speeds, [("eno1".to_owned(), 25_000)].into());
    for (path, content) in [("/etc/os-release", "PRETTY_NAME=Next"), ("/sys/class/net/eno1/speed", "1000")] {
        assert!(!kubeadm.has_host_changed().await);
        host.write(path, content);
        assert!(kubeadm.has_host_changed().await, "{path}");
        kubeadm.preflight(JOINED).await;
    }
    let report = kubeadm.preflight(JOINED).await;
    assert_eq!((report.os.as_str(), report.link_speeds["eno1"]), ("Next", 1_000));
}
