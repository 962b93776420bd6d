//! The composition root: the only module that sees all others.

mod certificate;
mod first_context;
mod follow;
mod group;
mod listeners;
mod observe;
mod register;
mod sockets;
mod start_mode;
mod threads;
mod unlock;
mod upkeep;

pub use listeners::memory;

use std::{sync::Arc, time::Duration};

use anyhow::Context as _;
use futures_util::FutureExt as _;
use muster_secrets::pki::CurrentAnchors;
use muster_state::{Bytes, Change, FleetId, record::Fleet};
use muster_trust::{Role, SpiffeId};
use tokio::net::TcpListener;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    agreement, api,
    boot::BootPages,
    clock::now_ms,
    conductor,
    config::{Config, Https},
    history::{self, History},
    kubernetes, membership,
    operations::{
        Server, audit_log, found_fleet,
        keyring::Keyring,
        snapshots::{self, Store},
        urls::{BootPlace, DiscoveryPlace, UrlSettings, Urls},
    },
    releases::Releases,
    sessions::Sessions,
    sign_in::SignIn,
    web::{self, Health, certificate::WebCertificate},
};
use certificate::Own;
use group::Group;
use observe::Stage;
use threads::StopReason;
use threads::WorkThreads;
use unlock::Unlocked;

pub use first_context::FirstContext;
pub use sockets::Sockets;

/// How long to wait for the log to become ready. A sole voter is elected within a second, but
/// replaying a long log takes longer. With several servers, this is the interval of the warning
/// that no leader exists yet.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// How often this host's operator credentials are checked. It reads a few small files.
const OPERATOR_EVERY: Duration = Duration::from_secs(10);
/// How long streams may take to end before the process does.
const GRACE: Duration = Duration::from_secs(5);

/// The start of the status that a sealed server reports to systemd; the reason follows.
pub const SEALED_STATUS: &str = "Sealed: ";

/// Callbacks for the stages of a server's start.
pub trait Progress: Send + Sync {
    /// A key file was made by a first start.
    fn key_made(&self, path: &std::path::Path);
    /// The server is sealed, and why.
    fn sealed(&self, why: &str);
    /// The server serves.
    fn serving(&self, server: &Server);
    /// Lets a voter keep this host's operator credentials valid. Called when the server begins to
    /// serve, and periodically after that.
    fn operator(&self, context: &FirstContext<'_>);
}

/// Runs a server until shutdown, stage by stage: own identity, log, fleet, peers, listeners, and
/// what only runs while it serves.
///
/// # Errors
/// A data directory that can't be used, a port that is taken, a log that can't be trusted, a fleet
/// that does not take this server (any more).
pub async fn serve(
    config: Config,
    sockets: Sockets,
    progress: &dyn Progress,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let config = sockets.settle(config)?;
    let (discovery_certificate, sign_in) = (web_certificate("discovery", &config.discovery)?, sign_in(&config)?);
    let start = start_mode::look(&config)?;
    let metrics = web::metrics::recorder()?;
    let (reporter, health) = Health::starting();
    let Sockets { enrolment, nodes, operators, peers, http, discovery, dashboard } = sockets;
    let (stage, sessions, tasks) = (Stage::starting(), Sessions::default(), TaskTracker::new());
    let (boot, work) = (BootPages::default(), WorkThreads::start(sessions.clone()).context("starting threads")?);
    // A thousand machines may fetch their agent here at once.
    let entered = work.enter();
    tasks.spawn(web::serve(http, health.clone(), metrics, boot.clone().router(), shutdown.clone()));
    drop(entered);
    let observing = observe::run(stage.clone(), sessions.clone(), reporter);
    tasks.spawn(shutdown.clone().run_until_cancelled_owned(observing));
    let id = start.server();
    let unlocked = tokio::select! {
        // Polled first, so that the stand-in never answers if the key is available.
        biased;
        unlocked = unlock::wait(&config, start, progress, &stage) => unlocked?,
        () = shutdown.cancelled() => return Ok(()),
        never = web::stand_in(&operators, &health) => match never {},
    };
    stage.unsealed();
    let _ = sd_notify::notify(&[sd_notify::NotifyState::Status("")]);
    let group = group::open(&config, id).await?;
    stage.opened(&group.ledger);
    let (own, mut server) = own_place(&config, &group, id, unlocked, sessions, &shutdown).await?;
    server.sign_in = sign_in;
    server.snapshots.disk().clean();
    stage.shows(own.cell());
    boot.open(&server, &config.boot, &config.server.data_dir.join("boot"));
    let running =
        Running { config, id, group, server, own, stage, stop_reason: StopReason::new(), tasks, work, shutdown };
    let machines = listeners::Machines { enrolment, nodes };
    let discovery = discovery.map(|socket| listeners::Web { socket, certificate: discovery_certificate });
    let sockets = listeners::Sockets { machines, operators, discovery, dashboard };
    let outcome = tokio::select! {
        () = running.shutdown.cancelled() => Ok(()),
        outcome = running.run(peers, sockets, progress) => outcome,
        why = running.stop_reason.reason() => Err(why),
    };
    running.stop().await;
    outcome
}

/// Determines this server's fleet and identity. The very first start founds the fleet. A member
/// reads them from its disk, without needing other servers.
async fn own_place(
    config: &Config,
    group: &Group,
    id: u64,
    unlocked: Unlocked,
    sessions: Sessions,
    shutdown: &CancellationToken,
) -> anyhow::Result<(Own, Server)> {
    let Unlocked { identity, private } = unlocked;
    let keyring = Keyring::new(id, Arc::new(private.own));
    let own = match identity.membership() {
        Some(_) => Own::of_member(config, identity, private.identity)?,
        None => {
            let fleet = found(group, config, &keyring, id).await?;
            keyring.refresh(&fleet, group.ledger.clock_ms())?;
            let keys = keyring.keys().context("the fleet's first data key can't be opened")?;
            Own::of_founder(config, identity, private.identity, &fleet, &keys.pki, id)?
        }
    };
    let membership = own.membership()?;
    let server = Server {
        spiffe: SpiffeId::new(&membership.fleet, Role::Server, &id.to_string())?.to_string(),
        identity: own.cell(),
        anchors: CurrentAnchors::new(membership.anchors()?),
        history: History::open(&history::directory(&config.server.data_dir, &membership.fleet)),
        audit_rate: Default::default(),
        fleet: FleetId(membership.fleet),
        id,
        start: group.consensus.generation(),
        ledger: group.ledger.clone(),
        keyring,
        sessions,
        peers: group.client.clone(),
        places: Arc::new(places(config)),
        releases: Releases::default(),
        snapshots: Store::new(&config.server.data_dir, config.snapshots.ceiling_mib, config.snapshots.keep_free_mib),
        sign_in: None,
        stopping: shutdown.clone(),
    };
    Ok((own, server))
}

async fn found(group: &Group, config: &Config, keyring: &Keyring, id: u64) -> anyhow::Result<Fleet> {
    group.found(config).await?;
    group.consensus.wait_ready(READY_WITHIN).await.context("the log did not become ready")?;
    let ledger = &group.ledger;
    if ledger.read(|state| state.fleet.is_none()) {
        ledger.propose(found_fleet::make(&keyring.own().seal, id, now_ms())?).await?;
        tracing::warn!(
            "this machine has founded a new fleet. If it was to be one more server of another one: stop muster, then muster server join \
             … --give-up-fleet"
        );
    }
    ledger.read(|state| state.fleet.clone()).context("the fleet was not founded")
}

fn places(config: &Config) -> UrlSettings {
    let written = |authorities: &[String]| authorities.iter().map(|authority| format!("https://{authority}")).collect();
    let server = &config.server;
    UrlSettings {
        own: server.urls(),
        written: Urls {
            enrolment: written(&server.enrolment_urls),
            nodes: written(&server.node_urls),
            operators: written(&server.operator_urls),
        },
        discovery: config.discovery.authority(server).map(|authority| DiscoveryPlace {
            url: format!("https://{authority}"),
            of_fleet: config.discovery.files().is_none(),
        }),
        boot: BootPlace {
            written: config.boot.urls.iter().map(|authority| format!("http://{authority}")).collect(),
            port: server.ports.http,
        },
    }
}

/// Loads the operator's own certificate for that config section. An unusable one stops the start,
/// because it would otherwise be noticed too late.
fn web_certificate(section: &'static str, https: &Https) -> anyhow::Result<Option<Arc<WebCertificate>>> {
    Ok(https.files().map(|files| WebCertificate::read(section, files)).transpose()?.map(Arc::new))
}

/// How operators sign in to this server's pages, if it serves them.
fn sign_in(config: &Config) -> anyhow::Result<Option<Arc<SignIn>>> {
    let certificate = web_certificate("dashboard", &config.dashboard)?;
    let place = config.dashboard.authority(&config.server).zip(certificate);
    Ok(place.map(|(authority, certificate)| Arc::new(SignIn::new(&authority, certificate))))
}

/// A server whose fleet and identity are known.
struct Running {
    config: Config,
    id: u64,
    group: Group,
    server: Server,
    own: Own,
    stage: Stage,
    stop_reason: StopReason,
    tasks: TaskTracker,
    work: WorkThreads,
    shutdown: CancellationToken,
}

impl Running {
    /// Meets the other servers, waits until the state is up to date, and serves until it is
    /// dropped.
    async fn run(
        &self,
        peers: TcpListener,
        sockets: listeners::Sockets,
        progress: &dyn Progress,
    ) -> anyhow::Result<()> {
        // Load the keys from the local state first: a voter whose certificate expired while it was
        // down can renew it by itself.
        follow::take_keys(&self.server, &self.own);
        let listeners::Sockets { machines, operators, discovery, dashboard } = sockets;
        let listen = listeners::Listen { server: &self.server, identity: self.own.cell(), shutdown: &self.shutdown };
        self.spawn(self.own.clone().renew(self.server.clone()));
        // Started first, so that operators can ask which servers this one waits for. Their other
        // calls wait until it serves.
        let serves = CancellationToken::new();
        self.listen(|| listen.to_operators(operators, &serves))?;
        let ready = async {
            self.group.join_peers(self, peers).await?;
            self.until_ready().await
        };
        tokio::select! {
            ready = ready => ready?,
            () = follow::keep_certificate(&self.server, &self.own) => {}
        }
        follow::take_keys(&self.server, &self.own);
        let listen = listeners::Listen { server: &self.server, identity: self.own.cell(), shutdown: &self.shutdown };
        self.listen(|| listen.to_machines(machines))?;
        if let Some(web) = discovery {
            self.listen(|| listen.to_kubeadm(web))?;
        }
        if let Some((socket, sign_in)) = dashboard.zip(self.server.sign_in.clone()) {
            self.listen(|| listen.to_browsers(socket, sign_in, &serves))?;
        }
        self.keep_operator(progress).await;
        serves.cancel();
        self.begin_work();
        progress.serving(&self.server);
        self.stage.serves();
        let _ = sd_notify::notify(&[sd_notify::NotifyState::Ready]);
        loop {
            tokio::time::sleep(OPERATOR_EVERY).await;
            self.keep_operator(progress).await;
        }
    }

    /// Makes sure that root on a voter's host has working operator credentials.
    async fn keep_operator(&self, progress: &dyn Progress) {
        if let Some(context) = FirstContext::of(&self.server) {
            progress.operator(&context);
            context.add_operator().await;
        }
    }

    /// Runs a task until shutdown, on the threads for work.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let _entered = self.work.enter();
        self.tasks.spawn(self.shutdown.clone().run_until_cancelled_owned(task.boxed()));
    }

    /// Starts a listener for clients on the threads for work.
    fn listen<F: Future<Output = ()> + Send + 'static>(
        &self,
        start: impl FnOnce() -> anyhow::Result<F>,
    ) -> anyhow::Result<()> {
        let _entered = self.work.enter();
        self.tasks.spawn(start()?.boxed());
        Ok(())
    }

    /// Waits until there is a leader and the local state has caught up. Without a majority this
    /// waits indefinitely; the health checks report that.
    async fn until_ready(&self) -> anyhow::Result<()> {
        loop {
            match self.group.consensus.wait_ready(READY_WITHIN).await {
                Ok(()) => break,
                Err(muster_consensus::ReadError::TimedOut | muster_consensus::ReadError::NotLeader { .. }) => {
                    tracing::warn!("no leader yet; waiting for a majority of the servers")
                }
                Err(err) => return Err(err.into()),
            }
        }
        Ok(self.group.ledger.until(|change| *change == Change::Fleet, |state| state.fleet.as_ref().map(drop)).await?)
    }

    /// What runs while the server serves.
    fn begin_work(&self) {
        let Self { config, id, group, server, own, stop_reason, .. } = self;
        let sealing_key = Bytes(server.keyring.own().sealing.public().as_bytes().to_vec());
        let start = register::start(config, own, *id, sealing_key, group.consensus.generation());
        self.spawn(register::run(group.ledger.clone(), start, stop_reason.clone()));
        self.spawn(follow::run(server.clone(), own.clone(), *id, group.reverify.clone(), stop_reason.clone()));
        self.spawn(upkeep::majority(server.clone()));
        self.spawn(upkeep::authorities(server.clone()));
        self.spawn(upkeep::reseal(server.clone()));
        self.spawn(upkeep::version(server.clone()));
        self.spawn(audit_log::keep(server.clone()));
        self.spawn(snapshots::hourly(server.clone()));
        self.spawn(snapshots::keep(server.clone()));
        self.spawn(conductor::run(server.clone()));
        self.spawn(kubernetes::run(server.clone()));
        self.spawn(membership::run(server.clone(), config.server.promote_after.duration()));
        self.spawn(agreement::run(group.ledger.clone(), *id));
        // Not cancelled at shutdown: it first writes the remaining history.
        self.tasks.spawn(history::run(group.ledger.clone(), server.history.clone(), self.shutdown.clone()));
    }

    /// Stops all tasks, with a grace period, and then the log.
    async fn stop(self) {
        let _ = sd_notify::notify(&[sd_notify::NotifyState::Stopping]);
        self.shutdown.cancel();
        self.tasks.close();
        if tokio::time::timeout(GRACE, self.tasks.wait()).await.is_err() {
            tracing::warn!("streams did not end in time; stopping anyway");
        }
        self.group.shutdown().await;
    }
}

/// Returns why the data directory would prevent a start, if it would. Changes nothing.
pub fn refusal(config: &Config) -> Option<anyhow::Error> {
    start_mode::look(config).err()
}

/// Returns why a web certificate named in the settings would prevent a start, if it would.
pub fn refused_certificate(config: &Config) -> Option<anyhow::Error> {
    let sections = [("discovery", &config.discovery), ("dashboard", &config.dashboard)];
    sections.into_iter().find_map(|(section, https)| web_certificate(section, https).err())
}

/// Installs the default TLS crypto provider for the whole process. Call it once, at the very start.
pub fn install_crypto_provider() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
}

/// Limits of the listeners, named with their reasons where they are used.
pub use api::listener::Limits;
