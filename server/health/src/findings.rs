//! Converts the failed checks of machines into problems. A check needs no entry here to be reported.

use std::collections::BTreeMap;

use muster_model::claim;
use muster_model::facts::{
    ADOPTABLE, DISK_DEGRADED, FOREIGN_CA, Finding, KUBELET_CERTIFICATE, KUBELET_DOWN, WAS_RESET,
};
use muster_model::maintenance::drain::REBOOT_REQUIRED;
use muster_model::requirements::NOT_CHECKED;
use muster_proto::admin::v1::{FixStep, Node, node_maintenance::Step};
use muster_proto::enrolment::v1::Phase;
use muster_proto::fix;

use super::machines::{argument, display_name};
use super::{FleetView, Kind, Problem, Severity, maintenance, show, truncated_list};

/// The checks whose failure breaks a joined node now, each with a description and its effect. Others
/// are notices.
const BREAKING: [(&[&str], &str, &str); 18] = [
    (&["CniBinaries", "CniDirectory"], "the container runtime does not find the CNI binaries", NO_NETWORK),
    (&["CniLeftovers"], "an older CNI configuration hides the current one", NO_NETWORK),
    (&["CniConfiguration"], "the CNI configuration is invalid", NO_NETWORK),
    (&["Forwarding"], "IP forwarding is off", "Pods cannot reach the Pods of other nodes"),
    (&["ForwardDrop"], "iptables drops forwarded packets", "Pods cannot reach the Pods of other nodes"),
    (&["FirewallForwarding"], "the firewall blocks the traffic of Pods", "Pods cannot reach other Pods"),
    (&["ServiceProxy"], "Services do not work", "Pods cannot reach Services, including the cluster's DNS"),
    (&["AddressChanged"], "the IP address has changed", "other machines cannot reach this node's components"),
    (&["ContainerRuntimeMissing", "ContainerRuntimeWithoutCri"], "the container runtime does not answer", NO_PODS),
    (&["CgroupDriver"], "the kubelet and the container runtime use different cgroup drivers", NO_PODS),
    (&[DISK_DEGRADED], "a RAID array lacks a disk", "another disk failure may stop the machine and lose its data"),
    (&["ResolverFile"], "the kubelet's resolver file is missing", NO_PODS),
    (&["ServingCertificate"], "the kubelet has no serving certificate", "`kubectl logs` and `exec` fail for its Pods"),
    (&["ReadOnly"], "a file system is read-only", NO_PODS),
    (
        &["KubeletTooNew"],
        "the kubelet is newer than the API server",
        "Kubernetes does not support this, and Pods may fail",
    ),
    (&["ImageImport"], "the bundle's images cannot be imported", "add-ons wait for the images"),
    (&[KUBELET_CERTIFICATE], "the kubelet has no valid certificate", "the kubelet cannot reach the API"),
    (&[FOREIGN_CA], "the kubelet does not trust the cluster's CA", "the kubelet cannot reach the API"),
];
const NO_NETWORK: &str = "new Pods may get no network";
const MAY_FAIL: &str = "Pods, a join, an update or the next boot may fail";
const NO_PODS: &str = "Pods cannot start or keep running";
/// The maximum number of checks that are reported for one cluster, and of machine IDs for one check.
/// Machines name their checks, and must not make the fleet's status too large to send.
const CHECKS_MAX: usize = 32;
const NODES_MAX: usize = 100;
/// The command that fixes each of these checks. Machines are untrusted, so their own suggestions stay quotations.
const COMMANDS: [(&str, &str); 5] = [
    ("BridgeNetfilter", "modprobe br_netfilter"),
    ("ForwardDrop", "iptables -P FORWARD ACCEPT"),
    ("Forwarding", "sysctl -w net.ipv4.ip_forward=1"),
    ("KubeletMasked", "systemctl unmask kubelet"),
    ("Swap", "swapoff -a"),
];

fn all(node: &Node) -> impl Iterator<Item = &Finding> {
    node.preflight.iter().flat_map(|report| &report.findings)
}

/// Returns the finding that is the cause of the machine's problem of this kind, if there is one.
fn cause(node: &Node, kind: Kind) -> Option<&Finding> {
    all(node).find(|finding| match kind {
        Kind::PreflightFailing => finding.fatal,
        Kind::Adoption => ADOPTABLE.contains(&finding.check.as_str()),
        Kind::KubeletDown => finding.check == KUBELET_DOWN,
        Kind::NotReady => [WAS_RESET, KUBELET_CERTIFICATE, FOREIGN_CA].contains(&finding.check.as_str()),
        _ => false,
    })
}

/// Adds the check that has caused a machine's problem, with its message and fix.
pub(super) fn explain(mut problem: Problem, node: &Node) -> Problem {
    let Some(finding) = cause(node, problem.kind()) else { return problem };
    let check = claim::word(&finding.check);
    // The node's message already has the servers' own verdict on a joining machine.
    if finding.check == "Server" {
        return problem;
    }
    problem.reason = claim::quote(&check, &finding.message.replace('`', ""));
    problem.check = Some(check);
    problem.fix.splice(..0, suggestion(finding));
    problem
}

fn suggestion(finding: &Finding) -> Option<FixStep> {
    let command = COMMANDS.iter().find(|(check, _)| *check == finding.check).map(|(_, command)| (*command).to_owned());
    let text = claim::quote("fix it on the machine", &finding.fix.replace('`', ""));
    (!finding.fix.is_empty()).then(|| FixStep { text, commands: Vec::from_iter(command) })
}

/// Returns the warnings of a plan that restarts components on some nodes: one for each check that any of them fails.
/// `findings` has the name of a node with each of its findings.
pub fn of_plan(findings: impl IntoIterator<Item = (String, Finding)>) -> Vec<Problem> {
    let mut all = Vec::from_iter(findings);
    all.sort_by(|one, other| (&one.1.check, &one.0).cmp(&(&other.1.check, &other.0)));
    let warning = |same: &[(String, Finding)]| {
        let ((_, finding), names) = (same.first()?, truncated_list(same.iter().map(|(name, _)| name.as_str())));
        let check = claim::word(&finding.check);
        Some(Problem {
            effects: vec![breaking(&check).map_or(MAY_FAIL, |(_, effect)| effect).to_owned()],
            reason: claim::reported(&finding.message),
            fix: Vec::from_iter(suggestion(finding)),
            check: Some(check.clone()),
            ..Problem::of(Kind::CheckFailing, format!("the check {check} fails on {names}"))
        })
    };
    all.chunk_by(|one, other| one.1.check == other.1.check).filter_map(warning).collect()
}

/// Returns the description and the effect of a check that breaks a joined node.
fn breaking(check: &str) -> Option<(&'static str, &'static str)> {
    BREAKING.iter().find(|(checks, ..)| checks.contains(&check)).map(|(_, what, effect)| (*what, *effect))
}

fn has_joined(node: &Node) -> bool {
    matches!(node.phase(), Phase::Ready | Phase::WaitingForNodeReady)
}

/// The machines that fail each check, by severity, cluster and check.
#[derive(Default)]
pub(super) struct Failing<'a>(BTreeMap<Group<'a>, Vec<(&'a Node, &'a Finding)>>);

type Group<'a> = (Severity, &'a str, &'a str);

impl<'a> Failing<'a> {
    /// Adds the machine's findings, except the cause of its problem `reported`. Returns whether one
    /// of them needs attention.
    pub(super) fn add(&mut self, known: &FleetView<'_>, node: &'a Node, reported: Option<Kind>) -> bool {
        let is_leaving = show::is_being_removed(node) || maintenance::is_rebooting(known, node);
        // The report of such a machine may be outdated or false.
        if !node.connected || node.locked || is_leaving {
            return false;
        }
        let explained = reported.and_then(|kind| cause(node, kind));
        let mut is_broken = false;
        for finding in all(node).filter(|it| Some(*it) != explained && it.check != NOT_CHECKED) {
            let breaks = has_joined(node) && show::step(node) != Step::Working && breaking(&finding.check).is_some();
            let blocks = finding.fatal && reported == Some(Kind::PreflightFailing);
            let severity = if breaks || blocks { Severity::Broken } else { Severity::Notice };
            is_broken |= severity == Severity::Broken;
            self.0.entry((severity, &node.cluster, &finding.check)).or_default().push((node, finding));
        }
        is_broken
    }

    /// Returns one problem for each check and cluster, the most severe first.
    pub(super) fn problems(self, known: &FleetView<'_>) -> Vec<Problem> {
        let problem = |((severity, ..), mut all): (Group<'_>, Vec<(&Node, &Finding)>)| {
            all.sort_by_key(|&(node, _)| (&node.name, &node.id));
            let (node, finding) = *all.first()?;
            all.dedup_by_key(|&mut (node, _)| &node.id);
            let names: Vec<String> = all.iter().map(|(node, _)| display_name(node)).collect();
            let (names, check) = (truncated_list(names.iter().map(String::as_str)), claim::word(&finding.check));
            let what = match breaking(&check) {
                Some((what, _)) => what.to_owned(),
                None if check == REBOOT_REQUIRED => "a reboot is required".to_owned(),
                None => format!("the check {check} fails"),
            };
            let (what, name) = (format!("{what} on {names}"), argument(known, node));
            let reason = claim::quote(&format!("{check} on {}", display_name(node)), &finding.message);
            let fix = match check.as_str() {
                REBOOT_REQUIRED => fix!["" => "muster node reboot {name}"],
                _ => fix!["to list all findings" => "muster describe node {name}"],
            };
            let effect = match breaking(&check) {
                _ if !has_joined(node) && finding.fatal => "the machine cannot join",
                Some((_, effect)) => effect,
                None if check == REBOOT_REQUIRED => "updated packages are not in use yet",
                None => MAY_FAIL,
            };
            let mut problem = Problem {
                severity: severity.into(),
                nodes: all.iter().take(NODES_MAX).map(|(node, _)| node.id.clone()).collect(),
                effects: vec![effect.to_owned()],
                check: Some(check),
                ..Problem::new(Kind::CheckFailing, &names, &what, &reason, fix)
            };
            problem.fix.splice(..0, suggestion(finding));
            Some(problem)
        };
        let mut counts = BTreeMap::<&str, usize>::new();
        let fits = |((_, cluster, _), _): &(Group<'a>, _)| {
            *counts.entry(cluster).and_modify(|it| *it += 1).or_insert(1) <= CHECKS_MAX
        };
        self.0.into_iter().filter(fits).filter_map(problem).collect()
    }
}
