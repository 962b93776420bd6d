//! Arguments of `muster fleet backup` and `muster fleet restore`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// Arguments of `muster fleet backup`.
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

/// Subcommands of `muster fleet backup`.
#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Create a backup key file that records the fleet's pin, and print its public key
    ///
    /// Run this on a host that is not a server. Put the public key in the servers' settings, as
    /// `recipient` under `[backups]`. An existing file keeps its key.
    Key(CreateBackupKeyArgs),
    /// Write a backup to the servers' configured destination now, and wait for the result
    Now,
    /// List the fleet's backups in a directory or at an S3 URL, newest first
    List(ListBackupsArgs),
    /// Decrypt a backup offline and verify its signature and contents
    Verify(VerifyBackupArgs),
}

/// Arguments of `muster fleet backup key`.
#[derive(Debug, Args)]
pub struct CreateBackupKeyArgs {
    /// age identity file to create or update
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Pin of the fleet's root CA, sha256:… [default: the context's pin]
    #[arg(long, value_name = "PIN")]
    pub ca: Option<String>,
    /// Replace a different pin in an existing file, after a rotation of the fleet's CAs
    #[arg(long)]
    pub replace_pin: bool,
}

/// Arguments of `muster fleet backup list`.
#[derive(Debug, Args)]
pub struct ListBackupsArgs {
    /// Directory, or s3://BUCKET/PREFIX?endpoint=URL&region=REGION
    #[arg(value_name = "DESTINATION")]
    pub destination: PathBuf,
    /// Backup key file, from which only the fleet's pin is read
    #[arg(long, value_name = "FILE")]
    pub key_file: Option<PathBuf>,
    /// Pin of the fleet's root CA, sha256:… [default: the key file's pin, or else the context's]
    #[arg(long, value_name = "PIN")]
    pub ca: Option<String>,
    /// The access to S3.
    #[command(flatten)]
    pub s3: S3Args,
}

/// Arguments of `muster fleet backup verify`.
#[derive(Debug, Args)]
pub struct VerifyBackupArgs {
    /// Backup file, or a directory or S3 URL whose newest backup is verified
    #[arg(value_name = "SOURCE")]
    pub source: PathBuf,
    /// The options that select, verify and decrypt the backup.
    #[command(flatten)]
    pub open: OpenBackupArgs,
}

/// The options that select, verify and decrypt an existing backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub struct OpenBackupArgs {
    /// The key file or passphrase that decrypts the backup.
    #[command(flatten)]
    pub key: BackupKeyArgs,
    /// Pin of the root CA that signed the backup, sha256:… [default: the key file's pin, or else the context's]
    #[arg(long, value_name = "PIN")]
    pub ca: Option<String>,
    /// Name from `muster fleet backup list` of the backup to use instead of the newest
    #[arg(long, value_name = "NAME")]
    pub backup: Option<String>,
    /// The access to S3.
    #[command(flatten)]
    pub s3: S3Args,
}

/// The options that give access to an S3 server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub struct S3Args {
    /// S3 credentials in the format of ~/.aws/credentials [default: the AWS_* variables]
    #[arg(long, value_name = "FILE")]
    pub s3_credentials_file: Option<PathBuf>,
    /// PEM file with the S3 server's CA [default: the host's CA bundle]
    #[arg(long, value_name = "FILE")]
    pub s3_ca_file: Option<PathBuf>,
}

/// The source of a backup's key. If neither option is set, the CLI prompts for a passphrase.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub struct BackupKeyArgs {
    /// age identity file (mode 0600); created if missing when encrypting
    #[arg(long, value_name = "FILE", conflicts_with = "passphrase_file")]
    pub key_file: Option<PathBuf>,
    /// File (mode 0600) with the passphrase on its first line; - for standard input
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
}

/// Arguments of `muster fleet restore`.
#[derive(Debug, Clone, Args)]
pub struct RestoreArgs {
    /// Backup file, or a directory or S3 URL whose newest backup is restored
    #[arg(value_name = "SOURCE")]
    pub source: PathBuf,
    /// The options that select, verify and decrypt the backup.
    #[command(flatten)]
    pub open: OpenBackupArgs,
    /// Configuration file of the restored server [default: /etc/muster/server.toml, if it exists]
    // Shares its clap ID with the global `--config`, and so overrides that option here.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Empty data directory to restore into, instead of the configured one
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
}

/// Options that locate a stopped server's data.
#[derive(Debug, Clone, Args)]
pub struct StoppedArgs {
    /// Server configuration file [default: /etc/muster/server.toml, if it exists]
    // Shares its clap ID with the global `--config`, and so overrides that option here.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Data directory to use instead of the configured one
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
}

/// Arguments of `muster fleet storage backup`.
#[derive(Debug, Clone, Args)]
pub struct StoppedBackupArgs {
    /// Backup file to create; an existing file is never overwritten
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// The key file or passphrase that protects the backup.
    #[command(flatten)]
    pub key: BackupKeyArgs,
    /// The stopped server to back up.
    #[command(flatten)]
    pub server: StoppedArgs,
}
