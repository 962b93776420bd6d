//! Command implementations, one module per command. Each validates its arguments, calls the API and
//! prints the result.

mod ca;
mod completion;
mod contexts;
mod dashboard_link;
mod describe;
mod events;
mod get;
mod help;
mod phase;
mod seal;
pub(crate) mod status;
mod user;
mod wait;

pub(super) use help::manual;

#[cfg(test)]
mod tests;

use muster_trust::Pin;

use crate::args::{
    AuditCommand, BackupArgs, BackupCommand, BundleCommand, ClusterCommand, Command, ContextCommand, FleetCommand,
    ImportArgs,
};
use crate::client::{Session, renewal};
use crate::cluster::{self, import};
use crate::common_args::Globals;
use crate::console::Console;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use crate::{audit, backup, bundle, context, kubeconfig, login, node, operation, os_image, server, snippet, token};

/// Runs a CLI command. Commands such as `server run` and `doctor` are not handled here, but dispatched
/// by [`super::run`].
///
/// # Errors
/// Returns the command's [`Failure`], which determines the exit code.
pub(super) async fn run(
    command: Command,
    count_backup: crate::CountBackup,
    globals: &Globals,
    environment: &Environment,
    console: &mut Console,
) -> Result<Exit, Failure> {
    match command {
        Command::Cluster(ClusterCommand::CaPin { file }) => cluster::ca_pin::run(&file, console),
        Command::Fleet(FleetCommand::Backup(BackupArgs { command: Some(command), .. }))
            if !matches!(command, BackupCommand::Now) =>
        {
            Box::pin(backup::run_offline(&command, count_backup, globals, environment, console)).await
        }
        Command::Cluster(ClusterCommand::Import(ImportArgs { kubeadm: Some(file), name, .. })) => {
            import::print_cluster_file(&file, name, console)
        }
        Command::Cluster(ClusterCommand::Validate { file, dirs }) => cluster::gitops::validate(&file, &dirs, console),
        Command::Fleet(FleetCommand::Bundle(BundleCommand::Create(args))) => {
            bundle::create::run(&args, environment, console)
        }
        Command::Cluster(ClusterCommand::Schema) => cluster::gitops::schema(console),
        Command::Fleet(FleetCommand::Audit(AuditCommand::Verify(args))) => {
            audit::verify(&args, globals, environment, console)
        }
        Command::Context(command @ ContextCommand::Add { .. }) => {
            contexts::run(&command, &context::own_file(globals, environment)?, console)
        }
        Command::Context(command) => contexts::run(&command, &context::file(globals, environment)?, console),
        Command::Completion(args) => completion::run(&args, environment, console),
        Command::Help(args) => help::run(&args, console),
        // Without a context, only the client's version is shown.
        Command::Version(args) if args.client || !context::config_exists(globals, environment) => {
            status::client_version(console)
        }
        Command::Login(args) => Box::pin(login::run(&args, globals, environment, console)).await,
        Command::Logout => Box::pin(login::log_out(globals, environment, console)).await,
        command => {
            validate_args(&command)?;
            let context = context::choose(globals, environment)?;
            renewal::reject_expired(&context, console.now())?;
            let session = Session::from_context(&context, globals.timeout)?;
            session.set_warning_output(console.stderr_handle());
            // `wait` enforces its own timeout so that it can report the last observed state.
            if !matches!(command, Command::Wait(_)) {
                session.set_deadline(globals.timeout);
            }
            console.detail(&format!("calling {}", session.server()));
            // Do not renew after `muster user`, which may have revoked the caller.
            let may_renew =
                !matches!(command, Command::User(_)) && !context.is_self_contained() && !context.is_signed_in();
            let is_for_kubectl = matches!(&command, Command::Kubeconfig(args) if args.credential);
            let outcome = match command {
                Command::User(command) => user::run(command, &context, &session, console).await,
                Command::Kubeconfig(args) => {
                    Box::pin(kubeconfig::run(&args, (globals, environment), &context, &session, console)).await
                }
                command => Box::pin(call(command, &session, globals, console)).await,
            };
            if let Err(error) = context::learn(globals, environment, &session.last_response_metadata(), &session.url())
            {
                console.detail(&format!("cannot save the fleet's server list: {error}"));
            }
            // Renew after the command, so that it is not delayed. Skip this for kubectl if the
            // fleet was not contacted or is unreachable, because kubectl would have to wait.
            if may_renew && outcome.is_ok() && !(is_for_kubectl && session.last_response_metadata().servers.is_empty())
            {
                match session.next_pin() {
                    Some(pin) => follow_root(globals, environment, &context, (&session, pin), console).await,
                    None => renewal::renew_if_due(&context, &session, console).await,
                }
            }
            outcome
        }
    }
}

/// Updates the context after a root CA rotation: renews the user's certificate under the new root
/// CA, then saves that CA's pin.
async fn follow_root(
    globals: &Globals,
    environment: &Environment,
    context: &context::Context,
    (session, pin): (&Session, Pin),
    console: &mut Console,
) {
    let renewed = renewal::renew(context, session).await.map_err(|failure| failure.message);
    let followed = renewed.and_then(|_| {
        context::save_root_pin(globals, environment, &pin.to_string()).map_err(|error| error.to_string())
    });
    match followed {
        Ok(()) => console
            .info(&format!("the fleet's root CA changed to {pin}: this context and its certificate were updated")),
        Err(why) => console.warn(&format!("the fleet's root CA changed, but this context could not be updated: {why}")),
    }
}

/// Validates the arguments that can be checked without a server, before a context is loaded.
pub(crate) fn validate_args(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Fleet(FleetCommand::Backup(args)) => backup::validate_args(args),
        Command::Cluster(command) => cluster::validate_args(command),
        Command::Token(command) => token::validate_args(command),
        Command::Snippet(args) => snippet::validate_args(args),
        _ => Ok(()),
    }
}

/// Dispatches the commands that call a server.
pub(crate) async fn call(
    command: Command,
    session: &Session,
    globals: &Globals,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let cluster = globals.cluster.as_deref();
    match command {
        Command::Cluster(command) => Box::pin(cluster::run(command, session, cluster, console)).await,
        Command::Token(command) => token::run(command, session, cluster, console).await,
        Command::Get(args) => Box::pin(get::run(&args, session, cluster, console)).await,
        Command::Describe(args) => describe::run(&args, session, cluster, console).await,
        Command::Status(args) => status::run(args.selector.as_ref(), session, console).await,
        Command::Wait(args) => wait::run(&args, session, globals, console).await,
        Command::Events(args) => events::run(&args, session, cluster, console).await,
        Command::Logs(args) => events::logs(&args, session, cluster, console).await,
        Command::Node(command) => Box::pin(node::run(command, session, cluster, console)).await,
        Command::Server(command) => server::run(command, session, console).await,
        Command::Fleet(command) => Box::pin(call_for_fleet(command, session, cluster, console)).await,
        Command::Operation(command) => Box::pin(operation::run(command, session, console)).await.map(|()| Exit::Done),
        Command::Snippet(args) => snippet::run(&args, session, console).await,
        Command::Dashboard(_) => dashboard_link::run(session, console).await,
        Command::Version(_) => status::versions(session, console).await,
        Command::Demo(_)
        | Command::User(_)
        | Command::Kubeconfig(_)
        | Command::Login(_)
        | Command::Logout
        | Command::Context(_)
        | Command::Doctor(_)
        | Command::Completion(_)
        | Command::Help(_) => Err(not_a_call()),
    }
}

/// Dispatches the subcommands of `muster fleet` that call a server.
async fn call_for_fleet(
    command: FleetCommand,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    match command {
        FleetCommand::Backup(args) => backup::run(&args, session, console).await,
        FleetCommand::Seal(command) => seal::run(command, session, console).await,
        FleetCommand::Ca(command) => ca::run(&command, session, console).await,
        FleetCommand::Audit(command) => audit::run(&command, session, console).await,
        FleetCommand::Issuer(command) => Box::pin(login::issuer::run(command, session, console)).await,
        FleetCommand::Bundle(command) => Box::pin(bundle::run(command, session, console)).await,
        FleetCommand::OsImage(command) => Box::pin(os_image::run(command, session, console)).await,
        FleetCommand::Agent(command) => Box::pin(crate::agent::run(command, session, cluster, console)).await,
        FleetCommand::Restore(_) | FleetCommand::Storage(_) | FleetCommand::Support(_) => Err(not_a_call()),
    }
}

fn not_a_call() -> Failure {
    Failure::new(Exit::Failed, "internal error: this command does not call a server")
}
