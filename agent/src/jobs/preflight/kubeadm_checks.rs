//! Runs kubeadm's own preflight checks before any secret is sent to the machine. No images are
//! pulled.
//!
//! The agent runs `kubeadm init phase preflight`, even on workers. The preflight phase of `kubeadm
//! join` needs a token, and it misses leftover etcd data and a container runtime whose CRI is
//! disabled.

use std::time::Duration;

use muster_model::Cause;
use muster_model::release::minor;
use serde_json::{Value, json};

use super::firewall::FIREWALL;
use crate::host::{Call, Exit, Host};
use crate::jobs::kubeadm::{Scrubber, diagnose, hints};
use crate::preflight::{Finding, Preflight, Requirements};

/// The timeout for kubeadm's preflight checks, which normally take less than a second.
const LIMIT: Duration = Duration::from_secs(60);

/// The preflight checks that `kubeadm join` skips on a worker.
const CONTROL_PLANE_CHECKS: [&str; 6] = ["NumCPU", "Mem", "KubernetesVersion", "Port-6443", "Port-10257", "Port-10259"];
/// The preflight checks that apply only to a machine that runs etcd.
const ETCD_CHECKS: [&str; 3] = ["Port-2379", "Port-2380", "DirAvailable--var-lib-etcd"];
const FORWARDING_CHECKS: [&str; 4] = [
    "FileContent--proc-sys-net-ipv4-ip_forward",
    "FileContent--proc-sys-net-ipv6-conf-default-forwarding",
    "FileContent--proc-sys-net-bridge-bridge-nf-call-iptables",
    "FileContent--proc-sys-net-bridge-bridge-nf-call-ip6tables",
];

/// Remediation hints for kubeadm's preflight checks. Each entry is a prefix of a check's name, and
/// its hint.
const ADVICE: [(&str, &str); 11] = [
    ("FileContent--proc-sys-net-bridge", "run `modprobe br_netfilter`, and list it in /etc/modules-load.d"),
    ("FileContent--proc-sys", "set it with `sysctl -w`, and in a file in /etc/sysctl.d"),
    ("FileExisting-", "install the package that has it"),
    ("NumCPU", "add CPUs, or add NumCPU to ignorePreflightErrors in the cluster file"),
    ("Mem", "add memory, or add Mem to ignorePreflightErrors in the cluster file"),
    ("SystemVerification", "change the kernel or its arguments, or add this check to ignorePreflightErrors"),
    (
        "Firewalld",
        "open these ports and the network plugin's ports with `firewall-cmd --permanent --add-port`, and reload",
    ),
    ("KubeletVersion", "install the kubelet at the cluster's version"),
    ("IsPrivilegedUser", "run the agent as root"),
    ("HTTPProxy", "add the cluster's addresses to NO_PROXY"),
    ("Service-Kubelet", "kubeadm needs the `kubelet` service: install the kubelet package, which provides it"),
];

/// Runs kubeadm's checks and returns their findings, except those already covered by `report`.
pub(super) async fn findings(host: &dyn Host, requirements: &Requirements, report: &Preflight) -> Vec<Finding> {
    let minor = minor(&report.kubeadm_version);
    // Before 1.22, kubeadm has no option to skip image pulls.
    let Some(minor) = minor.filter(|minor| *minor >= 22 && !requirements.ignores("all")) else { return Vec::new() };
    // `muster-agent preflight` may run concurrently with the service.
    let path = format!("/run/muster/preflight-{}.yaml", std::process::id());
    let call = Call::new("kubeadm", &["init", "phase", "preflight", "--config", &path], LIMIT);
    let run_result = match host.write_atomic(&path, 0o600, configuration(requirements, report, minor).as_bytes()) {
        Ok(()) => host.run(call, &mut |_| {}).await,
        Err(error) => Err(error),
    };
    drop(host.remove(&path));
    let failed =
        |message: String, fatal| Finding { check: "KubeadmPreflight".to_owned(), message, fatal, ..Finding::default() };
    let output = match run_result {
        Ok(output) if matches!(output.exit, Exit::Code(Some(_))) => output,
        Ok(_) => return vec![failed("kubeadm's checks did not finish and will be retried".to_owned(), true)],
        Err(error) => return vec![failed(format!("kubeadm's checks could not be run with {path}: {error}"), true)],
    };
    let lines: Vec<String> = output.lines.iter().map(|line| Scrubber::default().foreign_line(line)).collect();
    let mut findings: Vec<Finding> = lines.iter().filter_map(|line| finding(line, requirements)).collect();
    if !output.succeeded() && !lines.iter().any(|line| line.contains("[ERROR ")) {
        let found = diagnose(lines.iter().map(String::as_str));
        let last = output.error_line().map(|line| Scrubber::default().foreign_line(line));
        // The server checks version skew and gives a better hint.
        let fatal = !lines.iter().any(|line| line.contains("this version of kubeadm only supports"));
        let is_known = found.as_ref().is_some_and(|found| found.cause == Cause::ContainerRuntime)
            && report.findings.iter().any(|finding| finding.check.starts_with("ContainerRuntime"));
        let detail = found.map(|found| found.message).or(last).unwrap_or_default();
        let detail = if lines.iter().any(|line| line.contains("no default routes found")) {
            "this machine has no default route for its API server: set the node's `address` in the cluster file"
                .to_owned()
        } else {
            detail
        };
        findings.extend((!is_known).then(|| failed(format!("kubeadm refuses this machine: {detail}"), fatal)));
    }
    findings.retain(|finding| !is_already_reported(&finding.check, report));
    findings
}

/// Checks whether the agent's own checks have already added to `report` the problem that kubeadm's
/// preflight check `check` detects.
fn is_already_reported(check: &str, report: &Preflight) -> bool {
    let holds = |own: &str| report.finding(own).is_some_and(|finding| finding.fatal);
    match check.split('-').next() {
        Some("Port") => holds("PortsInUse"),
        Some("DirAvailable") => holds("EtcdDirectory") || holds("Leftovers"),
        Some("FileAvailable") => holds("Leftovers"),
        Some("CRI" | "ContainerRuntimeVersion") => {
            holds("ContainerRuntimeMissing") || holds("ContainerRuntimeWithoutCri")
        }
        Some("Firewalld") => holds(FIREWALL),
        Some("KubeletVersion") => report.kubelet_version.is_empty(),
        _ => false,
    }
}

/// Parses a line of kubeadm's preflight output, such as `[ERROR Name]: text`, into a finding.
/// Returns `None` for a warning that is unlikely to cause a failure later.
fn finding(line: &str, requirements: &Requirements) -> Option<Finding> {
    let (head, text) = line.trim_start().strip_prefix('[')?.split_once("]: ")?;
    let (level, check) = head.split_once(' ')?;
    let begins = |starts: &[&str]| starts.iter().any(|start| check.starts_with(start));
    let is_of_interest = begins(&["FileContent", "Service-Kubelet", "Firewalld"])
        || (requirements.is_control_plane() && begins(&["HTTPProxy"]))
        || (requirements.role.is_none() && begins(&["NumCPU", "Mem"]));
    let fatal = match level {
        "ERROR" => true,
        // kubeadm only warns about this, and then waits 4 minutes for the kubelet.
        "WARNING" if is_of_interest && !requirements.ignores(check) => text.contains("service does not exist"),
        _ => return None,
    };
    let advice = ADVICE.iter().find(|(start, _)| check.starts_with(start));
    let pattern_hint = hints::hint_for_message(text).filter(|_| check == "SystemVerification");
    let advice = pattern_hint.or(advice.map(|(_, advice)| *advice));
    let fallback = format!("fix this, or add {check} to ignorePreflightErrors in the cluster file");
    Some(Finding { fatal, ..Finding::warning(check, text, advice.unwrap_or(&fallback)) })
}

/// Renders a minimal kubeadm configuration for running kubeadm's preflight checks. The output is
/// JSON, which is valid YAML.
fn configuration(requirements: &Requirements, report: &Preflight, minor: u32) -> String {
    let mut ignored: Vec<&str> = requirements.ignored.iter().map(String::as_str).collect();
    for (is_spared, checks) in [
        (!requirements.is_control_plane(), &CONTROL_PLANE_CHECKS[..]),
        (requirements.etcd_dir.is_empty(), &ETCD_CHECKS),
        (requirements.forwarding_is_optional, &FORWARDING_CHECKS),
    ] {
        ignored.extend(checks.iter().filter(|_| is_spared));
    }
    let api = if minor >= 31 { "kubeadm.k8s.io/v1beta4" } else { "kubeadm.k8s.io/v1beta3" };
    let or = |text: &str, fallback: &str| Value::from(if text.is_empty() { fallback } else { text });
    // Without an address, kubeadm requires a default route, which a worker does not need.
    let placeholder = if requirements.is_control_plane() { "" } else { "192.0.2.1" };
    let socket = if report.cri_socket.is_empty() { "/run/containerd/containerd.sock" } else { &report.cri_socket };
    let init = json!({
        "apiVersion": api,
        "kind": "InitConfiguration",
        "localAPIEndpoint": {"advertiseAddress": or(&requirements.api_address, placeholder), "bindPort": requirements.api_port},
        "nodeRegistration": {
            // kubeadm resolves the name only for a warning, and the lookup can take many seconds.
            "name": "localhost",
            "criSocket": format!("unix://{socket}"),
            "imagePullPolicy": "Never",
            "ignorePreflightErrors": ignored,
        },
    });
    let cluster = json!({
        "apiVersion": api,
        "kind": "ClusterConfiguration",
        // Without a version, kubeadm fetches one from the internet.
        "kubernetesVersion": or(&requirements.kubernetes_version, &report.kubeadm_version),
        "networking": {"serviceSubnet": requirements.service_subnet},
        "etcd": {"local": {"dataDir": requirements.etcd_dir}},
    });
    format!("---\n{init}\n---\n{cluster}\n")
}
