//! The key binding help, shown by `?`.

use ratatui::Frame;
use ratatui::layout::Constraint;
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Clear, Padding, Paragraph};

use super::text::STRONG;

/// The width of the box, in columns.
const WIDTH: u16 = 76;

const KEYS: &[(&str, &str)] = &[
    ("↑ ↓  k j", "one line; PgUp PgDn, Home End: more"),
    ("Enter", "look at a machine, or at equal ones one by one"),
    ("Esc", "back, or all machines again"),
    ("Tab  1 to 4", "fleet, time, access, tiles"),
    ("← →  Space", "tiles: one cell; the next that is away or waits for you"),
    ("/", "search for name, serial, MAC, address, pool"),
    ("p  c", "one phase, one cluster; again for the next"),
    ("n", "all that needs you, with the reason and what to type"),
    ("l", "all lines of a machine's log"),
    ("b", "time: rows begin by the clock, or with each machine"),
    ("Ctrl-Z", "back to the shell; fg goes on"),
    ("q  Ctrl-C", "end; to change the fleet, use muster dashboard --web"),
];

/// Draws the key bindings in a box over the screen, clipped to the available space.
pub(super) fn draw(frame: &mut Frame<'_>) {
    let line = |(key, what): &(&str, &'static str)| {
        Line::from(vec![Span::styled(format!("{key:<12}"), STRONG), Span::raw(*what)])
    };
    let area = frame.area().centered(Constraint::Length(WIDTH), Constraint::Length(KEYS.len() as u16 + 2));
    let block = Block::bordered().padding(Padding::horizontal(1)).title(Line::styled(" Keys ", STRONG));
    frame.render_widget(Clear, area);
    frame.render_widget(Paragraph::new(KEYS.iter().map(line).collect::<Vec<_>>()).block(block), area);
}
