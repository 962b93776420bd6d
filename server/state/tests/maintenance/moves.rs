//! Tests that the state machine rejects moves that are stale, repeated or unsafe, whoever plans them.

use muster_state::{
    command::{AdvanceMaintenance, MaintenanceMove},
    conflict::{NewWork, OpenWork},
    disruption::{Disruption, Override, Rule},
    maintenance::record::Purpose,
};
use strum::VariantArray as _;

use super::*;
use crate::world::driver::planned_moves;

impl Fleet {
    /// Proposes `next` at the rollout's current position, and returns the refusal.
    #[track_caller]
    fn refuses(&mut self, next: MaintenanceMove) -> String {
        let position = self.cluster().maintenance.position();
        self.world.apply(AdvanceMaintenance { cluster: "c1".into(), position, next }).unwrap_err().to_string()
    }
}

fn update(machine: u8, kind: JobKind) -> MaintenanceMove {
    MaintenanceMove::StartJob { node: id(machine), kind, argument: JobArgument::Update(Box::default()) }
}

fn cycle(machine: u8, purpose: Purpose) -> MaintenanceMove {
    MaintenanceMove::StartCycle { node: id(machine), purpose }
}

#[test]
fn no_move_of_an_upgrade_can_be_applied_again_later() {
    let (mut fleet, mut earlier) = (Fleet::new(), Vec::new());
    fleet.world.done(upgrade(&[NEW]));
    while fleet.cluster().maintenance.running().is_some() {
        fleet.world.now_ms += 2_000;
        earlier.extend(planned_moves(&fleet.world.state, &"c1".into(), fleet.world.now_ms));
        fleet.advance();
        for command in &earlier {
            assert!(fleet.world.apply(command.clone()).is_err(), "{command:?}");
        }
        fleet.run_leader_work();
        let open: Vec<Job> = fleet.world.state.nodes.values().flat_map(|node| node.open_jobs()).cloned().collect();
        open.iter().for_each(|job| fleet.execute(job));
        assert!(earlier.len() < 100 && fleet.world.now_ms < fleet.cluster().maintenance.moved_ms + 60_000);
    }
    assert_eq!(fleet.done.len(), 5 + 3 + 5);
}

#[test]
fn moves_that_skip_a_safety_step_are_rejected() {
    let mut fleet = Fleet::new();
    fleet.refuses(cycle(4, Purpose::Reboot));
    fleet.world.done(upgrade(&[NEW]));
    fleet.refuses(update(1, JobKind::UpdateControlPlane));
    let job = fleet.run_to(&id(1), JobKind::UpdateControlPlane);
    assert!(fleet.refuses(update(2, JobKind::UpdateControlPlane)).contains("cp1 must finish"));
    fleet.execute(&job);
    fleet.world.done(fleet.sync());
    for next in [update(4, JobKind::UpdateKubelet), cycle(4, Purpose::Update), MaintenanceMove::EndRun] {
        fleet.refuses(next);
    }
}

#[test]
fn planned_drain_is_rejected_if_a_pause_or_another_drain_comes_first() {
    let mut fleet = Fleet::new();
    [4, 5].into_iter().for_each(|machine| {
        fleet.world.done(ask(NodeAction::Drain, &id(machine)));
    });
    assert!(fleet.refuses(cycle(4, Purpose::Drain)).contains("not yet checked"));
    fleet.world.done(fleet.sync());
    fleet.world.done(steer(MaintenanceAction::Pause));
    assert!(fleet.refuses(cycle(4, Purpose::Drain)).contains("paused"));
    fleet.world.done(steer(MaintenanceAction::Resume));
    fleet.advance();
    let waiting = if fleet.step(&id(4)).is_some() { 5 } else { 4 };
    assert!(fleet.refuses(cycle(waiting, Purpose::Drain)).contains("maxUnavailable of 1"));
}

#[test]
fn manual_prints_the_table_of_the_disruption_policy() {
    fn list<T: ToString>(items: &[T]) -> String {
        items.iter().map(|item| format!("`{}`", item.to_string())).collect::<Vec<_>>().join(", ")
    }
    let page = include_str!("../../../../docs/concepts/disruption-policy.md");
    for rule in Rule::VARIANTS {
        let applies =
            if rule.disruptions() == Disruption::VARIANTS { "all".to_owned() } else { list(rule.disruptions()) };
        let end = format!(" | {applies} | {} |", list(rule.overrides()));
        let row = page.lines().find(|line| line.starts_with(&format!("| `{rule}` |")) && line.ends_with(&end));
        assert!(row.is_some(), "the row of `{rule}` must end with{end}");
    }
    let names =
        Disruption::VARIANTS.iter().map(ToString::to_string).chain(Override::VARIANTS.iter().map(ToString::to_string));
    names.for_each(|name| assert!(page.contains(&format!("\n| `{name}` |")), "{name} is not explained"));
}

#[test]
fn manual_prints_the_conflict_table() {
    let page = include_str!("../../../../docs/development/conflicts.md");
    let columns: Vec<String> = OpenWork::VARIANTS.iter().map(|open| format!("`{open}`")).collect();
    let mut table = format!("| New work | {} |\n|{}\n", columns.join(" | "), " --- |".repeat(columns.len() + 1));
    for new in NewWork::VARIANTS {
        let cells: Vec<String> = OpenWork::VARIANTS.iter().map(|open| new.beside(*open).to_string()).collect();
        table += &format!("| `{new}` | {} |\n", cells.join(" | "));
    }
    assert!(page.contains(&table), "the manual must contain:\n{table}");
}
