//! Observes a cluster's etcd: directly with a client certificate if Muster holds the CA key of a
//! stacked etcd, and otherwise through the agent of a control plane.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use muster_model::etcd::{EtcdReport, MemberReport};
use muster_proto::join::v1::TunnelTarget;
use muster_state::{
    ClusterId, State, limits,
    record::{Cluster, LinkCondition, Node},
};
use tokio::{io::AsyncReadExt as _, time::timeout};
use tokio_rustls::TlsConnector;

use super::client::{self, Client, EtcdError, RESPONSE_BYTES_MAX};
use crate::clusters::client_identity;
use crate::{
    context::Server,
    kubernetes::{
        access::{RENEW_AFTER, is_simulated},
        error::LinkError,
        route::{ConnectError, Destination, Dialer, Evidence, Target, open_tunnel},
        transport,
    },
};

/// The etcd client port that kubeadm configures.
const CLIENT_PORT: u16 = 2379;
/// The maximum number of destinations to query for the initial member list.
const SEEDS_MAX: usize = 16;
/// The name that kubeadm puts into the serving certificate of every member.
const MEMBER_NAME: &str = "localhost";
/// The timeout for an agent's etcd report. The agent's own timeout is 8 seconds.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// The result of querying a cluster's etcd for its members and their status.
pub(crate) enum Observed {
    /// At least one member responded.
    Report(EtcdReport),
    /// No member responded. Contains the errors, each with its node name if known.
    Failed(Vec<(String, ConnectError)>),
    /// Muster cannot query etcd, because it has neither the CA key of a stacked etcd nor an agent on a
    /// control plane.
    NoAccess,
}

/// Observes the etcd of one cluster, and keeps its connections between observations.
pub(crate) struct Observer<'a> {
    server: &'a Server,
    id: &'a ClusterId,
    client: Option<(Client, Instant)>,
    /// The revision of the cluster's keys when `client` was last checked.
    revision: u64,
}

impl<'a> Observer<'a> {
    pub(crate) fn new(server: &'a Server, id: &'a ClusterId) -> Self {
        Self { server, id, client: None, revision: 0 }
    }

    /// Fetches the current member list, in which a member on a control plane has that node's name. Returns an empty
    /// list for an external etcd that runs elsewhere, or that Muster has never reached.
    ///
    /// # Errors
    /// Returns an error if etcd is unreachable or has no quorum.
    pub(crate) async fn members_with_quorum(&mut self) -> Result<Vec<MemberReport>, LinkError> {
        let matters = |state: &State| {
            state.clusters.get(self.id).is_none_or(|it| it.is_etcd_monitored() && state.is_etcd_on_control_planes(it))
        };
        if !self.server.store.read(matters) {
            return Ok(Vec::new());
        }
        match self.observe().await {
            Observed::Report(report) if report.has_quorum => {
                Ok(report.members.into_iter().map(|it| MemberReport { name: self.node_name(&it), ..it }).collect())
            }
            other => Err(LinkError::down(LinkCondition::Unreachable, format!("etcd: {}", other.problem()))),
        }
    }

    /// Returns the name of the control plane that runs `member`, or else the member's own name.
    fn node_name(&self, member: &MemberReport) -> String {
        let of_node = self.server.store.read(|state| {
            state.host_of_member(state.clusters.get(self.id)?, &member.name, &member.peer_urls).map(Node::label)
        });
        of_node.unwrap_or_else(|| member.name.clone())
    }

    /// Fetches etcd's members and their status.
    pub(super) async fn observe(&mut self) -> Observed {
        let found = self.server.store.read(|state| {
            // The simulator has members only on control planes.
            let exists = |it: &&Cluster| !is_simulated(state, it) || state.is_etcd_on_control_planes(it);
            let cluster = state.clusters.get(self.id).filter(exists)?;
            let has_key = client_identity::has_etcd_key(cluster) && !cluster.spec.has_external_etcd();
            let simulated = is_simulated(state, cluster).then(|| self.server.simulator.etcd_report(state, cluster));
            Some((simulated, seeds(state, cluster), has_key))
        });
        let (seeds, has_key) = match found {
            Some((Some(simulated), ..)) => return Observed::Report(simulated),
            Some((None, seeds, has_key)) => (seeds, has_key),
            None => return Observed::NoAccess,
        };
        let own = match has_key.then(|| self.client()) {
            Some(Ok(client)) => Box::pin(client.observe(&seeds)).await,
            Some(Err(err)) => Err(vec![(String::new(), ConnectError::unreachable(format!("{err:#}")))]),
            None if seeds.iter().all(|seed| seed.node_name.is_empty()) => return Observed::NoAccess,
            None => Err(Vec::new()),
        };
        Box::pin(self.complete(own, &seeds)).await
    }

    /// Completes the leader's etcd report `own` by asking the agent of a control-plane node. The
    /// agent may be able to reach etcd members that the leader cannot.
    async fn complete(&self, own: Result<EtcdReport, Vec<(String, ConnectError)>>, seeds: &[Destination]) -> Observed {
        let is_missing = |member: &MemberReport| member.status.is_none() && !member.name.is_empty();
        let mut agents = seeds.iter().filter(|seed| seed.tunnel.is_some());
        match own {
            Ok(mut report) => {
                let has_answered = |seed: &&Destination| {
                    report.members.iter().any(|it| it.status.is_some() && self.node_name(it) == seed.node_name)
                };
                let responsive_agent = agents.find(has_answered).filter(|_| report.members.iter().any(is_missing));
                if let Some(responsive_agent) = responsive_agent
                    && let Ok(other) = self.query_agent(responsive_agent).await
                {
                    for member in report.members.iter_mut().filter(|member| member.status.is_none()) {
                        member.status =
                            other.members.iter().find(|it| it.id == member.id).and_then(|it| it.status.clone());
                    }
                }
                Observed::Report(report)
            }
            Err(mut errors) => {
                let mut local_view = None;
                for agent in agents {
                    if errors.iter().any(|(node, error)| *node == agent.node_name && error.evidence == Evidence::Down) {
                        continue;
                    }
                    match self.query_agent(agent).await {
                        Ok(report) if report.has_quorum => return Observed::Report(report),
                        Ok(report) => local_view = Some(report),
                        Err(error) => errors.push((agent.node_name.clone(), error)),
                    }
                }
                local_view.map_or(Observed::Failed(errors), Observed::Report)
            }
        }
    }

    async fn query_agent(&self, agent: &Destination) -> Result<EtcdReport, ConnectError> {
        let name = &agent.node_name;
        let invalid = || ConnectError::unreachable(format!("the agent of {name} returned no valid etcd report"));
        let node = &agent.tunnel.as_ref().ok_or_else(invalid)?.node;
        let (io, mut json) = (open_tunnel(self.server, node, name, TunnelTarget::EtcdReport).await?, Vec::new());
        let read = timeout(REPORT_TIMEOUT, io.take(RESPONSE_BYTES_MAX as u64).read_to_end(&mut json)).await;
        let report = read.ok().and_then(|_| serde_json::from_slice::<EtcdReport>(&json).ok());
        report.filter(|it| (1..=limits::ETCD_MEMBERS_MAX).contains(&it.members.len())).ok_or_else(invalid)
    }

    /// Removes an etcd member. Must be called right after an observation that had a quorum.
    pub(super) async fn remove(&self, member: &str) -> Result<(), EtcdError> {
        match &self.client {
            Some((client, _)) => client.remove(member).await,
            None if self.is_simulated_removal(member) => Ok(()),
            None => Err(EtcdError::Refused("Muster has no access to etcd's API; use etcdctl".into())),
        }
    }

    /// Checks whether the cluster is simulated, and its simulator has already dropped `member`.
    fn is_simulated_removal(&self, member: &str) -> bool {
        self.server.store.read(|state| {
            let cluster = state.clusters.get(self.id).filter(|cluster| is_simulated(state, cluster));
            cluster
                .is_some_and(|it| self.server.simulator.etcd_report(state, it).members.iter().all(|it| it.id != member))
        })
    }

    /// Passes each key below `prefix`, without that prefix, and its value to `visit`, all at one
    /// revision. `visit` may return the key's directory to let the scan skip the rest of it.
    ///
    /// # Errors
    /// Returns an error if Muster lacks the etcd CA key, etcd has no quorum, or the scan is
    /// incomplete.
    pub(crate) async fn scan(
        &mut self,
        prefix: &str,
        visit: impl FnMut(&str, &[u8]) -> Option<String>,
    ) -> Result<(), String> {
        let observed = Box::pin(self.observe()).await;
        if !matches!(&observed, Observed::Report(report) if report.has_quorum) {
            return Err(observed.problem());
        }
        match &self.client {
            Some((client, _)) => Box::pin(client.scan(prefix, visit)).await,
            None => Err("Muster cannot read values without the etcd CA key".to_owned()),
        }
    }

    /// Returns the etcd client, recreating it before its certificate expires and when the CA changes.
    fn client(&mut self) -> anyhow::Result<&mut Client> {
        let revision =
            self.server.store.read(|state| state.cluster(self.id).map(|it| it.pki.revisions.control_plane))?;
        let is_current = std::mem::replace(&mut self.revision, revision) == revision;
        let client = match self.client.take().filter(|(_, since)| is_current && since.elapsed() < RENEW_AFTER) {
            Some(client) => client,
            None => {
                let cluster = self.server.store.read(|state| state.cluster(self.id).cloned())?;
                (new_client(self.server, &cluster)?, Instant::now())
            }
        };
        Ok(&mut self.client.insert(client).0)
    }
}

fn new_client(server: &Server, cluster: &Cluster) -> anyhow::Result<Client> {
    let identity = client_identity::issue_for_etcd(server, cluster)?;
    let tls = transport::tls(client_identity::etcd_ca(cluster).unwrap_or_default(), identity, &[muster_trust::ALPN_H2]);
    let tls = tls.ok_or_else(|| anyhow::anyhow!("invalid etcd CA or client certificate"))?;
    Ok(Client::new(Dialer { tls: TlsConnector::from(Arc::new(tls)), server: Some(server.clone()) }))
}

fn member_on(cluster: &Cluster, node: &Node) -> Destination {
    // kubeadm puts localhost into every member's certificate.
    Destination::on(cluster, node, CLIENT_PORT, TunnelTarget::Etcd, MEMBER_NAME)
}

/// Requests the status of the member on `node` over a new connection, with the etcd CA of `cluster`. Returns
/// `false` if the member presented a trusted certificate, and then ended the connection without an answer.
///
/// # Errors
/// Returns a message if the member is unreachable, untrusted or slow.
pub(crate) async fn probe(server: &Server, cluster: &Cluster, node: &Node) -> Result<bool, String> {
    let client = new_client(server, cluster).map_err(|error| format!("{error:#}"))?;
    Box::pin(client.is_accepted(&member_on(cluster, node))).await.map_err(|error| error.message)
}

impl Observed {
    /// Describes why the observation has no member list confirmed by a quorum.
    pub(crate) fn problem(&self) -> String {
        match self {
            Self::Report(_) => "quorum unavailable".to_owned(),
            Self::Failed(errors) => {
                let errors: Vec<ConnectError> = errors.iter().map(|(_, error)| error.clone()).collect();
                ConnectError::combine(&errors).message
            }
            Self::NoAccess => "Muster has neither the etcd CA key nor an agent on a control plane".to_owned(),
        }
    }
}

/// Lists the addresses at which the cluster's etcd may be listening. The hosts are taken from the
/// joined control-plane nodes, the last known etcd members, the kubeconfig and the control plane
/// endpoint.
fn seeds(state: &State, cluster: &Cluster) -> Vec<Destination> {
    let on_node = |node| member_on(cluster, node);
    let mut seeds: Vec<Destination> = state.joined_control_planes(&cluster.id).map(on_node).collect();
    let urls = cluster.etcd.iter().flat_map(|view| &view.members).flat_map(|watched| &watched.member.peer_urls);
    let named = cluster.credentials.iter().map(|credentials| credentials.server.as_str()).chain([cluster.endpoint()]);
    let of_members = urls.filter_map(|url| client::target(url)).map(|target| (target, None));
    // No member's certificate has the endpoint's name or address.
    let of_api = named.filter_map(Target::parse).map(|target| (target, Some(MEMBER_NAME)));
    for (Target { host, .. }, certificate_name) in of_members.chain(of_api) {
        let target = Target { host, port: CLIENT_PORT };
        if !seeds.iter().any(|seed| seed.direct.contains(&target)) {
            seeds.push(Destination { certificate_name, ..Destination::at(target) });
        }
    }
    seeds.truncate(SEEDS_MAX);
    seeds
}
