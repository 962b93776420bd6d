//! Tests for the preflight checks that block a join before any secret is sent to the machine.

use tokio_stream::StreamExt as _;

use super::*;
use crate::preflight::NOT_CHECKED;

const CHECKS: &str = "kubeadm init phase preflight";

/// Starts a gRPC server with no services at `path`, like Docker's containerd with CRI disabled.
fn serve_no_cri(bench: &Bench, path: &str) {
    bench.sockets.lock().unwrap().retain(|socket| socket.local_addr().unwrap().as_pathname() != Some(&bench.at(path)));
    let listener = bench.bind(path);
    let (accepted, incoming) = tokio::sync::mpsc::channel(4);
    tokio::spawn(async move { while accepted.send(listener.accept().await).await.is_ok() {} });
    let incoming = tokio_stream::wrappers::ReceiverStream::new(incoming).map(|one| one.map(|(stream, _)| stream));
    let routes = tonic::service::Routes::default();
    tokio::spawn(tonic::transport::Server::builder().add_routes(routes).serve_with_incoming(incoming));
}

#[tokio::test]
async fn healthy_machine_has_no_findings_once_requirements_are_known() {
    let bench = Bench::new();
    let report = Kubeadm::new(bench.clone()).preflight(JoinProgress::default()).await;
    assert!(report.passes() && report.finding(NOT_CHECKED).is_some());
    for needs in [worker(), control_plane(), Requirements::default()] {
        assert_eq!(bench.preflight(&needs).await.findings, []);
    }
    assert_eq!(bench.calls.lock().unwrap().iter().filter(|call| call.starts_with(CHECKS)).count(), 3);
    assert!(!bench.is_filled_dir("/run/muster"));
}

#[tokio::test]
async fn runtime_without_cri_fails_preflight_with_hint() {
    let bench = Bench::new();
    serve_no_cri(&bench, CONTAINERD);
    bench.write("/etc/containerd/config.toml", "disabled_plugins = [\"cri\"]\n");
    let report = bench.preflight(&worker()).await;
    let words = ["\"cri\" from disabled_plugins in /etc/containerd/config.toml", "restart containerd"];
    assert!(found(&report, "ContainerRuntimeWithoutCri", &words).fatal);
    // Docker's containerd is acceptable if another runtime provides CRI.
    bench.listen(CRIO);
    let report = bench.preflight(&worker()).await;
    assert_eq!((report.cri_socket.as_str(), report.passes()), (CRIO, true));
}

#[tokio::test]
async fn configured_cri_socket_is_used_by_preflight_and_reset() {
    let bench = Bench::new();
    let needs = Requirements { cri_socket: CRIO.to_owned(), ..worker() };
    assert!(found(&bench.preflight(&needs).await, "ContainerRuntimeMissing", &[CRIO]).fatal);
    bench.listen(CRIO);
    bench.does(CHECKS, |bench, line| {
        (i32::from(!bench.text(line.rsplit(' ').next().unwrap()).contains(CRIO)), String::new())
    });
    let report = bench.preflight(&needs).await;
    assert_eq!((report.container_runtime.as_str(), report.passes()), ("cri-o 1.34.3", true));
    for (needs, socket) in [(needs, CRIO), (worker(), CONTAINERD)] {
        super::failures::run(&bench, &needs, crate::instruction::JobKind::Reset).await;
        let last = bench.calls.lock().unwrap().pop().unwrap();
        assert_eq!(last, format!("kubeadm reset -f --skip-phases=remove-etcd-member --cri-socket=unix://{socket}"));
    }
}

#[tokio::test]
async fn non_empty_etcd_directory_is_reported_but_not_as_leftover() {
    let bench = Bench::new();
    fs::create_dir_all(bench.at("/var/lib/etcd/lost+found")).unwrap();
    let report = bench.preflight(&control_plane()).await;
    assert!(
        found(&report, "EtcdFolder", &["/var/lib/etcd is not empty", "lost+found", "dataDir", "kubeadm reset"]).fatal
    );
    assert_eq!(report.leftovers, [""; 0]);
    assert!(!found(&bench.preflight(&Requirements::default()).await, "EtcdFolder", &[]).fatal);
    for needs in [worker(), Requirements { etcd_dir: "/var/lib/etcd/data".to_owned(), ..control_plane() }] {
        assert_eq!(bench.preflight(&needs).await.findings, []);
    }
}

#[tokio::test]
async fn etcd_data_in_custom_directory_is_reported_as_leftover() {
    let bench = Bench::new();
    bench.write("/data/etcd/member/wal/0.wal", "");
    let needs = Requirements { etcd_dir: "/data/etcd".to_owned(), ..control_plane() };
    assert!(found(&bench.preflight(&needs).await, "Leftovers", &["`rm -r /data/etcd/member`", "only copy"]).fatal);
    found(&bench.preflight(&Requirements::default()).await, "EtcdData", &["`rm -r /data/etcd/member`"]);
    bench.remove_all("/data/etcd/member").unwrap();
    assert_eq!(bench.preflight(&needs).await.findings, []);
}

#[tokio::test]
async fn conflicting_kubelet_flags_fail_preflight() {
    let mut needs = worker();
    needs.kubelet_flags.insert("node-ip".to_owned(), "192.0.2.7".to_owned());
    let bench = Bench::new();
    let flags = "--hostname-override=rack7-u12.site.example --node-ip=198.51.100.7 --provider-id x://y";
    bench.write("/etc/default/kubelet", &format!("KUBELET_EXTRA_ARGS=\"{flags}\"\n"));
    let report = bench.preflight(&needs).await;
    for (flag, record) in
        [("hostname-override=rack7", "n1"), ("node-ip=198", "192.0.2.7"), ("provider-id=x", "muster://")]
    {
        assert!(found(&report, "KubeletFlag", &["/etc/default/kubelet", flag, "contradicts", record]).fatal);
    }
    // No conflict: the same name, a comment, and an address that the node record does not set.
    bench.write(
        "/etc/default/kubelet",
        "# --provider-id=x\nKUBELET_EXTRA_ARGS=--hostname-override=N1 --node-ip=10.0.0.1",
    );
    assert_eq!(bench.preflight(&worker()).await.findings, []);
}

#[tokio::test]
async fn port_in_use_fails_preflight_and_names_process() {
    let bench = Bench::new();
    bench.take_port(6443);
    assert!(bench.preflight(&worker()).await.passes(), "a worker may have a proxy for the API");
    assert!(!bench.preflight(&control_plane()).await.passes());
    bench.take_port(10250);
    bench.says(CHECKS, 1, "\t[ERROR Port-10250]: Port 10250 is in use");
    let own = fs::read_to_string("/proc/self/comm").unwrap();
    let report = bench.preflight(&worker()).await;
    assert!(found(&report, "PortsInUse", &[own.trim(), "listens on 10250", "another cluster"]).fatal);
    assert_eq!(report.findings.len(), 1, "the port is reported only once");
}

#[tokio::test]
async fn snap_binaries_are_reported_with_hint_to_install_packages() {
    let bench = Bench::new();
    let move_to = |from: &str, to: &str| {
        fs::create_dir_all(bench.at(to)).unwrap();
        for name in ["kubeadm", "kubelet", "kubectl"] {
            fs::rename(bench.at(from).join(name), bench.at(to).join(name)).unwrap();
        }
    };
    move_to("/usr/bin", "/snap/bin");
    let report = bench.preflight(&worker()).await;
    assert!(found(&report, "KubeadmMissing", &["/snap/bin/kubeadm", "packages"]).fatal);
    assert!(!format!("{report:?}").contains("not on this machine"));
    move_to("/snap/bin", "/opt/bin");
    assert_eq!(bench.preflight(&worker()).await.findings, []);
}

#[tokio::test]
async fn problems_missed_by_kubeadm_are_reported_with_hints() {
    type Row = (fn(&Bench, &mut Requirements), &'static str, &'static str, bool);
    const DROP_IN: &str = "/etc/systemd/system/kubelet.service.d/20-old.conf";
    const SWAPS: &str = "Filename\n/swapfile file\n";
    let table: [Row; 16] = [
        (|b, _| b.write(DROP_IN, "Environment=\"A=--network-plugin=cni\""), "KubeletFlag", "--network-plugin", true),
        (|b, _| b.write("/etc/sysconfig/kubelet", "A=--hostname-override=$(hostname)"), "KubeletFlag", "n1", false),
        (|b, _| b.write("/proc/swaps", SWAPS), "Swap", "swapoff", true),
        (|b, _| b.write("/etc/systemd/system/multi-user.target.wants/k3s.service", ""), "OtherKubernetes", "k3s", true),
        (|_, needs| needs.paths.push("/etc/audit.yaml".into()), "FileMissing", "/etc/audit.yaml", true),
        (|_, needs| needs.paths.push("/run/systemd/resolve/resolv.conf".into()), "FileMissing", "resolv-conf", true),
        (|b, _| mount_read_only(b, "/etc"), "ReadOnly", "/etc/kubernetes", true),
        (|b, _| mount_read_only(b, "/usr"), "VolumePluginDir", "flex-volume-plugin-dir", true),
        (|_, needs| needs.api_address = "203.0.113.77".into(), "Address", "203.0.113.77", false),
        (|b, _| b.write("/sys/fs/cgroup/cgroup.controllers", ""), "CgroupDriver", "SystemdCgroup = true", false),
        (|b, _| b.write("/etc/kubernetes/pki/apiserver.crt", ""), "EarlierCertificates", "apiserver.crt", false),
        (|b, _| b.write("/usr/bin/kubelet", "downloaded"), "KubeletMissing", "chmod +x", true),
        (|b, _| b.says("kubelet --version", 1, "GLIBC_2.34 not found"), "VersionUnknown", "GLIBC_2.34", true),
        (
            |b, _| b.says(CHECKS, 1, "\t[ERROR SystemVerification]: missing required cgroups: memory"),
            "SystemVerification",
            "cgroup_enable=memory",
            true,
        ),
        (
            |b, _| b.says(CHECKS, 0, "\t[WARNING Service-Kubelet]: kubelet service does not exist"),
            "Service-Kubelet",
            "package",
            true,
        ),
        (
            |b, _| {
                b.remove(CONTAINERD).unwrap();
                b.says("journalctl -u containerd", 0, "containerd: failed to load TOML: (12, 3): duplicated tables");
            },
            "ContainerRuntimeMissing",
            "duplicated tables",
            true,
        ),
    ];
    for (change, check, word, fatal) in table {
        let (bench, volume_plugin_dir) = (Bench::new(), "/usr/libexec/kubernetes/exec".to_owned());
        let mut needs =
            Requirements { refuses_swap: true, systemd_cgroups: true, volume_plugin_dir, ..control_plane() };
        change(&bench, &mut needs);
        let report = bench.preflight(&needs).await;
        assert_eq!((found(&report, check, &[word]).fatal, report.findings.len()), (fatal, 1), "{report:#?}");
    }
    let bench = Bench::new();
    bench.write("/proc/swaps", SWAPS);
    let allowed = Requirements { refuses_swap: true, ignored: vec!["swap".to_owned()], ..worker() };
    assert!(bench.preflight(&allowed).await.passes() && bench.preflight(&worker()).await.passes());
}

fn mount_read_only(bench: &Bench, top: &'static str) {
    bench.volumes.lock().unwrap().push((top, Volume { read_only: true, ..Volume::default() }));
}

/// With a single disk, kubelets 1.33.4 and 1.34.3 report `DiskPressure` at 13% free.
#[tokio::test]
async fn disk_space_warning_matches_kubelet_eviction_thresholds() {
    for (top, space, free_inodes_percent, said) in [
        ("/", 15, Some(5), None),
        ("/", 14, Some(5), Some("/var/lib/containerd has 14 % of its space")),
        ("/", 50, Some(4), Some("/var/lib/kubelet has 4 % of its inodes")),
        ("/", 50, None, None),
        ("/var/lib/kubelet", 10, None, None),
        ("/var/lib/kubelet", 9, None, Some("/var/lib/kubelet has 9 % of its space")),
        // This machine has no CRI-O.
        ("/var/lib/containers", 1, None, None),
    ] {
        let bench = Bench::new();
        bench.write("/var/lib/containerd/meta.db", "");
        let volume = Volume { free_space_percent: Some(space), free_inodes_percent, ..Volume::default() };
        bench.volumes.lock().unwrap().push((top, volume));
        let report = bench.preflight(&worker()).await;
        match said {
            Some(said) => assert!(!found(&report, "DiskSpace", &[said]).fatal),
            None => assert!(report.findings.is_empty(), "{report:#?}"),
        }
    }
}
