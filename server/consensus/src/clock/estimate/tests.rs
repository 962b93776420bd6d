use super::*;

const NOW_MS: u64 = 1_800_000_000_000;
const SECOND: u64 = 1_000;
const DAY: u64 = 24 * 3600 * SECOND;
const YEAR: u64 = 365 * DAY;

/// A simulated server, the voters, and the error of each clock. Every timestamp is written to the
/// state.
struct World {
    reckoning: ClockEstimate,
    at: u64,
    voters: BTreeSet<ServerId>,
    wrong_by: BTreeMap<ServerId, i64>,
    latest_ms: u64,
}

impl World {
    /// Starts server 1 in a group of `voters`, with a state that was last written `off_for` ms ago.
    fn started(voters: u64, off_for: u64, wrong_by: i64) -> Self {
        let latest_ms = NOW_MS - off_for;
        let shown_ms = NOW_MS.saturating_add_signed(wrong_by);
        let (reckoning, wrong_by) = (ClockEstimate::new(1, shown_ms, latest_ms), [(1, wrong_by)].into());
        Self { reckoning, at: 0, voters: (1..=voters).collect(), wrong_by, latest_ms }
    }

    fn true_ms(&self) -> u64 {
        NOW_MS + self.at
    }

    fn shown(&self, id: ServerId) -> u64 {
        self.true_ms().saturating_add_signed(self.wrong_by.get(&id).copied().unwrap_or(0))
    }

    /// Advances time by `ms` in 1 s steps, and writes a timestamp at each step.
    fn pass(&mut self, ms: u64) -> &mut Self {
        let until = self.at + ms;
        while self.at < until {
            self.at = until.min(self.at + SECOND);
            let before = self.latest_ms;
            self.latest_ms = before.max(self.stamp());
            assert!(self.latest_ms > before, "time stood still");
            // Let the estimate observe the timestamp that was just written.
            self.stamp();
        }
        self
    }

    fn stamp(&mut self) -> u64 {
        self.reckoning.look(self.at, self.shown(1), self.latest_ms, &self.voters);
        self.reckoning.stamp(self.at)
    }

    /// Records a clock reading from each of the given servers.
    fn hear(&mut self, ids: impl IntoIterator<Item = ServerId>) -> &mut Self {
        for id in ids {
            self.reckoning.record_reading(self.at, id, self.shown(id));
        }
        self
    }

    /// Returns how far fleet time is ahead of the true time, in milliseconds.
    fn ahead(&mut self) -> i64 {
        signed(self.stamp()) - signed(self.true_ms())
    }
}

#[test]
fn brief_clock_jump_is_ignored() {
    let mut world = World::started(1, 0, 0);
    for leap in [signed(2 * YEAR), -signed(2 * YEAR), signed(DAY), -signed(DAY)] {
        world.pass(5 * SECOND).wrong_by.insert(1, leap);
        assert_eq!(world.pass(SECOND).ahead(), 0);
        world.wrong_by.insert(1, 0);
        world.pass(2 * JUMP_SETTLE_MS);
        assert_eq!(world.ahead(), 0);
    }
}

#[test]
fn estimated_time_follows_a_jump_of_the_system_clock_only_if_the_jump_persists() {
    let mut founded_in_1970 = World::started(1, 0, 0);
    founded_in_1970.latest_ms = 0;
    founded_in_1970.wrong_by.insert(1, -signed(NOW_MS));
    founded_in_1970.reckoning = ClockEstimate::new(1, 0, 0);
    assert_eq!(founded_in_1970.pass(9 * SECOND).latest_ms, 9 * SECOND);
    founded_in_1970.wrong_by.insert(1, 0);
    founded_in_1970.pass(JUMP_SETTLE_MS);
    assert!(founded_in_1970.ahead() < 0);
    founded_in_1970.pass(SECOND);
    assert_eq!(founded_in_1970.ahead(), 0);
}

#[test]
fn estimated_time_follows_small_clock_corrections_immediately() {
    let mut world = World::started(1, 0, 0);
    for wrong_by in [400, 900, 1_500, 1_000, 200] {
        world.pass(SECOND).wrong_by.insert(1, wrong_by);
        assert!(world.ahead() >= wrong_by);
    }
}

#[test]
fn estimated_time_catches_up_with_the_system_clock_after_a_long_downtime() {
    assert_eq!(World::started(1, 300 * DAY, 0).ahead(), 0);
    let mut for_years = World::started(1, 3 * YEAR, 0);
    assert_eq!(for_years.ahead(), -signed(3 * YEAR));
    for_years.pass(JUMP_SETTLE_MS + SECOND);
    assert_eq!(for_years.ahead(), 0);
    // With 3 voters, the other clocks confirm the time immediately.
    let mut three = World::started(3, 3 * YEAR, 0);
    assert_eq!(three.hear([2, 3]).ahead(), 0);
}

#[test]
fn estimated_time_ignores_one_wrong_clock_in_a_group_of_three_voters() {
    for wrong_by in [30 * DAY, 400 * DAY].map(signed).into_iter().flat_map(|by| [by, -by]) {
        let mut leader = World::started(3, 60 * SECOND, wrong_by);
        assert_eq!(leader.hear([2, 3]).pass(2 * JUMP_SETTLE_MS).ahead(), 0);
        assert_eq!(leader.reckoning.corrected_ms(leader.at), leader.true_ms());
        assert_eq!([1, 2, 3].map(|id| leader.reckoning.offset(id)), [Some(wrong_by), Some(0), Some(0)]);
        let mut another = World::started(3, 60 * SECOND, 0);
        another.wrong_by.insert(3, wrong_by);
        assert_eq!(another.hear([2, 3]).pass(2 * JUMP_SETTLE_MS).ahead(), 0);
        assert_eq!(another.reckoning.offset(3), Some(wrong_by));
    }
}

#[test]
fn estimated_time_ignores_brief_clock_jumps_on_two_of_three_voters() {
    let mut world = World::started(3, 60 * SECOND, 0);
    world.hear([2, 3]).pass(10 * SECOND);
    for id in [2, 3] {
        world.wrong_by.insert(id, signed(DAY));
        world.hear([2, 3]).wrong_by.clear();
        assert_eq!(world.pass(SECOND).ahead(), 0);
    }
}

#[test]
fn time_is_estimated_from_the_last_log_entry_until_a_quorum_of_voters_report_their_clocks() {
    let mut world = World::started(3, 60 * SECOND, signed(30 * DAY));
    assert_eq!(world.pass(10 * SECOND).ahead(), -signed(60 * SECOND));
    assert_eq!(world.reckoning.offset(1), None);
    // A second clock makes a quorum. The local clock, a month ahead, has no effect.
    assert_eq!(world.hear([2]).ahead(), 0);
}

#[test]
fn estimated_time_ignores_one_wrong_clock_in_a_group_of_two_voters() {
    for wrong_by in [signed(DAY), -signed(DAY)] {
        let mut world = World::started(2, 0, 0);
        world.hear([2]).pass(10 * SECOND);
        world.wrong_by.insert(2, wrong_by);
        world.hear([2]).pass(JUMP_SETTLE_MS);
        assert_eq!(world.hear([2]).pass(600 * SECOND).ahead(), 0);
    }
}

#[test]
fn estimated_time_runs_at_half_speed_while_it_is_ahead_of_the_system_clock() {
    let mut world = World::started(1, 0, signed(3600 * SECOND));
    assert_eq!(world.pass(10 * SECOND).ahead(), signed(3600 * SECOND));
    world.wrong_by.insert(1, 0);
    world.pass(JUMP_SETTLE_MS);
    let ahead = world.pass(10 * SECOND).ahead();
    assert_eq!(world.pass(1000 * SECOND).ahead(), ahead - signed(500 * SECOND));
    assert_eq!(world.reckoning.corrected_ms(world.at), world.true_ms());
    assert_eq!(world.pass(7200 * SECOND).ahead(), 0);
}
