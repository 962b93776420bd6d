//! `muster cluster`: dispatches the subcommands and holds their shared output helpers.

pub(crate) mod addons;
mod apply;
pub(crate) mod args;
pub(crate) mod ca_pin;
pub(crate) mod convert;
mod create;
mod delete;
pub mod file;
pub(crate) mod gitops;
pub(crate) mod import;
mod inputs;
mod managed_files;
mod node_tokens;
pub mod output;
mod rbac;
pub(crate) mod restore;
pub(crate) mod sources;

use muster_model::Role;
use muster_proto::admin::v1::{Cluster, maintain_nodes_request::Action};

use crate::client::Session;
use crate::cluster::args::ClusterCommand;
use crate::console::{Console, plain};
use crate::enrolment::EnrolmentEndpoint;
use crate::exit::{Exit, Failure};
use crate::maintenance::{clusters, rollout};
use crate::show;
use crate::{certificate_renewal, etcd, etcd_backup};

pub(super) fn validate_args(command: &ClusterCommand) -> Result<(), Failure> {
    match command {
        ClusterCommand::Create(args) => create::check(args),
        ClusterCommand::Import(args) => import::check(args),
        _ => Ok(()),
    }
}

pub(super) async fn run(
    command: ClusterCommand,
    session: &Session,
    chosen: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    match command {
        ClusterCommand::Create(args) => Box::pin(create::run(args, session, console)).await?,
        ClusterCommand::Import(args) => Box::pin(import::run(args, session, console)).await?,
        ClusterCommand::Convert(args) => Box::pin(convert::run(&args, chosen, session, console)).await?,
        ClusterCommand::Apply(args) => Box::pin(apply::run(&args, session, console)).await?,
        ClusterCommand::Validate { file, dirs } => return gitops::validate(&file, &dirs, console),
        ClusterCommand::Schema => return gitops::schema(console),
        ClusterCommand::Diff(args) => return Box::pin(apply::diff(&args, session, console)).await,
        ClusterCommand::Export { name } => gitops::export(name.as_deref().or(chosen), session, console).await?,
        ClusterCommand::Credentials(args) => import::replace_credentials(&args, chosen, session, console).await?,
        ClusterCommand::Rbac { name, link } => {
            rbac::run(name.as_deref().or(chosen), link.as_ref(), session, console).await?
        }
        ClusterCommand::Renew { name, node, force, dry_run: true, .. } => {
            Box::pin(certificate_renewal::dry_run(name.as_deref().or(chosen), node.as_deref(), force, session, console))
                .await?
        }
        ClusterCommand::Renew { name, node: Some(node), no_wait, .. } => {
            Box::pin(certificate_renewal::run_on_node(name.as_deref().or(chosen), &node, no_wait, session, console))
                .await?
        }
        ClusterCommand::Renew { name, node: None, force, no_wait, .. } => {
            certificate_renewal::run(name.as_deref().or(chosen), (force, no_wait), session, console).await?
        }
        ClusterCommand::RotateCa(args) => Box::pin(crate::ca_rotation::run(&args, chosen, session, console)).await?,
        ClusterCommand::Upgrade(args) => Box::pin(rollout::upgrade(&args, chosen, session, console)).await?,
        ClusterCommand::Patch(args) => {
            Box::pin(clusters::maintain(args.updates.action(), &args.nodes, chosen, session, console)).await?
        }
        ClusterCommand::Reboot(args) => {
            Box::pin(clusters::maintain(Action::Reboot, &args, chosen, session, console)).await?
        }
        ClusterCommand::Pause(args) => {
            Box::pin(rollout::control(rollout::Action::Pause, &args, chosen, session, console)).await?
        }
        ClusterCommand::Resume(args) => {
            Box::pin(rollout::control(rollout::Action::Resume, &args, chosen, session, console)).await?
        }
        ClusterCommand::Delete(args) => delete::run(&args, session, console).await?,
        ClusterCommand::Restore(args) => Box::pin(restore::run(&args, session, console)).await?,
        ClusterCommand::AcceptData { name, yes } => {
            Box::pin(restore::accept_data(&name, yes, session, console)).await?
        }
        ClusterCommand::Snapshot(command) => Box::pin(etcd_backup::run(command, chosen, session, console)).await?,
        ClusterCommand::Etcd(command) => return Box::pin(etcd::run(command, session, chosen, console)).await,
        ClusterCommand::CaPin { file } => return ca_pin::run(&file, console),
    }
    Ok(Exit::Done)
}

/// Adds a hint on updating or deleting the existing cluster if `failure` is a name conflict.
fn with_name_conflict_hint(failure: Failure, name: &str) -> Failure {
    if failure.code != Some(tonic::Code::AlreadyExists) {
        return failure;
    }
    failure.with_next(format!(
        "muster describe cluster {name}; muster cluster apply -f FILE changes it; muster cluster delete {name} \
         deletes it and frees the name"
    ))
}

/// Prints a new cluster's name, control-plane endpoint and CA pins.
fn print_new_cluster(cluster: &Cluster, outcome: &str, console: &mut Console) -> Result<(), Failure> {
    let name = format!("cluster/{}", plain(&show::cluster_name(cluster)));
    let mut fields = show::Fields::default();
    fields.add("Endpoint", show::spec(cluster).kubernetes.endpoint);
    for pin in &cluster.ca_pins {
        fields.add("CA pin", pin.clone());
    }
    console.print_result("Cluster", cluster, &name, &format!("{name} {outcome}\n{}", fields.render()))?;
    warn(cluster, console);
    Ok(())
}

/// Prints the cluster's warnings. JSON and YAML output already include them.
fn warn(cluster: &Cluster, console: &mut Console) {
    if console.is_human_readable() {
        cluster.warnings.iter().for_each(|warning| console.warn(&format!("warning: {}", plain(warning))));
    }
}

/// Returns a hint on how to add machines to an empty cluster. The hint suggests only commands that
/// this fleet's configuration supports.
pub(super) async fn add_machines_hint(cluster: &Cluster, session: &Session) -> String {
    let spec = show::spec(cluster);
    let can_boot =
        EnrolmentEndpoint::fetch_from_server(session).await.is_ok_and(|endpoint| !endpoint.boot().release.is_empty());
    let boot = if can_boot {
        "muster snippet shell for machines that run Linux, muster snippet ipxe for machines that boot from the network"
    } else {
        "muster snippet kernel-args for machines whose image has muster-agent"
    };
    let first = spec.pools.iter().find(|pool| (pool.role == Role::Worker) == cluster.initialised);
    plain(&match first.or(spec.pools.first()) {
        Some(pool) => format!(
            "{boot}, or: muster token create --cluster {} --pool {} for a command to run on one machine",
            spec.name, pool.name
        ),
        None => boot.to_owned(),
    })
}
