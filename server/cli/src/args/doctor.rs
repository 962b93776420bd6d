//! `muster doctor` and `muster support`.

use std::path::PathBuf;

use clap::Args;

/// The host to look at besides the fleet.
#[derive(Debug, Clone, Default, Args)]
pub struct DoctorArgs {
    /// Settings of the server that runs on this host, or is to [default: /etc/muster/server.toml,
    /// if it is there]
    #[arg(long, value_name = "FILE")]
    pub settings: Option<PathBuf>,
}

/// An archive to make.
#[derive(Debug, Args)]
pub struct SupportArgs {
    /// File to make, a tar archive with gzip; one that is there is never overwritten
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// The host to look at.
    #[command(flatten)]
    pub host: DoctorArgs,
    /// Write stand-ins for names, addresses and serial numbers, the same everywhere; FILE.names
    /// says what each stands for, and stays here
    #[arg(long)]
    pub anonymous: bool,
    /// File with the log of the server on this host, if the journal does not have it
    #[arg(long, value_name = "FILE")]
    pub log_file: Option<PathBuf>,
}
