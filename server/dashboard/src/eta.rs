//! Estimates how long the joining machines will take to become Ready.

use std::cmp::Reverse;

use muster_model::Role;
use muster_proto::admin::v1::Node;

/// Maximum time since a machine became Ready, in milliseconds, for it to count towards the join
/// time estimate.
const MAX_AGE_MS: u64 = 15 * 60 * 1000;
/// How far back to look when measuring the rate at which machines become Ready, in milliseconds.
const RECENT_MS: u64 = 20 * 1000;
/// Minimum number of Ready machines needed for an estimate.
const SAMPLE_MIN: usize = 3;
/// Maximum number of machines sampled for the per-machine join time.
const SAMPLE_MAX: usize = 9;

/// Estimates the milliseconds until all machines in `joining` are Ready. `now` is in Unix
/// milliseconds. Returns `None` if too few machines have become Ready recently.
///
/// One estimate divides the number of joining machines by the recent join rate. Another is the
/// longest remaining time of any single machine. The larger of the two is returned.
pub(super) fn time_left(joining: &[&Node], ready: &[&Node], now: u64) -> Option<u64> {
    let mut ready: Vec<(u64, &Node)> = ready.iter().map(|node| (entered(node), *node)).collect();
    // Ignore machines that finished before these started or that have another role, because their
    // rate was different.
    let began = joining.iter().filter_map(|node| node.timeline.first()).map(|time| time.entered_unix_ms).min()?;
    let is_worker = |node: &Node| node.role != Role::ControlPlane.word();
    let workers_join = joining.iter().any(|node| is_worker(node));
    ready.retain(|(at, node)| *at >= began.max(now.saturating_sub(MAX_AGE_MS)) && is_worker(node) == workers_join);
    ready.sort_by_key(|(at, _)| Reverse(*at));
    let recent = ready.iter().take_while(|(at, _)| now.saturating_sub(*at) < RECENT_MS).count();
    let recent = (recent / 2).max(SAMPLE_MIN);
    let (first, _) = ready.get(recent - 1)?;
    let by_rate = now.saturating_sub(*first).saturating_mul(joining.len() as u64) / recent as u64;
    let sample = &ready[..recent.min(SAMPLE_MAX)];
    Some(joining.iter().filter_map(|node| own_time_left(node, sample, now)).fold(by_rate, u64::max))
}

/// Returns when the node entered its current phase, in Unix milliseconds.
fn entered(node: &Node) -> u64 {
    node.timeline.last().map_or(0, |time| time.entered_unix_ms)
}

/// Estimates the milliseconds until `node` is Ready, based on the median time that the machines in
/// `sample` took to get from the same phase to Ready.
fn own_time_left(node: &Node, sample: &[(u64, &Node)], now: u64) -> Option<u64> {
    let took = |(ready_at, other): &(u64, &Node)| {
        let same = other.timeline.iter().rfind(|time| time.phase == node.phase)?;
        Some(ready_at.saturating_sub(same.entered_unix_ms))
    };
    let mut times: Vec<u64> = sample.iter().filter_map(took).collect();
    times.sort_unstable();
    Some(times.get(times.len() / 2)?.saturating_sub(now.saturating_sub(entered(node))))
}

#[cfg(test)]
mod tests {
    use muster_proto::admin::v1::PhaseTime;
    use muster_proto::enrolment::v1::Phase;

    use super::*;

    /// Returns the estimate in seconds at `now`. Each machine is given as the seconds at which it
    /// starts joining and becomes Ready.
    fn estimate(machines: &[(u64, u64)], now: u64) -> Option<u64> {
        let node = |(begins, ends): &(u64, u64)| {
            let phases = [(Phase::WaitingForInit, 0), (Phase::Joining, *begins), (Phase::Ready, *ends)];
            let time = |(phase, at): (Phase, u64)| PhaseTime {
                phase: phase.into(),
                entered_unix_ms: at * 1000,
                left_unix_ms: 0,
            };
            let timeline: Vec<PhaseTime> = phases.into_iter().filter(|(_, at)| *at <= now).map(time).collect();
            Node { phase: timeline.last().unwrap().phase, timeline, ..Node::default() }
        };
        let nodes: Vec<Node> = machines.iter().map(node).collect();
        let (ready, joining): (Vec<&Node>, Vec<&Node>) = nodes.iter().partition(|node| node.phase() == Phase::Ready);
        time_left(&joining, &ready, now * 1000).map(|ms| ms / 1000)
    }

    #[test]
    fn estimated_time_for_workers_to_join_is_not_skewed_by_earlier_control_plane_joins() {
        let workers = (0..2000).map(|number| (280 + number / 10, 300 + number / 10));
        let machines: Vec<(u64, u64)> = [(0, 20), (20, 40), (40, 60)].into_iter().chain(workers).collect();
        for now in [310, 400, 440, 460, 480, 490, 498] {
            let text = estimate(&machines, now).unwrap();
            assert!(text.abs_diff(499 - now) <= 2 + (499 - now) / 10, "estimated {text} s at {now} s of 499");
        }
    }

    #[test]
    fn remaining_join_time_of_a_machine_is_estimated_from_how_long_other_machines_took() {
        let machines: Vec<(u64, u64)> =
            (0..39).map(|number| (number / 8, 60 + number / 8)).chain([(55, 115)]).collect();
        assert_eq!([65, 75].map(|now| estimate(&machines, now)), [Some(50), Some(40)]);
        assert_eq!(estimate(&machines, 30), None, "no machine has shown how long it takes");
    }
}
