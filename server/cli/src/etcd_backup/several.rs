//! Takes and lists the etcd snapshots of several clusters.

use jiff::Timestamp;
use muster_proto::admin::v1::{Cluster, EtcdSnapshot, TakeEtcdSnapshotRequest};
use serde::Serialize;

use super::{check_taken, output::snapshot_table, warn_of_problems};
use crate::client::Session;
use crate::common_args::GetArgs;
use crate::console::{Console, Table, plain};
use crate::exit::Failure;
use crate::selection::ChangeArgs;
use crate::selection::change::{self, Change, Plan, Submitted, Until};
use crate::show::{
    self,
    listing::{ClusterColumn, Item},
    resources,
};

/// Takes a snapshot of each selected cluster, one after another.
pub(super) async fn take(
    args: &ChangeArgs,
    chosen: Option<&str>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    Box::pin(change::run_on_selection(&TakeSnapshot, (args, chosen), Until::Submitted, session, console)).await
}

struct TakeSnapshot;

impl Change for TakeSnapshot {
    type Target = Cluster;
    /// The cluster's name.
    type Request = String;

    fn verb(&self) -> &'static str {
        "Take a snapshot of"
    }

    async fn plan(&self, cluster: Cluster, _: &Session, _: &mut Console) -> Result<Plan<String>, Failure> {
        Ok(if !cluster.initialised {
            Plan::skip(&cluster, "it has no control plane yet")
        } else {
            Plan::confirm(&cluster, "Take an etcd snapshot", show::cluster_name(&cluster))
        })
    }

    async fn submit(&self, cluster: String, session: &Session, console: &mut Console) -> Result<Submitted, Failure> {
        let mut of_cluster = console.with_prefix(&plain(&cluster));
        let request = TakeEtcdSnapshotRequest { cluster, ..TakeEtcdSnapshotRequest::default() };
        let taken = Box::pin(super::take(request, session, console)).await?;
        check_taken(&taken, &mut of_cluster)?;
        let message = format!("snapshot {}, taken by {}", taken.number, taken.node_name);
        Ok(Submitted { message, details: change::details(&taken, console)?, ..Submitted::default() })
    }
}

/// A snapshot and the name of its cluster.
#[derive(Clone, Serialize)]
struct ClusterSnapshot {
    cluster: String,
    #[serde(flatten)]
    snapshot: EtcdSnapshot,
}

impl Item for ClusterSnapshot {
    const KIND: &'static str = EtcdSnapshot::KIND;
    const LIST: &'static str = EtcdSnapshot::LIST;
    const CLUSTER: Option<fn(&Self) -> &str> = Some(|item| item.cluster.as_str());

    fn name(&self) -> String {
        format!("snapshot/{}/{}", self.cluster, self.snapshot.number)
    }

    fn table(items: &[Self], wide: bool, now: Timestamp) -> Table {
        snapshot_table(&items.iter().map(|item| item.snapshot.clone()).collect::<Vec<_>>(), wide, now)
    }
}

/// Prints the snapshots of `clusters` that `args` selects, as one list.
pub(crate) fn list(args: &GetArgs, clusters: &[Cluster], console: &mut Console) -> Result<(), Failure> {
    let mut items = Vec::new();
    for cluster in clusters {
        let snapshots = cluster.snapshots.iter().flat_map(|all| all.items.iter().cloned());
        items.extend(snapshots.map(|snapshot| ClusterSnapshot { cluster: show::cluster_name(cluster), snapshot }));
    }
    let items = resources::select(items, args, Item::name)?;
    if let ([only], None) = (clusters, &args.selector) {
        resources::print(&items, args, ClusterColumn::Hidden, console)?;
        warn_of_problems(only, console);
        return Ok(());
    }
    resources::print(&items, args, ClusterColumn::Shown, console)?;
    for cluster in clusters {
        warn_of_problems(cluster, &mut console.with_prefix(&plain(&show::cluster_name(cluster))));
    }
    Ok(())
}
