//! Drains Nodes and inspects the cluster as maintenance requires, and records the results. A
//! failure is recorded and does not close the leader's connection to the cluster.

mod addon_changes;
mod blocking_pods;
mod dns;
pub(crate) mod drain;
pub mod encryption;
pub(crate) mod gates;
pub(crate) mod object_gates;
pub(crate) mod plan;
pub(crate) mod pod;
pub(crate) mod preflight;
pub(crate) mod probe;
pub(crate) mod publish;

use std::{collections::BTreeSet, convert::Infallible, time::Duration};

use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use muster_model::maintenance::drain::{Drained, NAMES_MAX};
use muster_planner::maintenance::MaintenancePlan;
use muster_state::{
    ClusterId, State,
    command::{RecordDrain, RecordInspection},
    maintenance::record::Step,
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::context::Server;
use crate::kubernetes::{error::LinkError, etcd::Observer, http_calls::list, nodes::NodeCache};
use crate::store::FullScans;

/// The minimum interval between plans. One plan thus covers a burst of changes.
const BUSY_INTERVAL: Duration = Duration::from_millis(100);
/// The polling interval outside maintenance, which detects machines that newly need a reboot.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);

/// Drains Nodes and inspects the cluster whenever maintenance requires it. Returns only if a result
/// cannot be committed to the Raft log.
pub(crate) async fn reconcile(
    client: &Client,
    server: &Server,
    id: &ClusterId,
    cache: &Mutex<NodeCache>,
) -> Result<Infallible, LinkError> {
    let store = &server.store;
    let (mut watch, mut etcd) = (store.watch_cluster(id), Observer::new(server, id));
    let (mut next_plan, mut reader) = (Instant::now(), drain::NodeReader::new(cache));
    let (mut spreader, mut scans) = (dns::Spreader::default(), FullScans::default());
    loop {
        if Instant::now() >= next_plan {
            let interval = Box::pin(plan::plan_automatically(server, id)).await?;
            next_plan = Instant::now() + interval;
        }
        let started_ms = store.now_ms();
        let due = store.read(|state| {
            let cluster = state.clusters.get(id)?;
            let coverage = scans.next(state.node_count(id));
            let planned = muster_planner::maintenance::plan_covering(state, cluster, coverage, started_ms)?;
            let next_poll = Instant::now() + Duration::from_millis(planned.next_poll_in_ms(cluster, started_ms));
            let MaintenancePlan { nodes, plan, .. } = planned;
            // Only a list that began after a restore or a reboot shows its result.
            let mut cycles = nodes.iter().filter_map(|node| node.maintenance.cycle.as_ref());
            if cluster.maintenance.cordon_check.is_some() || cycles.any(|cycle| cycle.step == Step::Returning) {
                reader.require_list();
            }
            let key_check = plan.key_check.map(|at| nodes[at].id.clone());
            let leaving = nodes.iter().filter(|node| node.maintenance.removal.is_some()).map(|node| node.label());
            let sync = plan.sync.then(|| {
                (muster_planner::maintenance::node_sync(state, cluster, started_ms), leaving.collect::<Vec<String>>())
            });
            Some((sync, plan.inspection, key_check, next_poll))
        });
        let Some((sync, inspects, key_check, next_poll)) = due else {
            etcd = Observer::new(server, id);
            let _ = timeout(IDLE_INTERVAL, watch.changed()).await;
            sleep(BUSY_INTERVAL).await;
            continue;
        };
        if let Some((sync, leaving)) = sync {
            let result = async {
                let found = Box::pin(drain::sync(client, &sync, &leaving, &mut reader)).await?;
                Box::pin(observe_dns(client, server, id, &mut spreader, found)).await
            };
            let result = result.await.map_err(|error: LinkError| error.to_string());
            store.propose(RecordDrain { cluster: id.clone(), sync, started_ms, result }).await?;
        }
        if inspects {
            let started_ms = store.now_ms();
            let result = Box::pin(preflight::inspect(client, &mut etcd)).await.map_err(|error| error.to_string());
            store.propose(RecordInspection { cluster: id.clone(), started_ms, result }).await?;
        }
        if let Some(node) = key_check {
            Box::pin(encryption::check_update(server, id, node)).await?;
        }
        sleep(BUSY_INTERVAL).await;
        let _ = timeout_at(next_poll, watch.changed()).await;
    }
}

/// Adds to `found` the Nodes with a DNS replica, and what kubelets wait for until those are spread, if any work needs that.
async fn observe_dns(
    client: &Client,
    server: &Server,
    id: &ClusterId,
    spreader: &mut dns::Spreader,
    mut found: Drained,
) -> Result<Drained, LinkError> {
    let store = &server.store;
    let need_in = |state: &State| muster_planner::maintenance::dns::need(state, state.clusters.get(id)?);
    let Some(need) = store.read(need_in) else { return Ok(found) };
    let replicas = list::<Pod>(client, &pod::dns_replicas()).await?;
    if need.spreads {
        let now_ms = store.now_ms();
        let held = |state: &State| match need_in(state).zip(state.clusters.get(id)) {
            Some((current, cluster)) if current == need => {
                need.why_eviction_waits(state, cluster, now_ms).map(|why| why.to_string())
            }
            _ => Some("the work has changed".to_owned()),
        };
        // While kube-proxy or CoreDNS is not ready, a replica that moves may not start again.
        let broken = found.addons.as_ref().map(|problem| problem.message.clone());
        let held = || broken.or_else(|| store.read(held));
        found.dns_wait = spreader.step(client, need.since_ms, &replicas, held).await?;
    }
    let nodes = replicas.iter().filter(|it| !pod::is_terminating(it)).map(pod::node_name).filter(|it| !it.is_empty());
    found.dns_nodes = BTreeSet::from_iter(nodes).into_iter().take(NAMES_MAX).map(str::to_owned).collect();
    Ok(found)
}
