//! The key binding help, shown by `?`.

use ratatui::Frame;
use ratatui::layout::Constraint;
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Clear, Padding, Paragraph};

use super::text::STRONG;

/// The width of the help popup, in columns.
const WIDTH: u16 = 76;

const KEYS: &[(&str, &str)] = &[
    ("↑ ↓  k j", "move one line; PgUp PgDn, Home End: move further"),
    ("Enter", "open a machine, or expand a group"),
    ("Esc", "go back, or clear the filters"),
    ("Tab  1 to 4", "fleet, time, access, tiles"),
    ("← →  Space", "tiles: move one cell; jump to the next problem"),
    ("/", "search for name, serial, MAC, address, pool"),
    ("p  c", "filter by phase or cluster; press again for the next"),
    ("n", "list all problems, with reasons and fixes"),
    ("l", "show a machine's full log"),
    ("b", "time: align rows by clock time or by machine start"),
    ("Ctrl-Z", "suspend; resume with fg"),
    ("q  Ctrl-C", "quit; to change the fleet, use muster dashboard --web"),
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
