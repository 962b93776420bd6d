//! The model of the timeline chart: one row per machine and one bar per phase. The chart shows
//! which phases ran in parallel and which delayed the rest.
//!
//! By default, the chart shows how the machines joined their cluster. During an upgrade, reboot or
//! drain, and for a day afterwards, it shows the steps of that operation instead.

pub(super) mod maintenance;

use std::collections::BTreeMap;

use muster_cli::node::critical_path::CriticalPath;
use muster_cli::show;
use muster_proto::admin::v1::{Cluster, Node, PhaseTime};
use muster_proto::enrolment::v1::Phase;

use super::cache::Records;
use super::machines::{display_name, now_ms};

/// If the machines' start times differ by more than this many milliseconds, each chart row begins
/// at its own start time instead of sharing a wall-clock axis.
const COMMON_AXIS_MAX_MS: u64 = 6 * 3600 * 1000;

/// A timeline chart of several machines on a common scale.
pub(super) struct TimelineChart {
    pub(super) rows: Vec<Timeline>,
    /// Number of machines that have a timeline. `rows` may be only a sample of them.
    pub(super) all: usize,
    /// Length of the longest row in milliseconds. Never 0.
    pub(super) span: u64,
    /// The common start time of all rows, or `None` if each row starts at its own start time.
    first: Option<u64>,
    /// The marker for a fault injected by `muster demo`: its offset from the start of the chart in
    /// milliseconds, and its label.
    pub(super) mark: Option<(u64, String)>,
    /// The critical path, if the chart shows joins.
    pub(super) critical_path: Option<CriticalPath>,
}

/// The phases that a machine has gone through, as a row of bars.
pub(crate) struct Timeline {
    pub(crate) name: String,
    pub(crate) bars: Vec<Bar>,
}

/// The activity that a bar in the timeline chart represents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    /// A phase of a join.
    Phase(Phase),
    /// A step of an upgrade or of maintenance. Contains the step's name and the `Phase` whose
    /// colour is used to draw it.
    Work(&'static str, Phase),
}

impl Part {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Phase(phase) => phase.as_str_name(),
            Self::Work(name, _) => name,
        }
    }

    /// Returns the phase whose colour is used to draw this activity in the timeline chart.
    pub(super) fn colour_phase(self) -> Phase {
        let (Self::Phase(phase) | Self::Work(_, phase)) = self;
        phase
    }
}

/// One bar of the timeline chart: an activity with its start and end times, in Unix milliseconds.
pub(crate) struct Bar {
    pub(crate) part: Part,
    pub(crate) from: u64,
    pub(crate) to: u64,
}

/// A machine and its bars in the timeline chart.
type MachineBars<'a> = (&'a Node, Vec<Bar>);

/// Whether the rows of the timeline chart share a wall-clock axis, or each row begins at its
/// machine's own start time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RowAlignment {
    Clock,
    OwnStart,
    /// Align by wall-clock time, unless the machines started too far apart.
    Auto,
}

impl TimelineChart {
    /// Builds the timeline chart for the machines of `cluster`, limited to about `rows_max` rows.
    /// An empty `cluster` selects all clusters. Returns `None` if there is no activity to show.
    pub(super) fn of(records: &Records, cluster: &str, begin: RowAlignment, rows_max: usize) -> Option<Self> {
        // Skip unapproved machines, which are only waiting for a user.
        let has_started = |node: &&Node| !node.assurance.is_empty() && (cluster.is_empty() || node.cluster == cluster);
        let is_selected = |it: &&Cluster| cluster.is_empty() || show::cluster_name(it) == cluster;
        let upgrades: Vec<Timeline> =
            records.clusters.values().filter(is_selected).filter_map(maintenance::of_cluster).collect();
        let turns = records.machines().filter(has_started).flat_map(maintenance::of_node);
        let stages = upgrades.iter().flat_map(|row| &row.bars).map(|bar| bar.from);
        let since = turns.map(|bar| bar.from).chain(stages).min().unwrap_or_default();
        let timelines = records.machines().filter(has_started).map(|node| (node, bars_since(node, since)));
        let timelines: Vec<MachineBars<'_>> = timelines.filter(|(_, bars)| !bars.is_empty()).collect();
        let all = timelines.len() + upgrades.len();
        let begin = if since > 0 && begin == RowAlignment::Auto { RowAlignment::Clock } else { begin };
        let mut picture =
            Self::new(upgrades.into_iter().chain(sample_rows(timelines, rows_max)).collect(), all, begin)?;
        let fault = records.demo.as_ref().and_then(|demo| demo.fault.clone()).zip(picture.first);
        picture.mark =
            fault.and_then(|((time, words), first)| Some((time.checked_sub(first)?.min(picture.span), words)));
        picture.critical_path = CriticalPath::find(records.machines().filter(|node| since == 0 && has_started(node)));
        Some(picture)
    }

    /// Builds the chart of the drains, updates and reboots of `nodes` that began within `period`.
    pub(super) fn for_maintenance(
        nodes: &[&Node],
        period: &std::ops::RangeInclusive<u64>,
        rows_max: usize,
    ) -> Option<Self> {
        let all = nodes.iter().map(|node| (*node, maintenance::of_node(node)));
        let all: Vec<_> = all.filter(|(_, bars)| bars.first().is_some_and(|bar| period.contains(&bar.from))).collect();
        let count = all.len();
        Self::new(sample_rows(all, rows_max), count, RowAlignment::Clock)
    }

    /// Builds the chart for one machine.
    pub(super) fn for_node(node: &Node) -> Option<Self> {
        let since = maintenance::of_node(node).first().map_or(0, |bar| bar.from);
        Self::new(vec![Timeline { name: display_name(node), bars: bars_since(node, since) }], 1, RowAlignment::OwnStart)
    }

    fn new(rows: Vec<Timeline>, all: usize, begin: RowAlignment) -> Option<Self> {
        let starts = || rows.iter().filter_map(|row| row.bars.first()).map(|bar| bar.from);
        let (first, last) = (starts().min()?, starts().max()?);
        let by_clock =
            begin == RowAlignment::Clock || (begin == RowAlignment::Auto && last - first < COMMON_AXIS_MAX_MS);
        let mut picture =
            Self { rows, all, span: 1, first: by_clock.then_some(first), mark: None, critical_path: None };
        let ends = picture.rows.iter().filter_map(|row| row.bars.iter().map(|bar| picture.at(row, bar.to)).max());
        picture.span = ends.max().unwrap_or(0).max(1);
        Some(picture)
    }

    /// Converts `time` to an offset in milliseconds from the start of the chart row `row`. The
    /// result is between 0 and `span`.
    pub(crate) fn at(&self, row: &Timeline, time: u64) -> u64 {
        let origin = self.first.or(row.bars.first().map(|bar| bar.from));
        time.saturating_sub(origin.unwrap_or(time))
    }

    /// Returns at most `most` axis ticks at round values starting from 0, as milliseconds and
    /// label.
    pub(super) fn ticks(&self, most: u64) -> Vec<(u64, String)> {
        const UNITS: [(u64, &str); 5] = [(1, "ms"), (1000, "s"), (60_000, "m"), (3_600_000, "h"), (86_400_000, "d")];
        // Steps of 1, 2, 5, 10, 20, 50 and so on, up to half of the next unit.
        let steps = UNITS.into_iter().enumerate().flat_map(|(at, (unit, name))| {
            let limit = UNITS.get(at + 1).map_or(u64::MAX, |(next, _)| next / unit / 2);
            let counts = (0..7).flat_map(|power| [1, 2, 5].map(|count| count * 10_u64.pow(power)));
            counts.take_while(move |count| *count <= limit).map(move |count| (count, unit, name))
        });
        let mut steps = steps.filter(|(count, unit, _)| self.span / (count * unit) < most);
        let Some((count, unit, name)) = steps.next() else { return Vec::new() };
        (0..=self.span / (count * unit)).map(|at| (at * count * unit, format!("{}{name}", at * count))).collect()
    }

    /// Returns a caption for a chart that shows only a sample of the machines. Returns an empty
    /// string if the chart shows all machines.
    pub(super) fn caption(&self) -> String {
        match self.rows.len() {
            shown if shown < self.all => {
                format!("{shown} of {} machines: each pool's fastest, slowest and some in between", self.all)
            }
            _ => String::new(),
        }
    }

    /// Returns the distinct activities that the chart's bars represent, in order of first
    /// appearance.
    pub(super) fn parts(&self) -> Vec<Part> {
        let mut seen: Vec<Part> = Vec::new();
        for part in self.rows.iter().flat_map(|row| &row.bars).map(|bar| bar.part) {
            if !seen.contains(&part) {
                seen.push(part);
            }
        }
        seen
    }
}

/// Converts a machine's phase history to timeline bars. The Ready phase is omitted, because it has
/// no end time.
pub(crate) fn bars(timeline: &[PhaseTime]) -> Vec<Bar> {
    let now = now_ms();
    let phases = timeline.iter().filter(|time| time.phase() != Phase::Ready);
    let bar = |time: &PhaseTime| Bar {
        part: Part::Phase(time.phase()),
        from: time.entered_unix_ms,
        to: if time.left_unix_ms == 0 { now } else { time.left_unix_ms }.max(time.entered_unix_ms),
    };
    phases.map(bar).collect()
}

/// Returns a machine's timeline bars, including those for a drain, reboot or upgrade. Join phases
/// that ended before `since` (Unix milliseconds) are omitted.
fn bars_since(node: &Node, since: u64) -> Vec<Bar> {
    let phases = bars(&node.timeline).into_iter().filter(|bar| bar.to >= since);
    let mut all: Vec<Bar> = phases.map(|bar| Bar { from: bar.from.max(since), ..bar }).collect();
    all.extend(maintenance::of_node(node));
    all.sort_by_key(|bar| bar.from);
    all
}

fn took(bars: &[Bar]) -> u64 {
    let first = bars.first().map_or(0, |bar| bar.from);
    bars.last().map_or(0, |bar| bar.to).saturating_sub(first)
}

/// Selects about `rows_max` machines to show in the chart. Each pool is sampled in proportion to
/// its size, and its fastest and slowest machines are always included.
fn sample_rows(timelines: Vec<MachineBars<'_>>, rows_max: usize) -> Vec<Timeline> {
    let all = timelines.len();
    let mut pools: BTreeMap<(&str, &str), Vec<MachineBars<'_>>> = BTreeMap::new();
    for (node, bars) in timelines {
        pools.entry((&node.cluster, &node.pool)).or_default().push((node, bars));
    }
    let mut rows = Vec::new();
    for mut timelines in pools.into_values() {
        let count = timelines.len();
        let wanted = if all <= rows_max { count } else { (count * rows_max / all).max(2).min(count) };
        timelines.sort_by_key(|(_, bars)| took(bars));
        let place = |number: usize| if wanted < 2 { 0 } else { number * (count - 1) / (wanted - 1) };
        let taken: Vec<usize> = (0..wanted).map(place).collect();
        let picked = timelines.into_iter().enumerate().filter(|(at, _)| taken.contains(at));
        rows.extend(picked.map(|(_, (node, bars))| Timeline { name: display_name(node), bars }));
    }
    rows.sort_by_key(|row| row.bars.first().map_or(0, |bar| bar.from));
    rows
}
