//! Derives a node's phase and status message. This is a pure function of the records, so commands
//! never set the phase themselves.

use muster_cluster::claim;

use crate::{
    ClusterId, NodeId, Phase, State,
    command::SERVER_CHECK,
    limits,
    record::{ApprovalStatus, Cluster, Job, JobKind, JobState, LinkCondition, Node, Origin, PermitKind},
};

/// The findings by which an agent reports that a joined machine is no longer a cluster member: it
/// was reset, or its kubelet cannot start.
const LOST_MEMBERSHIP_FINDINGS: [&str; 2] = ["WasReset", "KubeletCertificate"];

fn advice_for_locked(id: &NodeId) -> String {
    format!("see `muster describe node`, then `muster node unlock {id}`")
}

fn advice_for_denied(id: &NodeId) -> String {
    format!("if that was a mistake, `muster node remove {id}` lets it enrol again")
}

/// Returns the event message for a node that has entered a new phase. The reason for a lock or a
/// denial is omitted, because it has its own event.
pub(crate) fn event_text(node: &Node) -> String {
    let message = if node.phase == Phase::Locked {
        &advice_for_locked(&node.id)
    } else if node.phase == Phase::Denied {
        &advice_for_denied(&node.id)
    } else {
        &node.message
    };
    format!("{}: {message}", node.phase)
}

impl State {
    /// Returns a node's phase, and a message that describes what the node is waiting for.
    pub fn phase_of(&self, node: &Node) -> (Phase, String) {
        let (phase, message) = self.derive_phase(node);
        (phase, limits::clip(&message))
    }

    fn derive_phase(&self, node: &Node) -> (Phase, String) {
        if let Some(reason) = &node.locked {
            return (Phase::Locked, format!("{reason}; {}", advice_for_locked(&node.id)));
        }
        let place = match &node.standing {
            ApprovalStatus::Denied(reason) => {
                return (Phase::Denied, format!("{reason}; {}", advice_for_denied(&node.id)));
            }
            ApprovalStatus::Pending { conflict: Some(conflict), .. } => {
                return (Phase::PendingApproval, conflict.clone());
            }
            ApprovalStatus::Pending { .. } => {
                // The machine can read this message. Any client can claim hardware identifiers, so
                // reveal the reason only to the removed node's own key.
                let was = self.removed_like(&node.identity.key, &node.facts);
                let was = was.filter(|was| was.keys.contains(&node.identity.key));
                let was =
                    was.map(|was| format!("it was removed as {} ({}); to approve it again, ", was.label, was.reason));
                let clock = match node.facts.wrong_clock.as_str() {
                    "" => String::new(),
                    day => format!("its clock shows {day}, and it cannot proceed until that is corrected; "),
                };
                let (name, option) = match self.why_name_blocks_admission(node) {
                    Some(why) => (format!("its token requires a usable name, but {why}; "), " --name NAME"),
                    None => (String::new(), ""),
                };
                let text = format!(
                    "{clock}{name}{}compare the fingerprint, then `muster node approve {}{option}`",
                    was.unwrap_or_default(),
                    node.id
                );
                return (Phase::PendingApproval, text);
            }
            ApprovalStatus::Admitted(_) if !node.has_verified_key() => return node.unverified_phase(),
            ApprovalStatus::Admitted(place) => place,
        };
        if node.waits_for_old_node() || (node.is_returning() && node.preflight_passed && node.has_name_conflict()) {
            return (Phase::Joining, "it has re-enrolled and is waiting for its old Node to become NotReady".into());
        }
        if let Some(failure) = node.failure.as_ref().filter(|_| node.has_stopped()) {
            let next = match failure.cause.as_str() {
                _ if failure.retry_at_ms == 0 => "; run `muster node retry` to try again",
                "NameTaken" => {
                    "; retried automatically: if that Node is this machine's own from before a power loss, it \
                     becomes NotReady in about a minute and need not be deleted"
                }
                _ => "; retried automatically",
            };
            let own = format!("{} in {}{next}", claim::word(&failure.cause), failure.step);
            return (Phase::Failed, claim::quote(&own, &failure.message));
        }
        if node.steps.is_empty() {
            return self.before_instruction(node, &place.cluster);
        }
        match node.current_step() {
            None => lost_membership(node).or_else(|| without_kubelet(node)).unwrap_or_else(|| phase_from_api(node)),
            Some(step) => self.at_step(node, &place.cluster, step),
        }
    }

    fn at_step(&self, node: &Node, cluster: &ClusterId, step: &Job) -> (Phase, String) {
        // Show a running step as running, even if a user has since released its permit.
        if step.state == JobState::Waiting && !self.may_run(node, step.kind) {
            return match step.kind.permit() {
                Some(PermitKind::Init) => (Phase::WaitingForInit, self.permit_holder(cluster, PermitKind::Init)),
                Some(PermitKind::EtcdJoin | PermitKind::ControlPlane) | None => {
                    if let Some(hindrance) = self.etcd_join_blocker(cluster, node) {
                        return (Phase::WaitingForEtcdPermit, hindrance);
                    }
                    let holder = self.permit_holder(cluster, PermitKind::EtcdJoin);
                    (Phase::WaitingForEtcdPermit, format!("nodes join etcd one at a time; {holder}"))
                }
            };
        }
        let seen = node.observation.as_ref().map(|seen| seen.message.as_str());
        let seen = seen.filter(|message| !message.is_empty() && step.kind == JobKind::WaitReady);
        let own = format!("step {}", step.id);
        let message = match seen {
            Some(seen) => claim::quote(&own, seen),
            None if step.phase.is_empty() => own,
            None => format!("{own}: {}", claim::word(&step.phase)),
        };
        (phase_during(step.kind), message)
    }

    fn before_instruction(&self, node: &Node, cluster: &ClusterId) -> (Phase, String) {
        let Some(preflight) = &node.preflight else {
            let why = match node.facts.wrong_clock.as_str() {
                "" => "approved; its agent has not connected yet".into(),
                day => format!("approved; its clock shows {day}, and it cannot connect until that is corrected"),
            };
            return (Phase::Approved, why);
        };
        if !node.preflight_passed {
            let fatal = preflight.findings.iter().find(|finding| finding.fatal);
            let why = match fatal {
                None => "evaluating the preflight report".into(),
                Some(finding) if finding.check == SERVER_CHECK => format!("{SERVER_CHECK}: {}", finding.message),
                Some(finding) => claim::quote(&claim::word(&finding.check), &finding.message),
            };
            return (Phase::Preflight, why);
        }
        if self.clusters.get(cluster).is_some_and(|cluster| cluster.is_paused_for(crate::PauseReason::MayExist)) {
            return (Phase::WaitingForInit, "its cluster may already exist: see `muster status`".into());
        }
        if !self.clusters.get(cluster).is_some_and(|cluster| cluster.initialised) {
            return (Phase::WaitingForInit, "its cluster has no control plane yet".into());
        }
        if node.has_name_conflict() {
            let text = format!(
                "its name is taken: the cluster has a Ready Node {}; if it is an old one, `kubectl delete node` or wait until it is NotReady",
                node.label()
            );
            return (Phase::Preflight, text);
        }
        if node.is_control_plane()
            && self.clusters.get(cluster).is_some_and(|it| it.maintenance.changes_control_planes())
        {
            return (Phase::WaitingForToken, "it joins when the other control planes have been upgraded".into());
        }
        let token = node.bootstrap_token.as_ref().and_then(|id| self.bootstrap_tokens.get(id));
        if let Some((id, differs)) = token.and_then(|token| Some((&token.id, token.differs?))) {
            return (Phase::WaitingForToken, format!("bootstrap token {id}: {}", differs.description()));
        }
        let message = self.without_control_planes(cluster).unwrap_or_else(|| {
            match self.clusters.get(cluster).and_then(|cluster| cluster.link.as_ref()) {
                Some(link) if link.condition != LinkCondition::Connected => {
                    format!("the link to the cluster's API is {:?}: {}", link.condition, link.message)
                }
                Some(_) | None => "its bootstrap token is being created in the cluster".into(),
            }
        });
        (Phase::WaitingForToken, message)
    }

    /// Returns the message for a node whose cluster was created by Muster and has lost all its
    /// control planes.
    fn without_control_planes(&self, id: &ClusterId) -> Option<String> {
        let has_begun = self.control_planes(id).any(|node| node.attempt > 0);
        let is_gone = |cluster: &&Cluster| cluster.origin == Origin::Created && !has_begun;
        Some(format!(
            "its cluster has no control planes left: if one was removed by mistake, approve it again (`muster get \
             nodes`). To rebuild the cluster, run `muster cluster delete {}`, then create it again",
            self.clusters.get(id).filter(is_gone)?.spec.name
        ))
    }

    fn permit_holder(&self, cluster: &ClusterId, kind: PermitKind) -> String {
        let held = self.clusters.get(cluster).and_then(|cluster| cluster.permit(kind).holder);
        held.map_or("it is next".into(), |id| match self.nodes.get(&id) {
            Some(node) => format!("now: {}", node.label()),
            None => format!(
                "the etcd member left by removed node {id} must be removed first \
                 (docs/clusters/replace-control-plane.md)"
            ),
        })
    }
}

/// Returns the phase of a joined node whose agent reports that the kubelet is not running.
fn without_kubelet(node: &Node) -> Option<(Phase, String)> {
    node.lacks_kubelet()
        .then(|| (Phase::WaitingForNodeReady, "its agent is running, but its kubelet does not respond".into()))
}

/// Returns the phase that a node is in while this step runs.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other kinds are not join steps and have no phase")]
fn phase_during(step: JobKind) -> Phase {
    match step {
        JobKind::Init => Phase::Initialising,
        JobKind::JoinPrepare => Phase::Preparing,
        JobKind::JoinEtcd => Phase::JoiningEtcd,
        JobKind::WaitReady => Phase::WaitingForNodeReady,
        JobKind::Reset => Phase::Failed,
        _ => Phase::Joining,
    }
}

/// Returns the phase of a joined node whose agent reports that the machine is no longer a cluster
/// member.
pub(crate) fn lost_membership(node: &Node) -> Option<(Phase, String)> {
    let mut findings = node.preflight.iter().flat_map(|report| &report.findings);
    let found = findings.find(|finding| LOST_MEMBERSHIP_FINDINGS.contains(&finding.check.as_str()))?;
    Some((Phase::WaitingForNodeReady, claim::quote(&found.check, &found.message)))
}

/// Returns the phase of a node that its agent reported as Ready. An observation from the cluster's
/// API takes precedence.
fn phase_from_api(node: &Node) -> (Phase, String) {
    match node.api.as_ref().map(|witnessed| &witnessed.node) {
        None => (Phase::Ready, "joined and Ready".into()),
        Some(Some(seen)) if seen.ready => (Phase::Ready, "joined and Ready".into()),
        Some(Some(seen)) => (Phase::WaitingForNodeReady, claim::quote("its Node is NotReady", &seen.message)),
        Some(None) => (Phase::WaitingForNodeReady, "its Node is gone from the cluster".into()),
    }
}
