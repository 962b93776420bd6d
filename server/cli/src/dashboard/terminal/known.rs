//! The waiting machines that the fleet knows, as they were when this page was opened. They are
//! approved with the data that the page shows.

use muster_proto::admin::v1::ApproveNodeRequest;
use ratatui::text::{Line, Span};

use super::text::{Paint, QUIET, STRONG, wrap};
use crate::console::plain;
use crate::dashboard::board::Records;
use crate::dashboard::choices::known;
use crate::dashboard::machines::{Kind, called};

/// The machines and their approval requests.
pub(super) struct Known {
    pub(super) approvals: Vec<ApproveNodeRequest>,
    /// For each machine: its claimed name, and how it differs from what is known.
    words: Vec<(String, String)>,
    /// A line for each machine that is not let in with them.
    left_out: Vec<String>,
}

impl Known {
    pub(super) fn of(records: &Records) -> Self {
        let (all, others): (Vec<_>, Vec<_>) =
            known(records, records.role()).into_iter().partition(|known| known.left_out.is_none());
        let left_out =
            others.iter().map(|it| plain(&format!("{} ({}) {}", it.name, it.machine.id, it.remarks()))).collect();
        let (approvals, words) =
            all.into_iter().map(|known| (known.approval(), (called(known.machine), known.differs))).unzip();
        Self { approvals, words, left_out }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.approvals.is_empty() && self.left_out.is_empty()
    }

    pub(super) fn lines(&self, paint: Paint, room: usize) -> Vec<Line<'static>> {
        let mut lines = vec![Line::styled("Machines that wait and that the fleet knows", STRONG)];
        if self.is_empty() {
            lines.push(Line::raw("None."));
        }
        for (request, (claimed, differs)) in self.approvals.iter().zip(&self.words) {
            let ApproveNodeRequest { cluster, pool, name, key_fingerprint, replace, .. } = request;
            let why = if *replace { "as it was before" } else { "named by the cluster file" };
            let place = plain(&format!("  {cluster}/{pool}, {why}; it calls itself {claimed}"));
            lines.push(Line::from(vec![Span::styled(plain(name), STRONG), Span::raw(place)]));
            lines.push(Line::styled(format!("  {}", plain(key_fingerprint)), QUIET));
            let differs = wrap(differs, room.saturating_sub(2)).into_iter().filter(|line| !line.is_empty());
            lines.extend(differs.map(|line| Line::styled(format!("  {line}"), paint.kind(Kind::Ask))));
        }
        let left_out = self.left_out.iter().flat_map(|text| wrap(text, room));
        lines.extend(left_out.map(|line| Line::styled(line, paint.kind(Kind::Ask))));
        lines
    }
}
