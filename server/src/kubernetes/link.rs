//! Manages the lifecycle of the link, the leader's connection to a cluster's API: connect, run the
//! controllers until an error occurs, record the error, back off, and reconnect by any route.

use std::{
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::{StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use kube::Client;
use muster_model::Relabel;
use muster_state::{
    State,
    command::RecordApiAccess,
    record::{Cluster, LinkCondition},
};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::{
    access::{self, Access, Connected, Identity, RENEW_AFTER},
    backoff::Backoff,
    certificates, cluster_info, csr,
    error::LinkError,
    etcd_data::{self, HighestRevision},
    http_calls::{Readiness, readiness},
    nodes::{self, NodeWatch},
    rbac_install,
    route::Destination,
    settings,
    task::Shared,
    token_drift, tokens,
};
use crate::{addons, ca_rotation, context::budgets::RateLimiter, maintenance};

/// The interval between checks that the API server is ready and accepts Muster's credentials.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// The interval between checks that Muster's own RBAC and admission policy in the cluster are
/// unchanged.
const DRIFT_INTERVAL: Duration = Duration::from_secs(45);
/// The minimum duration of an API outage that causes the Nodes to be listed again, because etcd may
/// have been restored in the meantime.
const RELIST_AFTER: Duration = Duration::from_secs(10);
/// The average interval between repairs of Muster's own RBAC, if something keeps changing it.
const REPAIR_INTERVAL: Duration = Duration::from_secs(300);
/// The number of repairs that may follow each other without a delay, because one can overtake a series of deletions.
const REPAIR_BURST: u32 = 3;

/// The state that the leader keeps across reconnects to one cluster's API.
struct Link<'a> {
    shared: &'a Shared,
    nodes: Option<NodeWatch<'a>>,
    /// An unfinished change of a pool's labels or taints, which only some Nodes may have received.
    relabel: Option<Relabel>,
    /// The API server that was last used. It is tried first when reconnecting.
    destination: Option<Destination>,
    disconnected: Instant,
    needs_rights: bool,
    /// The limit on RBAC repairs, each of which issues an administrator's certificate.
    repairs: RateLimiter,
    highest_revision: HighestRevision,
}

/// Keeps the leader connected to one cluster's API until the future is dropped.
pub(super) async fn maintain(shared: &Shared) {
    let disconnected = Instant::now();
    let mut link = Link {
        shared,
        nodes: None,
        relabel: None,
        destination: None,
        disconnected,
        needs_rights: false,
        repairs: RateLimiter::new(REPAIR_BURST, REPAIR_INTERVAL),
        highest_revision: HighestRevision::default(),
    };
    let mut backoff = Backoff::new();
    loop {
        let known = read(shared, access::destinations);
        let Err(error) = Box::pin(link.session()).await;
        if shared.client.lock().take().is_some() {
            link.disconnected = Instant::now();
        }
        match &error {
            LinkError::Renewal => continue,
            LinkError::Undecided(why) => {
                tracing::info!(cluster = %shared.id, err = %why, "the link to a cluster could not commit to the Raft log; retrying")
            }
            _ => {
                link.needs_rights |= error.is_forbidden() && link.repairs.allows(shared.id.as_str(), Instant::now());
                let (condition, message) = error.to_link();
                if record(shared, condition, message.clone()).await {
                    tracing::warn!(cluster = %shared.id, err = %message, "the link to a cluster's API is down: {condition:?}");
                }
            }
        }
        let retry_after = if let LinkError::Down { wait, .. } = error { wait } else { None };
        tokio::select! {
            () = backoff.wait(retry_after) => {}
            // A newly connected agent provides a new route, so retry immediately.
            () = changed(shared, known, access::destinations), if retry_after.is_none() => {}
        }
    }
}

/// Records the status of the connection to the cluster's API, and returns whether it changed. A
/// failure to record is ignored, because the next connection attempt records the status again.
async fn record(shared: &Shared, condition: LinkCondition, message: String) -> bool {
    let command = RecordApiAccess { cluster: shared.id.clone(), condition, message, cluster_info_public: None };
    let is_changed = shared.server.store.read(|state| command.changes_state(state));
    if is_changed && let Err(err) = shared.server.store.propose(command).await {
        tracing::debug!(cluster = %shared.id, err = %err, "failed to record the link condition");
    }
    is_changed
}

fn read<T>(shared: &Shared, value: fn(&State, &Cluster) -> T) -> Option<T> {
    shared.server.store.read(|state| Some(value(state, state.clusters.get(&shared.id)?)))
}

/// Waits until the value that `value` reads from the state and the cluster's record differs from
/// `known`.
async fn changed<T: PartialEq>(shared: &Shared, known: Option<T>, value: fn(&State, &Cluster) -> T) {
    let differs = |state: &State| (state.clusters.get(&shared.id).map(|it| value(state, it)) != known).then_some(());
    if shared.server.store.until_in_cluster(&shared.id, differs).await.is_err() {
        // The server is stopping, which will drop this future.
        std::future::pending::<()>().await;
    }
}

impl Link<'_> {
    async fn session(&mut self) -> Result<Infallible, LinkError> {
        let shared = self.shared;
        let Shared { server, id, .. } = shared;
        let cluster = Box::new(read(shared, |_, cluster| cluster.clone()).ok_or(LinkError::Absent)?);
        let inputs = read(shared, access::inputs);
        let access = Access::new(server, &cluster, Identity::Routine)?;
        let Connected { api, destination, .. } = Box::pin(self.connect(&access, &cluster)).await?;
        let anonymous = Access::new(server, &cluster, Identity::Anonymous)?.client(destination)?.client;
        let client = api.client;
        *shared.client.lock() = Some(client.clone());
        self.nodes.take_if(|_| self.disconnected.elapsed() >= RELIST_AFTER || cluster.link.is_none());
        let has_own_rbac =
            cluster.active_credentials().is_none() && read(shared, super::access::is_simulated) == Some(false);
        let watch = self.nodes.get_or_insert_with(|| NodeWatch::new(following_client(shared), &shared.nodes));
        let approves = cluster.spec.csr_approval().is_handled_by_muster();
        let (nodes_listed, requests_listed) = (CancellationToken::new(), CancellationToken::new());
        let work = async {
            let controllers: Vec<BoxFuture<'_, Result<Infallible, LinkError>>> = vec![
                Box::pin(watch.run(client.clone(), &server.store, id, &nodes_listed)),
                Box::pin(nodes::relabel(client.clone(), &server.store, id, &mut self.relabel)),
                Box::pin(only_if(approves, Box::pin(csr::watch(client.clone(), &server.store, id, &requests_listed)))),
                Box::pin(super::node_deletion::reconcile(&client, &server.store, id)),
                Box::pin(crate::power::kubernetes::reconcile(&client, &server.store, id, &shared.nodes)),
                Box::pin(tokens::reconcile(client.clone(), server, id)),
                Box::pin(certificates::reconcile(client.clone(), server, id)),
                Box::pin(token_drift::reconcile(client.clone(), server, id)),
                Box::pin(addons::kubernetes::reconcile(server, id)),
                Box::pin(addons::kubernetes::monitor(&client, server, id, &shared.nodes)),
                Box::pin(settings::run(&client, server, id)),
                Box::pin(maintenance::kubernetes::reconcile(&client, server, id, &shared.nodes)),
                Box::pin(maintenance::kubernetes::object_gates::reconcile(&client, server, id)),
                Box::pin(maintenance::kubernetes::publish::reconcile(&client, server, id)),
                Box::pin(maintenance::kubernetes::probe::reconcile(&client, server, id)),
                Box::pin(etcd_data::monitor(shared, &access, &client, &mut self.highest_revision)),
                Box::pin(ca_rotation::kubernetes::restart_restored_pods(server, id)),
                Box::pin(heartbeat(shared, &access, &client)),
                Box::pin(only_if(has_own_rbac, Box::pin(watch_rights(&client, &cluster, &self.repairs)))),
                Box::pin(async {
                    nodes_listed.cancelled().await;
                    if approves {
                        requests_listed.cancelled().await;
                    }
                    let route = format!("connected {}", api.route.lock());
                    record(shared, LinkCondition::Connected, route).await;
                    cluster_info::reconcile(&client, &anonymous, server, id).await
                }),
            ];
            // Unlike `try_join!`, this polls only the controller that was woken.
            let mut running = FuturesUnordered::from_iter(controllers);
            running.next().await.unwrap_or(Err(LinkError::Renewal))
        };
        let rights = (rbac_install::has_policies(&cluster), cluster.spec.gated_resources());
        let wanted_rights = |_: &State, it: &Cluster| (rbac_install::has_policies(it), it.spec.gated_resources());
        tokio::select! {
            outcome = work => return outcome,
            () = sleep(RENEW_AFTER) => {}
            () = changed(shared, inputs, access::inputs) => {}
            () = changed(shared, Some(cluster.restored_etcd()), |_, it| it.restored_etcd()) => {}
            () = changed(shared, Some(rights), wanted_rights) => self.needs_rights = true,
        }
        Err(LinkError::Renewal)
    }

    /// Connects to an API server, and installs Muster's RBAC if it may be missing.
    async fn connect(&mut self, access: &Access, cluster: &Cluster) -> Result<Connected, LinkError> {
        let mut destinations = read(self.shared, access::destinations).unwrap_or_default();
        destinations.sort_by_key(|destination| Some(destination) != self.destination.as_ref());
        let connected = access.connect(destinations).await?;
        self.destination = Some(connected.destination.clone());
        if cluster.active_credentials().is_some() {
            rbac_install::install(&connected.api.client, cluster).await?;
        } else if !cluster.rbac_installed || (self.needs_rights && needs_repair(&connected.api.client, cluster).await?)
        {
            rbac_install::install_all(&self.shared.server, cluster, &connected).await?;
            if cluster.rbac_installed {
                // A change of the wanted policies is installed even beyond the limit.
                _ = self.repairs.take(cluster.id.as_str(), Instant::now());
            }
        }
        self.needs_rights = false;
        // An API server without etcd still resumes a watch, which must not count as connected.
        rbac_install::check(&connected.api.client).await?;
        Box::pin(ca_rotation::kubernetes::on_connect(&self.shared.server, cluster))
            .await
            .map_err(LinkError::failing)?;
        Ok(connected)
    }
}

/// Checks whether Muster's RBAC is missing or was changed. A denied request alone does not show that: an API
/// server denies every request until it has loaded its roles.
async fn needs_repair(client: &Client, cluster: &Cluster) -> Result<bool, LinkError> {
    match rbac_install::find_drift(client, cluster).await {
        Err(error) if error.is_forbidden() => Ok(true),
        drift => Ok(drift?.is_some()),
    }
}

/// Creates a client that sends each request over the leader's current connection to the cluster,
/// even after a reconnect.
fn following_client(shared: &Shared) -> Client {
    let current = Arc::clone(&shared.client);
    let service = tower::service_fn(move |request| {
        let client = current.lock().clone();
        async move { Ok::<_, LinkError>(client.ok_or(LinkError::Renewal)?.send(request).await?) }
    });
    Client::new(service, "")
}

async fn only_if(
    wanted: bool,
    work: impl Future<Output = Result<Infallible, LinkError>>,
) -> Result<Infallible, LinkError> {
    if wanted { work.await } else { std::future::pending().await }
}

/// Periodically checks the connected API server. Returns an error, which forces a reconnect, if
/// that server fails, or if it is not ready while another API server is.
async fn heartbeat(shared: &Shared, access: &Access, client: &Client) -> Result<Infallible, LinkError> {
    loop {
        sleep(HEARTBEAT).await;
        if readiness(client).await? != Readiness::Ready {
            let others = read(shared, access::destinations).unwrap_or_default();
            if access.connect(others).await.is_ok_and(|other| other.is_ready) {
                return Err(LinkError::Renewal);
            }
        }
        rbac_install::check(client).await?;
    }
}

/// Polls Muster's RBAC objects and admission policy in the cluster. If one is missing or modified,
/// returns an error so that the caller reconnects and repairs it.
async fn watch_rights(client: &Client, cluster: &Cluster, repairs: &RateLimiter) -> Result<Infallible, LinkError> {
    sleep(HEARTBEAT).await;
    loop {
        if repairs.allows(cluster.id.as_str(), Instant::now())
            && let Some(object) = rbac_install::find_drift(client, cluster).await?
        {
            return Err(LinkError::down(LinkCondition::Forbidden, format!("{object} is missing or was changed")));
        }
        sleep(DRIFT_INTERVAL).await;
    }
}
