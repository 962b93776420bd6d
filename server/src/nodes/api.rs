//! RPCs that list, deny, retry, forget, lock, unlock and adopt nodes.

pub(crate) mod approval;
pub(crate) mod logs;
pub(crate) mod removal;
pub(crate) mod unit_log;

use muster_proto::admin::v1::{
    ListNodesRequest, Node, NodeList, NodeRequest, RemovePendingNodesRequest, RemovePendingNodesResponse,
    WipeDiskRequest,
};
use muster_proto::enrolment::v1::Phase;
use muster_state::{
    ClusterId, NodeId, Refusal, State,
    command::{DenyNode, LockNode, RebindNode, RemoveNode, RemovePendingNodes, RetryNode, UnlockNode, WipeDisk},
    configuration::Digests,
    record::{Node as Record, Role, UserRole, UserScope},
};
use tonic::{Request, Response};

use crate::api::admin::{
    RpcResult,
    call::{read_mutation, read_request, workers_only},
    confine::scope,
    page::ListRequest as _,
    resolve::{self, NodeSelector},
};
use crate::context::{OperationError, Server};

/// An action that a user takes on a single node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeOperation {
    Deny,
    Retry,
    Forget,
    Lock,
    Unlock,
    Adopt,
}

pub(crate) async fn decide(server: &Server, request: Request<NodeRequest>, decision: NodeOperation) -> RpcResult<Node> {
    let workers_only = workers_only(server, &request);
    let (request, NodeRequest { node, reason, force, key_fingerprint, .. }) = read_mutation(server, request)?;
    let id = server.store.read(|state| resolve::node_id(state, "node", &node))?;
    let may_go = matches!(decision, NodeOperation::Deny | NodeOperation::Forget);
    let before = may_go.then(|| Filter::everything().view(server, &id)).flatten();
    let (node, store) = (id.clone(), &server.store);
    let needs_administrator = |why: &str| Err(Refusal::NeedsAdministrator(why.into()).into());
    let decided = match decision {
        NodeOperation::Deny => store.propose_for(request, DenyNode { node, reason }).await,
        NodeOperation::Retry if workers_only && may_stop_control_plane(server, &id).await => {
            needs_administrator("a retry would repeat the upgrade or reboot of a control plane")
        }
        NodeOperation::Retry => store.propose_for(request, RetryNode { node, automatic: false }).await,
        NodeOperation::Forget => store.propose_for(request, RemoveNode { node, reason, force }).await,
        NodeOperation::Adopt => store.propose_for(request, muster_state::command::AdoptNode { node }).await,
        NodeOperation::Lock if workers_only && !is_confirmed_worker(server, &id).await => {
            needs_administrator("a locked control plane cannot take etcd snapshots or serve joins")
        }
        NodeOperation::Lock => store.propose_for(request, LockNode { node, reason }).await,
        // The node may be locked because its key was copied.
        NodeOperation::Unlock if workers_only && !is_confirmed_worker(server, &id).await => {
            needs_administrator("unlocking a control plane gives it access to its cluster's secrets")
        }
        NodeOperation::Unlock if key_fingerprint.is_empty() => store.propose_for(request, UnlockNode { node }).await,
        NodeOperation::Unlock => {
            let key = super::wire::parse_fingerprint("key_fingerprint", &key_fingerprint)?;
            store.propose_for(request, RebindNode { node, key }).await
        }
    };
    decided?;
    Ok(Response::new(render_node(server, &id, before, workers_only)))
}

/// Checks whether a retry could disrupt a working control plane: the node is a joined control-plane
/// node that has not failed. Returns `true` if the state cannot be read.
async fn may_stop_control_plane(server: &Server, id: &NodeId) -> bool {
    let is_joined = |node: &Record| node.is_control_plane() && node.has_joined() && node.failure.is_none();
    server.store.linearizable_read(|state: &State| state.nodes.get(id).is_some_and(is_joined)).await.unwrap_or(true)
}

/// Checks with a linearizable read that the node is not a control-plane node. Returns `false` if
/// the read fails.
async fn is_confirmed_worker(server: &Server, id: &NodeId) -> bool {
    let is_worker = |state: &State| !state.nodes.get(id).is_some_and(Record::is_control_plane);
    server.store.linearizable_read(is_worker).await.unwrap_or_default()
}

pub(crate) async fn wipe_disk(server: &Server, request: Request<WipeDiskRequest>) -> RpcResult<Node> {
    let (request, WipeDiskRequest { node, disks, facts_revision, dry_run, .. }) = read_mutation(server, request)?;
    let id = server.store.read(|state| resolve::node_id(state, "node", &node))?;
    let command = WipeDisk { node: id.clone(), disks: disks.into_iter().collect(), facts_revision };
    if dry_run {
        server.store.dry_run(request, command)?;
    } else {
        server.store.propose_for(request, command).await?;
    }
    Ok(Response::new(render_node(server, &id, None, false)))
}

pub(crate) async fn remove_pending_nodes(
    server: &Server,
    request: Request<RemovePendingNodesRequest>,
) -> RpcResult<RemovePendingNodesResponse> {
    let (request, body) = read_mutation(server, request)?;
    let command = RemovePendingNodes { nodes: body.nodes.into_iter().map(NodeId::from).collect() };
    let removed = server.store.propose_for(request, command).await?;
    Ok(Response::new(RemovePendingNodesResponse { removed }))
}

/// Renders a node for the admin API. If the node no longer exists, falls back to `before`, or else
/// to a message that contains only the id.
pub(super) fn render_node(server: &Server, id: &NodeId, before: Option<Node>, workers_only: bool) -> Node {
    let removed_node = || Node { id: id.to_string(), ..Node::default() };
    // A removed node has no suggested next command.
    let was = || Node { next: String::new(), ..before.unwrap_or_else(removed_node) };
    Filter { workers_only, ..Filter::everything() }.view(server, id).unwrap_or_else(was)
}

pub(crate) fn list(server: &Server, request: Request<ListNodesRequest>) -> RpcResult<NodeList> {
    let (workers_only, scope) = (workers_only(server, &request), scope(server, &request)?);
    let list_request = read_request(request)?;
    let pager = list_request.pager()?;
    let filter = server.store.read(|state| Filter::of(state, scope, list_request, workers_only))?;
    let (page, next_page_token) = pager.select(filter.ids(server), NodeId::to_string);
    let mut digests = Digests::default();
    let items =
        page.iter().filter_map(|id| filter.view_with(server, id, super::wire::render_with, &mut digests)).collect();
    Ok(Response::new(NodeList { items, next_page_token }))
}

/// The node filter of a list or watch request. The default matches all nodes.
#[derive(Debug, Default)]
pub(crate) struct Filter {
    selector: Option<NodeSelector>,
    cluster: Option<ClusterId>,
    phase: Phase,
    pool: String,
    role: Option<Role>,
    /// The cluster and pool for which to suggest node names.
    suggest_name_for: Option<(ClusterId, String)>,
    /// Whether the caller lacks the administrator role.
    workers_only: bool,
    scope: UserScope,
}

impl Filter {
    /// Returns a filter that matches all nodes, to render one that the caller was authorised to change.
    fn everything() -> Self {
        Self { scope: UserScope::Fleet, ..Self::default() }
    }

    /// Returns a filter that matches all nodes that a user may see.
    pub(crate) fn visible_to(role: UserRole, scope: &UserScope) -> Self {
        Self { workers_only: role < UserRole::Admin, scope: scope.clone(), ..Self::default() }
    }

    /// Parses a filter. An ambiguous id prefix is rejected. An unknown name or id is accepted,
    /// because that node may appear later.
    pub(crate) fn of(
        state: &State,
        scope: UserScope,
        list_request: ListNodesRequest,
        workers_only: bool,
    ) -> Result<Self, OperationError> {
        let ListNodesRequest { node, cluster, phase, pool, role, suggest_name_for, page_size: _, page_token: _ } =
            list_request;
        let resolve_pool = |(cluster, pool): (&str, &str)| {
            resolve::cluster(state, "suggest_name_for", cluster).map(|cluster| (cluster.id.clone(), pool.to_owned()))
        };
        Ok(Self {
            selector: NodeSelector::parse(state, &scope, "node", &node)?,
            cluster: resolve::optional_cluster_id(state, &cluster)?,
            phase: Phase::try_from(phase).map_err(|err| OperationError::invalid("phase", err))?,
            pool,
            suggest_name_for: suggest_name_for.split_once('/').map(resolve_pool).transpose()?,
            workers_only,
            scope,
            role: (!role.is_empty())
                .then(|| role.parse().map_err(|err| OperationError::invalid("role", err)))
                .transpose()?,
        })
    }

    /// Returns the nodes that may match the filter, ordered by id. Visits the whole fleet only if
    /// the filter names neither a node nor a cluster.
    pub(crate) fn candidates<'a>(&'a self, state: &'a State) -> Vec<&'a Record> {
        match (&self.selector, &self.cluster) {
            (Some(NodeSelector::Known(ids)), _) => ids.iter().filter_map(|id| state.nodes.get(id)).collect(),
            (_, Some(cluster)) => {
                let mut nodes: Vec<&Record> = state.nodes_of(cluster).chain(state.pending_machines()).collect();
                nodes.sort_by_key(|&node| &node.id);
                nodes
            }
            (_, None) => state.nodes.values().collect(),
        }
    }

    /// Returns the ids of the nodes that match the filter.
    pub(crate) fn ids(&self, server: &Server) -> Vec<NodeId> {
        server.store.read(|state| {
            let nodes = self.candidates(state).into_iter().filter(|node| self.matches(state, node));
            nodes.map(|node| node.id.clone()).collect()
        })
    }

    /// Renders a single node if it matches the filter.
    fn view(&self, server: &Server, id: &NodeId) -> Option<Node> {
        self.view_with(server, id, super::wire::render_with, &mut Digests::default())
    }

    /// Renders one of several nodes with `render` if it matches the filter.
    ///
    /// Each node uses its own short read, because reads block the state machine and a list may have
    /// 10,000 nodes.
    pub(crate) fn view_with(
        &self,
        server: &Server,
        id: &NodeId,
        render: fn(&State, &Record, &mut Digests) -> Node,
        digests: &mut Digests,
    ) -> Option<Node> {
        server.store.read(|state| {
            let node = state.nodes.get(id).filter(|node| self.matches(state, node))?;
            let mut rendered = render(state, node, digests);
            if let Some((cluster, pool)) = self.suggest_name_for.as_ref().filter(|_| rendered.offer.is_some()) {
                rendered.offer =
                    state.clusters.get(cluster).map(|it| super::wire::offer(state, node, Some((it, pool))));
            }
            Some(if self.workers_only { super::wire::for_non_administrator(rendered, node) } else { rendered })
        })
    }

    fn matches(&self, state: &State, node: &Record) -> bool {
        let is_selected = self.selector.as_ref().is_none_or(|selector| selector.matches_node(node));
        let (pool, role) = super::wire::place_of(state, node);
        let is_placed = (self.pool.is_empty() || self.pool == pool) && (self.role.is_none() || self.role == role);
        let in_cluster = self.cluster.as_ref().is_none_or(|cluster| super::wire::cluster_of(node) == Some(cluster));
        let in_phase = self.phase == Phase::Unspecified || self.phase == super::wire::phase(node.phase);
        is_selected && is_placed && in_cluster && in_phase && self.scope.includes_node(state, node)
    }
}

#[cfg(test)]
mod tests;
