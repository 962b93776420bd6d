//! Selects the objects that a watch covers, and converts them to the same protobuf messages that
//! the list RPCs return.

use std::collections::BTreeSet;

use muster_proto::admin::v1::{Kind, ListNodesRequest, Server as ServerView, WatchRequest, put::Item};
use muster_state::{
    Change, ClusterId, State,
    configuration::Digests,
    record::{UserRole, UserScope},
};
use sha2::{Digest as _, Sha256};

use super::super::resolve;
use crate::enrolment::api::tokens;
use crate::{clusters, fleet, nodes, servers, users};
use crate::{
    context::{OperationError, Server},
    jobs::wire::lock,
    servers::wire::ServerSelection,
    store::Status,
};

/// The last observed Raft status, and a flag that is `true` if the status may be stale because no
/// quorum has confirmed it.
pub(super) type Group = (Status, bool);

/// Defines what a watch covers: the requested object kinds and filters, and the caller's role.
pub(super) struct Scope {
    pub(super) server: Server,
    pub(super) kinds: BTreeSet<Kind>,
    /// The id and name of the cluster to which the watch is restricted.
    cluster: Option<(ClusterId, String)>,
    nodes: nodes::api::Filter,
    role: UserRole,
    /// The clusters that the caller is limited to.
    within: UserScope,
}

impl Scope {
    pub(super) fn parse(
        server: &Server,
        request: WatchRequest,
        role: UserRole,
        within: UserScope,
    ) -> Result<Self, OperationError> {
        let mut kinds: BTreeSet<Kind> = (1..).map_while(|number| Kind::try_from(number).ok()).collect();
        if let Some(other) = request.kinds.iter().find(|one| !kinds.iter().any(|kind| **one == i32::from(*kind))) {
            return Err(OperationError::invalid("kinds", format!("this server can't watch kind {other}")));
        }
        kinds.retain(|kind| request.kinds.is_empty() || request.kinds.contains(&(*kind).into()));
        kinds.retain(|kind| within.is_fleet() || !matches!(kind, Kind::Server | Kind::User));
        kinds.retain(|kind| request.cluster.is_empty() || *kind != Kind::Verdict);
        server.store.read(|state| {
            let cluster = (!request.cluster.is_empty()).then(|| resolve::cluster(state, "cluster", &request.cluster));
            let cluster = cluster.transpose()?.map(|cluster| (cluster.id.clone(), cluster.spec.name.clone()));
            let nodes = request.nodes.unwrap_or_default();
            let nodes = if cluster.is_some() { ListNodesRequest { cluster: request.cluster, ..nodes } } else { nodes };
            let nodes = nodes::api::Filter::of(state, within.clone(), nodes, role < UserRole::Admin)?;
            Ok(Self { server: server.clone(), kinds, cluster, nodes, role, within })
        })
    }

    /// Returns the kind and id of each watched object that `change` affects, including objects that
    /// it removes.
    pub(super) fn affected_by(&self, change: &Change) -> Vec<(Kind, String)> {
        let mut named = match change {
            Change::Node(id) => vec![(Kind::Node, id.to_string())],
            Change::Cluster(id) if self.includes_cluster(id) => {
                locks(id).map(|id| (Kind::Lock, id)).chain([(Kind::Cluster, id.to_string())]).collect()
            }
            Change::Server(id) => vec![(Kind::Server, id.to_string())],
            Change::UserGone(name) => vec![(Kind::User, name.clone())],
            Change::TokenGone(id) => vec![(Kind::Token, id.to_string())],
            Change::Cluster(_)
            | Change::InCluster(_)
            | Change::Event(_)
            | Change::Fleet
            | Change::StateHash
            | Change::Other => Vec::new(),
        };
        named.retain(|(kind, _)| self.kinds.contains(kind));
        named
    }

    /// Returns the cluster if the watch covers nothing but that cluster and its nodes.
    pub(super) fn only_cluster(&self) -> Option<&ClusterId> {
        let (id, _) = self.cluster.as_ref()?;
        self.kinds.iter().all(|kind| matches!(kind, Kind::Node | Kind::Cluster)).then_some(id)
    }

    /// Checks whether the caller is limited to some clusters.
    pub(super) fn is_limited(&self) -> bool {
        !self.within.is_fleet()
    }

    fn includes_cluster(&self, id: &ClusterId) -> bool {
        self.cluster.as_ref().is_none_or(|(only, _)| only == id) && self.within.includes(Some(id))
    }

    /// Returns the ids of the objects of `kind` that a watch must poll for changes. If `all` is
    /// set, also includes the objects that need no polling.
    pub(super) fn ids(&self, kind: Kind, (seen, _): &Group, all: bool) -> Vec<String> {
        self.server.store.read(|state| {
            let clusters = state.clusters.keys().filter(|id| self.includes_cluster(id));
            match kind {
                Kind::Node => {
                    let nodes = self.nodes.candidates(state).into_iter();
                    to_strings(nodes.filter(|node| all || nodes::wire::depends_on_others(node)).map(|node| &node.id))
                }
                Kind::Cluster => to_strings(clusters),
                Kind::Token => to_strings(tokens::ids(state, self.cluster.as_ref().map(|(id, _)| id), &self.within)),
                Kind::Lock => clusters.flat_map(locks).collect(),
                Kind::Server => to_strings(state.servers.keys().chain(seen.members.keys())),
                Kind::User => to_strings(state.users.keys()),
                Kind::Status | Kind::Verdict => vec![String::new()],
                Kind::Unspecified => Vec::new(),
            }
        })
    }

    /// Reads one object from the replicated state and converts it to its protobuf message. Returns
    /// `None` if the object no longer exists or does not match the watch's filters.
    pub(super) async fn view(
        &self,
        kind: Kind,
        id: &str,
        (seen, stale): &Group,
        digests: &mut Digests,
    ) -> Option<Item> {
        let (server, store) = (&self.server, &self.server.store);
        match kind {
            Kind::Node => self.nodes.view_with(server, &id.into(), nodes::wire::render_with, digests).map(Item::Node),
            Kind::Cluster => clusters::wire::read(store, &ClusterId::from(id)).ok().map(Item::Cluster),
            Kind::Token => tokens::find(server, &id.into()).map(Item::Token),
            Kind::Lock => store.read(|state| lock(state, id)),
            Kind::Server => {
                let id: u64 = id.parse().ok()?;
                let present = store.read(|state| servers::wire::items(state, seen, ServerSelection::Present));
                present.into_iter().find(|server| server.id == id).map(Item::Server)
            }
            Kind::User => {
                store.read(|state| Some(Item::User(users::api::render_user(state, id, state.users.get(id)?))))
            }
            Kind::Status => {
                let cluster = self.cluster.as_ref().map_or("", |(_, name)| name);
                Some(Item::Status(fleet::api::render(server, (seen, *stale), cluster, (self.role, &self.within))))
            }
            Kind::Verdict => {
                let access = (self.role, &self.within);
                let status = fleet::api::render(server, (seen, *stale), "", access);
                Some(Item::Verdict(fleet::api::verdict::evaluate(server, &status, access, None).await))
            }
            Kind::Unspecified => None,
        }
    }
}

fn to_strings(ids: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
    ids.into_iter().map(|id| id.to_string()).collect()
}

/// Returns the ids of a cluster's locks, such as those that serialise `kubeadm init` and etcd
/// joins.
fn locks(cluster: &ClusterId) -> impl Iterator<Item = String> {
    lock::KINDS.into_iter().map(move |kind| format!("{cluster}/{kind}"))
}

fn lock(state: &State, id: &str) -> Option<Item> {
    let (cluster, kind) = id.split_once('/')?;
    let kind = lock::KINDS.into_iter().find(|known| known.to_string() == kind)?;
    Some(Item::Lock(lock::render(state, state.clusters.get(&ClusterId::from(cluster))?, kind)))
}

/// Computes the digest that a watch compares to decide whether to resend an object. Clock readings
/// and Raft log positions are excluded because they change constantly.
pub(super) fn digest(item: &Item) -> [u8; 32] {
    let steady = |server: &mut ServerView| {
        (server.index, server.last_contact_age_ms, server.clock_offset_ms) = (None, None, None)
    };
    let mut bytes = Vec::new();
    match item {
        Item::Server(server) => {
            let mut server = server.clone();
            steady(&mut server);
            Item::Server(server).encode(&mut bytes);
        }
        Item::Status(status) => {
            let mut status = status.clone();
            status.servers.iter_mut().for_each(steady);
            (status.server_time, status.applied_index) = (None, 0);
            Item::Status(status).encode(&mut bytes);
        }
        other => other.encode(&mut bytes),
    }
    Sha256::digest(bytes).into()
}
