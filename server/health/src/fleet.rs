//! Summarises each cluster of a fleet, and names the clusters in the problems of machines.

use std::collections::{BTreeMap, BTreeSet};

use muster_proto::admin::v1::{Cluster, ClusterSummary};

use super::{FleetView, Kind, Problem, show, truncated_list};

/// Returns the version of each cluster and what its maintenance waits for, sorted by name.
pub fn summaries<'a>(clusters: impl Iterator<Item = &'a Cluster>) -> Vec<ClusterSummary> {
    let mut all: Vec<ClusterSummary> = clusters.map(summary).collect();
    all.sort_by(|one, other| one.name.cmp(&other.name));
    all
}

fn summary(cluster: &Cluster) -> ClusterSummary {
    let upgrade = show::running_rollout(cluster).filter(|rollout| show::is_upgrade(rollout));
    ClusterSummary {
        name: show::cluster_name(cluster),
        version: cluster.running_version.clone(),
        target_version: upgrade.map(|rollout| rollout.to.clone()).unwrap_or_default(),
        waits_for: cluster.maintenance.as_ref().and_then(|it| it.waits.first().cloned()).unwrap_or_default(),
    }
}

/// Appends the clusters to each problem of machines, as in `w1 is locked (cluster prod)`, if the fleet
/// has several.
pub(super) fn name_clusters(known: &FleetView<'_>, problems: &mut [Problem]) {
    if !known.has_several_clusters() || problems.iter().all(|problem| problem.nodes.is_empty()) {
        return;
    }
    let placed = known.nodes.iter().filter(|node| !node.cluster.is_empty());
    let cluster_of: BTreeMap<&str, &str> = placed.map(|node| (node.id.as_str(), node.cluster.as_str())).collect();
    let names_cluster = |kind| matches!(kind, Kind::PoolDisconnected | Kind::MaintenanceStopped);
    for problem in problems.iter_mut().filter(|problem| !names_cluster(problem.kind())) {
        let clusters: BTreeSet<&str> =
            problem.nodes.iter().filter_map(|id| cluster_of.get(id.as_str()).copied()).collect();
        let noun = match clusters.len() {
            0 => continue,
            1 => "cluster",
            _ => "clusters",
        };
        problem.what = format!("{} ({noun} {})", problem.what, truncated_list(clusters.into_iter()));
    }
}

#[cfg(test)]
mod tests {
    use muster_proto::admin::v1::{ClusterMaintenance, Node, Rollout};
    use muster_proto::enrolment::v1::Phase;

    use super::*;

    fn mk_cluster(name: &str) -> Cluster {
        Cluster { id: name.into(), running_version: "v1.36.2".into(), ..Cluster::default() }
    }

    fn mk_locked(cluster: &str) -> Node {
        let (id, phase) = (format!("id-{cluster}"), Phase::Locked.into());
        Node { id, name: "node1".into(), cluster: cluster.into(), phase, ..Node::default() }
    }

    #[test]
    fn problem_of_machines_names_their_clusters_only_if_there_may_be_several() {
        let problem = |names: &[&str], locked: usize, is_selection: bool| {
            let clusters: Vec<Cluster> = names.iter().copied().map(mk_cluster).collect();
            let nodes: Vec<Node> = names.iter().copied().take(locked).map(mk_locked).collect();
            let (nodes, clusters) = (nodes.iter().collect(), clusters.iter().collect());
            let verdict = crate::evaluate(&FleetView { nodes, clusters, is_selection, ..FleetView::default() });
            verdict.problems.into_iter().find(|problem| problem.kind() == Kind::Locked).unwrap()
        };
        assert_eq!(problem(&["a"], 1, false).what, "node1 is locked");
        assert_eq!(problem(&["a", "b"], 1, false).what, "node1 is locked (cluster a)");
        assert_eq!(
            problem(&["d", "c", "b", "a"], 4, false).what,
            "4 machines are locked (clusters a, b, c and 1 more)"
        );
        let selected = problem(&["a"], 1, true);
        assert_eq!(selected.what, "node1 is locked (cluster a)");
        assert_eq!(selected.fix[0].commands, ["muster describe node id-a"]);
    }

    #[test]
    fn summaries_are_sorted_and_show_the_running_upgrade_with_its_first_wait() {
        let rollout = Some(Rollout { from: "v1.36.2".into(), to: "v1.37.0".into(), ..Rollout::default() });
        let maintenance =
            ClusterMaintenance { rollout, waits: vec!["first".into(), "second".into()], ..Default::default() };
        let clusters = [Cluster { maintenance: Some(maintenance), ..mk_cluster("b") }, mk_cluster("a")];
        let rows: Vec<[String; 4]> = summaries(clusters.iter())
            .into_iter()
            .map(|it| [it.name, it.version, it.target_version, it.waits_for])
            .collect();
        assert_eq!(rows, [["a", "v1.36.2", "", ""], ["b", "v1.36.2", "v1.37.0", "first"]]);
    }
}
