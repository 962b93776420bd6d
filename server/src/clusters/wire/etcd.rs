//! Renders the observed state of a cluster's etcd and parses member ids.

use muster_proto::admin::v1::{Etcd as Wire, EtcdMember};
use muster_state::{
    State,
    record::{Cluster, EtcdView, WatchedMember},
};

use crate::api::wire::time::timestamp;
use crate::context::OperationError;

/// Renders the last observed etcd members and any problem observing them.
pub fn render(view: &EtcdView) -> Wire {
    let problem = view.problem.as_ref();
    Wire {
        members: view.members.iter().map(|watched| member(view, watched)).collect(),
        since: if view.members.is_empty() { None } else { timestamp(view.since_ms) },
        problem: problem.map(|problem| problem.message.clone()).unwrap_or_default(),
        problem_since: problem.and_then(|problem| timestamp(problem.since_ms)),
    }
}

/// Returns the newest known etcd member list, as observed by the Muster leader or as reported by a
/// job on a control-plane node. A list from a job does not include member health.
pub fn last_seen(state: &State, cluster: &Cluster) -> Option<Wire> {
    let own = cluster.etcd.as_ref().filter(|view| !view.members.is_empty());
    let jobs = state.nodes_of(&cluster.id).flat_map(|node| node.steps.iter().chain(&node.jobs));
    let newest = jobs.filter(|job| !job.evidence.members.is_empty()).max_by_key(|job| job.finished_ms);
    let is_newer = |at_ms| own.is_none_or(|own| own.problem.as_ref().is_some_and(|problem| problem.since_ms < at_ms));
    let Some(job) = newest.filter(|job| is_newer(job.finished_ms)) else { return own.map(render) };
    let members = job.evidence.members.iter().map(|member| WatchedMember {
        member: member.clone(),
        healthy: false,
        version: String::new(),
    });
    Some(render(&EtcdView { members: members.collect(), since_ms: job.finished_ms, ..EtcdView::default() }))
}

fn member(view: &EtcdView, watched: &WatchedMember) -> EtcdMember {
    EtcdMember {
        id: watched.member.id.clone(),
        name: watched.member.name.clone(),
        peer_urls: watched.member.peer_urls.clone(),
        role: if watched.is_voter() { "voter" } else { "learner" }.into(),
        started: watched.is_started(),
        healthy: watched.healthy,
        version: watched.version.clone(),
        removing: view.removal(&watched.member.id).is_some(),
    }
}

/// Parses a hexadecimal etcd member id, as printed by Muster or etcdctl, into its canonical stored
/// form.
pub fn parse_id(field: &str, text: &str) -> Result<String, OperationError> {
    let digits = text.strip_prefix("0x").unwrap_or(text);
    match u64::from_str_radix(digits, 16) {
        Ok(id) if !digits.starts_with('+') => Ok(format!("{id:x}")),
        _ => Err(OperationError::invalid(field, "must be the id of a member: up to 16 hexadecimal digits")),
    }
}

#[cfg(test)]
mod tests {
    use muster_state::record::{EtcdMember as Member, EtcdProblem, EtcdRemoval};

    use super::*;
    use muster_state::testing;

    fn mk_member(id: &str, name: &str, learner: bool, healthy: bool) -> WatchedMember {
        let peer_urls = vec!["https://192.0.2.1:2380".into()];
        WatchedMember {
            member: Member { id: id.into(), name: name.into(), peer_urls, learner },
            healthy,
            version: String::new(),
        }
    }

    #[test]
    fn etcd_status_shows_member_roles_and_pending_removals() {
        let view = EtcdView {
            members: vec![mk_member("a", "cp1", false, true), mk_member("f", "", true, false)],
            since_ms: 1_000,
            problem: Some(EtcdProblem { message: "refused".into(), since_ms: 2_000 }),
            removals: vec![EtcdRemoval { member: "f".into(), by_user: false, since_ms: 3_000 }],
            ..EtcdView::default()
        };
        let rendered = render(&view);
        let [one, two] = &rendered.members[..] else { panic!("{rendered:?}") };
        assert_eq!((one.role.as_str(), one.started, one.healthy, one.removing), ("voter", true, true, false));
        assert_eq!((two.role.as_str(), two.started, two.healthy, two.removing), ("learner", false, false, true));
        assert_eq!((rendered.problem.as_str(), rendered.problem_since.unwrap().seconds), ("refused", 2));
        assert_eq!(render(&EtcdView::default()).since, None, "it was never seen");
    }

    #[test]
    fn etcd_member_list_reported_by_an_agent_is_used_until_the_server_has_queried_etcd() {
        use muster_state::record::{Job, JobKind};
        let mut state = testing::mk_state();
        let (node, id) =
            (testing::control_plane(&mut state, "n1", "cp1"), muster_state::ClusterId::from(testing::CLUSTER));
        let first = |state: &State| last_seen(state, &state.clusters[&id]).map(|etcd| etcd.members[0].id.clone());
        assert_eq!(first(&state), None);
        let mut jobs = Job::steps(&node, &[JobKind::JoinEtcd, JobKind::JoinFinish], 0);
        for (job, (member, at_ms)) in jobs.iter_mut().zip([("b", 9), ("a", 5)]) {
            (job.evidence.members, job.finished_ms) = (vec![mk_member(member, "cp1", false, true).member], at_ms);
        }
        state.nodes.get_mut(&node).unwrap().steps = jobs;
        assert_eq!(first(&state).as_deref(), Some("b"));
        let own = EtcdView { members: vec![mk_member("c", "cp1", false, true)], ..EtcdView::default() };
        state.clusters.get_mut(&id).unwrap().etcd = Some(own);
        assert_eq!(first(&state).as_deref(), Some("c"));
    }

    #[test]
    fn member_id_is_normalized_and_validated() {
        for (text, id) in [("8E9E", "8e9e"), ("0x8e9e", "8e9e"), ("000000000000008e", "8e")] {
            assert_eq!(parse_id("member", text).unwrap(), id);
        }
        for text in ["", "x", "+8e", "-1", "8e9e8e9e8e9e8e9e8e", "0x"] {
            assert!(parse_id("member", text).unwrap_err().to_string().starts_with("member: "), "{text}");
        }
    }
}
