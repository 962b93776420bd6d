//! Tests of screen content and key handling, without a real terminal or fleet.

mod large_fleet;

use std::time::Duration;

use muster_proto::admin::v1::{Event as Happened, Node, StepStatus, condition::Status};
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::crossterm::event::{Event, KeyCode, KeyEvent, KeyModifiers};
use ratatui::style::Color;

use super::require_terminal;
use super::screen::{Screen, ScreenRequest};
use crate::console::plain;
use crate::dashboard::actions::ActionOutcome;
use crate::dashboard::cache::FleetCache;
use crate::dashboard::tests::{ThreadTime, add, mk_node};
use crate::exit::{Exit, Failure};
use crate::verdict::tests::{mk_condition, mk_conditions};

/// CPU time budget for drawing a screen in an unoptimized build.
const DRAW_BUDGET: Duration = Duration::from_secs(1);
const KEY: &str = "sha256:3f1c0a5be2d94c7788a1f00d3f1c0a5be2d94c7788a1f00d3f1c0a5be2d94c77";

struct TestTerminal {
    screen: Screen,
    fleet_cache: FleetCache,
    terminal: Terminal<TestBackend>,
}

fn mk_terminal(nodes: impl IntoIterator<Item = Node>, (width, height): (u16, u16)) -> TestTerminal {
    let fleet_cache = FleetCache::default();
    add(&fleet_cache, nodes);
    let terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    let mut ui = TestTerminal { screen: Screen::new(true), fleet_cache, terminal };
    ui.refresh();
    ui
}

fn mk_waiting(number: usize) -> Node {
    Node { key_fingerprint: KEY.into(), facts_revision: 7, ..mk_node(number, "PendingApproval") }
}

impl TestTerminal {
    fn refresh(&mut self) {
        self.screen.refresh(&self.fleet_cache.read_records());
    }

    fn on(&mut self, event: &Event) -> Option<ScreenRequest> {
        let wish = self.screen.on(event, &self.fleet_cache.read_records());
        // Redraw after each key, which sets the page size.
        self.text();
        wish
    }

    fn press(&mut self, key: KeyCode) -> Option<ScreenRequest> {
        self.on(&Event::Key(KeyEvent::new(key, KeyModifiers::NONE)))
    }

    fn keys(&mut self, chars: &str) {
        for ch in chars.chars() {
            assert!(self.press(KeyCode::Char(ch)).is_none());
        }
    }

    fn text(&mut self) -> String {
        self.terminal.draw(|frame| self.screen.draw(frame, &self.fleet_cache.read_records())).unwrap();
        let buffer = self.terminal.backend().buffer();
        let width = usize::from(buffer.area.width.max(1));
        let lines = buffer.content().chunks(width);
        lines
            .map(|line| line.iter().map(|cell| cell.symbol()).collect::<String>().trim_end().to_owned() + "\n")
            .collect()
    }
}

#[test]
fn ten_thousand_machines_render_and_search_within_one_second() {
    let nodes = (0..10_000).map(|number| mk_node(number, if number == 7 { "Failed" } else { "Ready" }));
    let mut ui = mk_terminal(nodes, (80, 24));
    let started_at = ThreadTime::now();
    ui.refresh();
    let text = ui.text();
    assert!(started_at.elapsed() < DRAW_BUDGET, "{:?}", started_at.elapsed());
    assert!(text.contains("Needs action") && text.contains("w-000007") && text.contains("9999 machines"), "{text}");
    ui.keys("/");
    let started_at = ThreadTime::now();
    ui.on(&Event::Paste("s004711".into()));
    assert!(started_at.elapsed() < DRAW_BUDGET, "{:?}", started_at.elapsed());
    let text = ui.text();
    assert!(text.contains("1 of 10000 machines") && text.contains("w-004711"), "{text}");
    ui.press(KeyCode::Enter);
    ui.press(KeyCode::Enter);
    ui.press(KeyCode::End);
    assert!(ui.text().contains("S004711"), "{}", ui.text());
}

#[test]
fn row_for_a_group_of_machines_can_be_expanded_and_collapsed() {
    let mut ui = mk_terminal((0..50).map(|number| mk_node(number, "Ready")), (80, 24));
    assert!(ui.text().contains("50 machines") && !ui.text().contains("w-000001"), "{}", ui.text());
    ui.press(KeyCode::Enter);
    assert!(ui.text().contains("w-000001"), "{}", ui.text());
    ui.press(KeyCode::End);
    assert!(ui.text().contains("w-000049"), "{}", ui.text());
    ui.press(KeyCode::Esc);
    assert!(!ui.text().contains("w-000001"), "{}", ui.text());
}

#[test]
fn untrusted_text_cannot_inject_terminal_escapes() {
    const WORDS: &str = "\u{1b}[2J\u{9b}31m<b>\r\n\t\u{7}\u{202e}\u{200f}";
    let mut node = mk_waiting(1);
    (node.name, node.message, node.next) = (String::new(), WORDS.into(), WORDS.into());
    (node.pool, node.key_fingerprint, node.suggested_name) = (WORDS.into(), WORDS.into(), WORDS.into());
    node.steps = vec![StepStatus { id: WORDS.into(), phase: WORDS.into(), ..StepStatus::default() }];
    let facts = node.facts.as_mut().unwrap();
    (facts.hostname, facts.serial, facts.macs) = (WORDS.into(), WORDS.into(), vec![WORDS.into()]);
    let happened = Happened { node_id: node.id.clone(), message: WORDS.into(), ..Happened::default() };
    let mut ui = mk_terminal([node], (160, 50));
    ui.fleet_cache.change(|records| {
        records.take(happened);
        records.silent = Some((jiff::Timestamp::UNIX_EPOCH, WORDS.into()));
    });
    let log = || Ok(ActionOutcome { words: vec![WORDS.into()], ..ActionOutcome::default() });
    let check = |ui: &mut TestTerminal| {
        let text = ui.text().replace('\n', "");
        assert!(text.contains("\\u{1b}") && plain(&text) == text, "{text}");
    };
    check(&mut ui);
    for keys in ["2", "3", "4"] {
        ui.keys(keys);
        check(&mut ui);
        ui.press(KeyCode::Esc);
    }
    ui.press(KeyCode::Enter);
    ui.screen.set_log("000001", log());
    check(&mut ui);
    ui.keys("l");
    check(&mut ui);
    ui.screen.set_log("000001", Err(Failure::new(Exit::Failed, WORDS)));
    check(&mut ui);
}

#[test]
fn every_page_renders_at_any_window_size() {
    let nodes = || [mk_waiting(1), mk_node(2, "Joining"), Node { has_duplicate_hardware: true, ..mk_waiting(3) }];
    for size in [(1, 1), (3, 2), (20, 5), (40, 12), (80, 24), (160, 50), (400, 3)] {
        let mut ui = mk_terminal(nodes(), size);
        for keys in ["", "2", "3", "4", "jn", " ", "1", "?"] {
            ui.keys(keys);
            ui.text();
        }
        ui.press(KeyCode::Esc);
        ui.press(KeyCode::Enter);
        ui.keys("l");
        ui.press(KeyCode::Enter);
    }
}

#[test]
fn unhealthy_conditions_are_shown_for_clusters_and_machines() {
    let conditions = vec![mk_condition("StaticPodsReady", Status::False, "Stopped", &[])];
    let mut ui = mk_terminal([Node { conditions, ..mk_node(1, "Ready") }], (120, 30));
    let conditions = mk_conditions(&[mk_condition("DNSReady", Status::False, "NoEndpoints", &[])]);
    ui.fleet_cache.change(|records| records.clusters.values_mut().for_each(|it| it.conditions.clone_from(&conditions)));
    ui.refresh();
    let text = ui.text();
    assert!(text.contains("✕ DNSReady is False (NoEndpoints)") && !text.contains("EtcdQuorum"), "{text}");
    ui.press(KeyCode::Enter);
    assert!(ui.text().contains("StaticPodsReady is False (Stopped)"), "{}", ui.text());
}

#[test]
fn scrolled_off_lines_reappear_when_window_grows() {
    let mut ui = mk_terminal((1..9).map(|number| mk_node(number, "Failed")), (80, 12));
    ui.press(KeyCode::End);
    assert!(!ui.text().contains("  w-000001  "), "{}", ui.text());
    ui.terminal = Terminal::new(TestBackend::new(80, 24)).unwrap();
    assert!(ui.text().contains("  w-000001  "), "{}", ui.text());
}

#[test]
fn selection_is_kept_when_list_changes() {
    let mut ui = mk_terminal([mk_node(5, "Failed")], (80, 24));
    add(&ui.fleet_cache, [mk_waiting(1)]);
    ui.refresh();
    ui.press(KeyCode::Enter);
    assert!(ui.text().contains("w-000005  ✕ Failed") && ui.text().contains("Steps"), "{}", ui.text());
}

#[test]
fn pasted_text_goes_to_the_search_field_and_is_not_run_as_key_commands() {
    let mut ui = mk_terminal([mk_waiting(1), mk_node(2, "Ready")], (80, 24));
    assert!(ui.on(&Event::Paste("q\n".into())).is_none());
    assert!(!ui.text().contains("Steps"), "{}", ui.text());
    ui.keys("/");
    ui.on(&Event::Paste("S000002\n".into()));
    assert!(ui.text().contains("1 of 2 machines"), "{}", ui.text());
}

#[test]
fn ctrl_c_quits_from_every_page() {
    let end = Event::Key(KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL));
    for keys in ["", "/", "2", "?"] {
        let mut ui = mk_terminal([mk_waiting(1)], (80, 24));
        ui.keys(keys);
        assert!(matches!(ui.on(&end), Some(ScreenRequest::End)), "after {keys:?}");
    }
}

#[test]
fn node_phases_are_distinguished_by_symbols_when_colour_is_disabled() {
    let mut ui = mk_terminal([mk_waiting(1), mk_node(2, "Failed"), mk_node(3, "Ready")], (80, 24));
    ui.screen = Screen::new(false);
    ui.refresh();
    for keys in ["1", "2", "3", "4"] {
        ui.keys(keys);
        ui.text();
        let cells = ui.terminal.backend().buffer().content();
        assert!(cells.iter().all(|cell| cell.fg == Color::Reset && cell.bg == Color::Reset));
    }
    ui.keys("1");
    for phase in ["? PendingApproval", "✕ Failed", "✓ Ready"] {
        assert!(ui.text().contains(phase), "{}", ui.text());
    }
}

#[test]
fn error_for_an_unusable_terminal_suggests_the_web_dashboard_and_the_status_command() {
    let failure = require_terminal(true).unwrap_err();
    let next = failure.next.unwrap();
    assert!(next.contains("muster dashboard --web") && next.contains("muster status"), "{next}");
}
