//! Finds what would hold back the drains of a request, for its dry run.

use std::collections::BTreeMap;

use muster_model::maintenance::drain::DrainOptions;
use muster_proto::admin::v1::Operation;
use muster_state::{
    State,
    command::{MaintainNodes, NodeAction},
    disruption::{Disruption, Override},
    record::Cluster,
};

use crate::{
    context::Server,
    maintenance::{kubernetes::preflight::inspect_pods, rollout_plan::blocked_drains},
};

/// Inspects the cluster of `operation`, which `command` would start, and adds the Pods that would block
/// its drains to its waits.
pub(super) async fn add(server: &Server, command: &MaintainNodes, operation: &mut Operation) {
    use NodeAction::{Drain, Patch, PatchRuntime, PatchSecurity, Reboot};
    if !matches!(command.action, Drain | Reboot | Patch | PatchSecurity | PatchRuntime) {
        return;
    }
    if !matches!(command.action, Drain | Reboot) {
        // A patch first waits only for its downloads, so its operation does not report this yet.
        let now_ms = server.store.now_ms();
        let blocker = server.store.read(|state| policy_blocker(state, command, operation, now_ms));
        operation.waits.extend(blocker);
    }
    let found = server.store.read(|state| {
        let cluster = state.cluster_named(&operation.cluster)?;
        Some((Box::new(cluster.clone()), effective_options(state, cluster, command)))
    });
    let Some((cluster, drained)) = found else { return };
    match Box::pin(inspect_pods(server, &cluster)).await {
        Ok(inspection) => operation.waits.extend(blocked_drains(&drained, &inspection).iter().map(ToString::to_string)),
        Err(why) => operation.waits.push(format!("the Pods that would block a drain are unknown: {why}")),
    }
}

/// Returns the drain options of the command's nodes in `cluster`, by node name.
fn effective_options(state: &State, cluster: &Cluster, command: &MaintainNodes) -> BTreeMap<String, DrainOptions> {
    let nodes = state.nodes_of(&cluster.id).filter(|node| command.nodes.contains(&node.id));
    nodes.filter_map(|node| Some((node.label(), command.drain.or(&cluster.pool_of(node)?.drain)))).collect()
}

/// Returns why the disruption policy would hold back the drain of one of the operation's nodes now.
fn policy_blocker(state: &State, command: &MaintainNodes, operation: &Operation, now_ms: u64) -> Option<String> {
    let overrides = [if command.now { Override::Now } else { Override::Requested }];
    let cluster = state.cluster_named(&operation.cluster)?;
    let mut nodes = state.nodes_of(&cluster.id).filter(|node| command.nodes.contains(&node.id));
    nodes.find_map(|node| {
        let why = state.blocker(node, Disruption::Evict, &overrides, now_ms)?;
        Some(format!("the drain of {} would wait: {why}", node.label()))
    })
}
