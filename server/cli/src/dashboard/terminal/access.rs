//! The access page: locks, tokens, certificates and servers.

use ratatui::text::Line;

use super::text::{QUIET, STRONG, column, cut, wrap};
use crate::console::{format_timestamp, plain};
use crate::dashboard::cache::Records;
use crate::dashboard::machines::{self, lock, token_scope};
use crate::show;

type Lines = Vec<Line<'static>>;

pub(super) fn lines(records: &Records, max_width: usize) -> Lines {
    let sections = [
        ("Locks", locks(records, max_width)),
        ("Servers", servers(records, max_width)),
        ("Certificates", certificates(records)),
        ("Tokens", tokens(records)),
    ];
    let mut lines = Vec::new();
    for (title, own) in sections {
        lines.push(Line::styled(title, STRONG));
        lines.extend(own);
        lines.push(Line::default());
    }
    lines
}

/// Joins `cells` into a line, padding each to its width. A width of 0 leaves the cell unpadded.
fn row<const N: usize>(cells: [&str; N], widths: [usize; N]) -> String {
    let cells = cells.into_iter().zip(widths);
    cells.map(|(text, width)| if width == 0 { plain(text) } else { column(text, width - 2) + "  " }).collect()
}

fn locks(records: &Records, max_width: usize) -> Lines {
    if records.locks.is_empty() {
        return vec![Line::styled("No lock is held or awaited.", QUIET)];
    }
    records.locks.values().flat_map(|one| wrap(&lock(records, one), max_width)).map(Line::raw).collect()
}

fn servers(records: &Records, max_width: usize) -> Lines {
    const WIDTHS: [usize; 5] = [4, 24, 13, 9, 0];
    let head = row(["Id", "Address", "State", "Behind", "Version"], WIDTHS);
    let mut lines = vec![Line::styled(head, QUIET)];
    for server in &records.status.servers {
        let lag = server.lag_entries.map(|lag| lag.to_string()).unwrap_or_default();
        let id = server.id.to_string();
        let cells = [id.as_str(), &server.address, server.state().as_str_name(), &lag, &server.version];
        lines.push(Line::raw(cut(&row(cells, WIDTHS), max_width)));
        let reason = wrap(&server.message, max_width.saturating_sub(4)).into_iter().filter(|line| !line.is_empty());
        lines.extend(reason.map(|line| Line::styled(format!("    {line}"), QUIET)));
    }
    lines
}

fn certificates(records: &Records) -> Lines {
    machines::certificates(records).iter().map(|(name, ends, _)| Line::raw(row([name, ends], [40, 0]))).collect()
}

fn tokens(records: &Records) -> Lines {
    const WIDTHS: [usize; 5] = [12, 22, 19, 6, 0];
    let live = records.live_tokens();
    let others = records.tokens.len() - live.len();
    let count = format!("{} usable, {others} spent, expired or revoked", live.len());
    let mut lines = vec![Line::styled(count, QUIET)];
    if !live.is_empty() {
        lines.push(Line::styled(row(["Id", "For", "State", "Uses", "Until"], WIDTHS), QUIET));
    }
    for token in live {
        let (state, uses) = (format!("{}, {}", token.kind, token.state().as_str_name()), show::uses(token));
        let cells = [token.id.as_str(), &token_scope(token), &state, &uses, &format_timestamp(token.expires.as_ref())];
        lines.push(Line::raw(row(cells, WIDTHS)));
    }
    lines
}
