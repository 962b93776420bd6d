//! Counts each cluster's machines by the versions and hardware that they report.
//!
//! The reports are untrusted, and the metrics recorder cannot remove a series. Each cluster therefore
//! has a limited number of series, and those that no longer apply are 0.

use std::collections::BTreeMap;

use metrics::{Label, gauge};
use muster_model::enums::OsUpdates;
use muster_state::record::Node;

use super::metrics::{NODE_GPUS, NODE_LINKS, NODE_PENDING_UPDATES, NODE_VERSIONS, gauge_value};

/// The number of series after which a cluster's new values count as `other`. It allows for years of
/// weekly kernel updates without a restart of the server.
pub(super) const SERIES_MAX: usize = 500;
/// The maximum length of a label's value, in characters.
const VALUE_MAX: usize = 80;

/// What a series counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fact {
    /// The machines with a version of this component.
    Version(&'static str),
    Gpu,
    Link,
    PendingUpdates,
}

/// The numbers of one cluster, by fact and value.
#[derive(Debug, Default)]
pub struct FactCounts(BTreeMap<(Fact, String), u64>);

impl FactCounts {
    /// Counts what `nodes` have last reported.
    pub fn of<'a>(nodes: impl Iterator<Item = &'a Node>) -> Self {
        let mut counts = Self::default();
        for (node, report) in nodes.filter_map(|node| Some((node, node.preflight.as_ref()?))) {
            counts.add(Fact::Version("os"), &report.os, 1);
            counts.add(Fact::Version("kernel"), &report.kernel, 1);
            counts.add(Fact::Version("kubelet"), &report.kubelet_version, 1);
            counts.add(Fact::Version("runtime"), &report.container_runtime, 1);
            node.facts.gpus.iter().for_each(|(model, count)| counts.add(Fact::Gpu, model, *count));
            report.link_speeds.values().for_each(|speed| counts.add(Fact::Link, &speed.to_string(), 1));
            for kind in [OsUpdates::All, OsUpdates::Security].map(OsUpdates::word) {
                report.pending_updates.get(kind).into_iter().for_each(|it| counts.add(Fact::PendingUpdates, kind, *it));
            }
        }
        counts
    }

    fn add(&mut self, fact: Fact, value: &str, count: u32) {
        let is_plain = |ch: &char| ch.is_ascii_alphanumeric() || " ()+-./:_~".contains(*ch);
        let value: String = value.chars().filter(is_plain).take(VALUE_MAX).collect();
        let value = if value.is_empty() { "unknown".to_owned() } else { value };
        *self.0.entry((fact, value)).or_default() += u64::from(count);
    }
}

/// The series that have been recorded, by cluster name.
#[derive(Debug, Default)]
pub struct FactSampler(BTreeMap<String, FactCounts>);

impl FactSampler {
    /// Records the numbers of all clusters, each given with its name.
    pub fn record<'a>(&mut self, clusters: impl IntoIterator<Item = (&'a str, FactCounts)>) {
        self.0.values_mut().flat_map(|series| series.0.values_mut()).for_each(|count| *count = 0);
        for (cluster, counts) in clusters {
            let series = &mut self.0.entry(cluster.to_owned()).or_default().0;
            for (key, count) in counts.0 {
                let fits = series.len() < SERIES_MAX || series.contains_key(&key);
                *series.entry(if fits { key } else { (key.0, "other".to_owned()) }).or_default() += count;
            }
        }
        for (cluster, series) in &self.0 {
            for ((fact, value), count) in &series.0 {
                let mut labels = vec![Label::new("cluster", cluster.clone())];
                let (name, key) = match *fact {
                    Fact::Version(component) => {
                        labels.push(Label::new("component", component));
                        (NODE_VERSIONS, "version")
                    }
                    Fact::Gpu => (NODE_GPUS, "model"),
                    Fact::Link => (NODE_LINKS, "speed"),
                    Fact::PendingUpdates => (NODE_PENDING_UPDATES, "updates"),
                };
                labels.push(Label::new(key, value.clone()));
                gauge!(name, labels).set(gauge_value(*count));
            }
        }
    }
}
