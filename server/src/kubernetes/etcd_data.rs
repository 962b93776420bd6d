//! Probes the identity and the revision of a cluster's etcd data. The state machine compares them
//! with what it has recorded.

use std::convert::Infallible;

use futures_util::future::join_all;
use kube::{Client, core::PartialObjectMeta};
use muster_model::{claim::word, etcd::DataIdentity};
use muster_state::{ClusterId, command::ObserveEtcdData};
use tokio::time::sleep;

use super::{
    access::{self, Access},
    error::LinkError,
    health,
    http_calls::{find, parse_list},
    task::Shared,
};
use crate::{context::Server, store::ProposeError};

/// A consistent list. Unlike a single object, it has etcd's current revision as its resource version,
/// whichever member serves it.
const KUBE_SYSTEM: &str = "/api/v1/namespaces?fieldSelector=metadata.name%3Dkube-system";

/// The highest revision that this leader has seen. Recording each one would fill the Raft log.
#[derive(Default)]
pub(super) struct HighestRevision {
    /// The value of `EtcdData::resets` to which `revision` belongs.
    resets: u64,
    revision: u64,
}

/// Returns a command without findings. Call this before a probe begins.
pub(super) fn begin(server: &Server, id: &ClusterId) -> ObserveEtcdData {
    let known =
        server.store.read(|state| state.clusters.get(id).map(|it| (it.etcd_data.resets, it.etcd_data.revision)));
    let (resets, floor) = known.unwrap_or_default();
    ObserveEtcdData { cluster: id.clone(), resets, identity: DataIdentity::default(), revision: 0, floor }
}

/// Commits a probe's findings, if they add anything to the state.
pub(super) async fn record(server: &Server, probe: ObserveEtcdData) -> Result<(), ProposeError> {
    let now_ms = server.store.now_ms();
    if server.store.read(|state| probe.is_due(state, now_ms)) { server.store.propose(probe).await } else { Ok(()) }
}

/// Probes the data through the Kubernetes API. Returns only if a result cannot be committed to the
/// Raft log.
pub(super) async fn monitor(
    shared: &Shared,
    access: &Access,
    client: &Client,
    highest: &mut HighestRevision,
) -> Result<Infallible, LinkError> {
    let server = &shared.server;
    loop {
        let mut probe = begin(server, &shared.id);
        if highest.resets == probe.resets {
            probe.floor = probe.floor.max(highest.revision);
        }
        let mut found = read(client, &probe).await;
        if found.as_ref().is_some_and(|found| is_mismatch(server, found)) {
            found = Box::pin(confirm(shared, access, client, &probe)).await;
        }
        if let Some(found) = found {
            *highest = HighestRevision { resets: found.resets, revision: found.floor.max(found.revision) };
            record(server, found).await?;
        }
        sleep(health::interval(true)).await;
    }
}

fn is_mismatch(server: &Server, probe: &ObserveEtcdData) -> bool {
    server.store.read(|state| probe.mismatch(state).is_some())
}

/// Adds the UID of `kube-system` and the revision to `probe`. Returns `None` if they cannot be read,
/// for example because an imported kubeconfig lacks the permission.
async fn read(client: &Client, probe: &ObserveEtcdData) -> Option<ObserveEtcdData> {
    let (namespaces, list) = parse_list::<PartialObjectMeta>(find(client, KUBE_SYSTEM).await.ok()??).ok()?;
    let kube_system_uid = word(namespaces.first()?.metadata.uid.as_deref()?);
    let revision = list.resource_version?.parse().ok()?;
    Some(ObserveEtcdData {
        identity: DataIdentity { kube_system_uid, ..DataIdentity::default() },
        revision,
        ..probe.clone()
    })
}

/// Repeats `probe` on each managed control plane, or through `link` if there is none, and returns the
/// first mismatch. The endpoint alone proves nothing, because it can lead to a machine that a restore
/// has superseded.
async fn confirm(shared: &Shared, access: &Access, link: &Client, probe: &ObserveEtcdData) -> Option<ObserveEtcdData> {
    let mut planes =
        shared.server.store.read(|state| Some(access::destinations(state, state.clusters.get(&shared.id)?)))?;
    planes.retain(|destination| !destination.node_name.is_empty());
    let clients: Vec<Client> = match planes.is_empty() {
        true => vec![link.clone()],
        false => planes.into_iter().filter_map(|destination| Some(access.client(destination).ok()?.client)).collect(),
    };
    let found = join_all(clients.iter().map(|client| read(client, probe))).await;
    found.into_iter().flatten().find(|found| is_mismatch(&shared.server, found))
}
