//! Parsers for argument values: durations, `kind/id`, conditions, label queries and selectors.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::{Timestamp, civil::DateTime, tz::TimeZone};
use muster_model::{Selector, maintenance::label_selector::LabelSelector, naming::NamePattern};
use muster_proto::admin::v1::Node;

/// Maximum accepted duration: 10 years. A longer one is most likely a typo.
const DURATION_MAX: Duration = Duration::from_secs(10 * 366 * 24 * 3600);

/// Parses a duration in kubectl and kubeadm syntax: `30s`, `5m`, `1h30m`, `7d`, `500ms`.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    match muster_model::duration::parse(text) {
        Some(Duration::ZERO) | None => Err("expected a duration such as 30s, 5m, 1h30m or 7d".to_owned()),
        Some(duration) if duration > DURATION_MAX => Err("the duration exceeds 10 years".to_owned()),
        Some(duration) => Ok(duration),
    }
}

/// Parses a number of seconds such as `30`, or a duration such as `5m`, into whole seconds. Unlike
/// [`duration`], it accepts 0.
pub(crate) fn seconds(text: &str) -> Result<u32, String> {
    // Round up, because 0 often means "no limit".
    let of_duration = || u32::try_from(muster_model::duration::parse(text)?.as_nanos().div_ceil(1_000_000_000)).ok();
    let seconds = text.parse().ok().or_else(of_duration);
    seconds.ok_or_else(|| "expected 0 or more seconds, or a duration such as 5m; omit it for the default".to_owned())
}

/// The value of `--since`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Since {
    /// A duration before now.
    Ago(Duration),
    /// An absolute time.
    At(Timestamp),
}

impl Since {
    /// Parses a duration, date or time. A value without an offset is in UTC, like all times that
    /// Muster prints.
    pub fn parse(text: &str) -> Result<Self, String> {
        let in_utc = || TimeZone::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok();
        match text.parse().ok().or_else(in_utc) {
            Some(at) => Ok(Self::At(at)),
            None => duration(text)
                .map(Self::Ago)
                .map_err(|why| format!("{why}; a date such as 2026-12-01 is also accepted")),
        }
    }

    /// Resolves the value to an absolute time, relative to `now`.
    pub fn time(self, now: Timestamp) -> muster_proto::Timestamp {
        let seconds = match self {
            Self::Ago(ago) => now.as_second().saturating_sub(i64::try_from(ago.as_secs()).unwrap_or(i64::MAX)),
            Self::At(at) => at.as_second(),
        };
        muster_proto::Timestamp { seconds, nanos: 0 }
    }
}

/// Validates a node name pattern, such as `r{rack}-{serial}`.
///
/// The keyword `id` yields an empty pattern, which means that node names consist of the pool name
/// and the node ID.
pub(crate) fn names(text: &str) -> Result<String, String> {
    if text == "id" { Ok(String::new()) } else { NamePattern::parse(text).map(|_| text.to_owned()) }
}

/// Parses a server ID, written as `3` or `server/3`.
pub(crate) fn server(text: &str) -> Result<u64, String> {
    let id = text.strip_prefix("server/").unwrap_or(text).parse().ok().filter(|id| *id != 0);
    id.ok_or_else(|| "expected a numeric server id, as shown by `muster get servers`".to_owned())
}

/// The resource that a command refers to: `node/ID` or `cluster/NAME`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// The Muster servers.
    Fleet,
    /// A node, by name, ID, or ID prefix of at least 8 characters.
    Node(String),
    /// A cluster, by name or id.
    Cluster(String),
}

impl Subject {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text == "fleet" {
            return Ok(Self::Fleet);
        }
        let (kind, id) = text.split_once('/').ok_or("expected node/ID or cluster/NAME, or fleet")?;
        Self::from_kind_and_id(kind, id)
    }

    /// Creates a subject from a kind (singular or plural) and an ID.
    pub fn from_kind_and_id(kind: &str, id: &str) -> Result<Self, String> {
        if id.is_empty() {
            return Err(format!("{kind} needs an id: use node/ID or cluster/NAME"));
        }
        match kind {
            "node" | "nodes" => Ok(Subject::Node(id.to_owned())),
            "cluster" | "clusters" => Ok(Subject::Cluster(id.to_owned())),
            _ => Err(format!("unknown kind {kind:?}: expected node or cluster")),
        }
    }
}

/// The condition that `muster wait` waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Condition {
    /// Waits until at least this many servers vote and respond to the leader.
    Voters(usize),
    /// Waits until the node is in this phase.
    Phase(String),
    /// Waits until the cluster has finished upgrading to this Kubernetes version.
    Version(String),
    /// Waits until the node's or cluster's status condition of this type, such as `DNSReady`, is
    /// healthy.
    Healthy(String),
    /// Waits until the cluster has enough Ready nodes, and its control plane and DNS are healthy.
    ///
    /// If both fields are `None`, each pool's desired node count determines how many nodes are
    /// needed.
    Ready {
        /// Minimum number of Ready control-plane nodes, or `None` for any number.
        control_planes: Option<u32>,
        /// Minimum number of Ready workers, or `None` for any number.
        workers: Option<u32>,
    },
}

impl Condition {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let wrong = || {
            "expected condition=TYPE, phase=Ready (node), or ready, control-planes=3,workers=40 or version=v1.34.3 \
             (cluster), or voters=3 (fleet)"
                .to_owned()
        };
        if text == "ready" {
            return Ok(Condition::Ready { control_planes: None, workers: None });
        }
        let mut terms = BTreeMap::new();
        for term in text.split(',') {
            let (key, value) = term.split_once('=').ok_or_else(wrong)?;
            if value.is_empty() || terms.insert(key.trim(), value.trim()).is_some() {
                return Err(wrong());
            }
        }
        if let (Some(version), 1) = (terms.get("version"), terms.len()) {
            return Ok(Condition::Version(format!("v{}", version.trim_start_matches('v'))));
        }
        if let (Some(kind), 1) = (terms.get("condition"), terms.len()) {
            return Ok(Condition::Healthy((*kind).to_owned()));
        }
        if let (Some(count), 1) = (terms.get("voters"), terms.len()) {
            return count.parse().map(Condition::Voters).map_err(|_| wrong());
        }
        match terms.remove("phase") {
            Some(phase) if terms.is_empty() => return Ok(Condition::Phase(phase.to_owned())),
            Some(_) => return Err(wrong()),
            None => {}
        }
        let mut number = |key| terms.remove(key).map(|value: &str| value.parse().map_err(|_| wrong())).transpose();
        let (control_planes, workers) = (number("control-planes")?, number("workers")?);
        if !terms.is_empty() || (control_planes.is_none() && workers.is_none()) {
            return Err(wrong());
        }
        Ok(Condition::Ready { control_planes, workers })
    }
}

/// A label selector in kubectl syntax: `a=b,c!=d,e`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LabelQuery {
    text: String,
    terms: Vec<LabelTerm>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum LabelTerm {
    Is(String, String),
    IsNot(String, String),
    Has(String),
}

impl LabelQuery {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let terms = text.split(',').map(LabelTerm::parse).collect::<Result<_, _>>()?;
        Ok(Self { text: text.to_owned(), terms })
    }

    /// Converts the query to a selector of clusters. Unlike machines, they have only valid Kubernetes
    /// labels.
    pub(crate) fn selector(&self) -> Result<LabelSelector, String> {
        LabelSelector::try_from(self.text.clone()).map_err(|problem| format!("--selector {problem}"))
    }

    /// Checks whether `labels` satisfies every term of the query.
    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.terms.iter().all(|term| match term {
            LabelTerm::Is(key, value) => labels.get(key) == Some(value),
            LabelTerm::IsNot(key, value) => labels.get(key) != Some(value),
            LabelTerm::Has(key) => labels.contains_key(key),
        })
    }
}

impl LabelTerm {
    fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let pair = |key: &str, value: &str| (key.trim().to_owned(), value.trim().to_owned());
        let term = if let Some((key, value)) = text.split_once("!=") {
            let (key, value) = pair(key, value);
            LabelTerm::IsNot(key, value)
        } else if let Some((key, value)) = text.split_once("==").or_else(|| text.split_once('=')) {
            let (key, value) = pair(key, value);
            LabelTerm::Is(key, value)
        } else {
            LabelTerm::Has(text.to_owned())
        };
        let (LabelTerm::Is(key, _) | LabelTerm::IsNot(key, _) | LabelTerm::Has(key)) = &term;
        if key.is_empty() { Err("expected a label selector such as rack=r1,zone!=b,disk".to_owned()) } else { Ok(term) }
    }
}

/// Validates one `KEY=VALUE` term of a machine selector.
pub(crate) fn selector_term(text: &str) -> Result<String, String> {
    Selector::from_terms(&[text]).map(|_| text.to_owned())
}

pub(crate) fn has_labels(node: &Node, query: Option<&LabelQuery>) -> bool {
    query.is_none_or(|query| node.facts.as_ref().is_some_and(|facts| query.matches(&facts.labels)))
}
