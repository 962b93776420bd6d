//! Derives a node's phase and status message. This is a pure function of the records, so commands
//! never set the phase themselves.

use muster_model::claim;

use crate::{
    ClusterId, Phase, State,
    conflict::NewWork,
    message::{Message, msg},
    nodes::{
        derive_phase::{advice_for_locked, lost_membership},
        record::SERVER_CHECK,
    },
    record::{
        ApprovalStatus, BootstrapTokenState, Cluster, Job, JobKind, JobState, LinkCondition, LockKind, Node, Origin,
    },
};

impl State {
    /// Returns a node's phase, and a message that describes what the node is waiting for.
    pub fn phase_of(&self, node: &Node) -> (Phase, Message) {
        if let Some(reason) = &node.locked {
            return (Phase::Locked, msg::with_advice(&reason, &advice_for_locked(node)));
        }
        let place = match &node.approval_status {
            ApprovalStatus::Denied(reason) => {
                return (Phase::Denied, msg::with_advice(&reason, &msg::advice_for_denied(&node.id)));
            }
            ApprovalStatus::Pending { conflict: Some(conflict), .. } => {
                return (Phase::PendingApproval, conflict.clone());
            }
            ApprovalStatus::Pending { .. } => {
                // The machine can read this message. Any client can claim hardware identifiers, so
                // reveal the reason only to the removed node's own key.
                let was = self.removed_like(&node.identity.key, &node.facts);
                let was = was.filter(|was| was.keys.contains(&node.identity.key));
                let was = was.map(|was| msg::previously_removed(&was.label, &was.reason));
                let clock = match node.facts.wrong_clock.as_str() {
                    "" => Message::default(),
                    day => msg::pending_with_wrong_clock(&day),
                };
                let (name, option) = match self.why_name_blocks_admission(node) {
                    Some(why) => (msg::token_needs_name(&why), msg::name_option()),
                    None => (Message::default(), Message::default()),
                };
                let text = msg::pending_approval(&clock, &name, &was, &node.id, &option);
                return (Phase::PendingApproval, text);
            }
            ApprovalStatus::Admitted(_) if !node.has_verified_key() => return node.unverified_phase(),
            ApprovalStatus::Admitted(place) => place,
        };
        if node.waits_for_old_node() || (node.is_returning() && node.preflight_passed && node.has_name_conflict()) {
            return (Phase::Joining, msg::waiting_for_old_node());
        }
        if let Some(failure) = node.failure.as_ref().filter(|_| node.has_stopped()) {
            let next = match failure.cause.as_str() {
                _ if failure.retry_at_ms == 0 => msg::retry_manually(),
                "NameTaken" => msg::retried_after_name_conflict(),
                _ => msg::retried_automatically(),
            };
            let own = msg::join_failed(&claim::word(&failure.cause), &failure.step, &next);
            return (Phase::Failed, msg::quote(&own, &failure.message));
        }
        if node.steps.is_empty() {
            return self.before_instruction(node, &place.cluster);
        }
        match node.current_step() {
            _ if node.has_left() => (Phase::WaitingForNodeReady, msg::node_is_being_removed()),
            None => lost_membership(node).or_else(|| without_kubelet(node)).unwrap_or_else(|| phase_from_api(node)),
            Some(step) => self.at_step(node, &place.cluster, step),
        }
    }

    fn at_step(&self, node: &Node, cluster: &ClusterId, step: &Job) -> (Phase, Message) {
        // Show a running step as running, even if a user has since released its lock.
        if step.state == JobState::Waiting && !self.may_run(node, step.kind) {
            return match step.kind.lock() {
                Some(LockKind::Init) => (Phase::WaitingForInit, self.lock_holder(cluster, LockKind::Init)),
                Some(LockKind::EtcdJoin | LockKind::ControlPlane) | None => {
                    if let Some(hindrance) = self.etcd_join_blocker(cluster, node) {
                        return (Phase::WaitingForEtcdLock, hindrance);
                    }
                    let holder = self.lock_holder(cluster, LockKind::EtcdJoin);
                    (Phase::WaitingForEtcdLock, msg::waiting_for_etcd_lock(&holder))
                }
            };
        }
        let seen = node.observation.as_ref().map(|seen| seen.message.as_str());
        let seen = seen.filter(|message| !message.is_empty() && step.kind == JobKind::WaitReady);
        let own = msg::step(&step.id);
        let message = match seen {
            Some(seen) => msg::quote(&own, &seen),
            None if step.phase.is_empty() => own,
            None => msg::detail(&own, &claim::word(&step.phase)),
        };
        (phase_during(step.kind), message)
    }

    fn before_instruction(&self, node: &Node, cluster: &ClusterId) -> (Phase, Message) {
        let Some(preflight) = &node.preflight else {
            let why = match node.facts.wrong_clock.as_str() {
                "" => msg::approved_not_connected(),
                day => msg::approved_with_wrong_clock(&day),
            };
            return (Phase::Approved, why);
        };
        if let Some((why, _)) = self.install_status(node) {
            return (Phase::Installing, why);
        }
        if let Some(why) = self.clusters.get(cluster).and_then(|it| NewWork::Join.why_held(it, Some(node))) {
            return (Phase::WaitingForInit, why);
        }
        if !node.preflight_passed {
            let fatal = preflight.findings.iter().find(|finding| finding.fatal);
            let why = match fatal {
                None => msg::evaluating_preflight(),
                Some(finding) if finding.check == SERVER_CHECK => msg::detail(&SERVER_CHECK, &finding.message),
                Some(finding) => msg::quote(&claim::word(&finding.check), &finding.to_string()),
            };
            return (Phase::Preflight, why);
        }
        if self.clusters.get(cluster).is_some_and(|cluster| cluster.is_paused_for(crate::PauseReason::MayExist)) {
            return (Phase::WaitingForInit, msg::waiting_for_possible_cluster());
        }
        if !self.clusters.get(cluster).is_some_and(|cluster| cluster.initialised) {
            return (Phase::WaitingForInit, msg::waiting_for_init());
        }
        if let Some(why) = self.join_blocker(node) {
            return (Phase::WaitingForToken, why);
        }
        if node.has_name_conflict() {
            let text = msg::node_name_in_use(&node.label());
            return (Phase::Preflight, text);
        }
        if node.is_control_plane()
            && let Some(why) = self.clusters.get(cluster).and_then(|it| self.why_control_planes_wait(it))
        {
            return (Phase::WaitingForToken, why);
        }
        let token = node.bootstrap_token.as_ref().and_then(|id| self.bootstrap_tokens.get(id));
        if let Some((id, differs)) = token.and_then(|token| Some((&token.id, token.differs?))) {
            return (Phase::WaitingForToken, msg::bootstrap_token_status(&id, &differs.description()));
        }
        let has_token = token.is_some_and(|token| token.state == BootstrapTokenState::Present);
        let message = self.without_control_planes(cluster).unwrap_or_else(|| {
            match self.clusters.get(cluster).and_then(|cluster| cluster.link.as_ref()) {
                Some(link) if link.condition != LinkCondition::Connected => {
                    msg::api_link_down(&link.condition, &link.message)
                }
                Some(_) if has_token && !node.is_control_plane() && !node.simulated => msg::waiting_for_join_slot(),
                Some(_) | None => msg::waiting_for_bootstrap_token(),
            }
        });
        (Phase::WaitingForToken, message)
    }

    /// Returns the message for a node whose cluster was created by Muster and has lost all its
    /// control-plane nodes.
    fn without_control_planes(&self, id: &ClusterId) -> Option<Message> {
        let has_begun = self.control_planes(id).any(|node| node.attempt > 0);
        let is_gone = |cluster: &&Cluster| cluster.origin == Origin::Created && !has_begun;
        Some(msg::no_control_planes_left(&self.clusters.get(id).filter(is_gone)?.spec.name))
    }

    fn lock_holder(&self, cluster: &ClusterId, kind: LockKind) -> Message {
        let held = self.clusters.get(cluster).and_then(|cluster| cluster.lock(kind).holder);
        held.map_or_else(msg::next_in_line, |id| match self.nodes.get(&id) {
            Some(node) => msg::current_holder(&node.label()),
            None => msg::holder_was_removed(&id),
        })
    }
}

/// Returns the phase of a joined node whose agent reports that the kubelet is not running.
fn without_kubelet(node: &Node) -> Option<(Phase, Message)> {
    node.lacks_kubelet().then(|| (Phase::WaitingForNodeReady, msg::kubelet_not_responding()))
}

/// Returns the phase that a node is in while the given join step runs.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other kinds are not join steps and have no phase")]
fn phase_during(step: JobKind) -> Phase {
    match step {
        JobKind::Init | JobKind::Restore => Phase::Initialising,
        JobKind::JoinPrepare => Phase::Preparing,
        JobKind::JoinEtcd => Phase::JoiningEtcd,
        JobKind::WaitReady => Phase::WaitingForNodeReady,
        JobKind::Reset => Phase::Failed,
        _ => Phase::Joining,
    }
}

/// Returns the phase of a node whose agent has reported it as Ready. The phase is `Ready` unless
/// the Kubernetes API shows that the Node is NotReady or deleted.
fn phase_from_api(node: &Node) -> (Phase, Message) {
    match node.api.as_ref().map(|witnessed| &witnessed.node) {
        None => (Phase::Ready, msg::node_ready()),
        Some(Some(seen)) if seen.ready => (Phase::Ready, msg::node_ready()),
        Some(Some(seen)) => (Phase::WaitingForNodeReady, msg::quote(&msg::node_not_ready(), &seen.message)),
        Some(None) => (Phase::WaitingForNodeReady, msg::node_object_deleted()),
    }
}
