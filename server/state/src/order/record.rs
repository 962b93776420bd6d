//! What a followed cluster has soaked, and what the order withholds from a follower.

use std::collections::BTreeMap;

use muster_model::{maintenance::patch::PACKAGES_BYTES_MAX, release::VersionNumbers};
use serde::{Deserialize, Serialize};

/// How often the leader confirms that a followed cluster is still healthy, in milliseconds.
pub const CONFIRMATION_INTERVAL_MS: u64 = 30_000;
/// How long an observation counts, in milliseconds. Nobody has watched the cluster in a longer gap, as while all
/// servers are down.
const OBSERVATION_TTL_MS: u64 = 2 * CONFIRMATION_INTERVAL_MS;
/// The maximum number of Kubernetes versions in a record. A later version vouches for the oldest, which is dropped.
const VERSIONS_MAX: usize = 16;

/// The health of a followed cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Health {
    /// The soak time counts.
    Healthy,
    /// Muster is restarting or adding a node, which may explain an outage. The time does not count.
    InMaintenance,
    /// An observation is missing. The time does not count.
    #[default]
    Unknown,
    /// Maintenance has failed, or a component is unhealthy. The soak time starts again.
    Unhealthy,
}

impl Health {
    /// Checks whether followers may upgrade to a version that the cluster has soaked.
    pub const fn allows_followers(self) -> bool {
        matches!(self, Self::Healthy | Self::InMaintenance)
    }
}

/// How long a followed cluster has run its versions. Its *clock* counts the milliseconds for which it was healthy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Soak {
    /// The health at `observed_ms`.
    pub health: Health,
    /// When the record was last updated, in Unix milliseconds.
    pub observed_ms: u64,
    /// The clock at `observed_ms`.
    pub clock_ms: u64,
    /// When the health last ceased to be [`Health::InMaintenance`], in Unix milliseconds.
    pub maintained_ms: u64,
    /// The Kubernetes versions that all nodes have reached, lowest first.
    pub versions: Vec<SoakedVersion>,
    /// The OS packages that patches have found or installed, each as `NAME:ARCHITECTURE=VERSION`. A version stays when
    /// a newer one replaces it, so a cluster that patches more often than the soak time still releases versions.
    pub packages: BTreeMap<String, SoakedPackage>,
}

/// A Kubernetes version of a followed cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SoakedVersion {
    /// The version, such as `v1.36.2`.
    pub version: String,
    /// The clock since which the cluster has run it or a later one.
    pub since_ms: u64,
}

/// A version of an OS package in a followed cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SoakedPackage {
    /// The clock when it was first reported.
    pub since_ms: u64,
    /// The number of the last patch that has reported it.
    pub operation: u64,
}

/// An update that automatic patches leave out, because no newer version of its package has soaked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WithheldUpdate {
    /// The newest version, as `NAME:ARCHITECTURE=VERSION`.
    pub package: String,
    /// When a patch first left the package out, in Unix milliseconds.
    pub since_ms: u64,
    /// The number of the last patch that has left it out.
    pub operation: u64,
}

impl Soak {
    /// Returns the health at `now_ms`, which is unknown once the last observation is too old.
    pub const fn health_at(&self, now_ms: u64) -> Health {
        if now_ms.saturating_sub(self.observed_ms) > OBSERVATION_TTL_MS { Health::Unknown } else { self.health }
    }

    fn clock_at(&self, now_ms: u64) -> u64 {
        let elapsed_ms = now_ms.saturating_sub(self.observed_ms);
        self.clock_ms + if self.health_at(now_ms) == Health::Healthy { elapsed_ms } else { 0 }
    }

    /// Returns for how many milliseconds the cluster has run `version` or a later one while it was healthy, or `None`
    /// if it does not run one.
    pub fn version_time_ms(&self, version: VersionNumbers, now_ms: u64) -> Option<u64> {
        let reached = self.versions.iter().find(|it| VersionNumbers::of(&it.version) >= Some(version))?;
        Some(self.clock_at(now_ms).saturating_sub(reached.since_ms))
    }

    /// Returns for how many milliseconds the cluster has been healthy since it got `package`, if it has got it.
    pub fn package_time_ms(&self, package: &str, now_ms: u64) -> Option<u64> {
        Some(self.clock_at(now_ms).saturating_sub(self.packages.get(package)?.since_ms))
    }

    /// Checks whether `version` is the highest in the record.
    pub(super) fn has_reached(&self, version: &str) -> bool {
        self.versions.last().is_some_and(|last| VersionNumbers::of(&last.version) == VersionNumbers::of(version))
    }

    /// Records the cluster's health, and the version of its oldest component if that is known.
    pub(super) fn note_observation(&mut self, health: Health, version: Option<String>, now_ms: u64) {
        if self.health == Health::InMaintenance {
            self.maintained_ms = now_ms;
        }
        (self.clock_ms, self.observed_ms, self.health) = (self.clock_at(now_ms), now_ms, health);
        if health == Health::Unhealthy {
            // The remedy may be to go back to an earlier package, so only new reports count.
            self.versions.clear();
            self.packages.clear();
        }
        let Some(version) = version else { return };
        self.versions.retain(|it| VersionNumbers::of(&it.version) <= VersionNumbers::of(&version));
        if !self.has_reached(&version) {
            self.versions.push(SoakedVersion { version, since_ms: self.clock_ms });
            self.versions.drain(..self.versions.len().saturating_sub(VERSIONS_MAX));
        }
    }

    /// Records that patch `operation` has found or installed `packages`. Beyond what one patch can pin, the versions
    /// that were reported longest ago are dropped.
    pub(super) fn note_packages(&mut self, packages: &[String], operation: u64, now_ms: u64) {
        let new = SoakedPackage { since_ms: self.clock_at(now_ms), operation };
        for package in packages {
            self.packages.entry(package.clone()).or_insert(new).operation = operation;
        }
        let mut all: Vec<(String, SoakedPackage)> = std::mem::take(&mut self.packages).into_iter().collect();
        all.sort_by_key(|(_, package)| std::cmp::Reverse(package.operation));
        let mut bytes = 0;
        let fits = |(text, _): &(String, SoakedPackage)| {
            bytes += text.len() + 1;
            bytes <= PACKAGES_BYTES_MAX
        };
        self.packages = all.into_iter().take_while(fits).collect();
    }
}
