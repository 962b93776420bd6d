//! The waiting machines that the fleet does not know, as they were when this page was opened. The
//! operator ticks those whose keys were compared, and lets them in together.

use muster_proto::admin::v1::ApproveNodeRequest;
use ratatui::crossterm::event::KeyCode;
use ratatui::style::Style;
use ratatui::text::Line;

use super::text::{CHOSEN, QUIET, STRONG, cut};
use crate::console::plain;
use crate::dashboard::actions::approval;
use crate::dashboard::board::Records;
use crate::dashboard::choices::{name_note, offered_name, strangers};
use crate::dashboard::machines::called;

/// The lines above the list.
const HEAD: usize = 2;

#[derive(Default)]
pub(super) struct Strangers {
    all: Vec<Stranger>,
    at: usize,
}

struct Stranger {
    request: ApproveNodeRequest,
    words: String,
    is_compared: bool,
}

impl Strangers {
    pub(super) fn of(records: &Records) -> Self {
        let all = strangers(records, records.role()).into_iter().map(|node| {
            let (cluster, pool, name) = (node.cluster.clone(), node.pool.clone(), offered_name(node));
            let serial = node.facts.as_ref().map(|facts| facts.serial.as_str()).unwrap_or_default();
            let place = if pool.is_empty() { String::new() } else { format!("  into {cluster}/{pool}") };
            let note = name_note(node).map(|note| format!("  ({note})")).unwrap_or_default();
            let words = format!("{}  {serial}{place}{note}", called(node));
            Stranger {
                request: ApproveNodeRequest { cluster, pool, name, ..approval(node) },
                words,
                is_compared: false,
            }
        });
        Self { all: all.collect(), at: 0 }
    }

    /// Moves the choice, or ticks the chosen machine. Returns false if that key does neither.
    pub(super) fn press(&mut self, key: KeyCode) -> bool {
        match key {
            KeyCode::Up | KeyCode::Char('k') => self.at = self.at.saturating_sub(1),
            KeyCode::Down | KeyCode::Char('j') => self.at += 1,
            KeyCode::Char(' ') => {
                if let Some(one) = self.all.get_mut(self.at) {
                    one.is_compared = !one.is_compared;
                }
                self.at += 1;
            }
            _ => return false,
        }
        self.at = self.at.min(self.all.len().saturating_sub(1));
        true
    }

    /// The approvals of the ticked machines, or of all.
    pub(super) fn approvals(&self, only_compared: bool) -> Vec<ApproveNodeRequest> {
        self.all.iter().filter(|one| one.is_compared || !only_compared).map(|one| one.request.clone()).collect()
    }

    /// At most `height` lines, with the chosen machine among them.
    pub(super) fn lines(&self, room: usize, height: usize) -> Vec<Line<'static>> {
        if self.all.is_empty() {
            return vec![
                Line::styled("No machine waits that can be let in together with others.", STRONG),
                Line::raw("To let one in by itself: press 1, choose it, and press a."),
            ];
        }
        let ticked = self.all.iter().filter(|one| one.is_compared).count();
        let mut lines = vec![
            Line::styled(format!("New workers: {ticked} of {} ticked", self.all.len()), STRONG),
            Line::raw("Compare each key with the one on the machine's own screen, and tick it."),
        ];
        let shown = (height.saturating_sub(HEAD) / 2).max(1);
        for (number, one) in self.all.iter().enumerate().skip(self.at / shown * shown).take(shown) {
            let words = format!("[{}] {}", if one.is_compared { 'x' } else { ' ' }, one.words);
            let styles = if number == self.at { (CHOSEN, STRONG) } else { (Style::new(), QUIET) };
            lines.push(Line::styled(cut(&words, room), styles.0));
            lines.push(Line::styled(format!("    {}", plain(&one.request.key_fingerprint)), styles.1));
        }
        lines
    }
}
