//! Renders the conditions of clusters and nodes, and derives `CertificatesValid` and
//! `SnapshotRecent`.
//!
//! Condition messages contain dates, never ages. A watch resends a cluster whenever its rendered
//! form changes, and an age would change constantly.

use muster_model::condition::{
    ClusterCondition,
    ConditionStatus::{False, NotApplicable, True, Unknown},
    NodeCondition,
};
use muster_model::{configuration::difference::Difference, drift::Addon};
use muster_proto::admin::v1::{
    CertificateExpiry, Condition as Wire, ControlPlaneCertificates as Plane, condition::Status,
    control_plane_certificates::Renewal,
};
use muster_proto::{Fix, admin::v1::FixStep, fix};
use muster_state::nodes::claims::Remedy;
use muster_state::{
    State,
    record::{Cluster, Condition, Node, Origin},
};
use strum::VariantArray as _;

use crate::api::wire::time::{millis, timestamp};
use crate::{certificate_renewal, clock::date};

const DAY_MS: u64 = 86_400_000;
/// How long before a CA's expiry the `CertificatesValid` condition starts to mention the expiry, in
/// milliseconds. The period is long because a CA rotation takes planning.
const CA_NOTICE_MS: u64 = 2 * 365 * DAY_MS;
/// How long before a CA's expiry the `CertificatesValid` condition becomes `False`.
const CA_URGENT_MS: u64 = 90 * DAY_MS;
/// The maximum time that a due certificate renewal may wait before it is reported as overdue, in
/// milliseconds. Short-lived certificates get less time.
const RENEWAL_GRACE_MAX_MS: u64 = 15 * 60_000;
/// The age at which the latest etcd snapshot no longer counts as recent, in milliseconds. It allows
/// for 2 missed hourly snapshots.
const SNAPSHOT_AGE_MAX_MS: u64 = 3 * 3_600_000;

/// Converts a cluster's conditions to API messages, with root causes first. The list is empty until
/// the cluster is initialised.
pub fn of_cluster(state: &State, cluster: &Cluster, now_ms: u64) -> Vec<Wire> {
    let joins = || state.control_planes(&cluster.id).filter_map(joined_ms);
    let is_known = cluster.origin == Origin::Imported || !cluster.health.conditions.is_empty();
    let began_ms = joins().min().or(is_known.then_some(cluster.created_ms));
    let Some(began_ms) = began_ms.filter(|_| cluster.initialised) else { return Vec::new() };
    let one = |kind: &ClusterCondition| {
        let mut condition = match kind {
            ClusterCondition::CertificatesValid => {
                let since_ms = joins().max().unwrap_or(began_ms);
                certificates(state, cluster, now_ms).unwrap_or_else(|| reported_condition(state, cluster, since_ms))
            }
            ClusterCondition::SnapshotRecent => snapshot(state, cluster, now_ms),
            ClusterCondition::RestoreVerified => crate::etcd_backup::drill::condition(state, cluster, now_ms)?,
            ClusterCondition::ConfigurationApplied => state.configuration_condition(cluster),
            ClusterCondition::VirtualIpReady => state.virtual_ip_condition(cluster)?,
            ClusterCondition::AddonsReady => state.addons_condition(cluster)?,
            ClusterCondition::Drifted => state.drift_condition(cluster)?,
            ClusterCondition::EtcdDataIntact => state.etcd_data_condition(cluster)?,
            observed => cluster.condition(*observed),
        };
        if condition.status == Unknown && condition.since_ms == 0 {
            condition.since_ms = began_ms;
        }
        Some(Wire { fix: own_fix(state, cluster, *kind, &condition), ..render(kind.into(), condition) })
    };
    ClusterCondition::VARIANTS.iter().filter_map(one).collect()
}

/// Returns the fix of a condition for which only the records can tell which command works.
fn own_fix(state: &State, cluster: &Cluster, kind: ClusterCondition, condition: &Condition) -> Fix {
    match kind {
        ClusterCondition::CertificatesValid if condition.reason == "StaleKeys" => stale_keys_fix(state, cluster),
        ClusterCondition::Drifted if condition.nodes.is_empty() => addon_drift_fix(cluster).unwrap_or_default(),
        _ => Fix::new(),
    }
}

fn stale_keys_fix(state: &State, cluster: &Cluster) -> Fix {
    let (name, claimants) = (&cluster.spec.name, state.key_claimants(cluster).join(" "));
    let mut steps = fix!["restore a newer backup of the fleet"];
    let remedy = state.remedy_for_stale_keys(cluster);
    if remedy == Remedy::RestoreCluster {
        steps.extend(fix![
            "or reconnect and approve the control planes. If they are lost, replace all keys with"
                => "muster cluster restore {name}"
        ]);
    } else {
        let when =
            if remedy == Remedy::AwaitRestore { "wait for the cluster's restore. If the claims remain, " } else { "" };
        let resume = cluster.may_be_outdated().then(|| format!("muster cluster resume {name}"));
        let commands = resume.into_iter().chain([format!("muster cluster rotate-ca {name} --compromised")]).collect();
        steps.push(FixStep { text: format!("or {when}replace all keys with"), commands });
    }
    steps.extend(fix!["if a claim is false, withdraw it with" => "muster node lock {claimants}"]);
    steps
}

/// Returns the fix if the first difference is in kube-proxy or CoreDNS. It must not install the other of the two.
fn addon_drift_fix(cluster: &Cluster) -> Option<Fix> {
    let first = cluster.configuration.config_map_drift.first()?;
    let is_changed = |addon: &Addon| Difference::of_addon(*addon, "").component == first.component;
    let (addon, name) = ([Addon::Proxy, Addon::Dns].into_iter().find(is_changed)?.name(), &cluster.spec.name);
    Some(fix![
        "to see the local changes" => "muster describe cluster {name}";
        "to keep them, declare them in an add-on (docs/clusters/add-ons.md); to discard them, on a control plane"
            => "kubeadm upgrade node phase addon {addon}";
    ])
}

/// Renders the conditions of a node that runs `generation`. Returns none until it has joined.
pub fn of_node(state: &State, node: &Node, generation: u64) -> Vec<Wire> {
    let object = node.api.as_ref().and_then(|seen| seen.node.as_ref());
    let one = |(kind, mut condition): (NodeCondition, Condition)| {
        if let Some(object) = object.filter(|_| kind == NodeCondition::NodeReady && condition.status == True) {
            condition.message = format!("kubelet {}", muster_model::claim::word(&object.kubelet_version));
        }
        render(kind.into(), condition)
    };
    state.node_conditions(node, generation).into_iter().map(one).collect()
}

fn render(kind: &str, condition: Condition) -> Wire {
    let status = match condition.status {
        True => Status::True,
        False => Status::False,
        Unknown => Status::Unknown,
        NotApplicable => Status::NotApplicable,
    };
    Wire {
        r#type: kind.to_owned(),
        status: status.into(),
        reason: condition.reason,
        message: condition.message,
        last_transition_time: timestamp(condition.since_ms),
        nodes: condition.nodes.into_iter().collect(),
        fix: Fix::new(),
    }
}

fn joined_ms(node: &Node) -> Option<u64> {
    node.steps.iter().find(|step| step.kind.ends_join()).filter(|_| node.has_joined()).map(|step| step.finished_ms)
}

/// Returns the condition for the cluster's most urgent certificate problem, if there is one.
fn certificates(state: &State, cluster: &Cluster, now_ms: u64) -> Option<Condition> {
    if let Some(node) = &cluster.pki.exposed_by {
        let why = format!("2 machines have held the keys of {node}, and the copy may have received its secrets");
        return Some(Condition::new(False, "KeysExposed", why));
    }
    let expiry = certificate_expiry(state, cluster, now_ms);
    // A worker's claim must not hide an expiry.
    let is_hidden = expiry.as_ref().is_some_and(|it| it.status == False) && state.why_keys_are_stale(cluster).is_none();
    let stale = state.describe_key_claims(cluster).filter(|_| !is_hidden);
    stale.map(|why| Condition::new(False, "StaleKeys", why.to_string())).or(expiry)
}

fn certificate_expiry(state: &State, cluster: &Cluster, now_ms: u64) -> Option<Condition> {
    let planes = certificate_renewal::wire::render(state, cluster, now_ms);
    // The CAs reported by the nodes reflect manual rotations, so they take precedence over the
    // stored ones.
    let on_machines = || planes.iter().flat_map(|plane| &plane.cas);
    let stored = cluster.certificates.iter().filter(|stored| on_machines().all(|it| it.name != stored.name));
    let stored = stored.map(|it| (it.not_after_ms, it.name.as_str()));
    let first_ca = on_machines().map(|it| (millis(it.not_after), it.name.as_str())).chain(stored).min();
    evaluate_certificates(&planes, first_ca, state.wall_ms(now_ms))
}

/// Picks the most urgent certificate problem. `first_ca` is the expiry time and name of the CA that
/// expires first.
fn evaluate_certificates(planes: &[Plane], first_ca: Option<(u64, &str)>, now_ms: u64) -> Option<Condition> {
    let ca = |status, reason, before_ms: u64| {
        let (end_ms, name) = first_ca.filter(|(end_ms, _)| end_ms.saturating_sub(before_ms) <= now_ms)?;
        let message =
            format!("{name} is valid until {}, which also limits all certificates that it signed", date(end_ms));
        Some(Condition::new(status, reason, message))
    };
    let on_planes = |status, reason, find: &dyn Fn(&Plane) -> Option<CertificateExpiry>| {
        let found: Vec<_> = planes.iter().filter_map(|plane| Some((plane, find(plane)?))).collect();
        let (plane, first) = found.iter().min_by_key(|(_, first)| millis(first.not_after))?;
        let why = if plane.message.is_empty() { String::new() } else { format!("; renewal: {}", plane.message) };
        let until = date(millis(first.not_after));
        let message = format!("{} on {} is valid until {until}{why}", first.name, plane.node_name);
        Some(Condition::new(status, reason, message).on_nodes(found.iter().map(|(plane, _)| &plane.node_name)))
    };
    let expired = |plane: &Plane| {
        plane.first.iter().chain(&plane.first_external).find(|first| millis(first.not_after) <= now_ms).cloned()
    };
    let renewal = |plane: &Plane, renewal| plane.first.clone().filter(|_| plane.renewal() == renewal);
    let overdue = |plane: &Plane| {
        let limit_ms = |first: &CertificateExpiry| {
            let due_ms = millis(plane.due);
            due_ms.saturating_add((millis(first.not_after).saturating_sub(due_ms) / 10).min(RENEWAL_GRACE_MAX_MS))
        };
        renewal(plane, Renewal::Held).filter(|first| limit_ms(first) < now_ms)
    };
    let manual = |plane: &Plane| plane.first_external.clone().filter(|_| millis(plane.external_due) < now_ms);
    ca(False, "CAExpired", 0)
        .or_else(|| on_planes(False, "Expired", &expired))
        .or_else(|| on_planes(False, "RenewalFailed", &|plane| renewal(plane, Renewal::Failed)))
        .or_else(|| on_planes(False, "RenewalOverdue", &overdue))
        .or_else(|| on_planes(False, "ManualRenewalDue", &manual))
        .or_else(|| ca(False, "CAExpiring", CA_URGENT_MS))
        .or_else(|| on_planes(True, "RenewalHeld", &|plane| renewal(plane, Renewal::Held)))
        .or_else(|| ca(True, "CAExpiresSoon", CA_NOTICE_MS))
}

/// Returns the `CertificatesValid` condition for a cluster that has no known certificate problem.
/// The status is `Unknown` until every control-plane node has reported its certificates.
fn reported_condition(state: &State, cluster: &Cluster, since_ms: u64) -> Condition {
    let joined = || state.control_planes(&cluster.id).filter(|node| node.has_joined());
    let has_reported = |node: &Node| node.preflight.as_ref().is_some_and(|report| !report.certificates.is_empty());
    let silent: Vec<String> = joined().filter(|node| !node.simulated && !has_reported(node)).map(Node::label).collect();
    if !silent.is_empty() {
        let condition = Condition::new(Unknown, "NotReported", "the agent has reported no certificates");
        return Condition { since_ms, ..condition.on_nodes(silent) };
    }
    match joined().any(has_reported) {
        true => Condition::new(True, "Valid", ""),
        false => Condition::new(NotApplicable, "NoControlPlane", "Muster manages no control plane with certificates"),
    }
}

/// Returns a False `SnapshotRecent` condition if an adopted cluster has no snapshot, and is not about to get one.
/// Unlike a new cluster, it already has data to lose.
fn missing_first_snapshot(state: &State, cluster: &Cluster) -> Option<Condition> {
    let snapshots = &cluster.snapshots;
    if cluster.origin != Origin::Imported || cluster.spec.etcd_snapshots == Some(false) || !snapshots.kept.is_empty() {
        return None;
    }
    if snapshots.failures > 0 {
        let failed = Condition::new(False, "FirstFailed", format!("the first snapshot failed: {}", snapshots.problem));
        return Some(Condition { since_ms: snapshots.requested_ms, ..failed });
    }
    let has_only_workers =
        state.control_planes(&cluster.id).next().is_none() && state.nodes_of(&cluster.id).any(Node::has_joined);
    has_only_workers.then(|| Condition::new(False, "NoControlPlane", "no control plane has an agent to take one"))
}

fn snapshot(state: &State, cluster: &Cluster, now_ms: u64) -> Condition {
    if let Some(condition) = missing_first_snapshot(state, cluster) {
        return condition;
    }
    let Some(pending_since_ms) = state.snapshot_pending_since(cluster) else {
        return match cluster.spec.etcd_snapshots {
            Some(false) => Condition::new(NotApplicable, "Disabled", "switched off by etcdSnapshots: false"),
            _ => Condition::new(NotApplicable, "NoControlPlane", "Muster manages no control plane"),
        };
    };
    let since_ms = pending_since_ms.saturating_add(SNAPSHOT_AGE_MAX_MS);
    if now_ms < since_ms {
        return match cluster.snapshots.kept.is_empty() {
            true => Condition::new(True, "NewCluster", "the first snapshot is not overdue"),
            false => Condition::new(True, "Recent", format!("taken {}", date(pending_since_ms))),
        };
    }
    let problem = cluster.snapshots.problem.to_string();
    let (reason, why) = match state.snapshot_taker(cluster).err().unwrap_or(&problem) {
        "" => ("Overdue", "the next snapshot is pending"),
        problem => ("Failing", problem),
    };
    let message = format!("no etcd snapshot since {}: {why}", date(pending_since_ms));
    Condition { since_ms, ..Condition::new(False, reason, message) }
}

#[cfg(test)]
mod tests {
    use muster_state::record::{Job, JobKind, JobState};
    use muster_state::testing::NOW_MS;

    use super::*;
    use muster_state::testing;

    /// Creates a fleet whose cluster has one control-plane node, which joined at `NOW_MS`.
    fn mk_state() -> State {
        let mut state = testing::mk_state();
        let id = testing::control_plane(&mut state, "n1", "cp1");
        let mut steps = Job::steps(&id, &[JobKind::Init], 0);
        (steps[0].state, steps[0].finished_ms) = (JobState::Done, NOW_MS);
        state.nodes.get_mut(&id).unwrap().steps = steps;
        state.clusters.get_mut(&testing::CLUSTER.into()).unwrap().initialised = true;
        state
    }

    fn rendered(state: &State, now_ms: u64) -> Vec<Wire> {
        of_cluster(state, state.clusters.values().next().unwrap(), now_ms)
    }

    #[test]
    fn cluster_conditions_are_unknown_until_they_are_first_observed() {
        assert_eq!(rendered(&testing::mk_state(), NOW_MS), []);
        let all = rendered(&mk_state(), NOW_MS + 5_000);
        let omitted = [
            ClusterCondition::AddonsReady,
            ClusterCondition::Drifted,
            ClusterCondition::VirtualIpReady,
            ClusterCondition::EtcdDataIntact,
            ClusterCondition::RestoreVerified,
        ];
        let kinds = ClusterCondition::VARIANTS.iter().filter(|kind| !omitted.contains(kind));
        assert!(all.iter().map(|it| it.r#type.as_str()).eq(kinds.map(<&str>::from)));
        for condition in all.iter().filter(|it| it.r#type != "SnapshotRecent") {
            assert_eq!((condition.status(), millis(condition.last_transition_time)), (Status::Unknown, NOW_MS));
        }
    }

    #[test]
    fn etcd_snapshot_condition_becomes_false_after_3_hours_without_a_snapshot() {
        let state = mk_state();
        assert_eq!(rendered(&state, NOW_MS), rendered(&state, NOW_MS + SNAPSHOT_AGE_MAX_MS - 1));
        let late = rendered(&state, NOW_MS + SNAPSHOT_AGE_MAX_MS);
        assert_eq!(late, rendered(&state, NOW_MS + DAY_MS));
        let snapshot = late.iter().find(|it| it.r#type == "SnapshotRecent");
        assert_eq!(snapshot.map(|it| (it.status(), it.reason.as_str())), Some((Status::False, "Failing")));
    }

    #[test]
    fn imported_cluster_whose_first_snapshot_fails_is_reported_at_once_unless_snapshots_are_off() {
        let reason = |failures, etcd_snapshots| {
            let mut state = mk_state();
            let cluster = state.clusters.values_mut().next().unwrap();
            (cluster.origin, cluster.snapshots.failures) = (Origin::Imported, failures);
            cluster.spec.etcd_snapshots = etcd_snapshots;
            cluster.spec.kubeadm.cluster = serde_json::json!({ "etcd": { "external": {} } });
            snapshot(&state, state.clusters.values().next().unwrap(), NOW_MS).reason
        };
        assert_eq!(
            [reason(0, None), reason(1, None), reason(1, Some(false))],
            ["NewCluster", "FirstFailed", "Disabled"]
        );
    }

    fn expiring(days: u64) -> Option<CertificateExpiry> {
        Some(CertificateExpiry { name: "apiserver.crt".into(), not_after: timestamp(NOW_MS + days * DAY_MS) })
    }

    fn evaluated(plane: Plane, ca_days: u64) -> String {
        let found = evaluate_certificates(&[plane], Some((NOW_MS + ca_days * DAY_MS, "ca.crt")), NOW_MS);
        found.map(|it| format!("{} {}", it.status, it.reason)).unwrap_or_default()
    }

    #[test]
    fn failed_or_overdue_renewal_makes_the_certificates_valid_condition_false() {
        for (renewal, late_s, days, expected) in [
            (Renewal::Running, 60, 89, ""),
            (Renewal::Held, 60, 89, "True RenewalHeld"),
            (Renewal::Held, 1000, 89, "False RenewalOverdue"),
            (Renewal::Failed, 1, 89, "False RenewalFailed"),
            (Renewal::Waiting, 1, 0, "False Expired"),
        ] {
            let (first, due) = (expiring(days), timestamp(NOW_MS - late_s * 1000));
            assert_eq!(evaluated(Plane { renewal: renewal.into(), first, due, ..Plane::default() }, 3000), expected);
        }
    }

    #[test]
    fn ca_and_externally_managed_certificates_are_reported_before_they_expire() {
        let external =
            |due_ms| Plane { first_external: expiring(90), external_due: timestamp(due_ms), ..Plane::default() };
        assert_eq!([NOW_MS + 1, NOW_MS - 1].map(|it| evaluated(external(it), 3000)), ["", "False ManualRenewalDue"]);
        let of_ca = [731, 729, 89, 0].map(|days| evaluated(Plane::default(), days));
        assert_eq!(of_ca, ["", "True CAExpiresSoon", "False CAExpiring", "False CAExpired"]);
    }
}
