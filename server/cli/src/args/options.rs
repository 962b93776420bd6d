//! Defines which global options each command accepts. clap accepts them on every command, so
//! [`parse`] rejects those that the command would ignore. In particular, `--cluster` must never
//! appear to restrict a command that it does not affect.

use std::ffi::{OsStr, OsString};

use clap::{ArgMatches, FromArgMatches as _, ValueEnum as _, error::ErrorKind, parser::ValueSource};

use super::{
    AuditCommand, BackupCommand, BundleCommand, Cli, ClusterCommand, Command, DescribeArgs, EtcdCommand, FleetCommand,
    Format, GetArgs, Kind, NodeCommand, Selection, ServerCommand, SnapshotCommand, StorageCommand, Subject,
    TokenCommand, UserCommand, definition, hints,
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

/// Parses a command line whose first item is the binary name. A command that takes a cluster as its
/// first argument also accepts it as `--cluster`.
///
/// # Errors
/// Returns any clap error, or a usage error for an empty value or an option that the command would
/// ignore. Values from environment variables are never rejected, because they apply to all commands.
pub fn parse(line: impl IntoIterator<Item = impl Into<OsString>>) -> Result<Cli, clap::Error> {
    let line: Vec<OsString> = line.into_iter().map(Into::into).collect();
    parse_exactly(&line).or_else(|error| match with_cluster_argument(&line).map(|line| parse_exactly(&line)) {
        Some(Ok(cli)) => Ok(cli),
        Some(Err(_)) | None => Err(hints::improve(error, &line)),
    })
}

/// Returns `line` with the value of `--cluster` as the command's first argument, if the command takes
/// its cluster there. clap cannot omit an argument that precedes others.
fn with_cluster_argument(line: &[OsString]) -> Option<Vec<OsString>> {
    let all = definition();
    let matches = all.clone().ignore_errors(true).try_get_matches_from(line).ok()?;
    let cluster = matches.try_get_one::<String>("cluster").ok()??;
    let (mut command, mut own, mut position) = (&all, &matches, 0_usize);
    while let Some((name, below)) = own.subcommand() {
        position += 1 + line[position + 1..].iter().position(|word| word == name)?;
        (command, own) = (command.find_subcommand(name)?, below);
    }
    let takes_cluster = *command.get_positionals().next()?.get_value_names()?.first()? == "CLUSTER";
    let (before, after) = line.split_at(position + 1);
    takes_cluster.then(|| [before, &[OsString::from(cluster)][..], after].concat())
}

fn parse_exactly(line: &[OsString]) -> Result<Cli, clap::Error> {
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
        Command::Demo(args) if args.on_fleet => accepts(&["timeout", "config", "context", "server"], TEXT),
        Command::Demo(_) => accepts(&["timeout"], TEXT),
        Command::Help(args) if args.man_pages.is_some() => accepts(&["timeout"], TEXT),
        Command::Fleet(command) => for_fleet(command),
        Command::Cluster(command) => for_cluster(command, chosen),
        Command::Kubeconfig(args) => {
            let formats = match (args.credential, args.print) {
                (true, _) => &[Format::Json],
                (false, true) => DOCUMENT,
                (false, false) => NAMED,
            };
            client(formats).cluster(cluster_option_agrees(args.name.as_deref(), chosen))
        }
        Command::User(UserCommand::Add(_) | UserCommand::Revoke(_)) => client(NAMED),
        Command::User(UserCommand::Renew) | Command::Snippet(_) => client(DOCUMENT),
        Command::Context(_) => accepts(CONFIGURED, NAMED),
        Command::Server(command) => for_server(command),
        Command::Token(TokenCommand::Create(_)) => client(DOCUMENT).cluster(true),
        Command::Token(TokenCommand::Revoke(_) | TokenCommand::Renew(_)) => client(NAMED),
        Command::Get(args) => for_get(args, chosen),
        Command::Describe(args) => client(NAMED).cluster(describes_in_cluster(args, chosen)),
        Command::Dashboard(args) if args.link => client(DOCUMENT),
        Command::Dashboard(_) | Command::Logout => accepts(CONNECTED, TEXT),
        Command::Doctor(_) | Command::Login(_) => accepts(CONNECTED, DOCUMENT),
        Command::Wait(args) => client(NAMED).cluster(match &args.subject {
            Subject::Fleet => false,
            Subject::Node(_) => true,
            Subject::Cluster(name) => cluster_option_agrees(Some(name), chosen),
        }),
        Command::Events(_) | Command::Logs(_) => client(TABLE).cluster(true),
        Command::Status(_) | Command::Operation(_) => client(NAMED),
        Command::Node(command) => for_node(command),
        Command::Completion(_) | Command::Help(_) => accepts(LOCAL, TEXT),
        Command::Version(args) if args.client => accepts(LOCAL, DOCUMENT),
        Command::Version(_) => client(DOCUMENT),
    }
}

fn for_fleet(command: &FleetCommand) -> AcceptedOptions {
    let client = |formats| accepts(CLIENT, formats);
    match command {
        FleetCommand::Storage(StorageCommand::Backup(_)) => accepts(CONFIGURED, DOCUMENT),
        FleetCommand::Storage(StorageCommand::ForceNewCluster(_)) => accepts(HOST, TEXT),
        FleetCommand::Restore(_) => accepts(CONFIGURED, TEXT),
        FleetCommand::Backup(args) => match &args.command {
            Some(BackupCommand::Key(args)) => accepts(pinned(&args.ca), TEXT),
            Some(BackupCommand::List(args)) => accepts(pinned(&args.ca), DOCUMENT),
            Some(BackupCommand::Verify(args)) => accepts(pinned(&args.open.ca), DOCUMENT),
            Some(BackupCommand::Now) | None => client(DOCUMENT),
        },
        FleetCommand::Audit(AuditCommand::Export) => client(&[Format::Json]),
        FleetCommand::Audit(AuditCommand::Verify(args)) => accepts(pinned(&args.ca), DOCUMENT),
        FleetCommand::Audit(AuditCommand::List(_))
        | FleetCommand::Seal(_)
        | FleetCommand::Ca(_)
        | FleetCommand::Issuer(_) => client(DOCUMENT),
        FleetCommand::Bundle(BundleCommand::Create(_)) => accepts(LOCAL, DOCUMENT),
        FleetCommand::Bundle(_) | FleetCommand::OsImage(_) => client(NAMED),
        FleetCommand::Agent(_) => client(NAMED).cluster(true),
        FleetCommand::Support(_) => accepts(CONNECTED, DOCUMENT),
    }
}

fn for_etcd(command: &EtcdCommand, chosen: Option<&str>) -> AcceptedOptions {
    accepts(CLIENT, NAMED).cluster(match command {
        EtcdCommand::Defragment(args) => {
            let clusters = &args.change.clusters;
            !clusters.is_of_several() && cluster_option_agrees(clusters.name.as_deref(), chosen)
        }
        EtcdCommand::Remove(args) => cluster_option_agrees(Some(&args.name), chosen),
    })
}

fn for_cluster(command: &ClusterCommand, chosen: Option<&str>) -> AcceptedOptions {
    let named = |name: &str, formats| accepts(CLIENT, formats).cluster(cluster_option_agrees(Some(name), chosen));
    let optional =
        |name: &Option<String>| accepts(CLIENT, NAMED).cluster(cluster_option_agrees(name.as_deref(), chosen));
    let selected = |clusters: &Selection, formats| {
        let agrees = !clusters.is_of_several() && cluster_option_agrees(clusters.name.as_deref(), chosen);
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
        ClusterCommand::Credentials(args) => optional(&args.name),
        ClusterCommand::Rbac { name, .. } => {
            accepts(CLIENT, &[Format::Yaml]).cluster(cluster_option_agrees(name.as_deref(), chosen))
        }
        ClusterCommand::CaPin { .. } => accepts(LOCAL, DOCUMENT),
        ClusterCommand::Etcd(command) => for_etcd(command, chosen),
        ClusterCommand::AcceptData { name, .. } => named(name, NAMED),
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
        ClusterCommand::Snapshot(SnapshotCommand::Pin { name, .. } | SnapshotCommand::Unpin { name, .. }) => {
            named(name, TABLE)
        }
        ClusterCommand::Snapshot(SnapshotCommand::Drill { name, .. }) => optional(name),
        ClusterCommand::Snapshot(SnapshotCommand::Open { name, .. }) => named(name, NAMED),
        ClusterCommand::Snapshot(SnapshotCommand::Export { name, .. }) => named(name, NAMED),
    }
}

fn for_server(command: &ServerCommand) -> AcceptedOptions {
    match command {
        ServerCommand::Init(_) => accepts(&["timeout"], TEXT),
        ServerCommand::Join(_) => accepts(HOST, &[Format::Json]),
        ServerCommand::Run(_) => accepts(&["config"], TEXT),
        ServerCommand::Token(_) | ServerCommand::Ca | ServerCommand::FinishUpgrade(_) => accepts(CLIENT, DOCUMENT),
        ServerCommand::Snapshot => accepts(CLIENT, NAMED),
        ServerCommand::Approve(_)
        | ServerCommand::Promote(_)
        | ServerCommand::Remove(_)
        | ServerCommand::TransferLeader(_) => accepts(CLIENT, NAMED),
    }
}

fn for_node(command: &NodeCommand) -> AcceptedOptions {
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
        NodeCommand::JoinCommand(_) => accepts(CLIENT, DOCUMENT).cluster(true),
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
        | NodeCommand::ReleaseLock(_)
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
        Kind::Operations => list.cluster(args.id.is_none()).ignoring(&["watch"]),
        Kind::Snapshots => list.cluster(args.selector.is_none()).ignoring(&["watch"]),
        Kind::Addons | Kind::EtcdMembers | Kind::Jobs => list.cluster(true).ignoring(&["watch"]),
        Kind::Users | Kind::Issuers | Kind::Bundles | Kind::OsImages => list.ignoring(&["watch"]),
    }
}

/// Checks whether `muster describe` accepts `--cluster` with these arguments. `chosen` is that
/// option's value.
fn describes_in_cluster(args: &DescribeArgs, chosen: Option<&str>) -> bool {
    args.resource().is_none_or(|(kind, id)| for_get(&GetArgs::one(kind, id), chosen).cluster)
}
