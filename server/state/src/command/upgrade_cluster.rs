use muster_cluster::{claim, release::Release};
use serde::{Deserialize, Serialize};

use super::advance_maintenance::enter_stage;
use crate::{
    ClusterId, Reason, Refusal, State, limits,
    message::{Message, msg},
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
        let text = msg::upgrade_started(&upgrade.from, &upgrade.to());
        if let Some(cluster) = state.clusters.get_mut(&id) {
            cluster.maintenance.upgrade = Some(upgrade);
        }
        state.event(false, Reason::ClusterUpgradeStarted, text, Some(id.clone()), None);
        enter_stage(state, &id, Stage::Check);
        state.record_maintenance_progress(&id);
        Ok(())
    }

    /// Checks whether the command would be accepted now, without changing the state.
    pub fn check(&self, state: &State) -> Result<(), Refusal> {
        if let Some(upgrade) = state.cluster(&self.cluster)?.maintenance.running() {
            return Err(Refusal::Exists { kind: msg::kind_upgrade(), name: upgrade.to().to_owned() });
        }
        if !(1..=limits::RELEASES_MAX).contains(&self.releases.len()) {
            return Err(Refusal::invalid("releases", msg::invalid_release_count(&limits::RELEASES_MAX)));
        }
        // The API validates the releases first, and reports the details.
        if let Some(release) = self.releases.iter().find(|release| !release.faults().is_empty()) {
            return Err(Refusal::invalid("releases", msg::invalid_release(&claim::word(&release.version))));
        }
        // The result of a job from the cancelled upgrade must not count for the new version.
        let is_at_work = |node: &&Node| {
            node.maintenance_job().is_some_and(|job| job.kind != JobKind::Reboot)
                || node.maintenance.turn.as_ref().is_some_and(|it| it.purpose == Purpose::Upgrade && it.is_at_work())
        };
        state.nodes_of(&self.cluster).find(is_at_work).map_or(Ok(()), |node| {
            let problem = msg::cancelled_upgrade_still_running(&node.label());
            Err(Refusal::WrongPhase { phase: node.phase, problem })
        })
    }

    /// Describes the versions and the digests of their files, for the audit log.
    pub(crate) fn describe(&self) -> Message {
        let of_release = |release: &Release| {
            let files = Message::list(release.files.iter().map(|file| msg::release_file(&file.name, &file.sha256)));
            let files = if release.files.is_empty() { msg::packages() } else { files };
            msg::release(&release.version, &files)
        };
        self.releases.iter().map(of_release).reduce(|first, next| msg::then(&first, &next)).unwrap_or_default()
    }
}
