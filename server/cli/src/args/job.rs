//! `muster job …` and `muster permit …`.

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Args, Subcommand};
use muster_cluster::JobKind;

/// Commands on jobs.
#[derive(Debug, Subcommand)]
pub enum JobCommand {
    /// Give a joined node a job. It runs after the node's earlier orders have ended
    Order {
        /// What to do; docs/jobs.md describes each kind
        #[arg(value_parser = orderable())]
        kind: String,
        /// Id, its first 8 or more characters, or name
        node: String,
        /// For kinds that take one
        argument: Option<String>,
        /// Run it only if this earlier job of the node succeeds
        #[arg(long, value_name = "JOB")]
        after: Option<String>,
    },
    /// List jobs that are open, and the last that have ended
    List {
        /// Only those of this node, with the steps of its join
        node: Option<String>,
    },
    /// Take back a job that has not begun, or whose machine is away
    Cancel {
        /// Its id, such as job-17
        job: String,
    },
}

fn orderable() -> PossibleValuesParser {
    let value = |kind: &JobKind| {
        let (value, how) = (PossibleValue::new(<&str>::from(*kind)), kind.orderable()?);
        let role = if how.needs_administrator { "administer" } else { "approve" };
        Some(value.help(format!("role {role}; argument: {}", how.argument.unwrap_or("none"))))
    };
    PossibleValuesParser::new(JobKind::ALL.iter().filter_map(value))
}

/// Commands on permits.
#[derive(Debug, Subcommand)]
pub enum PermitCommand {
    /// List who holds a permit and who waits for it, as `muster get permits` does
    List,
    /// Take a permit from a machine that is gone, after a look at the members of etcd
    Free(FreePermitArgs),
}

/// The permit to free.
#[derive(Debug, Args)]
pub struct FreePermitArgs {
    /// Which permit of the cluster
    #[arg(value_parser = ["init", "etcd-join", "control-plane"])]
    pub kind: String,
    /// Why; kept with the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
}
