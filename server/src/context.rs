//! The handles and errors that all of the server's features share.

use std::sync::Arc;

use muster_model::etcd::EtcdReport;
use muster_secrets::pki::CurrentAnchors;
use muster_state::{ClusterId, FleetId, State, record::Cluster};
use muster_trust::{IdentityCell, Pin};
use rustls_pki_types::CertificateDer;
use tokio_util::sync::CancellationToken;

use crate::{artifacts, etcd_backup};
use crate::{
    history::History,
    peers::Client,
    releases::Releases,
    sessions::Sessions,
    sign_in::SignIn,
    store::{MembershipError, ProposeError, StateStore},
};
pub(crate) use cpu_bound::cpu_bound;
use keyring::{Keyring, Keys};
use urls::{UrlSettings, Urls};

pub mod budgets;
mod cpu_bound;
pub(crate) mod files;
pub mod keyring;
pub mod sealed_secret;
#[cfg(test)]
pub(crate) mod testing;
pub mod urls;

/// The handles that a running server's tasks share, such as the state store and the keyring.
#[derive(Clone)]
pub struct Server {
    /// The fleet's ID.
    pub fleet: FleetId,
    /// This server's ID within the fleet.
    pub id: u64,
    /// This server's SPIFFE ID, as recorded in the audit log.
    pub spiffe: String,
    /// This server's certificate and key, for TLS and for signing.
    pub identity: Arc<IdentityCell>,
    /// The replicated state store.
    pub store: StateStore,
    /// Older events and audit records, which the state no longer holds.
    pub history: History,
    /// The rate limits of nodes' reports and of sign-ins.
    pub budgets: budgets::Budgets,
    /// The fleet's current CA certificates.
    pub anchors: CurrentAnchors,
    /// The fleet's data keys and CA keys. Only voters have them.
    pub keyring: Keyring,
    /// The number of times that this server has started with its current data directory.
    pub start: u64,
    /// Sessions of the agents connected to this server.
    pub sessions: Sessions,
    /// RPC client for the other servers.
    pub peers: Client,
    /// The configured URLs at which clients reach this fleet.
    pub url_settings: Arc<UrlSettings>,
    /// The files served for network boot, by release.
    pub releases: Releases,
    /// The etcd snapshots on this server's disk.
    pub snapshots: etcd_backup::Store,
    /// The files of bundles and OS images on this server's disk.
    pub artifacts: artifacts::Store,
    /// The limit for the files that this server sends.
    pub(crate) bandwidth: files::Bandwidth,
    /// The networks in which this server may connect to BMCs.
    pub(crate) bmc_networks: Arc<[ipnet::IpNet]>,
    /// The cached metadata and keys of the OpenID Connect issuers.
    pub(crate) providers: crate::oidc::provider::Providers,
    /// Sign-in codes for the web dashboard, or `None` if this server does not serve it.
    pub sign_in: Option<Arc<SignIn>>,
    /// Simulates the API servers and etcd of clusters that consist of simulated machines.
    pub simulator: &'static dyn ClusterSimulator,
    /// Cancelled at shutdown. Streaming handlers then end their streams.
    pub stopping: CancellationToken,
}

impl Server {
    /// Returns the URLs at which clients currently reach this fleet.
    pub fn urls(&self) -> Urls {
        self.store.read(|state| self.url_settings.urls(state, self.id))
    }

    /// Returns a copy of a cluster's record, or a `NotFound` refusal.
    pub(crate) fn cluster(&self, id: &ClusterId) -> Result<Cluster, ProposeError> {
        Ok(self.store.read(|state| state.cluster(id).cloned())?)
    }

    /// Returns the milliseconds until the access of `caller`, a SPIFFE ID, ends, or `None` if it does not expire.
    pub(crate) fn remaining_access_ms(&self, caller: &str) -> Option<u64> {
        let now_ms = self.store.now_ms();
        self.store.read(|state| state.remaining_access_ms(caller, now_ms))
    }

    /// Returns each voter's network boot URL, as `http://HOST:PORT`.
    pub fn boot_urls(&self) -> Vec<String> {
        self.store.read(|state| self.url_settings.boot_urls(state, self.id))
    }

    /// Reloads the trusted CA certificates from the replicated state. Does nothing until the state
    /// includes this server, because earlier log entries may contain outdated CAs.
    pub fn refresh_trust_anchors(&self) {
        self.anchors.update(|| {
            let (fleet, is_recorded) =
                self.store.read(|state| (state.fleet.clone(), state.servers.contains_key(&self.id)));
            // The fleet's first server has a data key before it has a record.
            let fleet =
                fleet.filter(|fleet| is_recorded || fleet.epochs.values().any(|keys| keys.contains_key(&self.id)))?;
            let anchors = keyring::anchors(&fleet);
            anchors
                .inspect_err(
                    |err| tracing::error!(err = %format!("{err:#}"), "failed to load the fleet's CA certificates"),
                )
                .ok()
        });
    }

    /// Returns the pin of the root CA in the state, or an empty string if there is none yet.
    pub fn root_pin(&self) -> String {
        let anchors = self.anchors.get();
        let pin = self.store.read(|state| {
            let root = CertificateDer::from(state.fleet.as_ref()?.root.0.as_slice());
            // The anchors lag briefly behind the state. Until they catch up, parse the root.
            if root == *anchors.root() { Some(anchors.pin()) } else { Pin::of_certificate(&root).ok() }
        });
        pin.map(|pin| pin.to_string()).unwrap_or_default()
    }

    /// Checks that this server may serve agents: it must be a voter, with the fleet's keys and a
    /// voter certificate.
    ///
    /// # Errors
    /// Returns [`NotAVoter`] on a learner, including one that is being promoted.
    pub fn require_voter(&self) -> Result<(), NotAVoter> {
        self.keys()?;
        if self.identity.peer().votes && self.store.is_voter() { Ok(()) } else { Err(NotAVoter) }
    }

    /// Returns the fleet's data keys and CA keys.
    ///
    /// # Errors
    /// Returns [`NotAVoter`] if this server does not have them.
    pub fn keys(&self) -> Result<Arc<Keys>, NotAVoter> {
        self.keyring.keys().ok_or(NotAVoter)
    }
}

/// Simulates the API servers and etcd of clusters whose control-plane nodes are all simulated
/// machines.
pub trait ClusterSimulator: Sync {
    /// Creates a simulated Kubernetes API for a cluster. If `is_anonymous` is set, it responds as
    /// it would to a client without credentials.
    fn api(&self, server: &Server, cluster: &ClusterId, is_anonymous: bool) -> SimulatedApi;

    /// Returns the members of a cluster's etcd and their status.
    fn etcd_report(&self, state: &State, cluster: &Cluster) -> EtcdReport;
}

/// A function that handles a request to a simulated API server, and fails if that server is down.
///
/// The first argument is the name of the control-plane node to contact. An empty string means the
/// cluster's control-plane endpoint.
pub type SimulatedApi = Arc<
    dyn Fn(&str, &http::Request<serde_json::Value>) -> Result<http::Response<axum::body::Body>, tower::BoxError>
        + Send
        + Sync,
>;

/// The error returned when a request that needs a voter reaches a learner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this server is not a voter; call a voter: see `muster get servers`")]
pub struct NotAVoter;

/// The error returned when an operation needs the leader and it is unreachable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this request needs the leader, but {}", leader.map_or_else(|| "no leader is elected".to_owned(), |id| format!("server {id} is unreachable")))]
pub struct LeaderUnreachable {
    /// The ID of the last known leader, if any.
    pub leader: Option<u64>,
}

/// An error from a server operation.
#[derive(Debug, thiserror::Error)]
pub enum OperationError {
    /// The command was refused or could not be committed.
    #[error(transparent)]
    Propose(#[from] ProposeError),
    /// The request has an invalid field.
    #[error("{field}: {problem}")]
    Invalid {
        /// Path of the invalid field.
        field: String,
        /// The problem and how to fix it.
        problem: String,
    },
    /// The named object does not exist, or the name is ambiguous.
    #[error("{0}")]
    NotFound(String),
    /// A precondition is not met. The message describes which.
    #[error("{0}")]
    FailedPrecondition(String),
    /// A restore without an explicit snapshot was requested for a working cluster.
    #[error(
        "etcd has quorum, so a restore would discard live data: replace lost control planes with `muster node \
         replace`, or select an earlier state with --snapshot"
    )]
    EtcdHasQuorum,
    /// The operation needs keys that only voters have.
    #[error(transparent)]
    NotAVoter(#[from] NotAVoter),
    /// The operation needs the leader, which is unreachable.
    #[error(transparent)]
    LeaderUnavailable(#[from] LeaderUnreachable),
    /// A Raft membership change failed.
    #[error(transparent)]
    Group(#[from] MembershipError),
    /// The operation started but did not finish in time.
    #[error("{0}")]
    Timeout(String),
    /// An internal error.
    #[error("internal error")]
    Internal(#[from] anyhow::Error),
}

impl OperationError {
    /// Creates an [`OperationError::Invalid`] for `field`.
    pub fn invalid(field: impl Into<String>, problem: impl ToString) -> Self {
        Self::Invalid { field: field.into(), problem: problem.to_string() }
    }
}
