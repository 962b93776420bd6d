//! What a cluster file says about maintenance: in which hours, and how many machines at once.
//! docs/maintenance.md has the rules.
//!
//! Absent on purpose: time zones by name. Servers may have different zone data.

use serde_json::Value;

use crate::{ClusterSpec, Pool, Role, check::Faults};

const DAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
const DAY_MINUTES: i64 = 24 * 60;
/// The share of a pool that may be down if it does not say, in percent.
const DEFAULT_PERCENT: u64 = 10;
/// Entries of `maintenance:`; four for each day.
const WINDOWS_MAX: usize = 28;

/// One entry of `maintenance:`, such as `Mon-Fri 22:00-04:00 +01:00`. Days and offset are optional.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Window {
    /// The days on which it opens, from Monday on.
    days: [bool; 7],
    /// Minutes after midnight.
    opens: i64,
    /// Minutes, 1 to a whole day.
    length: i64,
    /// Minutes ahead of UTC.
    offset: i64,
}

impl Window {
    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace().peekable();
        let days = words.next_if(|word| word.starts_with(char::is_alphabetic)).map_or(Some([true; 7]), days)?;
        let (opens, closes) = words.next()?.split_once('-')?;
        let (opens, closes) = (minutes(opens).filter(|opens| *opens < DAY_MINUTES)?, minutes(closes)?);
        let offset = match words.next().map(|word| word.split_at_checked(1)) {
            None => 0,
            Some(Some(("+", time))) => minutes(time)?,
            Some(Some(("-", time))) => -minutes(time)?,
            Some(_) => return None,
        };
        let length = if closes < opens { closes + DAY_MINUTES - opens } else { closes - opens };
        (length > 0 && words.next().is_none()).then_some(Self { days, opens, length, offset })
    }

    fn contains(self, unix_ms: u64) -> bool {
        let since_opening = i64::try_from(unix_ms / 60_000).unwrap_or_default() + self.offset - self.opens;
        // 1970 began on a Thursday.
        let day = usize::try_from((since_opening.div_euclid(DAY_MINUTES) + 3).rem_euclid(7)).unwrap_or_default();
        self.days[day] && since_opening.rem_euclid(DAY_MINUTES) < self.length
    }
}

/// `Sat,Sun`, `Mon-Fri` or `Fri-Mon`.
fn days(text: &str) -> Option<[bool; 7]> {
    let day = |word: &str| DAYS.iter().position(|day| day.eq_ignore_ascii_case(word));
    let mut days = [false; 7];
    for part in text.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let (first, last) = (day(first)?, day(last)?);
        (0..=(last + 7 - first) % 7).for_each(|later| days[(first + later) % 7] = true);
    }
    Some(days)
}

/// `00:00` to `24:00`.
fn minutes(text: &str) -> Option<i64> {
    let (hours, minutes) = text.split_once(':')?;
    let (hours, minutes) = (hours.parse::<u8>().ok()?, minutes.parse::<u8>().ok().filter(|it| *it < 60)?);
    Some(i64::from(hours) * 60 + i64::from(minutes)).filter(|all| *all <= DAY_MINUTES)
}

/// How many of `machines` may be down; `None` if the value is neither a number nor a share.
fn budget(value: &Value, machines: u64) -> Option<u64> {
    let percent = match value {
        Value::Null => DEFAULT_PERCENT,
        Value::String(text) => text.strip_suffix('%')?.parse().ok().filter(|it| (1..=100).contains(it))?,
        number => return number.as_u64().filter(|count| *count > 0),
    };
    Some((machines * percent / 100).max(1))
}

impl Pool {
    /// How many of its `machines` may be down at once: at least one. A share is rounded down.
    #[must_use]
    pub fn budget(&self, machines: u32) -> u32 {
        u32::try_from(budget(&self.max_unavailable, machines.into()).unwrap_or(1)).unwrap_or(u32::MAX)
    }
}

impl ClusterSpec {
    /// Whether that time, in milliseconds since 1970, is within the cluster's maintenance hours.
    #[must_use]
    pub fn is_in_hours(&self, unix_ms: u64) -> bool {
        let mut windows = self.maintenance.iter().filter_map(|text| Window::parse(text));
        self.maintenance.is_empty() || windows.any(|window| window.contains(unix_ms))
    }

    pub(crate) fn check_maintenance(&self, faults: &mut Faults) {
        if self.maintenance.len() > WINDOWS_MAX {
            faults.add("spec.maintenance", format!("has more than {WINDOWS_MAX} entries"));
        }
        for (at, _) in self.maintenance.iter().enumerate().filter(|(_, text)| Window::parse(text).is_none()) {
            let problem = "write hours as 22:00-04:00 (UTC), Sat,Sun 00:00-24:00, or Mon-Fri 02:00-05:00 +01:00";
            faults.add(&format!("spec.maintenance[{at}]"), problem);
        }
        for (at, pool) in self.pools.iter().enumerate().filter(|(_, pool)| !pool.max_unavailable.is_null()) {
            let field = format!("spec.pools[{at}].maxUnavailable");
            match budget(&pool.max_unavailable, 1) {
                None => faults.add(&field, "must be a number from 1 on, or a share from 1% to 100%"),
                Some(_) if pool.role == Role::ControlPlane && pool.max_unavailable != 1 => {
                    faults.add(&field, "control planes always go one at a time: leave it out");
                }
                Some(_) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// 2026-12-21 was a Monday.
    fn at(day: u64, hour: u64, minute: u64) -> u64 {
        (1_797_811_200 + ((day * 24 + hour) * 60 + minute) * 60) * 1000
    }

    #[test]
    fn hours_belong_to_the_day_on_which_they_begin() {
        let nights = Window::parse("Mon-Fri 22:00-04:00").unwrap();
        let times = [(0, 3, 0), (0, 21, 59), (0, 22, 0), (5, 3, 59), (5, 4, 0), (5, 23, 0)];
        let inside = times.map(|(day, hour, minute)| nights.contains(at(day, hour, minute)));
        assert_eq!(inside, [false, false, true, true, false, false]);
        let east = Window::parse("sun-mon 00:00-24:00 +05:30").unwrap();
        assert_eq!([at(5, 18, 29), at(5, 18, 30), at(7, 18, 30)].map(|at| east.contains(at)), [false, true, false]);
    }

    #[test]
    fn what_is_no_hours_is_refused() {
        for bad in
            ["", "Mon", "Mo 1:00-2:00", "02:00-02:00", "24:00-01:00", "1:60-3:00", "1:00-2:00 CET", "1:00-2:00 é"]
        {
            assert_eq!(Window::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn a_budget_is_a_number_or_a_share_and_never_nothing() {
        let values = [json!(null), json!(3), json!("25%"), json!("1%"), json!(0), json!("0%"), json!("3"), json!(-1)];
        assert_eq!(values.map(|it| budget(&it, 49)), [Some(4), Some(3), Some(12), Some(1), None, None, None, None]);
    }
}
