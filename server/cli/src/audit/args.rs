//! Arguments of `muster fleet audit`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::common_args::values;

/// Subcommands of `muster fleet audit`.
#[derive(Debug, Subcommand)]
pub enum AuditCommand {
    /// List audit records of user actions and issued secrets
    List(ListAuditArgs),
    /// Export the whole audit log as JSON Lines, ending with a line signed by a server
    Export,
    /// Check an export offline for edited, removed, reordered or truncated lines
    Verify(VerifyAuditArgs),
}

/// Arguments of `muster fleet audit list`.
#[derive(Debug, Args)]
pub struct ListAuditArgs {
    /// Start time: a duration such as 90d, or a UTC time (2026-12-01, 2026-12-01T08:00)
    #[arg(long, value_parser = values::Since::parse, value_name = "WHEN", default_value = "7d")]
    pub since: values::Since,
}

/// Arguments of `muster fleet audit verify`.
#[derive(Debug, Args)]
pub struct VerifyAuditArgs {
    /// Exported audit log; - for standard input
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Pin of the fleet's root CA, sha256:… [default: the context's pin]
    #[arg(long, value_name = "PIN")]
    pub ca: Option<String>,
}
