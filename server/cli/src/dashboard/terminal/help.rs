//! All keys, as `?` shows them.

use ratatui::text::{Line, Span};

use super::text::STRONG;

const KEYS: &[(&str, &str)] = &[
    ("↑ ↓  k j", "one line; PgUp PgDn, Home End: more"),
    ("Enter", "look at a machine, or at equal ones one by one"),
    ("Esc", "back, or all machines again"),
    ("Tab  1 to 4", "fleet, time, access, tiles"),
    ("← →  Space", "tiles: one cell; the next that is away or waits for you"),
    ("/", "search for name, serial, MAC, address, pool"),
    ("p  c", "one phase, one cluster; again for the next"),
    ("n", "all that needs you, with the reason and what to type"),
    ("a", "let a machine in that waits"),
    ("A", "let several in: those that are known; again: new ones"),
    ("d  r", "deny; try again now"),
    ("L  x", "lock or unlock; remove"),
    ("u", "take the last approval, denial or lock back"),
    ("l", "all lines of a machine's log"),
    ("b", "time: rows begin by the clock, or with each machine"),
    ("Ctrl-Z", "back to the shell; fg goes on"),
    ("q  Ctrl-C", "end; nothing in the fleet changes by it"),
];

pub(super) fn lines() -> Vec<Line<'static>> {
    KEYS.iter()
        .map(|(key, what)| Line::from(vec![Span::styled(format!("{key:<12}"), STRONG), Span::raw(*what)]))
        .collect()
}
