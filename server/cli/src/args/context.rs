//! `muster context …`.

use std::path::PathBuf;

use clap::Subcommand;

/// Commands on the fleets that this machine commands. None of them calls a server.
#[derive(Debug, Clone, Subcommand)]
pub enum ContextCommand {
    /// Take in a folder that `muster operator add` has made; beside other contexts none is current
    /// then
    Add {
        /// What you call that fleet, e.g. prod
        name: String,
        /// The folder; its files are copied
        folder: PathBuf,
        /// In the place of the context that has this name
        #[arg(long)]
        replace: bool,
    },
    /// Which fleets there are, who you are in each, and which one is current
    List,
    /// Have commands without --context go to this one
    Use {
        /// Name of the context
        name: String,
    },
}
