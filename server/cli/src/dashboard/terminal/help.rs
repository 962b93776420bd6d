//! All keys, as `?` shows them.

use ratatui::text::{Line, Span};

use super::text::STRONG;

const KEYS: &[(&str, &str)] = &[
    ("↑ ↓  k j", "one line; PgUp PgDn, Home End: more"),
    ("Enter", "look at a machine, or at equal ones one by one"),
    ("Esc", "back, or all machines again"),
    ("Tab  1 2 3", "fleet, time, access"),
    ("/", "search for name, serial, MAC, address, pool"),
    ("p  c", "one phase, one cluster; again for the next"),
    ("n", "all that needs you, with the reason and what to type"),
    ("a", "let a machine in that waits"),
    ("A", "look at all that wait and are known, and let them in"),
    ("d  r", "deny; try again now"),
    ("L  x", "lock or unlock; remove"),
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
