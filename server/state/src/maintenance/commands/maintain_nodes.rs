use std::collections::BTreeSet;

use muster_model::{
    enums::OsUpdates,
    maintenance::{drain::DrainOptions, upgrade::Target},
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    conflict::NewWork,
    maintenance::{
        MAINTENANCE_JOB_KINDS,
        record::{Cycle, MaintenanceRequest, Purpose, Step},
    },
    message::{Message, msg},
    operation::{Kind, policy::why_refused},
    record::{Cluster, Node},
    state::Context,
};

/// The maximum number of node names listed in an event or an audit record. The rest are only
/// counted.
const NAMES_MAX: usize = 20;

/// Cordons, drains, reboots or uncordons nodes, retries their failed maintenance, or excludes them from a
/// rollout. The command applies to all given nodes or to none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MaintainNodes {
    /// The target nodes.
    pub nodes: BTreeSet<NodeId>,
    /// The action to perform on each node.
    pub action: NodeAction,
    /// The drain options. They override those of a drain that is already running.
    pub drain: DrainOptions,
    /// Whether to start immediately, even if the cluster is paused, another node has failed, or the
    /// pool's limit of unavailable nodes is reached.
    pub now: bool,
    /// Whether a reboot without a drain may stop an etcd member that the quorum needs.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub allows_quorum_loss: bool,
}

/// A maintenance action that a user can request for a node. It is parsed from its name in the admin API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::Display, strum::EnumString)]
#[strum(serialize_all = "lowercase", ascii_case_insensitive)]
pub enum NodeAction {
    /// Cordons the node and evicts its Pods. The node stays cordoned.
    Drain,
    /// Drains and reboots the node, then uncordons it unless it was already drained.
    Reboot,
    /// Cancels a drain, a reboot or a removal, and removes Muster's cordon without waiting for the health
    /// checks that normally follow.
    Uncordon,
    /// Excludes a worker from the running upgrade. Until the upgrade ends, the worker does not
    /// count towards its pool's limit of unavailable nodes. On any node, also stops waiting for the
    /// health checks that follow maintenance.
    Skip,
    /// Runs the node's failed job or drain again.
    Retry,
    /// Restarts the node's kubelet, without a drain.
    #[strum(to_string = "restart-kubelet", serialize = "RestartKubelet")]
    RestartKubelet,
    /// Installs all OS updates on the drained node, and reboots it if they need that.
    Patch,
    /// Like `Patch`, but only for the packages that have a security update.
    #[strum(to_string = "security-patch", serialize = "PatchSecurity")]
    PatchSecurity,
    /// Like `Patch`, but only for containerd and runc of the node's bundle.
    #[strum(to_string = "runtime-patch", serialize = "PatchRuntime")]
    PatchRuntime,
    /// Compacts etcd, and defragments the control plane's member.
    Defragment,
    /// Cordons the node like `Drain`, but evicts no Pod. A drain or other work of the node continues unchanged.
    Cordon,
}

impl NodeAction {
    /// Returns the action's row of the conflict table. The steps of an operation have their own.
    fn work(self) -> Option<NewWork> {
        if self == Self::Skip {
            Some(NewWork::NodeUpdate)
        } else {
            matches!(self, Self::Cordon | Self::Drain | Self::Reboot).then_some(NewWork::Drain)
        }
    }

    /// Returns the kind of operation that the action starts, if any.
    fn kind(self) -> Option<Kind> {
        match self {
            Self::Cordon | Self::Drain => Some(Kind::Drain),
            Self::Reboot => Some(Kind::Reboot),
            Self::Uncordon => Some(Kind::Uncordon),
            Self::RestartKubelet => Some(Kind::KubeletRestart),
            Self::Patch | Self::PatchSecurity | Self::PatchRuntime => Some(Kind::Patch),
            Self::Defragment => Some(Kind::Defragmentation),
            Self::Skip | Self::Retry => None,
        }
    }

    /// Returns the OS updates that the action installs, if it is a patch.
    fn updates(self) -> Option<OsUpdates> {
        match self {
            Self::Patch => Some(OsUpdates::All),
            Self::PatchSecurity => Some(OsUpdates::Security),
            Self::PatchRuntime => Some(OsUpdates::None),
            Self::Drain | Self::Reboot | Self::Uncordon | Self::Skip | Self::Retry | Self::RestartKubelet => None,
            Self::Defragment | Self::Cordon => None,
        }
    }

    /// Returns the kind of operation that the action starts, if that has steps.
    fn kind_with_steps(self) -> Option<Kind> {
        self.kind().filter(|kind| !kind.steps().is_empty())
    }
}

fn is_rebooting(cycle: &Cycle) -> bool {
    cycle.purpose == Purpose::Reboot && !cycle.is_ending()
}

/// Checks whether `node` stays cordoned until a user uncordons it, and has no further work queued.
fn is_held(node: &Node) -> bool {
    let own = &node.maintenance;
    own.request.is_none() && own.cycle.as_ref().is_some_and(|cycle| !cycle.is_active() && cycle.hold.is_some())
}

impl MaintainNodes {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        for id in &self.nodes {
            let node = state.node(id)?;
            if let Some(problem) = self.problem(state, node) {
                return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::detail(&node.label(), &problem) });
            }
        }
        let (text, mut clusters) = (msg::maintenance_requested(&self.describe(state)), BTreeSet::<ClusterId>::new());
        for id in &self.nodes {
            let undrained = self.undrained_reboot(state, id);
            let Some(node) = state.nodes.get_mut(id) else { continue };
            let Some(cluster) = node.placement().and_then(|place| state.clusters.get(&place.cluster)) else { continue };
            let retries = self.action == NodeAction::Retry || self.repeats_failed_drain(node);
            if undrained.is_some() {
                node.maintenance.request = undrained;
            } else if self.action == NodeAction::Cordon {
                self.cordon(node, context.now_ms);
            } else if self.action.kind_with_steps().is_none() {
                self.apply_to_node(
                    node,
                    cluster.maintenance.running().map_or(0, |upgrade| upgrade.number),
                    context.now_ms,
                );
            }
            clusters.insert(cluster.id.clone());
            if self.action == NodeAction::Uncordon {
                state.cancel_removal(id);
                state.cancel_queued_reinstall(id);
            }
            if retries {
                state.retry_maintenance(id);
            }
            state.refresh_node(id);
        }
        self.request_operations(state);
        if self.now {
            state.expedite_requested_operations(&self.nodes);
        }
        let only = self.nodes.first().filter(|_| self.nodes.len() == 1);
        for cluster in clusters {
            state.event(false, Reason::MaintenanceRequested, text.clone(), Some(cluster.clone()), only.cloned());
            state.record_maintenance_progress(&cluster);
            state.refresh_cluster(&cluster);
        }
        Ok(())
    }

    fn request_operations(&self, state: &mut State) {
        if let Some(updates) = self.action.updates() {
            state.request_patch(&self.nodes, Some(updates), &self.drain);
        } else if self.action == NodeAction::Defragment {
            state.request_defragmentation(&self.nodes);
        } else if let Some(kind) = self.action.kind_with_steps() {
            let by_pool = |_: &State, cluster: &Cluster, node: &Node| (cluster.pool_index(node), Target::default());
            state.request_steps(kind, &self.nodes, &self.drain, by_pool);
        } else if let Some(kind) = self.action.kind() {
            let is_done = |id: &NodeId| self.action == NodeAction::Cordon && state.nodes.get(id).is_some_and(is_held);
            let nodes: BTreeSet<NodeId> = self.nodes.iter().filter(|id| !is_done(id)).cloned().collect();
            state.request_node_operations(kind, &nodes);
        }
    }

    /// Requests a drain that evicts nothing. Unlike a drain, it never changes the options of other work,
    /// which would then run on a node that still has its Pods.
    fn cordon(&self, node: &mut Node, now_ms: u64) {
        let drain = DrainOptions { skip: Some(true), ..DrainOptions::default() };
        let mut is_under_way = is_held(node);
        let own = &mut node.maintenance;
        if let Some(cycle) = &mut own.cycle {
            cycle.hold.iter_mut().for_each(|hold| hold.interrupted = None);
            if cycle.is_active() && !cycle.is_ending() {
                cycle.keep_cordon(&drain, now_ms);
                is_under_way = cycle.purpose == Purpose::Drain;
            }
        }
        // `--now` must not hasten the evictions of a queued drain.
        let has_other_request = own.request.as_ref().is_some_and(|request| request.drain != drain);
        if !is_under_way && !has_other_request {
            let (purpose, now) = (Purpose::Drain, self.now);
            own.request =
                Some(MaintenanceRequest { purpose, drain, now, skips_drain: false, allows_quorum_loss: false });
        }
    }

    /// Returns the request for the node `id`, if this command reboots a control plane that cannot be
    /// drained.
    fn undrained_reboot(&self, state: &State, id: &NodeId) -> Option<MaintenanceRequest> {
        let node = state.nodes.get(id).filter(|_| self.action == NodeAction::Reboot)?;
        let cluster = state.clusters.get(&node.placement()?.cluster)?;
        let request = || MaintenanceRequest {
            purpose: Purpose::Reboot,
            drain: self.drain.clone(),
            now: self.now,
            skips_drain: true,
            allows_quorum_loss: self.allows_quorum_loss,
        };
        (state.cannot_be_drained(cluster, node) && node.maintenance.cycle.as_ref().is_none_or(Cycle::yields_to_reboot))
            .then(request)
    }

    fn problem(&self, state: &State, node: &Node) -> Option<Message> {
        let Some(cluster) = node.placement().and_then(|place| state.clusters.get(&place.cluster)) else {
            return Some(msg::node_has_no_cluster());
        };
        let (own, is_upgraded) = (&node.maintenance, cluster.maintenance.running().is_some());
        let is_at_job = node.attached.is_some() && node.maintenance_job().is_some_and(|job| job.kind.lock().is_some());
        let is_upgrades = |cycle: &Cycle| cycle.purpose == Purpose::Update && !cycle.is_ending();
        let is_known = MAINTENANCE_JOB_KINDS.iter().all(|kind| node.job_kinds.contains(*kind));
        if let Some(updates) = self.action.updates() {
            return state.patch_refusal(cluster, node, updates);
        } else if self.action == NodeAction::Defragment {
            return cluster.defragmentation_refusal(node);
        } else if let Some(kind) = self.action.kind_with_steps() {
            return why_refused(cluster, node, kind);
        }
        if let Some(why) = self.action.work().and_then(|work| work.refusal(cluster, Some(node))) {
            return Some(why);
        }
        let is_queued = |purpose| own.request.as_ref().is_some_and(|request| request.purpose == purpose);
        let problem = match self.action {
            NodeAction::Retry if node.locked.is_some() => msg::locked_node_not_retried(),
            NodeAction::Retry if own.failure.is_none() => msg::no_failed_maintenance(),
            NodeAction::Retry => return None,
            NodeAction::Uncordon if own.removal.as_ref().is_some_and(|it| it.is_final) => msg::removal_is_final(),
            NodeAction::Skip if own.cycle.as_ref().is_some_and(|cycle| cycle.step == Step::Verifying) => return None,
            NodeAction::Skip if !is_upgraded => msg::cluster_not_upgrading(),
            NodeAction::Skip if node.is_control_plane() => msg::cannot_skip_control_plane(),
            NodeAction::Skip | NodeAction::Uncordon if is_at_job => msg::maintenance_job_running(),
            NodeAction::Skip => return None,
            NodeAction::Uncordon if is_upgraded && own.cycle.as_ref().is_some_and(is_upgrades) => {
                msg::node_being_upgraded()
            }
            _ if !node.has_joined() && own.cycle.is_none() => msg::node_not_joined(),
            NodeAction::Cordon | NodeAction::Drain if is_queued(Purpose::Reboot) => {
                msg::other_request_queued(&Purpose::Reboot)
            }
            NodeAction::Reboot
                if is_queued(Purpose::Drain)
                    && !own.cycle.as_ref().is_some_and(is_rebooting)
                    && self.undrained_reboot(state, &node.id).is_none() =>
            {
                msg::other_request_queued(&Purpose::Drain)
            }
            NodeAction::Reboot if !is_known => msg::agent_too_old_to_reboot(),
            NodeAction::Reboot if node.facts.ephemeral_state && node.is_control_plane() => {
                msg::diskless_control_plane()
            }
            NodeAction::Reboot | NodeAction::Cordon | NodeAction::Drain
                if own.failure.is_some() && !self.repeats_failed_drain(node) =>
            {
                msg::last_job_failed()
            }
            NodeAction::Reboot => state.why_etcd_must_run(cluster, node, &self.undrained_reboot(state, &node.id)?)?,
            NodeAction::Patch | NodeAction::PatchSecurity | NodeAction::PatchRuntime => return None,
            NodeAction::Cordon => return None,
            NodeAction::Drain | NodeAction::Uncordon | NodeAction::RestartKubelet | NodeAction::Defragment => {
                return None;
            }
        };
        Some(problem)
    }

    /// Checks whether this command repeats an earlier drain or reboot request for `node`, which
    /// failed because the drain timed out.
    fn repeats_failed_drain(&self, node: &Node) -> bool {
        let own = &node.maintenance;
        let failed = own.cycle.as_ref().filter(|cycle| cycle.step == Step::Draining && own.failure.is_some());
        failed.is_some_and(|cycle| {
            matches!((self.action, cycle.purpose), (NodeAction::Drain, _) | (NodeAction::Reboot, Purpose::Reboot))
        })
    }

    fn apply_to_node(&self, node: &mut Node, upgrade: u64, now_ms: u64) {
        let (is_disconnected, is_control_plane) = (node.attached.is_none(), node.is_control_plane());
        let (own, now) = (&mut node.maintenance, self.now);
        if now || matches!(self.action, NodeAction::Uncordon | NodeAction::Skip) {
            own.cycle.iter_mut().filter(|cycle| cycle.is_ending()).for_each(|cycle| cycle.skip_verification(now_ms));
        }
        let request = |purpose| {
            Some(MaintenanceRequest {
                purpose,
                drain: self.drain.clone(),
                now,
                skips_drain: false,
                allows_quorum_loss: false,
            })
        };
        if self.action == NodeAction::Drain {
            own.cycle.iter_mut().flat_map(|cycle| &mut cycle.hold).for_each(|hold| hold.interrupted = None);
        }
        match (self.action, &mut own.cycle) {
            (NodeAction::Drain, Some(cycle)) if cycle.is_active() && !cycle.is_ending() => {
                cycle.keep_cordon(&self.drain, now_ms);
                cycle.override_drain(&self.drain, Purpose::Drain);
                cycle.now |= now && cycle.purpose == Purpose::Drain;
                // A cordon, or the drain of other work, may leave Pods that this one must evict.
                let leaves_pods = cycle.purpose != Purpose::Drain || cycle.only_cordons();
                own.request = request(Purpose::Drain).filter(|_| leaves_pods);
            }
            (
                NodeAction::RestartKubelet | NodeAction::Patch | NodeAction::PatchSecurity | NodeAction::PatchRuntime,
                _,
            ) => {}
            (NodeAction::Defragment | NodeAction::Cordon, _) => {}
            (NodeAction::Drain, _) => own.request = request(Purpose::Drain),
            (NodeAction::Reboot, Some(cycle)) if is_rebooting(cycle) => {
                cycle.override_drain(&self.drain, Purpose::Reboot);
                cycle.now |= now;
            }
            (NodeAction::Reboot, _) => own.request = request(Purpose::Reboot),
            (NodeAction::Retry, cycle) => cycle.iter_mut().for_each(|it| it.override_drain(&self.drain, it.purpose)),
            (NodeAction::Uncordon, cycle) => {
                cycle.get_or_insert_with(|| Cycle::new(Purpose::Drain, Step::Held, now_ms)).hold = None;
                own.request = None;
                node.stop_cycle(msg::uncordoned(), now_ms);
            }
            // Such a node is only in this command to skip its health gates.
            (NodeAction::Skip, _) if upgrade == 0 || is_control_plane => {}
            (NodeAction::Skip, cycle) => {
                let is_stuck = cycle
                    .as_ref()
                    .is_some_and(|it| it.purpose != Purpose::Update && (is_disconnected || it.is_at_work()));
                (own.skipped_in, own.tolerated_failure) = (upgrade, None);
                if is_stuck {
                    node.hold(msg::skipped(), now_ms);
                }
                node.leave_upgrade(msg::skipped(), now_ms);
            }
        }
    }

    /// Describes the action and its nodes, for events and the audit log.
    pub(crate) fn describe(&self, state: &State) -> Message {
        let name = |id: &NodeId| state.nodes.get(id).map_or_else(|| id.to_string(), Node::label);
        let names = Message::list(self.nodes.iter().take(NAMES_MAX).map(name));
        let more = (self.nodes.len() > NAMES_MAX).then(|| msg::and_more(&(self.nodes.len() - NAMES_MAX)));
        let option = |(name, value): (&String, &Value)| {
            msg::drain_option(name, &value.as_str().map_or_else(|| value.to_string(), str::to_owned))
        };
        let fields = json!(self.drain);
        let fields = fields.as_object().filter(|fields| !fields.is_empty());
        let options = fields.map(|fields| msg::with_drain_options(&Message::list(fields.iter().map(option))));
        let waivers =
            msg::concat(&self.now.then(msg::immediately), &self.allows_quorum_loss.then(msg::quorum_loss_allowed));
        msg::node_action(&self.action, &names, &more, &options, &waivers)
    }
}
