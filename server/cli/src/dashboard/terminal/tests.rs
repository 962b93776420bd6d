//! Tests of screen content and key handling, without a real terminal or fleet.

mod many;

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
    board: FleetCache,
    terminal: Terminal<TestBackend>,
}

fn mk_terminal(nodes: impl IntoIterator<Item = Node>, (width, height): (u16, u16)) -> TestTerminal {
    let board = FleetCache::default();
    add(&board, nodes);
    let terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    let mut seat = TestTerminal { screen: Screen::new(true), board, terminal };
    seat.refresh();
    seat
}

fn mk_waiting(number: usize) -> Node {
    Node { key_fingerprint: KEY.into(), facts_revision: 7, ..mk_node(number, "PendingApproval") }
}

impl TestTerminal {
    fn refresh(&mut self) {
        self.screen.refresh(&self.board.read_records());
    }

    fn on(&mut self, event: &Event) -> Option<ScreenRequest> {
        let wish = self.screen.on(event, &self.board.read_records());
        // Redraw after each key, which sets the page size.
        self.text();
        wish
    }

    fn press(&mut self, key: KeyCode) -> Option<ScreenRequest> {
        self.on(&Event::Key(KeyEvent::new(key, KeyModifiers::NONE)))
    }

    fn keys(&mut self, letters: &str) {
        for letter in letters.chars() {
            assert!(self.press(KeyCode::Char(letter)).is_none());
        }
    }

    fn text(&mut self) -> String {
        self.terminal.draw(|frame| self.screen.draw(frame, &self.board.read_records())).unwrap();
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
    let mut seat = mk_terminal(nodes, (80, 24));
    let began = ThreadTime::now();
    seat.refresh();
    let text = seat.text();
    assert!(began.elapsed() < DRAW_BUDGET, "{:?}", began.elapsed());
    assert!(text.contains("Needs action") && text.contains("w-000007") && text.contains("9999 machines"), "{text}");
    seat.keys("/");
    let began = ThreadTime::now();
    seat.on(&Event::Paste("s004711".into()));
    assert!(began.elapsed() < DRAW_BUDGET, "{:?}", began.elapsed());
    let text = seat.text();
    assert!(text.contains("1 of 10000 machines") && text.contains("w-004711"), "{text}");
    seat.press(KeyCode::Enter);
    seat.press(KeyCode::Enter);
    seat.press(KeyCode::End);
    assert!(seat.text().contains("S004711"), "{}", seat.text());
}

#[test]
fn grouped_machines_expand_and_collapse() {
    let mut seat = mk_terminal((0..50).map(|number| mk_node(number, "Ready")), (80, 24));
    assert!(seat.text().contains("50 machines") && !seat.text().contains("w-000001"), "{}", seat.text());
    seat.press(KeyCode::Enter);
    assert!(seat.text().contains("w-000001"), "{}", seat.text());
    seat.press(KeyCode::End);
    assert!(seat.text().contains("w-000049"), "{}", seat.text());
    seat.press(KeyCode::Esc);
    assert!(!seat.text().contains("w-000001"), "{}", seat.text());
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
    let mut seat = mk_terminal([node], (160, 50));
    seat.board.change(|records| {
        records.take(happened);
        records.silent = Some((jiff::Timestamp::UNIX_EPOCH, WORDS.into()));
    });
    let log = || Ok(ActionOutcome { words: vec![WORDS.into()], ..ActionOutcome::default() });
    let check = |seat: &mut TestTerminal| {
        let text = seat.text().replace('\n', "");
        assert!(text.contains("\\u{1b}") && plain(&text) == text, "{text}");
    };
    check(&mut seat);
    for keys in ["2", "3", "4"] {
        seat.keys(keys);
        check(&mut seat);
        seat.press(KeyCode::Esc);
    }
    seat.press(KeyCode::Enter);
    seat.screen.take_log("000001", log());
    check(&mut seat);
    seat.keys("l");
    check(&mut seat);
    seat.screen.take_log("000001", Err(Failure::new(Exit::Failed, WORDS)));
    check(&mut seat);
}

#[test]
fn every_page_renders_at_any_window_size() {
    let nodes = || [mk_waiting(1), mk_node(2, "Joining"), Node { has_twin: true, ..mk_waiting(3) }];
    for size in [(1, 1), (3, 2), (20, 5), (40, 12), (80, 24), (160, 50), (400, 3)] {
        let mut seat = mk_terminal(nodes(), size);
        for keys in ["", "2", "3", "4", "jn", " ", "1", "?"] {
            seat.keys(keys);
            seat.text();
        }
        seat.press(KeyCode::Esc);
        seat.press(KeyCode::Enter);
        seat.keys("l");
        seat.press(KeyCode::Enter);
    }
}

#[test]
fn unhealthy_conditions_are_shown_for_clusters_and_machines() {
    let conditions = vec![mk_condition("StaticPodsReady", Status::False, "Stopped", &[])];
    let mut seat = mk_terminal([Node { conditions, ..mk_node(1, "Ready") }], (120, 30));
    let conditions = mk_conditions(&[mk_condition("DNSReady", Status::False, "NoEndpoints", &[])]);
    seat.board.change(|records| records.clusters.values_mut().for_each(|it| it.conditions.clone_from(&conditions)));
    seat.refresh();
    let text = seat.text();
    assert!(text.contains("✕ DNSReady is False (NoEndpoints)") && !text.contains("EtcdQuorum"), "{text}");
    seat.press(KeyCode::Enter);
    assert!(seat.text().contains("StaticPodsReady is False (Stopped)"), "{}", seat.text());
}

#[test]
fn scrolled_off_lines_reappear_when_window_grows() {
    let mut seat = mk_terminal((1..9).map(|number| mk_node(number, "Failed")), (80, 12));
    seat.press(KeyCode::End);
    assert!(!seat.text().contains("  w-000001  "), "{}", seat.text());
    seat.terminal = Terminal::new(TestBackend::new(80, 24)).unwrap();
    assert!(seat.text().contains("  w-000001  "), "{}", seat.text());
}

#[test]
fn selection_is_kept_when_list_changes() {
    let mut seat = mk_terminal([mk_node(5, "Failed")], (80, 24));
    add(&seat.board, [mk_waiting(1)]);
    seat.refresh();
    seat.press(KeyCode::Enter);
    assert!(seat.text().contains("w-000005  ✕ Failed") && seat.text().contains("Steps"), "{}", seat.text());
}

#[test]
fn pasted_text_is_searched_not_run_as_commands() {
    let mut seat = mk_terminal([mk_waiting(1), mk_node(2, "Ready")], (80, 24));
    assert!(seat.on(&Event::Paste("q\n".into())).is_none());
    assert!(!seat.text().contains("Steps"), "{}", seat.text());
    seat.keys("/");
    seat.on(&Event::Paste("S000002\n".into()));
    assert!(seat.text().contains("1 of 2 machines"), "{}", seat.text());
}

#[test]
fn ctrl_c_quits_from_every_page() {
    let end = Event::Key(KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL));
    for keys in ["", "/", "2", "?"] {
        let mut seat = mk_terminal([mk_waiting(1)], (80, 24));
        seat.keys(keys);
        assert!(matches!(seat.on(&end), Some(ScreenRequest::End)), "after {keys:?}");
    }
}

#[test]
fn phases_have_distinct_symbols_without_colour() {
    let mut seat = mk_terminal([mk_waiting(1), mk_node(2, "Failed"), mk_node(3, "Ready")], (80, 24));
    seat.screen = Screen::new(false);
    seat.refresh();
    for keys in ["1", "2", "3", "4"] {
        seat.keys(keys);
        seat.text();
        let cells = seat.terminal.backend().buffer().content();
        assert!(cells.iter().all(|cell| cell.fg == Color::Reset && cell.bg == Color::Reset));
    }
    seat.keys("1");
    for phase in ["? PendingApproval", "✕ Failed", "✓ Ready"] {
        assert!(seat.text().contains(phase), "{}", seat.text());
    }
}

#[test]
fn non_terminal_error_suggests_alternatives() {
    let failure = require_terminal(true).unwrap_err();
    let next = failure.next.unwrap();
    assert!(next.contains("muster dashboard --web") && next.contains("muster status"), "{next}");
}
