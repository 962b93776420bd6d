//! Installs an operating system, the host settings and the node software on an approved machine before
//! it joins (docs/provisioning/empty-rack.md).
//!
//! What a machine still needs is derived from the records. The leader decides when to propose the job,
//! and [`AdvanceInstall`](crate::command::AdvanceInstall) accepts no other job than that. The machine's preflight report is evaluated
//! only when it needs nothing more.

pub(crate) mod commands;
mod etcd_guard;
mod images;
pub(crate) mod messages;
mod policy;
pub mod record;
mod software;

use muster_model::{
    JobArgument,
    facts::{CLUSTER_MEMBER, MEMBER_MISMATCH, is_same_uuid},
    install::Install,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{
    Digest, State,
    conflict::NewWork,
    message::Message,
    record::{Cluster, Job, JobKind, Node, RestoreStage},
};

/// What must happen on a machine before its preflight report is evaluated.
pub(crate) enum Need {
    /// The machine must run a job of this kind with this argument.
    Job(JobKind, JobArgument),
    /// The machine must reboot from the disk that it has written.
    Reboot,
    /// A user must act.
    Blocked(Message),
}

/// A change that advances a node's install. Each one withdraws the open install job, if any, and makes
/// Muster evaluate the preflight report again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum InstallAction {
    /// Give the node a job of this kind with this argument.
    Open(JobKind, JobArgument),
    /// Leave the node without an install job.
    Withdraw,
}

fn digest(value: &impl Serialize) -> Digest {
    Digest(Sha256::digest(serde_json::json!(value).to_string()).into())
}

impl Node {
    fn open_install_job(&self) -> Option<&Job> {
        self.open_jobs().find(|job| job.kind.is_install())
    }

    /// Checks whether the agent reports that the machine belongs to a cluster.
    fn reports_membership(&self) -> bool {
        self.preflight.as_ref().is_some_and(|report| {
            report.joined || [CLUSTER_MEMBER, MEMBER_MISMATCH].iter().any(|check| report.finding(check).is_some())
        })
    }

    /// Drops the node's install jobs and its consent, because the machine turns out to be a member.
    pub(crate) fn abandon_install(&mut self) {
        self.install.wipe.clear();
        self.jobs.retain(|job| !(job.kind.is_install() && job.is_open()));
    }
}

impl State {
    /// Returns the node's cluster and its pool's settings, unless the machine must not be changed: it
    /// is a member, has begun to join, or takes part in a restore.
    fn pending_install(&self, node: &Node) -> Option<(&Cluster, &Install)> {
        let place = node.placement().filter(|_| node.steps.is_empty() && node.failure.is_none())?;
        let cluster = self.clusters.get(&place.cluster)?;
        let install = &cluster.spec.pool(&place.pool)?.install;
        let is_in_restore = cluster.unfinished_restore().is_some_and(|restore| {
            let has_begun =
                restore.stage > RestoreStage::Prepare || restore.job(node, JobKind::PrepareRestore).is_some();
            restore.stopping.contains(&node.id) || (restore.node == node.id && has_begun)
        });
        let is_excluded = is_in_restore
            || node.locked.is_some()
            || !node.has_verified_key()
            || !NewWork::Install.may_start(cluster, Some(node))
            || node.reports_membership();
        (!is_excluded).then_some((cluster, install))
    }

    /// Checks whether any pool has an OS image, or any machine was installed from one.
    pub fn installs_operating_systems(&self) -> bool {
        self.clusters.values().flat_map(|cluster| &cluster.spec.pools).any(|pool| !pool.install.os_image.is_empty())
            || self.nodes.values().any(|node| node.install.os_boot_id.is_some())
    }

    /// Checks whether a machine that boots from the network should boot from its disk instead, because
    /// Muster has installed it or its pool expects an installed system. `mac` has colons. `uuid` may be empty.
    pub fn boots_from_disk(&self, mac: &str, uuid: &str) -> bool {
        let mac = crate::index::HardwareId::Mac(mac.to_ascii_lowercase());
        self.index.approved_with(&mac).filter_map(|id| self.nodes.get(id)).any(|node| {
            // A machine that was removed and approved again has no record of its installation.
            let cluster = node.placement().and_then(|place| self.clusters.get(&place.cluster));
            let has_os_image =
                cluster.and_then(|it| it.pool_of(node)).is_some_and(|it| !it.install.os_image.is_empty());
            let is_installed = node.install.os_boot_id.is_some() || (has_os_image && !node.facts.runs_from_memory);
            is_installed && (uuid.is_empty() || node.facts.uuid.is_empty() || is_same_uuid(uuid, &node.facts.uuid))
        })
    }
}
