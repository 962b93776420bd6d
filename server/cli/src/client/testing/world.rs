//! The state of the fake server.

use muster_proto::admin::v1::*;
use tonic::{Response, Status as Refusal};

type MakeBackup = fn(&str) -> Vec<BackupPart>;

/// The resources that the fake server serves and the requests that it has received.
#[derive(Default)]
pub(crate) struct World {
    pub(crate) status: Status,
    pub(crate) clusters: Vec<Cluster>,
    pub(crate) nodes: Vec<Node>,
    /// Node updates applied one at a time after a watch has sent its initial list.
    pub(crate) node_updates: Vec<Node>,
    pub(crate) tokens: Vec<Token>,
    pub(crate) locks: Vec<ClusterLock>,
    /// The operations. A watch sends all entries with its ID, in order.
    pub(crate) operations: Vec<Operation>,
    pub(crate) events: Vec<Event>,
    pub(crate) logs: Vec<LogLine>,
    pub(crate) audit: Vec<String>,
    pub(crate) cas: CaStatus,
    pub(crate) applied: ApplyClusterResponse,
    pub(crate) apply_requests: Vec<ApplyClusterRequest>,
    /// Number of calls received.
    pub(crate) calls: u32,
    /// If set, the error returned for every call.
    pub(crate) refuse: Option<Refusal>,
    /// Mutating requests received, in order, formatted as `action detail`.
    pub(crate) changes: Vec<String>,
    pub(crate) approvals: Vec<ApproveNodeRequest>,
    pub(crate) new_tokens: Vec<CreateTokenRequest>,
    pub(crate) new_clusters: Vec<ClusterSpec>,
    pub(crate) node_requests: Vec<ListNodesRequest>,
    pub(crate) watch_requests: Vec<WatchRequest>,
    pub(crate) event_requests: Vec<ListEventsRequest>,
    pub(crate) pki: Vec<PkiFile>,
    pub(crate) kubeconfigs: Vec<String>,
    pub(crate) servers: ServerList,
    pub(crate) server_requests: Vec<ListServersRequest>,
    pub(crate) new_server_tokens: Vec<CreateServerTokenRequest>,
    /// Builds a backup encrypted to the recipient in the request.
    pub(crate) backup: Option<MakeBackup>,
}

impl World {
    pub(super) fn release_lock(
        &mut self,
        request: &ReleaseLockRequest,
    ) -> Result<Response<ReleaseLockResponse>, Refusal> {
        if !request.dry_run {
            self.changes.push(format!("release-lock {} {}", request.kind, request.holder));
        }
        let lock = self.locks.iter().find(|lock| lock.kind == request.kind).cloned();
        let lock = lock.ok_or_else(|| Refusal::not_found("no such lock"))?;
        Ok(Response::new(ReleaseLockResponse { lock: Some(lock), etcd: self.clusters[0].etcd.clone() }))
    }

    pub(super) fn node(&self, id: &str) -> Result<Response<Node>, Refusal> {
        let node = self.nodes.iter().find(|node| node.id == id).cloned();
        node.map(Response::new).ok_or_else(|| Refusal::not_found(format!("no node {id}")))
    }

    pub(super) fn nodes(&self, request: &ListNodesRequest) -> Vec<Node> {
        let fits = |node: &&Node| {
            let hostname = node.facts.as_ref().map(|facts| &facts.hostname);
            let claims = !["", "localhost"].contains(&request.node.as_str()) && hostname == Some(&request.node);
            (node.id.starts_with(&request.node) || node.name == request.node || claims)
                && (request.cluster.is_empty() || node.cluster == request.cluster)
        };
        self.nodes.iter().filter(fits).cloned().collect()
    }
}
