//! Arguments of `muster context`.

use std::path::PathBuf;

use clap::Subcommand;

/// Subcommands of `muster context`. None of them contacts a server.
#[derive(Debug, Clone, Subcommand)]
pub enum ContextCommand {
    /// Import a credentials directory created by `muster user add`
    ///
    /// If other contexts exist, the current context is unset. Select one with `muster context use`
    /// or --context.
    Add {
        /// Name for the context, e.g. prod
        name: String,
        /// Credentials directory; its files are copied
        directory: PathBuf,
        /// Replace an existing context with the same name
        #[arg(long)]
        replace: bool,
    },
    /// List contexts with their user and fleet, and mark the current one
    List,
    /// Set the context that commands use when --context is omitted
    Use {
        /// Context name
        name: String,
    },
}
