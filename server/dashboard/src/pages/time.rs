//! Renders the timeline chart as SVG.

use maud::{Html, html};
use muster_cli::console::plain;
use muster_proto::admin::v1::Node;
use muster_proto::enrolment::v1::Phase;
use serde::Deserialize;

use super::layout::{self, Section};
use super::{View, parts};
use crate::cache::Records;
use crate::machines::{format_duration_ms, shortened};
use crate::timeline::{RowAlignment, TimelineChart};

/// Maximum number of chart rows. With more machines, a sample is shown.
pub(super) const ROWS_MAX: usize = 40;
/// Width of the chart. This and the following dimensions are in SVG user units, which equal pixels
/// in a saved image.
const WIDTH: u64 = 1000;
const LABEL: u64 = 190;
/// Number of characters that fit in a row label.
const LABEL_CHARS: usize = 27;
const ROW: u64 = 20;
const BAR: u64 = 13;
const TICKS: u64 = 11;
/// Number of legend entries per line.
const LEGEND: usize = 5;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct TimelineQuery {
    cluster: String,
    /// How chart rows are aligned: `clock` for wall-clock time, `start` for each machine's own
    /// start time, or empty to choose automatically.
    from: String,
}

pub(super) fn page(view: &View<'_>, params: &TimelineQuery) -> Html {
    let content = html! {
        p.crumbs { a href="/operations" { "Operations" } }
        h1 { "Timeline" }
        form.row #search {
            (parts::cluster_filter(view, &params.cluster))
            label { "Start each row" select name="from" {
                option value="" { "automatically" }
                option value="clock" selected[params.from == "clock"] { "at the same time" }
                option value="start" selected[params.from == "start"] { "when its machine started" }
            } }
            button.scriptless { "Show" }
            a.button href={ "/time.svg?cluster=" (params.cluster) "&from=" (params.from) } { "Save as SVG" }
            button #png type="button" { "Save as PNG" }
        }
        div #picture data-live {
            @let chart = chart(view, params);
            (frame(&draw(chart.as_ref())))
            @if let Some(path) = chart.as_ref().and_then(|it| it.critical_path.as_ref()) { p.note { "Underlined: " (path) } }
        }
    };
    layout::page(Section::Operations, "Timeline", view, &content)
}

/// Wraps the chart so that it scrolls horizontally on a narrow screen and its text stays readable.
pub(super) fn frame(picture: &Html) -> Html {
    html! {
        p.note.sideways { "Swipe to see the rest of the chart. →" }
        div.scroll.chart tabindex="0" role="region" aria-label="Timeline chart" { (picture) }
    }
}

/// Renders the chart as a standalone SVG.
pub(super) fn picture(records: &Records, params: &TimelineQuery) -> Html {
    draw(chart(records, params).as_ref())
}

fn chart(records: &Records, params: &TimelineQuery) -> Option<TimelineChart> {
    let begin = match params.from.as_str() {
        "clock" => RowAlignment::Clock,
        "start" => RowAlignment::OwnStart,
        _ => RowAlignment::Auto,
    };
    TimelineChart::of(records, &params.cluster, begin, ROWS_MAX)
}

/// Renders the timeline of one machine.
pub(super) fn node_timeline(node: &Node) -> Html {
    draw(TimelineChart::for_node(node).as_ref())
}

pub(super) fn draw(picture: Option<&TimelineChart>) -> Html {
    let Some(picture) = picture else {
        return html! { p.quiet { "No machine has started yet." } };
    };
    let (rows, span) = (&picture.rows, picture.span);
    let x = |ms: u64| LABEL + ms * (WIDTH - LABEL - 10) / span;
    let phases = picture.parts();
    let bottom = 26 + ROW * rows.len() as u64;
    let height = bottom + 30 + 18 * (phases.len().div_ceil(LEGEND) as u64);
    html! {
        svg xmlns="http://www.w3.org/2000/svg" viewBox={ "0 0 " (WIDTH) " " (height) } width=(WIDTH) height=(height) role="img"
            aria-label="For each machine, how long each phase took" font-family="system-ui, sans-serif" font-size="12" fill="currentColor" {
            @for (ms, label) in picture.ticks(TICKS) {
                @let at = x(ms);
                line x1=(at) x2=(at) y1="18" y2=(bottom) stroke="#888" stroke-opacity="0.35" {}
                text x=(at) y="12" text-anchor=(if at + 20 > WIDTH { "end" } else { "middle" }) { (label) }
            }
            @for (number, row) in rows.iter().enumerate() {
                @let top = 24 + ROW * number as u64;
                text x="0" y=(top + 11) { (shortened(&row.name, LABEL_CHARS)) }
                @for bar in &row.bars {
                    @let (begin, end) = (x(picture.at(row, bar.from)), x(picture.at(row, bar.to)));
                    rect x=(begin) y=(top) width=((end - begin).max(1)) height=(BAR) fill=(colour(bar.part.colour_phase())) {
                        (title(&format!("{}: {}", bar.part.name(), format_duration_ms(bar.to - bar.from))))
                    }
                }
                @for segment in picture.critical_path.iter().flat_map(|path| &path.0).filter(|it| it.node == row.name) {
                    @let under = top + BAR + 2;
                    line x1=(x(picture.at(row, segment.from))) x2=(x(picture.at(row, segment.to))) y1=(under) y2=(under) stroke="currentColor" stroke-width="2" {}
                }
            }
            @if let Some((at, words)) = &picture.mark { (super::demo::mark(x(*at), bottom, words)) }
            @for (number, phase) in phases.iter().enumerate() {
                @let (left, top) = (LABEL + 160 * (number % LEGEND) as u64, bottom + 10 + 18 * (number / LEGEND) as u64);
                rect x=(left) y=(top) width="11" height="11" fill=(colour(phase.colour_phase())) {}
                text x=(left + 15) y=(top + 10) { (phase.name()) }
            }
            text x=(LABEL) y=(height - 6) { (picture.caption()) }
        }
    }
}

/// Renders an SVG `<title>`, the tooltip of a bar.
fn title(text: &str) -> Html {
    html! { title { (plain(text)) } }
}

/// Returns the chart colour of a phase: yellow or grey if the machine is waiting; blue, green or
/// violet if it is working; red if it has failed. All are legible on white and on black.
fn colour(phase: Phase) -> &'static str {
    match phase {
        Phase::Discovered => "#c9ced4",
        Phase::Approved => "#9aa3ad",
        Phase::Installing => "#5fb4c9",
        Phase::Preflight => "#66707b",
        Phase::PendingApproval => "#d99a2b",
        Phase::WaitingForInit => "#c8b66a",
        Phase::WaitingForToken => "#8f7a35",
        Phase::WaitingForEtcdLock => "#e3c93f",
        Phase::Initialising => "#7b61c9",
        Phase::Preparing => "#4c8fd9",
        Phase::JoiningEtcd => "#b05fc0",
        Phase::Joining => "#2f6fb5",
        Phase::WaitingForNodeReady => "#35a08c",
        Phase::Failed => "#d24a3f",
        Phase::Denied => "#8f2d26",
        Phase::Locked => "#e8908a",
        Phase::Ready | Phase::Unspecified => "#888888",
    }
}
