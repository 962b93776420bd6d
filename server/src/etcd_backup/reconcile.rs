//! Keeps the etcd snapshots on this server's disk in sync with the replicated state. Fetches
//! missing snapshots, deletes unneeded ones, and reports which are stored here. Also deletes
//! snapshots when the Raft log needs the disk space.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use anyhow::Context as _;
use muster_state::{Change, State, command::RecordSnapshotCopies, etcd_backup::COPIES, record::Snapshot};

use super::{
    source::{other_holders, verify_local_copy},
    store::content,
};
use crate::{
    context::{
        Server,
        files::{MissingFile, Pacer, VERIFY_EVERY},
    },
    peers::backend::FileRequest,
};

/// A snapshot that this server should store.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Wanted {
    /// The snapshot's position among its cluster's stored snapshots, where 0 is the newest. The
    /// snapshot of a running restore also has rank 0, so that it is never evicted.
    rank: usize,
    snapshot: Snapshot,
}

/// Reconciles this server's etcd snapshot copies with the state until the server stops.
pub async fn keep(server: Server) {
    // Wait for this server's record: after a restore from a backup, its snapshots exist before the
    // record does.
    let is_known = |state: &State| state.servers.get(&server.id).map(drop);
    if server.store.until(|change| matches!(change, Change::Server(_)), is_known).await.is_err() {
        return;
    }
    if let Err(error) = server.snapshots.discard_leftovers().await {
        tracing::warn!(%error, "failed to delete partial etcd snapshots");
    }
    let watch = server.store.watch(|change| matches!(change, Change::Cluster(_) | Change::Server(_)));
    let mut pacer = Pacer::new("etcd snapshots", &server.snapshots.files, watch);
    let (mut last, mut verified) = (None, Instant::now());
    loop {
        let now = server.store.read(|state| wanted(state, server.id));
        if verified.elapsed() >= VERIFY_EVERY {
            for it in &now {
                verify_local_copy(&server, &it.snapshot).await;
            }
            verified = Instant::now();
        }
        if last.as_ref() != Some(&now) || pacer.is_due() {
            pacer.record(Box::pin(reconcile_once(&server, &now)).await);
            last = Some(now);
        }
        if !pacer.wait().await {
            return;
        }
    }
}

/// Returns the etcd snapshots that server `own` should store, with the pinned ones and the newest
/// good one of each cluster first, and suspect ones last. A server that is no longer assigned to store snapshots keeps its copies until enough
/// other servers have them.
fn wanted(state: &State, own: u64) -> Vec<Wanted> {
    let (is_keeper, mut all) = (state.snapshot_keepers().contains(&own), Vec::new());
    for cluster in state.clusters.values() {
        let mut rank = 0;
        for snapshot in cluster.snapshots.kept.iter().rev() {
            let copies = state.holders(snapshot).count();
            if is_keeper || (snapshot.servers.contains(&own) && copies <= COPIES) {
                let is_needed = cluster.is_restoring() && cluster.restore_snapshot() == Some(snapshot.number);
                let rank = match snapshot.suspect {
                    _ if is_needed || !snapshot.pins.is_empty() => 0,
                    true => usize::MAX,
                    false => rank,
                };
                all.push(Wanted { rank, snapshot: snapshot.clone() });
            }
            rank += usize::from(copies > 0 && !snapshot.suspect);
        }
    }
    all.sort_by_key(|it| it.rank);
    all
}

/// Selects the `wanted` snapshots that fit on the disk, leaving room for a future snapshot. Always
/// selects the newest snapshot of each cluster. `available` is the free space in bytes, and `local`
/// has the IDs of the snapshots already on disk.
fn fitting<'a>(wanted: &'a [Wanted], local: &BTreeSet<String>, available: i128) -> Vec<&'a Snapshot> {
    let bytes = |it: &Wanted| i128::from(it.snapshot.content.bytes);
    let used: i128 = wanted.iter().filter(|it| local.contains(&it.snapshot.key.id)).map(bytes).sum();
    let next = wanted.iter().filter(|it| it.rank == 0).map(bytes).max().unwrap_or_default();
    let mut budget = available + used - 2 * next;
    let fits = wanted.iter().filter(|it| {
        // A skipped snapshot must not use up space that smaller snapshots of other clusters could
        // have.
        let should_keep = it.rank == 0 || budget >= bytes(it);
        if should_keep {
            budget -= bytes(it);
        }
        should_keep
    });
    fits.map(|it| &it.snapshot).collect()
}

async fn reconcile_once(server: &Server, wanted: &[Wanted]) -> anyhow::Result<()> {
    let store = &server.snapshots;
    let listing = store.files.list().await?;
    let local = &listing.complete;
    let mut available = store.files.available_bytes().await?;
    // A partial copy already occupies some of the space that its snapshot needs.
    for it in wanted.iter().filter(|it| !local.contains(&it.snapshot.key.id)) {
        available += i128::from(store.files.work(&it.snapshot.key.id, |file| Ok(file.partial_bytes())).await?);
    }
    let fitting = fitting(wanted, local, available);
    // Read the state after the disk, so that it includes every snapshot that has started to arrive.
    let (pending, now) = server.store.read(|state| {
        let pending = state.clusters.values().filter_map(|cluster| cluster.snapshots.pending.as_ref());
        (pending.map(|key| key.id.clone()).collect::<BTreeSet<_>>(), self::wanted(state, server.id))
    });
    let is_in = |all: &[Wanted], id: &String| all.iter().any(|it| it.snapshot.key.id == *id);
    let should_keep = |id: &String| {
        pending.contains(id) || fitting.iter().any(|it| it.key.id == *id) || (is_in(&now, id) && !is_in(wanted, id))
    };
    let obsolete: Vec<String> = listing.all.iter().filter(|id| !should_keep(id)).cloned().collect();
    for id in obsolete {
        store.remove(&id).await?;
    }
    report_copies(server).await?;
    let mut outcome = Ok(());
    for snapshot in fitting.into_iter().filter(|snapshot| !local.contains(&snapshot.key.id)) {
        outcome = outcome.and(fetch(server, snapshot).await);
        report_copies(server).await?;
    }
    outcome
}

/// Updates the replicated state if its record of this server's snapshot copies differs from what is
/// on disk.
async fn report_copies(server: &Server) -> anyhow::Result<()> {
    // Read the state before the disk, because a file exists before the state lists it.
    let mut copies: BTreeMap<String, bool> = server.store.read(|state| {
        let all = state.clusters.values().flat_map(|cluster| &cluster.snapshots.kept);
        all.map(|it| (it.key.id.clone(), !it.servers.contains(&server.id))).collect()
    });
    let local = server.snapshots.files.list().await?.complete;
    copies.retain(|id, has| *has == local.contains(id));
    if !copies.is_empty() {
        server.store.propose(RecordSnapshotCopies { server: server.id, copies }).await?;
    }
    Ok(())
}

/// Copies a snapshot from the first server that has an intact copy.
async fn fetch(server: &Server, snapshot: &Snapshot) -> anyhow::Result<()> {
    let (store, number) = (&server.snapshots, snapshot.number);
    // The node may have started its upload here and finished it on another server.
    store.cancel_upload(&snapshot.key.id).await?;
    let missing = MissingFile {
        store: &store.files,
        name: &snapshot.key.id,
        content: content(snapshot),
        request: |id, offset| FileRequest::EtcdSnapshot { id, offset },
        reserved: 0,
    };
    let holders = other_holders(server, snapshot);
    let fetched = missing.fetch(server, &holders, "no other server has it".to_owned()).await;
    fetched.with_context(|| format!("copying etcd snapshot {number}"))
}

#[cfg(test)]
mod tests {
    use muster_state::{
        Bytes, Digest, NodeName, Sealed,
        record::{SealedSecret, SnapshotContent, SnapshotKey},
    };

    use super::*;

    fn mk_wanted(rank: usize) -> Wanted {
        let secret = SealedSecret { revision: 1, sealed: Sealed { epoch: 1, format: 1, bytes: Bytes::default() } };
        let content = SnapshotContent {
            bytes: 10,
            sha256: Digest([0; 32]),
            revision: 1,
            kubernetes_version: String::new(),
            etcd_version: String::new(),
            simulated: false,
            stale_pki: Vec::new(),
            identity: muster_model::etcd::DataIdentity::default(),
        };
        let (key, node) = (SnapshotKey { id: rank.to_string(), secret }, NodeName::parse("cp1").unwrap());
        Wanted {
            rank,
            snapshot: Snapshot {
                number: 1,
                key,
                taken_ms: 0,
                node,
                content,
                generation: 1,
                without_quorum: false,
                servers: BTreeSet::new(),
                suspect: false,
                pins: BTreeSet::new(),
                drill: None,
            },
        }
    }

    #[test]
    fn low_disk_space_evicts_older_snapshots_but_keeps_newest() {
        let (wanted, local) = ([0, 1, 2].map(mk_wanted), ["0", "1", "2"].map(str::to_owned).into());
        let kept = [20, 19, 0, -1_000].map(|available| fitting(&wanted, &local, available).len());
        assert_eq!(kept, [3, 2, 1, 1]);
        assert_eq!(fitting(&wanted, &BTreeSet::new(), 40).len(), 2);
        let mut uneven = wanted.clone();
        uneven[1].snapshot.content.bytes = 1_000;
        assert_eq!(fitting(&uneven, &BTreeSet::new(), 40), [&uneven[0].snapshot, &uneven[2].snapshot]);
    }
}
