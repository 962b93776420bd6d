//! Detects problems with a cluster's PKI keys, topology and maintenance, which no health condition
//! reports. Also collects the problems that the `configuration` module finds.

use muster_model::condition::ClusterCondition;
use muster_proto::admin::v1::{Cluster, EtcdMajority};
use muster_proto::fix;

use super::{FleetView, Kind, Problem, Severity, advice, configuration, expiry, truncated_list};
use crate::maintenance;
use crate::show::{self, cluster_name};

/// Seconds before their expiry from which the credentials for an imported cluster are reported.
const CREDENTIALS_SOON_S: i64 = 30 * 86_400;

pub(super) fn problems(known: &FleetView<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for cluster in &known.clusters {
        problems.extend(certificates(known, cluster));
        problems.extend(credentials(known, cluster));
        problems.extend(user_bindings(cluster));
        problems.extend(stale_pki(cluster));
        problems.extend(unchecked_resources(cluster));
        problems.extend(etcd_majority(cluster));
        problems.extend(configuration::problems(known, cluster));
        problems.extend(maintenance::safety_pauses(cluster));
        problems.extend(maintenance::held_places(known, cluster));
        problems.extend(maintenance::cordons(cluster));
        problems.extend(maintenance::pending_power_cuts(known, cluster));
        problems.extend(maintenance::closed_gates(cluster));
        problems.extend(maintenance::failed_patches(cluster));
        problems.extend(crate::order::problems(cluster));
        problems.extend(maintenance::problem(known, cluster));
    }
    problems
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

fn credentials(known: &FleetView<'_>, cluster: &Cluster) -> Option<Problem> {
    let (name, left_s) = (cluster_name(cluster), -known.since(Some(cluster.credentials.as_ref()?.not_after.as_ref()?)));
    let what = format!("Muster's client certificate for {name} {}", expiry(left_s));
    let fix = fix!["" => "muster cluster credentials {name} --kubeconfig FILE"];
    let problem = Problem::new(Kind::CredentialsExpiring, &name, &what, "Muster cannot renew a user's kubeconfig", fix);
    let severity = if left_s > 0 { Severity::Notice } else { Severity::Broken };
    (left_s < CREDENTIALS_SOON_S).then_some(Problem { severity: severity.into(), ..problem })
}

fn user_bindings(cluster: &Cluster) -> Option<Problem> {
    let name = cluster.user_bindings_failed.then(|| cluster_name(cluster))?;
    let what = format!("the role bindings of Muster's users in {name} are outdated");
    let reason = "its API server is unreachable, or refuses changes of the ClusterRoleBindings muster:users:*";
    let fix = fix![
        "Muster keeps retrying; to see the error, on the leader" => "journalctl -u muster --grep bindings";
    ];
    Some(Problem::new(Kind::UserBindingsOutdated, &name, &what, reason, fix))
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
    let next = fix![
        "before a control plane joins, see \"Special cases\" in docs/reference/etcd-snapshots.md";
    ];
    // This is only a notice: the cluster works, and its snapshots have the keys in use.
    Some(Problem { severity: Severity::Notice.into(), ..Problem::new(Kind::StalePki, &name, &what, &reason, next) })
}

/// Returns a notice that names what the cluster's last restore drill could not check.
fn unchecked_resources(cluster: &Cluster) -> Option<Problem> {
    let condition =
        cluster.conditions.iter().find(|it| it.r#type == "RestoreVerified" && it.reason == "PartlyChecked")?;
    let name = cluster_name(cluster);
    let what = format!("the restore drill of {name} cannot check every resource");
    let next = fix![
        "back up what these resources need separately: see docs/clusters/verify-snapshots.md";
    ];
    let problem = Problem::new(Kind::RestorePartlyChecked, &name, &what, &condition.message, next);
    Some(Problem { severity: Severity::Notice.into(), ..problem })
}

fn etcd_majority(cluster: &Cluster) -> Option<Problem> {
    let (name, EtcdMajority { domain, nodes, voters }) = (cluster_name(cluster), cluster.etcd_majority.as_ref()?);
    let what = format!("{} of the {voters} etcd members of {name} share the domain {domain}", nodes.len());
    let reason = format!("{} have that label", truncated_list(nodes.iter().map(String::as_str)));
    let fix = fix!["spread the control planes over at least 3 domains" => "muster node replace NAME"];
    let problem = Problem::new(Kind::EtcdInOneDomain, &name, &what, &reason, fix);
    Some(Problem { severity: Severity::Notice.into(), ..problem })
}
