//! Tests against the real kubeadm in `K8S_LAB`, in a network namespace without routes. Requires
//! root.

use std::process::Command;

use super::*;

/// Creates a host that runs real kubeadm preflight checks, after running `prepare` in the
/// namespace.
#[expect(clippy::disallowed_methods, reason = "the test reads the lab's location from the environment")]
fn with_real_kubeadm(prepare: &'static str) -> Arc<TestHost> {
    let lab = std::env::var("K8S_LAB").expect("K8S_LAB is not set; run this test with `tests/run`");
    let run = move |script: String| {
        let script = format!("PATH={lab}/bin:$PATH; ip link set lo up; {script} 2>&1");
        let output = Command::new("unshare").args(["--net", "sh", "-c", &script]).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    let host = TestHost::new();
    host.stub("kubeadm version", 0, &run("kubeadm version -o short".to_owned()).1);
    host.stub_with("kubeadm init phase", move |host, line| {
        let (command, config) = line.rsplit_once(' ').unwrap();
        run(format!("{prepare}; {command} {}", host.at(config).display()))
    });
    host
}

/// Ignores the preflight checks that the test machine itself may fail.
fn ignoring(requirements: Requirements) -> Requirements {
    let ignored = ["SystemVerification", "Service-Kubelet", "NumCPU", "Mem"].map(str::to_owned).into();
    Requirements { ignored, ..requirements }
}

#[tokio::test]
#[ignore = "e2e: needs root and kubeadm"]
async fn control_plane_without_address_or_default_route_fails_preflight() {
    let host = with_real_kubeadm("true");
    let report = host.preflight(&ignoring(control_plane())).await;
    assert!(found(&report, "KubeadmPreflight", &["no default route", "address"]).fatal);
    for requirements in [worker(), Requirements { api_address: "192.0.2.21".to_owned(), ..control_plane() }] {
        let report = host.preflight(&ignoring(requirements)).await;
        assert!(!format!("{report:?}").contains("bind address"), "{report:#?}");
    }
}

#[tokio::test]
#[ignore = "e2e: needs root and kubeadm"]
async fn disabled_ip_forwarding_is_fatal_only_for_control_plane() {
    const FORWARDING: &str = "FileContent--proc-sys-net-ipv4-ip_forward";
    let host = with_real_kubeadm("echo 0 >/proc/sys/net/ipv4/ip_forward");
    let requirements = ignoring(Requirements { api_address: "192.0.2.21".to_owned(), ..control_plane() });
    assert!(found(&host.preflight(&requirements).await, FORWARDING, &["not set to 1", "sysctl"]).fatal);
    // The runtime socket exists only under the fake root, so kubeadm cannot find it.
    host.listen("/run/none/cri.sock");
    let report =
        host.preflight(&ignoring(Requirements { cri_socket: "/run/none/cri.sock".to_owned(), ..worker() })).await;
    assert!(!found(&report, FORWARDING, &[]).fatal);
    assert!(report.findings.iter().any(|finding| finding.fatal && finding.message.contains("cri.sock")), "{report:#?}");
}
