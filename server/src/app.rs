//! Server startup and shutdown. This module constructs the server's components and connects them.

mod background;
mod certificate;
mod group;
mod health_loop;
mod host_credentials;
pub mod listeners;
mod register;
mod sockets;
mod start_mode;
mod state_watcher;
mod threads;
mod unlock;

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
    api,
    boot::BootPages,
    clock::now_ms,
    config::{Config, Https},
    consistency_check,
    context::{
        Server,
        keyring::Keyring,
        urls::{BootLocation, DiscoveryLocation, UrlSettings, Urls},
    },
    controller,
    etcd_backup::Store,
    history::{self, History},
    kubernetes, membership,
    releases::Releases,
    sessions::Sessions,
    sign_in::SignIn,
    web::{self, Health, certificate::WebCertificate},
};
use crate::{audit::log, etcd_backup, fleet::create, telemetry::metrics};
use certificate::LocalIdentity;
use group::Group;
use health_loop::Stage;
use threads::StopReason;
use threads::WorkThreads;
use unlock::Unlocked;

pub use host_credentials::FirstContext;
pub use sockets::Sockets;

/// How long startup waits for a Raft leader and for the log to be replayed. In a fleet with several
/// servers, startup logs a warning after this time and keeps waiting.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// The interval between checks that the CLI credentials on this server's host are still valid. Each
/// check reads a few small files.
const HOST_CREDENTIALS_INTERVAL: Duration = Duration::from_secs(10);
/// The grace period for streams to end at shutdown.
const GRACE: Duration = Duration::from_secs(5);

/// The prefix of the systemd status message of a sealed server, meaning one that cannot decrypt its
/// keys.
pub const SEALED_STATUS: &str = "Sealed: ";

/// Callbacks for the stages of server startup.
pub trait Progress: Send + Sync {
    /// Called after the server's first start has created the seal key file, which is needed to
    /// decrypt the server's keys.
    fn key_created(&self, path: &std::path::Path);
    /// Called with the reason when the server cannot decrypt its keys (it is sealed).
    fn sealed(&self, why: &str);
    /// Called when the server starts serving.
    fn serving(&self, server: &Server);
    /// Called to write or renew the root user's CLI credentials on this host. A Raft voter calls it
    /// at startup and then periodically.
    fn user(&self, context: &FirstContext<'_>);
}

/// Runs a server until shutdown. Startup proceeds in stages: identity, Raft log, fleet, peers,
/// listeners and background tasks.
///
/// # Errors
/// Fails if the data directory is unusable, a port is in use, the log is corrupt, or the fleet
/// rejects or has removed this server.
pub async fn serve(
    config: Config,
    sockets: Sockets,
    progress: &dyn Progress,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let config = sockets.with_bound_ports(config)?;
    let (discovery_certificate, sign_in) = (web_certificate("discovery", &config.discovery)?, sign_in(&config)?);
    let start = start_mode::detect(&config)?;
    let metrics = metrics::recorder()?;
    let (reporter, health) = Health::starting();
    let Sockets { enrolment, nodes, users, peers, http, discovery, dashboard } = sockets;
    let (stage, sessions, tasks) = (Stage::starting(), Sessions::default(), TaskTracker::new());
    let (boot, work) = (BootPages::default(), WorkThreads::start().context("starting threads")?);
    // Serve HTTP on the work threads, because 1,000 machines may download the agent at once.
    let entered = work.enter();
    tasks.spawn(web::serve(http, health.clone(), metrics, boot.clone().router(), shutdown.clone()));
    tasks.spawn(shutdown.clone().run_until_cancelled_owned(health_loop::sample_fleet(stage.clone(), sessions.clone())));
    drop(entered);
    let observing = health_loop::run(stage.clone(), reporter);
    tasks.spawn(shutdown.clone().run_until_cancelled_owned(observing));
    let id = start.server();
    let unlocked = tokio::select! {
        // Poll this first, so that the placeholder listener never answers if the seal key is
        // available.
        biased;
        unlocked = unlock::wait(&config, start, progress, &stage) => unlocked?,
        () = shutdown.cancelled() => return Ok(()),
        never = web::serve_readiness_only(&users, &health) => match never {},
    };
    stage.unsealed();
    let _ = sd_notify::notify(&[sd_notify::NotifyState::Status("")]);
    let group = group::open(&config, id).await?;
    stage.opened(&group.store);
    let (own, mut server) = load_identity(&config, &group, id, unlocked, sessions, &shutdown).await?;
    server.sign_in = sign_in;
    stage.set_identity(own.cell());
    boot.open(&server, &config.boot);
    let running =
        Running { config, id, group, server, own, stage, stop_reason: StopReason::default(), tasks, work, shutdown };
    let machines = listeners::Machines { enrolment, nodes };
    let discovery = discovery.map(|socket| listeners::Web { socket, certificate: discovery_certificate });
    let sockets = listeners::Sockets { machines, users, discovery, dashboard };
    let outcome = tokio::select! {
        () = running.shutdown.cancelled() => Ok(()),
        outcome = running.run(peers, sockets, progress) => outcome,
        why = running.stop_reason.reason() => Err(why),
    };
    running.stop().await;
    outcome
}

/// Loads and verifies the network boot files. Startup waits for this, because clients would report files
/// that are still loading as missing. After an I/O error, the server runs without them.
async fn load_releases(config: &Config) -> anyhow::Result<Releases> {
    let (package_dir, store_dir) = (config.boot.files.clone(), config.server.data_dir.join("boot"));
    let loaded = tokio::task::spawn_blocking(move || Releases::open(&package_dir, &store_dir)).await?;
    Ok(loaded.unwrap_or_else(|error| {
        tracing::error!("failed to load this server's network boot files: {error:#}");
        Releases::default()
    }))
}

/// Loads this server's identity and fleet membership from disk, without contacting other servers.
/// If the server is not yet a member of a fleet, creates a new fleet.
async fn load_identity(
    config: &Config,
    group: &Group,
    id: u64,
    unlocked: Unlocked,
    sessions: Sessions,
    shutdown: &CancellationToken,
) -> anyhow::Result<(LocalIdentity, Server)> {
    let Unlocked { identity, private } = unlocked;
    let keyring = Keyring::new(id, Arc::new(private.own));
    let own = match identity.membership() {
        Some(_) => LocalIdentity::for_member(config, identity, private.identity)?,
        None => {
            let fleet = create_fleet(group, config, &keyring, id).await?;
            keyring.refresh(&fleet, group.store.clock_ms())?;
            let keys = keyring.keys().context("failed to decrypt the fleet's first data key")?;
            LocalIdentity::for_founder(config, identity, private.identity, &fleet, &keys.pki, id)?
        }
    };
    let membership = own.membership()?;
    let server = Server {
        spiffe: SpiffeId::new(&membership.fleet, Role::Server, &id.to_string())?.to_string(),
        identity: own.cell(),
        anchors: CurrentAnchors::new(membership.anchors()?),
        history: History::open(&history::directory(&config.server.data_dir, &membership.fleet)),
        budgets: Default::default(),
        fleet: FleetId(membership.fleet),
        id,
        start: group.consensus.generation(),
        store: group.store.clone(),
        keyring,
        sessions,
        peers: group.client.clone(),
        url_settings: Arc::new(url_settings(config)),
        releases: load_releases(config).await?,
        simulator: &crate::simulator::Clusters,
        snapshots: Store::new(&config.server.data_dir, config.snapshots.max_size_mib, config.snapshots.min_free_mib),
        artifacts: crate::artifacts::Store::new(&config.server.data_dir, config.snapshots.min_free_mib),
        bandwidth: crate::context::files::Bandwidth::new(config.server.transfer_mib_per_second),
        providers: crate::oidc::provider::Providers::default(),
        bmc_networks: config.bmc.networks().unwrap_or_default().into(),
        sign_in: None,
        stopping: shutdown.clone(),
    };
    Ok((own, server))
}

async fn create_fleet(group: &Group, config: &Config, keyring: &Keyring, id: u64) -> anyhow::Result<Fleet> {
    group.found(config).await?;
    group.consensus.wait_ready(READY_TIMEOUT).await.context("the Raft log did not become ready")?;
    let store = &group.store;
    if store.read(|state| state.fleet.is_none()) {
        store.propose(create::build(&keyring.own().seal, id, now_ms())?).await?;
        tracing::warn!(
            "this machine has created a new fleet. To join an existing fleet instead, stop muster and run muster \
             server join … --discard-fleet"
        );
    }
    store.read(|state| state.fleet.clone()).context("the replicated state is still empty after the server has started")
}

fn url_settings(config: &Config) -> UrlSettings {
    let configured =
        |authorities: &[String]| authorities.iter().map(|authority| format!("https://{authority}")).collect();
    let server = &config.server;
    UrlSettings {
        own: server.urls(),
        configured: Urls {
            enrolment: configured(&server.enrolment_urls),
            nodes: configured(&server.node_urls),
            users: configured(&server.user_urls),
        },
        discovery: config.discovery.authority(server).map(|authority| DiscoveryLocation {
            url: format!("https://{authority}"),
            uses_fleet_ca: config.discovery.files().is_none(),
        }),
        boot: BootLocation {
            configured: config.boot.urls.iter().map(|authority| format!("http://{authority}")).collect(),
            port: server.ports.http,
        },
    }
}

/// Loads the user-supplied HTTPS certificate configured in `section`. An unusable certificate fails
/// startup, so that the problem is noticed early.
fn web_certificate(section: &'static str, https: &Https) -> anyhow::Result<Option<Arc<WebCertificate>>> {
    Ok(https.files().map(|files| WebCertificate::read(section, files)).transpose()?.map(Arc::new))
}

/// Creates the dashboard's sign-in state, or returns `None` if the dashboard is disabled.
fn sign_in(config: &Config) -> anyhow::Result<Option<Arc<SignIn>>> {
    let certificate = web_certificate("dashboard", &config.dashboard)?;
    let endpoint = config.dashboard.authority(&config.server).zip(certificate);
    Ok(endpoint.map(|(authority, certificate)| Arc::new(SignIn::new(&authority, certificate))))
}

/// A server that has loaded its identity and knows which fleet it belongs to.
struct Running {
    config: Config,
    id: u64,
    group: Group,
    server: Server,
    own: LocalIdentity,
    stage: Stage,
    stop_reason: StopReason,
    tasks: TaskTracker,
    work: WorkThreads,
    shutdown: CancellationToken,
}

impl Running {
    /// Connects to the peers, waits until the state has caught up, and serves until the future is
    /// dropped.
    async fn run(
        &self,
        peers: TcpListener,
        sockets: listeners::Sockets,
        progress: &dyn Progress,
    ) -> anyhow::Result<()> {
        // Load the keys from the local state first, so that a voter whose certificate expired while
        // it was down can renew it locally.
        state_watcher::load_keys(&self.server, &self.own);
        let listeners::Sockets { machines, users, discovery, dashboard } = sockets;
        let limiter = crate::api::limiter::Limiter::new(self.server.store.clone());
        let listen =
            listeners::Listen { server: &self.server, identity: self.own.cell(), limiter, shutdown: &self.shutdown };
        self.spawn(self.own.clone().renew(self.server.clone()));
        // Start this listener first, so that users can see which servers this one is waiting for.
        // Their other calls block until it is serving.
        let serves = CancellationToken::new();
        self.listen(|| listen.to_users(users, &serves))?;
        let ready = async {
            self.group.join_peers(self, peers).await?;
            self.until_ready().await
        };
        tokio::select! {
            ready = ready => ready?,
            () = state_watcher::keep_certificate(&self.server, &self.own) => {}
        }
        state_watcher::load_keys(&self.server, &self.own);
        self.listen(|| listen.to_machines(machines))?;
        if let Some(web) = discovery {
            self.listen(|| listen.to_kubeadm(web))?;
        }
        if let Some((socket, sign_in)) = dashboard.zip(self.server.sign_in.clone()) {
            self.listen(|| listen.to_browsers(socket, sign_in, &serves))?;
        }
        self.refresh_host_credentials(progress).await;
        serves.cancel();
        self.spawn_background_tasks();
        progress.serving(&self.server);
        self.stage.serves();
        let _ = sd_notify::notify(&[sd_notify::NotifyState::Ready]);
        loop {
            tokio::time::sleep(HOST_CREDENTIALS_INTERVAL).await;
            self.refresh_host_credentials(progress).await;
        }
    }

    /// Ensures that the root user on this host has working CLI credentials. Does nothing unless
    /// this server is a voter.
    async fn refresh_host_credentials(&self, progress: &dyn Progress) {
        if let Some(context) = FirstContext::of(&self.server) {
            progress.user(&context);
            context.add_user().await;
        }
    }

    /// Spawns a task on the secondary (non-Raft) Tokio runtime, and cancels the task at shutdown.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let _entered = self.work.enter();
        self.tasks.spawn(self.shutdown.clone().run_until_cancelled_owned(task.boxed()));
    }

    /// Calls `start` to create a client listener, and runs the listener on the secondary (non-Raft)
    /// Tokio runtime.
    fn listen<F: Future<Output = ()> + Send + 'static>(
        &self,
        start: impl FnOnce() -> anyhow::Result<F>,
    ) -> anyhow::Result<()> {
        let _entered = self.work.enter();
        self.tasks.spawn(start()?.boxed());
        Ok(())
    }

    /// Waits until there is a Raft leader and the local state has caught up with it. Waits
    /// indefinitely if there is no quorum.
    async fn until_ready(&self) -> anyhow::Result<()> {
        loop {
            match self.group.consensus.wait_ready(READY_TIMEOUT).await {
                Ok(()) => break,
                Err(muster_consensus::ReadError::TimedOut | muster_consensus::ReadError::NotLeader { .. }) => {
                    tracing::warn!("no leader yet; waiting for a quorum")
                }
                Err(err) => return Err(err.into()),
            }
        }
        Ok(self.group.store.until(|change| *change == Change::Fleet, |state| state.fleet.as_ref().map(drop)).await?)
    }

    /// Spawns the background tasks that run while the server is serving.
    fn spawn_background_tasks(&self) {
        let Self { config, id, group, server, own, stop_reason, .. } = self;
        let sealing_key = Bytes(server.keyring.own().sealing.public().as_bytes().to_vec());
        let start = register::start(config, own, *id, sealing_key, group.consensus.generation());
        self.spawn(register::run(group.store.clone(), start, stop_reason.clone()));
        self.spawn(state_watcher::run(server.clone(), own.clone(), *id, group.reverify.clone(), stop_reason.clone()));
        self.spawn(background::monitor_quorum(server.clone()));
        self.spawn(background::renew_unused_cluster_cas(server.clone()));
        self.spawn(background::reseal(server.clone()));
        self.spawn(background::snapshot_on_version_change(server.clone()));
        self.spawn(log::run_writer(server.clone()));
        self.spawn(etcd_backup::hourly(server.clone()));
        self.spawn(etcd_backup::drill::weekly(server.clone()));
        self.spawn(etcd_backup::keep(server.clone()));
        self.spawn(crate::artifacts::reconcile(server.clone()));
        self.spawn(background::take_backups(server.clone(), config.backups.clone()));
        self.spawn(controller::run(server.clone()));
        self.spawn(kubernetes::run(server.clone()));
        self.spawn(crate::power::run(server.clone(), |server, id| {
            Box::pin(crate::kubernetes::etcd::refresh(server, id))
        }));
        self.spawn(membership::run(server.clone(), config.server.promote_after.duration()));
        self.spawn(consistency_check::run(group.store.clone(), *id));
        // This task is not cancelled at shutdown, so that it can flush the remaining history.
        self.tasks.spawn(history::run(group.store.clone(), server.history.clone(), self.shutdown.clone()));
    }

    /// Stops all tasks, with a grace period, and then shuts down the Raft log.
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

/// Checks whether the data directory would prevent startup, and returns the error if so. Has no
/// side effects.
pub fn data_dir_error(config: &Config) -> Option<anyhow::Error> {
    start_mode::detect(config).err()
}

/// Checks whether a configured HTTPS certificate would prevent startup, and returns the error if
/// so.
pub fn web_certificate_error(config: &Config) -> Option<anyhow::Error> {
    let sections = [("discovery", &config.discovery), ("dashboard", &config.dashboard)];
    sections.into_iter().find_map(|(section, https)| web_certificate(section, https).err())
}

/// Installs the process-wide default TLS crypto provider. Call it once at startup.
pub fn install_crypto_provider() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
}

/// The connection limits of a listener.
pub use api::listener::Limits;
