//! `muster token`: manages enrolment tokens. Tokens are generated locally, and the servers receive
//! only the hash of the public key.

pub(crate) mod args;
pub mod output;

use muster_model::{Admission, names::check_subdomain};
use muster_proto::admin::v1::{Cluster, CreateTokenRequest, RenewTokenRequest, RevokeTokenRequest, Token};

use crate::client::{Session, request_id};
use crate::console::{Console, format_timestamp, optional, plain};
use crate::enrolment::{EnrolmentEndpoint, print_token, reject_name_format};
use crate::exit::{Exit, Failure};
use crate::muster_token::MusterToken;
use crate::show::{self, listing};
use crate::token::args::{CreateTokenArgs, RenewTokenArgs, RevokeTokenArgs, TokenCommand};

pub(super) fn validate_args(command: &TokenCommand) -> Result<(), Failure> {
    let TokenCommand::Create(args) = command else { return Ok(()) };
    if args.print_join_command {
        return Err(Failure::new(Exit::Usage, "kubeadm cannot use the enrolment tokens of `muster token create`")
            .with_next("muster node join-command, which prints a ready-to-use kubeadm join command"));
    }
    match &args.node {
        Some(name) => check_subdomain(name).map_err(|message| Failure::new(Exit::Invalid, message)),
        None => Ok(()),
    }
}

pub(super) async fn run(
    command: TokenCommand,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    match command {
        TokenCommand::Create(args) => create(&args, session, cluster, console).await?,
        TokenCommand::Revoke(args) => revoke(&args, session, console).await?,
        TokenCommand::Renew(args) => renew(&args, session, console).await?,
    }
    Ok(Exit::Done)
}

async fn create(
    args: &CreateTokenArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<(), Failure> {
    reject_name_format(console)?;
    let to = args.to.as_deref().map(crate::new_file::SecretFile::prepare).transpose()?;
    // Fetch the endpoint first, so that no unusable token is created.
    let endpoint = EnrolmentEndpoint::fetch_from_server(session).await?;
    let cluster = session.chosen_cluster(cluster).await?;
    let request = CreateTokenRequest {
        cluster: show::cluster_name(&cluster),
        pool: args.pool.clone().unwrap_or_default(),
        node_name: args.node.clone().unwrap_or_default(),
        ttl_seconds: args.ttl.as_secs(),
        uses: args.uses.unwrap_or(1),
        selector: args.selector.clone(),
        ..CreateTokenRequest::default()
    };
    let (token, stored) = create_token(session, request).await?;
    print_token("EnrolmentToken", &token, &endpoint.line(&token), &stored, to, console)?;
    if let Some(note) = approval_note(&cluster, &stored) {
        console.info(&note);
        console.next(
            "run the command as root on the machine, then: muster get nodes, which shows the command to approve it",
        );
    } else {
        console.next("run the command as root on the machine, then: muster get nodes -w");
    }
    Ok(())
}

/// Generates an enrolment token and registers it with the Muster servers, without sending its
/// secret. This function fills in the IDs and key hash of `request`.
///
/// # Errors
/// Fails if the server rejects the request or no server is reachable.
pub async fn create_token(session: &Session, request: CreateTokenRequest) -> Result<(MusterToken, Token), Failure> {
    let token = MusterToken::generate()?;
    let (id, key_sha256) = (token.id().to_owned(), token.key_sha256().to_vec());
    let request = CreateTokenRequest { request_id: request_id(), id, key_sha256, ..request };
    let stored = session.call(async |client| client.tokens().create_token(request.clone()).await).await?;
    Ok((token, stored))
}

/// Returns a note if machines that use this token will still need approval.
pub fn approval_note(cluster: &Cluster, token: &Token) -> Option<String> {
    // Depending on the pool's admission mode, a token may only queue its machine for approval. A
    // node-bound token admits a worker wherever an unbound token would.
    let spec = show::spec(cluster);
    let pool = spec.pool(&token.pool)?;
    let admission = match spec.admission(pool) {
        Admission::Bound if token.node_name.is_empty() => {
            "A node-bound token skips approval: `muster token create --node NAME`."
        }
        Admission::Token | Admission::Bound => return None,
        Admission::Approve => "With `admission: token` or `bound` in the cluster file, a token skips approval.",
    };
    let pool = plain(&token.pool);
    Some(format!(
        "Machines that use this token still need your approval, because of the admission mode of pool {pool}. {admission}"
    ))
}

async fn revoke(args: &RevokeTokenArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let mut ids = std::collections::BTreeSet::new();
    for id in &args.ids {
        ids.extend(optional(session.token(id).await, args.ignore_not_found, console)?.map(|token| token.id));
    }
    if ids.is_empty() {
        return Ok(());
    }
    let all: Vec<String> = ids.iter().map(|id| plain(id)).collect();
    console.confirm(&format!("Revoke token {}?", all.join(", ")), args.yes)?;
    for id in ids {
        let request = RevokeTokenRequest { request_id: request_id(), id };
        let revoked = session.call(async |client| client.tokens().revoke_token(request.clone()).await).await?;
        changed(revoked, "revoked", console)?;
    }
    console.next("muster get tokens");
    Ok(())
}

async fn renew(args: &RenewTokenArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let token = session.token(&args.id).await?;
    let request = RenewTokenRequest { request_id: request_id(), id: token.id, ttl_seconds: args.ttl.as_secs() };
    let renewed = session.call(async |client| client.tokens().renew_token(request.clone()).await).await?;
    let until = format_timestamp(renewed.expires.as_ref());
    changed(renewed, "renewed", console)?;
    console.next(&format!("it expires at {until}; muster get tokens"));
    Ok(())
}

fn changed(token: Token, outcome: &str, console: &mut Console) -> Result<(), Failure> {
    if console.is_human_readable() {
        return console.data(&format!("token/{} {outcome}", plain(&token.id)));
    }
    listing::show(&[token], true, console)
}
