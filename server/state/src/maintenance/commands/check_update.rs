use std::collections::BTreeMap;

use muster_model::{
    JobArgument, claim,
    maintenance::upgrade::Target,
    release::{Release, VersionNumbers, repository::PackageRepository},
};
use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Refusal, State,
    conflict::NewWork,
    limits,
    message::msg,
    nodes::control_planes::why_unable,
    record::{Job, JobInput, JobKind, Node},
    state::Context,
};

/// The maximum number of `check-update` jobs that a node keeps, which is enough to check 2 planned
/// upgrades at once. Older jobs are dropped, so that they cannot delay other jobs or displace their
/// records.
const CHECKS_KEPT: usize = 2 * limits::RELEASES_MAX;

/// Starts one `check-update` job per release on each node that needs the release and can run the
/// job now. Replies with the first and the last job number. The first is greater than the last if
/// no job was started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CheckUpdate {
    /// The cluster.
    pub cluster: ClusterId,
    /// The releases of the planned upgrade.
    pub releases: Vec<Release>,
    /// The package repository in the cluster file that is being checked. That file may not have
    /// been applied yet.
    pub package_repository: Option<PackageRepository>,
}

impl CheckUpdate {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(u64, u64), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        let may_check = NewWork::UpdateCheck.may_start(cluster, None);
        if !(1..=limits::RELEASES_MAX).contains(&self.releases.len()) {
            return Err(Refusal::invalid("releases", msg::invalid_release_count(&limits::RELEASES_MAX)));
        }
        let has_valid_repository = self.package_repository.as_ref().is_none_or(|it| it.check().is_ok());
        if let Some(release) = self.releases.iter().find(|it| !has_valid_repository || !it.faults().is_empty()) {
            return Err(Refusal::invalid("releases", msg::invalid_release(&claim::word(&release.version))));
        }
        let mut jobs: Vec<(NodeId, Target)> = Vec::new();
        for node in state.nodes_of(&self.cluster).filter(|node| may_check && can_check(node)) {
            let needed = self.releases.iter().filter(|release| node.needs_download(release));
            // The plan reports a missing bundle itself.
            for release in needed.filter(|release| state.missing_bundle(cluster, node, release).is_none()) {
                let (package_repository, target) =
                    (self.package_repository.clone(), state.software_target(cluster, node, Some(release)));
                jobs.push((node.id.clone(), Target { package_repository, ..target }));
            }
        }
        start_checks(jobs, state)
    }
}

fn can_check(node: &Node) -> bool {
    why_unable(node, JobKind::CheckUpdate).is_none() && node.maintenance_job().is_none()
}

fn start_checks(jobs: Vec<(NodeId, Target)>, state: &mut State) -> Result<(u64, u64), Refusal> {
    let first = state.last_job + 1;
    for (id, target) in jobs {
        state.nodes.get_mut(&id).into_iter().for_each(drop_oldest_check);
        let input = JobInput::Task(JobArgument::Update(Box::new(target)));
        state.add_job(state.permit(&id, JobKind::CheckUpdate, &[])?, |job| Job { input, ..job });
    }
    Ok((first, state.last_job))
}

/// Drops the node's oldest `check-update` job if the node already has the maximum number of them.
fn drop_oldest_check(node: &mut Node) {
    let is_check = |job: &Job| job.kind == JobKind::CheckUpdate;
    if node.jobs.iter().filter(|job| is_check(job)).count() >= CHECKS_KEPT
        && let Some(at) = node.jobs.iter().position(is_check)
    {
        node.jobs.remove(at);
    }
}

impl Node {
    /// Checks whether an upgrade to `release` makes this node download binaries and images.
    pub fn needs_download(&self, release: &Release) -> bool {
        self.has_joined() && !self.upgrades_by_reboot() && !self.runs_at_least(VersionNumbers::of(&release.version))
    }
}

/// Starts a `check-update` job that looks for container images, on one node of each pool that
/// installs bundles. Replies like [`CheckUpdate`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CheckImages {
    /// The cluster.
    pub cluster: ClusterId,
    /// The fully qualified images. Each node is asked about those that its bundle lacks.
    pub images: Vec<String>,
}

impl CheckImages {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(u64, u64), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        if self.images.len() > limits::ADDON_IMAGES_MAX || self.images.iter().any(|it| it.len() > limits::CLAIM_MAX) {
            return Err(Refusal::invalid("images", msg::addons_too_large()));
        }
        let (version, mut jobs) = (&cluster.spec.kubernetes.version, BTreeMap::new());
        for node in state.nodes_of(&self.cluster).filter(|node| can_check(node)) {
            let Some((bundle, place)) = state.bundle_of(cluster, node, version).zip(node.placement()) else { continue };
            let images: Vec<String> = self.images.iter().filter(|it| !bundle.images.contains(it)).cloned().collect();
            if !images.is_empty() {
                let target = Target { version: version.clone(), images, ..Target::default() };
                jobs.entry((&place.pool, &bundle.architecture)).or_insert_with(|| (node.id.clone(), target));
            }
        }
        start_checks(jobs.into_values().collect(), state)
    }
}
