//! The demo's final report: phase durations, server resource usage, and the check that no state was
//! lost.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use muster_cli::args::Fault;
use muster_proto::admin::v1::Node;

use super::servers::Usage;

/// Maximum number of machines that the demo's final report lists individually.
const LISTED_MAX: usize = 40;

/// Measurements of a running demo.
pub(super) struct Report {
    started: Instant,
    before: Option<Usage>,
    nothing_lost: Option<String>,
}

impl Report {
    /// Starts measuring a demo run. `before` is the servers' resource usage at the start, or `None`
    /// if the servers run on other hosts.
    pub(super) fn begin(before: Option<Usage>) -> Self {
        Self { started: Instant::now(), before, nothing_lost: None }
    }

    /// Checks that the fault injected by the demo lost no node state. Compares the node records
    /// from `before` the fault with those from `now`.
    ///
    /// # Errors
    /// Fails if a node is missing, has a different phase history, or had to restart its join without
    /// having been interrupted.
    pub(super) fn check_nothing_lost(&mut self, fault: Fault, before: &[Node], now: &[Node]) -> anyhow::Result<()> {
        // An agent cannot tell how far an interrupted kubeadm call got in every step, and then resets its machine.
        let attempts_max = if fault == Fault::MachinesRestart { 2 } else { 1 };
        let mut repeated = 0;
        let now: BTreeMap<&str, &Node> = now.iter().map(|node| (node.id.as_str(), node)).collect();
        for old in before {
            let node =
                now.get(old.id.as_str()).with_context(|| format!("node {} was lost in the fault test", old.name))?;
            let entered = |node: &Node| -> Vec<(i32, u64)> {
                node.timeline.iter().map(|span| (span.phase, span.entered_unix_ms)).collect()
            };
            ensure!(
                entered(node).starts_with(&entered(old)),
                "the phase history of {} changed in the fault test",
                old.name
            );
            ensure!(node.attempt <= attempts_max, "node {} had to restart its join", old.name);
            repeated += usize::from(node.attempt > 1);
        }
        let how = match repeated {
            0 => "kept their progress and are on their first attempt".to_owned(),
            _ => format!("have joined; {repeated} of them repeated an interrupted join"),
        };
        self.nothing_lost =
            Some(format!("Nothing was lost: all {} machines enrolled before the fault {how}.", before.len()));
        Ok(())
    }

    /// Prints the report to standard output. `usage` is the servers' resource usage once all
    /// machines are Ready.
    pub(super) fn print(&self, nodes: &[Node], usage: Option<Usage>) {
        let (took, total) = (self.started.elapsed(), nodes.len());
        if total <= LISTED_MAX {
            list(nodes);
        }
        println!("{:<22} {:>8} {:>9} {:>9}", "PHASE", "MACHINES", "MEDIAN", "LONGEST");
        for (phase, mut spans) in phases(nodes) {
            spans.sort_unstable();
            let (median, longest) = (spans[spans.len() / 2], spans[spans.len() - 1]);
            println!("{phase:<22} {:>8} {:>8.2}s {:>8.2}s", spans.len(), seconds(median), seconds(longest));
        }
        println!("\n{total} of {total} Ready (only the kubeadm call is simulated)");
        println!("{:<48} {:>9.2} s", "time from first power-on to last Ready", took.as_secs_f64());
        if let (Some(before), Some(after)) = (self.before, usage) {
            let each = average(after.processor.saturating_sub(before.processor), total);
            println!("{:<48} {:>9.2} ms", "server CPU time per machine", each.as_secs_f64() * 1000.0);
            if let (Some(before), Some(after)) = (before.memory, after.memory) {
                let kibibytes = after.saturating_sub(before) / 1024 / total.max(1) as u64;
                println!("{:<48} {kibibytes:>9} KiB", "server memory per machine");
            }
        }
        if let Some(message) = &self.nothing_lost {
            println!("{message}");
        }
    }
}

fn average(all: Duration, count: usize) -> Duration {
    all / u32::try_from(count).unwrap_or(u32::MAX).max(1)
}

fn list(nodes: &[Node]) {
    let mut nodes: Vec<&Node> = nodes.iter().collect();
    nodes.sort_by(|a, b| (&a.role, a.name.len(), &a.name).cmp(&(&b.role, b.name.len(), &b.name)));
    println!("{:<22} {:<14} {:<20} {:>9}", "NAME", "ROLE", "PHASE", "TOOK");
    for node in nodes {
        let simulated = if node.simulated { " (simulated)" } else { "" };
        let phase = format!("{}{simulated}", node.phase().as_str_name());
        println!("{:<22} {:<14} {:<20} {:>8.2}s", node.name, node.role, phase, seconds(took_ms(node)));
    }
    println!();
}

/// Returns, for each lifecycle phase, the milliseconds that each machine spent in it. The phases
/// are in chronological order.
fn phases(nodes: &[Node]) -> Vec<(String, Vec<u64>)> {
    let (mut spans, mut first): (BTreeMap<&str, Vec<u64>>, BTreeMap<&str, u64>) = Default::default();
    for span in nodes.iter().flat_map(|node| &node.timeline).filter(|span| span.left_unix_ms != 0) {
        spans
            .entry(span.phase().as_str_name())
            .or_default()
            .push(span.left_unix_ms.saturating_sub(span.entered_unix_ms));
        let entered = first.entry(span.phase().as_str_name()).or_insert(span.entered_unix_ms);
        *entered = (*entered).min(span.entered_unix_ms);
    }
    let mut all: Vec<_> = spans.into_iter().map(|(phase, spans)| (phase.to_owned(), spans)).collect();
    all.sort_by_key(|(phase, _)| first.get(phase.as_str()).copied());
    all
}

fn took_ms(node: &Node) -> u64 {
    let start = node.timeline.first().map_or(0, |span| span.entered_unix_ms);
    let end = node.timeline.last().map_or(0, |span| span.entered_unix_ms);
    end.saturating_sub(start)
}

#[expect(clippy::cast_precision_loss, reason = "only for display")]
fn seconds(ms: u64) -> f64 {
    ms as f64 / 1000.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_restart_of_its_machine_lets_a_node_repeat_its_join_once() {
        let summary = |fault, attempt| {
            let (mut report, now) = (Report::begin(None), Node { attempt, ..Node::default() });
            report.check_nothing_lost(fault, &[Node::default()], &[now]).ok().and(report.nothing_lost)
        };
        assert!(summary(Fault::LeaderKilled, 1).unwrap().ends_with("on their first attempt."));
        assert!(summary(Fault::MachinesRestart, 2).unwrap().ends_with("1 of them repeated an interrupted join."));
        assert_eq!([summary(Fault::LeaderKilled, 2), summary(Fault::MachinesRestart, 3)], [None, None]);
    }
}
