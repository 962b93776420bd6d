//! Finds the next job of an install that the disruption policy allows.

use muster_model::{
    JobArgument,
    artifact::{ArtifactKind, DISK_IMAGE},
    claim,
    install::{Install, OsInstall},
    maintenance::upgrade::Target,
};

use super::{InstallAction, Need, digest};
use crate::{
    State,
    conflict::NewWork,
    disruption::Override,
    maintenance::policy::TaskNeed,
    message::{Message, ToMessage, msg},
    record::{Cluster, Job, JobKind, JobState, Node},
};

impl InstallAction {
    /// Checks that the action changes a node that has `need`, and is safe. A job must be exactly the
    /// needed one, which passed the etcd guard and has the current disk selector and consent.
    pub(crate) fn is_allowed(&self, node: &Node, need: Option<&Need>) -> bool {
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
    /// Returns the node's last install job if it has failed with this argument.
    pub(crate) fn failed_install_job(&self, argument: &JobArgument) -> Option<&Job> {
        let last = self.jobs.iter().rfind(|job| job.kind.is_install());
        last.filter(|job| job.state == JobState::Failed && self.install.argument == Some(digest(argument)))
    }
}

impl State {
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

    pub(crate) fn install_need(&self, node: &Node) -> Option<Need> {
        let (cluster, install) = self.pending_install(node)?;
        let (report, of_host) = (node.preflight.as_ref()?, host_need(cluster, node));
        if of_host.is_none() && *install == Install::default() {
            return None;
        }
        if !report.leftovers.is_empty() {
            // Otherwise, the missing kubeadm would be shown as the reason why the machine cannot join.
            let finding = report.finding("Leftovers").filter(|_| report.kubeadm_version.is_empty())?;
            return Some(Need::Blocked(msg::quote(&msg::install_blocked_by_leftovers(), &finding.to_string())));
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

    /// Returns why the disruption policy does not let an install overwrite a disk of `node`, if it does not.
    pub(crate) fn why_not_wiped(&self, node: &Node) -> Option<Message> {
        self.job_blocker(node, JobKind::InstallOs, &[Override::Install], self.now_ms).map(|it| it.to_message())
    }

    pub(crate) fn is_restore_target(&self, node: &Node) -> bool {
        self.cluster_of(node).and_then(Cluster::unfinished_restore).is_some_and(|restore| restore.node == node.id)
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

    /// Returns the need for the job that imports the images of the node's bundle.
    pub(crate) fn import_need<'a>(&self, cluster: &Cluster, node: &'a Node) -> Option<TaskNeed<'a>> {
        let argument = self.needed_import(node)?;
        let is_free = NewWork::ImageImport.may_start(cluster, Some(node)) && node.maintenance_job().is_none();
        is_free.then(|| TaskNeed { previous: node.image_import(&argument), argument, ..TaskNeed::default() })
    }
}
