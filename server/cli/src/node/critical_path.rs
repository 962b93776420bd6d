//! Finds the critical path of a bring-up: the chain of phases, across nodes, that determined when the
//! last node became Ready.

use std::fmt;

use muster_proto::admin::v1::{Node, PhaseTime};
use muster_proto::enrolment::v1::Phase;

use crate::console::plain;
use crate::show;

/// Segments shorter than this percentage of the path are not named in its summary.
const NAMED_PERCENT_MIN: u64 = 2;

/// A part of the critical path: one node in one phase, between two times in Unix milliseconds.
#[derive(Debug, PartialEq, Eq)]
pub struct Segment {
    /// The name of the node.
    pub node: String,
    pub(crate) phase: Phase,
    /// The start.
    pub from: u64,
    /// The end.
    pub to: u64,
}

/// The segments of a critical path, in order and without gaps. Never empty.
#[derive(Debug)]
pub struct CriticalPath(pub Vec<Segment>);

/// Returns a node's phases until it first became Ready, or `None` if it never did.
fn join_phases(node: &Node) -> Option<&[PhaseTime]> {
    node.timeline.get(..node.timeline.iter().position(|time| time.phase() == Phase::Ready)?)
}

/// Returns the phases of other nodes for whose end a node in `phase` waits.
const fn awaited(phase: Phase) -> &'static [Phase] {
    match phase {
        Phase::WaitingForInit => &[Phase::Initialising],
        Phase::WaitingForEtcdLock => &[Phase::JoiningEtcd, Phase::Joining],
        _ => &[],
    }
}

impl CriticalPath {
    /// Follows the waits of the last node to become Ready back to the nodes that caused them. The path
    /// begins with a node's approval. Returns `None` if no node has joined.
    pub fn find<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> Option<Self> {
        let joins: Vec<(&Node, &[PhaseTime])> =
            nodes.into_iter().filter_map(|it| Some((it, join_phases(it)?))).collect();
        let (mut node, mut phases) = *joins.iter().max_by_key(|(_, phases)| phases.last().map(|it| it.left_unix_ms))?;
        let mut path = Vec::new();
        while let Some((time, earlier)) = phases.split_last().filter(|(it, _)| it.phase() != Phase::PendingApproval) {
            let (phase, from, to) = (time.phase(), time.entered_unix_ms, time.left_unix_ms);
            // A cause that took no time could lead back to this wait.
            let is_cause = |it: &PhaseTime| {
                awaited(phase).contains(&it.phase())
                    && from.max(it.entered_unix_ms) < it.left_unix_ms
                    && it.left_unix_ms <= to
            };
            let peers = joins
                .iter()
                .filter(|(it, _)| it.cluster == node.cluster && it.role == muster_model::Role::ControlPlane.word());
            let causes =
                peers.filter_map(|(other, phases)| Some((*other, &phases[..=phases.iter().rposition(is_cause)?])));
            let end = |phases: &[PhaseTime]| phases.last().map_or(from, |it| it.left_unix_ms);
            let cause = causes.filter(|(other, _)| other.id != node.id).max_by_key(|(_, phases)| end(phases));
            let from = cause.map_or(from, |(_, phases)| end(phases));
            path.extend((from < to).then(|| Segment { node: plain(show::label(node)), phase, from, to }));
            (node, phases) = cause.unwrap_or((node, earlier));
        }
        path.reverse();
        (!path.is_empty()).then_some(Self(path))
    }
}

impl fmt::Display for CriticalPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |ms: u64| format!("{}.{}s", ms / 1000, ms % 1000 / 100);
        let total: u64 = self.0.iter().map(|it| it.to - it.from).sum();
        let named = self.0.iter().filter(|it| (it.to - it.from) * 100 >= total * NAMED_PERCENT_MIN);
        let named: Vec<String> =
            named.map(|it| format!("{} {} {}", it.node, it.phase.as_str_name(), seconds(it.to - it.from))).collect();
        write!(f, "critical path ({}): {}", seconds(total), named.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Phase::{
        Initialising, Joining, JoiningEtcd, PendingApproval, Preflight, Preparing, Ready, WaitingForEtcdLock,
        WaitingForInit, WaitingForNodeReady,
    };

    /// Returns a node that enters each phase at the given second.
    fn node(name: &str, role: &str, phases: &[(Phase, u64)]) -> Node {
        let ends = phases.iter().skip(1).map(|(_, at)| *at).chain([0]);
        let timeline = phases.iter().zip(ends).map(|((phase, at), end)| PhaseTime {
            phase: (*phase).into(),
            entered_unix_ms: at * 1000,
            left_unix_ms: end * 1000,
        });
        Node { id: name.into(), name: name.into(), role: role.into(), timeline: timeline.collect(), ..Node::default() }
    }

    #[test]
    fn path_follows_the_etcd_lock_and_init_back_from_the_last_node() {
        let nodes = [
            node(
                "n1",
                "control-plane",
                &[
                    (PendingApproval, 1),
                    (Preflight, 100),
                    (Initialising, 102),
                    (WaitingForNodeReady, 112),
                    (Ready, 120),
                ],
            ),
            node(
                "n2",
                "control-plane",
                &[(WaitingForInit, 101), (Preparing, 112), (JoiningEtcd, 115), (Joining, 120), (Ready, 126)],
            ),
            node(
                "n3",
                "control-plane",
                &[
                    (WaitingForInit, 101),
                    (Preparing, 112),
                    (WaitingForEtcdLock, 116),
                    (JoiningEtcd, 120),
                    (Joining, 125),
                    (Ready, 131),
                ],
            ),
            node(
                "w1",
                "worker",
                &[(WaitingForInit, 101), (Joining, 112), (Ready, 119), (WaitingForNodeReady, 500), (Ready, 600)],
            ),
            node("w2", "worker", &[(Preflight, 101)]),
        ];
        assert_eq!(
            CriticalPath::find(&nodes).unwrap().to_string(),
            "critical path (31.0s): n1 Preflight 2.0s, n1 Initialising 10.0s, n2 Preparing 3.0s, n2 JoiningEtcd 5.0s, n3 JoiningEtcd 5.0s, n3 Joining 6.0s"
        );
        assert!(CriticalPath::find(&nodes[4..]).is_none());
    }

    #[test]
    fn wait_that_no_other_node_explains_is_part_of_the_path() {
        let nodes = [node("n2", "control-plane", &[(WaitingForEtcdLock, 1), (JoiningEtcd, 9), (Ready, 10)])];
        let phases: Vec<Phase> = CriticalPath::find(&nodes).unwrap().0.iter().map(|it| it.phase).collect();
        assert_eq!(phases, [WaitingForEtcdLock, JoiningEtcd]);
    }
}
