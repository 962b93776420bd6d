//! Formatting of pools and cluster locks. A cluster lock restricts an operation to one node at a
//! time.

use std::collections::BTreeMap;

use jiff::Timestamp;
use muster_model::{Admission, Pool};
use muster_proto::admin::v1::{Cluster, ClusterLock, Kind, put};
use serde::Serialize;

use crate::console::{CellColour, Table, age};
use crate::show::listing::Item;
use crate::show::{self, Columns};

const COLUMNS: Columns =
    Columns { all: "CLUSTER NAME ROLE COUNT ADMISSION NAMED-NODES CERTIFICATES DISCOVERY MATCH", narrow: 6 };

/// A pool and the name of its cluster.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct PoolItem {
    cluster: String,
    #[serde(flatten)]
    pool: Pool,
    /// The pool's policy for admitting machines, or the cluster's policy if the pool sets none.
    #[serde(skip)]
    admission: Admission,
}

impl PoolItem {
    /// Lists the pools of all `clusters`.
    pub(crate) fn of_clusters(clusters: &[Cluster]) -> Vec<Self> {
        let items = clusters.iter().map(show::spec).flat_map(|spec| {
            let item =
                |pool: &Pool| Self { cluster: spec.name.clone(), pool: pool.clone(), admission: spec.admission(pool) };
            spec.pools.iter().map(item).collect::<Vec<_>>()
        });
        items.collect()
    }

    /// Returns the pool's spec.
    pub(crate) fn pool(&self) -> &Pool {
        &self.pool
    }

    /// Returns the pool's resource name, `pool/CLUSTER/NAME`.
    pub(crate) fn name(&self) -> String {
        format!("pool/{}/{}", self.cluster, self.pool.name)
    }
}

/// Builds the table for `get pools`.
pub(crate) fn pool_table(items: &[PoolItem], wide: bool) -> Table {
    let mut table = COLUMNS.table(wide);
    for item in items {
        let pool = &item.pool;
        let cells = [
            item.cluster.clone(),
            pool.name.clone(),
            pool.role.to_string(),
            if pool.count == 0 { String::new() } else { pool.count.to_string() },
            item.admission.to_string(),
            pool.nodes.len().to_string(),
            pool.certificates.to_string(),
            pool.discovery.to_string(),
            pool.selector.terms().join(","),
        ];
        let alarm = pool.unsafe_skip_ca_verification.then_some(CellColour::Bad);
        // The narrow table has no discovery column, so highlight the pool's name instead.
        let column = if wide { "DISCOVERY" } else { "NAME" };
        table.row(COLUMNS.cut(wide, cells)).highlight(column, alarm);
    }
    table
}

const LOCK_COLUMNS: Columns = Columns { all: "CLUSTER KIND HOLDER HELD WAITING GRANTS HOLDER-ID QUEUE", narrow: 6 };

/// Builds the table for `get locks`.
pub(crate) fn lock_table(locks: &[ClusterLock], wide: bool, now: Timestamp) -> Table {
    let mut table = LOCK_COLUMNS.table(wide);
    for lock in locks {
        let free = lock.holder.is_empty();
        let holder = if lock.holder_name.is_empty() { &lock.holder } else { &lock.holder_name };
        let cells = [
            lock.cluster.clone(),
            lock.kind.clone(),
            holder.clone(),
            if free { String::new() } else { age(lock.since.as_ref(), now) },
            lock.waiting.len().to_string(),
            lock.grants.to_string(),
            lock.holder.clone(),
            lock.waiting.join(","),
        ];
        table.row(LOCK_COLUMNS.cut(wide, cells));
    }
    table
}

impl Item for PoolItem {
    const KIND: &'static str = "Pool";
    const LIST: &'static str = "PoolList";
    const WATCHED: Kind = Kind::Cluster;

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Cluster(one) = item { Self::of_clusters(&[one]) } else { Vec::new() }
    }

    fn name(&self) -> String {
        PoolItem::name(self)
    }

    fn table(items: &[Self], wide: bool, _: Timestamp) -> Table {
        pool_table(items, wide)
    }

    fn labels(&self) -> BTreeMap<String, String> {
        self.pool().labels.clone()
    }
}

impl Item for ClusterLock {
    const KIND: &'static str = "";
    const LIST: &'static str = "LockList";
    const WATCHED: Kind = Kind::Lock;

    fn of(item: put::Item) -> Vec<Self> {
        if let put::Item::Lock(one) = item { vec![one] } else { Vec::new() }
    }

    fn name(&self) -> String {
        format!("lock/{}/{}", self.cluster, self.kind)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        lock_table(items, wide, now)
    }
}
