//! `muster server`: manages the fleet's Muster servers.

pub(crate) mod args;
pub(crate) mod output;

use muster_proto::admin::v1::{
    ApproveServerRequest, CreateServerTokenRequest, FinishServerUpgradeRequest, ListServersRequest,
    RemoveServerRequest, Server, ServerList, ServerRequest, TakeRaftSnapshotRequest, TransferLeaderRequest,
    server::State as ServerState,
};
use muster_secrets::pki::certificates_to_pem;
use muster_trust::Pin;
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use serde::Serialize;

use crate::backup::args::OpenBackupArgs;
use crate::backup::{self, OpenedBackup};
use crate::client::{Session, request_id};
use crate::common_args::{Format, GetArgs};
use crate::console::{Console, Document, optional, plain};
use crate::enrolment::{EnrolmentEndpoint, print_token, reject_name_format};
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use crate::fingerprint::{Applicant, confirm_fingerprint};
use crate::muster_token::MusterToken;
use crate::server::args::{
    ApproveServerArgs, CreateServerTokenArgs, FinishServerUpgradeArgs, InitServerArgs, RemoveServerArgs, ServerArgs,
    ServerCommand, ServerTokenCommand, TransferLeaderArgs,
};
use crate::server::output::server_name;
use crate::server::output::voters::Voters;
use crate::show::{self, listing};

/// The hint shown when removing a server fails because the fleet has no quorum.
const NO_QUORUM_HINT: &str = "muster status; if quorum is permanently lost, this command cannot remove servers: stop a surviving voter and \
     run on its host: muster fleet storage force-new-cluster";

pub(super) async fn run(command: ServerCommand, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    match command {
        // These commands act on the local host and are handled by the runners from `main`.
        ServerCommand::Init(_) | ServerCommand::Join(_) | ServerCommand::Run(_) => {
            return Err(Failure::new(Exit::Failed, "internal error: this is not a client command"));
        }
        ServerCommand::Token(ServerTokenCommand::Create(args)) => create_token(&args, session, console).await?,
        ServerCommand::Approve(args) => approve(&args, session, console).await?,
        ServerCommand::Promote(args) => promote(&args, session, console).await?,
        ServerCommand::Remove(args) => {
            let removed = remove(&args, session, console).await;
            removed.map_err(|failure| match failure.exit {
                Exit::Unreachable => failure.with_next(NO_QUORUM_HINT),
                _ => failure,
            })?;
        }
        ServerCommand::Ca => ca(session, console).await?,
        ServerCommand::TransferLeader(args) => transfer_leader(&args, session, console).await?,
        ServerCommand::FinishUpgrade(args) => finish_server_upgrade(&args, session, console).await?,
        ServerCommand::Snapshot => snapshot(session, console).await?,
    }
    Ok(Exit::Done)
}

pub(super) async fn list(args: &GetArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let request = ListServersRequest { server: 0, stale: args.stale, removed: args.all };
    let listed = session.call(async |client| client.servers().list_servers(request).await).await;
    let listed = listed.map_err(|failure| match failure.exit {
        Exit::Unreachable if !args.stale => {
            failure.with_next("to read one server's local state: muster get servers --stale")
        }
        _ => failure,
    })?;
    let stale = listed.stale.then(|| {
        format!(
            "stale: local state of server {} at index {}, not confirmed by a quorum",
            listed.answered_by, listed.applied_index
        )
    });
    let warning = Voters::from_servers(&listed.items).warning();
    let messages = if console.format == Format::Table { messages(&listed.items) } else { Vec::new() };
    match console.format {
        // Print the whole response, which includes the responding server and whether a quorum
        // confirmed it.
        Format::Json | Format::Yaml => console.document(&Document::new("ServerList", &listed))?,
        Format::Name | Format::Table | Format::Wide => listing::show(&listed.items, false, console)?,
    }
    let upgrade = (!listed.upgrade.is_empty()).then(|| plain(&listed.upgrade));
    messages.iter().chain(&warning).chain(&upgrade).for_each(|message| console.info(message));
    stale.iter().for_each(|message| console.info(message));
    Ok(())
}

/// Returns each server's status message. Servers pending approval are skipped, because the output
/// already suggests a command for them.
fn messages(servers: &[Server]) -> Vec<String> {
    let with_message =
        servers.iter().filter(|server| !server.message.is_empty() && server.state() != ServerState::Pending);
    with_message.map(|server| format!("server {}: {}", server.id, plain(&server.message))).collect()
}

async fn promote(args: &ServerArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let request = ServerRequest { request_id: request_id(), server: args.id };
    let after = session.call(async |client| client.servers().promote_server(request.clone()).await).await?;
    changed(&after, "is being promoted to voter", console)?;
    let request = ListServersRequest { server: 0, stale: false, removed: false };
    // The promotion is already recorded, so a failure to list the servers is ignored.
    let listed = session.call(async |client| client.servers().list_servers(request).await).await;
    let warning = listed.ok().and_then(|listed| Voters::after_promotion(&listed.items, args.id).warning());
    warning.iter().for_each(|message| console.info(message));
    console.next("muster get servers shows when it becomes a voter");
    Ok(())
}

/// Creates a single-use token with which a new Muster server can join. The token is generated
/// locally, and only the hash of its public key is sent to the servers.
async fn create_token(args: &CreateServerTokenArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    reject_name_format(console)?;
    let to = args.to.as_deref().map(crate::new_file::SecretFile::prepare).transpose()?;
    // Fetch the endpoint first, so that no unusable token is created.
    let endpoint = EnrolmentEndpoint::fetch_from_server(session).await?;
    let token = MusterToken::generate()?;
    let request = CreateServerTokenRequest {
        request_id: request_id(),
        id: token.id().to_owned(),
        key_sha256: token.key_sha256().to_vec(),
        ttl_seconds: args.ttl.as_secs(),
    };
    let stored = session.call(async |client| client.tokens().create_server_token(request.clone()).await).await?;
    print_token("ServerToken", &token, &endpoint.server_join_command(&token), &stored, to, console)?;
    console.next(
        "run the command on the new server's host (it works once); then, here: muster get servers. With the \
         package, first run `muster server init --no-start` there, and use muster-on-disk instead of muster",
    );
    Ok(())
}

/// Approves a pending server. The user identifies it by its key fingerprint, because its other
/// details are self-reported.
async fn approve(args: &ApproveServerArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let server = session.server_by_id(args.id).await?;
    let mut fields = show::Fields::default();
    fields
        .add("Server", server.id.to_string())
        .add("Key fingerprint", server.key_fingerprint.clone())
        .add("Address", server.address.clone())
        .add("Requested from", server.requested_from.clone())
        .add("Version", server.version.clone());
    let refuse = format!("muster server remove {}", server.id);
    let applicant = Applicant { kind: "server", fingerprint: &server.key_fingerprint, fields, refuse };
    confirm_fingerprint(&applicant, args.fingerprint.as_deref(), args.yes, console)?;
    let request = ApproveServerRequest {
        request_id: request_id(),
        server: server.id,
        key_fingerprint: server.key_fingerprint.clone(),
    };
    let after = session.call(async |client| client.servers().approve_server(request.clone()).await).await?;
    if args.voter {
        let request = ServerRequest { request_id: request_id(), server: server.id };
        let after = session.call(async |client| client.servers().promote_server(request.clone()).await).await?;
        changed(&after, "approved as a voter", console)?;
        console.next("complete `muster server join` on its host and start it; then: muster wait fleet --for voters=N");
        return Ok(());
    }
    changed(&after, "approved", console)?;
    console.next(&format!(
        "muster server run on its machine (if its `muster server join` was interrupted, run that again first); then, to \
         make it a voter: muster server promote {}",
        server.id
    ));
    Ok(())
}

async fn remove(args: &RemoveServerArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let found = optional(session.server_by_id(args.id).await, args.ignore_not_found, console)?;
    let Some(server) = found.filter(|it| !args.ignore_not_found || it.state() != ServerState::Removed) else {
        return Ok(());
    };
    let what = plain(&format!("Remove server {} ({}, {})", server.id, server.state().as_str_name(), server.address));
    console.confirm(&format!("{what} permanently? Its id is never reused."), args.yes || args.dry_run)?;
    let request = RemoveServerRequest {
        request_id: request_id(),
        server: args.id,
        reason: args.reason.clone().unwrap_or_default(),
        force: args.force,
        dry_run: args.dry_run,
    };
    let after = session.call(async |client| client.servers().remove_server(request.clone()).await).await?;
    if args.dry_run {
        return console.print_dry_run("Server", &after, &output::server_name(&after), &what);
    }
    changed(&after, "removed", console)?;
    if server.role == "voter" {
        console.info(&format!(
            "Its host's user was revoked, unless it is the last administrator. To list what that user created: \
             muster user revoke server-{}",
            server.id
        ));
        console.info(
            "It held the CA keys of the fleet and of all clusters. If they may be compromised: muster fleet ca \
             rotate; muster cluster credentials for imported clusters; and for each cluster: muster cluster \
             rotate-ca NAME --compromised",
        );
    }
    console.next("muster get servers shows when it has left; wipe its data directory before its machine joins again");
    Ok(())
}

#[derive(Serialize)]
struct RootCertificate {
    pin: String,
    pem: String,
}

/// Prints the fleet's root CA certificate. The PEM is parsed and re-encoded, so that any other text
/// in the server's response is not printed.
async fn ca(session: &Session, console: &mut Console) -> Result<(), Failure> {
    let status = session.status().await?;
    let root = CertificateDer::from_pem_slice(status.root_certificate.as_bytes()).map_err(|_| {
        Failure::new(Exit::Failed, "the server returned no root certificate; is it older than this client?")
    })?;
    let pin = session.pin_or(&status.root_pin);
    if pin != status.root_pin || Pin::of_certificate(&root).is_ok_and(|shown| shown.to_string() != pin) {
        return Err(Failure::new(
            Exit::Failed,
            format!("the server's root CA does not match this context's pin {pin}"),
        ));
    }
    let shown = RootCertificate { pin, pem: certificates_to_pem(&[root]) };
    console.print_result("RootCertificate", &shown, &shown.pem, &shown.pem)
}

/// Transfers Raft leadership to another voter. The request names the current leader, so that a
/// retry after a lost response does not cause a second transfer.
async fn transfer_leader(args: &TransferLeaderArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let status = session.status().await?;
    let request =
        TransferLeaderRequest { request_id: request_id(), server: args.id.unwrap_or_default(), from: status.leader_id };
    let response = session.call(async |client| client.servers().transfer_leader(request.clone()).await).await?;
    let name = format!("server/{}", response.leader_id);
    console.print_result(
        "Leader",
        &response,
        &name,
        &format!("{name} is the leader in term {}", response.raft_term),
    )?;
    console.next("muster get servers");
    Ok(())
}

async fn finish_server_upgrade(
    args: &FinishServerUpgradeArgs,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let before = session.status().await?;
    if before.upgrade.is_empty() {
        let message = format!("no upgrade to finish: the fleet's state has version {}", before.state_version);
        let list = ServerList { state_version: before.state_version, ..ServerList::default() };
        return console.print_result("ServerList", &list, &list.state_version.to_string(), &message);
    }
    console.confirm("Finish the upgrade? Servers cannot be downgraded afterwards.", args.yes)?;
    let request = FinishServerUpgradeRequest { request_id: request_id() };
    let after = session.call(async |client| client.servers().finish_server_upgrade(request.clone()).await).await?;
    let message = match after.state_version {
        same if same == before.state_version => {
            format!("no upgrade to finish: the fleet's state has version {same} already")
        }
        new => format!("the fleet's state has version {new} now"),
    };
    console.print_result("ServerList", &after, &after.state_version.to_string(), &message)
}

async fn snapshot(session: &Session, console: &mut Console) -> Result<(), Failure> {
    let request = TakeRaftSnapshotRequest { request_id: request_id() };
    let response = session.call(async |client| client.servers().take_raft_snapshot(request.clone()).await).await?;
    let name = format!("server/{}", response.server_id);
    let message = format!("{name} has a Raft snapshot up to index {}", response.snapshot_index);
    console.print_result("Snapshot", &response, &name, &message)?;
    console.next("muster status");
    Ok(())
}

/// Prints the outcome of an action on a server.
fn changed(server: &Server, outcome: &str, console: &mut Console) -> Result<(), Failure> {
    let name = server_name(server);
    console.print_result("Server", server, &name, &format!("{name} {outcome}"))
}

/// Returns the backup that `muster server init` restores, if any.
pub(crate) fn backup_for_init(
    args: &InitServerArgs,
    environment: &Environment,
    console: &mut Console,
) -> Result<Option<OpenedBackup>, Failure> {
    match &args.restore {
        Some(source) => backup::for_restore(source, &args.open, environment, console).map(Some),
        None if args.open == OpenBackupArgs::default() => Ok(None),
        // Ignoring them would create a new fleet in place of the one to restore.
        None => Err(Failure::new(Exit::Usage, "the options for a backup need --restore SOURCE")),
    }
}
