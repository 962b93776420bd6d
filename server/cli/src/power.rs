//! The `muster node` commands that use BMCs. Each operation runs on the servers, so it continues if its
//! command is interrupted.

pub(crate) mod args;
mod bmc;

use muster_proto::admin::v1::{Bmc, ListBmcsRequest, PowerRequest, power_request::Action};

use crate::client::{Session, request_id};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::operation;
use args::{CutArgs, MachineCommand, PowerCommand, ProvisionArgs, Targets};

pub(crate) async fn run(
    command: MachineCommand,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let cluster = session.chosen_cluster(cluster).await?.id;
    let mut request = PowerRequest { request_id: request_id(), cluster: cluster.clone(), ..PowerRequest::default() };
    let unconfirmed = |names, now, no_wait| Targets { names, now, no_wait, yes: true, dry_run: false };
    let (action, targets) = match command {
        MachineCommand::Bmc(command) => return Box::pin(bmc::run(command, session, &cluster, console)).await,
        MachineCommand::Power(PowerCommand::Status { names }) => {
            return Box::pin(bmc::status(names, session, &cluster, console)).await;
        }
        MachineCommand::Power(PowerCommand::On(args)) => {
            request.network_boot = args.network_boot;
            (Action::On, unconfirmed(args.names, false, args.no_wait))
        }
        MachineCommand::Power(PowerCommand::Off(cut)) => (Action::Off, cut.into_targets(&mut request)),
        MachineCommand::Power(PowerCommand::Cycle(args)) => {
            request.network_boot = args.network_boot;
            (Action::Cycle, args.cut.into_targets(&mut request))
        }
        MachineCommand::Provision(args) => {
            (request.trust_boot_network, request.batch_size) = (args.trust_boot_network, args.batch_size);
            let names = rows(&args, session, &cluster).await?;
            (
                Action::Provision,
                Targets { names, now: false, no_wait: args.no_wait, yes: args.yes, dry_run: args.dry_run },
            )
        }
        MachineCommand::Reinstall(args) => {
            (request.trust_boot_network, request.drain) = (args.trust_boot_network, Some(args.drain.options()));
            (Action::Reinstall, args.targets)
        }
        MachineCommand::Fence(args) if args.powered_off => {
            (Action::FencePoweredOff, Targets { yes: true, ..args.cut.into_targets(&mut request) })
        }
        MachineCommand::Fence(args) => (Action::Fence, args.cut.into_targets(&mut request)),
        MachineCommand::Release { names } => (Action::Release, unconfirmed(names, false, false)),
        MachineCommand::Unfence(args) => (Action::Unfence, unconfirmed(args.names, args.now, args.no_wait)),
    };
    if targets.names.is_empty() {
        console.info("every row that has a BMC also has a node");
        return Ok(Exit::Done);
    }
    let request = PowerRequest {
        action: action.into(),
        names: targets.names,
        now: targets.now,
        dry_run: targets.dry_run,
        ..request
    };
    let what = plain(&describe(&request));
    console.confirm(&format!("{what}?"), targets.yes || request.dry_run)?;
    let started = session.call(async |client| client.power().request_power(request.clone()).await).await?;
    if request.dry_run {
        return operation::print_dry_run(&what, &started, console).map(|()| Exit::Done);
    }
    for name in request.names.iter().filter(|_| action == Action::Release) {
        console.info(&plain(&format!("node/{name} no longer holds a place in its pool's budget")));
    }
    operation::finish(&started.items, targets.no_wait, session, console).await.map(|()| Exit::Done)
}

impl CutArgs {
    /// Adds the options of the power cut to `request`, and returns its machines.
    fn into_targets(self, request: &mut PowerRequest) -> Targets {
        request.allow_quorum_loss = self.allow_quorum_loss;
        self.targets
    }
}

/// Describes the work, for its confirmation prompt or its dry run.
fn describe(request: &PowerRequest) -> String {
    let names = request.names.join(", ");
    let approval =
        if request.trust_boot_network { ", and approve any machine that claims to be one of them" } else { "" };
    match request.action() {
        Action::Provision => format!("Boot {names} from the network{approval}"),
        Action::Reinstall => {
            format!("Remove {names} from the cluster, destroy the data on their system disks{approval}")
        }
        Action::Fence => format!("Cut the power of {names}, and delete the Pods there"),
        Action::FencePoweredOff => format!("Delete the Pods of {names}"),
        _ => format!("Cut the power of {names}, without a drain"),
    }
}

async fn bound_bmcs(session: &Session, cluster: &str) -> Result<Vec<Bmc>, Failure> {
    let all = session.list(&ListBmcsRequest { cluster: cluster.to_owned(), ..ListBmcsRequest::default() }).await?;
    let none = || Failure::new(Exit::Conflict, "the cluster has no BMC").with_next("muster node bmc import FILE");
    if all.is_empty() { Err(none()) } else { Ok(all) }
}

async fn rows(args: &ProvisionArgs, session: &Session, cluster: &str) -> Result<Vec<String>, Failure> {
    if !args.names.is_empty() {
        return Ok(args.names.clone());
    }
    let mut all = bound_bmcs(session, cluster).await?;
    all.retain(|bmc| args.pool.as_ref().map_or(!bmc.pool.is_empty(), |pool| *pool == bmc.pool));
    if all.is_empty() {
        return Err(Failure::new(Exit::Conflict, "no selected row has a BMC").with_next("muster node power status"));
    }
    Ok(all.into_iter().filter(|bmc| bmc.node.is_empty()).map(|bmc| bmc.name).collect())
}
