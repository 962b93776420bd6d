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

/// Replays a random history, whose choices are in hexadecimal. The model fails if the state refuses a planned move.
fn replay(choices: &str) {
    let mut model = five_control_planes();
    let byte = |at: usize| u8::from_str_radix(&choices[at..at + 2], 16).unwrap();
    (0..choices.len()).step_by(6).for_each(|at| model.disturb([byte(at), byte(at + 2), byte(at + 4)]));
    model.finish().unwrap();
}

#[test]
fn plan_that_resumes_a_drain_does_not_also_reboot_a_control_plane() {
    const CHOICES: &str = "\
041eb54c0b4e5e841850fb0cd08c59a5521b1ade711a8ecfdd7d0b1fe1885d2e113c70a0ca0b93f178810e04b5ef0549c2e9dafc7cdb\
b7e3448f8df4592b4fef1d870923c6a1a8f4b9d63f267e86ed7b8ab2eaade63f3dd0c4313e367fb74be81cd2a29d91c0ea832ce1c757\
b9d30db13aeb26df7442ea27af836ad46ddf4297cda8b1d93cde3844e935a49999bb436d352dce068c5654b0ffb00659cd8250ccec19\
107626fb08d11697b9b4fafb60c19c10a155b259db077a60d68c5770effe61ea83815d4c36823dc7da1c3e322f90175cfb8d3edd79b4\
b92c7510fa6ab35f45b14a1e9b11fa9b2172777390c57a18cd528885ae21c02bbb2155205624e4a0fa0899079acd619b573cef21ff32";
    replay(CHOICES);
}

#[test]
fn plan_that_disrupts_etcd_does_not_also_remove_a_member() {
    const CHOICES: &str = "\
0096f1f4360dfff63512accb8ba2d8462451dc76163cdbe45ff35187e6aff251418c40359f5efb405fedc641467245ea693ce6969ff9\
ce35e7410f6be52a6bf93b70d489f74792e81743fd45f5ead076bdcd5537ea482182f0856cca716c53d4110ff18470ebedcd664a2970\
02ad77ca3f1eba5911f743e773799b823596c360a4d7c988dc99cc3d139d8171bdb47b1855547a16da5bed774516fb2e432d9e8661c1\
714c51351e6fa2100dc59567f9fa16fcb18429411b35988e25694e6a0556b9a25956bfedbbdb0dd0e9bc1f706118f8bafd672fb1d7ce\
a2eb6411429878313b7604a23ff147cdafc236ea16b78f7bc6db50e79055e8f14e12382d5cd9576841d40ab4332e61218ceb17f55614\
2f0eed971b1f76465f2b4a084b184cae19cd67d8b9fcc7c4ba07b6e78d81c8f6e90c70b553230f8bab13d603571a1e433010a3c66c47\
f7989de3faa6288574afc0fcd8324e5faf3a5bfd821528f659dc995cee12b44aa9b21281d027e8ecbb50e8465330220aac26eebc563a\
8815d28194e7c24786b1f4e4ba237745dd3b582c3133c21867a80cca52c4ae5a33f3c38a859d606563e764ae2cf147d088a6ec60fb71\
de63be3fbab8b16bcd005736488d1a631ebcec1c25de977abe2707afbb5d02657bc2e98eb6f08a7ccf74f9d5c57fe7f6964218d03d2e\
415e8983a9644677ba57679bfeae4d6931ee828aac";
    replay(CHOICES);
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
