//! Tests for the preflight checks that block a join before any secret is sent to the machine.

use tokio_stream::StreamExt as _;

use super::*;
use crate::instruction;
use crate::preflight::NOT_CHECKED;

const CHECKS: &str = "kubeadm init phase preflight";

/// Starts a gRPC server with no services at `path`, like Docker's containerd with CRI disabled.
fn serve_no_cri(host: &TestHost, path: &str) {
    host.sockets.lock().unwrap().retain(|socket| socket.local_addr().unwrap().as_pathname() != Some(&host.at(path)));
    let listener = host.bind(path);
    let (accepted, incoming) = tokio::sync::mpsc::channel(4);
    tokio::spawn(async move { while accepted.send(listener.accept().await).await.is_ok() {} });
    let incoming = tokio_stream::wrappers::ReceiverStream::new(incoming).map(|one| one.map(|(stream, _)| stream));
    let routes = tonic::service::Routes::default();
    tokio::spawn(tonic::transport::Server::builder().add_routes(routes).serve_with_incoming(incoming));
}

#[tokio::test]
async fn healthy_machine_has_no_preflight_findings_once_the_server_has_sent_its_requirements() {
    let host = TestHost::new();
    let report = Kubeadm::new(host.clone()).preflight(JoinProgress::default()).await;
    assert!(report.passes() && report.finding(NOT_CHECKED).is_some());
    for requirements in [worker(), control_plane(), Requirements::default()] {
        assert_eq!(host.preflight(&requirements).await.findings, []);
    }
    assert_eq!(host.calls.lock().unwrap().iter().filter(|call| call.starts_with(CHECKS)).count(), 3);
    assert!(!host.is_nonempty_dir("/run/muster"));
}

#[tokio::test]
async fn runtime_without_cri_fails_preflight_with_hint() {
    let host = TestHost::new();
    serve_no_cri(&host, CONTAINERD);
    host.write("/etc/containerd/config.toml", "disabled_plugins = [\"cri\"]\n");
    let report = host.preflight(&worker()).await;
    let words = ["\"cri\" from disabled_plugins in /etc/containerd/config.toml", "restart containerd"];
    assert!(found(&report, "ContainerRuntimeWithoutCri", &words).fatal);
    // Docker's containerd is acceptable if another runtime provides CRI.
    host.listen(CRIO);
    let report = host.preflight(&worker()).await;
    assert_eq!((report.cri_socket.as_str(), report.passes()), (CRIO, true));
}

#[tokio::test]
async fn configured_cri_socket_is_used_by_preflight_and_reset() {
    let host = TestHost::new();
    let requirements = Requirements { cri_socket: CRIO.to_owned(), ..worker() };
    assert!(found(&host.preflight(&requirements).await, "ContainerRuntimeMissing", &[CRIO]).fatal);
    host.listen(CRIO);
    host.stub_with(CHECKS, |host, line| {
        (i32::from(!host.text(line.rsplit(' ').next().unwrap()).contains(CRIO)), String::new())
    });
    let report = host.preflight(&requirements).await;
    assert_eq!((report.container_runtime.as_str(), report.passes()), ("cri-o 1.34.3", true));
    for (requirements, socket) in [(requirements, CRIO), (worker(), CONTAINERD)] {
        failures::run(&host, &requirements, instruction::JobKind::Reset).await;
        let last = host.calls.lock().unwrap().pop().unwrap();
        assert_eq!(last, format!("kubeadm reset -f --skip-phases=remove-etcd-member --cri-socket=unix://{socket}"));
    }
}

#[tokio::test]
async fn control_plane_fails_preflight_if_its_etcd_data_directory_is_not_empty() {
    let host = TestHost::new();
    fs::create_dir_all(host.at("/var/lib/etcd/lost+found")).unwrap();
    let report = host.preflight(&control_plane()).await;
    assert!(
        found(&report, "EtcdDirectory", &["/var/lib/etcd is not empty", "lost+found", "dataDir", "kubeadm reset"])
            .fatal
    );
    assert_eq!(report.leftovers, [""; 0]);
    assert!(!found(&host.preflight(&Requirements::default()).await, "EtcdDirectory", &[]).fatal);
    for requirements in [worker(), Requirements { etcd_dir: "/var/lib/etcd/data".to_owned(), ..control_plane() }] {
        assert_eq!(host.preflight(&requirements).await.findings, []);
    }
}

#[tokio::test]
async fn etcd_data_in_a_custom_directory_is_reported_as_a_leftover_of_an_earlier_join() {
    let host = TestHost::new();
    host.write("/data/etcd/member/wal/0.wal", "");
    let requirements = Requirements { etcd_dir: "/data/etcd".to_owned(), ..control_plane() };
    assert!(
        found(&host.preflight(&requirements).await, "Leftovers", &["`rm -r /data/etcd/member`", "only copy"]).fatal
    );
    found(&host.preflight(&Requirements::default()).await, "EtcdData", &["`rm -r /data/etcd/member`"]);
    host.remove_all("/data/etcd/member").unwrap();
    assert_eq!(host.preflight(&requirements).await.findings, []);
}

#[tokio::test]
async fn conflicting_kubelet_flags_fail_preflight() {
    let mut requirements = worker();
    requirements.kubelet_flags.insert("node-ip".to_owned(), "192.0.2.7".to_owned());
    let host = TestHost::new();
    let flags = "--hostname-override=rack7-u12.site.example --node-ip=198.51.100.7 --provider-id x://y";
    host.write("/etc/default/kubelet", &format!("KUBELET_EXTRA_ARGS=\"{flags}\"\n"));
    let report = host.preflight(&requirements).await;
    for (flag, record) in
        [("hostname-override=rack7", "n1"), ("node-ip=198", "192.0.2.7"), ("provider-id=x", "muster://")]
    {
        assert!(found(&report, "KubeletFlag", &["/etc/default/kubelet", flag, "contradicts", record]).fatal);
    }
    // No conflict: the same name, a comment, and an address that the node record does not set.
    host.write(
        "/etc/default/kubelet",
        "# --provider-id=x\nKUBELET_EXTRA_ARGS=--hostname-override=N1 --node-ip=10.0.0.1",
    );
    assert_eq!(host.preflight(&worker()).await.findings, []);
}

#[tokio::test]
async fn preflight_fails_if_a_port_is_in_use_and_names_the_listening_process() {
    let host = TestHost::new();
    host.take_port(6443);
    assert!(host.preflight(&worker()).await.passes(), "a worker may have a proxy for the API");
    assert!(!host.preflight(&control_plane()).await.passes());
    host.take_port(10250);
    host.stub(CHECKS, 1, "\t[ERROR Port-10250]: Port 10250 is in use");
    let own = fs::read_to_string("/proc/self/comm").unwrap();
    let report = host.preflight(&worker()).await;
    assert!(found(&report, "PortsInUse", &[own.trim(), "listens on 10250", "another cluster"]).fatal);
    assert_eq!(report.findings.len(), 1, "the port is reported only once");
}

#[tokio::test]
async fn snap_binaries_are_reported_with_hint_to_install_packages() {
    let host = TestHost::new();
    let move_to = |from: &str, to: &str| {
        fs::create_dir_all(host.at(to)).unwrap();
        for name in ["kubeadm", "kubelet", "kubectl"] {
            fs::rename(host.at(from).join(name), host.at(to).join(name)).unwrap();
        }
    };
    move_to("/usr/bin", "/snap/bin");
    let report = host.preflight(&worker()).await;
    assert!(found(&report, "KubeadmMissing", &["/snap/bin/kubeadm", "packages"]).fatal);
    assert!(!format!("{report:?}").contains("not on this machine"));
    move_to("/snap/bin", "/opt/bin");
    assert_eq!(host.preflight(&worker()).await.findings, []);
}

#[tokio::test]
async fn preflight_reports_problems_that_kubeadm_does_not_check_and_suggests_fixes() {
    type Row = (fn(&TestHost, &mut Requirements), &'static str, &'static str, bool);
    const DROP_IN: &str = "/etc/systemd/system/kubelet.service.d/20-old.conf";
    const SWAPS: &str = "Filename\n/swapfile file\n";
    let table: [Row; 16] = [
        (|b, _| b.write(DROP_IN, "Environment=\"A=--network-plugin=cni\""), "KubeletFlag", "--network-plugin", true),
        (|b, _| b.write("/etc/sysconfig/kubelet", "A=--hostname-override=$(hostname)"), "KubeletFlag", "n1", false),
        (|b, _| b.write("/proc/swaps", SWAPS), "Swap", "swapoff", true),
        (|b, _| b.write("/etc/systemd/system/multi-user.target.wants/k3s.service", ""), "OtherKubernetes", "k3s", true),
        (|_, requirements| requirements.paths.push("/etc/audit.yaml".into()), "FileMissing", "/etc/audit.yaml", true),
        (
            |_, requirements| requirements.paths.push("/run/systemd/resolve/resolv.conf".into()),
            "FileMissing",
            "resolv-conf",
            true,
        ),
        (|b, _| mount_read_only(b, "/etc"), "ReadOnly", "/etc/kubernetes", true),
        (|b, _| mount_read_only(b, "/usr"), "VolumePluginDir", "flex-volume-plugin-dir", true),
        (|_, requirements| requirements.api_address = "203.0.113.77".into(), "Address", "203.0.113.77", false),
        (|b, _| b.write("/sys/fs/cgroup/cgroup.controllers", ""), "CgroupDriver", "SystemdCgroup = true", false),
        (|b, _| b.write("/etc/kubernetes/pki/apiserver.crt", ""), "EarlierCertificates", "apiserver.crt", false),
        (|b, _| b.write("/usr/bin/kubelet", "downloaded"), "KubeletMissing", "chmod +x", true),
        (|b, _| b.stub("kubelet --version", 1, "GLIBC_2.34 not found"), "VersionUnknown", "GLIBC_2.34", true),
        (
            |b, _| b.stub(CHECKS, 1, "\t[ERROR SystemVerification]: missing required cgroups: memory"),
            "SystemVerification",
            "cgroup_enable=memory",
            true,
        ),
        (
            |b, _| b.stub(CHECKS, 0, "\t[WARNING Service-Kubelet]: kubelet service does not exist"),
            "Service-Kubelet",
            "package",
            true,
        ),
        (
            |b, _| {
                b.remove(CONTAINERD).unwrap();
                b.stub("journalctl -u containerd", 0, "containerd: failed to load TOML: (12, 3): duplicated tables");
            },
            "ContainerRuntimeMissing",
            "duplicated tables",
            true,
        ),
    ];
    for (change, check, word, fatal) in table {
        let (host, volume_plugin_dir) = (TestHost::new(), "/usr/libexec/kubernetes/exec".to_owned());
        let mut requirements =
            Requirements { refuses_swap: true, systemd_cgroups: true, volume_plugin_dir, ..control_plane() };
        change(&host, &mut requirements);
        let report = host.preflight(&requirements).await;
        assert_eq!((found(&report, check, &[word]).fatal, report.findings.len()), (fatal, 1), "{report:#?}");
    }
    let host = TestHost::new();
    host.write("/proc/swaps", SWAPS);
    let allowed = Requirements { refuses_swap: true, ignored: vec!["swap".to_owned()], ..worker() };
    assert!(host.preflight(&allowed).await.passes() && host.preflight(&worker()).await.passes());
}

fn mount_read_only(host: &TestHost, top: &'static str) {
    host.volumes.lock().unwrap().push((top, Volume { read_only: true, ..Volume::default() }));
}

/// With a single disk, kubelets 1.33.4 and 1.34.3 report `DiskPressure` at 13% free.
#[tokio::test]
async fn disk_space_warning_matches_kubelet_eviction_thresholds() {
    for (top, space, free_inodes_percent, expected) in [
        ("/", 15, Some(5), None),
        ("/", 14, Some(5), Some("/var/lib/containerd has 14 % of its space")),
        ("/", 50, Some(4), Some("/var/lib/kubelet has 4 % of its inodes")),
        ("/", 50, None, None),
        ("/var/lib/kubelet", 10, None, None),
        ("/var/lib/kubelet", 9, None, Some("/var/lib/kubelet has 9 % of its space")),
        // This machine has no CRI-O.
        ("/var/lib/containers", 1, None, None),
    ] {
        let host = TestHost::new();
        host.write("/var/lib/containerd/meta.db", "");
        let volume = Volume { free_space_percent: Some(space), free_inodes_percent, ..Volume::default() };
        host.volumes.lock().unwrap().push((top, volume));
        let report = host.preflight(&worker()).await;
        match expected {
            Some(expected) => assert!(!found(&report, "DiskSpace", &[expected]).fatal),
            None => assert!(report.findings.is_empty(), "{report:#?}"),
        }
    }
}
