//! The input and the result of the jobs that install OS updates. See docs/clusters/os-updates.md.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::enums::OsUpdates;

/// The [`Finding::check`](crate::facts::Finding::check) reported when the boot loader has given up
/// on the newest installed kernel.
pub const KERNEL_BOOT_FAILED: &str = "KernelBootFailed";

/// The maximum total length of a patch's packages, in bytes. It allows about 2,000, which fit into
/// one command-line argument.
pub const PACKAGES_BYTES_MAX: usize = 100_000;

/// The maximum number of withheld updates that a machine reports, and that a cluster stores. They only explain a
/// problem, and each machine reports them in each automatic patch.
pub const WITHHELD_MAX: usize = 50;

/// The OS updates of one machine. It is a part of the argument of `prepare-patch` and `patch`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Patch {
    /// The number of the operation. `patch` installs what `prepare-patch` has downloaded for it.
    pub operation: u64,
    /// The updates to install.
    pub updates: OsUpdates,
    /// Whether the machine resolves the versions, instead of downloading `packages`.
    pub canary: bool,
    /// The versions that the canary has resolved, each as `NAME:ARCHITECTURE=VERSION`.
    pub packages: Vec<String>,
    /// Whether the machine may resolve only the versions in `soaked`.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub only_soaked: bool,
    /// The versions that the clusters in `after` have soaked, in the form of `packages`. A package may have several.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub soaked: Vec<String>,
    /// Whether the machine reports its installed packages, because other clusters follow its cluster.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub reports_installed: bool,
}

/// The result of `prepare-patch` or `patch`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PatchResult {
    /// The versions that a canary's `prepare-patch` has resolved, as in [`Patch::packages`].
    pub packages: Vec<String>,
    /// Whether `prepare-patch` has downloaded anything that the machine must install.
    pub has_downloads: bool,
    /// Whether `prepare-patch` has found requested updates of packages that the canary's versions lack.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_other_updates: bool,
    /// Whether the machine runs software that has been replaced.
    pub needs_reboot: bool,
    /// The release of the kernel that must run after that reboot. Empty if it is unknown.
    pub kernel: String,
    /// The newest versions of the packages with requested updates, none of which is in [`Patch::soaked`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub withheld: Vec<String>,
    /// The packages that were installed before the patch, if [`Patch::reports_installed`] is set.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub installed: Vec<String>,
}

/// One version of a deb or RPM package. It is displayed as `NAME:ARCHITECTURE=VERSION`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Package {
    /// The name, such as `libc6`.
    pub name: String,
    /// The package manager's name of the architecture, such as `amd64` or `noarch`.
    pub architecture: String,
    /// The version with its epoch and release, such as `1:2.41-12`.
    pub version: String,
}

impl Package {
    /// Parses the displayed form. Returns `None` if a part could be mistaken for an option or a pattern.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let part = |text: &str, signs: &str| {
            let is_plain = text.starts_with(|ch: char| ch.is_ascii_alphanumeric())
                && text.chars().all(|ch| ch.is_ascii_alphanumeric() || signs.contains(ch));
            is_plain.then(|| text.to_owned())
        };
        let (name, rest) = text.split_once(':')?;
        let (architecture, version) = rest.split_once('=')?;
        Some(Self {
            name: part(name, "+-._")?,
            architecture: part(architecture, "_")?,
            version: part(version, "+-._~^:")?,
        })
    }

    /// Parses a patch's packages. Returns `None` if one is malformed, or if they exceed [`PACKAGES_BYTES_MAX`].
    #[must_use]
    pub fn parse_all(texts: &[String]) -> Option<Vec<Self>> {
        let fits = texts.iter().map(|text| text.len() + 1).sum::<usize>() <= PACKAGES_BYTES_MAX;
        fits.then(|| texts.iter().map(|text| Self::parse(text)).collect())?
    }
}

impl fmt::Display for Package {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}={}", self.name, self.architecture, self.version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn package_cannot_carry_an_option_a_pattern_or_a_pin() {
        for text in ["libstdc++6:amd64=1:14.2.0-19~deb13u1", "NetworkManager:x86_64=1:1.5^git2-3.el9_4"] {
            assert_eq!(Package::parse(text).unwrap().to_string(), text);
        }
        for text in ["-o:all=1", "a*:all=1", "a:all=1*", "a:all=1\nPin: x", "a,b:all=1", "a:all=1')", "a:all=", "a=1"] {
            assert_eq!(Package::parse(text), None, "{text}");
        }
        assert_eq!(Package::parse_all(&vec!["a:all=1".to_owned(); PACKAGES_BYTES_MAX / 7]), None);
    }
}
