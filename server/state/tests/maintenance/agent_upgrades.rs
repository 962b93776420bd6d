//! Tests of the upgrade of agents.

use muster_model::{agent_release::SelfUpdate, artifact::ArtifactKind};
use muster_state::{
    command::{StartRemoval, UpgradeAgents},
    operation::Kind,
};

use super::*;
use crate::artifacts::{add, artifact, delete};
use crate::operations::{cancel, newest, outcome, retry};

fn upgrade_agents(version: &str) -> UpgradeAgents {
    UpgradeAgents { nodes: (1..=5).map(id).collect(), version: version.into() }
}

impl Fleet {
    fn with_agents(self_update: SelfUpdate) -> Self {
        Self::new().add_agent_release(self_update)
    }

    pub(super) fn add_agent_release(mut self, self_update: SelfUpdate) -> Self {
        for facts in self.world.state.nodes.values_mut().map(|node| &mut node.facts) {
            (facts.self_update, facts.architecture) = (self_update.to_string(), "x86_64".into());
        }
        self.world.done(add(artifact(ArtifactKind::Agent, "0.2.0")));
        self
    }

    fn agent_refusal(&mut self, version: &str) -> String {
        self.world.apply(upgrade_agents(version)).unwrap_err().to_string()
    }
}

#[test]
fn worker_is_the_canary_and_control_planes_follow_one_at_a_time() {
    let (mut fleet, mut waves) = (Fleet::with_agents(SelfUpdate::Enabled), Vec::new());
    fleet.world.done(upgrade_agents("0.2.0"));
    let canary = fleet.planned_jobs(JobKind::UpgradeAgent).remove(0);
    fleet.end(&canary, failed("no connection"));
    // Other operations continue, and their jobs must not displace the failed one.
    for _ in 0..=muster_state::limits::ENDED_JOBS_KEPT {
        fleet.world.now_ms += 1_000;
        fleet.world.done(ask(NodeAction::RestartKubelet, &canary.node));
        let restart = fleet.planned_jobs(JobKind::RestartKubelet).remove(0);
        fleet.execute(&restart);
    }
    assert_eq!(fleet.planned_jobs(JobKind::UpgradeAgent), []);
    fleet.world.done(retry(&fleet.world, Kind::AgentUpgrade));
    while outcome(&fleet.world, Kind::AgentUpgrade) == "open" && waves.len() < 6 {
        let jobs = fleet.planned_jobs(JobKind::UpgradeAgent);
        waves.push((jobs.iter().filter(|job| job.node <= id(3)).count(), jobs.len()));
        jobs.iter().for_each(|job| fleet.execute(job));
    }
    assert_eq!(waves, [(0, 1), (1, 2), (1, 1), (1, 1)]);
    assert_eq!(outcome(&fleet.world, Kind::AgentUpgrade), "Succeeded");
}

#[test]
fn later_request_waits_for_a_failed_canary_of_the_same_release() {
    let mut fleet = Fleet::with_agents(SelfUpdate::Enabled);
    fleet.world.done(UpgradeAgents { nodes: [id(4)].into(), version: "0.2.0".into() });
    let canary = fleet.planned_jobs(JobKind::UpgradeAgent).remove(0);
    let retry_first = retry(&fleet.world, Kind::AgentUpgrade);
    fleet.end(&canary, failed("no connection"));
    fleet.world.done(upgrade_agents("0.2.0"));
    assert_eq!(fleet.planned_jobs(JobKind::UpgradeAgent), []);
    fleet.world.done(retry_first);
    let canary = fleet.planned_jobs(JobKind::UpgradeAgent).remove(0);
    assert_eq!(canary.node, id(4));
    fleet.execute(&canary);
    assert_eq!(fleet.planned_jobs(JobKind::UpgradeAgent).remove(0).node, id(5));
}

#[test]
fn request_needs_willing_agents_and_one_newer_uploaded_release() {
    assert!(Fleet::with_agents(SelfUpdate::Packaged).agent_refusal("0.2.0").contains("does not update itself"));
    let mut fleet = Fleet::with_agents(SelfUpdate::Enabled);
    assert!(fleet.agent_refusal("0.0.9").contains("never downgraded"));
    assert!(fleet.agent_refusal("0.3.0").contains("is not uploaded"));
    fleet.world.done(upgrade_agents("0.2.0"));
    assert!(fleet.agent_refusal("0.3.0").contains("its upgrade to 0.2.0 is open"));
}

#[test]
fn release_is_kept_only_while_it_is_the_last_or_an_upgrade_needs_it() {
    let mut fleet = Fleet::with_agents(SelfUpdate::Enabled);
    fleet.world.done(upgrade_agents("0.2.0"));
    assert!(fleet.world.apply(delete(&artifact(ArtifactKind::Agent, "0.2.0"))).is_err());
    fleet.world.done(add(artifact(ArtifactKind::Agent, "0.3.0")));
    assert_eq!(fleet.world.state.artifacts.len(), 2);
    fleet.world.done(cancel(&fleet.world, Kind::AgentUpgrade));
    fleet.world.done(add(artifact(ArtifactKind::Agent, "0.4.0")));
    assert_eq!(fleet.world.state.artifacts.len(), 1);
}

#[test]
fn agent_is_not_upgraded_while_its_node_waits_to_be_removed() {
    let mut fleet = Fleet::with_agents(SelfUpdate::Enabled);
    fleet.world.done(UpgradeAgents { nodes: [id(4)].into(), version: "0.2.0".into() });
    fleet.world.done(StartRemoval { nodes: [id(4)].into(), ..Default::default() });
    assert_eq!((fleet.planned_jobs(JobKind::UpgradeAgent), fleet.step(&id(4))), (vec![], None));
    fleet.world.done(ask(NodeAction::Uncordon, &id(4)));
    fleet.run_to(&id(4), JobKind::UpgradeAgent);
}

#[test]
fn removal_names_the_upgrade_for_which_an_agent_has_disconnected() {
    let mut fleet = Fleet::with_agents(SelfUpdate::Enabled);
    fleet.world.done(upgrade_agents("0.2.0"));
    assert_eq!(fleet.planned_jobs(JobKind::UpgradeAgent).remove(0).node, id(4));
    for (node, expected) in [(id(4), "to upgrade itself"), (id(5), "start the agent")] {
        fleet.disconnect(&node);
        let refusal = fleet.world.apply(StartRemoval { nodes: [node].into(), ..Default::default() }).unwrap_err();
        assert!(refusal.to_string().contains(expected), "{refusal}");
    }
}

#[test]
fn node_that_waits_for_its_removal_is_not_the_canary_and_its_status_says_why() {
    let mut fleet = Fleet::with_agents(SelfUpdate::Enabled);
    fleet.world.done(upgrade_agents("0.2.0"));
    fleet.world.done(StartRemoval { nodes: [id(4)].into(), ..Default::default() });
    assert_eq!(fleet.planned_jobs(JobKind::UpgradeAgent).remove(0).node, id(5));
    let steps = muster_planner::maintenance::steps::Steps::new(&fleet.world.state, fleet.cluster(), fleet.world.now_ms);
    let (status, _) = steps.status(newest(&fleet.world, Kind::AgentUpgrade), fleet.world.node(&id(4))).unwrap();
    assert!(status.to_string().contains("being removed"), "{status}");
}
