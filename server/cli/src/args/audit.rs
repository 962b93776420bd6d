//! `muster audit …`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::values;

/// Commands on the audit log.
#[derive(Debug, Subcommand)]
pub enum AuditCommand {
    /// Who did what, and who was given which secret
    #[command(visible_alias = "ls")]
    List(ListAuditArgs),
    /// All of it as lines of JSON, for a file: the last line is signed by a server
    Export,
    /// Find an edited, removed, moved or cut line in an exported file; calls no server
    Verify(VerifyAuditArgs),
}

/// A part of the log.
#[derive(Debug, Args)]
pub struct ListAuditArgs {
    /// Only since then: a duration such as 90d, or a time in UTC, 2026-12-01 or 2026-12-01T08:00
    #[arg(long, value_parser = values::Since::parse, value_name = "WHEN", default_value = "7d")]
    pub since: values::Since,
}

/// An export to check.
#[derive(Debug, Args)]
pub struct VerifyAuditArgs {
    /// The file; - for standard input
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Pin of the fleet, sha256:… [default: that of the context]
    #[arg(long, value_name = "PIN")]
    pub ca: Option<String>,
}
