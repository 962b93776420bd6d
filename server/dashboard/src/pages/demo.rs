//! Page elements shown only during a simulation (`muster demo`).

use maud::{Html, html};

use crate::cache::Records;

/// Renders the simulation's status at the top of a page. Renders nothing outside a simulation.
pub(super) fn sentence(records: &Records) -> Html {
    html! {
        @if let Some(demo) = &records.demo {
            p.notice #demo data-live role="status" {
                (demo.sentence)
                @if demo.fault.is_some() { " " a href="/time" { "See it in the timeline" } }
            }
        }
    }
}

/// Renders a red vertical line across the timeline chart at position `x`. The label `words` is
/// drawn just below the y coordinate `bottom`.
pub(super) fn mark(x: u64, bottom: u64, words: &str) -> Html {
    html! {
        line x1=(x) x2=(x) y1="18" y2=(bottom + 8) stroke="#d24a3f" stroke-width="2" {}
        text x=(x.saturating_sub(4)) y=(bottom + 7) text-anchor="end" font-weight="600" { (words) }
    }
}
