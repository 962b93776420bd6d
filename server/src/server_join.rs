//! Implements `muster server join`: this host requests to become a server of a fleet and waits for
//! approval. Keys and results are written to disk before they are reported, so rerunning an
//! interrupted command resumes with the same keys.
//!
//! Reading order: this file (the joining host's side), `room` (checks the existing data directory),
//! [`protocol`] (the protocol, which members also use to renew their certificates).

mod data_dir_check;
pub mod protocol;

use std::{
    fs::File,
    io::{Read as _, Write as _, stdin},
    path::Path,
    time::Duration,
};

use anyhow::{Context as _, bail};
use muster_cli::{
    args::JoinServerArgs,
    client::address,
    exit::{Exit, Failure},
};
use muster_storage::directory::DataDirectory;
use muster_trust::Pin;
use tonic::transport::Uri;
use zeroize::Zeroizing;

use crate::{
    config::Config,
    identity::{
        Identity, MembershipStatus, ServerPrivateKeys,
        marker::{self, Marker},
        seal_key,
    },
};
use protocol::{Applicant, JoinError, Pending};

/// Default port of the enrolment listener, used when a URL has no port.
const ENROLMENT_PORT: u16 = 9443;
/// Maximum number of bytes read from a token file.
const TOKEN_FILE_MAX: u64 = 4096;
/// Initial retry backoff; doubles after each failed attempt.
const INITIAL_BACKOFF: Duration = Duration::from_millis(500);
/// Maximum retry backoff. Kept short so that an approval is noticed soon after the fleet is
/// reachable again.
const MAX_BACKOFF: Duration = Duration::from_secs(10);

/// Requests to join a fleet, waits for approval, and prepares the data directory so that `muster
/// server run` starts as a member.
///
/// # Errors
/// Returns a [`Failure`] if the fleet rejects the request permanently, or if the arguments,
/// configuration or data directory are unusable.
pub async fn run(args: JoinServerArgs) -> anyhow::Result<()> {
    let JoinServerArgs { urls, ca, token_file, token, config, discard_fleet, if_new, no_wait, json } = args;
    let report = |state, server, key| print_outcome(json, state, server, key);
    if token.is_some() {
        let why =
            "a token passed as an argument is visible to all users of this machine and is saved in the shell history";
        let next = "pass it with --token-file FILE, or --token-file - for standard input";
        return Err(Failure::new(Exit::Usage, why).with_next(next).into());
    }
    let urls = urls.iter().map(|url| parse_url(url)).collect::<Result<Vec<_>, _>>()?;
    let pin: Pin = ca.parse().map_err(|err| Failure::new(Exit::Invalid, format!("--ca: {err}")))?;
    let config = Config::load(config.as_deref()).map_err(Failure::invalid)?;
    if if_new && data_dir_check::has_server(&config)? {
        eprintln!("This machine is already a server.");
        return report("Unchanged", None, None);
    }
    seal_key::require_credential(&config)?;
    check_ports(&config)?;
    crate::logging::start(&config.log, None)?;
    let token = token_file.as_deref().map(read_token).transpose()?;
    data_dir_check::prepare_data_dir(&config, pin, discard_fleet).await?;
    // Hold the lock until the end, so that no server can start in this directory during the join.
    let _owned = DataDirectory::open(&config.server.data_dir)?;
    let (mut identity, private) = load_or_create_identity(&config)?;
    eprintln!("This server's key: {}", identity.fingerprint());
    let applicant = Applicant {
        pin,
        key: &private.identity,
        sealing: private.own.sealing.public(),
        token,
        address: config.server.peer_address(),
        urls: config.server.urls(),
    };
    let key = Some(identity.fingerprint().to_string());
    let (registered, mut pending) = tokio::sync::mpsc::unbounded_channel();
    let membership = tokio::select! {
        membership = Box::pin(until_admitted(&applicant, &urls, no_wait.then_some(&registered))) => membership?,
        server = pending.recv() => return report("Pending", server, key),
    };
    let (marker, before) = (Marker::of(&membership), Marker::read(&marker::path(&config)));
    identity.store_membership_status(MembershipStatus::Member(membership))?;
    // The marker is replaced only at the first start, once there is a log whose loss it can detect.
    eprintln!("This machine is now {marker}; its certificate is in {}.", config.server.data_dir.display());
    if let Some(before) = before.filter(|before| before.fleet == marker.fleet) {
        eprintln!(
            "It was previously server {0}. If that server is still listed, run: muster server remove {0}",
            before.server
        );
    }
    eprintln!("Next: {}", config.start_command());
    report("Joined", Some(marker.server), key)
}

/// Prints the result of the command to standard output if `json` is set.
fn print_outcome(json: bool, state: &str, server: Option<u64>, key_fingerprint: Option<String>) -> anyhow::Result<()> {
    let document = serde_json::json!({
        "apiVersion": "muster/v1",
        "kind": "ServerJoin",
        "state": state,
        "server": server.map(|id| id.to_string()),
        "keyFingerprint": key_fingerprint,
    });
    if json {
        writeln!(std::io::stdout(), "{document:#}")?;
    }
    Ok(())
}

/// Loads the server identity and private keys that an earlier `muster server join` saved, or
/// creates new ones.
fn load_or_create_identity(config: &Config) -> anyhow::Result<(Identity, ServerPrivateKeys)> {
    let data_dir = &config.server.data_dir;
    let found = Identity::read(data_dir)?;
    let on_key_created = |path: &Path| {
        eprintln!("Created a new seal key in {}. Back it up: the data can't be decrypted without it.", path.display());
    };
    let seal_key = seal_key::find(config, found.is_none(), on_key_created)?;
    match found {
        Some(identity) => {
            let private = identity.open(seal_key)?;
            Ok((identity, private))
        }
        None => Ok(Identity::create(data_dir, seal_key, MembershipStatus::Applicant)?),
    }
}

/// Sends the join request to each server in turn until it is approved or permanently rejected.
/// `registered` receives the server's ID when the request waits for approval.
async fn until_admitted(
    applicant: &Applicant<'_>,
    urls: &[Uri],
    registered: Option<&tokio::sync::mpsc::UnboundedSender<u64>>,
) -> anyhow::Result<crate::identity::Membership> {
    let (mut last_printed, mut pause) = (String::new(), INITIAL_BACKOFF);
    let own = applicant.key.fingerprint().to_string();
    for url in urls.iter().cycle() {
        let mut was_pending = false;
        let mut pending = |seen: Pending| {
            was_pending = true;
            print_if_changed(&mut last_printed, pending_message(&seen, &own));
            if let Some(registered) = registered.filter(|_| seen.fingerprint == own) {
                let _ = registered.send(seen.server);
            }
        };
        match applicant.request_join(url, &mut pending).await {
            Ok(membership) => return Ok(membership),
            Err(err) if err.is_retryable() => print_if_changed(&mut last_printed, format!("{err}; retrying")),
            Err(err) => return Err(failure(err).into()),
        }
        // The server accepted the request, so reset the back-off.
        pause = if was_pending { INITIAL_BACKOFF } else { (pause * 2).min(MAX_BACKOFF) };
        tokio::time::sleep(pause).await;
    }
    bail!("no server URL was specified")
}

fn pending_message(seen: &Pending, own: &str) -> String {
    let Pending { server, fingerprint } = seen;
    if fingerprint != own {
        return format!("the fleet received a key ({fingerprint}) that is not this server's; do not approve it");
    }
    format!(
        "Registered as server {server}. Verify the key fingerprint, then approve it from an administrator's \
         machine:\n  muster server approve {server} --fingerprint {own}\nWaiting for approval. If interrupted, \
         rerun this command to resume; --token-file is no longer needed."
    )
}

/// Prints a message unless it equals the previous one.
fn print_if_changed(last_printed: &mut String, message: String) {
    if *last_printed != message {
        eprintln!("{message}");
        *last_printed = message;
    }
}

fn failure(error: JoinError) -> Failure {
    let exit = match &error {
        JoinError::Refused { .. } => Exit::NotAllowed,
        JoinError::Untrusted { .. } | JoinError::Protocol(_) => Exit::Invalid,
        JoinError::Unreachable { .. } => Exit::Unreachable,
        JoinError::Own(_) => Exit::Failed,
    };
    let failure = Failure::new(exit, error.to_string());
    match exit {
        Exit::Invalid => failure.with_next("compare --ca with the pin that `muster status` shows"),
        _ => failure,
    }
}

/// Checks that all listener ports are fixed (not 0), because other servers store them.
fn check_ports(config: &Config) -> anyhow::Result<()> {
    let ports = config.server.ports;
    if [ports.enrolment, ports.nodes, ports.users, ports.peers].contains(&0) {
        bail!("a joining server needs fixed (non-zero) ports in [server.ports]");
    }
    Ok(())
}

/// Parses a URL or `host[:port]` into `https://host:port`.
fn parse_url(text: &str) -> Result<Uri, Failure> {
    address::parse_with_default_port(text, ENROLMENT_PORT).map_err(|_| {
        let why = format!("invalid server address {text:?}; expected a URL such as https://192.0.2.1:{ENROLMENT_PORT}");
        Failure::new(Exit::Usage, why)
    })
}

fn read_token(path: &Path) -> anyhow::Result<Zeroizing<String>> {
    let mut text = Zeroizing::new(String::new());
    let read = if path == Path::new("-") {
        stdin().take(TOKEN_FILE_MAX).read_to_string(&mut text)
    } else {
        File::open(path).and_then(|file| file.take(TOKEN_FILE_MAX).read_to_string(&mut text))
    };
    read.with_context(|| format!("cannot read --token-file {}", path.display()))?;
    Ok(Zeroizing::new(muster_trust::find_token(&text).to_owned()))
}

#[cfg(test)]
mod tests;
