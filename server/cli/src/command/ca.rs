//! `muster fleet ca`: shows and rotates the fleet's root and intermediate CAs.

use muster_proto::admin::v1::{CaStatus, FinishCaRotationRequest, GetCaStatusRequest, Grant, RotateCaRequest};

use super::user::grant_table;
use crate::args::CaCommand;
use crate::client::{Session, request_id};
use crate::console::{Console, Document, format_timestamp, plain};
use crate::exit::{Exit, Failure};

pub(crate) async fn run(command: &CaCommand, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    match command {
        CaCommand::Status => {
            let request = GetCaStatusRequest { with_grants: false };
            let now = session.call(async |client| client.fleet().get_ca_status(request).await).await?;
            show(&now, console)?;
        }
        CaCommand::Rotate => {
            let request = RotateCaRequest { request_id: request_id() };
            let now = session.call(async |client| client.fleet().rotate_ca(request.clone()).await).await?;
            show(&now, console)?;
            console.next(
                "update the pin in your boot configuration (muster snippet); have every user run any muster \
                 command, because Muster cannot track their certificates; muster fleet ca status shows which \
                 servers and machines still use the old CA; then: muster fleet ca finish",
            );
        }
        CaCommand::Finish(args) => {
            let request = GetCaStatusRequest { with_grants: true };
            let before = session.call(async |client| client.fleet().get_ca_status(request).await).await?;
            show_grants("New CAs do not end this access, or replace these secrets:", &before.grants, console)?;
            if args.dry_run {
                return finish_dry_run(&before, args.force, console);
            }
            console.confirm(
                "Invalidate all certificates issued by the old CAs? Anyone still using them loses access.",
                args.yes,
            )?;
            let request = FinishCaRotationRequest { request_id: request_id(), force: args.force };
            let now = session.call(async |client| client.fleet().finish_ca_rotation(request.clone()).await).await?;
            show(&now, console)?;
            // Until now, whoever had the old keys could add more.
            let added: Vec<Grant> = now.grants.iter().filter(|it| !before.grants.contains(it)).cloned().collect();
            show_grants("These have changed since the list above:", &added, console)?;
            warn_about_lost_access(&before, console);
            console
                .info("Create a new backup: earlier backups restore the old root CA, which machines no longer trust.");
            console.info("Record the new pin in your backup key file: muster fleet backup key FILE --replace-pin");
            console.next("after a compromise, remove what you do not recognise in the list, and replace each secret");
        }
    }
    Ok(Exit::Done)
}

/// Prints who still uses the old CAs. Fails if the servers would refuse to finish the rotation.
fn finish_dry_run(status: &CaStatus, force: bool, console: &mut Console) -> Result<Exit, Failure> {
    show(status, console)?;
    console.info("Dry run: nothing was changed.");
    if !force && (status.nodes_behind > 0 || !status.servers_behind.is_empty()) {
        let failure = Failure::new(Exit::Conflict, "the servers and machines on the old CA would lose access");
        return Err(failure.with_next("start them, or add --force"));
    }
    Ok(Exit::Done)
}

fn show_grants(heading: &str, grants: &[Grant], console: &mut Console) -> Result<(), Failure> {
    if grants.is_empty() || !console.is_human_readable() {
        return Ok(());
    }
    console.data(heading)?;
    console.table(&grant_table(grants))
}

fn warn_about_lost_access(before: &CaStatus, console: &mut Console) {
    for server in &before.servers_behind {
        console.warn(&format!(
            "warning: server {server} is cut off because it still uses the old CA. Run muster server remove \
             {server}, empty its data directory, and join it again"
        ));
    }
    if before.nodes_behind > 0 {
        let names = plain(&before.node_names.join(", "));
        console.warn(&format!(
            "warning: {} machines are cut off: {names}. Start their agents with the new pin (--ca-hash, or \
             muster.ca= in their boot configuration) and keep their state directories, so that they keep their node \
             identities",
            before.nodes_behind
        ));
    }
}

fn show(now: &CaStatus, console: &mut Console) -> Result<(), Failure> {
    if !console.is_human_readable() {
        return console.document(&Document::new("CaStatus", now));
    }
    let CaStatus { pin, previous_pin, since, servers_behind, nodes_behind, node_names, grants: _ } = now;
    let mut lines = vec![format!("root {}", plain(pin))];
    if !previous_pin.is_empty() {
        lines.push(format!(
            "previous root is still trusted: {}, rotated at {}",
            plain(previous_pin),
            format_timestamp(since.as_ref())
        ));
        let servers: Vec<String> = servers_behind.iter().map(ToString::to_string).collect();
        let servers = if servers.is_empty() { "none".to_owned() } else { servers.join(", ") };
        lines.push(format!("servers still on the old CA: {servers}"));
        let names = if node_names.is_empty() { String::new() } else { format!(" ({})", plain(&node_names.join(", "))) };
        lines.push(format!("machines still on the old CA: {nodes_behind}{names}"));
    }
    console.data(&lines.join("\n"))
}
