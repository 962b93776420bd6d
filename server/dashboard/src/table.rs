//! The model of the machine table: its filter, order and totals.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use muster_cli::verdict::{MachineState, Verdict};
use muster_model::{Facts, enums::OsUpdates};
use muster_proto::admin::v1::Node;
use muster_proto::enrolment::v1::Phase;
use serde::{Deserialize, Serialize};

use super::cache::Records;
use super::machines::{StatusCategory, since};
use super::racks::{Racks, natural_sort_key};

/// A search filter. An empty field matches everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct Search {
    /// Words that must all occur in a machine's name, pool, hardware, addresses or versions.
    #[serde(rename = "q", skip_serializing_if = "String::is_empty")]
    pub(super) text: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) phase: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) cluster: String,
    /// The kind of OS updates that must be pending: `all` or `security`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) updates: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) rack: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) pool: Option<String>,
}

impl Search {
    /// Returns the machines that match this filter.
    pub(super) fn found<'a>(&self, records: &'a Records) -> Vec<&'a Node> {
        let words: Vec<String> = self.text.split_whitespace().map(str::to_lowercase).collect();
        let racks = self.rack.as_ref().map(|_| Racks::of(records));
        let matches = |node: &&Node| {
            (self.phase.is_empty() || node.phase().as_str_name() == self.phase)
                && (self.cluster.is_empty() || node.cluster == self.cluster)
                && (self.updates.is_empty() || pending(node, &self.updates) > Some(0))
                && racks.as_ref().is_none_or(|racks| racks.rack(node) == self.rack.as_deref())
                && self.pool.as_ref().is_none_or(|pool| node.pool == *pool)
                && words.iter().all(|word| matches_word(node, word))
        };
        records.machines().filter(matches).collect()
    }
}

/// Checks whether the lower-case `word` occurs in a machine's name, ID, pool, facts or versions.
fn matches_word(node: &Node, word: &str) -> bool {
    let has = |text: &String| text.len() >= word.len() && text.to_lowercase().contains(word);
    has(&node.name)
        || node.id.to_lowercase().starts_with(word)
        || has(&node.pool)
        || node.facts.as_ref().is_some_and(|facts| {
            let own = [&facts.hostname, &facts.serial, &facts.uuid, &facts.asset, &facts.product];
            own.into_iter().chain(&facts.macs).chain(&facts.addresses).any(has)
        })
        || node.preflight.as_ref().is_some_and(|it| has(&it.kubelet_version) || has(&it.os) || has(&it.kernel))
}

/// Returns the number of a machine's pending OS updates of one kind, if it has reported it.
pub(super) fn pending(node: &Node, kind: &str) -> Option<u32> {
    node.preflight.as_ref()?.pending_updates.get(kind).copied()
}

/// Returns the total size of a machine's disks, in bytes.
pub(super) fn storage(facts: &Facts) -> u64 {
    facts.disks.iter().map(|disk| disk.size).fold(0, u64::saturating_add)
}

/// A column that the table can be sorted by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, strum::IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub(super) enum Column {
    Name,
    /// Machines that need attention come first, starting with the longest wait.
    #[default]
    Status,
    Cluster,
    Cpus,
    Memory,
    Disks,
    Kubelet,
    Os,
    Updates,
}

/// The direction of a sort, named as in `aria-sort`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, strum::IntoStaticStr)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub(super) enum Order {
    #[default]
    Ascending,
    Descending,
}

/// Returns the `rows` of `nodes` when they are sorted by `column`, and then by name.
pub(super) fn sorted<'a>(
    nodes: &[&'a Node],
    verdict: &Verdict,
    (column, order): (Column, Order),
    rows: Range<usize>,
) -> Vec<&'a Node> {
    let named: BTreeSet<&String> = verdict.needs().flat_map(|problem| &problem.nodes).collect();
    let key = |node: &Node| {
        let (facts, report) = (node.facts.as_deref(), node.preflight.as_deref());
        let count = |kind: OsUpdates| u64::from(pending(node, kind.word()).unwrap_or(0));
        let numbers = match column {
            Column::Status if verdict.state(node) == MachineState::NeedsAttention || named.contains(&node.id) => {
                (StatusCategory::of_node(node) as u64, since(node).unsigned_abs())
            }
            Column::Status => (u64::MAX, StatusCategory::of_node(node) as u64),
            Column::Cpus => (facts.map_or(0, |it| it.cpus.into()), 0),
            Column::Memory => (facts.map_or(0, |it| it.memory_mib), 0),
            Column::Disks => (facts.map_or(0, storage), 0),
            Column::Updates => (count(OsUpdates::All), count(OsUpdates::Security)),
            _ => (0, 0),
        };
        let name = facts.filter(|_| node.name.is_empty()).map_or(&node.name, |it| &it.hostname);
        let text = match (column, report) {
            (Column::Cluster, _) => &format!("{}\0{}\0{name}", node.cluster, node.pool),
            (Column::Kubelet, Some(it)) => &format!("{}\0{name}", it.kubelet_version),
            (Column::Os, Some(it)) => &format!("{}\0{}\0{name}", it.os, it.kernel),
            (Column::Kubelet | Column::Os, None) => &format!("\0{name}"),
            _ => name,
        };
        (numbers, natural_sort_key(text))
    };
    match order {
        Order::Ascending => select(nodes, rows, key),
        Order::Descending => select(nodes, rows, |node| Reverse(key(node))),
    }
}

/// Returns the `rows` of `nodes` in the order of `key`, without sorting the other rows.
pub(super) fn select<'a, K: Ord>(nodes: &[&'a Node], rows: Range<usize>, key: impl Fn(&Node) -> K) -> Vec<&'a Node> {
    let mut keys: Vec<(K, usize)> = nodes.iter().enumerate().map(|(at, node)| (key(node), at)).collect();
    if rows.end < keys.len() {
        keys.select_nth_unstable(rows.end);
        keys.truncate(rows.end);
    }
    if rows.start >= keys.len() {
        return Vec::new();
    }
    keys.select_nth_unstable(rows.start);
    keys[rows.start..].sort_unstable();
    keys[rows.start..].iter().map(|(_, at)| nodes[*at]).collect()
}

/// Sums over approved machines. What the others report is untrusted.
#[derive(Default)]
pub(super) struct Totals {
    pub(super) machines: u32,
    pub(super) ready: u32,
    pub(super) cpus: u64,
    pub(super) memory_mib: u64,
    /// The number of machines that have reported their pending OS updates.
    pub(super) reporting: u32,
    /// The number of machines that have pending OS updates.
    pub(super) outdated: u32,
}

impl Totals {
    pub(super) fn of<'a>(nodes: impl Iterator<Item = &'a Node>, verdict: &Verdict) -> Self {
        let mut totals = Self::default();
        for node in nodes.filter(|node| !matches!(node.phase(), Phase::PendingApproval | Phase::Denied)) {
            totals.machines += 1;
            totals.ready += u32::from(verdict.state(node) == MachineState::Ready);
            if let Some(facts) = &node.facts {
                totals.cpus += u64::from(facts.cpus);
                totals.memory_mib = totals.memory_mib.saturating_add(facts.memory_mib);
            }
            if let Some(count) = pending(node, OsUpdates::All.word()) {
                totals.reporting += 1;
                totals.outdated += u32::from(count > 0);
            }
        }
        totals
    }
}
