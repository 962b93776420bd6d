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
pub(crate) mod operation;
pub mod record;
mod software;

use std::collections::BTreeSet;

use muster_model::{
    JobArgument,
    artifact::{ArtifactKind, DISK_IMAGE},
    claim,
    facts::{CLUSTER_MEMBER, MEMBER_MISMATCH, is_same_uuid},
    install::{Install, OsInstall},
    maintenance::upgrade::Target,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{
    ClusterId, Digest, NodeId, Reason, State,
    disruption::Override,
    enrolment::duplicate_hardware::are_alike,
    message::{Message, ToMessage, msg},
    record::{Cluster, ClusterSpec, Job, JobKind, JobState, Node, RestoreStage},
};

/// What must happen on a machine before its preflight report is evaluated.
enum Need {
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

impl InstallAction {
    /// Checks that the action changes a node that has `need`, and is safe. A job must be exactly the
    /// needed one, which passed the etcd guard and has the current disk selector and consent.
    fn is_allowed(&self, node: &Node, need: Option<&Need>) -> bool {
        let is_open = node.open_install_job().is_some();
        match (self, need) {
            (Self::Open(kind, argument), Some(Need::Job(needed, allowed))) => {
                kind == needed && argument == allowed && (!is_open || node.install.argument != Some(digest(argument)))
            }
            (Self::Open(..), _) | (Self::Withdraw, Some(Need::Job(..))) => false,
            (Self::Withdraw, _) => is_open || (need.is_some() && node.preflight_passed),
        }
    }
}

fn digest(value: &impl Serialize) -> Digest {
    Digest(Sha256::digest(serde_json::json!(value).to_string()).into())
}

fn host_need(cluster: &Cluster, node: &Node) -> Option<Need> {
    let generation = cluster.generation_for_new_hosts();
    // The agent reports its new settings before the result of its job.
    let is_open = node.open_install_job().is_some_and(|job| job.kind == JobKind::PrepareHost);
    (is_open || !cluster.has_host_settings(node, &generation.settings)).then(|| {
        let target = Target { generation: generation.number, ..Target::default() };
        Need::Job(JobKind::PrepareHost, JobArgument::Update(Box::new(target)))
    })
}

impl Node {
    fn open_install_job(&self) -> Option<&Job> {
        self.open_jobs().find(|job| job.kind.is_install())
    }

    /// Returns the node's last install job if it has failed with this argument.
    fn failed_install_job(&self, argument: &JobArgument) -> Option<&Job> {
        let last = self.jobs.iter().rfind(|job| job.kind.is_install());
        last.filter(|job| job.state == JobState::Failed && self.install.argument == Some(digest(argument)))
    }

    /// Checks whether the agent reports that the machine belongs to a cluster.
    fn reports_membership(&self) -> bool {
        self.preflight.as_ref().is_some_and(|report| {
            report.joined || [CLUSTER_MEMBER, MEMBER_MISMATCH].iter().any(|check| report.finding(check).is_some())
        })
    }

    /// Ends the consent to wipe a disk, and withdraws the job that may hold a copy of it.
    pub(crate) fn end_wipe_consent(&mut self) {
        self.install.wipe.clear();
        self.jobs.retain(|job| !(job.kind == JobKind::InstallOs && job.is_open()));
    }

    /// Drops the node's install jobs and its consent, because the machine turns out to be a member.
    pub(crate) fn abandon_install(&mut self) {
        self.install.wipe.clear();
        self.jobs.retain(|job| !(job.kind.is_install() && job.is_open()));
    }
}

impl State {
    /// Ends the installation of the operating system if the machine now runs from disk. A power cut may
    /// have prevented the job's report, and the job must not run again on the installed system.
    pub(crate) fn note_boot_from_disk(&mut self, id: &NodeId) {
        let Some(node) = self.nodes.get_mut(id).filter(|node| !node.facts.runs_from_memory) else { return };
        let is_unconfirmed = |job: &Job| job.kind == JobKind::InstallOs && job.state != JobState::Done;
        if node.jobs.iter().any(is_unconfirmed) {
            node.jobs.retain(|job| !is_unconfirmed(job));
            node.install.os_boot_id = Some(node.boot_id.clone());
        }
        node.install.wipe.clear();
        let root_disks = node.facts.disks.iter().filter(|disk| disk.has_root && !disk.id.is_empty());
        node.install.disks = root_disks.map(|disk| disk.id.clone()).collect();
        // With its device key, an accidental network boot would replace the keys on the disk.
        if node.install.os_boot_id.is_some() && node.identity.device_key.is_some() {
            let _changed = self.change_node(id, |node| node.identity.device_key = None);
        }
    }

    /// Checks whether the node's join waits for an operating system or for the node software.
    pub fn is_installing(&self, node: &Node) -> bool {
        node.open_install_job().is_some() || self.install_need(node).is_some()
    }

    /// Returns the only action that the node's install allows now, and the failed job that it would repeat.
    pub fn install_action<'a>(&self, node: &'a Node) -> Option<(InstallAction, Option<&'a Job>)> {
        let need = self.install_need(node);
        let (action, previous) = match &need {
            Some(Need::Job(kind, argument)) => {
                (InstallAction::Open(*kind, argument.clone()), node.failed_install_job(argument))
            }
            Some(Need::Reboot | Need::Blocked(_)) | None => (InstallAction::Withdraw, None),
        };
        action.is_allowed(node, need.as_ref()).then_some((action, previous))
    }

    /// Returns what the node's install is waiting for, and whether that is an error. Returns `None` if
    /// nothing is left to install.
    pub fn install_status(&self, node: &Node) -> Option<(Message, bool)> {
        let error = &node.install.error;
        if let Some(job) = node.open_install_job() {
            let own = if job.kind == JobKind::InstallOs {
                msg::installing_os()
            } else if job.kind == JobKind::PrepareHost {
                msg::preparing_host()
            } else {
                msg::installing_software()
            };
            return Some(match (job.failures, job.phase.as_str()) {
                (0, "") => (own, false),
                (0, progress) => (msg::quote(&own, &progress), false),
                (_, "") => (msg::install_retrying(&job.kind, error), true),
                (_, progress) => {
                    (msg::quote(&msg::install_attempt(&own, &job.failures.saturating_add(1)), &progress), false)
                }
            });
        }
        Some(match self.install_need(node)? {
            Need::Job(kind, argument) if node.failed_install_job(&argument).is_some() => {
                (msg::install_retrying(&kind, error), true)
            }
            Need::Job(kind, _) => (msg::install_starting(&kind), false),
            Need::Reboot => (msg::rebooting_from_disk(), false),
            Need::Blocked(why) => (why, true),
        })
    }

    fn install_need(&self, node: &Node) -> Option<Need> {
        let (cluster, install) = self.pending_install(node)?;
        let (report, of_host) = (node.preflight.as_ref()?, host_need(cluster, node));
        if of_host.is_none() && *install == Install::default() {
            return None;
        }
        if !report.leftovers.is_empty() {
            // Otherwise, the missing kubeadm would be shown as the reason why the machine cannot join.
            let finding = report.finding("Leftovers").filter(|_| report.kubeadm_version.is_empty())?;
            return Some(Need::Blocked(msg::quote(&msg::install_blocked_by_leftovers(), &finding.message)));
        }
        // The disk gets only a network with which the machine has reached the servers.
        let is_network_due = of_host.is_some() && node.install.os_boot_id.is_none();
        let of_os = self.os_need(cluster, node, install).filter(|_| !is_network_due);
        let need = of_os.or(of_host).or_else(|| self.software_need(cluster, node, install))?;
        Some(match need {
            Need::Job(kind, _) if !node.job_kinds.contains(kind) => Need::Blocked(msg::agent_lacks_job_kind(&kind)),
            Need::Job(..) | Need::Reboot | Need::Blocked(_) => need,
        })
    }

    /// Returns the node's cluster and its pool's settings, unless the machine must not be changed: it
    /// is a member, has begun to join, or takes part in a restore.
    fn pending_install(&self, node: &Node) -> Option<(&Cluster, &Install)> {
        let place = node.placement().filter(|_| node.steps.is_empty() && node.failure.is_none())?;
        let cluster = self.clusters.get(&place.cluster)?;
        let install = &cluster.spec.pool(&place.pool)?.install;
        let is_in_restore = cluster.restore.as_ref().filter(|_| cluster.is_restoring()).is_some_and(|restore| {
            let has_begun =
                restore.stage > RestoreStage::Prepare || restore.job(node, JobKind::PrepareRestore).is_some();
            restore.stopping.contains(&node.id) || (restore.node == node.id && has_begun)
        });
        let is_excluded = is_in_restore
            || node.locked.is_some()
            || !node.has_verified_key()
            || node.maintenance.removal.is_some()
            || node.reports_membership();
        (!is_excluded).then_some((cluster, install))
    }

    /// Returns why the disruption policy does not let an install overwrite a disk of `node`, if it does not.
    fn why_not_wiped(&self, node: &Node) -> Option<Message> {
        self.job_blocker(node, JobKind::InstallOs, &[Override::Install], self.now_ms).map(|it| it.to_message())
    }

    fn is_restore_target(&self, node: &Node) -> bool {
        let cluster = node.placement().and_then(|place| self.clusters.get(&place.cluster));
        cluster.filter(|it| it.is_restoring()).and_then(|it| it.restore.as_ref()).is_some_and(|it| it.node == node.id)
    }

    fn os_need(&self, cluster: &Cluster, node: &Node, install: &Install) -> Option<Need> {
        if install.os_image.is_empty() || !node.facts.runs_from_memory || node.simulated {
            return None;
        }
        match &node.install.os_boot_id {
            Some(boot_id) if *boot_id == node.boot_id => return Some(Need::Reboot),
            Some(_) => return Some(Need::Blocked(msg::installed_but_network_booted(&node.label()))),
            None => {}
        }
        let mut wipe = node.install.wipe.clone();
        if let Some(why) = self.why_not_wiped(node) {
            // No etcd can be observed until the restore has succeeded, and an empty disk has no data.
            if !self.is_restore_target(node) {
                return Some(Need::Blocked(why));
            }
            wipe.clear();
        }
        let (name, architecture) = (&install.os_image, &node.facts.architecture);
        let files =
            self.artifact(ArtifactKind::OsImage, name, architecture).into_iter().flat_map(|it| it.named_files());
        let Some(image) = files.into_iter().find(|file| file.name == DISK_IMAGE) else {
            return Some(Need::Blocked(msg::os_image_missing(name, &claim::word(architecture))));
        };
        let place = node.placement()?;
        let disk = cluster.spec.pool(&place.pool)?.disk_of(place.name.as_str()).clone();
        let argument = OsInstall { image, disk, mirror: install.mirror, wipe: Vec::from_iter(wipe) };
        Some(Need::Job(JobKind::InstallOs, JobArgument::OsInstall(Box::new(argument))))
    }

    /// Recomputes the status of the nodes that may be waiting for an install. Call this after a change
    /// to an artifact, to the version of an API server, or to the members of any cluster's etcd.
    pub(crate) fn refresh_installs(&mut self) {
        let installs = |cluster: &&Cluster| {
            cluster.spec.pools.iter().any(|pool| !crate::is_default(&pool.install))
                && self.nodes_of(&cluster.id).any(|node| node.steps.is_empty())
        };
        let clusters: Vec<ClusterId> = self.clusters.values().filter(installs).map(|it| it.id.clone()).collect();
        clusters.iter().for_each(|id| self.refresh_cluster(id));
    }

    /// Records the end of an install job. `job` must still have its argument.
    pub(crate) fn record_install_result(&mut self, job: &Job) {
        let Some(node) = self.nodes.get_mut(&job.node) else { return };
        let install = &mut node.install;
        install.error = Message::default();
        if job.state == JobState::Failed {
            install.error = job.evidence.message.clone();
        } else if job.kind == JobKind::InstallOs {
            install.os_boot_id = Some(node.boot_id.clone());
            install.wipe.clear();
        } else if job.kind == JobKind::InstallSoftware {
            install.software = Some(digest(&(job.argument(), &node.boot_id)));
        }
        (node.preflight_passed, node.preflight_judged) = (false, 0);
    }

    /// Makes the node's install run again now. Returns `false` if there is nothing to retry.
    pub(crate) fn retry_install(&mut self, id: &NodeId) -> bool {
        let Some(node) = self.nodes.get(id).filter(|node| node.open_install_job().is_none()) else { return false };
        let Some((_, install)) = self.pending_install(node) else { return false };
        let reinstalls_os = match self.install_need(node) {
            Some(Need::Job(..)) => false,
            Some(Need::Blocked(_)) if node.facts.runs_from_memory && node.install.os_boot_id.is_some() => true,
            // Software that was removed after its installation fails the preflight checks.
            None if install.software.is_some() && node.install.software.is_some() && !node.preflight_passed => false,
            Some(Need::Reboot | Need::Blocked(_)) | None => return false,
        };
        let Some(node) = self.nodes.get_mut(id) else { return false };
        (node.install.argument, node.install.software) = (None, None);
        node.install.os_boot_id.take_if(|_| reinstalls_os);
        self.node_event(false, Reason::NodeRetried, msg::retry_started(&msg::on_user_request()), id);
        self.refresh_node(id);
        true
    }

    /// Ends the consents of the nodes whose OS image or selection of disks the spec `new` changes.
    pub(crate) fn end_outdated_wipe_consents(&mut self, id: &ClusterId, new: &ClusterSpec) {
        let Some(cluster) = self.clusters.get(id) else { return };
        let is_changed = |node: &&Node| {
            let [old, new] = [&cluster.spec, new].map(|spec| {
                let place = node.placement()?;
                let pool = spec.pool(&place.pool)?;
                Some((&pool.install.os_image, pool.install.mirror, pool.disk_of(place.name.as_str())))
            });
            old != new
        };
        let installing =
            self.nodes_of(id).filter(|node| !node.install.wipe.is_empty() || node.open_install_job().is_some());
        let outdated: BTreeSet<NodeId> = installing.filter(is_changed).map(|node| node.id.clone()).collect();
        self.update_nodes_of(id, |node| {
            if outdated.contains(&node.id) {
                node.end_wipe_consent();
            }
        });
    }

    /// Passes the consent of the record `former` to the node `id` that replaces it, if both describe
    /// the same disks of the same machine. A machine that runs from memory loses its keys in a power cut.
    pub(crate) fn inherit_wipe_consent(&mut self, id: &NodeId, former: &Node) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        let places = node.placement().zip(former.placement());
        if places.is_some_and(|(new, old)| new.cluster == old.cluster && new.pool == old.pool)
            && former.locked.is_none()
            && are_alike(&node.facts, &former.facts)
        {
            let is_present = |disk: &&String| node.facts.disks.iter().any(|own| own.id == **disk);
            node.install.wipe.extend(former.install.wipe.iter().filter(is_present).cloned());
        }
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
