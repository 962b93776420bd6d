//! The table of Kubernetes minor versions, and its queries.

mod table;

use std::fmt;

pub use table::{EXAMPLE_RELEASE, MINOR_VERSIONS};

use super::{VersionNumbers, minor};
use crate::configuration::difference::Component;

/// The oldest Kubernetes minor version that Muster supports.
pub const OLDEST_MINOR: u32 = MINOR_VERSIONS[0].minor;
/// The newest Kubernetes minor version that Muster knows.
pub const NEWEST_MINOR: u32 = MINOR_VERSIONS[MINOR_VERSIONS.len() - 1].minor;

/// What Muster knows of a Kubernetes minor version.
#[derive(Debug)]
pub struct MinorVersion {
    /// The minor version: 36 for Kubernetes 1.36.
    pub minor: u32,
    /// What was read to find its changes.
    pub source: Source,
    /// Whether Muster has formed and upgraded a cluster with real binaries of this version.
    pub has_run: bool,
    /// The last day on which the Kubernetes project supports it, as `YYYY-MM-DD`.
    pub end_of_life: &'static str,
    /// The etcd that kubeadm installs.
    pub etcd: Etcd,
    /// The oldest etcd that starts with kubeadm's flags, if there is a known limit.
    pub oldest_etcd: Option<Series>,
    /// The oldest containerd with which the kubelet starts, if there is a known limit.
    pub oldest_containerd: Option<Series>,
    /// What has changed since the previous minor version.
    pub changes: Changes,
}

/// The origin of a minor version's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// Its source code. The lists of feature gates and configuration fields are complete.
    Code,
    /// The changelog of its release, which may omit changes.
    Changelog,
    /// Its changelog up to this pre-release, such as `alpha.2`. The release itself may differ.
    PreRelease(&'static str),
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code => f.write_str("source code"),
            Self::Changelog => f.write_str("changelog"),
            Self::PreRelease(name) => write!(f, "changelog up to {name}"),
        }
    }
}

/// The etcd of a Kubernetes minor version.
#[derive(Clone, Copy, Debug)]
pub struct Etcd {
    /// The series that kubeadm installs.
    pub installs: Series,
    /// The oldest release that can be upgraded directly to that series, such as `3.5.26`, if there is
    /// a limit.
    pub upgrades_from: Option<&'static str>,
}

/// The changes of a minor version that keep a component from starting with older settings.
#[derive(Debug)]
pub struct Changes {
    /// The removed flags, without dashes, each list with the components that had them.
    pub removed_flags: &'static [(&'static [Component], &'static [&'static str])],
    /// The removed feature gates of all components but kubeadm.
    pub removed_gates: &'static [&'static str],
    /// The removed admission plugins.
    pub removed_admission_plugins: &'static [&'static str],
    /// kubeadm's new feature gates. The first version with [`Source::Code`] lists all that it has.
    pub added_kubeadm_gates: &'static [&'static str],
    /// kubeadm's removed feature gates.
    pub removed_kubeadm_gates: &'static [&'static str],
}

impl Changes {
    const NONE: Self = Self {
        removed_flags: &[],
        removed_gates: &[],
        removed_admission_plugins: &[],
        added_kubeadm_gates: &[],
        removed_kubeadm_gates: &[],
    };

    /// Checks whether `component` has lost the flag `name`, which has no dashes.
    #[must_use]
    pub fn removes_flag(&self, component: Component, name: &str) -> bool {
        self.removed_flags.iter().any(|(components, names)| components.contains(&component) && names.contains(&name))
    }
}

/// The major and minor version of etcd or containerd, such as 3.6.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Series(pub u32, pub u32);

impl Series {
    /// Parses the version of a release, an image or a package, such as `v2.1.9`, `3.6.5-0` or
    /// `1:1.7.24~ds1-6`.
    #[must_use]
    pub fn of(version: &str) -> Option<Self> {
        let has_epoch = |(epoch, _): &(&str, &str)| epoch.parse::<u32>().is_ok();
        let version = version.split_once(':').filter(has_epoch).map_or(version, |(_, rest)| rest);
        let numbers = VersionNumbers::of(version.split(['~', '-', '+']).next()?)?;
        Some(Self(numbers.major, numbers.minor))
    }
}

impl fmt::Display for Series {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

impl MinorVersion {
    /// Returns the row of Kubernetes 1.`minor`, or `None` if Muster does not know that version.
    #[must_use]
    pub fn known(minor: u32) -> Option<&'static Self> {
        MINOR_VERSIONS.iter().find(|row| row.minor == minor)
    }

    /// Returns the row whose requirements apply to 1.`minor`: its own, or the newest for a later
    /// version. Returns `None` for a version before [`OLDEST_MINOR`].
    #[must_use]
    pub fn applying_to(minor: u32) -> Option<&'static Self> {
        Self::known(minor.min(NEWEST_MINOR))
    }

    /// Returns the rows up to and including 1.`minor`, oldest first.
    pub fn up_to(minor: u32) -> impl Iterator<Item = &'static Self> {
        MINOR_VERSIONS.iter().take_while(move |row| row.minor <= minor)
    }

    /// Returns the first minor version, up to 1.`minor`, whose changes match `has_change`.
    pub fn first_with(minor: u32, has_change: impl Fn(&Changes) -> bool) -> Option<u32> {
        Self::up_to(minor).find(|row| has_change(&row.changes)).map(|row| row.minor)
    }
}

/// Returns the requirement that `containerd` fails, if the kubelet of the version `kubernetes` refuses
/// it: `Kubernetes 1.38 needs containerd 2.0 or later`. Returns `None` for a malformed version.
#[must_use]
pub fn containerd_refusal(kubernetes: &str, containerd: Series) -> Option<String> {
    let minor = minor(kubernetes)?;
    let oldest = MinorVersion::applying_to(minor)?.oldest_containerd?;
    (containerd < oldest).then(|| format!("Kubernetes 1.{minor} needs containerd {oldest} or later"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_has_no_gap_and_no_requirement_goes_back() {
        for [older, newer] in MINOR_VERSIONS.array_windows() {
            assert_eq!(newer.minor, older.minor + 1);
            assert!(older.end_of_life < newer.end_of_life, "{newer:?}");
            assert!(older.etcd.installs <= newer.etcd.installs && older.oldest_etcd <= newer.oldest_etcd, "{newer:?}");
            assert!(older.oldest_containerd <= newer.oldest_containerd, "{newer:?}");
        }
    }

    #[test]
    fn versions_of_releases_images_and_packages_are_parsed() {
        for version in ["v1.7.24", "1.7.24-0", "1.7.24~ds1-6+deb13u1", "1:1.7.24-1.fc42", "1.7.24_fips"] {
            assert_eq!(Series::of(version), Some(Series(1, 7)), "{version}");
        }
        assert_eq!(["", "(none)", "192.0.2.1", "github.com/containerd/containerd/v2"].map(Series::of), [None; 4]);
    }

    #[test]
    fn containerd_1_is_refused_from_kubernetes_1_38_on() {
        let is_refused = |kubernetes| containerd_refusal(kubernetes, Series(1, 7)).is_some();
        assert_eq!(["v1.19.0", "v1.37.4", "v1.38.0", "v1.99.0", ""].map(is_refused), [false, false, true, true, false]);
        assert_eq!(containerd_refusal("v1.38.0", Series(2, 0)), None);
    }
}
