//! Checks the data directory of a host that is joining as a server. The directory may be empty,
//! contain an earlier join request, or contain a server's data. If the host was started as a server
//! before joining, it has created a fleet of its own; the error then explains how to discard that
//! fleet.

use std::{fs, path::Path};

use anyhow::Context as _;
use muster_cli::exit::{Exit, Failure};
use muster_consensus::{OpenError, Options, StoppedServer};
use muster_state::State;
use muster_storage::directory::DataDirectory;
use muster_trust::Pin;
use rustls_pki_types::CertificateDer;

use crate::{
    clock::date,
    config::Config,
    identity::{
        Identity, Membership,
        marker::{self, Marker},
    },
};

/// ID of a fleet's first server.
const FOUNDER: u64 = 1;

/// Returns whether `muster server run` would start here as an existing server of any fleet.
///
/// # Errors
/// Fails if the identity file cannot be read.
pub(super) fn has_server(config: &Config) -> anyhow::Result<bool> {
    let data_dir = &config.server.data_dir;
    let Some(identity) = Identity::read(data_dir)? else { return Ok(false) };
    let marker = Marker::read(&marker::path(config));
    // If the marker names this server, it has served before, so a missing log means lost data.
    let joined = |membership| !marker.is_some_and(|marker| marker.names(membership));
    Ok(DataDirectory::was_used(data_dir) || identity.membership().is_some_and(joined))
}

/// Checks that the data directory can hold a new server or resume an earlier join request. If
/// `give_up` is true (`--discard-fleet`), deletes an unused fleet that this machine created.
///
/// # Errors
/// Returns a [`Failure`] that names the conflict and how to resolve it.
pub(super) async fn prepare_data_dir(config: &Config, joins: Pin, give_up: bool) -> anyhow::Result<()> {
    let data_dir = &config.server.data_dir;
    let identity = Identity::read(data_dir)?;
    if DataDirectory::was_used(data_dir) {
        let Some(identity) = identity else {
            let why = format!("{} contains a Raft log but no server identity", data_dir.display());
            return Err(Failure::new(Exit::Conflict, why).with_next(delete_hint(data_dir)).into());
        };
        return handle_existing_server(config, &identity, joins, give_up).await;
    }
    let Some(membership) = identity.as_ref().and_then(Identity::membership) else { return Ok(()) };
    let marker = Marker::read(&marker::path(config));
    if marker.is_some_and(|marker| marker.names(membership)) {
        // The Raft log is gone, and the identity is useless without it.
        return clear(data_dir);
    }
    let why = format!("{} already belongs to server {}", data_dir.display(), membership.server);
    Err(Failure::new(Exit::Conflict, why).with_next(config.start_command()).into())
}

/// Handles `muster server join` on a machine that is already a server. Normally fails with advice.
/// If `give_up` (`--discard-fleet`) is true and the machine's old fleet is unused, deletes that
/// fleet instead.
async fn handle_existing_server(config: &Config, identity: &Identity, joins: Pin, give_up: bool) -> anyhow::Result<()> {
    let (data_dir, membership) = (&config.server.data_dir, identity.membership());
    let id = membership.map_or(FOUNDER, |membership| membership.server);
    if membership.is_some_and(|membership| matches_pin(membership, joins)) {
        let why = format!("this machine is already server {id} of that fleet");
        let next = format!(
            "{}; if server {id} was removed, or the fleet has since been restored from a backup: {}",
            config.start_command(),
            delete_hint(data_dir)
        );
        return Err(Failure::new(Exit::Conflict, why).with_next(next).into());
    }
    let found = LogSummary::read(config, id).await?;
    if give_up && found.is_unused() {
        eprintln!("Deleted the old fleet: {}.", found.describe());
        return clear(data_dir);
    }
    let why = format!("this machine already belongs to another fleet: {}", found.describe());
    let next = if found.is_unused() {
        "run this again with --discard-fleet, which deletes that fleet".to_owned()
    } else {
        format!("if that fleet is no longer needed: {}", delete_hint(data_dir))
    };
    Err(Failure::new(Exit::Conflict, why).with_next(next).into())
}

fn matches_pin(membership: &Membership, pin: Pin) -> bool {
    Pin::of_certificate(&CertificateDer::from(membership.root.0.as_slice())).ok() == Some(pin)
}

fn delete_hint(data_dir: &Path) -> String {
    format!("rm -r {}/*, and run this again", data_dir.display())
}

/// Summary of the state in a stopped server's Raft log.
struct LogSummary {
    id: u64,
    created: String,
    clusters: usize,
    machines: usize,
    other_servers: usize,
}

impl LogSummary {
    async fn read(config: &Config, id: u64) -> anyhow::Result<Self> {
        let options = Options::new(&config.server.data_dir, id);
        let log = match StoppedServer::<State>::open(options).await {
            Ok(log) => log,
            Err(OpenError::Storage(locked @ muster_storage::Error::Locked { .. })) => {
                let why = format!("a server is running on this machine: {locked}");
                let next = "stop it (systemctl disable --now muster), and run this again";
                return Err(Failure::new(Exit::Conflict, why).with_next(next).into());
            }
            Err(error) => {
                return Err(error)
                    .context("failed to read the Raft log of the server that previously ran on this machine");
            }
        };
        let found = log.read(|state| Self::from_state(state, id));
        log.close().await;
        Ok(found)
    }

    fn from_state(state: &State, id: u64) -> Self {
        Self {
            id,
            created: state.fleet.as_ref().map(|fleet| date(fleet.created_ms)).unwrap_or_default(),
            clusters: state.clusters.len(),
            machines: state.nodes.len(),
            other_servers: state.servers.keys().filter(|other| **other != id).count(),
        }
    }

    /// Returns whether this server created the fleet and the fleet has no clusters, machines or
    /// other servers.
    fn is_unused(&self) -> bool {
        self.id == FOUNDER && (self.clusters, self.machines, self.other_servers) == (0, 0, 0)
    }

    fn describe(&self) -> String {
        let Self { id, created, clusters, machines, other_servers } = self;
        let what = match (*id, *other_servers) {
            (FOUNDER, 0) => format!("created by this machine at {created}"),
            (id, others) => format!("this is server {id}, with {others} other servers"),
        };
        format!("{what} (clusters: {clusters}, machines: {machines})")
    }
}

/// Empties the data directory. The join marker file, which is stored next to the seal key, is kept
/// so that `muster server run` does not create a new fleet on this host.
fn clear(data_dir: &Path) -> anyhow::Result<()> {
    let _owned = DataDirectory::open(data_dir)?;
    let context = || format!("failed to empty {}", data_dir.display());
    for entry in fs::read_dir(data_dir).with_context(context)? {
        let path = entry.with_context(context)?.path();
        // Exists if the directory is the root of its own file system.
        if path.ends_with("lost+found") {
            continue;
        }
        muster_common::files::remove_all(&path).with_context(context)?;
    }
    Ok(())
}
