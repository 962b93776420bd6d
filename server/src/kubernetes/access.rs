//! Lists the API servers of a cluster, and connects to one of them as a least-privilege user, as an
//! administrator or anonymously.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use http_body_util::BodyExt as _;
use muster_kubeadm::config::api_port;
use muster_proto::join::v1::TunnelTarget;
use muster_state::{
    State,
    record::{Cluster, LinkCondition, Node},
};

use super::{
    error::LinkError,
    http_calls::{Readiness, readiness},
    route::{Destination, Target},
    transport::{ApiClient, Transport},
};
use crate::clusters::client_identity;
use crate::context::{Server, SimulatedApi};

/// The age at which credentials are renewed: two thirds of their 1-hour lifetime.
pub(super) const RENEW_AFTER: Duration = Duration::from_millis(muster_secrets::pki::LINK_LIFETIME_MS / 3 * 2);
/// The delay between starting connection attempts to different API servers.
const STAGGER: Duration = Duration::from_millis(150);
/// The maximum number of control-plane nodes to try when connecting to a cluster's API.
const CONTROL_PLANES_MAX: usize = 9;
/// A SAN that every API server certificate contains (kubeadm `pkiutil.GetAPIServerAltNames`).
const API_SERVER_NAME: &str = "kubernetes.default.svc";

/// The identity with which Muster authenticates to an API server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Identity {
    /// The least-privilege identity used for routine work.
    Routine,
    /// A cluster administrator identity that is valid for 5 minutes. The string is the purpose,
    /// which is logged.
    Administrator(&'static str),
    /// No credentials.
    Anonymous,
}

/// A factory for API clients of one cluster with one identity.
#[derive(Clone)]
pub(crate) enum Access {
    Real(Box<Transport>),
    Simulated(SimulatedApi),
}

/// A client for an API server that has responded to `/readyz`.
pub(crate) struct Connected {
    pub(crate) api: ApiClient,
    pub(crate) destination: Destination,
    /// Whether the `/readyz` check passed.
    pub(crate) is_ready: bool,
}

impl Access {
    /// Issues credentials for `identity`. For a simulated cluster, creates a new simulator instead.
    ///
    /// # Errors
    /// Returns an error if Muster has neither the cluster's CA key nor a kubeconfig, or if they are
    /// invalid.
    pub(crate) fn new(server: &Server, cluster: &Cluster, identity: Identity) -> Result<Self, LinkError> {
        if server.store.read(|state| is_simulated(state, cluster)) {
            return Ok(Self::Simulated(server.simulator.api(server, &cluster.id, identity == Identity::Anonymous)));
        }
        let credential = match identity {
            Identity::Anonymous => Ok(None),
            Identity::Routine => client_identity::issue(server, cluster),
            Identity::Administrator(purpose) => client_identity::issue_for_administrator(server, cluster, purpose),
        };
        let credential = credential.map_err(|err| LinkError::failing(format!("{err:#}")))?;
        if credential.is_none() && identity != Identity::Anonymous {
            let fix = format!("`muster cluster credentials {} --kubeconfig FILE`", cluster.spec.name);
            let message = format!("Muster does not hold the CA key, so it needs a kubeconfig: {fix}");
            return Err(LinkError::down(LinkCondition::NoKey, message));
        }
        let ca = client_identity::ca(cluster).unwrap_or_default();
        Ok(Self::Real(Box::new(Transport::new(Some(server.clone()), ca, credential)?)))
    }

    /// Creates a client for one destination.
    pub(crate) fn client(&self, destination: Destination) -> Result<ApiClient, LinkError> {
        match self {
            Self::Real(transport) => transport.client(destination),
            Self::Simulated(api) => Ok(simulated_client(Arc::clone(api), destination.node_name)),
        }
    }

    /// Connects to the first of `destinations` that is ready, falling back to any that responds.
    ///
    /// # Errors
    /// Returns the most specific error if no destination responds.
    pub(crate) async fn connect(&self, destinations: Vec<Destination>) -> Result<Connected, LinkError> {
        let attempts = (0..).zip(destinations).map(|(position, destination)| async move {
            tokio::time::sleep(STAGGER * position).await;
            let api = self.client(destination.clone())?;
            let is_ready = readiness(&api.client).await? == Readiness::Ready;
            Ok::<_, LinkError>(Connected { api, destination, is_ready })
        });
        let mut attempts: FuturesUnordered<_> = attempts.collect();
        let (mut fallback, mut errors) = (None, Vec::new());
        while let Some(attempt) = attempts.next().await {
            match attempt {
                Ok(connected) if connected.is_ready => return Ok(connected),
                Ok(connected) => fallback = fallback.or(Some(connected)),
                Err(error) => errors.push(error),
            }
        }
        fallback.ok_or_else(|| LinkError::combine(errors))
    }
}

/// Checks whether a cluster is simulated. That is the case if all its joined control-plane nodes
/// are simulated and Muster has no kubeconfig for it.
pub(crate) fn is_simulated(state: &State, cluster: &Cluster) -> bool {
    let mut planes = state.control_planes(&cluster.id).filter(|node| node.has_joined()).peekable();
    cluster.credentials.is_none() && planes.peek().is_some() && planes.all(|node| node.simulated)
}

fn simulated_client(api: SimulatedApi, node_name: String) -> ApiClient {
    let service = tower::service_fn(move |request: http::Request<kube::client::Body>| {
        let (api, node_name) = (Arc::clone(&api), node_name.clone());
        async move {
            let (head, body) = request.into_parts();
            let body = serde_json::from_slice(&body.collect().await?.to_bytes()).unwrap_or_default();
            api(&node_name, &http::Request::from_parts(head, body))
        }
    });
    let route = Arc::new(parking_lot::Mutex::new("to a simulated API server".to_owned()));
    ApiClient { client: kube::Client::new(service, ""), route }
}

/// Connects to a cluster's API for a short-lived operation.
pub(crate) async fn connect(server: &Server, cluster: &Cluster, identity: Identity) -> Result<kube::Client, LinkError> {
    let access = Access::new(server, cluster, identity)?;
    let destinations = server.store.read(|state| destinations(state, cluster));
    Ok(access.connect(destinations).await?.api.client)
}

/// Lists the API servers to try, in order of preference: the control plane endpoint, the server in
/// the cluster's kubeconfig, then each joined control-plane node. Nodes under maintenance come
/// last.
pub(crate) fn destinations(state: &State, cluster: &Cluster) -> Vec<Destination> {
    let mut named = vec![cluster.endpoint()];
    named.extend(cluster.credentials.as_ref().map(|credentials| credentials.server.as_str()));
    named.dedup();
    named.retain(|_| !is_simulated(state, cluster));
    let mut planes: Vec<&Node> = state.joined_control_planes(&cluster.id).collect();
    planes.sort_by_key(|node| node.maintenance.cycle.is_some() || node.maintenance_job().is_some());
    let planes = planes.into_iter().take(CONTROL_PLANES_MAX).map(|node| api_server(cluster, node));
    named.into_iter().filter_map(Target::parse).map(Destination::at).chain(planes).collect()
}

/// Returns the destination of the API server on a joined control plane.
pub(crate) fn api_server(cluster: &Cluster, node: &Node) -> Destination {
    Destination::on(cluster, node, api_port(&cluster.spec.kubeadm), TunnelTarget::ApiServer, API_SERVER_NAME)
}

/// Returns the revision of the cluster's kubeconfig, its endpoint, whether it is simulated, and the
/// revision of its keys. A cached [`Access`] must be recreated when any of these changes.
pub(super) fn inputs(state: &State, cluster: &Cluster) -> (Option<u64>, String, bool, u64) {
    let revision = cluster.credentials.as_ref().map(|credentials| credentials.secret.revision);
    (revision, cluster.endpoint().to_owned(), is_simulated(state, cluster), cluster.pki.revisions.control_plane)
}
