//! Arguments of `muster job` and `muster lock`.

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Args, Subcommand};
use muster_cluster::JobKind;

/// Subcommands of `muster job`.
#[derive(Debug, Subcommand)]
pub enum JobCommand {
    /// Submit a job to a joined node; it runs after the node's earlier jobs finish
    Submit {
        /// Job kind; see docs/concepts/jobs.md
        #[arg(value_parser = job_kind_parser())]
        kind: String,
        /// Node name, ID, or ID prefix of at least 8 characters
        node: String,
        /// Argument, for job kinds that take one
        argument: Option<String>,
        /// Run only if this earlier job on the node succeeds
        #[arg(long, value_name = "JOB")]
        after: Option<String>,
    },
    /// List pending, running and recently finished jobs
    List {
        /// Show only this node's jobs, including its join steps
        node: Option<String>,
    },
    /// Cancel a job that has not started, or whose node is disconnected
    Cancel {
        /// Job ID, e.g. job-17
        job: String,
    },
}

fn job_kind_parser() -> PossibleValuesParser {
    let value = |kind: &JobKind| {
        let (value, how) = (PossibleValue::new(<&str>::from(*kind)), kind.submission_rules()?);
        let role = if how.needs_administrator { "admin" } else { "approver" };
        Some(value.help(format!("role {role}; argument: {}", how.argument.unwrap_or("none"))))
    };
    PossibleValuesParser::new(JobKind::ALL.iter().filter_map(value))
}

/// Subcommands of `muster lock`.
#[derive(Debug, Subcommand)]
pub enum LockCommand {
    /// List the holder and waiters of each lock (same as `muster get locks`)
    List,
    /// Force-release a lock held by a permanently unreachable node, after reviewing the etcd
    /// members
    Release(ReleaseLockArgs),
}

/// Arguments of `muster lock release`.
#[derive(Debug, Args)]
pub struct ReleaseLockArgs {
    /// Lock to release
    #[arg(value_parser = ["init", "etcd-join", "control-plane"])]
    pub kind: String,
    /// Reason to record in the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
}
