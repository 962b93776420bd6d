//! What Muster shows its user, who knows no other way out of a problem.

use muster_health::FleetView;
use muster_state::configuration::Digests;

use super::*;
use muster_server::{clusters, nodes, operations::wire::Renderer};

impl Model {
    /// Returns the text of `muster status`, `get nodes`, `describe cluster` and `get operations`, and of the last refusal.
    pub(super) fn printed(&self) -> String {
        let (state, now_ms, mut digests) = (&self.world.state, self.world.now_ms, Digests::default());
        let cluster = clusters::wire::for_verdict(state, self.cluster(), now_ms);
        let nodes: Vec<_> = state.nodes.values().map(|it| nodes::wire::for_verdict(state, it, &mut digests)).collect();
        let now = jiff::Timestamp::from_millisecond(now_ms.try_into().unwrap()).unwrap();
        let fleet = FleetView { nodes: nodes.iter().collect(), clusters: vec![&cluster], now, ..FleetView::default() };
        let mut lines = vec![self.last_refusal.clone()];
        for problem in muster_health::evaluate(&fleet).problems {
            lines.push(format!("{}: {}; {}", problem.what, problem.reason, problem.fix_line()));
        }
        for node in &nodes {
            let activity = node.maintenance.as_ref().map_or("", |it| &it.message);
            lines.push(format!("{}: {} {activity} {}", node.name, node.message, node.next));
        }
        lines.extend(cluster.warnings.iter().cloned());
        lines.extend(cluster.maintenance.iter().flat_map(|it| it.waits.clone()));
        let mut renderer = Renderer::new(state, now_ms);
        for operation in state.open_operations(&self.world.cluster).filter_map(|it| renderer.render(it)) {
            let stopped = operation.stopped.unwrap_or_default();
            lines.push(format!("{}: {} {stopped}", operation.id, operation.waits.join("; ")));
        }
        lines.join("\n")
    }

    /// Returns `op` as `printed` offers it, or `None` if it does not.
    pub(super) fn as_printed(&self, op: Op, printed: &str) -> Option<Op> {
        // A message about one node may leave out its name.
        let of_node = |verb: &str, at: usize| {
            let Machine { name, id, .. } = &self.machines[at];
            [&format!(" {name}"), &format!(" {id}"), " --all", " NAME", "`"]
                .iter()
                .any(|rest| printed.contains(&format!("muster node {verb}{rest}")))
        };
        let is_printed = match op {
            // Neither is a command of Muster: time passes, and the message shows kubectl's.
            Op::OpenWindow | Op::Rewrite => true,
            Op::Follow(_) => printed.contains("the clusters env=staging"),
            Op::AcceptData => printed.contains("muster cluster accept-data"),
            Op::Convert => printed.contains("muster cluster convert"),
            Op::RotateCa(Mode::Compromised) => printed.contains("--compromised"),
            Op::RotateCa(_) => printed.contains("muster cluster rotate-ca"),
            Op::Resume => printed.contains("muster cluster resume"),
            Op::Retry(at) => of_node("retry", at),
            Op::Uncordon(at) => of_node("uncordon", at),
            Op::Wipe(at) => of_node("wipe-disk", at),
            Op::RemoveMember(_) => printed.contains("muster cluster etcd remove"),
            Op::RetryOperation(number) => printed.contains(&format!("muster operation retry op-{number}")),
            Op::Power(at, PowerAction::Release, _) => of_node("release", at),
            Op::Power(at, PowerAction::Unfence, _) if printed.contains("--now skips this") => {
                return Some(Op::Power(at, PowerAction::Unfence, Urgency::Now));
            }
            Op::Power(at, PowerAction::Unfence, _) => of_node("unfence", at),
            _ => panic!("say how Muster prints {op:?}"),
        };
        is_printed.then_some(op)
    }
}
