//! The arguments that commands of several features share.

pub mod values;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};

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

/// A resource kind of `muster get` and `muster describe`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, strum::Display)]
#[strum(serialize_all = "kebab-case")]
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
    /// Upgrades, reboots and other long-running work, running or recently finished.
    #[value(alias = "operation")]
    Operations,
    /// etcd snapshots, and the servers that hold a copy.
    #[value(alias = "snapshot")]
    Snapshots,
    /// Add-ons, such as the CNI plugin, and whether they are ready.
    #[value(alias = "addon")]
    Addons,
    /// Members of a cluster's etcd with their role and health, as last observed.
    #[value(alias = "etcd-member", alias = "etcd")]
    EtcdMembers,
    /// Pending, running and recently finished jobs of nodes.
    #[value(alias = "job")]
    Jobs,
    /// Enrolment and bootstrap tokens, without their secrets.
    #[value(alias = "token")]
    Tokens,
    /// Locks that serialise cluster operations, with the nodes that hold or wait for them.
    #[value(alias = "lock")]
    Locks,
    /// Muster servers with their state, role and replication lag.
    #[value(alias = "server")]
    Servers,
    /// Users with their roles.
    #[value(alias = "user")]
    Users,
    /// OpenID Connect issuers with their rules.
    #[value(alias = "issuer")]
    Issuers,
    /// Uploaded bundles of Kubernetes binaries and images.
    #[value(alias = "bundle")]
    Bundles,
    /// Uploaded OS images.
    #[value(alias = "os-image")]
    OsImages,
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
    /// Show only this node's jobs, including its join steps
    #[arg(long, value_name = "NODE")]
    pub node: Option<String>,
    /// List servers from the contacted server's local state, without a quorum; it may be outdated
    #[arg(long, conflicts_with_all = ["id", "watch"])]
    pub stale: bool,
    /// Include removed servers
    #[arg(long, conflicts_with_all = ["id", "watch"])]
    pub all: bool,
    /// Watch nodes, clusters, pools, tokens, locks, servers or events for changes after listing
    #[arg(short, long)]
    pub watch: bool,
    /// Whether to print all fields of each resource instead of a table, for `muster describe`.
    #[arg(skip)]
    pub details: bool,
}

impl GetArgs {
    /// Returns arguments that select the resource of `kind` with this name or ID.
    pub(crate) fn one(kind: Kind, id: &str) -> Self {
        Self {
            kind,
            id: Some(id.to_owned()),
            selector: None,
            pool: None,
            role: None,
            phase: None,
            node: None,
            stale: false,
            all: false,
            watch: false,
            details: false,
        }
    }
}
