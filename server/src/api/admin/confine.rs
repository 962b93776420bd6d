//! Limits the requests of a user who may act only on some clusters.
//!
//! Each name in such a request is resolved within those clusters and replaced with its ID, before the
//! handler sees it. Whatever is outside them is reported as not found. Handlers that list resources
//! also filter by [`scope`].

use muster_proto::admin::v1::*;
use muster_state::{ClusterId, JobId, NodeId, Refusal, State, TokenId, record::UserScope};
use tonic::{Request, Status};

use super::resolve;
use crate::{
    api::{caller, status::operation_status},
    context::{OperationError, Server},
    store::ProposeError,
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
        server.store.read(|state| request.get_mut().confine(&Within { state, scope })).map_err(operation_status)?;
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
        let found = match (text.is_empty(), self.scope.0.len()) {
            (true, 1) => self.scope.0.first(),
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
        let mut found = resolve::find_nodes(self.state, "node", text).unwrap_or_default();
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

    /// Resolves a machine that is to be approved with the facts of `revision`. An approval clears the removal
    /// records with the machine's hardware identifiers, and `may_replace` the nodes with them. The machine
    /// reports those itself, so they must not reach into another cluster.
    fn candidate(&self, text: &mut String, revision: u64, may_replace: bool) -> Outcome {
        self.node(text)?;
        let (state, scope) = (self.state, self.scope);
        let machine = state.nodes.get(&NodeId::from(text.as_str())).filter(|it| it.placement().is_none());
        let Some(machine) = machine else { return Ok(()) };
        // The command would accept facts that arrive after this check.
        if revision > machine.facts_revision {
            return Err(OperationError::invalid(
                "facts_revision",
                "is newer than the machine's; read the machine again",
            ));
        }
        let mut replaced = state.nodes_with_hardware_of(machine).filter(|_| may_replace);
        let mut removed = state.find_removed(&machine.identity.key, &machine.facts).map(|(_, record)| record);
        if replaced.all(|node| scope.includes_node(state, node))
            && removed.all(|it| {
                it.keys.contains(&machine.identity.key) || scope.includes(it.name.as_ref().map(|name| &name.0))
            })
        {
            return Ok(());
        }
        let why = "the machine has the hardware identifiers of a node outside your clusters";
        Err(ProposeError::Refused(Refusal::NeedsAdministrator(why.into())).into())
    }

    fn token(&self, text: &str) -> Outcome {
        let (state, id) = (self.state, TokenId(text.to_owned()));
        let bootstrap = state.bootstrap_tokens.get(&id).map(|token| &token.cluster);
        let cluster = state.enrolment_tokens.get(&id).map(|token| &token.cluster).or(bootstrap);
        self.scope.includes(cluster).then_some(()).ok_or_else(|| not_found("token", text))
    }

    fn job(&self, text: &str) -> Outcome {
        let node = self.state.job(&JobId(text.to_owned())).and_then(|job| self.state.nodes.get(&job.node));
        node.filter(|node| self.scope.includes_node(self.state, node)).map(drop).ok_or_else(|| not_found("job", text))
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
    ExportEtcdSnapshotRequest { cluster: cluster }
    PinEtcdSnapshotRequest { cluster: cluster }
    RenewCertificatesRequest { cluster: cluster }
    UpgradeClusterRequest { cluster: cluster }
    MaintenanceRequest { cluster: cluster }
    NodeRequest { node: node }
    WipeDiskRequest { node: node }
    MaintainNodesRequest { nodes: nodes }
    FollowLogsRequest { node: node }
    CreateTokenRequest { cluster: cluster }
    ListTokensRequest { cluster: cluster_filter }
    CreateJoinCommandRequest { cluster: cluster }
    SubmitJobRequest { node: node }
    ListJobsRequest { cluster: cluster_filter, node: node_filter }
    ListLocksRequest { cluster: cluster_filter }
    ReleaseLockRequest { cluster: cluster }
    ListEventsRequest { cluster: cluster_filter }
}

impl Confine for RevokeTokenRequest {
    fn confine(&mut self, within: &Within<'_>) -> Outcome {
        within.token(&self.id)
    }
}

impl Confine for RenewTokenRequest {
    fn confine(&mut self, within: &Within<'_>) -> Outcome {
        within.token(&self.id)
    }
}

impl Confine for CancelJobRequest {
    fn confine(&mut self, within: &Within<'_>) -> Outcome {
        within.job(&self.job)
    }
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
        self.machines
            .iter_mut()
            .try_for_each(|machine| within.candidate(&mut machine.node, machine.facts_revision, true))
    }
}

impl Confine for ApproveNodeRequest {
    fn confine(&mut self, within: &Within<'_>) -> Outcome {
        within.candidate(&mut self.node, self.facts_revision, !self.alongside)?;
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
            within.candidate(&mut machine.node, machine.facts_revision, true)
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
