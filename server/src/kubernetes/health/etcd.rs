//! Derives the etcd conditions from one observation. Performs no I/O.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{
    claim::word,
    condition::{
        CRASH_LOOPING,
        ClusterCondition::{ApiServersReady, EtcdMembersReady, EtcdQuorum, EtcdSpaceAvailable, EtcdWritable},
        ConditionStatus::{False, NotApplicable, True, Unknown},
    },
    configuration::config_map::flags,
    etcd::{DEFAULT_QUOTA_BYTES, EtcdReport, MemberReport},
};
use muster_state::{
    State,
    etcd::{JOIN_QUOTA_TOO_SMALL, NO_SPACE, quorum},
    limits,
    record::{Cluster, Condition},
};

use super::{Conditions, caused_by};
use crate::kubernetes::{etcd::Observed, nodes::Nodes, route::Evidence};

/// The percentage of the quota at which a database is reported as nearly full.
const NEAR_QUOTA_PERCENT: u64 = 80;
/// The flag that sets etcd's quota.
const QUOTA_FLAG: &str = "quota-backend-bytes";

/// Returns the `EtcdQuorum`, `EtcdWritable`, `EtcdMembersReady` and `EtcdSpaceAvailable`
/// conditions. `quotas` contains each member's `--quota-backend-bytes` by node name, and `nodes`
/// contains the cluster's Nodes if they are known.
pub(super) fn conditions(
    state: &State,
    cluster: &Cluster,
    observed: &Observed,
    quotas: &BTreeMap<String, u64>,
    nodes: Option<&Nodes>,
) -> Conditions {
    let (has_quorum, rest) = match observed {
        Observed::Report(report) => {
            let report = &named_after_nodes(state, cluster, report);
            let has_node = |member: &MemberReport| has_node(state, cluster, member, nodes);
            let all = [
                (EtcdQuorum, quorum_condition(report)),
                (EtcdWritable, alarms_condition(report)),
                (EtcdMembersReady, members_condition(report, has_node)),
                (EtcdSpaceAvailable, quota_condition(state, cluster, report, quotas)),
            ];
            return all.into();
        }
        // An agent that cannot reach an external etcd is no evidence that a member is down.
        Observed::Failed(errors) if !cluster.spec.has_external_etcd() => {
            let down: BTreeSet<_> =
                errors.iter().filter(|(_, it)| it.evidence == Evidence::Down).map(|(node, _)| node).collect();
            let listed = cluster.etcd.iter().flat_map(|view| &view.members).filter(|it| it.is_voter()).count();
            let voters = listed.max(state.joined_control_planes(&cluster.id).count()).max(1);
            let unknown = Condition::new(Unknown, "Unreachable", observed.problem());
            // A member that hangs refuses no connection, but then no API server can read from etcd.
            let servers = cluster.condition(ApiServersReady);
            let is_unreadable = fails_etcd_check(&servers) && servers.nodes.len() >= voters;
            if voters.saturating_sub(down.len()) >= quorum(voters) && !is_unreadable {
                (unknown.clone(), unknown)
            } else {
                let lost =
                    Condition::new(False, "QuorumLost", format!("no etcd member responds: {}", observed.problem()));
                (lost.on_nodes(down), no_quorum())
            }
        }
        Observed::Failed(_) | Observed::NoAccess => {
            let rest = match observed {
                Observed::Failed(_) if cluster.is_etcd_monitored() => {
                    Condition::new(Unknown, "Unreachable", observed.problem())
                }
                _ => Condition::new(NotApplicable, "NoAccess", observed.problem()),
            };
            // An API server is ready only while it can read from etcd.
            let servers = cluster.condition(ApiServersReady);
            let has_quorum = match servers.status {
                True => Condition::new(True, "QuorumAvailable", "the API servers can read from etcd"),
                False if fails_etcd_check(&servers) => Condition::new(
                    False,
                    "QuorumLost",
                    format!("an API server cannot read from etcd: {}", servers.message),
                ),
                False | Unknown | NotApplicable => Condition::new(
                    Unknown,
                    "APIUnavailable",
                    "etcd is observed only through the API servers, whose status is inconclusive",
                ),
            };
            (has_quorum, rest)
        }
    };
    let rest = [EtcdWritable, EtcdMembersReady, EtcdSpaceAvailable].map(|kind| (kind, rest.clone()));
    rest.into_iter().chain([(EtcdQuorum, has_quorum)]).collect()
}

fn fails_etcd_check(api_servers: &Condition) -> bool {
    api_servers.status == False && api_servers.message.contains("checks: etcd")
}

fn no_quorum() -> Condition {
    Condition::new(Unknown, "NoQuorum", "etcd has no quorum")
}

fn label(member: &MemberReport) -> String {
    word(if member.name.is_empty() { &member.id } else { &member.name })
}

/// Returns `report` with each member that runs on a control plane named after that node. A condition names nodes, so
/// that the maintenance which may repair one is not blocked by it.
fn named_after_nodes(state: &State, cluster: &Cluster, report: &EtcdReport) -> EtcdReport {
    let mut report = report.clone();
    for member in &mut report.members {
        if let Some(node) = state.host_of_member(cluster, &member.name, &member.peer_urls) {
            member.name = node.label();
        }
    }
    report
}

/// Checks whether an etcd member may belong to one of the cluster's Nodes, or needs none. Returns `true` when in
/// doubt, for example if `nodes` is `None`.
fn has_node(state: &State, cluster: &Cluster, member: &MemberReport, nodes: Option<&Nodes>) -> bool {
    let Some(nodes) = nodes.filter(|_| !cluster.spec.has_external_etcd()) else { return true };
    let is_joining = state.control_planes(&cluster.id).any(|node| !node.has_joined() && node.label() == member.name);
    // Without an agent, a member's name may differ from its Node's name, so any control plane Node without a member
    // could be its Node.
    let has_member = |name: &str| {
        cluster.etcd.iter().flat_map(|view| &view.members).map(|watched| &watched.member).any(|it| {
            it.name == name
                || state.host_of_member(cluster, &it.name, &it.peer_urls).is_some_and(|it| it.label() == name)
        })
    };
    let has_spare = nodes.iter().any(|(name, it)| it.is_control_plane && !has_member(name));
    is_joining || nodes.contains_key(&member.name) || has_spare
}

fn quorum_condition(report: &EtcdReport) -> Condition {
    if report.has_quorum {
        return Condition::new(True, "QuorumAvailable", "etcd serves linearizable reads");
    }
    let voters = || report.members.iter().filter(|member| !member.learner);
    let down: Vec<String> = voters().filter(|member| member.status.is_none()).map(label).collect();
    let (all, needed) = (voters().count(), quorum(voters().count()));
    let message = match all - down.len() {
        up if up >= needed => {
            format!("{up} of {all} voters respond but cannot commit: check the network and the disks")
        }
        up => format!("{up} of {all} voters respond, but quorum requires {needed}; down: {}", down.join(", ")),
    };
    with_outage(Condition::new(False, "QuorumLost", message).on_nodes(down), report)
}

/// Appends an agent's explanation of why a voter is down, preferring a crash loop. Only one is
/// appended, because Muster's text must not follow an agent's.
fn with_outage(condition: Condition, report: &EtcdReport) -> Condition {
    let down = report.members.iter().filter(|it| !it.learner && it.status.is_none() && !it.outage.is_empty());
    let Some(member) = down.min_by_key(|it| !it.outage.contains(CRASH_LOOPING)) else { return condition };
    Condition { message: limits::clip(&format!("{}; etcd is down {}", condition.message, member.outage)), ..condition }
}

fn alarms_condition(report: &EtcdReport) -> Condition {
    let statuses = || report.members.iter().flat_map(|member| &member.status);
    let alarms: BTreeSet<String> = statuses().flat_map(|status| &status.alarms).map(|alarm| word(alarm)).collect();
    match alarms.first() {
        _ if alarms.contains("CORRUPT") => Condition::new(False, "Corrupt", "etcd has raised the CORRUPT alarm"),
        _ if alarms.contains("NOSPACE") => {
            Condition::new(False, NO_SPACE, "etcd has raised the NOSPACE alarm, and rejects all writes")
        }
        Some(alarm) => Condition::new(False, "Alarm", format!("etcd has raised the {alarm} alarm")),
        None if report.has_quorum && statuses().next().is_some() => {
            Condition::new(True, "NoAlarms", "etcd has no alarm")
        }
        None => no_quorum(),
    }
}

fn members_condition(report: &EtcdReport, has_node: impl Fn(&MemberReport) -> bool) -> Condition {
    let find = |reason, text: &str, matches: &dyn Fn(&MemberReport) -> bool| {
        let found = report.members.iter().filter(|member| matches(member));
        let details: Vec<_> = found.map(|it| (label(it), format!("member {} {text}", label(it)))).collect();
        (!details.is_empty()).then(|| caused_by(reason, &details))
    };
    let is_isolated =
        |member: &MemberReport| report.has_quorum && member.status.as_ref().is_some_and(|it| !it.has_leader);
    find("MemberDown", "is not responding", &|it| !it.learner && it.status.is_none())
        .map(|condition| with_outage(condition, report))
        .or_else(|| find("MemberDown", "has no leader", &|it| !it.learner && is_isolated(it)))
        .or_else(|| (!report.has_quorum).then(no_quorum))
        .or_else(|| find("LearnerNotPromoted", "is a learner", &|it| it.learner))
        .or_else(|| find("MemberWithoutNode", "has no Node", &|it| !has_node(it)))
        .unwrap_or_else(|| Condition::new(True, "Ready", "all members are responding"))
}

/// Returns a member's quota in bytes, if the member reports it or its Pod has the flag.
fn quota_of(member: &MemberReport, quotas: &BTreeMap<String, u64>) -> Option<u64> {
    member
        .status
        .iter()
        .map(|status| status.quota_bytes)
        .chain(quotas.get(&member.name).copied())
        .find(|bytes| *bytes > 0)
}

/// Returns the `EtcdSpaceAvailable` condition.
fn quota_condition(state: &State, cluster: &Cluster, report: &EtcdReport, quotas: &BTreeMap<String, u64>) -> Condition {
    if !cluster.spec.has_external_etcd() {
        return join_quota_condition(state, cluster, report, quotas).unwrap_or_else(|| space_condition(report, quotas));
    }
    // No Pod shows the quota of an external etcd, and the default would be a false alarm for a larger one.
    let is_assumed = report.members.iter().any(|it| it.status.is_some() && quota_of(it, quotas).is_none());
    match space_condition(report, quotas) {
        near if near.status == False && is_assumed => {
            Condition::new(NotApplicable, "NoAccess", "etcd before 3.6 does not report its quota")
        }
        condition => condition,
    }
}

/// Returns a False condition if a joining control plane would get a smaller quota than a member has,
/// and that member's database would nearly fill it.
fn join_quota_condition(
    state: &State,
    cluster: &Cluster,
    report: &EtcdReport,
    quotas: &BTreeMap<String, u64>,
) -> Option<Condition> {
    let settings = &cluster.configuration.published.settings;
    // Only agents evaluate kubeadm patches. A quota that they do not report as drift comes from one.
    let is_local =
        state.control_planes(&cluster.id).flat_map(|node| node.local_changes()).any(|it| it.name == QUOTA_FLAG);
    if !settings.control_plane.patches.is_empty() && !is_local {
        return None;
    }
    let flag = flags(&settings.cluster["etcd"]["local"]["extraArgs"]).into_iter().rfind(|flag| flag.name == QUOTA_FLAG);
    let join_quota =
        flag.and_then(|flag| flag.value.parse().ok()).filter(|bytes| *bytes > 0).unwrap_or(DEFAULT_QUOTA_BYTES);
    let sizes = report.members.iter().filter_map(|member| {
        let bytes = member.status.as_ref()?.db_bytes;
        (quota_of(member, quotas).unwrap_or(bytes) > join_quota).then_some(bytes)
    });
    let bytes = sizes.max().filter(|bytes| *bytes >= join_quota / 100 * NEAR_QUOTA_PERCENT)?;
    let (used, quota) = (bytes >> 20, join_quota >> 20);
    let message = format!("etcd's database has {used} MiB, but a new control plane would get a quota of {quota} MiB");
    Some(Condition::new(False, JOIN_QUOTA_TOO_SMALL, message))
}

fn space_condition(report: &EtcdReport, quotas: &BTreeMap<String, u64>) -> Condition {
    let near_quota = |member: &MemberReport| {
        let status = member.status.as_ref()?;
        let quota = quota_of(member, quotas).unwrap_or(DEFAULT_QUOTA_BYTES);
        let text = format!("the database of {} uses {} of {} MiB", label(member), status.db_bytes >> 20, quota >> 20);
        (status.db_bytes >= quota / 100 * NEAR_QUOTA_PERCENT).then(|| (label(member), text))
    };
    match &report.members.iter().filter_map(near_quota).collect::<Vec<_>>()[..] {
        [] if report.members.iter().all(|member| member.status.is_none()) => no_quorum(),
        [] => Condition::new(True, "BelowQuota", format!("every database is below {NEAR_QUOTA_PERCENT}% of its quota")),
        details => caused_by("NearQuota", details),
    }
}

#[cfg(test)]
mod tests;
