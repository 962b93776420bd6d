//! When it is checked that what Muster has set is still so, and what follows from a check: once a
//! day, and whenever a machine says another version. docs/clusters.md has the rules.

use muster_cluster::{
    claim,
    upkeep::{AUTHORITY_LOST, ClusterSettings, LostMember, MachineSettings},
};

use crate::{
    Change, ClusterId, NodeId, NodeName, Reason, State,
    facts::Preflight,
    limits,
    record::{Cluster, Job, JobKind, JobState, Node, Origin, Relabel, Task},
};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

/// The shortest pause between two checks of etcd's members. An agent that restarts is back sooner.
const MEMBERS_PAUSE_MS: u64 = 15_000;
/// While a member is known to be lost, the pause is at most this long: a repair is to show soon.
const LOST_PAUSE_MS: u64 = 5 * MINUTE_MS;
/// While control planes run different versions, somebody is upgrading them, and none is restarted.
/// After this long that upgrade is taken to rest.
const UPGRADE_RESTS_MS: u64 = 10 * MINUTE_MS;
/// Nor is one restarted this soon after any machine has changed, or while one joins: kubeadm fails
/// if the API is away.
const QUIET_MS: u64 = 20_000;

/// How an event begins that tells of a repair.
pub(crate) const SET_AGAIN: &str = "what was set had been undone, and is set again";

impl State {
    /// What a custodian is to check in the cluster's API, if that is due. In an imported cluster
    /// Muster has removed no binding and left out no add-on.
    pub fn settings_due(&self, cluster: &Cluster, now_ms: u64) -> Option<ClusterSettings> {
        let times = cluster.upkeep.settings;
        let is_old = now_ms.saturating_sub(times.checked_ms.max(cluster.created_ms)) >= DAY_MS;
        // A cluster that is being deleted has just been given one of the bindings back.
        let is_left = |(job, task): (&Job, &Task)| {
            *task == Task::RestoreRenewals && now_ms.saturating_sub(job.created_ms) < HOUR_MS
        };
        if cluster.safety_pause().is_some() {
            return None;
        }
        if !(times.is_outdated() || is_old) || self.tasks(&cluster.id).any(is_left) {
            return None;
        }
        Some(ClusterSettings {
            no_approvals: cluster.needs_muster_for_renewals(),
            closed: cluster.spec.has_closed_cluster_info(),
            left_out: if cluster.origin == Origin::Created { cluster.spec.left_out() } else { Vec::new() },
            upgraded: cluster.upkeep.upgraded_ms > times.checked_ms,
        })
    }

    /// Some Nodes whose labels and taints are to be checked, if there are any. A change of their
    /// pool comes first: ask [`State::relabel_due`] before.
    pub fn labels_due(&self, cluster: &Cluster, now_ms: u64) -> Option<Relabel> {
        if cluster.safety_pause().is_some() {
            return None;
        }
        let is_due = |node: &&Node| {
            let last_ms = node.upkeep.labels_ms.max(node.created_ms);
            let changed_ms = cluster.upkeep.settings.changed_ms.max(node.upkeep.settings.changed_ms);
            let is_due = changed_ms > last_ms || now_ms.saturating_sub(last_ms) >= DAY_MS;
            is_due && node.has_joined()
        };
        let due = || self.nodes_of(&cluster.id).filter(is_due);
        let relabel = due().find_map(|node| node.labelling.restoring())?;
        let alike = due().filter(|node| node.labelling == relabel.to).filter_map(Node::placement);
        let nodes = alike.map(|place| place.name.clone()).take(limits::RELABELLED_MAX).collect();
        Some(Relabel { nodes, ..relabel })
    }

    /// What a machine is to check on itself, if that is due and nothing is in the way.
    pub fn machine_due(&self, node: &Node, now_ms: u64) -> Option<MachineSettings> {
        let cluster = self.clusters.get(&node.placement().filter(|_| node.upkeep.settings.is_outdated())?.cluster)?;
        let patches = cluster.spec.patches(node.steps.iter().any(|step| step.kind == JobKind::Init)).to_owned();
        let settings = MachineSettings { patches, control_plane: node.is_control_plane() };
        let has_work = !settings.patches.is_empty() || node.preflight.as_ref().is_some_and(lacks_authority);
        let is_in_the_way = |job: &Job| {
            is_of_machine(job) && (job.is_open() || (job.state == JobState::Failed && now_ms < job.retry_at_ms()))
        };
        let is_able = cluster.safety_pause().is_none()
            && node.locked.is_none()
            && node.is_proven()
            && node.has_joined()
            && node.attached.is_some()
            && !node.is_in_maintenance()
            && node.job_kinds.contains(settings.kind())
            && !node.jobs.iter().any(is_in_the_way);
        (has_work && is_able && (!node.is_control_plane() || self.may_restart(cluster, node, now_ms)))
            .then_some(settings)
    }

    /// Whether static Pods of this control plane may be restarted now.
    fn may_restart(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> bool {
        let version = |node: &Node| node.preflight.as_ref().map(|report| report.api_server_version.clone());
        let ago_ms = |node: &Node| now_ms.saturating_sub(node.upkeep.settings.changed_ms);
        let is_over = self.custodians(&cluster.id).all(|other| version(other) == version(node))
            && self
                .nodes_of(&cluster.id)
                .all(|other| ago_ms(other) >= QUIET_MS && (other.has_joined() || other.has_stopped()));
        let is_upgraded_by_muster = cluster.maintenance.running().is_some() && !cluster.maintenance.paused;
        !is_upgraded_by_muster
            && (is_over || ago_ms(node) >= UPGRADE_RESTS_MS)
            && self.hindrance(node, JobKind::KeepControlPlane, false).is_none()
    }

    /// Whether etcd's members are to be compared with the Nodes now. That is done each hour, or
    /// each day with one control plane. After one has gone it is done often at first, then more
    /// rarely.
    pub fn members_due(&self, cluster: &Cluster, now_ms: u64) -> bool {
        // A member that joins has no Node yet.
        let joins = self.control_planes(&cluster.id).any(|node| !node.has_joined() && !node.has_stopped());
        if cluster.spec.has_external_etcd() || joins {
            return false;
        }
        let troubled_since = |node: &Node| match node.away() {
            Some(away) => Some(away.at_ms),
            None if node.current_step().is_some() || node.counts_as_ready() => None,
            None => node.timeline.last().map(|entry| entry.at_ms),
        };
        let (times, planes) = (cluster.upkeep.members, || self.custodians(&cluster.id));
        let since_ms = planes().filter_map(troubled_since).fold(times.changed_ms, u64::max);
        let longest = match (cluster.upkeep.lost_members.is_empty(), planes().count()) {
            (false, _) => LOST_PAUSE_MS,
            (true, 0 | 1) => DAY_MS,
            (true, _) => HOUR_MS,
        };
        let pause = (now_ms.saturating_sub(since_ms) / 10).clamp(MEMBERS_PAUSE_MS, longest);
        now_ms.saturating_sub(times.checked_ms.max(cluster.created_ms).max(since_ms)) >= pause
    }

    /// The members of a cluster's etcd whose Node is missing or not Ready. What the leader sees
    /// through its link is newer than a custodian's list.
    pub fn lost_members(&self, cluster: &Cluster) -> Vec<LostMember> {
        let Some(view) = cluster.etcd.as_ref().filter(|view| view.is_current()) else {
            return cluster.upkeep.lost_members.clone();
        };
        let lost = view.members.iter().filter_map(|watched| {
            let (id, name) = (watched.member.id.clone(), watched.member.name.clone());
            let node = self.custodians(&cluster.id).find(|node| self.member_of(node) == Some(watched));
            match node.and_then(|node| node.api.as_ref()).map(|witnessed| &witnessed.node) {
                // Whether that member answers is in the view itself.
                Some(Some(_)) => None,
                Some(None) => Some(LostMember { id, name, has_node: false }.bounded()),
                None => cluster.upkeep.lost_members.iter().find(|lost| lost.id == id).cloned(),
            }
        });
        lost.collect()
    }

    /// Calls for checks if a machine that has joined says in its new report that it has changed.
    pub(crate) fn note_report(&mut self, id: &NodeId, new: &Preflight) {
        let now_ms = self.now_ms;
        let Some(node) = self.nodes.get_mut(id).filter(|node| node.has_joined()) else { return };
        let Some(old) = &node.preflight else { return };
        // An API server's version is first told after the join, which has set everything.
        let is_upgraded = old.api_server_version != new.api_server_version && !old.api_server_version.is_empty();
        let has_changed = is_upgraded
            || new.upgraded_ms > old.upgraded_ms
            || old.kubelet_version != new.kubelet_version
            || old.kubeadm_version != new.kubeadm_version;
        if has_changed || lacks_authority(new) {
            node.upkeep.settings.changed_ms = now_ms;
        }
        // A worker's word causes no work but for that worker.
        let place = node.placement().filter(|_| has_changed && node.is_control_plane());
        if let Some(cluster) = place.and_then(|place| self.clusters.get_mut(&place.cluster)) {
            cluster.upkeep.settings.changed_ms = now_ms;
            if is_upgraded {
                cluster.upkeep.upgraded_ms = now_ms;
            }
            self.changes.push(Change::Cluster(cluster.id.clone()));
        }
    }

    /// Calls for a check of etcd's members if that node, which is being removed, had one.
    pub(crate) fn note_removed(&mut self, node: &Node) {
        let place = node.placement().filter(|_| node.is_control_plane() && node.has_joined());
        if let Some(cluster) = place.and_then(|place| self.clusters.get_mut(&place.cluster)) {
            cluster.upkeep.members.changed_ms = self.now_ms;
        }
    }

    /// Notes that a check has succeeded, and tells of what it has set again.
    pub(crate) fn note_kept(&mut self, id: &ClusterId, job: &Job, summary: &str, lost: &[LostMember]) {
        let checked = |checked_ms: &mut u64, made_ms: u64| std::mem::replace(checked_ms, job.created_ms).max(made_ms);
        let (Some(cluster), Some(node)) = (self.clusters.get_mut(id), self.nodes.get_mut(&job.node)) else { return };
        // These are frequent. Unless they have done something, they would only crowd out others.
        if summary.is_empty() && matches!(job.kind, JobKind::KeepLabels | JobKind::CheckMembers) {
            node.jobs.retain(|other| other.id != job.id);
        }
        let (last_ms, about) = match job.task() {
            Some(Task::KeepCluster(_)) => {
                (Some(checked(&mut cluster.upkeep.settings.checked_ms, cluster.created_ms)), None)
            }
            Some(Task::KeepMachine(_)) => {
                (Some(checked(&mut node.upkeep.settings.checked_ms, node.created_ms)), Some(job.node.clone()))
            }
            Some(Task::KeepLabels(relabel)) => (self.note_labels_checked(id, &relabel.nodes, job.created_ms), None),
            Some(_) | None => {
                cluster.upkeep.members.checked_ms = job.created_ms;
                cluster.upkeep.lost_members =
                    lost.iter().take(limits::ETCD_MEMBERS_MAX).map(LostMember::bounded).collect();
                (None, None)
            }
        };
        if let Some(last_ms) = last_ms.filter(|_| !summary.is_empty()) {
            let text = claim::quote(&self.set_again_since(last_ms), summary);
            self.event(true, Reason::SetAgain, text, Some(id.clone()), about);
        }
    }

    /// Notes that labels and taints of these Nodes were checked. Gives the earliest time at which
    /// one of them was last known to be right.
    pub(crate) fn note_labels_checked(&mut self, cluster: &ClusterId, names: &[NodeName], at_ms: u64) -> Option<u64> {
        let note = |name: &NodeName| {
            let node = self.nodes.get_mut(self.index.by_name(cluster, name)?)?;
            self.changes.push(Change::Node(node.id.clone()));
            Some(std::mem::replace(&mut node.upkeep.labels_ms, at_ms).max(node.created_ms))
        };
        names.iter().filter_map(note).min()
    }

    /// The beginning of an event about something that was last known to be right at that time.
    pub(crate) fn set_again_since(&self, last_ms: u64) -> String {
        let span = match self.now_ms.saturating_sub(last_ms).div_ceil(MINUTE_MS).max(1) {
            minutes @ ..120 => format!("{minutes} min"),
            minutes => format!("{} h", minutes.div_ceil(60)),
        };
        format!("{SET_AGAIN} (it was right {span} ago)")
    }
}

/// Whether that job checks its own machine.
pub(crate) fn is_of_machine(job: &Job) -> bool {
    matches!(job.task(), Some(Task::KeepMachine(_)))
}

pub(crate) fn lacks_authority(report: &Preflight) -> bool {
    report.finding(AUTHORITY_LOST).is_some()
}
