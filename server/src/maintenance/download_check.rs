//! Asks the machines of a cluster whether they can download and install the releases of an upgrade.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use muster_kubeadm::cluster_spec::kubelet_fields;
use muster_model::{
    ClusterSpec, claim,
    release::{
        Release,
        problem::{Problem, ProblemKind},
    },
};
use muster_proto::admin::v1::{Problem as PlanProblem, problem::Kind};
use muster_state::{
    ClusterId, JobId, State,
    command::CheckUpdate,
    record::{Job, JobState, Node},
};
use tokio::time::timeout;

use super::rollout_plan::format_names;
use crate::context::Server;

/// How long to wait for the machines to report whether they can download an upgrade.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum number of blockers that a download check reports. Warnings have the same limit. A
/// limit is needed because each machine may report different problems.
const MESSAGES_MAX: usize = 20;

/// The result of asking machines whether they can download and install an upgrade.
#[derive(Debug, Default)]
pub(crate) struct DownloadCheck {
    /// The problems that would stop the upgrade, each with the machines that have it.
    pub(crate) blockers: Vec<PlanProblem>,
    /// The problems that may stop the upgrade, and the machines that did not answer.
    pub(crate) warnings: Vec<PlanProblem>,
}

/// Runs `check-update` on the machines that need `releases`, and waits for the results. `spec` is
/// the cluster file with which the upgrade would run, which may not be stored yet.
pub(crate) async fn run(
    server: &Server,
    cluster: &ClusterId,
    spec: &ClusterSpec,
    releases: &[Release],
) -> DownloadCheck {
    // The plan reports invalid releases itself.
    if releases.is_empty() || releases.iter().any(|release| !release.faults().is_empty()) {
        return DownloadCheck::default();
    }
    let package_repository = spec.kubernetes.package_repository.clone();
    let command = CheckUpdate { cluster: cluster.clone(), releases: releases.to_vec(), package_repository };
    let started: BTreeSet<JobId> = match server.store.propose(command).await {
        Ok(numbers) => await_jobs(server, cluster, numbers).await,
        Err(error) => {
            let warnings = vec![PlanProblem::of(Kind::NotInspected, format!("downloads were not checked: {error}"))];
            return DownloadCheck { blockers: Vec::new(), warnings };
        }
    };
    let mut results = Results::default();
    server.store.read(|state| {
        let Some(record) = state.clusters.get(cluster) else { return };
        for node in state.nodes_of(cluster) {
            // The plan reports a missing bundle itself, and no machine is asked about it.
            let is_checked =
                |it: &&Release| node.needs_download(it) && state.missing_bundle(record, node, it).is_none();
            results.add(node, spec, releases.iter().filter(is_checked).count(), &started);
        }
    });
    results.summarize()
}

/// Waits for the checks with the numbers from `first` to `last`, and returns their IDs. Some may
/// still be open after a timeout or a shutdown.
pub(crate) async fn await_jobs(server: &Server, cluster: &ClusterId, (first, last): (u64, u64)) -> BTreeSet<JobId> {
    let started: BTreeSet<JobId> = (first..=last).map(JobId::numbered).collect();
    let all_ended = |state: &State| {
        state.nodes_of(cluster).flat_map(Node::open_jobs).all(|job| !started.contains(&job.id)).then_some(())
    };
    let _ = timeout(ANSWER_TIMEOUT, server.store.until_in_cluster(cluster, all_ended)).await;
    started
}

/// The download check results of all machines.
#[derive(Default)]
struct Results {
    /// The names of the nodes that reported each problem.
    problems: BTreeMap<Problem, BTreeSet<String>>,
    /// The names of the nodes that did not report a result for every Kubernetes version that they
    /// must download.
    unanswered: Vec<String>,
}

impl Results {
    fn add(&mut self, node: &Node, spec: &ClusterSpec, expected: usize, started: &BTreeSet<JobId>) {
        let ended: Vec<&Job> = node.jobs.iter().filter(|job| started.contains(&job.id) && !job.is_open()).collect();
        if ended.len() < expected {
            self.unanswered.push(node.label());
        }
        let pool = node.placement().and_then(|placement| spec.pool(&placement.pool));
        let allows_cgroup_v1 = pool.is_some_and(|pool| kubelet_fields(spec, pool)["failCgroupV1"] == false);
        for job in ended {
            let text = job.evidence.message.quoted_text().filter(|text| !text.is_empty());
            let fallback = if job.state == JobState::Done { "" } else { "the check failed" };
            self.add_report(&node.label(), text.unwrap_or(fallback), allows_cgroup_v1);
        }
    }

    fn add_report(&mut self, node: &str, report: &str, allows_cgroup_v1: bool) {
        let applies = |problem: &Problem| !(allows_cgroup_v1 && problem.kind == ProblemKind::CgroupV1);
        for problem in report.lines().map(Problem::parse).filter(applies) {
            self.problems.entry(problem).or_default().insert(node.to_owned());
        }
    }

    fn summarize(self) -> DownloadCheck {
        let mut check = DownloadCheck::default();
        for (Problem { kind, text }, nodes) in self.problems {
            let (list, verb) = match kind {
                ProblemKind::Error | ProblemKind::CgroupV1 => (&mut check.blockers, "would"),
                ProblemKind::Warning => (&mut check.warnings, "may"),
            };
            let names = format_names(nodes.into_iter()).unwrap_or_default();
            let problem = PlanProblem::of(Kind::SoftwareMissing, format!("the upgrade {verb} fail on {names}"));
            list.push(problem.because(claim::reported(&text)));
        }
        for list in [&mut check.blockers, &mut check.warnings] {
            let more = list.split_off(list.len().min(MESSAGES_MAX)).len();
            list.extend((more > 0).then(|| {
                PlanProblem::of(Kind::SoftwareMissing, format!("the machines reported {more} more problems"))
            }));
        }
        check.warnings.extend(format_names(self.unanswered.into_iter()).map(|names| {
            let problem = PlanProblem::of(Kind::NotInspected, format!("downloads were not checked on {names}"));
            problem.because("disconnected, busy or too slow to answer")
        }));
        check
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_problem_on_several_nodes_is_reported_as_one_upgrade_blocker_that_lists_the_nodes() {
        let mut results = Results { unanswered: vec!["w3".to_owned()], ..Results::default() };
        results.add_report("w1", "error: no kubeadm\ncgroup-v1: refused\nwarning: slow", false);
        results.add_report("w2", "error: no kubeadm\ncgroup-v1: refused", true);
        let DownloadCheck { blockers, warnings } = results.summarize();
        let [blockers, warnings] = [blockers, warnings].map(|all| Vec::from_iter(all.iter().map(ToString::to_string)));
        let expected = [
            "the upgrade would fail on w1, w2: Agent reported: no kubeadm",
            "the upgrade would fail on w1: Agent reported: refused",
        ];
        assert_eq!(blockers, expected);
        assert_eq!(warnings[0], "the upgrade may fail on w1: Agent reported: slow");
        assert!(warnings[1].starts_with("downloads were not checked on w3"), "{warnings:?}");
    }
}
