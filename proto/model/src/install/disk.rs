//! A machine's disks, and the selection of those for an OS image.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::enums::DiskPick;
use crate::is_default;

/// The maximum length of a [`Disk::id`], in bytes.
pub const ID_MAX: usize = 64;
/// The maximum number of disks that an error lists, so that it fits into a job's failure message.
const LISTED_MAX: usize = 8;
/// The unit prefixes of sizes, in ascending order.
const PREFIXES: [char; 5] = ['K', 'M', 'G', 'T', 'P'];

/// A whole disk, as the machine's kernel describes it. Unknown values are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct Disk {
    /// The stable ID: the WWID or else the serial number, in letters, digits and `-_.`. Empty if the
    /// disk has neither, or shares it with another disk of the machine.
    #[serde(skip_serializing_if = "is_default")]
    pub id: String,
    /// The kernel's name, such as `sda`. It may change at each boot.
    pub name: String,
    /// The size in bytes.
    pub size: u64,
    /// The model.
    #[serde(skip_serializing_if = "is_default")]
    pub model: String,
    /// The serial number.
    #[serde(skip_serializing_if = "is_default")]
    pub serial: String,
    /// Whether the disk reports rotating media.
    #[serde(skip_serializing_if = "is_default")]
    pub rotational: bool,
    /// Whether the medium is removable.
    #[serde(skip_serializing_if = "is_default")]
    pub removable: bool,
    /// Whether the disk is write-protected.
    #[serde(skip_serializing_if = "is_default")]
    pub read_only: bool,
    /// Whether the disk or a partition is mounted, used as swap, or part of an active RAID, LVM or
    /// multipath device.
    #[serde(skip_serializing_if = "is_default")]
    pub in_use: bool,
    /// Whether a partition of the disk holds the root file system, alone or in a software RAID array.
    #[serde(skip_serializing_if = "is_default")]
    pub has_root: bool,
    /// The type of partition table or file system that udev found, such as `gpt`. An empty value does
    /// not prove that the disk is empty.
    #[serde(skip_serializing_if = "is_default")]
    pub signature: String,
}

impl Disk {
    const fn is_candidate(&self) -> bool {
        !(self.removable || self.read_only || self.in_use)
    }
}

/// Formats the disk as in `sda (480.1 GB, ID naa.5002, model MZ7L3480, serial S6KL, holds gpt)`.
impl fmt::Display for Disk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}", self.name, format_size(self.size))?;
        let texts = [("ID", &self.id), ("model", &self.model), ("serial", &self.serial), ("holds", &self.signature)];
        for (label, text) in texts.into_iter().filter(|(_, text)| !text.is_empty()) {
            write!(f, ", {label} {text}")?;
        }
        let flags = [
            (self.rotational, "rotational"),
            (self.removable, "removable"),
            (self.read_only, "read-only"),
            (self.in_use, "in use"),
            (self.has_root, "root"),
        ];
        for (_, flag) in flags.into_iter().filter(|(is_set, _)| *is_set) {
            write!(f, ", {flag}")?;
        }
        f.write_str(")")
    }
}

/// Conditions on a disk, which must all hold. An empty selector matches every disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct DiskSelector {
    /// The minimum size, such as `200G` or `200Gi`.
    #[serde(skip_serializing_if = "is_default")]
    pub min_size: String,
    /// The maximum size, such as `1T` or `1Ti`.
    #[serde(skip_serializing_if = "is_default")]
    pub max_size: String,
    /// The model. `*` matches any text.
    #[serde(skip_serializing_if = "is_default")]
    pub model: String,
    /// The serial number, or several separated by commas. `*` matches any text.
    #[serde(skip_serializing_if = "is_default")]
    pub serial: String,
    /// How to choose if too many disks match, and all have the same size. If absent, the installation
    /// stops.
    #[serde(skip_serializing_if = "is_default")]
    pub pick: Option<DiskPick>,
}

impl DiskSelector {
    /// Validates the selector.
    ///
    /// # Errors
    /// Returns a message if a size is malformed, or if the minimum exceeds the maximum.
    pub fn check(&self) -> Result<(), String> {
        self.sizes().map(drop)
    }

    /// Returns the disk for an image, or the 2 disks of a mirror, sorted by ID. Removable and read-only
    /// disks, and those in use, never match.
    ///
    /// `needed` is the image's size in bytes. Neither it nor the disks' content narrows the selection,
    /// so an interrupted installation selects the same disks again.
    ///
    /// # Errors
    /// Returns a message that names the fix and lists the disks, if the selector is invalid, if too few
    /// or too many disks match, or if a disk is too small.
    pub fn select<'a>(&self, disks: &'a [Disk], is_mirror: bool, needed: u64) -> Result<Vec<&'a Disk>, String> {
        let (sizes, count) = (self.sizes()?, 1 + usize::from(is_mirror));
        let is_match = |disk: &&Disk| {
            disk.is_candidate()
                && sizes.contains(&disk.size)
                && matches_pattern(&self.model, &disk.model)
                && (self.serial.is_empty() || self.serials().any(|serial| matches_pattern(serial, &disk.serial)))
        };
        let mut matching: Vec<&Disk> = disks.iter().filter(is_match).collect();
        if disks.is_empty() {
            let fix = "attach one, or add the driver of its storage controller to the image";
            return Err(format!("this machine has no disk: {fix}"));
        }
        if matching.len() < count {
            let problem = if matching.is_empty() { "no disk matches" } else { "a mirror needs 2 disks, but 1 matches" };
            return Err(format!(
                "{problem} the disk selector, which skips removable, read-only and used disks: change the pool's \
                 install.disk or the node's disk. The disks are {}",
                list(&Vec::from_iter(disks))
            ));
        }
        if let Some(fix) = self.ambiguity(&matching, count) {
            return Err(format!("{} disks match the disk selector{fix}. They are {}", matching.len(), list(&matching)));
        }
        matching.sort_by_key(|disk| &disk.id);
        matching.truncate(count);
        match matching.iter().find(|disk| disk.size < needed) {
            Some(disk) => Err(format!(
                "the image needs {}, which is more than disk {disk}: select a larger disk",
                format_size(needed)
            )),
            None => Ok(matching),
        }
    }

    /// Returns why `count` disks cannot be chosen from `matching`, and the fix.
    fn ambiguity(&self, matching: &[&Disk], count: usize) -> Option<&'static str> {
        if matching.len() > 1 && matching.iter().any(|disk| disk.id.is_empty()) {
            Some(
                ", and some have no ID or the same serial number, as paths to one disk do: select by size or model, \
                 or disconnect the others",
            )
        } else if matching.len() == count {
            None
        } else if matching.iter().any(|disk| disk.size != matching[0].size) {
            Some(
                ", and differ in size: set minSize, maxSize, model or serial in the pool's install.disk or the node's disk",
            )
        } else {
            let fix = ": set `pick: first`, or a model or serial, in the pool's install.disk or the node's disk";
            self.pick.is_none().then_some(fix)
        }
    }

    fn serials(&self) -> impl Iterator<Item = &str> {
        self.serial.split(',').map(str::trim).filter(|serial| !serial.is_empty())
    }

    fn sizes(&self) -> Result<std::ops::RangeInclusive<u64>, String> {
        let parse = |field: &str, text: &str, default: u64| match text {
            "" => Ok(default),
            _ => parse_size(text).ok_or_else(|| {
                format!("{field} {text:?} is not a size: use a number and a unit, such as 200G or 1.5Ti")
            }),
        };
        let (min, max) = (parse("minSize", &self.min_size, 0)?, parse("maxSize", &self.max_size, u64::MAX)?);
        if min > max {
            return Err(format!("minSize {} exceeds maxSize {}, so no disk can match", self.min_size, self.max_size));
        }
        Ok(min..=max)
    }
}

fn list(disks: &[&Disk]) -> String {
    let listed: Vec<String> = disks.iter().take(LISTED_MAX).map(ToString::to_string).collect();
    match disks.len() - listed.len() {
        0 => listed.join("; "),
        more => format!("{}; and {more} more", listed.join("; ")),
    }
}

/// Parses a size such as `200G`, `1.5Ti` or `480GB` into bytes. The unit is required, because a bare
/// `200` would match every disk.
fn parse_size(text: &str) -> Option<u64> {
    let text = text.strip_suffix('B').unwrap_or(text);
    let (text, base) = text.strip_suffix('i').map_or((text, 1000_u128), |text| (text, 1024));
    let (number, power) =
        PREFIXES.iter().zip(1..).find_map(|(unit, power)| Some((text.strip_suffix(*unit)?, power)))?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits = format!("{whole}{fraction}");
    if whole.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let divisor = 10_u128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    u64::try_from(digits.parse::<u128>().ok()?.checked_mul(base.pow(power))? / divisor).ok()
}

/// Formats a size in bytes with a decimal unit, as disk vendors do, such as `480.1 GB`. Rounds down.
#[must_use]
pub fn format_size(bytes: u64) -> String {
    let units = PREFIXES.iter().zip(1..).map(|(prefix, power)| (prefix, 1000_u64.pow(power)));
    match units.take_while(|(_, unit)| *unit <= bytes).last() {
        Some((prefix, unit)) => format!("{}.{} {prefix}B", bytes / unit, bytes % unit / (unit / 10)),
        None => format!("{bytes} B"),
    }
}

/// Checks whether all of `text` matches `pattern`, ignoring ASCII case. An empty pattern matches any
/// text. No other pattern matches an unknown value.
fn matches_pattern(pattern: &str, text: &str) -> bool {
    if pattern.is_empty() || text.is_empty() {
        return pattern.is_empty();
    }
    let (pattern, text) = (pattern.to_ascii_lowercase(), text.to_ascii_lowercase());
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == text };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let between = text.strip_prefix(start).and_then(|text| text.strip_suffix(end));
    between.and_then(|text| middle.split('*').try_fold(text, |text, part| Some(text.split_once(part)?.1))).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GB: u64 = 1_000_000_000;

    fn mk_disk(name: &str, gigabytes: u64, model: &str, serial: &str) -> Disk {
        let (id, name, model, serial) = (serial.into(), name.into(), model.into(), serial.into());
        Disk { id, name, size: gigabytes * GB, model, serial, ..Disk::default() }
    }

    fn mk_selector(json: &str) -> DiskSelector {
        serde_json::from_str(json).unwrap()
    }

    #[test]
    fn sizes_need_a_unit_and_must_not_overflow() {
        for (text, bytes) in [("200G", 200 * GB), ("480GB", 480 * GB), ("1.5Ti", 3 << 39), ("1MiB", 1 << 20)] {
            assert_eq!(parse_size(text), Some(bytes), "{text}");
        }
        for text in ["200", "G", "-1G", "+1G", ".5G", "1.2.3G", "200g", "1 G", "99999999P", "éG"] {
            assert_eq!(parse_size(text), None, "{text}");
        }
        assert!(mk_selector(r#"{"maxSize":"big"}"#).check().unwrap_err().starts_with("maxSize \"big\" is not a size"));
        assert!(mk_selector(r#"{"minSize":"1Ti","maxSize":"1T"}"#).check().unwrap_err().contains("exceeds"));
        assert_eq!([999, 480_103_981_056].map(format_size), ["999 B", "480.1 GB"]);
    }

    #[test]
    fn patterns_match_the_whole_value() {
        for pattern in ["", "*", "samsung*", "*870", "S*SSD*0", "Samsung SSD 870"] {
            assert!(matches_pattern(pattern, "Samsung SSD 870"), "{pattern}");
        }
        for pattern in ["Samsung", "SSD*", "*SSD", "*870*SSD*", "Samsung SSD 870*0"] {
            assert!(!matches_pattern(pattern, "Samsung SSD 870"), "{pattern}");
        }
        assert!(!matches_pattern("*", ""));
    }

    #[test]
    fn exactly_one_disk_must_match_all_conditions() {
        let disks = [mk_disk("sda", 4000, "ST4000", "Z1"), mk_disk("sdb", 480, "Samsung SSD", "S1")];
        let select = |json, needed| mk_selector(json).select(&disks, false, needed).map(|disks| disks[0].name.as_str());
        assert_eq!(select(r#"{"maxSize":"480G"}"#, GB), Ok("sdb"));
        assert_eq!(select(r#"{"minSize":"481G"}"#, GB), Ok("sda"));
        assert_eq!(select(r#"{"model":"S*","serial":"S1"}"#, GB), Ok("sdb"));
        let none = select(r#"{"model":"Samsung*","minSize":"1T"}"#, GB).unwrap_err();
        assert!(none.starts_with("no disk matches") && none.contains("sda (4.0 TB, ID Z1, model ST4000"), "{none}");
        let both = select("{}", 500 * GB).unwrap_err();
        assert!(both.starts_with("2 disks match") && both.contains("sda (") && both.contains("sdb ("), "{both}");
        assert!(select(r#"{"serial":"S1"}"#, 500 * GB).unwrap_err().starts_with("the image needs 500.0 GB"));
        assert!(DiskSelector::default().select(&[], false, 0).unwrap_err().contains("has no disk"));
    }

    #[test]
    fn pick_and_mirror_choose_by_id_among_disks_of_equal_size() {
        let twin = |name, serial| mk_disk(name, 480, "SSD", serial);
        let disks = [twin("sda", "C"), twin("sdb", "B"), twin("sdc", "A"), mk_disk("sdd", 4000, "HDD", "0")];
        for (json, is_mirror, expected) in [
            (r#"{"model":"SSD","pick":"first"}"#, false, "sdc"),
            (r#"{"model":"SSD","pick":"first"}"#, true, "sdc sdb"),
            (r#"{"serial":"C, A,"}"#, true, "sdc sda"),
            (r#"{"model":"SSD"}"#, true, "3 disks match the disk selector: set `pick: first`"),
            (r#"{"pick":"first"}"#, false, "4 disks match the disk selector, and differ in size"),
            (r#"{"serial":"A","pick":"first"}"#, true, "a mirror needs 2 disks"),
            (r#"{"serial":","}"#, false, "no disk matches"),
        ] {
            match mk_selector(json).select(&disks, is_mirror, 0) {
                Ok(disks) => assert_eq!(Vec::from_iter(disks.iter().map(|it| &*it.name)).join(" "), expected),
                Err(error) => assert!(error.starts_with(expected), "{json}: {error}"),
            }
        }
        let paths = ["sda", "sdb"].map(|name| Disk { id: String::new(), ..twin(name, "A") });
        for is_mirror in [false, true] {
            assert!(
                mk_selector(r#"{"pick":"first"}"#).select(&paths, is_mirror, 0).unwrap_err().contains("paths to one")
            );
        }
    }

    #[test]
    fn removable_read_only_and_used_disks_never_match() {
        let disk = mk_disk("sda", 100, "", "A");
        for (excluded, why) in [
            (Disk { removable: true, ..disk.clone() }, ", removable)"),
            (Disk { read_only: true, ..disk.clone() }, ", read-only)"),
            (Disk { in_use: true, ..disk }, ", in use)"),
        ] {
            let disks = [excluded, mk_disk("sdb", 100, "", "B")];
            assert_eq!(DiskSelector::default().select(&disks, false, 0).unwrap()[0].name, "sdb");
            assert!(mk_selector(r#"{"serial":"A"}"#).select(&disks, false, 0).unwrap_err().contains(why));
        }
    }

    #[test]
    fn shared_serial_number_is_ambiguous_and_long_lists_are_cut() {
        let path = |number| Disk { id: String::new(), ..mk_disk(&format!("sd{number}"), 100, "LUN", "A") };
        let error = mk_selector(r#"{"serial":"A"}"#).select(&Vec::from_iter((0..10).map(path)), false, 0).unwrap_err();
        assert!(error.contains("the same serial number") && error.ends_with("and 2 more"), "{error}");
    }
}
