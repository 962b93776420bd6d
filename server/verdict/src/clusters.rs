//! Detects problems with a cluster's manifests, PKI keys and maintenance, which no health condition
//! reports. Also collects the problems that the `configuration` module finds.

use muster_cluster::condition::ClusterCondition;
use muster_proto::admin::v1::{Cluster, manifests_status::State as Manifests};

use super::{FleetView, Kind, Problem, Severity, advice, configuration};
use crate::maintenance;
use crate::show::{self, cluster_name};

/// Seconds for which a failure to apply manifests is reported only as a notice. A retry may
/// succeed, for example once a webhook has started.
const MANIFESTS_GRACE_S: i64 = 60;

pub(super) fn problems(known: &FleetView<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for cluster in &known.clusters {
        problems.extend(manifests(known, cluster));
        problems.extend(certificates(known, cluster));
        problems.extend(stale_pki(cluster));
        problems.extend(configuration::problems(known, cluster));
        problems.extend(maintenance::safety_pauses(cluster));
        problems.extend(maintenance::problem(known, cluster));
    }
    problems
}

fn manifests(known: &FleetView<'_>, cluster: &Cluster) -> Option<Problem> {
    let failed = cluster.manifests.as_ref().filter(|manifests| manifests.state() == Manifests::Failed)?;
    let name = cluster_name(cluster);
    let what = format!("the manifests of {name} could not be applied");
    let next = "correct the files, name them under manifests: in the cluster file, then muster cluster apply -f FILE";
    let is_new = known.since(failed.since.as_ref()) < MANIFESTS_GRACE_S;
    let severity = if is_new { Severity::Notice } else { Severity::Broken };
    Some(Problem {
        severity: severity.into(),
        ..Problem::new(Kind::ManifestsFailed, &name, &what, &failed.message, next)
    })
}

/// Returns a notice if a cluster's certificates are still valid, but their renewal is blocked or
/// their CA expires soon.
fn certificates(known: &FleetView<'_>, cluster: &Cluster) -> Option<Problem> {
    let kind = ClusterCondition::CertificatesValid;
    let condition = show::find_condition(&cluster.conditions, kind).filter(|it| show::is_healthy(it))?;
    matches!(condition.reason.as_str(), "RenewalHeld" | "CAExpiresSoon").then(|| {
        let problem = advice::describe(known, cluster, kind, condition);
        Problem { kind: Kind::CertificatesExpiring.into(), severity: Severity::Notice.into(), ..problem }
    })
}

fn stale_pki(cluster: &Cluster) -> Option<Problem> {
    let newest = cluster.snapshots.as_ref()?.items.last().filter(|it| !it.stale_pki.is_empty())?;
    let name = cluster_name(cluster);
    let what = format!("the keys that Muster stores for {name} are outdated");
    let reason = format!(
        "{} has keys that differ from Muster's stored copies in {}",
        newest.node_name,
        newest.stale_pki.join(", ")
    );
    let next = "before a control plane joins, see \"Special cases\" in docs/clusters/etcd-snapshots.md";
    // This is only a notice: the cluster works, and its snapshots have the keys in use.
    Some(Problem { severity: Severity::Notice.into(), ..Problem::new(Kind::StalePki, &name, &what, &reason, next) })
}
