//! Tests of the tile view.

use ratatui::style::Modifier;

use super::*;
use crate::dashboard::tests::mk_racked;

#[test]
fn one_failed_machine_among_2000_is_visible_without_scrolling() {
    let mut nodes: Vec<Node> = (0..2000).map(|at| mk_racked(at, &format!("r{}", at / 40 + 1), at % 40)).collect();
    nodes[1999].set_phase(muster_proto::enrolment::v1::Phase::Failed);
    let mut ui = mk_terminal(nodes, (80, 24));
    assert!(ui.text().contains("■?\n"), "the first page has it too: {}", ui.text());
    ui.keys("4");
    let text = ui.text();
    assert!((1..=50).all(|rack| text.contains(&format!("r{rack} ■"))) && text.contains("■?\n"), "{text}");
    assert!(text.contains("1999 ready") && text.contains("cell: worst of"), "{text}");
    ui.keys(" ");
    assert!(ui.text().contains("w-001999 in r50: needs action"), "{}", ui.text());
    ui.press(KeyCode::Enter);
    assert!(ui.text().contains("w-001999  ✕ Failed"), "{}", ui.text());
    ui.press(KeyCode::Esc);
    assert!(ui.text().contains("w-001999 in r50"), "back where one was: {}", ui.text());
}

#[test]
fn screen_is_dimmed_and_shows_a_timestamp_when_its_data_is_stale() {
    let mut ui = mk_terminal([mk_node(1, "Ready")], (80, 24));
    let is_grey = |ui: &mut TestTerminal| {
        ui.refresh();
        ui.text();
        let mut marks =
            ui.terminal.backend().buffer().content().iter().filter(|cell| ["■", "✓"].contains(&cell.symbol()));
        marks.all(|cell| cell.fg == Color::Reset && cell.modifier.contains(Modifier::DIM))
    };
    assert!(!is_grey(&mut ui));
    ui.fleet_cache
        .change(|records| (records.status.stale, records.confirmed) = (true, Some(jiff::Timestamp::UNIX_EPOCH)));
    assert!(is_grey(&mut ui) && ui.text().contains("00:00:00"), "{}", ui.text());
}
