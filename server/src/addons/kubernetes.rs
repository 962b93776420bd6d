//! Applies a cluster's add-ons with administrator credentials, and checks their workloads with the
//! leader's own. A failure is recorded and does not close the leader's connection to the cluster.

mod apply;
mod objects;
pub(super) mod plan;

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use kube::Client;
use muster_state::{
    ClusterId, State,
    command::RecordAddon,
    join::failure::backoff_ms,
    record::{Addon, AddonInputs, AddonPhase, Cluster},
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use self::apply::{Attempt, Incomplete};
use crate::{
    context::{Server, cpu_bound},
    kubernetes::{access::is_simulated, error::LinkError, health, nodes::NodeCache},
    maintenance::kubernetes::gates::{self, Excused},
};

/// The interval between checks whether an attempt has become due without a change of the cluster's record.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of attempts after which the delay stops growing while an add-on only waits for a hook.
const WAITING_BACKOFF_MAX: u32 = 2;
/// The minimum interval between records of an add-on whose phase stays the same. The reasons of a
/// failing Pod alternate.
const MESSAGE_INTERVAL: Duration = Duration::from_secs(30);

/// The leader's attempts to apply one revision of an add-on.
struct Retry {
    inputs: AddonInputs,
    attempt: Attempt,
    failures: u32,
    due_at: Instant,
}

/// Applies the cluster's add-ons whenever they need it, in order. One that fails does not hold up the
/// others. Returns only if a result cannot be committed to the Raft log.
pub(crate) async fn reconcile(server: &Server, id: &ClusterId) -> Result<Infallible, LinkError> {
    // By revision, so that a corrected add-on does not wait for the backoff.
    let mut retries: BTreeMap<u64, Retry> = BTreeMap::new();
    loop {
        let has_work = |state: &State| {
            let cluster = state.clusters.get(id)?;
            cluster.addons.iter().any(|addon| cluster.is_addon_due(addon)).then_some(())
        };
        server.store.until_in_cluster(id, has_work).await?;
        let next = server.store.read(|state| {
            let cluster = state.clusters.get(id)?;
            let due = || cluster.addons.iter().filter(|addon| cluster.is_addon_due(addon));
            retries.retain(|revision, retry| {
                due().any(|it| it.revision() == *revision && cluster.addon_inputs(it) == retry.inputs)
            });
            let is_ready = |addon: &&Addon| {
                retries.get(&addon.revision()).is_none_or(|retry| retry.due_at <= Instant::now())
                    && state.why_addon_waits(cluster, addon).is_none()
            };
            // The first attempt at a later add-on precedes the retries of earlier ones.
            let addon =
                due().filter(is_ready).min_by_key(|addon| retries.get(&addon.revision()).map(|it| it.due_at))?;
            Some((Box::new(cluster.clone()), addon.name.clone()))
        });
        let Some((cluster, addon)) = next.as_ref().and_then(|(cluster, name)| Some((cluster, cluster.addon(name)?)))
        else {
            sleep(POLL_INTERVAL).await;
            continue;
        };
        let (revision, inputs) = (addon.revision(), cluster.addon_inputs(addon));
        let new = || Retry { inputs: inputs.clone(), attempt: Attempt::default(), failures: 0, due_at: Instant::now() };
        let mut retry = retries.remove(&revision).unwrap_or_else(new);
        let (phase, message) = match cpu_bound(Box::pin(retry.attempt.run(server, cluster, addon))).await {
            Ok(()) if addon.is_handed_over || addon.content.workloads.is_empty() => (AddonPhase::Ready, String::new()),
            Ok(()) => (AddonPhase::Progressing, String::new()),
            Err(incomplete) => {
                retry.failures += 1;
                let (phase, failures, why) = match incomplete {
                    Incomplete::Waiting(why) => (AddonPhase::Pending, retry.failures.min(WAITING_BACKOFF_MAX), why),
                    Incomplete::Failed(why) => (AddonPhase::Failed, retry.failures, why),
                };
                retry.due_at = Instant::now() + Duration::from_millis(backoff_ms(failures));
                retries.insert(revision, retry);
                (phase, why)
            }
        };
        if (addon.phase, &addon.message, &addon.inputs) != (phase, &message, &inputs) {
            let command = RecordAddon { cluster: id.clone(), revision, applied_with: Some(inputs), phase, message };
            server.store.propose(command).await?;
        }
    }
}

/// Checks the workloads of the applied add-ons periodically, and records changes. Returns only if a
/// result cannot be committed to the Raft log.
pub(crate) async fn monitor(
    client: &Client,
    server: &Server,
    id: &ClusterId,
    cache: &Mutex<NodeCache>,
) -> Result<Infallible, LinkError> {
    let (mut watch, mut recorded_at) = (server.store.watch_cluster_record(id), Instant::now());
    let is_checked = |cluster: &Cluster, addon: &Addon| !addon.is_handed_over && !cluster.is_addon_due(addon);
    loop {
        let found = server.store.until_in_cluster(id, |state| {
            let cluster = state.clusters.get(id)?;
            let checked = cluster.addons.iter().filter(|addon| is_checked(cluster, addon));
            let checked = checked.map(|it| (it.revision(), it.phase, it.message.clone(), it.content.workloads.clone()));
            let checked: Vec<_> = checked.collect();
            (!checked.is_empty()).then(|| (checked, is_simulated(state, cluster)))
        });
        let ((addons, is_simulated), mut are_ready) = (found.await?, true);
        let nodes = {
            let cache = cache.lock();
            cache.unavailable().map(|it| (it.not_ready, cache.without_network_plugin()))
        };
        for (revision, before, old_message, workloads) in addons {
            let Some((not_ready, without_plugin)) = &nodes else { break };
            let excused = Excused { not_ready, without_plugin, leaving: &[] };
            // Simulated machines run no Pods.
            let workloads = if is_simulated { &[][..] } else { &workloads };
            let (phase, message) = match Box::pin(gates::workloads(client, workloads, excused)).await {
                Ok(None) => (AddonPhase::Ready, String::new()),
                Ok(Some(problem)) if problem.is_failing => (AddonPhase::Degraded, problem.message),
                Ok(Some(problem)) => (before.min(AddonPhase::Progressing), problem.message),
                Err(error) => (before.min(AddonPhase::Progressing), format!("its workloads cannot be read: {error}")),
            };
            are_ready &= phase == AddonPhase::Ready;
            let is_news =
                message != old_message && (old_message.is_empty() || recorded_at.elapsed() >= MESSAGE_INTERVAL);
            if phase != before || is_news {
                server
                    .store
                    .propose(RecordAddon { cluster: id.clone(), revision, applied_with: None, phase, message })
                    .await?;
                recorded_at = Instant::now();
            }
        }
        sleep(POLL_INTERVAL).await;
        let interval = if are_ready && nodes.is_some() { health::interval(true) } else { POLL_INTERVAL };
        let _ = timeout(interval, watch.changed()).await;
    }
}
