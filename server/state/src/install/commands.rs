//! State machine commands for the jobs that precede a join.

pub(crate) mod operation;

use std::collections::BTreeSet;

use muster_model::claim;
use serde::{Deserialize, Serialize};

use super::{InstallAction, Need, digest};
use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    disruption::Override,
    enrolment::duplicate_hardware::are_alike,
    message::{Message, msg},
    record::{Cluster, ClusterSpec, Job, JobInput, JobKind, JobState, Node},
    state::Context,
};

/// The maximum number of removed control planes that a cluster remembers. Entries end when etcd is
/// observed without them, so the limit matters only for an etcd that is never observed.
const REMOVED_MEMBERS_MAX: usize = 64;

/// Applies an action that the leader has planned for a node's install. It is refused if it is
/// outdated or repeated, or if it is not safe now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvanceInstall {
    /// The node.
    pub node: NodeId,
    /// The action.
    pub action: InstallAction,
}

impl AdvanceInstall {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if !self.action.is_allowed(node, state.install_need(node).as_ref()) {
            return Err(Refusal::invalid("action", msg::install_action_not_allowed()));
        }
        let next = match self.action {
            InstallAction::Open(kind, argument) => {
                let failures = node.failed_install_job(&argument).map_or(0, |job| job.failures);
                let role = if state.is_restore_target(node) { Override::Restore } else { Override::Install };
                Some((state.permit(&self.node, kind, &[role])?, kind, argument, failures))
            }
            InstallAction::Withdraw => None,
        };
        let Some(node) = state.nodes.get_mut(&self.node) else { return Ok(()) };
        if node.steps.is_empty() {
            (node.preflight_passed, node.preflight_judged) = (false, 0);
        }
        node.jobs.retain(|job| !(job.kind.is_install() && job.is_open()));
        if let Some((permit, kind, argument, failures)) = next {
            // Retries would otherwise displace the records of other jobs.
            node.jobs.retain(|job| job.kind != kind);
            node.install.argument = Some(digest(&argument));
            let input = JobInput::Task(argument);
            state.add_job(permit, |job| Job { input, failures, ..job });
        }
        state.refresh_node(&self.node);
        Ok(())
    }
}

/// Records or cancels a user's consent that `install-os` destroys the data on disks of a machine.
///
/// The consent covers retries. It ends when the install succeeds, the node is removed, or its
/// OS image or selection of disks changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WipeDisk {
    /// The node.
    pub node: NodeId,
    /// The disks' stable IDs, from the node's facts. They replace an earlier consent, so an empty set
    /// cancels it.
    pub disks: BTreeSet<String>,
    /// The revision of the facts that the user reviewed. A cancellation ignores it.
    pub facts_revision: u64,
}

impl WipeDisk {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        for disk in &self.disks {
            self.check(state, node, disk)?;
        }
        let Some(node) = state.nodes.get_mut(&self.node).filter(|node| node.install.wipe != self.disks) else {
            return Ok(());
        };
        node.end_wipe_consent();
        node.install.wipe.clone_from(&self.disks);
        for disk in &self.disks {
            state.node_event(true, Reason::JobSubmitted, msg::wipe_allowed(disk), &self.node);
        }
        if self.disks.is_empty() {
            state.node_event(false, Reason::JobCancelled, msg::wipe_cancelled(), &self.node);
        }
        state.refresh_node(&self.node);
        Ok(())
    }

    pub(crate) fn check(&self, state: &State, node: &Node, disk: &str) -> Result<(), Refusal> {
        node.check_unlocked()?;
        let wrong = |problem: Message| Err(Refusal::WrongPhase { phase: node.phase, problem });
        let Some(place) = node.placement().filter(|_| node.has_verified_key()) else {
            return wrong(msg::node_not_approved());
        };
        if let Some(why) = state.unknown_members(node).or_else(|| state.why_not_wiped(node)) {
            return Err(Refusal::Etcd(why));
        }
        match state.pending_install(node) {
            None => wrong(msg::wipe_of_member()),
            Some((_, install)) if install.os_image.is_empty() => wrong(msg::wipe_without_os_image(&place.pool)),
            Some(_) if !node.facts.runs_from_memory => wrong(msg::wipe_needs_network_boot()),
            Some(_) if node.install.os_boot_id.is_some() => wrong(msg::wipe_after_install(&place.name)),
            Some(_) if disk.is_empty() || !node.facts.disks.iter().any(|own| own.id == disk) => {
                Err(Refusal::invalid("disk", msg::disk_unknown(&claim::word(disk), &place.name)))
            }
            Some(_) if node.facts_revision != self.facts_revision => {
                Err(Refusal::FactsChanged { what: msg::disks_of_machine() })
            }
            Some(_) => Ok(()),
        }
    }

    /// Describes the consent or its cancellation on `node` for the audit log.
    pub(crate) fn describe(&self, node: &Message) -> Message {
        let disks = Vec::from_iter(self.disks.iter().map(String::as_str)).join(",");
        if self.disks.is_empty() { msg::wipe_cancellation(node) } else { msg::disk_of_node(&disks, node) }
    }
}

impl Node {
    /// Ends the consent to wipe a disk, and withdraws the job that may hold a copy of it.
    pub(crate) fn end_wipe_consent(&mut self) {
        self.install.wipe.clear();
        self.jobs.retain(|job| !(job.kind == JobKind::InstallOs && job.is_open()));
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

    /// Remembers the hardware of a node that is being removed, unless etcd was observed without it.
    pub(crate) fn remember_possible_member(&mut self, node: &Node) {
        let Some(cluster) = node.placement().and_then(|place| self.clusters.get(&place.cluster)) else { return };
        let member = self.possible_member(cluster, node).filter(|member| member.evidence(cluster).is_some());
        let id = cluster.id.clone();
        let (Some(member), Some(cluster)) = (member, self.clusters.get_mut(&id)) else { return };
        cluster.removed_members.retain(|other| other.node != member.node);
        if cluster.removed_members.len() >= REMOVED_MEMBERS_MAX {
            cluster.removed_members.remove(0);
        }
        cluster.removed_members.push(member);
    }

    /// Forgets the removed nodes that the cluster's current member list does not include.
    pub(crate) fn forget_former_members(&mut self, id: &ClusterId) {
        let Some(cluster) = self.clusters.get_mut(id) else { return };
        let mut members = std::mem::take(&mut cluster.removed_members);
        members.retain(|member| member.evidence(cluster).is_some());
        cluster.removed_members = members;
    }
}
