//! Arguments of `muster backup` and `muster restore`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// Arguments of `muster backup`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct BackupArgs {
    /// The subcommand to run instead of creating a backup.
    #[command(subcommand)]
    pub command: Option<BackupCommand>,
    /// Backup file to create; an existing file is never overwritten
    #[arg(required = true, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Omit the latest etcd snapshot of each cluster
    #[arg(long)]
    pub no_snapshots: bool,
    /// The key file or passphrase that protects the backup.
    #[command(flatten)]
    pub key: BackupKeyArgs,
}

/// Subcommands of `muster backup`.
#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Decrypt a backup offline and verify its signature and contents
    Verify(VerifyBackupArgs),
}

/// Arguments of `muster backup verify`.
#[derive(Debug, Args)]
pub struct VerifyBackupArgs {
    /// Backup file to verify
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// The key file or passphrase that decrypts the backup.
    #[command(flatten)]
    pub key: BackupKeyArgs,
    /// Pin of the root CA that signed the backup, sha256:… [default: the context's pin]
    #[arg(long, value_name = "PIN")]
    pub ca: Option<String>,
}

/// The source of a backup's key. If neither option is set, the CLI prompts for a passphrase.
#[derive(Debug, Clone, Default, Args)]
pub struct BackupKeyArgs {
    /// age identity file (mode 0600); created if missing when encrypting
    #[arg(long, value_name = "FILE", conflicts_with = "passphrase_file")]
    pub key_file: Option<PathBuf>,
    /// File (mode 0600) with the passphrase on its first line; - for standard input
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
}

/// Arguments of `muster restore`.
#[derive(Debug, Clone, Args)]
pub struct RestoreArgs {
    /// Backup file to restore
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// The key file or passphrase that decrypts the backup.
    #[command(flatten)]
    pub key: BackupKeyArgs,
    /// Pin of the root CA that signed the backup, sha256:… [default: the context's pin]
    #[arg(long, value_name = "PIN")]
    pub ca: Option<String>,
    /// Configuration file of the restored server [default: /etc/muster/server.toml, if it exists]
    // Shares its clap ID with the global `--config`, and so overrides that option here.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Empty data directory to restore into, instead of the configured one
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
}
