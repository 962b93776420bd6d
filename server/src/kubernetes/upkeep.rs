//! Follows the version that a linked cluster runs, and sets again what was undone in it.

use std::{convert::Infallible, time::Duration};

use http::Method;
use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client, ResourceExt as _, api::ListParams};
use muster_cluster::claim;
use muster_kubeadm::rbac::KUBEADMS_APPROVALS;
use muster_state::{
    ClusterId, NodeName, State,
    command::RecordKept,
    record::{JobKind, Node as Record},
};

use super::{
    call::{answer, object, raw},
    trouble::Trouble,
};
use crate::{ledger::Ledger, operations::cluster_version};

/// How often kubeadm's bindings are looked for.
const TICK: Duration = Duration::from_secs(30);
/// The label of control planes. No kubelet may set it.
const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";

/// Has the cluster's version follow its control planes. `answered` is that of the one API server
/// which was asked. Others may be older, so the Nodes of control planes that are not Muster's count
/// too.
pub(super) async fn follow(client: &Client, ledger: &Ledger, id: &ClusterId, answered: String) -> Result<(), Trouble> {
    let due = |others: &[String]| ledger.read(|state| cluster_version::follow(state, state.clusters.get(id)?, others));
    let mut others = vec![answered];
    if due(&others).is_none() {
        return Ok(());
    }
    let (api, only) = (Api::<Node>::all(client.clone()), ListParams::default().labels(CONTROL_PLANE));
    let is_musters = |node: &Node| {
        let name = NodeName::parse(&node.name_any());
        let is_plane = |record: &Record| record.has_joined() && record.is_control_plane();
        name.is_ok_and(|name| ledger.read(|state| state.node_named(id, &name).is_some_and(is_plane)))
    };
    let planes = answer("Nodes of control planes", api.list(&only)).await?;
    let foreign = planes.into_iter().filter(|node| node.labels().contains_key(CONTROL_PLANE) && !is_musters(node));
    others.extend(foreign.filter_map(|node| Some(node.status?.node_info?.kubelet_version)));
    if let Some(command) = due(&others)
        && let Err(err) = ledger.propose(command).await
    {
        tracing::debug!(cluster = %id, err = %err, "the version of a cluster was not recorded");
    }
    Ok(())
}

/// Deletes kubeadm's bindings that approve certificates whenever they are back, while no custodian
/// can. The link of a cluster that an earlier Muster made may lack the right, and then does
/// nothing.
pub(super) async fn keep_approvals(client: &Client, ledger: &Ledger, id: &ClusterId) -> Result<Infallible, Trouble> {
    let is_due = |state: &State| {
        state.clusters.get(id).is_some_and(|cluster| cluster.needs_muster_for_renewals())
            && state.custodian_for(id, JobKind::KeepCluster, |node| node.attached.is_some()).is_none()
    };
    loop {
        tokio::time::sleep(TICK).await;
        for name in KUBEADMS_APPROVALS.into_iter().filter(|_| ledger.read(is_due)).collect::<Vec<_>>() {
            match take_away(client, name).await {
                Ok(since) => tell(ledger, id, format!("ClusterRoleBinding {name} was back since {since}")).await?,
                Err(trouble) if matches!(trouble, Trouble::Absent) || trouble.is_forbidden() => {}
                Err(other) => return Err(other),
            }
        }
    }
}

/// Deletes a ClusterRoleBinding, and gives the time at which it was made.
async fn take_away(client: &Client, name: &str) -> Result<String, Trouble> {
    let path = format!("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/{name}");
    let found = object(client, &path).await?;
    raw(client, Method::DELETE, &path, None).await?;
    Ok(claim::word(found["metadata"]["creationTimestamp"].as_str().unwrap_or_default()))
}

/// Adds the event about something that was set again.
pub(super) async fn tell(ledger: &Ledger, id: &ClusterId, set_again: String) -> Result<(), Trouble> {
    ledger.propose(RecordKept { cluster: id.clone(), nodes: Vec::new(), set_again }).await?;
    Ok(())
}
