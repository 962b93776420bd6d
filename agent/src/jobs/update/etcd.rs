//! The `upgrade-etcd` job, and the checks that protect etcd's data during an update.

use muster_model::Cause;
use muster_model::release::VersionNumbers;
use serde_json::Value;

use super::Upgrade;
use super::change::Change;
use super::effects::Goal;
use crate::clients::api::items;
use crate::host::content::read_text;
use crate::host::static_pods::ETCD;
use crate::host::{Host, change_hash};
use crate::jobs::configuration::baseline::Baseline;
use crate::jobs::configuration::manifest::{self, parse};
use crate::jobs::configuration::{Scope, render};
use crate::jobs::failed;
use crate::report::{JobResult, Observations};

/// etcd's data directory, unless its manifest names another one.
const DEFAULT_DATA_DIR: &str = "/var/lib/etcd";

/// Evidence that a minor upgrade of the local etcd can be rolled back, because it has not raised
/// etcd's cluster version. It is kept only in memory, so a job that resumes after a crash has none.
#[derive(Clone, Copy, Default)]
pub(super) struct RollbackProof {
    /// Whether another etcd member ran the old minor version before the local one was restarted. If
    /// so, the cluster version cannot rise, because it is the lowest version of any member.
    pub(super) has_old_member: bool,
    /// The fingerprint of etcd's data ([`data_stamp`]), taken after the old etcd process exited and
    /// before the new one started.
    pub(super) data: Option<u64>,
}

impl RollbackProof {
    /// Checks whether etcd's minor upgrade can still be rolled back: either another member ran the
    /// old version, or the local data is unchanged since the old process exited.
    pub(super) fn is_intact(self, host: &dyn Host) -> bool {
        self.has_old_member || (self.data.is_some() && self.data == data_stamp(host))
    }

    /// Checks whether it is safe to start etcd's previous minor version again. Call this only while
    /// the kubelet is stopped.
    pub(super) fn holds(self, host: &dyn Host) -> bool {
        self.has_old_member || (ETCD.process(host).is_none() && self.is_intact(host))
    }
}

/// Returns a fingerprint of etcd's database and write-ahead log, or `None` if it cannot find them.
pub(super) fn data_stamp(host: &dyn Host) -> Option<u64> {
    let pod = parse(&read_text(host, &ETCD.manifest()));
    let on_host = |flag| manifest::flag(&pod, flag).map(|path| manifest::path_on_host(&pod, path));
    let data = on_host("data-dir").unwrap_or_else(|| Some(DEFAULT_DATA_DIR.to_owned()))?;
    let wal = on_host("wal-dir").unwrap_or_else(|| Some(format!("{data}/member/wal")))?;
    let mut paths: Vec<String> = host.entries(&wal).ok()?.iter().map(|entry| format!("{wal}/{}", entry.name)).collect();
    let database = format!("{data}/member/snap/db");
    if paths.is_empty() || !host.exists(&database) {
        return None;
    }
    paths.push(database);
    Some(change_hash(&paths.iter().map(|path| (path, host.stamp(path))).collect::<Vec<_>>()))
}

/// Returns the etcd data directories and etcd endpoints that a static Pod refers to, sorted.
pub(super) fn data_locations(pod: &Value) -> Vec<&str> {
    let flags = manifest::flags(pod).into_iter().filter(|(name, _)| ["data-dir", "etcd-servers"].contains(name));
    let mut locations: Vec<&str> = flags.flat_map(|(_, value)| value.split(',')).collect();
    let volume = items(&pod["spec"]["volumes"]).iter().find(|volume| volume["name"] == "etcd-data");
    locations.extend(volume.and_then(|volume| volume["hostPath"]["path"].as_str()));
    locations.sort_unstable();
    locations.dedup();
    locations
}

/// Fails if the `rendered` manifests change the location of etcd's data. For example, etcd would
/// start an empty cluster in a new data directory.
pub(super) fn check_data_locations(host: &dyn Host, rendered: &render::Rendered) -> Result<(), JobResult> {
    for (path, next) in rendered {
        let (now, next) = (parse(&read_text(host, path)), parse(next));
        let (now, next) = (data_locations(&now).join(", "), data_locations(&next).join(", "));
        if now != next {
            let message = format!(
                "kubeadm would change the etcd data directory or endpoints in {path} from {now} to {next}: set the \
                 current values in kubeadm-config or a patch"
            );
            return Err(failed(Cause::InvalidConfiguration, message));
        }
    }
    Ok(())
}

/// Fails if the `rendered` manifests downgrade etcd or change its minor version.
pub(super) fn check_patch_upgrade(host: &dyn Host, rendered: &render::Rendered) -> Result<(), JobResult> {
    let next = rendered.get(&ETCD.manifest()).and_then(|manifest| render::image(manifest, ETCD));
    let Some((now, next)) = render::current_image(host, ETCD).zip(next) else { return Ok(()) };
    let (now, next) = (render::name_and_tag(&now).1, render::name_and_tag(&next).1);
    let (from, to) = (VersionNumbers::of(now), VersionNumbers::of(next));
    if now == next || (render::is_same_minor(from, to) && from <= to) {
        return Ok(());
    }
    let message = format!(
        "etcd runs {now}, and the configuration sets {next}: etcd.local.imageTag may only select a newer patch release"
    );
    Err(failed(Cause::UnsupportedVersion, message))
}

impl Upgrade<'_> {
    /// Upgrades etcd to a newer patch release by changing only the image tag in its static Pod
    /// manifest.
    pub(super) async fn upgrade_etcd(&self) -> Result<Observations, JobResult> {
        let (Some(now), Some(next)) = (render::current_image(self.host, ETCD), self.image_of_etcd_step()) else {
            return Err(failed(
                Cause::InvalidConfiguration,
                "this machine has no kubeadm-managed etcd, or no etcd tag was given",
            ));
        };
        let (from, to) = (render::version(Some(now.clone())), VersionNumbers::of(&self.target.etcd_tag));
        if from >= to {
            self.await_healthy().await?;
            return Ok(Box::pin(self.observe(Goal::EtcdVersion(to))).await?.done(format!("etcd already runs {now}")));
        }
        if !render::is_same_minor(from, to) {
            let message = format!(
                "{now} and {next} have different minor versions: upgrade etcd to that minor version manually first"
            );
            return Err(failed(Cause::UnsupportedVersion, message));
        }
        self.ensure_images(std::slice::from_ref(&next)).await?;
        let (path, mut baseline) = (ETCD.manifest(), Baseline::load(self.host));
        if !baseline.is_current(self.host) {
            baseline = baseline.without_rendered();
        } else if let Some(expected) = baseline.rendered.get_mut(&path) {
            *expected = expected.replace(&now, &next);
        }
        let mut change = Change::new(Scope::ControlPlane, baseline);
        change.write(&path, 0o600, read_text(self.host, &path).replace(&now, &next).as_bytes());
        change.restart(ETCD);
        Box::pin(self.apply(change)).await?;
        Ok(Box::pin(self.observe(Goal::EtcdVersion(to))).await?.done(format!("etcd runs {next}")))
    }

    /// Checks whether another voting member runs the same minor version as the local one.
    pub(super) async fn has_other_member_on_same_minor(&self) -> bool {
        let Ok(report) = self.host.etcd_report().await else { return false };
        let own = render::version(render::current_image(self.host, ETCD));
        let voters = report.members.iter().filter(|member| !member.learner).filter_map(|member| member.status.as_ref());
        // At most one of them is the local member.
        report.has_quorum
            && voters.filter(|it| render::is_same_minor(VersionNumbers::of(&it.version), own)).count() >= 2
    }
}
