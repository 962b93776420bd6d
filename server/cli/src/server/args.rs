//! Arguments of `muster server`, `muster fleet ca`, `muster fleet seal` and `muster user`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use crate::common_args::values;

/// Subcommands of `muster server`.
#[derive(Debug, Clone, Subcommand)]
pub enum ServerCommand {
    /// Initialise and start the packaged service on this host (as root)
    ///
    /// Creates the encrypted seal key if there is none, enables and starts muster.service, and
    /// waits until it is ready. A server without data creates a new fleet. Safe to repeat.
    Init(InitServerArgs),
    /// Request to join this host to a fleet as a server, and wait for approval
    Join(JoinServerArgs),
    /// Run a server in the foreground; for the packaged service, use `muster server init`
    Run(ServeArgs),
    /// Create join tokens for new servers
    #[command(subcommand)]
    Token(ServerTokenCommand),
    /// Approve a server as a learner after comparing its key fingerprint
    Approve(ApproveServerArgs),
    /// Promote a learner to voter
    ///
    /// The learner receives the keys that encrypt stored secrets. It becomes a voter once it has
    /// kept up with the leader for a while.
    Promote(ServerArgs),
    /// Remove a server permanently and rotate the data key; its ID is never reused
    Remove(RemoveServerArgs),
    /// Print the fleet's root CA certificate
    ///
    /// Machines that fetch discovery files can use it as their trust anchor.
    Ca,
    /// Transfer leadership to another voter, e.g. before host maintenance
    TransferLeader(TransferLeaderArgs),
    /// Finalise a server upgrade and enable the new version's features
    ///
    /// Servers cannot be downgraded afterwards.
    FinishUpgrade(FinishServerUpgradeArgs),
    /// Take a Raft snapshot on the contacted server, which compacts its log
    Snapshot,
}

/// Subcommands of `muster fleet ca`.
#[derive(Debug, Clone, Subcommand)]
pub enum CaCommand {
    /// Show the root CA, and the servers and machines that still use the previous root CA
    Status,
    /// Create new root and intermediate CAs; the old ones stay trusted until `finish`
    Rotate,
    /// Finish the rotation and stop trusting certificates from the old CAs
    Finish(FinishCaRotationArgs),
}

/// Arguments of `muster fleet ca finish`.
#[derive(Debug, Clone, Args)]
pub struct FinishCaRotationArgs {
    /// Finish even if servers or machines would lose access
    #[arg(long)]
    pub force: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Print who would lose access, without changing anything
    #[arg(long)]
    pub dry_run: bool,
}

/// Options of `muster server init`.
#[derive(Debug, Clone, Default, Args)]
pub struct InitServerArgs {
    /// Create only the seal key, so that this host can first join a fleet
    #[arg(long)]
    pub no_start: bool,
    /// Start from a backup: a file, or the newest backup in a directory or at an S3 URL
    #[arg(long, value_name = "SOURCE", conflicts_with = "no_start")]
    pub restore: Option<PathBuf>,
    /// The options that select, verify and decrypt the backup.
    #[command(flatten)]
    pub open: crate::backup::args::OpenBackupArgs,
}

/// Arguments of `muster server join`.
#[derive(Debug, Clone, Args)]
pub struct JoinServerArgs {
    /// Enrolment URLs of the fleet's servers, e.g. https://192.0.2.1:9443
    #[arg(required = true, value_name = "URL")]
    pub urls: Vec<String>,
    /// SHA-256 fingerprint (pin) of the fleet's root CA, as shown by `muster status`
    #[arg(long, value_name = "sha256:…")]
    pub ca: String,
    /// File with a token from `muster server token create`; - for standard input
    ///
    /// Not required when resuming an interrupted join.
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// Discard the fleet that this host created when it first started; that fleet must be unused
    #[arg(long)]
    pub discard_fleet: bool,
    /// Do nothing if this host is already a server; for use in pre-start hooks
    #[arg(long)]
    pub if_new: bool,
    /// Not supported, because other local users can read command-line arguments; use --token-file
    #[arg(long, hide = true, value_name = "TOKEN")]
    pub token: Option<String>,
    /// Server configuration file [default: /etc/muster/server.toml, if it exists]
    // Shares its clap ID with the global `--config`, and so overrides that option here.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Exit as soon as the request waits for approval; repeat the command after the approval
    #[arg(long)]
    pub no_wait: bool,
    /// Whether `--output json` is given.
    #[arg(skip)]
    pub json: bool,
}

/// Subcommands of `muster server token`. Use `muster get tokens` and `muster token revoke` to list
/// and revoke server tokens.
#[derive(Debug, Clone, Subcommand)]
pub enum ServerTokenCommand {
    /// Create a single-use token; it is printed once, as the servers store only a hash
    Create(CreateServerTokenArgs),
}

/// Arguments of `muster server run`.
#[derive(Debug, Clone, Args)]
pub struct ServeArgs {
    /// Server configuration file [default: /etc/muster/server.toml, if it exists]
    // Shares its clap ID with the global `--config`, and so overrides that option here.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Print the effective configuration, including defaults, and exit
    #[arg(long)]
    pub print_config: bool,
}

/// Arguments of `muster server token create`.
#[derive(Debug, Clone, Args)]
pub struct CreateServerTokenArgs {
    /// Token lifetime
    #[arg(long, default_value = "1h", value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Duration,
    /// Write the token to this new file (mode 0600) instead of printing it
    #[arg(long, value_name = "FILE")]
    pub to: Option<std::path::PathBuf>,
}

/// Arguments that select one server.
#[derive(Debug, Clone, Args)]
pub struct ServerArgs {
    /// Server ID, as shown by `muster get servers`
    #[arg(value_parser = values::server, value_name = "ID")]
    pub id: u64,
}

/// Arguments of `muster server approve`.
#[derive(Debug, Clone, Args)]
pub struct ApproveServerArgs {
    /// Server ID, as shown by `muster get servers`
    #[arg(value_parser = values::server, value_name = "ID")]
    pub id: u64,
    /// Full key fingerprint printed by `muster server join`; skips the confirmation prompt
    #[arg(long, value_name = "sha256:HEX")]
    pub fingerprint: Option<String>,
    /// Approve without comparing the fingerprint
    #[arg(short, long)]
    pub yes: bool,
    /// Also promote the server, which becomes a voter once it runs and has caught up
    #[arg(long)]
    pub voter: bool,
}

/// Arguments of `muster server remove`.
#[derive(Debug, Clone, Args)]
pub struct RemoveServerArgs {
    /// Server ID, as shown by `muster get servers`
    #[arg(value_parser = values::server, value_name = "ID")]
    pub id: u64,
    /// Reason to record in the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Remove even if quorum may be lost or your own Muster user would be revoked
    #[arg(long)]
    pub force: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Succeed if the server does not exist
    #[arg(long)]
    pub ignore_not_found: bool,
    /// Print what would happen and what would block it, without changing anything
    #[arg(long)]
    pub dry_run: bool,
}

/// Arguments of `muster server transfer-leader`.
#[derive(Debug, Clone, Args)]
pub struct TransferLeaderArgs {
    /// ID of the voter to become leader [default: the most up-to-date voter]
    #[arg(value_parser = values::server, value_name = "ID")]
    pub id: Option<u64>,
}

/// Arguments of `muster server finish-upgrade`.
#[derive(Debug, Clone, Args)]
pub struct FinishServerUpgradeArgs {
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
}

/// Subcommands of `muster fleet seal`.
#[derive(Debug, Clone, Copy, Subcommand)]
pub enum SealCommand {
    /// List the data keys with their secret counts and the servers that hold them
    Status,
    /// Create a new data key, re-encrypt all secrets, then delete the old keys
    Rotate,
}

/// Subcommands of `muster user`, which manages Muster users.
#[derive(Debug, Clone, Subcommand)]
pub enum UserCommand {
    /// Add a user and write their key and certificate to a directory or a file
    Add(AddUserArgs),
    /// Revoke a user permanently
    ///
    /// Takes effect on all servers within seconds. Lists the credentials that the user created and
    /// that are still valid.
    Revoke(RevokeUserArgs),
    /// Renew your certificate, keeping the same key
    ///
    /// Other commands renew it automatically after two thirds of its lifetime.
    Renew,
}

/// Arguments of `muster user add`.
#[derive(Debug, Clone, clap::Args)]
pub struct AddUserArgs {
    /// Name of the person or pipeline: lower-case letters, digits and hyphens
    pub name: String,
    /// Role that determines the user's permissions
    #[arg(long, value_enum)]
    pub role: UserRole,
    /// New or empty directory for the key, certificate and client configuration
    #[arg(long, value_name = "FOLDER", required_unless_present = "to_file")]
    pub to: Option<PathBuf>,
    /// New file for all three, which the CLI never modifies; for the secret store of a CI system
    #[arg(long, value_name = "FILE", conflicts_with = "to")]
    pub to_file: Option<PathBuf>,
    /// Limit the role to these existing clusters [default: the whole fleet]
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    pub clusters: Vec<String>,
    /// End the user's access after this time [default: a certificate for 1 year that can be renewed]
    #[arg(long, value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Option<Duration>,
}

/// Arguments of `muster user revoke`.
#[derive(Debug, Clone, clap::Args)]
pub struct RevokeUserArgs {
    /// User name
    pub name: String,
    /// Also revoke the user's tokens, join commands and added users, and disable their issuers and rules
    ///
    /// Applies recursively to those users. Your own account is not revoked.
    #[arg(long)]
    pub with_grants: bool,
    /// Allow revoking your own account
    #[arg(long)]
    pub force: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Succeed if the user does not exist
    #[arg(long)]
    pub ignore_not_found: bool,
}

/// A user's role. Each role includes the permissions of the roles before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum UserRole {
    /// Read and watch resources
    Viewer,
    /// Read resources, and approve, deny, retry and lock machines
    Approver,
    /// Perform any operation
    Admin,
}
