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

    /// Ends the faults, and checks that every removal finishes.
    fn finish(&mut self) -> Result<(), TestCaseError> {
        let joined = self.fleet.world.state.nodes.values().filter(|node| node.has_joined());
        for node in joined.map(|node| node.id.clone()).collect::<Vec<_>>() {
            self.connect(&node);
            drop(self.fleet.world.apply(ask(NodeAction::Retry, &node)));
        }
        for _ in 0..6 {
            if !self.removing().is_empty() {
                self.run();
            }
        }
        prop_assert_eq!(self.removing(), Vec::<NodeId>::new(), "{:?}", self.fleet.waits());
        let state = &self.fleet.world.state;
        let names = |only_planes: bool| -> BTreeSet<String> {
            let nodes =
                state.nodes.values().filter(|node| node.has_joined() && (node.is_control_plane() || !only_planes));
            nodes.map(|node| node.label()).collect()
        };
        prop_assert_eq!(names(true), self.voters.keys().cloned().collect::<BTreeSet<_>>());
        prop_assert_eq!(&names(false), &self.objects);
        prop_assert_eq!(&muster_state::State::from_snapshot(&state.to_snapshot().unwrap()).unwrap(), state);
        Ok(())
    }

    fn removing(&self) -> Vec<NodeId> {
        let nodes = self.fleet.world.state.nodes.values();
        nodes.filter(|node| node.maintenance.removal.is_some()).map(|node| node.id.clone()).collect()
    }
}

fn five_control_planes() -> Model {
    let mut world = World::busy();
    world.control_plane(7, "cp4");
    world.control_plane(8, "cp5");
    Model::from_world(world)
}

/// Replays a random history. The model fails if the state refuses a planned move.
#[test]
fn plan_that_resumes_a_drain_does_not_also_reboot_a_control_plane() {
    const CHOICES: &str = "\
041eb54c0b4e5e841850fb0cd08c59a5521b1ade711a8ecfdd7d0b1fe1885d2e113c70a0ca0b93f178810e04b5ef0549c2e9dafc7cdb\
b7e3448f8df4592b4fef1d870923c6a1a8f4b9d63f267e86ed7b8ab2eaade63f3dd0c4313e367fb74be81cd2a29d91c0ea832ce1c757\
b9d30db13aeb26df7442ea27af836ad46ddf4297cda8b1d93cde3844e935a49999bb436d352dce068c5654b0ffb00659cd8250ccec19\
107626fb08d11697b9b4fafb60c19c10a155b259db077a60d68c5770effe61ea83815d4c36823dc7da1c3e322f90175cfb8d3edd79b4\
b92c7510fa6ab35f45b14a1e9b11fa9b2172777390c57a18cd528885ae21c02bbb2155205624e4a0fa0899079acd619b573cef21ff32";
    let mut model = five_control_planes();
    let byte = |at: usize| u8::from_str_radix(&CHOICES[at..at + 2], 16).unwrap();
    (0..CHOICES.len()).step_by(6).for_each(|at| model.disturb([byte(at), byte(at + 2), byte(at + 4)]));
    model.finish().unwrap();
}

proptest! {
    #![proptest_config(crate::properties::config(24))]

    #[test]
    #[ignore = "e2e: slow"]
    fn random_faults_never_make_a_removal_unsafe_or_keep_it_from_finishing(
        choices in prop::collection::vec(any::<[u8; 3]>(), 20..200),
    ) {
        let mut model = five_control_planes();
        choices.into_iter().for_each(|choice| model.disturb(choice));
        model.finish()?;
    }
}
