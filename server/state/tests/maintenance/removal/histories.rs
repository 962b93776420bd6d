//! Property test: no sequence of removals, power cuts, failed jobs and cancellations resets a voter,
//! deletes a voter's Node or costs etcd its quorum. Once the faults end, every removal finishes.

use proptest::prelude::*;

use super::*;

impl Model {
    /// Applies one random request, fault or unit of work. Commands may be refused.
    fn disturb(&mut self, [what, a, b]: [u8; 3]) {
        let nodes = self.fleet.world.state.nodes.values().filter(|node| node.has_joined());
        let ids: Vec<NodeId> = nodes.map(|node| node.id.clone()).collect();
        let (node, other) = (ids[usize::from(a) % ids.len()].clone(), ids[usize::from(b) % ids.len()].clone());
        let (is_up, jobs) = (self.fleet.world.node(&node).attached.is_some(), self.open_jobs());
        self.fleet.world.now_ms += 2_000;
        match what % 16 {
            0 | 1 => {
                // A user may wrongly confirm that a machine is off.
                let powered_off = (is_up == b.is_multiple_of(8)).then(|| node.clone()).into_iter().collect();
                let nodes = if b.is_multiple_of(3) { [node, other].into() } else { [node].into() };
                let now = a.is_multiple_of(5);
                drop(self.fleet.world.apply(StartRemoval { nodes, powered_off, now, ..StartRemoval::default() }));
            }
            2 if is_up && b.is_multiple_of(4) => self.fleet.disconnect(&node),
            2 if is_up => self.power_off(&node),
            2 | 3 => self.connect(&node),
            4 => {
                let action = [NodeAction::Uncordon, NodeAction::Reboot, NodeAction::Retry][usize::from(b % 3)];
                drop(self.fleet.world.apply(ask(action, &node)));
            }
            5..=8 => self.fleet.advance(),
            9..=12 => self.run_leader(),
            _ => match jobs.get(usize::from(a) % jobs.len().max(1)) {
                Some(job) if b.is_multiple_of(6) => self.fleet.end(job, failed("injected")),
                Some(job) => self.execute(job),
                None => self.fleet.advance(),
            },
        }
    }

    fn removing(&self) -> Vec<NodeId> {
        let nodes = self.fleet.world.state.nodes.values();
        nodes.filter(|node| node.maintenance.removal.is_some()).map(|node| node.id.clone()).collect()
    }
}

proptest! {
    #![proptest_config(crate::properties::config(24))]

    #[test]
    #[ignore = "e2e: slow"]
    fn random_faults_never_make_a_removal_unsafe_or_keep_it_from_finishing(
        choices in prop::collection::vec(any::<[u8; 3]>(), 20..200),
    ) {
        let mut world = World::busy();
        world.control_plane(7, "cp4");
        world.control_plane(8, "cp5");
        let mut model = Model::from_world(world);
        choices.into_iter().for_each(|choice| model.disturb(choice));
        let joined = model.fleet.world.state.nodes.values().filter(|node| node.has_joined());
        for node in joined.map(|node| node.id.clone()).collect::<Vec<_>>() {
            model.connect(&node);
            drop(model.fleet.world.apply(ask(NodeAction::Retry, &node)));
        }
        for _ in 0..6 {
            if !model.removing().is_empty() {
                model.run();
            }
        }
        prop_assert_eq!(model.removing(), Vec::<NodeId>::new(), "{:?}", model.fleet.waits());
        let state = &model.fleet.world.state;
        let names = |only_planes: bool| -> BTreeSet<String> {
            let nodes = state.nodes.values().filter(|node| node.has_joined() && (node.is_control_plane() || !only_planes));
            nodes.map(|node| node.label()).collect()
        };
        prop_assert_eq!(names(true), model.voters.keys().cloned().collect::<BTreeSet<_>>());
        prop_assert_eq!(&names(false), &model.objects);
        prop_assert_eq!(&muster_state::State::from_snapshot(&state.to_snapshot().unwrap()).unwrap(), state);
    }
}
