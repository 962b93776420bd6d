//! Arguments of `muster doctor` and `muster fleet support`.

use std::path::PathBuf;

use clap::Args;

/// Options that locate this host's server for diagnostics.
#[derive(Debug, Clone, Default, Args)]
pub struct DoctorArgs {
    /// Configuration file of this host's server [default: /etc/muster/server.toml, if it exists]
    #[arg(long, value_name = "FILE")]
    pub settings: Option<PathBuf>,
}

/// Arguments of `muster fleet support`.
#[derive(Debug, Args)]
pub struct SupportArgs {
    /// Archive to create (gzipped tar); an existing file is never overwritten
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Options that locate this host's server.
    #[command(flatten)]
    pub host: DoctorArgs,
    /// Log file of this host's server, if it does not log to the journal
    #[arg(long, value_name = "FILE")]
    pub log_file: Option<PathBuf>,
}
