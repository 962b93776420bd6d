//! Checks that a machine has what kubeadm will need.

use std::time::Duration;

use tokio_util::sync::CancellationToken;

use crate::host::{Call, Host};
use crate::kubeadm::{Kubeadm, kubelet_certificate, manifests};
use crate::preflight::{Finding, Preflight, Standing, kubelet_down};

/// Ports of a control plane and a kubelet.
const PORTS: &[u16] = &[2379, 2380, 6443, 10250, 10257, 10259];

/// Sockets of container runtimes, in kubeadm's order.
const SOCKETS: &[(&str, &str)] = &[
    ("containerd", "/run/containerd/containerd.sock"),
    ("cri-o", "/run/crio/crio.sock"),
    ("cri-dockerd", "/run/cri-dockerd.sock"),
];

/// Where a kubelet takes device plugins. No setting moves it (`KubeletSocket` in
/// k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1).
const KUBELET_SOCKET: &str = "/var/lib/kubelet/device-plugins/kubelet.sock";
/// The usual port of a kubelet's API.
const KUBELET_PORT: u16 = 10250;

/// Programs that print their version do so at once.
const LIMIT: Duration = Duration::from_secs(20);

impl Kubeadm {
    /// Whether anything is left of a join, for a machine that has joined.
    pub fn is_member(&self) -> bool {
        !self.traces().is_empty()
    }

    /// Whether this is a member whose kubelet does not run. It starts no program, and asks for the
    /// port only if the socket does not answer.
    pub async fn lacks_kubelet(&self) -> bool {
        !self.host.answers(KUBELET_SOCKET).await && self.is_member() && !self.host.port_in_use(KUBELET_PORT)
    }

    /// Inspects the machine.
    pub async fn preflight(&self, standing: Standing) -> Preflight {
        let host = self.host.as_ref();
        let mut report = Preflight {
            kubeadm_version: first_line(host, "kubeadm", &["version", "-o", "short"]).await,
            kubelet_version: last_word(&first_line(host, "kubelet", &["--version"]).await),
            kubectl_version: last_word(&first_line(host, "kubectl", &["version", "--client"]).await),
            kernel: read(host, "/proc/sys/kernel/osrelease"),
            agent_unix_ms: host.unix_ms(),
            // The first line is the heading.
            swap_on: read(host, "/proc/swaps").lines().count() > 1,
            ports_in_use: PORTS.iter().copied().filter(|port| host.port_in_use(*port)).collect(),
            leftovers: self.traces(),
            joined: standing.joined && self.is_member(),
            join_phases: join_phases(&output(host, "kubeadm", &["join", "--help"]).await),
            ..Preflight::default()
        };
        for (name, socket) in SOCKETS {
            if host.answers(socket).await {
                report.cri_socket = (*socket).to_owned();
                report.container_runtime = runtime_version(host, name).await;
                break;
            }
        }
        report.findings = findings(&report, standing, |program| host.has_program(program), holds_etcd(host));
        report.findings.extend(of_member(host, &report));
        if report.joined && self.lacks_kubelet().await {
            report.findings.push(kubelet_down());
        }
        report
    }
}

/// The checks that the report does not pass.
fn findings(report: &Preflight, standing: Standing, has: impl Fn(&str) -> bool, holds_etcd: bool) -> Vec<Finding> {
    let mut findings = Vec::new();
    let stranger = !standing.joined && !standing.begun;
    let mut find = |found: bool, check: &str, fatal, message: &str| {
        if found {
            findings.push(Finding { check: check.to_owned(), message: message.to_owned(), fatal });
        }
    };
    for (program, version, missing) in
        [("kubeadm", &report.kubeadm_version, "KubeadmMissing"), ("kubelet", &report.kubelet_version, "KubeletMissing")]
    {
        let (check, problem) = if has(program) {
            (
                "VersionUnknown",
                "is on this machine, but failed or took too long to print its version; it is asked again",
            )
        } else {
            (missing, "is not on this machine: install it")
        };
        find(version.is_empty(), check, true, &format!("{program} {problem}"));
    }
    find(
        !has("kubectl"),
        "KubectlMissing",
        false,
        "kubectl is not on this machine: it cannot be a custodian, nor watch its own Node",
    );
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
        "among it is etcd's data, which may be the only copy that a cluster has: read docs/machines.md before you clean this machine"
    } else {
        "`kubeadm reset -f` removes it"
    };
    let leftovers = format!("left from an earlier life: {}; {advice}", report.leftovers.join(", "));
    find(!report.leftovers.is_empty() && stranger, "Leftovers", true, &leftovers);
    find(
        standing.joined && !report.joined,
        "WasReset",
        true,
        "this machine had joined, and was reset since: remove its node with `muster node remove`, then approve the machine, and it joins \
         again",
    );
    let ports: Vec<String> = report.ports_in_use.iter().map(u16::to_string).collect();
    let taken = format!("somebody listens on {}", ports.join(", "));
    find(!ports.is_empty() && stranger, "PortsInUse", false, &taken);
    findings
}

/// Whether the machine has etcd data. A reset would delete it, and the agent does not know whether
/// another member has a copy.
fn holds_etcd(host: &dyn Host) -> bool {
    host.exists("/etc/kubernetes/manifests/etcd.yaml") || host.is_filled_dir("/var/lib/etcd/member")
}

/// Problems of a joined machine that nothing else would report.
fn of_member(host: &dyn Host, report: &Preflight) -> Vec<Finding> {
    let mut findings = Vec::new();
    if report.joined && kubelet_certificate::is_broken(host) {
        let advice = if holds_etcd(host) {
            "it is a control plane: give it a new kubelet.conf, as docs/machines.md says"
        } else {
            "run `kubeadm reset -f` on the machine, remove its node with `muster node remove`, then approve the machine, and it joins again"
        };
        let message = format!(
            "its kubelet's certificate is empty or half written, as after a power cut, and the kubelet can't start: {advice}"
        );
        findings.push(Finding { check: "KubeletCertificate".to_owned(), message, fatal: true });
    }
    let copies = manifests::copies(&report.leftovers);
    if report.joined && !copies.is_empty() {
        let message = format!(
            "{} has a Pod of kubeadm's, and the kubelet may run it in place of kubeadm's own file: move it to another folder",
            copies.join(", ")
        );
        findings.push(Finding { check: "ManifestCopy".to_owned(), message, fatal: false });
    }
    findings
}

async fn runtime_version(host: &dyn Host, name: &str) -> String {
    let line = match name {
        "containerd" => first_line(host, "containerd", &["--version"]).await,
        "cri-o" => first_line(host, "crio", &["--version"]).await,
        _ => first_line(host, "cri-dockerd", &["--version"]).await,
    };
    let is_version =
        |word: &&str| word.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit()) && word.contains('.');
    let version = line.split_whitespace().find(is_version).map(|word| word.trim_start_matches('v')).unwrap_or_default();
    format!("{name} {version}").trim_end().to_owned()
}

/// The top-level phases that `kubeadm join --help` lists between its two code fences. Only those
/// can be run alone. Trying one does not tell: `kubeadm join phase ANYTHING --help` always
/// succeeds.
fn join_phases(help: &[String]) -> Vec<String> {
    let is_fence = |line: &&String| line.trim() == "```";
    let listed = help.iter().skip_while(|line| !is_fence(line)).skip(1).take_while(|line| !is_fence(line));
    let own = listed.filter(|line| line.starts_with(|c: char| c.is_ascii_lowercase()));
    own.filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect()
}

async fn first_line(host: &dyn Host, program: &'static str, arguments: &[&str]) -> String {
    output(host, program, arguments).await.first().map(|line| line.trim().to_owned()).unwrap_or_default()
}

/// What a program prints; nothing if it fails.
async fn output(host: &dyn Host, program: &'static str, arguments: &[&str]) -> Vec<String> {
    let call = Call {
        program,
        arguments: arguments.iter().map(|argument| (*argument).to_owned()).collect(),
        stdin: None,
        limit: LIMIT,
        stop: CancellationToken::new(),
    };
    match host.run(call, &mut |_| {}).await {
        Ok(output) if output.succeeded() => output.stdout,
        _ => Vec::new(),
    }
}

fn last_word(line: &str) -> String {
    line.split_whitespace().last().unwrap_or_default().to_owned()
}

fn read(host: &dyn Host, path: &str) -> String {
    let bytes = host.read(path).unwrap_or_default();
    String::from_utf8_lossy(&bytes).trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_report() -> Preflight {
        Preflight {
            kubeadm_version: "v1.36.2".to_owned(),
            kubelet_version: "v1.36.2".to_owned(),
            container_runtime: "containerd 2.1.9".to_owned(),
            ..Preflight::default()
        }
    }

    fn names(report: &Preflight) -> Vec<(&'static str, bool)> {
        names_of(report, Standing::default())
    }

    fn names_of(report: &Preflight, standing: Standing) -> Vec<(&'static str, bool)> {
        let found = findings(report, standing, |program| program == "kubectl", false).into_iter();
        found.map(|finding| (&*finding.check.leak(), finding.fatal)).collect()
    }

    #[test]
    fn a_reset_is_not_advised_where_it_would_delete_the_data_of_etcd() {
        let report = Preflight { leftovers: vec!["/var/lib/etcd".into()], ..Preflight::default() };
        for holds_etcd in [false, true] {
            let found = findings(&report, Standing::default(), |_| true, holds_etcd);
            assert_eq!(found.iter().any(|finding| finding.message.contains("kubeadm reset")), !holds_etcd);
        }
    }

    #[test]
    fn phases_that_can_be_run_alone_are_those_of_the_list_but_not_their_parts() {
        let help = |phases: &[&str]| {
            let mut lines = vec!["The \"join\" command executes the following phases:".to_owned(), "```".to_owned()];
            lines.extend(phases.iter().map(|phase| format!("{phase}   Does something")));
            lines.extend(["```", "", "Usage:", "  kubeadm join [flags]", "preflight"].map(str::to_owned));
            lines
        };
        // As kubeadm 1.33.4 and 1.34.3 list them.
        let earlier =
            ["preflight", "control-plane-prepare", "  /certs", "kubelet-start", "control-plane-join", "  /etcd"];
        let own = ["preflight", "control-plane-prepare", "kubelet-start", "control-plane-join"];
        assert_eq!(join_phases(&help(&earlier)), own);
        assert_eq!(join_phases(&help(&["kubelet-start", "etcd-join"])), ["kubelet-start", "etcd-join"]);
        assert_eq!(join_phases(&[]), Vec::<String>::new());
    }

    #[test]
    fn a_good_machine_has_no_findings() {
        assert_eq!(names(&mk_report()), []);
    }

    #[test]
    fn what_is_missing_is_fatal_and_what_kubeadm_may_tolerate_is_not() {
        let bare = Preflight { swap_on: true, ports_in_use: vec![6443], ..Preflight::default() };
        assert_eq!(
            names(&bare),
            [
                ("KubeadmMissing", true),
                ("KubeletMissing", true),
                ("ContainerRuntimeMissing", true),
                ("Swap", false),
                ("PortsInUse", false)
            ]
        );
    }

    #[test]
    fn a_program_that_is_there_and_too_slow_is_not_called_missing() {
        let slow = Preflight { kubelet_version: String::new(), ..mk_report() };
        let found = findings(&slow, Standing::default(), |_| true, false);
        assert!(matches!(&found[..], [Finding { check, fatal: true, .. }] if check == "VersionUnknown"), "{found:?}");
    }

    #[test]
    fn leftovers_are_fatal_unless_they_are_of_this_machines_own_join() {
        let left = Preflight { leftovers: vec!["/etc/kubernetes/kubelet.conf".to_owned()], ..mk_report() };
        assert_eq!(names(&left), [("Leftovers", true)]);
        let member = Preflight { joined: true, ..left.clone() };
        assert_eq!(names_of(&member, Standing { joined: true, begun: false }), []);
        assert_eq!(names_of(&mk_report(), Standing { joined: true, begun: true }), [("WasReset", true)]);
        assert_eq!(names_of(&left, Standing { joined: false, begun: true }), []);
    }
}
