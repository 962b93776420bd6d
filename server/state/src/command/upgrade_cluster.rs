use muster_cluster::{claim, release::Release};
use serde::{Deserialize, Serialize};

use super::advance_maintenance::enter_stage;
use crate::{
    ClusterId, Reason, Refusal, State, limits,
    record::{
        JobKind, Node,
        maintenance::{ClusterUpgrade, Purpose, Stage},
    },
    state::Context,
};

/// The maximum age, in milliseconds, at which the survey from the upgrade plan is reused for the
/// first stage.
const SURVEY_AGE_MAX_MS: u64 = 120_000;

/// Starts a Kubernetes upgrade. The proposer has validated the versions against those that the
/// cluster runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UpgradeCluster {
    /// The cluster.
    pub cluster: ClusterId,
    /// The version of the cluster's oldest API server.
    pub from: String,
    /// The releases to upgrade through, in order.
    pub releases: Vec<Release>,
    /// Whether to also run outside the maintenance hours.
    pub any_hour: bool,
    /// Whether to skip the etcd snapshot before each version.
    pub no_snapshot: bool,
}

impl UpgradeCluster {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        self.check(state)?;
        let Self { cluster: id, from, releases, any_hour, no_snapshot } = self;
        let number = state.last_event + 1;
        let upgrade = ClusterUpgrade {
            from: claim::word(&from),
            releases,
            at: 0,
            number,
            run: number,
            stages: Vec::new(),
            any_hour,
            no_snapshot,
            old_members: Vec::new(),
            survey_from_ms: context.now_ms.saturating_sub(SURVEY_AGE_MAX_MS),
            began_ms: context.now_ms,
            ended_ms: 0,
            cancelled: false,
        };
        let text = format!("upgrading Kubernetes from {} to {}", upgrade.from, upgrade.to());
        if let Some(cluster) = state.clusters.get_mut(&id) {
            cluster.maintenance.upgrade = Some(upgrade);
        }
        state.event(false, Reason::ClusterUpgradeBegun, text, Some(id.clone()), None);
        enter_stage(state, &id, Stage::Check);
        state.record_maintenance_progress(&id);
        Ok(())
    }

    /// Checks whether the command would be accepted now, without changing the state.
    pub fn check(&self, state: &State) -> Result<(), Refusal> {
        if let Some(upgrade) = state.cluster(&self.cluster)?.maintenance.running() {
            return Err(Refusal::Exists { kind: "an upgrade to".into(), name: upgrade.to().to_owned() });
        }
        if !(1..=limits::RELEASES_MAX).contains(&self.releases.len()) {
            return Err(Refusal::invalid("releases", format!("must list 1 to {} versions", limits::RELEASES_MAX)));
        }
        if let Some(fault) = self.releases.iter().flat_map(Release::faults).next() {
            return Err(Refusal::invalid("releases", fault));
        }
        // The result of a job from the cancelled upgrade must not count for the new version.
        let is_at_work = |node: &&Node| {
            node.maintenance_job().is_some_and(|job| job.kind != JobKind::Reboot)
                || node.maintenance.turn.as_ref().is_some_and(|it| it.purpose == Purpose::Upgrade && it.is_at_work())
        };
        state.nodes_of(&self.cluster).find(is_at_work).map_or(Ok(()), |node| {
            let problem = format!("{} is still running a job of the cancelled upgrade", node.label());
            Err(Refusal::WrongPhase { phase: node.phase, problem })
        })
    }

    /// Describes the versions and the digests of their files, for the audit log.
    pub(crate) fn describe(&self) -> String {
        let of_release = |release: &Release| {
            let files: Vec<String> =
                release.files.iter().map(|file| format!("{} {}", file.name, file.sha256)).collect();
            format!("{} ({})", release.version, if files.is_empty() { "packages".into() } else { files.join(", ") })
        };
        self.releases.iter().map(of_release).collect::<Vec<_>>().join(", then ")
    }
}
