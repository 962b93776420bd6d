//! Arguments of `muster token`.

use std::time::Duration;

use clap::{Args, Subcommand};

use crate::common_args::values;

/// Subcommands of `muster token`.
#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Create a token; it is printed once, as the servers store only a hash
    Create(CreateTokenArgs),
    /// Revoke tokens
    Revoke(RevokeTokenArgs),
    /// Extend a token's lifetime
    Renew(RenewTokenArgs),
}

/// Arguments of `muster token create`.
#[derive(Debug, Args)]
pub struct CreateTokenArgs {
    /// Pool that the token enrols machines into
    #[arg(long)]
    pub pool: Option<String>,
    /// Bind the token to this node name
    #[arg(long, value_name = "NAME")]
    pub node: Option<String>,
    /// Token lifetime
    #[arg(long, default_value = "24h", value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Duration,
    /// Number of machines that may use the token [default: 1]
    ///
    /// With --node, this is the number of times that machine may enrol after losing its private
    /// keys. A diskless machine loses them at every reboot.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..), value_name = "N")]
    pub uses: Option<u32>,
    /// Require a self-reported fact, e.g. mac=52:54:00:12:34:56 or label.rack=r1; repeatable
    #[arg(long, value_parser = values::selector_term, value_name = "KEY=VALUE")]
    pub selector: Vec<String>,
    /// Unsupported kubeadm flag; fails with a hint to use `muster node join-command`
    #[arg(long, hide = true)]
    pub print_join_command: bool,
    /// Write the token to this new file (mode 0600) instead of printing it
    #[arg(long, value_name = "FILE")]
    pub to: Option<std::path::PathBuf>,
}

/// Arguments of `muster token revoke`.
#[derive(Debug, Args)]
pub struct RevokeTokenArgs {
    /// Token IDs or unique ID prefixes
    #[arg(value_name = "ID", required = true)]
    pub ids: Vec<String>,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Succeed if the token does not exist
    #[arg(long)]
    pub ignore_not_found: bool,
}

/// Arguments of `muster token renew`.
#[derive(Debug, Args)]
pub struct RenewTokenArgs {
    /// Token ID or unique ID prefix
    pub id: String,
    /// New lifetime, counted from now
    #[arg(long, default_value = "24h", value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Duration,
}
