//! State machine commands for etcd backup.

pub(crate) mod identity;
pub(crate) mod pins;

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{JobArgument, restore::SnapshotJob};
use serde::{Deserialize, Serialize};

use super::{HOUR_MS, is_snapshot_id};
use crate::{
    Change, ClusterId, NodeId, Reason, Refusal, State,
    conflict::NewWork,
    jobs::commands::check_agent_supports,
    message::{Message, msg},
    record::{Cluster, DiscardedSnapshot, Job, JobInput, JobKind, Snapshot, SnapshotContent, SnapshotKey},
    state::Context,
};

const DAY_MS: u64 = 24 * HOUR_MS;
/// The number of a cluster's newest snapshots that are kept regardless of age.
const NEWEST_KEPT: usize = 6;

/// Requests an etcd snapshot from a control-plane node. If an earlier snapshot was requested but
/// never arrived, it is recorded as failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BeginSnapshot {
    /// The cluster.
    pub cluster: ClusterId,
    /// The control-plane node that takes the snapshot.
    pub node: NodeId,
    /// A new key pair that is used only for this snapshot.
    pub key: SnapshotKey,
    /// Whether to copy the member's data even if it has no quorum or is not running.
    pub without_quorum: bool,
}

impl BeginSnapshot {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { cluster: id, node: taker, key, without_quorum } = self;
        let (cluster, node) = (state.cluster(&id)?, state.node(&taker)?);
        if !state.joined_control_planes(&id).any(|other| other.id == taker) {
            let problem = msg::snapshot_needs_control_plane();
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        check_agent_supports(node, JobKind::TakeSnapshot)?;
        state.check_sealed([&key.secret])?;
        if !is_snapshot_id(&key.id) || cluster.snapshots.keys().any(|other| other.id == key.id) {
            return Err(Refusal::invalid("key", msg::invalid_snapshot_key()));
        }
        if state.snapshot_in_progress(cluster, context.now_ms).is_some() {
            return Err(Refusal::Exists { kind: "job".into(), name: JobKind::TakeSnapshot.to_string() });
        }
        state.drop_tasks(&id, |job, _| job.kind == JobKind::TakeSnapshot);
        let input = JobInput::Task(JobArgument::Snapshot(SnapshotJob { id: key.id.clone(), without_quorum }));
        state.add_job(state.permit(&taker, JobKind::TakeSnapshot, &[])?, |job| Job { input, ..job });
        let Cluster { snapshots, etcd_data, .. } = state.cluster_mut(&id)?;
        etcd_data.revision_before_snapshot = etcd_data.revision;
        if snapshots.pending.replace(key).is_some() {
            (snapshots.failures, snapshots.problem) =
                (snapshots.failures.saturating_add(1), msg::snapshot_not_received());
        }
        snapshots.requested_ms = context.now_ms;
        state.changes.push(Change::Cluster(id));
        Ok(())
    }
}

/// Records that a voter has stored a new etcd snapshot and verified the node's signature. Also
/// prunes older snapshots. A snapshot without quorum is discarded if its revision is below that of
/// the newest snapshot, unless it is suspect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordSnapshot {
    /// The control-plane node that took the snapshot.
    pub node: NodeId,
    /// The snapshot's ID, which is its public encryption key in hex.
    pub id: String,
    /// The size, checksum and etcd revision of the snapshot.
    pub content: SnapshotContent,
    /// The ID of the voter that stored the file.
    pub server: u64,
    /// The maximum total size of all etcd snapshots in bytes, as configured on the voter that
    /// stored this snapshot.
    pub ceiling_bytes: u64,
}

impl RecordSnapshot {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { node, id, content, server, ceiling_bytes } = self;
        let place = state.check_snapshot(&node, &id, content.bytes, ceiling_bytes)?.clone();
        let without_quorum = state.node(&node)?.snapshot_job(&id).is_some_and(|job| job.without_quorum);
        let suspect = state.judge_snapshot(&place.cluster, &content, without_quorum);
        let cluster = state.cluster(&place.cluster)?;
        // The revisions of other data are not comparable.
        let newest =
            state.newest_snapshot(cluster).filter(|it| !suspect && it.taken_ms >= cluster.etcd_data.accepted_ms);
        let is_outdated = without_quorum && newest.is_some_and(|newest| content.revision < newest.content.revision);
        let Some(cluster) = state.clusters.get_mut(&place.cluster) else { return Ok(()) };
        let (snapshots, published) = (&mut cluster.snapshots, &cluster.configuration.published);
        let Some(key) = snapshots.pending.take() else { return Ok(()) };
        state.changes.push(Change::Cluster(place.cluster.clone()));
        if is_outdated {
            snapshots.discarded = Some(DiscardedSnapshot { id, revision: content.revision });
            return Ok(());
        }
        let (number, taken_ms) = (snapshots.kept.last().map_or(1, |last| last.number + 1), snapshots.requested_ms);
        let (node, generation, servers) = (place.name, published.number, [server].into());
        let pins = BTreeSet::new();
        snapshots.kept.push(Snapshot {
            number,
            key,
            taken_ms,
            node,
            content,
            generation,
            without_quorum,
            servers,
            suspect,
            pins,
            drill: None,
        });
        if snapshots.generations.iter().all(|other| other.number != generation) {
            snapshots.generations.push(published.clone());
        }
        (snapshots.failures, snapshots.problem) = (0, Message::default());
        // Pruning now could delete the snapshot that a user is about to restore.
        if !without_quorum {
            state.prune_snapshots(&place.cluster, ceiling_bytes, context.now_ms);
        }
        Ok(())
    }
}

/// Corrects the record of which etcd snapshots a server stores.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordSnapshotCopies {
    /// The ID of the server.
    pub server: u64,
    /// Whether the server has a copy of each snapshot, by snapshot key ID. Unknown IDs are ignored.
    pub copies: BTreeMap<String, bool>,
}

impl RecordSnapshotCopies {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        for cluster in state.clusters.values_mut() {
            let mut is_changed = false;
            for snapshot in &mut cluster.snapshots.kept {
                is_changed |= match self.copies.get(&snapshot.key.id) {
                    Some(true) => snapshot.servers.insert(self.server),
                    Some(false) => snapshot.servers.remove(&self.server),
                    None => false,
                };
            }
            state.changes.extend(is_changed.then(|| Change::Cluster(cluster.id.clone())));
        }
        Ok(())
    }
}

/// Authorises and audits sending an etcd snapshot and its cluster's keys to a user, or to the
/// target of a restore. A voter sends them only after this command is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseSnapshot {
    /// The cluster.
    pub cluster: ClusterId,
    /// The number of the snapshot.
    pub number: u64,
    /// The SPIFFE ID of the user, or `node/ID`.
    pub caller: String,
    /// The node that receives the snapshot, or `None` for a user.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub node: Option<NodeId>,
}

impl ReleaseSnapshot {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { cluster, number, caller, node } = self;
        if let Some(node) = &node {
            if state.snapshot_to_restore(node)? != (&cluster, number) {
                return Err(Refusal::invalid("snapshot", msg::snapshot_download_not_allowed()));
            }
            state.recipient(node, &state.node(node)?.identity.key)?;
        }
        if !state.cluster(&cluster)?.snapshots.kept.iter().any(|snapshot| snapshot.number == number) {
            return Err(Refusal::not_found("snapshot", number));
        }
        let text = msg::snapshot_released(&number, &caller);
        state.event(true, Reason::SecretsReleased, text, Some(cluster), node);
        Ok(())
    }
}

impl State {
    /// Prunes the snapshots of cluster `id` by age. Then, while the snapshots of all clusters
    /// exceed `ceiling` bytes in total, drops the oldest of the cluster that uses the most space.
    /// Suspect snapshots go first, and no good one expires while a cluster's data has changed.
    pub(crate) fn prune_snapshots(&mut self, id: &ClusterId, ceiling: u64, now_ms: u64) {
        let bytes = |cluster: &Cluster| cluster.snapshots.kept.iter().map(|it| it.content.bytes).sum::<u64>();
        loop {
            let by_age = self.clusters.get(id).and_then(|cluster| {
                let mut may_go = self
                    .prunable_snapshots(cluster)
                    .filter(|it| it.suspect || NewWork::SnapshotExpiry.may_start(cluster, None));
                Some((cluster.id.clone(), may_go.find(|it| !is_retained(it, &cluster.snapshots.kept, now_ms))?.number))
            });
            let by_size = || {
                let oldest =
                    self.clusters.values().filter_map(|it| Some((it, self.prunable_snapshots(it).next()?.number)));
                let (cluster, number) = oldest.max_by_key(|(cluster, _)| bytes(cluster))?;
                (self.clusters.values().map(bytes).sum::<u64>() > ceiling).then(|| (cluster.id.clone(), number))
            };
            let Some((from, number)) = by_age.or_else(by_size) else { return };
            if let Some(cluster) = self.clusters.get_mut(&from) {
                cluster.snapshots.retain(|snapshot| snapshot.number != number);
            }
            self.changes.push(Change::Cluster(from));
        }
    }

    fn prunable_snapshots<'a>(&self, cluster: &'a Cluster) -> impl Iterator<Item = &'a Snapshot> + use<'a> {
        let staying = self.protected_snapshots(cluster);
        let suspect = cluster.snapshots.kept.iter().filter(|it| it.suspect);
        suspect.chain(cluster.snapshots.good()).filter(move |it| staying.iter().all(|stays| stays.number != it.number))
    }
}

/// Checks whether the retention policy keeps a snapshot: it is one of the newest, the last of its
/// hour within the past day, or the last of its day (UTC) within the past week. A snapshot without
/// quorum displaces no other, and is kept for a week, because it can undo a restore. A suspect
/// snapshot displaces only other suspect ones.
fn is_retained(snapshot: &Snapshot, all: &[Snapshot], now_ms: u64) -> bool {
    let displaces = |other: &&Snapshot| !other.without_quorum && (snapshot.suspect || !other.suspect);
    let later = || all.iter().filter(|other| other.number > snapshot.number).filter(displaces);
    let is_last_of = |span_ms: u64| later().all(|other| other.taken_ms / span_ms != snapshot.taken_ms / span_ms);
    let age_ms = now_ms.saturating_sub(snapshot.taken_ms);
    later().count() < NEWEST_KEPT
        || (age_ms < DAY_MS && is_last_of(HOUR_MS))
        || (age_ms < 7 * DAY_MS && (is_last_of(DAY_MS) || snapshot.without_quorum))
}
