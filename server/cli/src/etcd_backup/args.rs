//! Arguments of `muster cluster snapshot`.

use std::path::PathBuf;

use clap::Subcommand;

use crate::selection::ChangeArgs;

/// Subcommands of `muster cluster snapshot`.
#[derive(Debug, Subcommand)]
pub enum SnapshotCommand {
    /// Take an etcd snapshot now and wait until the servers have stored it
    Take {
        /// The clusters.
        #[command(flatten)]
        change: ChangeArgs,
        /// Control plane node that takes the snapshot [default: the next in turn]
        #[arg(long, conflicts_with_all = ["selector", "all", "dry_run"])]
        node: Option<String>,
        /// Copy the node's etcd data even if its member has no quorum or is not running
        #[arg(long, requires = "node", conflicts_with_all = ["selector", "all", "dry_run"])]
        without_quorum: bool,
    },
    /// Verify that a snapshot can be restored, without touching the live cluster
    ///
    /// A control plane starts etcd and an API server on the snapshot, in isolation, and lists every resource.
    Drill {
        /// Cluster name or ID; optional if there is only one cluster
        name: Option<String>,
        /// Snapshot number [default: the newest that is not suspect]
        #[arg(value_parser = clap::value_parser!(u64).range(1..))]
        number: Option<u64>,
        /// Return as soon as the drill has started
        #[arg(long)]
        no_wait: bool,
    },
    /// Keep a snapshot until it is unpinned
    Pin {
        /// Cluster name or ID
        name: String,
        /// Snapshot number
        number: u64,
    },
    /// Let a pinned snapshot expire, even the one from before the last upgrade
    Unpin {
        /// Cluster name or ID
        name: String,
        /// Snapshot number
        number: u64,
    },
    /// Open a read-only copy of a snapshot for kubectl
    ///
    /// A control plane runs the copy apart from the live cluster. The kubeconfig works while this command runs, for at
    /// most an hour. Ctrl-C deletes the copy and the kubeconfig.
    Open {
        /// Cluster name or ID
        name: String,
        /// Kubeconfig to create (mode 0600)
        file: PathBuf,
        /// Snapshot number [default: the newest that is not suspect]
        #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
        number: Option<u64>,
    },
    /// Export a snapshot, with its keys and configuration, for a manual restore
    ///
    /// The archive is unencrypted, unless --key-file or --passphrase-file encrypts it with age.
    Export {
        /// Cluster name or ID
        name: String,
        /// Tar archive to create (mode 0600); an existing file is never overwritten
        file: PathBuf,
        /// Snapshot number [default: the newest that is not suspect]
        #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
        number: Option<u64>,
        /// The key file or passphrase that encrypts the archive.
        #[command(flatten)]
        key: crate::backup::args::BackupKeyArgs,
    },
}
