//! Preflight checks: verifies that a machine meets kubeadm's requirements.

mod automatic_updates;
mod changes;
mod checks;
mod description;
mod firewall;
mod inspect;
mod joined;
mod kubeadm_checks;
mod machine;
pub(super) mod network;
mod network_manager;
mod pod_network;
mod reachability;
mod runtime;
mod service_proxy;
mod system;

use muster_model::facts::WAS_RESET;

use crate::clients::api;
use crate::host::commands::{cached_output, mk_call, version_line};
use crate::host::{Host, manifests};
use crate::jobs::configuration::host::HostRecord;
use crate::jobs::kubeadm::{Kubeadm, Scrubber, ca_bundles, change_detection, existing_node, hints, logs};
use crate::jobs::{reboot, virtual_ip};
use crate::preflight::{Finding, JoinProgress, NOT_CHECKED, Preflight, Requirements, kubelet_down};
use crate::report::{Failure, MESSAGE_BYTES_MAX, clip};

/// The default ports of the control plane and the kubelet.
const PORTS: &[u16] = &[2379, 2380, 6443, 10250, 10257, 10259];

/// The arguments with which kubeadm prints its version.
const KUBEADM_VERSION: &[&str] = &["version", "-o", "short"];

impl Kubeadm {
    /// Returns a warning with the kubelet's last fatal error, if the kubelet is down.
    pub(crate) async fn kubelet_finding(&self) -> Option<Finding> {
        let mut down = self.is_kubelet_down().await.then(kubelet_down)?;
        down.message += &logs::last_kubelet_error(self.host.as_ref()).await;
        Some(Finding { fix: hints::hint_for_message(&down.message).unwrap_or_default().to_owned(), ..down })
    }

    async fn joined_findings(&self, requirements: &Requirements, report: &Preflight) -> Vec<Finding> {
        let mut findings = joined::findings(self.host.as_ref(), requirements, report).await;
        findings.extend(self.service_proxy_finding().await);
        findings
    }

    /// Returns the part of a joined node's report that can change without a change to kubeadm's files.
    async fn check_host(&self) -> Preflight {
        let (host, requirements) = (self.host.as_ref(), self.requirements().unwrap_or_default());
        let mut report = description::describe(host);
        runtime::inspect(host, &requirements, &mut report).await;
        report.findings = Box::pin(self.joined_findings(&requirements, &report)).await;
        joined::add_kubelet_trust_to(host, &mut report);
        report
    }

    /// Checks whether a joined node's last report no longer describes its operating system.
    pub(crate) async fn has_host_changed(&self) -> bool {
        let reported = self.checking.lock().await;
        self.is_member() && *reported != Box::pin(self.check_host()).await
    }

    /// Adds the checks that a joined node fails to the error of its job, which they may have caused.
    pub(crate) async fn explain(&self, mut failure: Failure) -> Failure {
        if !self.host.exists(api::KUBELET) {
            return failure;
        }
        let findings = Box::pin(self.check_host()).await.findings;
        let causes: String =
            findings.iter().map(|it| format!("; the check {} fails: {}", it.check, it.message)).collect();
        let causes = clip(&causes, MESSAGE_BYTES_MAX / 3);
        failure.message = clip(&failure.message, MESSAGE_BYTES_MAX - causes.len()) + &causes;
        failure
    }

    /// Runs the preflight checks and returns the report.
    pub async fn preflight(&self, progress: JoinProgress) -> Preflight {
        let mut reported = self.checking.lock().await;
        let host = self.host.as_ref();
        let received = self.requirements();
        let requirements = received.clone().unwrap_or_default();
        let own_port = Some(requirements.api_port).filter(|port| *port != 0 && !PORTS.contains(port));
        let (kubeadm_version, kubelet, kubectl, join_help) = tokio::join!(
            version_line(host, "kubeadm", KUBEADM_VERSION),
            version_line(host, "kubelet", &["--version"]),
            version_line(host, "kubectl", &["version", "--client"]),
            cached_output(host, "kubeadm", &["join", "--help"]),
        );
        let description = description::describe(host);
        let mut report = Preflight {
            kubeadm_version,
            kubelet_version: last_word(&kubelet),
            kubectl_version: last_word(&kubectl),
            ports_in_use: PORTS.iter().copied().chain(own_port).filter(|port| host.port_in_use(*port)).collect(),
            leftovers: self.traces(),
            joined: progress.joined && self.is_member(),
            image_archives: change_detection::imported_archives(host),
            join_phases: join_phases(&join_help),
            host_digest: HostRecord::load(host).digest().to_owned(),
            ..description.clone()
        };
        let of_runtime = runtime::inspect(host, &requirements, &mut report).await;
        let custom_etcd_dir = self.custom_etcd_data_dir().filter(|path| host.exists(path));
        let holds_etcd = holds_etcd(host) || custom_etcd_dir.is_some();
        report.findings = findings(&report, progress, |program| host.has_program(program), holds_etcd);
        report.findings.extend(of_runtime);
        for finding in &mut report.findings {
            add_details(host, finding, &requirements, custom_etcd_dir.as_deref()).await;
        }
        if !progress.joined && !progress.begun {
            Box::pin(add_pre_join_findings(host, received.as_ref(), &mut report)).await;
        }
        if report.joined {
            self.control_plane().add_to(&mut report);
        }
        if report.joined {
            // The kubelet may be configured for swap.
            report.findings.retain(|finding| finding.check != "Swap");
            let findings = Box::pin(self.joined_findings(&requirements, &report)).await;
            let (cri_socket, container_runtime) = (report.cri_socket.clone(), report.container_runtime.clone());
            *reported = Preflight { container_runtime, cri_socket, findings, ..description };
            joined::add_kubelet_trust_to(host, &mut reported);
            report.ca_pins.clone_from(&reported.ca_pins);
            report.has_foreign_kubelet_certificate = reported.has_foreign_kubelet_certificate;
            report.findings.extend(reported.findings.iter().cloned().chain(manifest_copy_finding(&report)));
            report.sandbox_image =
                Box::pin(machine::sandbox_image(host, &requirements, &report)).await.unwrap_or_default();
            report.api_server_version = change_detection::api_server_version(host);
            report.signing_duration = change_detection::signing_duration(host);
            report.upgraded_ms = change_detection::upgraded_ms(host);
            report.kubelet_flags_digest = change_detection::kubelet_flags_digest(host);
            Box::pin(self.add_configuration_to(&mut report)).await;
            report.findings.extend(ca_bundles::finding(host));
            report.findings.extend(Box::pin(reboot::finding(host, &self.reboot_cache)).await);
            report.findings.extend(reboot::kernel::failed_boot(host));
            report.runtime_files = change_detection::bundled_runtime_files(host);
            report.pending_updates = self.pending_updates();
        }
        if report.joined {
            report.findings.extend(Box::pin(self.kubelet_finding()).await);
        }
        report.virtual_ips = Box::pin(virtual_ip::observe(host)).await;
        // Set last, because the server compares it with its own clock.
        report.agent_unix_ms = host.unix_ms();
        report
    }
}

/// Returns a message if the container runtime lacks the kube-proxy image of Kubernetes `version` and
/// cannot reach the registry of `image_repository`.
pub(crate) async fn unreachable_registry(host: &dyn Host, image_repository: &str, version: &str) -> Option<String> {
    let (image_repository, kubernetes_version) = (image_repository.to_owned(), version.to_owned());
    let requirements = Requirements { image_repository, kubernetes_version, ..Requirements::default() };
    let mut report = Preflight::default();
    runtime::inspect(host, &requirements, &mut report).await;
    let mut messages =
        machine::network_findings(host, &requirements, &report).await.into_iter().map(|it| it.to_string());
    messages.find(|message| message.contains("/kube-proxy:"))
}

/// Returns a message for each unreachable registry of those `images` that the container runtime lacks.
pub(crate) async fn unreachable_registries(host: &dyn Host, images: &[String]) -> Vec<String> {
    let (requirements, mut report) = (Requirements::default(), Preflight::default());
    runtime::inspect(host, &requirements, &mut report).await;
    let mut checks = checks::Checks { host, requirements: &requirements, report: &report, findings: Vec::new() };
    let targets =
        checks.registries_of(images.iter().map(|image| (image.clone(), "add the image to the bundle")).collect()).await;
    checks.connect(targets).await;
    checks.findings.into_iter().map(|finding| finding.to_string()).collect()
}

/// Adds the findings of the checks that apply only before a join has begun.
async fn add_pre_join_findings(host: &dyn Host, received: Option<&Requirements>, report: &mut Preflight) {
    if let Some(member) = existing_node::member_finding(host, received) {
        // The checks for a join would report the running Node's own files and ports.
        report.findings.retain(|finding| finding.check != "Leftovers");
        report.findings.insert(0, member);
        if received.is_some() {
            return;
        }
    }
    let Some(requirements) = received else {
        let message = "most checks are skipped until the cluster's settings are known".to_owned();
        report.findings.push(Finding { check: NOT_CHECKED.to_owned(), message, fatal: false, ..Finding::default() });
        return;
    };
    let own = machine::findings(host, requirements, report).await;
    report.findings.retain(|general| !own.iter().any(|finding| finding.check == general.check));
    report.findings.extend(own);
    let kubeadms = kubeadm_checks::findings(host, requirements, report).await;
    report.findings.extend(kubeadms);
}

/// Extends a finding's message with details about its cause.
async fn add_details(host: &dyn Host, finding: &mut Finding, requirements: &Requirements, etcd_data: Option<&str>) {
    let Finding { check, message, .. } = finding;
    let program = if message.starts_with("kubeadm") { "kubeadm" } else { "kubelet" };
    match check.as_str() {
        "KubeadmMissing" | "KubeletMissing" => {
            if let Some(why) = misplaced_binary_hint(host, program) {
                *message = why;
            }
        }
        "VersionUnknown" => {
            let arguments = if program == "kubeadm" { KUBEADM_VERSION } else { &["--version"] };
            let printed = match host.run(mk_call(program, arguments), &mut |_| {}).await {
                Ok(output) => output.error_line().cloned(),
                Err(error) => {
                    Some(format!("{error}. It may be built for another architecture, or be on a noexec mount"))
                }
            };
            message.extend(printed.map(|printed| format!(": {}", Scrubber::default().foreign_line(&printed))));
        }
        "ContainerRuntimeMissing" => {
            if !requirements.cri_socket.is_empty() {
                *message = format!(
                    "no container runtime answers at {}, the criSocket of the cluster file: start it, or correct that",
                    requirements.cri_socket
                );
            }
            *message += &logs::last_runtime_error(host).await;
        }
        "Leftovers" => {
            let advice = |path| format!(". `kubeadm reset` may leave {path}; if no cluster needs it: `rm -r {path}`");
            message.extend(etcd_data.map(advice));
        }
        _ => {}
    }
}

/// Looks for an unusable installation of `program` (a snap, not executable, or outside `PATH`), and
/// describes the problem and its fix.
fn misplaced_binary_hint(host: &dyn Host, program: &str) -> Option<String> {
    let find = |dirs: &[&str]| dirs.iter().map(|dir| format!("{dir}/{program}")).find(|path| host.exists(path));
    if let Some(path) = find(&["/snap/bin", "/var/lib/snapd/snap/bin"]) {
        return Some(format!(
            "{path} is a snap, and kubeadm cannot start a snap's kubelet: run `snap remove {program}`, and install \
             the packages from pkgs.k8s.io"
        ));
    }
    if let Some(path) = find(&["/usr/local/bin", "/usr/bin", "/opt/bin"]) {
        return Some(format!("{path} can't be run: make it executable with `chmod +x`, or install it again"));
    }
    let path = find(&["/root/bin", "/root/.local/bin", "/opt/kubernetes/bin", "/home/linuxbrew/.linuxbrew/bin"])?;
    Some(format!(
        "{path} is not in the PATH of services: move it to /usr/local/bin or /opt/bin, or install its package"
    ))
}

/// Returns findings for basic problems in `report`, such as a missing binary, no container runtime
/// or enabled swap. `has` checks whether a program is installed.
fn findings(report: &Preflight, progress: JoinProgress, has: impl Fn(&str) -> bool, holds_etcd: bool) -> Vec<Finding> {
    let mut findings = Vec::new();
    let is_unjoined = !progress.joined && !progress.begun;
    let mut find = |found: bool, check: &str, fatal, message: &str| {
        if found {
            findings.push(Finding {
                check: check.to_owned(),
                message: message.to_owned(),
                fatal,
                ..Finding::default()
            });
        }
    };
    for (program, version, missing) in
        [("kubeadm", &report.kubeadm_version, "KubeadmMissing"), ("kubelet", &report.kubelet_version, "KubeletMissing")]
    {
        let (check, problem) = if has(program) {
            (
                "VersionUnknown",
                "is on this machine, but failed or took too long to print its version; the check will be retried",
            )
        } else {
            (missing, "is not on this machine: install it")
        };
        find(version.is_empty(), check, true, &format!("{program} {problem}"));
    }
    find(
        report.container_runtime.is_empty(),
        "ContainerRuntimeMissing",
        true,
        "no container runtime answers: start containerd, CRI-O or cri-dockerd",
    );
    find(
        report.swap_on,
        "Swap",
        false,
        "swap is on: turn it off, or set failSwapOn and memorySwap in the kubelet's configuration",
    );
    let advice = if holds_etcd {
        "these include etcd data, which may be a cluster's only copy: read docs/clusters/replace-control-plane.md \
         before you clean this machine"
    } else {
        "`kubeadm reset -f` removes them"
    };
    let leftovers = format!("files left from an earlier installation: {}; {advice}", report.leftovers.join(", "));
    find(!report.leftovers.is_empty() && is_unjoined, "Leftovers", true, &leftovers);
    find(
        progress.joined && !report.joined,
        WAS_RESET,
        true,
        "this machine was reset after it joined: remove its node with `muster node remove`, then approve the \
         machine to rejoin it",
    );
    findings
}

/// Checks whether the machine has etcd data. A reset would delete it, and it may be the only copy.
fn holds_etcd(host: &dyn Host) -> bool {
    host.exists("/etc/kubernetes/manifests/etcd.yaml") || host.is_nonempty_dir("/var/lib/etcd/member")
}

fn manifest_copy_finding(report: &Preflight) -> Option<Finding> {
    let copies = manifests::copies(&report.leftovers).join(", ");
    let seen =
        format!("{copies} duplicates a kubeadm static Pod, and the kubelet may run it instead of kubeadm's manifest");
    (!copies.is_empty()).then(|| Finding::warning("ManifestCopy", &seen, "move it to another directory"))
}

fn is_swap_on(host: &dyn Host) -> bool {
    // The first line is the header.
    read(host, "/proc/swaps").lines().count() > 1
}

/// Parses the names of the top-level phases from the output of `kubeadm join --help`.
pub(crate) fn join_phases(help: &[String]) -> Vec<String> {
    let is_fence = |line: &&String| line.trim() == "```";
    let listed = help.iter().skip_while(|line| !is_fence(line)).skip(1).take_while(|line| !is_fence(line));
    let own = listed.filter(|line| line.starts_with(|c: char| c.is_ascii_lowercase()));
    own.filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect()
}

fn last_word(line: &str) -> String {
    line.split_whitespace().last().unwrap_or_default().to_owned()
}

fn read(host: &dyn Host, path: &str) -> String {
    let bytes = host.read(path).unwrap_or_default();
    String::from_utf8_lossy(&bytes).trim().to_owned()
}

#[cfg(test)]
mod tests;
