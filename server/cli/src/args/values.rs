//! The small languages inside arguments: durations, `kind/id`, conditions, label queries,
//! selectors.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::{Timestamp, civil::DateTime, tz::TimeZone};
use muster_cluster::{Selector, naming::NamePattern};

/// Longest duration an argument may name: ten years, beyond which a typing error is likelier than a
/// wish.
const DURATION_MAX: Duration = Duration::from_secs(10 * 366 * 24 * 3600);

/// Parses durations as kubectl and kubeadm write them: `30s`, `5m`, `1h30m`, `7d`, `500ms`.
pub(super) fn duration(text: &str) -> Result<Duration, String> {
    match humantime::parse_duration(text) {
        Ok(Duration::ZERO) | Err(_) => Err("a duration is like 30s, 5m, 1h30m or 7d".to_owned()),
        Ok(duration) if duration > DURATION_MAX => Err("longer than ten years".to_owned()),
        Ok(duration) => Ok(duration),
    }
}

/// The value of `--since`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Since {
    /// So long ago.
    Ago(Duration),
    /// At this time.
    At(Timestamp),
}

impl Since {
    /// A date or a time without an offset is in UTC, as all times that Muster prints.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let in_utc = || Some(text.parse::<DateTime>().ok()?.to_zoned(TimeZone::UTC).ok()?.timestamp());
        match text.parse().ok().or_else(in_utc) {
            Some(at) => Ok(Self::At(at)),
            None => duration(text).map(Self::Ago).map_err(|why| format!("{why}; a date is like 2026-12-01")),
        }
    }

    /// The time that it stands for.
    pub fn time(self, now: Timestamp) -> muster_proto::Timestamp {
        let seconds = match self {
            Self::Ago(ago) => now.as_second().saturating_sub(i64::try_from(ago.as_secs()).unwrap_or(i64::MAX)),
            Self::At(at) => at.as_second(),
        };
        muster_proto::Timestamp { seconds, nanos: 0 }
    }
}

/// Parses the `names:` of a pool. `id` stands for none.
pub(super) fn names(text: &str) -> Result<String, String> {
    if text == "id" { Ok(String::new()) } else { NamePattern::parse(text).map(|_| text.to_owned()) }
}

/// Parses a server's id: `3`, or `server/3` as lists print it.
pub(super) fn server(text: &str) -> Result<u64, String> {
    let id = text.strip_prefix("server/").unwrap_or(text).parse().ok().filter(|id| *id != 0);
    id.ok_or_else(|| "a server's id is a number, as `muster server list` shows it".to_owned())
}

/// What a command is about: `node/ID` or `cluster/NAME`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// A node, by id, its first 8 or more characters, or name.
    Node(String),
    /// A cluster, by name or id.
    Cluster(String),
}

impl Subject {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let (kind, id) = text.split_once('/').ok_or("write node/ID or cluster/NAME")?;
        Self::of(kind, id)
    }

    /// From a kind and an id, the kind in singular or plural.
    pub fn of(kind: &str, id: &str) -> Result<Self, String> {
        if id.is_empty() {
            return Err(format!("{kind} needs an id: write node/ID or cluster/NAME"));
        }
        match kind {
            "node" | "nodes" => Ok(Subject::Node(id.to_owned())),
            "cluster" | "clusters" => Ok(Subject::Cluster(id.to_owned())),
            _ => Err(format!("{kind:?} is neither node nor cluster")),
        }
    }
}

/// What is waited for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Condition {
    /// A node is in this phase.
    Phase(String),
    /// A cluster's upgrade to this version has ended.
    Version(String),
    /// The condition of this type is healthy, for a node or a cluster.
    Healthy(String),
    /// At least so many nodes of a cluster are Ready, and its control plane and DNS work. Without
    /// either number: as many as its pools want.
    Ready {
        /// Control planes; `None`: any number.
        control_planes: Option<u32>,
        /// Workers; `None`: any number.
        workers: Option<u32>,
    },
}

impl Condition {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let wrong = || {
            "a condition is condition=TYPE, or phase=Ready (node), or ready, control-planes=3,workers=40 or \
             version=v1.34.3 (cluster)"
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

/// A label selector as kubectl writes it: `a=b,c!=d,e`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LabelQuery(Vec<LabelTerm>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum LabelTerm {
    Is(String, String),
    IsNot(String, String),
    Has(String),
}

impl LabelQuery {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        text.split(',').map(LabelTerm::parse).collect::<Result<_, _>>().map(Self)
    }

    /// Whether `labels` have all that is asked for.
    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.0.iter().all(|term| match term {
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
        if key.is_empty() { Err("labels are like rack=r1,zone!=b,disk".to_owned()) } else { Ok(term) }
    }
}

/// Checks one `KEY=VALUE` that a machine must claim.
pub(super) fn selector_term(text: &str) -> Result<String, String> {
    Selector::of_terms(&[text]).map(|_| text.to_owned())
}
