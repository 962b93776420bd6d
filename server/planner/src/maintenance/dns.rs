//! The DNS gate, which applies to every job that restarts a kubelet without a drain.
//!
//! Before Kubernetes 1.35, a kubelet that starts reports its Pods as not Ready until their next readiness probe
//! (KEP-4781). The replicas are therefore spread first, and no two of their Nodes restart at once.

use muster_state::{
    Message, State,
    ca_rotation::record::RotationPass,
    disruption::{Disruption, Override, rules},
    maintenance::record::Stage,
    message::ToMessage as _,
    record::{Cluster, JobKind, JobKinds, Operation, OperationStep},
};

use super::DnsView;

/// The work for which the leader's node syncs must observe the DNS replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DnsNeed {
    /// When the work began, in Unix milliseconds. The leader moves at most one replica for it.
    pub since_ms: u64,
    /// Whether replicas that share a Node are spread now.
    pub spreads: bool,
    overrides: &'static [Override],
}

/// Checks whether the gate applies to a job of this kind, if its node is not drained.
pub(super) fn concerns(job: JobKind) -> bool {
    Disruption::of(job) == Some(Disruption::RestartKubelet)
}

/// Checks whether a pass of a CA rotation has yet to restart its first node, and first spreads the replicas. An undo
/// and a replacement without an overlap do not, because they may be what repairs the cluster.
pub(super) fn precedes_rotation(cluster: &Cluster) -> bool {
    let rotation = cluster.pki.rotation.as_ref();
    rotation.is_some_and(|rotation| rotation.pass != RotationPass::Replace && !rotation.is_undone)
        && cluster.rolling_rotation().is_some()
        && cluster.maintenance.stage() == Some(Stage::Check)
}

/// Returns the work that needs the gate now, if any.
#[must_use]
pub fn need(state: &State, cluster: &Cluster) -> Option<DnsNeed> {
    need_of_rollout(state, cluster)
        .or_else(|| state.open_operations(&cluster.id).find_map(need_of_operation))
        .or_else(|| need_of_drains(cluster))
}

fn need_of_rollout(state: &State, cluster: &Cluster) -> Option<DnsNeed> {
    let record = &cluster.maintenance;
    let need = DnsNeed { since_ms: record.stage_ms(), spreads: true, overrides: record.running()?.overrides() };
    if cluster.rolling_rotation().is_some() {
        return Some(DnsNeed { spreads: precedes_rotation(cluster), ..need });
    } else if record.stage() != Some(Stage::Kubelets) || cluster.rolling_generation().is_none() {
        return None;
    }
    let needs = cluster.needs();
    let restarts = |jobs: JobKinds| jobs.contains(JobKind::UpdateKubeconfigs) || jobs.contains(JobKind::ConvertKubelet);
    state.nodes_of(&cluster.id).any(|node| restarts(needs(node))).then_some(need)
}

/// Returns the need of a rollout to know the replicas' Nodes, which it drains last.
fn need_of_drains(cluster: &Cluster) -> Option<DnsNeed> {
    let record = &cluster.maintenance;
    Some(DnsNeed { since_ms: record.stage_ms(), spreads: false, overrides: record.running()?.overrides() })
}

fn need_of_operation(operation: &Operation) -> Option<DnsNeed> {
    let restarts = |step| matches!(step, OperationStep::Job(job) if concerns(job));
    let mut pending = operation.targets.values().filter(|target| target.outcome.is_none() && !target.is_urgent);
    let target = pending.find(|target| target.step().is_some_and(restarts))?;
    Some(DnsNeed { since_ms: operation.created_ms, spreads: true, overrides: operation.overrides(target) })
}

impl DnsNeed {
    /// Returns why no replica may be evicted now, if there is a reason.
    #[must_use]
    pub fn why_eviction_waits(self, state: &State, cluster: &Cluster, now_ms: u64) -> Option<Message> {
        // Without a controller manager, an evicted replica stays an endpoint.
        if !state.are_leases_renewed(cluster) {
            return Some(state.lease_wait(cluster));
        }
        let mut rules = rules(Disruption::Evict, self.overrides);
        rules.find_map(|rule| state.violation(rule, cluster, None, now_ms)).map(|blocker| blocker.to_message())
    }
}

/// Returns what the last node sync shows about the replicas.
pub(super) fn view(state: &State, cluster: &Cluster, now_ms: u64) -> DnsView {
    let record = &cluster.maintenance;
    // Without the API, a restart may be the cure, and nothing could be moved.
    let Some(need) = need(state, cluster).filter(|need| need.spreads && cluster.is_connected()) else {
        return DnsView::Spread;
    };
    if !record.has_fresh_sync(now_ms) || record.sync_started_ms < need.since_ms {
        DnsView::Unknown
    } else if record.gate.dns_wait.is_empty() {
        DnsView::Spread
    } else {
        DnsView::Moving
    }
}
