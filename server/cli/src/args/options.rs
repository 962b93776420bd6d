//! Defines which global options each command accepts. clap accepts them on every command, so
//! [`parse`] rejects those that the command would ignore. In particular, `--cluster` must never
//! appear to restrict a command that it does not affect.

use std::ffi::{OsStr, OsString};

use clap::{ArgMatches, FromArgMatches as _, ValueEnum as _, error::ErrorKind, parser::ValueSource};

use super::{
    AuditCommand, BackupCommand, BundleCommand, Cli, ClusterCommand, Command, DescribeArgs, EtcdCommand, Format,
    GetArgs, JobCommand, Kind, LockCommand, NodeCommand, OperationCommand, Selection, ServerCommand, SnapshotCommand,
    StorageCommand, Subject, TokenCommand, UserCommand, definition,
};
use crate::power::args::{MachineCommand, PowerCommand};

#[cfg(test)]
mod tests;

/// The global options accepted by commands that print through `Console`, but neither read a
/// configuration file nor call a server.
const LOCAL: &[&str] = &["timeout", "quiet", "no_color"];
/// Global options of commands that print through the console and read a configuration file.
const CONFIGURED: &[&str] = &["timeout", "quiet", "no_color", "config"];
/// Global options of commands that call the servers but do not support `--verbose`.
const CONNECTED: &[&str] = &["timeout", "quiet", "no_color", "config", "context", "server"];
/// The global options accepted by most commands that call a server.
const CLIENT: &[&str] = &["timeout", "quiet", "no_color", "config", "context", "server", "verbose"];
/// Global options of commands that operate on this host's server and do not print through
/// `Console`.
const HOST: &[&str] = &["timeout", "config"];

/// An empty list of `--output` formats, for commands that print only their default format.
const TEXT: &[Format] = &[];
const DOCUMENT: &[Format] = &[Format::Json, Format::Yaml];
const NAMED: &[Format] = &[Format::Json, Format::Yaml, Format::Name];
const TABLE: &[Format] = &[Format::Json, Format::Yaml, Format::Name, Format::Wide];

/// The options that a command accepts.
struct AcceptedOptions {
    /// The clap IDs of the accepted global options.
    globals: &'static [&'static str],
    formats: &'static [Format],
    cluster: bool,
    /// The clap IDs of command-specific options to reject, because the other arguments on the
    /// command line leave them without effect.
    ignored: &'static [&'static str],
}

const fn accepts(globals: &'static [&'static str], formats: &'static [Format]) -> AcceptedOptions {
    AcceptedOptions { globals, formats, cluster: false, ignored: &[] }
}

impl AcceptedOptions {
    /// Sets whether the command accepts `--cluster`.
    const fn cluster(self, is_used: bool) -> Self {
        Self { cluster: is_used, ..self }
    }

    const fn ignoring(self, ignored: &'static [&'static str]) -> Self {
        Self { ignored, ..self }
    }
}

/// Parses a command line whose first item is the binary name.
///
/// # Errors
/// Returns any clap error, or a usage error for an empty value or an option that the command would
/// ignore. Values from environment variables are never rejected, because they apply to all commands.
pub fn parse(line: impl IntoIterator<Item = impl Into<OsString> + Clone>) -> Result<Cli, clap::Error> {
    let mut definition = definition();
    let matches = definition.try_get_matches_from_mut(line)?;
    let cli = Cli::from_arg_matches(&matches)?;
    let (mut name, mut leaf) = ("muster".to_owned(), &matches);
    while let Some((word, below)) = leaf.subcommand() {
        (name, leaf) = (format!("{name} {word}"), below);
    }
    // An empty filter matches everything, so an unset shell variable would widen what a command changes.
    let is_empty = |id: &&str| is_given(leaf, id) && leaf.get_raw(id).into_iter().flatten().any(OsStr::is_empty);
    if let Some(id) = leaf.ids().map(clap::Id::as_str).filter(|id| *id != "reason").find(is_empty) {
        let message = format!("`{name}` got an empty value for {}: specify one\n", id.replace('_', "-"));
        return Err(clap::Error::raw(ErrorKind::InvalidValue, message));
    }
    let accepted = accepted(&cli.command, cli.globals.cluster.as_deref());
    let is_used = |id: &str| match id {
        "output" => cli.globals.output == Format::Table || accepted.formats.contains(&cli.globals.output),
        "cluster" => accepted.cluster,
        id => accepted.globals.contains(&id),
    };
    let globals = definition.get_arguments().filter(|arg| arg.is_global_set()).map(|arg| arg.get_id().as_str());
    let unused = globals.filter(|id| !is_used(id) && is_given(&matches, id));
    let Some(id) = unused.chain(accepted.ignored.iter().copied().filter(|id| is_given(leaf, id))).next() else {
        return Ok(cli);
    };
    let why = match id {
        "output" => {
            let formats = accepted.formats.iter().filter_map(Format::to_possible_value);
            let names: String = formats.map(|format| format!(", {}", format.get_name())).collect();
            format!("it supports only table{names}")
        }
        _ => "the option would have no effect here; remove it".to_owned(),
    };
    let message = format!("`{name}` does not accept this --{}: {why}\n", id.replace('_', "-"));
    Err(clap::Error::raw(ErrorKind::ArgumentConflict, message))
}

fn is_given(matches: &ArgMatches, id: &str) -> bool {
    matches.value_source(id) == Some(ValueSource::CommandLine)
}

/// Checks that the cluster `name` given as an argument is either absent or equal to `chosen`, the
/// value of `--cluster`.
fn cluster_option_agrees(name: Option<&str>, chosen: Option<&str>) -> bool {
    name.is_none() || name == chosen
}

/// Returns the global options of an offline command that takes the fleet's pin from `--ca`, or else
/// from the context.
fn pinned(ca: &Option<String>) -> &'static [&'static str] {
    if ca.is_some() { LOCAL } else { &["timeout", "quiet", "no_color", "config", "context"] }
}

/// Returns the options that `command` accepts. `chosen` is the value of `--cluster`.
///
/// The `match` expressions have no wildcard arm, so each new command must be listed explicitly.
fn accepted(command: &Command, chosen: Option<&str>) -> AcceptedOptions {
    let client = |formats| accepts(CLIENT, formats);
    match command {
        Command::Serve(_) => accepts(&["config"], TEXT),
        Command::Demo(args) if args.on_fleet => accepts(&["timeout", "config", "context", "server"], TEXT),
        Command::Demo(_) | Command::Manual(_) => accepts(&["timeout"], TEXT),
        Command::Storage(StorageCommand::Backup(_)) => accepts(CONFIGURED, DOCUMENT),
        Command::Storage(StorageCommand::ForceNewCluster(_)) => accepts(HOST, TEXT),
        Command::Restore(_) => accepts(CONFIGURED, TEXT),
        Command::Backup(args) => match &args.command {
            Some(BackupCommand::Key(args)) => accepts(pinned(&args.ca), TEXT),
            Some(BackupCommand::List(args)) => accepts(pinned(&args.ca), DOCUMENT),
            Some(BackupCommand::Verify(args)) => accepts(pinned(&args.open.ca), DOCUMENT),
            Some(BackupCommand::Now) | None => client(DOCUMENT),
        },
        Command::Audit(AuditCommand::Export) => client(&[Format::Json]),
        Command::Audit(AuditCommand::Verify(args)) => accepts(pinned(&args.ca), DOCUMENT),
        Command::Audit(AuditCommand::List(_)) | Command::Seal(_) | Command::Ca(_) | Command::Snippet(_) => {
            client(DOCUMENT)
        }
        Command::Bundle(BundleCommand::Create(_)) => accepts(LOCAL, DOCUMENT),
        Command::Bundle(_) | Command::OsImage(_) => client(NAMED),
        Command::Agent(_) => client(NAMED).cluster(true),
        Command::Cluster(command) => for_cluster(command, chosen),
        Command::Kubeconfig(args) => {
            let formats = match (args.credential, args.print) {
                (true, _) => &[Format::Json],
                (false, true) => DOCUMENT,
                (false, false) => NAMED,
            };
            client(formats).cluster(cluster_option_agrees(args.name.as_deref(), chosen))
        }
        Command::Etcd(command) => for_etcd(command, chosen),
        Command::User(UserCommand::List) | Command::Issuer(_) => client(DOCUMENT),
        Command::User(UserCommand::Add(_) | UserCommand::Revoke(_)) => client(NAMED),
        Command::User(UserCommand::Renew) => client(DOCUMENT),
        Command::Context(_) => accepts(CONFIGURED, NAMED),
        Command::Server(command) => for_server(command),
        Command::JoinCommand(_) | Command::Token(TokenCommand::Create(_)) => client(DOCUMENT).cluster(true),
        Command::Pin(_) => accepts(LOCAL, DOCUMENT),
        Command::Token(TokenCommand::Revoke(_) | TokenCommand::Renew(_)) => client(NAMED),
        Command::Get(args) | Command::Nodes(args) => for_get(args, chosen),
        Command::Describe(args) => client(NAMED).cluster(describes_in_cluster(args, chosen)),
        Command::Dashboard(args) if args.link => client(DOCUMENT),
        Command::Dashboard(_) | Command::Logout => accepts(CONNECTED, TEXT),
        Command::Doctor(_) | Command::Support(_) | Command::Login(_) => accepts(CONNECTED, DOCUMENT),
        Command::Wait(args) => client(NAMED).cluster(match &args.subject {
            Subject::Fleet => false,
            Subject::Node(_) => true,
            Subject::Cluster(name) => cluster_option_agrees(Some(name), chosen),
        }),
        Command::Events(_)
        | Command::Logs(_)
        | Command::Token(TokenCommand::List)
        | Command::Job(JobCommand::List { .. })
        | Command::Operation(OperationCommand::List)
        | Command::Lock(LockCommand::List) => client(TABLE).cluster(true),
        Command::Status(_) | Command::Operation(_) => client(NAMED),
        Command::Node(command) => for_node(command, chosen),
        Command::Lock(LockCommand::Release(_)) => client(NAMED).cluster(true),
        Command::Completion(_) | Command::Help(_) => accepts(LOCAL, TEXT),
        Command::Version(args) if args.client => accepts(LOCAL, DOCUMENT),
        Command::Version(_) => client(DOCUMENT),
    }
}

fn for_etcd(command: &EtcdCommand, chosen: Option<&str>) -> AcceptedOptions {
    accepts(CLIENT, NAMED).cluster(match command {
        EtcdCommand::List(args) => cluster_option_agrees(args.name.as_deref(), chosen),
        EtcdCommand::Defragment(args) => {
            let Selection { name, selector } = &args.change.clusters;
            selector.is_none() && cluster_option_agrees(name.as_deref(), chosen)
        }
        EtcdCommand::Remove(args) => cluster_option_agrees(Some(&args.name), chosen),
    })
}

fn for_cluster(command: &ClusterCommand, chosen: Option<&str>) -> AcceptedOptions {
    let named = |name: &str, formats| accepts(CLIENT, formats).cluster(cluster_option_agrees(Some(name), chosen));
    let optional =
        |name: &Option<String>| accepts(CLIENT, NAMED).cluster(cluster_option_agrees(name.as_deref(), chosen));
    let selected = |clusters: &Selection, formats| {
        let agrees = clusters.selector.is_none() && cluster_option_agrees(clusters.name.as_deref(), chosen);
        accepts(CLIENT, formats).cluster(agrees)
    };
    match command {
        ClusterCommand::Import(args) if args.kubeadm.is_some() => {
            accepts(LOCAL, &[Format::Yaml]).ignoring(&["pod_subnet", "service_subnet", "dns_domain", "csr_approval"])
        }
        ClusterCommand::Create(_) | ClusterCommand::Import(_) | ClusterCommand::Apply(_) => accepts(CLIENT, NAMED),
        ClusterCommand::Validate { .. } => accepts(LOCAL, NAMED),
        ClusterCommand::Schema => accepts(LOCAL, &[Format::Json]),
        ClusterCommand::Diff(_) => accepts(CLIENT, DOCUMENT),
        ClusterCommand::Export { name } => {
            accepts(CLIENT, &[Format::Yaml]).cluster(cluster_option_agrees(name.as_deref(), chosen))
        }
        ClusterCommand::Credentials(args) => named(&args.name, NAMED),
        ClusterCommand::Rbac { name, .. } => named(name, &[Format::Yaml]),
        ClusterCommand::List { .. } => accepts(CLIENT, TABLE),
        ClusterCommand::Describe { name } | ClusterCommand::AcceptData { name, .. } => named(name, NAMED),
        ClusterCommand::Convert(args) => optional(&args.name),
        ClusterCommand::Renew { name, .. } => optional(name),
        ClusterCommand::Pause(args) | ClusterCommand::Resume(args) => selected(&args.clusters, NAMED),
        ClusterCommand::Upgrade(args) => selected(&args.change.clusters, NAMED),
        ClusterCommand::Patch(args) => selected(&args.nodes.change.clusters, NAMED),
        ClusterCommand::Reboot(args) => selected(&args.change.clusters, NAMED),
        ClusterCommand::RotateCa(args) => optional(&args.name),
        ClusterCommand::Restore(args) => named(&args.name, NAMED),
        ClusterCommand::Delete(args) => named(&args.name, NAMED),
        ClusterCommand::Snapshot(SnapshotCommand::Take { change, .. }) => selected(&change.clusters, TABLE),
        ClusterCommand::Snapshot(SnapshotCommand::List(clusters)) => selected(clusters, TABLE),
        ClusterCommand::Snapshot(SnapshotCommand::Pin { name, .. } | SnapshotCommand::Unpin { name, .. }) => {
            named(name, TABLE)
        }
        ClusterCommand::Snapshot(SnapshotCommand::Drill { name, .. }) => named(name, NAMED),
        ClusterCommand::Snapshot(SnapshotCommand::Open { name, .. }) => named(name, NAMED),
        ClusterCommand::Snapshot(SnapshotCommand::Export { name, .. }) => named(name, NAMED),
    }
}

fn for_server(command: &ServerCommand) -> AcceptedOptions {
    match command {
        ServerCommand::Init(_) => accepts(&["timeout"], TEXT),
        ServerCommand::Join(_) => accepts(HOST, &[Format::Json]),
        ServerCommand::List(_) => accepts(CLIENT, TABLE),
        ServerCommand::Token(_) | ServerCommand::Ca | ServerCommand::FinishUpgrade(_) => accepts(CLIENT, DOCUMENT),
        ServerCommand::Snapshot => accepts(CLIENT, NAMED),
        ServerCommand::Approve(_)
        | ServerCommand::Promote(_)
        | ServerCommand::Remove(_)
        | ServerCommand::TransferLeader(_) => accepts(CLIENT, NAMED),
    }
}

fn for_node(command: &NodeCommand, chosen: Option<&str>) -> AcceptedOptions {
    /// The options of `muster node remove` that apply only if nodes are drained and reset.
    const REMOVAL_ONLY: &[&str] = &[
        "now",
        "no_wait",
        "disable_eviction",
        "delete_emptydir_data",
        "grace_period",
        "drain_timeout",
        "skip_wait_for_delete_timeout",
        "pod_selector",
        "skip_drain",
    ];
    let in_cluster = accepts(CLIENT, NAMED).cluster(true);
    match command {
        NodeCommand::List(args) => for_get(args, chosen),
        NodeCommand::Describe { .. } => in_cluster,
        NodeCommand::Inspect { .. } => accepts(CLIENT, TABLE).cluster(true),
        NodeCommand::Import(_) | NodeCommand::Machine(MachineCommand::Power(PowerCommand::Status { .. })) => {
            accepts(CLIENT, DOCUMENT).cluster(true)
        }
        NodeCommand::Remove(args) if args.waiting => accepts(CLIENT, DOCUMENT).ignoring(REMOVAL_ONLY),
        NodeCommand::Remove(args) if args.forget => in_cluster.ignoring(REMOVAL_ONLY),
        NodeCommand::Unlock(_) => in_cluster.ignoring(&["reason"]),
        NodeCommand::Maintain(super::MaintenanceCommand::Drain(_)) => in_cluster.ignoring(&["skip_drain"]),
        NodeCommand::Approve(_)
        | NodeCommand::Deny(_)
        | NodeCommand::Retry(_)
        | NodeCommand::Maintain(_)
        | NodeCommand::Machine(_)
        | NodeCommand::Remove(_)
        | NodeCommand::Replace(_)
        | NodeCommand::Lock(_)
        | NodeCommand::WipeDisk(_)
        | NodeCommand::Adopt(_) => in_cluster,
    }
}

fn for_get(args: &GetArgs, chosen: Option<&str>) -> AcceptedOptions {
    let list = accepts(CLIENT, TABLE);
    match args.kind {
        Kind::Nodes if args.id.is_some() => list.cluster(true).ignoring(&["pool", "role", "phase"]),
        Kind::Events if args.id.is_some() => list.cluster(true).ignoring(&["watch"]),
        Kind::Nodes | Kind::Pools | Kind::Locks | Kind::Events => list.cluster(true),
        Kind::Clusters => list.cluster(args.selector.is_none() && cluster_option_agrees(args.id.as_deref(), chosen)),
        Kind::Tokens => list.cluster(args.id.is_none()),
        Kind::Servers => list,
    }
}

/// Checks whether `muster describe` accepts `--cluster` with these arguments. `chosen` is that
/// option's value. Returns `false` if the arguments name a server, or a cluster other than
/// `chosen`.
fn describes_in_cluster(args: &DescribeArgs, chosen: Option<&str>) -> bool {
    match args.id.as_deref().map(|id| (args.kind.as_str(), id)).or_else(|| args.kind.split_once('/')) {
        Some(("server" | "servers", _)) => false,
        Some(("cluster" | "clusters", name)) => cluster_option_agrees(Some(name), chosen),
        Some(_) | None => true,
    }
}
