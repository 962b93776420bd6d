//! Maintenance windows and `maxUnavailable` budgets from the cluster file. See
//! docs/clusters/drain-reboot.md.
//!
//! Named time zones are not supported, because servers may have different time zone data.

pub mod drain;
pub mod gates;
pub mod label_selector;
pub mod object_gate;
pub mod order;
pub mod patch;
pub mod seconds;
pub mod trial_start;
pub mod upgrade;

use serde_json::Value;

use self::object_gate::OBJECT_GATES_MAX;
use crate::{ClusterSpec, Pool, Role, check::Faults};

const DAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
const DAY_MINUTES: i64 = 24 * 60;
const WEEK_MINUTES: u64 = 7 * 24 * 60;
/// How far ahead the windows that work needs are counted.
const COUNTED_WEEKS_MAX: usize = 52;
/// The default `maxUnavailable` of a pool, in percent.
const DEFAULT_PERCENT: u64 = 10;
/// The maximum number of maintenance windows in a cluster file, enough for 4 on each day of the
/// week.
const WINDOWS_MAX: usize = 28;

/// One `maintenance:` entry, such as `Mon-Fri 22:00-04:00 +01:00`. The days and the offset are
/// optional.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Window {
    /// The weekdays on which the window opens, starting with Monday.
    days: [bool; 7],
    /// The opening time, in minutes after midnight.
    opens: i64,
    /// The length of the maintenance window in minutes, from 1 minute to 24 hours.
    length: i64,
    /// The UTC offset in minutes.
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
        // 1970-01-01 was a Thursday.
        let day = usize::try_from((since_opening.div_euclid(DAY_MINUTES) + 3).rem_euclid(7)).unwrap_or_default();
        self.days[day] && since_opening.rem_euclid(DAY_MINUTES) < self.length
    }
}

/// Parses weekdays such as `Sat,Sun`, `Mon-Fri` or `Fri-Mon`.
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

/// Parses a time from `00:00` to `24:00` into minutes after midnight.
fn minutes(text: &str) -> Option<i64> {
    let (hours, minutes) = text.split_once(':')?;
    let (hours, minutes) = (hours.parse::<u8>().ok()?, minutes.parse::<u8>().ok().filter(|it| *it < 60)?);
    Some(i64::from(hours) * 60 + i64::from(minutes)).filter(|all| *all <= DAY_MINUTES)
}

/// Converts a pool's `maxUnavailable` setting to a number of machines. `machines` is the size of
/// the pool. Returns `None` if `value` is not a positive number or a valid percentage.
fn budget(value: &Value, machines: u64) -> Option<u64> {
    let percent = match value {
        Value::Null => DEFAULT_PERCENT,
        Value::String(text) => text.strip_suffix('%')?.parse().ok().filter(|it| (1..=100).contains(it))?,
        number => return number.as_u64().filter(|count| *count > 0),
    };
    Some((machines * percent / 100).max(1))
}

impl Pool {
    /// Returns how many of the pool's `machines` may be unavailable at once. Percentages are
    /// rounded down, to a minimum of 1.
    #[must_use]
    pub fn budget(&self, machines: u32) -> u32 {
        u32::try_from(budget(&self.max_unavailable, machines.into()).unwrap_or(1)).unwrap_or(u32::MAX)
    }
}

impl ClusterSpec {
    /// Returns whether `unix_ms` falls within a maintenance window. Always true if no windows are
    /// configured.
    #[must_use]
    pub fn is_in_maintenance_window(&self, unix_ms: u64) -> bool {
        let mut windows = self.maintenance.iter().filter_map(|text| Window::parse(text));
        self.maintenance.is_empty() || windows.any(|window| window.contains(unix_ms))
    }

    /// Counts the maintenance windows that work of this duration needs, if it may begin at `unix_ms`. Windows that
    /// adjoin count as one, and an open one only with the time that it has left. Returns 0 if none are configured.
    #[must_use]
    pub fn maintenance_windows_for(&self, seconds: u32, unix_ms: u64) -> u32 {
        let windows: Vec<Window> = self.maintenance.iter().filter_map(|text| Window::parse(text)).collect();
        let is_open = |minute: u64| windows.iter().any(|window| window.contains(unix_ms + minute * 60_000));
        let week: Vec<bool> = (0..WEEK_MINUTES).map(is_open).collect();
        let (mut left, mut count, mut was_open) = (seconds.div_ceil(60).max(1), 0, false);
        for is_open in std::iter::repeat_n(&week, COUNTED_WEEKS_MAX).flatten() {
            count += u32::from(*is_open && !was_open);
            (left, was_open) = (left - u32::from(*is_open), *is_open);
            if left == 0 {
                break;
            }
        }
        count
    }

    pub(crate) fn check_maintenance(&self, faults: &mut Faults) {
        if self.maintenance.len() > WINDOWS_MAX {
            faults.add("spec.maintenance", format!("has more than {WINDOWS_MAX} entries"));
        }
        for (at, _) in self.maintenance.iter().enumerate().filter(|(_, text)| Window::parse(text).is_none()) {
            let problem = "must be like '22:00-04:00' (UTC), 'Sat,Sun 00:00-24:00' or 'Mon-Fri 02:00-05:00 +01:00'";
            faults.add(&format!("spec.maintenance[{at}]"), problem);
        }
        self.check_order(faults);
        let domain = &self.maintenance_domain;
        if !domain.is_empty() && !crate::names::is_label_key(domain) {
            let problem = format!("{domain:?} is not the key of a label: write it like topology.kubernetes.io/zone");
            faults.add("spec.maintenanceDomain", problem);
        }
        if self.object_gates().len() > OBJECT_GATES_MAX {
            faults.add(
                "spec.pools",
                format!("have more than {OBJECT_GATES_MAX} different entries in healthGate.objects"),
            );
        }
        for (at, pool) in self.pools.iter().enumerate() {
            pool.health_gate.check(&format!("spec.pools[{at}].healthGate"), faults);
            if pool.role == Role::ControlPlane && pool.max_failed != 0 {
                let problem = "a failed control plane always stops a rollout: remove this field";
                faults.add(&format!("spec.pools[{at}].maxFailed"), problem);
            }
        }
        for (at, pool) in self.pools.iter().enumerate().filter(|(_, pool)| !pool.max_unavailable.is_null()) {
            let field = format!("spec.pools[{at}].maxUnavailable");
            match budget(&pool.max_unavailable, 1) {
                None => faults.add(&field, "must be a positive integer, or a percentage from 1% to 100%"),
                Some(_) if pool.role == Role::ControlPlane && pool.max_unavailable != 1 => {
                    faults.add(&field, "control planes are always maintained one at a time: remove this field");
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

    /// Returns a Unix time in milliseconds, counting from Monday, 2026-12-21.
    fn at(day: u64, hour: u64, minute: u64) -> u64 {
        (1_797_811_200 + ((day * 24 + hour) * 60 + minute) * 60) * 1000
    }

    #[test]
    fn overnight_maintenance_window_belongs_to_the_day_on_which_it_starts() {
        let nights = Window::parse("Mon-Fri 22:00-04:00").unwrap();
        let times = [(0, 3, 0), (0, 21, 59), (0, 22, 0), (5, 3, 59), (5, 4, 0), (5, 23, 0)];
        let inside = times.map(|(day, hour, minute)| nights.contains(at(day, hour, minute)));
        assert_eq!(inside, [false, false, true, true, false, false]);
        let east = Window::parse("sun-mon 00:00-24:00 +05:30").unwrap();
        assert_eq!([at(5, 18, 29), at(5, 18, 30), at(7, 18, 30)].map(|at| east.contains(at)), [false, true, false]);
    }

    #[test]
    fn work_needs_as_many_windows_as_it_takes_to_fill_their_open_time() {
        let needs = |windows: &[&str], minutes: u32, from| {
            let maintenance = windows.iter().map(|it| (*it).to_owned()).collect();
            ClusterSpec { maintenance, ..ClusterSpec::default() }.maintenance_windows_for(minutes * 60, from)
        };
        let noon = at(0, 12, 0);
        assert_eq!([120, 121, 500].map(|minutes| needs(&["Sat 02:00-04:00"], minutes, noon)), [1, 2, 5]);
        assert_eq!(needs(&["11:00-12:10"], 30, noon), 2, "the open window has 10 minutes left");
        assert_eq!(needs(&["Sat,Sun 00:00-24:00"], 30 * 60, noon), 1);
        assert_eq!(needs(&[], 30, noon), 0);
    }

    #[test]
    fn malformed_windows_are_rejected() {
        for bad in
            ["", "Mon", "Mo 1:00-2:00", "02:00-02:00", "24:00-01:00", "1:60-3:00", "1:00-2:00 CET", "1:00-2:00 é"]
        {
            assert_eq!(Window::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn max_failed_is_only_for_workers_and_is_not_a_setting_of_the_nodes() {
        let spec = |max_failed| {
            let pools = [("cp", Role::ControlPlane), ("w", Role::Worker)];
            let pools = pools.map(|(name, role)| Pool { max_failed, ..Pool::new(name, role) }).into();
            ClusterSpec { pools, ..ClusterSpec::default() }
        };
        let mut faults = Faults::default();
        spec(2).check_maintenance(&mut faults);
        assert_eq!(faults.0.iter().map(|it| it.field.as_str()).collect::<Vec<_>>(), ["spec.pools[0].maxFailed"]);
        let settings = |max_failed| crate::configuration::Settings::from_spec(&spec(max_failed), |_| 0);
        assert_eq!(settings(2), settings(0));
    }

    #[test]
    fn max_unavailable_is_a_number_or_percentage_and_allows_at_least_one_machine() {
        let values = [json!(null), json!(3), json!("25%"), json!("1%"), json!(0), json!("0%"), json!("3"), json!(-1)];
        assert_eq!(values.map(|it| budget(&it, 49)), [Some(4), Some(3), Some(12), Some(1), None, None, None, None]);
    }
}
