//! What is wrong with clusters: the leader's link to their API, their manifests, and their etcd.

use muster_proto::admin::v1::{Cluster, EtcdMember, manifests_status::State as Manifests};

use super::{Kind, Known, Problem, Severity, control_planes, maintenance};
use crate::show::cluster_name;

/// Manifests that have failed for less than this need nobody, in seconds. The next try may work,
/// for example when a webhook has started.
const MANIFESTS_PATIENCE_S: i64 = 60;
/// The age from which a snapshot of etcd is too old, in seconds: two hourly ones are missing.
const SNAPSHOT_AGE_MAX_S: i64 = 3 * 3_600;

pub(super) fn problems(known: &Known<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for cluster in &known.clusters {
        problems.extend(manifests(known, cluster));
        problems.extend(super::certificates::problems(known, cluster));
        problems.extend(snapshot(known, cluster));
        problems.extend(stale_pki(cluster));
        problems.extend(maintenance::safety_pauses(cluster));
        problems.extend(maintenance::problem(known, cluster));
        let members = cluster.etcd.iter().flat_map(|etcd| &etcd.members);
        let down = members.filter(|it| !it.healthy && !it.removing);
        problems.extend(down.map(|member| etcd(known, cluster, member)));
    }
    problems
}

fn manifests(known: &Known<'_>, cluster: &Cluster) -> Option<Problem> {
    let failed = cluster.manifests.as_ref().filter(|manifests| manifests.state() == Manifests::Failed)?;
    let name = cluster_name(cluster);
    let what = format!("the manifests of {name} could not be applied");
    let next = "correct the files, name them under manifests: in the cluster file, then muster cluster apply -f FILE";
    let is_new = known.since(failed.since.as_ref()) < MANIFESTS_PATIENCE_S;
    let severity = if is_new { Severity::Notice } else { Severity::Broken };
    Some(Problem { severity, ..Problem::new(Kind::ManifestsFailed, &name, &what, &failed.message, next) })
}

fn snapshot(known: &Known<'_>, cluster: &Cluster) -> Option<Problem> {
    let snapshots = cluster.snapshots.as_ref()?;
    let age_s = Some(known.since(snapshots.waited_since.as_ref())).filter(|age_s| *age_s >= SNAPSHOT_AGE_MAX_S)?;
    let name = cluster_name(cluster);
    let what = format!("{name} has had no snapshot of its etcd for {}", crate::console::span(age_s.unsigned_abs()));
    let next = format!("mend that, then muster cluster snapshot take {name}");
    // Without a known problem one is on its way, as after the servers were off.
    let (severity, reason) = match snapshots.problem.as_str() {
        "" => (Severity::Notice, "the next one is on its way"),
        problem => (Severity::Broken, problem),
    };
    Some(Problem { severity, ..Problem::new(Kind::SnapshotOld, &name, &what, reason, &next) })
}

fn stale_pki(cluster: &Cluster) -> Option<Problem> {
    let newest = cluster.snapshots.as_ref()?.items.last().filter(|it| !it.stale_pki.is_empty())?;
    let name = cluster_name(cluster);
    let what = format!("an export of a snapshot of {name} is not enough for a restore");
    let reason =
        format!("{} has other keys than Muster has stored in {}", newest.node_name, newest.stale_pki.join(", "));
    let next = "back up /etc/kubernetes/pki of a control plane yourself";
    // Muster cannot see that backup, so this would never stop needing a person.
    Some(Problem { severity: Severity::Notice, ..Problem::new(Kind::StalePki, &name, &what, &reason, next) })
}

fn etcd(known: &Known<'_>, cluster: &Cluster, member: &EtcdMember) -> Problem {
    let name = cluster_name(cluster);
    let called = muster_cluster::claim::word(if member.name.is_empty() { &member.id } else { &member.name });
    let what = format!("member {called} of the etcd of {name} does not answer");
    let reason = "etcd stops, and the cluster's API with it, when no majority of members is left";
    // One that has never run has no Node.
    let removal = match member.name.as_str() {
        "" => format!("muster etcd remove {name} {}", member.id),
        node => control_planes::removal(known, cluster, node, &member.id),
    };
    let next = format!("start its machine; if that is gone for good: {removal}, and let another control plane join");
    // A learner has no vote, and does not answer while its control plane joins.
    let is_expected = member.role == "learner" || maintenance::is_stopped_on_purpose(known, cluster, &member.name);
    let severity = if is_expected { Severity::Notice } else { Severity::Broken };
    Problem { severity, ..Problem::new(Kind::EtcdMemberDown, &name, &what, reason, &next) }
}
