//! Reading: get, describe, wait, events, logs.

use clap::{Args, ValueEnum};

use super::values::{self, Condition, LabelQuery, Subject};

/// What can be listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// Machines.
    #[value(alias = "node", alias = "no")]
    Nodes,
    /// Clusters.
    #[value(alias = "cluster")]
    Clusters,
    /// Pools of all clusters.
    #[value(alias = "pool")]
    Pools,
    /// Enrolment and bootstrap tokens, never their secret part.
    #[value(alias = "token")]
    Tokens,
    /// Who holds a step that must be serial, and who waits.
    #[value(alias = "permit")]
    Permits,
    /// Muster's own servers.
    #[value(alias = "server")]
    Servers,
    /// Changes in the fleet, and what went wrong.
    #[value(alias = "event", alias = "ev")]
    Events,
}

/// A list.
#[derive(Debug, Args)]
pub struct GetArgs {
    /// What to list
    #[arg(value_enum)]
    pub kind: Kind,
    /// Only this one: id, its first 8 or more characters, or name; of nodes also the host name or
    /// serial number that the machine claims
    pub id: Option<String>,
    /// Only those with these labels, e.g. rack=r1,zone!=b,disk; of nodes those that the machine
    /// claims
    #[arg(short = 'l', long, value_name = "LABELS", value_parser = LabelQuery::parse)]
    pub selector: Option<LabelQuery>,
    /// Only nodes of this pool, also those that wait to be let in there
    #[arg(long, value_name = "POOL")]
    pub pool: Option<String>,
    /// Only nodes of this role
    #[arg(long, value_parser = ["worker", "control-plane"])]
    pub role: Option<String>,
    /// Only nodes in this phase, e.g. Ready or PendingApproval
    #[arg(long, value_name = "PHASE")]
    pub phase: Option<String>,
    /// Go on and print each that changes
    #[arg(short, long)]
    pub watch: bool,
}

impl GetArgs {
    /// All things of a kind, once.
    pub(crate) fn all(kind: Kind) -> Self {
        Self { kind, id: None, selector: None, pool: None, role: None, phase: None, watch: false }
    }
}

/// One thing.
#[derive(Debug, Args)]
pub struct DescribeArgs {
    /// A machine's name, host name, serial number or id, or a cluster's name. Or a kind (node,
    /// cluster, server), with its ID after a space or a slash
    #[arg(value_name = "NAME")]
    pub kind: String,
    /// After a kind: id, its first 8 or more characters, or name
    pub id: Option<String>,
}

/// A condition to wait for.
#[derive(Debug, Args)]
pub struct WaitArgs {
    /// node/ID or cluster/NAME
    #[arg(value_parser = Subject::parse)]
    pub subject: Subject,
    /// phase=Ready for a node; ready, control-planes=3,workers=40 or version=v1.34.3 for a cluster;
    /// condition=TYPE for both
    #[arg(long = "for", value_parser = Condition::parse, value_name = "CONDITION")]
    pub condition: Condition,
}

/// A list of events.
#[derive(Debug, Args)]
pub struct EventsArgs {
    /// Go on and print what comes
    #[arg(short, long)]
    pub watch: bool,
    /// Only since then: a duration such as 1h, or a time in UTC, 2026-12-01 or 2026-12-01T08:00
    #[arg(long, value_parser = values::Since::parse, value_name = "WHEN")]
    pub since: Option<values::Since>,
    /// Only of this node: id, its first 8 or more characters, or name
    #[arg(long, value_name = "NODE")]
    pub node: Option<String>,
}

/// Logs of a node.
#[derive(Debug, Args)]
pub struct LogsArgs {
    /// node/ID, or the id or name alone
    pub node: String,
    /// Go on and print what comes
    #[arg(short, long)]
    pub follow: bool,
}
