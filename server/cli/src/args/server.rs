//! `muster server …`, `muster authority …`, `muster seal …` and `muster operator …`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use super::values;

/// Commands on Muster's own servers.
#[derive(Debug, Clone, Subcommand)]
pub enum ServerCommand {
    /// Initialise and start the packaged service on this host (as root)
    ///
    /// Creates the encrypted seal key if there is none, enables and starts muster.service, and
    /// waits until it is ready. A server without data creates a new fleet. Safe to repeat.
    Init(InitServerArgs),
    /// Make this host ask to become one of a fleet's servers, and wait until an operator approves
    /// it
    Join(JoinServerArgs),
    /// List servers: what each is, how far it is, and how far behind the leader
    List(ListServersArgs),
    /// Make tokens with which servers ask to join
    #[command(subcommand)]
    Token(ServerTokenCommand),
    /// Let a server in as a learner, after comparing its key fingerprint with the one on its own
    /// console
    Approve(ApproveServerArgs),
    /// Let a learner vote: it gets the data keys and its vote once it has kept up for a while
    Promote(ServerArgs),
    /// Take a server out for good: its id is never used again, and secrets get a new data key
    Remove(RemoveServerArgs),
    /// Print the certificate of the fleet root, for a machine that fetches discovery files and
    /// trusts nothing else
    Ca,
    /// Have the leader step down for another voter, before its machine is maintained
    TransferLeader(TransferLeaderArgs),
    /// End an upgrade of the servers: put in force what only the new program knows, after which
    /// none can go back
    FinishUpgrade(FinishUpgradeArgs),
    /// Have the called server put its state into a snapshot, which shortens its log
    Snapshot,
}

/// Commands on the fleet's own authorities.
#[derive(Debug, Clone, Subcommand)]
pub enum AuthorityCommand {
    /// Which root there is, and who has not followed it yet
    Status,
    /// Make another root and other intermediates; the old ones count, too, until `finish`
    Rotate,
    /// End what the old ones have issued
    Finish(FinishRotationArgs),
}

/// The end of an exchange.
#[derive(Debug, Clone, Args)]
pub struct FinishRotationArgs {
    /// Even if servers or machines are cut off by it
    #[arg(long)]
    pub force: bool,
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
}

/// Options of `muster server init`.
#[derive(Debug, Clone, Args)]
pub struct InitServerArgs {
    /// Create only the seal key, so that this host can first join a fleet or restore a backup
    #[arg(long)]
    pub no_start: bool,
}

/// A host that asks.
#[derive(Debug, Clone, Args)]
pub struct JoinServerArgs {
    /// Enrolment listeners of the fleet's servers, e.g. https://192.0.2.1:9443
    #[arg(required = true, value_name = "URL")]
    pub urls: Vec<String>,
    /// Pin of the fleet root, as `muster status` shows it
    #[arg(long, value_name = "sha256:…")]
    pub ca: String,
    /// File with a token of `muster server token create`; - for standard input. Not needed to go on
    /// after an interruption
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// Give up the fleet that this machine founded by itself, if nobody has used it
    #[arg(long)]
    pub give_up_fleet: bool,
    /// Do nothing if this machine is a server already; for what runs before each start
    #[arg(long)]
    pub if_new: bool,
    /// Refused: an argument can be read by everyone on this machine
    #[arg(long, hide = true, value_name = "TOKEN")]
    pub token: Option<String>,
    /// Settings that the server will run with [default: /etc/muster/server.toml, if it is there]
    // The same id as the global `--config`, which it takes the place of here.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
}

/// Commands on server tokens. They are listed and revoked like others: `muster token list`,
/// `muster token revoke`.
#[derive(Debug, Clone, Subcommand)]
pub enum ServerTokenCommand {
    /// Make a token on this machine; the servers get only its hash, so it is printed once
    Create(CreateServerTokenArgs),
}

/// A list of servers.
#[derive(Debug, Clone, Default, Args)]
pub struct ListServersArgs {
    /// Read the called server's local state without a quorum; the result may be outdated
    #[arg(long)]
    pub stale: bool,
    /// Also those that were removed
    #[arg(long)]
    pub all: bool,
}

/// A server token to make. It works once.
#[derive(Debug, Clone, Args)]
pub struct CreateServerTokenArgs {
    /// How long it lives
    #[arg(long, default_value = "1h", value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Duration,
}

/// A server.
#[derive(Debug, Clone, Args)]
pub struct ServerArgs {
    /// Id, as `muster server list` shows it
    #[arg(value_parser = values::server, value_name = "ID")]
    pub id: u64,
}

/// The host to let in as a server.
#[derive(Debug, Clone, Args)]
pub struct ApproveServerArgs {
    /// Id, as `muster server list` shows it
    #[arg(value_parser = values::server, value_name = "ID")]
    pub id: u64,
    /// The key fingerprint that `muster server join` shows on its machine, in full; no question is
    /// asked then
    #[arg(long, value_name = "sha256:HEX")]
    pub fingerprint: Option<String>,
    /// Approve what the fleet shows without comparing the fingerprint
    #[arg(short, long)]
    pub yes: bool,
}

/// The server to take out of the fleet.
#[derive(Debug, Clone, Args)]
pub struct RemoveServerArgs {
    /// Id, as `muster server list` shows it
    #[arg(value_parser = values::server, value_name = "ID")]
    pub id: u64,
    /// Why; kept with the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Even if the voters that remain may not be enough to go on, or if you are the operator of its
    /// host
    #[arg(long)]
    pub force: bool,
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
}

/// Who is to lead.
#[derive(Debug, Clone, Args)]
pub struct TransferLeaderArgs {
    /// Id of a voter [default: the one that has kept up best]
    #[arg(value_parser = values::server, value_name = "ID")]
    pub id: Option<u64>,
}

/// The end of an upgrade.
#[derive(Debug, Clone, Args)]
pub struct FinishUpgradeArgs {
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
}

/// Commands on the keys that secrets are sealed with.
#[derive(Debug, Clone, Copy, Subcommand)]
pub enum SealCommand {
    /// The data keys, how many secrets each of them seals, and which servers hold it
    Status,
    /// Start a new data key; what older ones seal is sealed anew, and then they are forgotten
    Rotate,
}

/// Commands on those who command the fleet.
#[derive(Debug, Clone, Subcommand)]
pub enum OperatorCommand {
    /// Who commands the fleet, with which key and role
    List,
    /// Let somebody command the fleet; makes a folder for that person, with a key
    Add(AddOperatorArgs),
    /// Take that back for good, on all servers within seconds; lists what that operator made and
    /// still counts
    Revoke(RevokeOperatorArgs),
    /// Another certificate for the key that is there; commands do so by themselves when two thirds
    /// of its life are over
    Renew,
}

/// `muster operator add`.
#[derive(Debug, Clone, clap::Args)]
pub struct AddOperatorArgs {
    /// Name of the person or pipeline: lower-case letters, digits and hyphens
    pub name: String,
    /// What the operator may do
    #[arg(long, value_enum)]
    pub role: OperatorRole,
    /// Empty or new folder for key, certificate and settings
    #[arg(long, value_name = "FOLDER")]
    pub to: PathBuf,
}

/// `muster operator revoke`.
#[derive(Debug, Clone, clap::Args)]
pub struct RevokeOperatorArgs {
    /// Name of the operator
    pub name: String,
    /// Also end the tokens and join lines of this operator, the operators it added, and theirs; you
    /// yourself stay
    #[arg(long)]
    pub with_all: bool,
    /// Even if it is you
    #[arg(long)]
    pub force: bool,
    /// Don't ask
    #[arg(short, long)]
    pub yes: bool,
}

/// What an operator may do. Each role may do all that the ones before it may.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum OperatorRole {
    /// Read and watch
    Look,
    /// Let machines in or not, try them again, lock them
    Approve,
    /// Everything
    Administer,
}
