//! Limits the requests of a user who may act only on some clusters.
//!
//! Each name in such a request is resolved within those clusters and replaced with its ID, before the
//! handler sees it. Whatever is outside them is reported as not found. Handlers that list resources
//! also filter by [`scope`]. The state machine checks the scope again for each record that a command
//! changes.

use muster_proto::admin::v1::*;
use muster_state::{ClusterId, NodeId, State, TokenId, record::UserScope};
use tonic::{Request, Status};

use super::resolve;
use crate::{
    api::caller,
    context::{NotAVoter, OperationError, Server},
};

type Outcome = Result<(), OperationError>;

/// Returns the clusters that the caller is limited to.
pub(crate) fn scope<T>(server: &Server, request: &Request<T>) -> Result<UserScope, Status> {
    let name = caller::user(request)?.name;
    Ok(server.store.read(|state| state.scope_of_user(&name)))
}

/// Returns `request` with its names resolved within the caller's clusters.
pub(crate) fn confine<T: Confine>(server: &Server, mut request: Request<T>) -> Result<Request<T>, Status> {
    let scope = &scope(server, &request)?;
    if !scope.is_fleet() {
        let confined = server.store.read(|state| request.get_mut().confine(&Within { state, scope }));
        // A learner's state may lack the user or the resource, so the client must try a voter.
        confined.map_err(|error| if server.store.is_voter() { error } else { NotAVoter.into() })?;
    }
    Ok(request)
}

/// A request that names clusters, or what belongs to them.
pub(crate) trait Confine {
    /// Resolves every name in the request, or fails.
    fn confine(&mut self, within: &Within<'_>) -> Outcome;
}

/// The part of the state that a user may act on.
pub(crate) struct Within<'a> {
    state: &'a State,
    scope: &'a UserScope,
}

fn not_found(kind: &str, text: &str) -> OperationError {
    OperationError::NotFound(format!("there is no {kind} {text:?} among those that you may access"))
}

impl Within<'_> {
    /// Resolves a cluster. Empty text selects the user's only cluster.
    fn cluster(&self, text: &mut String) -> Outcome {
        let found = match (text.is_empty(), self.scope.clusters().count()) {
            (true, 0 | 1) => self.scope.clusters().next(),
            (true, _) => return Err(OperationError::invalid("cluster", "is required: there are several clusters")),
            (false, _) => resolve::find_cluster(self.state, "cluster", text).ok().flatten().map(|it| &it.id),
        };
        *text = found.filter(|id| self.scope.includes(Some(id))).ok_or_else(|| not_found("cluster", text))?.to_string();
        Ok(())
    }

    /// Resolves a cluster filter. Empty text selects all of the user's clusters.
    fn cluster_filter(&self, text: &mut String) -> Outcome {
        if text.is_empty() { Ok(()) } else { self.cluster(text) }
    }

    fn node(&self, text: &mut String) -> Outcome {
        let mut found = resolve::find_nodes(self.state, self.scope, "node", text).unwrap_or_default();
        found.retain(|node| self.scope.includes_node(self.state, node));
        *text = match found[..] {
            [] => return Err(not_found("node", text)),
            [only] => only.id.to_string(),
            _ => return Err(OperationError::invalid("node", format!("several nodes are named {text:?}; use an id"))),
        };
        Ok(())
    }

    fn node_filter(&self, text: &mut String) -> Outcome {
        if text.is_empty() { Ok(()) } else { self.node(text) }
    }

    fn nodes(&self, all: &mut [String]) -> Outcome {
        all.iter_mut().try_for_each(|text| self.node(text))
    }

    fn token(&self, text: &mut str) -> Outcome {
        let is_own = self.scope.includes_token(self.state, &TokenId(text.to_owned()));
        is_own.then_some(()).ok_or_else(|| not_found("token", text))
    }
}

/// Implements [`Confine`] from each field that holds a name, and the method of [`Within`] for it.
macro_rules! names {
    ($($request:ident { $($field:ident: $resolve:ident),+ })+) => {$(
        impl Confine for $request {
            fn confine(&mut self, within: &Within<'_>) -> Outcome {
                $(within.$resolve(&mut self.$field)?;)+
                Ok(())
            }
        }
    )+};
}

names! {
    SetClusterCredentialsRequest { cluster: cluster }
    DeleteClusterRequest { cluster: cluster }
    RemoveEtcdMemberRequest { cluster: cluster }
    IssueClusterCertificateRequest { cluster: cluster }
    TakeEtcdSnapshotRequest { cluster: cluster, node: node_filter }
    OpenEtcdSnapshotRequest { cluster: cluster }
    ExportEtcdSnapshotRequest { cluster: cluster }
    PinEtcdSnapshotRequest { cluster: cluster }
    DrillEtcdSnapshotRequest { cluster: cluster }
    RenewCertificatesRequest { cluster: cluster }
    RotateClusterCaRequest { cluster: cluster }
    UpgradeClusterRequest { cluster: cluster }
    ConvertClusterRequest { cluster: cluster }
    MaintenanceRequest { cluster: cluster }
    BmcRequest { cluster: cluster }
    ListBmcsRequest { cluster: cluster }
    PowerRequest { cluster: cluster }
    NodeRequest { node: node }
    WipeDiskRequest { node: node }
    MaintainNodesRequest { nodes: nodes }
    FollowLogsRequest { node: node }
    ReadUnitLogRequest { node: node }
    CreateTokenRequest { cluster: cluster }
    ListTokensRequest { cluster: cluster_filter }
    RevokeTokenRequest { id: token }
    RenewTokenRequest { id: token }
    CreateJoinCommandRequest { cluster: cluster }
    SubmitJobRequest { node: node }
    ListJobsRequest { cluster: cluster_filter, node: node_filter }
    ListOperationsRequest { cluster: cluster_filter }
    ListLocksRequest { cluster: cluster_filter }
    ReleaseLockRequest { cluster: cluster }
    ListEventsRequest { cluster: cluster_filter }
}

impl Confine for ApplyClusterRequest {
    fn confine(&mut self, within: &Within<'_>) -> Outcome {
        let name = self.spec.as_ref().map_or("", |spec| &spec.name);
        let cluster = within.state.cluster_named(name).map(|cluster| &cluster.id);
        within.scope.includes(cluster).then_some(()).ok_or_else(|| not_found("cluster", name))
    }
}

impl Confine for RestoreClusterRequest {
    fn confine(&mut self, within: &Within<'_>) -> Outcome {
        within.cluster(&mut self.cluster)?;
        self.machines.iter_mut().try_for_each(|machine| within.node(&mut machine.node))
    }
}

impl Confine for ApproveNodeRequest {
    fn confine(&mut self, within: &Within<'_>) -> Outcome {
        within.node(&mut self.node)?;
        // The default is otherwise the suggested cluster, which a selector can determine.
        if self.cluster.is_empty() {
            let machine = within.state.nodes.get(&NodeId::from(self.node.as_str()));
            self.cluster.extend(machine.and_then(|it| within.state.owner_of(it)).map(ClusterId::to_string));
        }
        within.cluster(&mut self.cluster)
    }
}

impl Confine for RemoveNodesRequest {
    fn confine(&mut self, within: &Within<'_>) -> Outcome {
        within.nodes(&mut self.nodes)?;
        within.nodes(&mut self.powered_off)?;
        self.replacement.iter_mut().try_for_each(|machine| {
            within.cluster_filter(&mut machine.cluster)?;
            within.node(&mut machine.node)
        })
    }
}

impl Confine for RemovePendingNodesRequest {
    fn confine(&mut self, within: &Within<'_>) -> Outcome {
        self.nodes.retain_mut(|text| within.node(text).is_ok());
        Ok(())
    }
}

impl Confine for ListNodesRequest {
    fn confine(&mut self, within: &Within<'_>) -> Outcome {
        if let Some((cluster, pool)) = self.suggest_name_for.split_once('/') {
            let mut cluster = cluster.to_owned();
            within.cluster(&mut cluster)?;
            self.suggest_name_for = format!("{cluster}/{pool}");
        }
        within.cluster_filter(&mut self.cluster)
    }
}

impl Confine for WatchRequest {
    fn confine(&mut self, within: &Within<'_>) -> Outcome {
        within.cluster_filter(&mut self.cluster)?;
        self.nodes.iter_mut().try_for_each(|nodes| nodes.confine(within))
    }
}
