//! Arguments of `muster dashboard`.

use clap::Args;

/// Arguments of `muster dashboard`.
#[derive(Debug, Args)]
pub struct DashboardArgs {
    /// Port to listen on at 127.0.0.1; 0 selects a free port
    #[arg(long, default_value_t = 0)]
    pub port: u16,
    /// Print a sign-in link for another device, such as a phone
    ///
    /// The link works once and expires after 10 minutes. It requires a server with a `[dashboard]`
    /// section in its configuration.
    #[arg(long, conflicts_with = "port")]
    pub link: bool,
}
