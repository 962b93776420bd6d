//! The arguments that commands of several features share.

pub mod values;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, Args, ValueEnum};

use crate::common_args::values::LabelQuery;

/// Options shared by many commands. `options.rs` defines which of them each command accepts.
#[derive(Debug, Clone, Default, Args)]
pub struct Globals {
    /// Context to use instead of the current context
    #[arg(long, global = true, value_name = "NAME", help_heading = "Global options")]
    pub context: Option<String>,
    /// Cluster to act on; required only if there is more than one
    #[arg(long, global = true, value_name = "CLUSTER", help_heading = "Global options")]
    pub cluster: Option<String>,
    /// Servers to call instead of the context's, e.g. https://192.0.2.1:9445
    #[arg(
        long,
        global = true,
        env = "MUSTER_SERVER",
        value_name = "URL",
        value_delimiter = ',',
        help_heading = "Global options"
    )]
    pub server: Vec<String>,
    /// Client configuration file [env: MUSTER_CONFIG] [default: ~/.config/muster/config.toml]
    #[arg(long, global = true, value_name = "FILE", help_heading = "Global options")]
    pub config: Option<PathBuf>,
    /// Output format
    #[arg(
        short,
        long,
        global = true,
        value_enum,
        default_value_t,
        value_name = "FORMAT",
        help_heading = "Global options"
    )]
    pub output: Format,
    /// Disable colours (implied by NO_COLOR, or if standard output is not a terminal)
    #[arg(long, global = true, help_heading = "Global options")]
    pub no_color: bool,
    /// Print only data and errors, without progress or "Next:" hints
    #[arg(short, long, global = true, help_heading = "Global options")]
    pub quiet: bool,
    /// Print the server being called, and every activity of an operation
    #[arg(short, long, global = true, conflicts_with = "quiet", help_heading = "Global options")]
    pub verbose: bool,
    /// Timeout for the whole command, e.g. 30s [default: none, but 30s per response, 2m for a
    /// rollout plan; 30m for `wait`]
    #[arg(long, global = true, value_parser = values::duration, value_name = "DURATION", help_heading = "Global options")]
    pub timeout: Option<Duration>,
}

/// The format of the data written to standard output.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable table.
    #[default]
    Table,
    /// Table with additional columns.
    Wide,
    /// Canonical JSON of the protobuf message, with apiVersion and kind.
    Json,
    /// The same content as JSON, in YAML.
    Yaml,
    /// One kind/id per line.
    Name,
}

/// A resource kind that `muster get` can list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// Nodes, and machines pending approval.
    #[value(alias = "node", alias = "no")]
    Nodes,
    /// Kubernetes clusters.
    #[value(alias = "cluster")]
    Clusters,
    /// Pools of all clusters.
    #[value(alias = "pool")]
    Pools,
    /// Enrolment and bootstrap tokens, without their secrets.
    #[value(alias = "token")]
    Tokens,
    /// Locks that serialise cluster operations, with the nodes that hold or wait for them.
    #[value(alias = "lock")]
    Locks,
    /// Muster servers.
    #[value(alias = "server")]
    Servers,
    /// Events that record changes and failures in the fleet.
    #[value(alias = "event", alias = "ev")]
    Events,
}

/// Arguments of `muster get`.
#[derive(Debug, Args)]
pub struct GetArgs {
    /// Resource kind to list
    #[arg(value_enum)]
    pub kind: Kind,
    /// Show only this resource: name, ID, or ID prefix of at least 8 characters
    ///
    /// Nodes can also be selected by their self-reported hostname or serial number.
    pub id: Option<String>,
    /// Label selector, e.g. env=prod or rack=r1,zone!=b,disk; node labels are self-reported
    #[arg(short = 'l', long, value_name = "LABELS", value_parser = LabelQuery::parse)]
    pub selector: Option<LabelQuery>,
    /// Show only nodes of this pool, including those pending approval
    #[arg(long, value_name = "POOL")]
    pub pool: Option<String>,
    /// Show only nodes with this role
    #[arg(long, value_parser = ["worker", "control-plane"])]
    pub role: Option<String>,
    /// Show only nodes in this phase, e.g. Ready or PendingApproval
    #[arg(long, value_name = "PHASE")]
    pub phase: Option<String>,
    /// Watch for changes after listing
    #[arg(short, long)]
    pub watch: bool,
}

impl GetArgs {
    /// Returns arguments that list all resources of `kind`, without filters or a watch.
    pub(crate) fn all(kind: Kind) -> Self {
        Self { kind, id: None, selector: None, pool: None, role: None, phase: None, watch: false }
    }
}

/// Adapts the arguments of `muster get` for `muster node list`: makes `kind` a hidden option that
/// defaults to `nodes`.
pub(crate) fn default_to_nodes(kind: Arg) -> Arg {
    kind.long("kind").hide(true).required(false).default_value("nodes")
}
