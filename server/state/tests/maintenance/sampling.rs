//! Tests of the plans that read only a sample of a large cluster.

use muster_planner::maintenance::{Coverage, commands, plan_covering};

use super::*;

const MORE_WORKERS: u8 = 18;

impl Fleet {
    fn large() -> Self {
        let mut world = World::busy();
        let mut spec = world.state.clusters[&"c1".into()].spec.clone();
        (spec.pools[1].count, spec.pools[1].max_unavailable) = (0, 1.into());
        world.done(UpdateCluster::new("c1".into(), world.state.clusters[&"c1".into()].revision, spec));
        let token = world.token("t-more", "workers", None, MORE_WORKERS.into());
        for machine in 10..10 + MORE_WORKERS {
            world.enrol(machine, Some(token.clone())).unwrap();
        }
        Self::from_world(world)
    }

    /// Checks that a sample leads to the same commands as all nodes, and returns its size.
    fn compare_plans(&self) -> usize {
        let (state, cluster, now_ms) = (&self.world.state, self.cluster(), self.world.now_ms);
        let [all, sample] = [Coverage::All, Coverage::Sample].map(|it| plan_covering(state, cluster, it, now_ms));
        assert_eq!(commands(state, cluster, sample.as_ref(), now_ms), commands(state, cluster, all.as_ref(), now_ms));
        sample.map_or(0, |planned| planned.nodes.len())
    }

    /// Runs one round of the leader and the agents, and returns the size of the sample that preceded it.
    fn run_compared_round(&mut self) -> usize {
        self.world.now_ms += 2_000;
        let size = self.compare_plans();
        self.advance();
        self.run_leader_work();
        let open: Vec<Job> = self.world.state.nodes.values().flat_map(|node| node.open_jobs()).cloned().collect();
        open.iter().for_each(|job| self.execute(job));
        size
    }

    fn upgrade_until_workers_begin(&mut self) {
        self.world.done(upgrade(&[NEW]));
        self.run_until(|job| job.kind == JobKind::UpdateKubelet).unwrap();
    }
}

#[test]
fn sample_plans_the_same_upgrade_from_fewer_nodes() {
    let mut fleet = Fleet::large();
    let nodes = fleet.world.state.node_count(&"c1".into());
    fleet.dns_nodes = vec![id(4), id(5)];
    fleet.upgrade_until_workers_begin();
    let mut sizes = Vec::new();
    while fleet.cluster().maintenance.running().is_some() {
        sizes.push(fleet.run_compared_round());
        assert!(sizes.len() < 20 * nodes, "{:?}", fleet.waits());
    }
    assert_eq!(fleet.jobs(JobKind::UpdateKubelet).len(), nodes);
    assert!(sizes.iter().filter(|size| **size < nodes).count() > sizes.len() * 3 / 4, "{sizes:?}");
}

#[test]
fn node_outside_the_first_few_that_is_not_ready_holds_back_the_sample() {
    let mut fleet = Fleet::large();
    fleet.upgrade_until_workers_begin();
    let workers = fleet.world.state.nodes.values().filter(|node| node.is_steady());
    let last = workers.max_by_key(|node| node.label()).unwrap();
    let (last, name) = (last.id.clone(), last.label());
    fleet.not_ready = vec![name];
    (0..30).for_each(|_| _ = fleet.run_compared_round());
    let updated = fleet.jobs(JobKind::UpdateKubelet);
    let workers: Vec<&NodeId> = updated.iter().filter(|it| !fleet.world.node(it).is_control_plane()).collect();
    assert!(workers.len() <= 2 && workers.contains(&&last), "it uses up the budget: {workers:?}");
}
