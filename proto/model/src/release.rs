//! Target versions of an upgrade: version comparison, etcd compatibility and validation of
//! user-supplied files.

pub mod problem;
pub mod repository;
pub mod versions;

use serde::{Deserialize, Serialize};

use self::versions::{MinorVersion, Series};
use crate::{
    artifact::RELEASES,
    claim,
    maintenance::upgrade::{Inspection, NamedFile},
};

/// The maximum number of user-supplied binaries and image archives per Kubernetes version. The
/// limit exists because each machine's upgrade job contains a copy of the list.
const FILES_MAX: usize = 24;
const URL_MAX: usize = 512;

/// A Kubernetes version to upgrade to, with the files to install for it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Release {
    /// The Kubernetes version, such as `v1.34.3`.
    pub version: String,
    /// The binaries and image archives to install. If empty, each machine uses its own packages and
    /// registry.
    pub files: Vec<NamedFile>,
}

/// The major, minor and patch numbers of a version, used to compare versions. Vendor suffixes are
/// ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct VersionNumbers {
    /// The major version: 1 in `v1.34.3`.
    pub major: u32,
    /// The minor version: 34 in `v1.34.3`.
    pub minor: u32,
    patch: u32,
    is_final: bool,
}

impl VersionNumbers {
    /// Parses a version such as `v1.34.3`, `v1.34.3-eks-2` or `3.5.26`.
    #[must_use]
    pub fn of(text: &str) -> Option<Self> {
        // An image tag cannot contain `+`, so its build metadata follows `_`. A digest follows `@`.
        let version = parse_version(text.split_once(['_', '@']).map_or(text, |(version, _build)| version))?;
        let is_final = !["alpha.", "beta.", "rc."].iter().any(|early| version.pre.starts_with(early));
        let [major, minor, patch] = [version.major, version.minor, version.patch].map(|n| u32::try_from(n).ok());
        Some(Self { major: major?, minor: minor?, patch: patch?, is_final })
    }
}

/// Parses a semantic version with an optional `v` prefix. Returns `None` if `text` is malformed.
#[must_use]
pub fn parse_version(text: &str) -> Option<semver::Version> {
    text.strip_prefix('v').unwrap_or(text).parse().ok()
}

/// Returns the minor version (34 for `v1.34.3`), or `None` if `version` is malformed.
#[must_use]
pub fn minor(version: &str) -> Option<u32> {
    VersionNumbers::of(version).map(|numbers| numbers.minor)
}

/// An etcd minor upgrade that kubeadm performs: the version that it installs, and the minimum
/// version that members must already run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EtcdStep {
    /// The etcd minor version that kubeadm installs.
    pub installs: Series,
    /// The oldest etcd release that can be upgraded directly to `installs`, such as `3.5.26`.
    pub minimum: &'static str,
}

impl EtcdStep {
    /// Returns the etcd version requirement for an upgrade to Kubernetes `version`, if there is
    /// one.
    #[must_use]
    pub fn before(version: &str) -> Option<Self> {
        let etcd = MinorVersion::applying_to(minor(version)?)?.etcd;
        Some(Self { installs: etcd.installs, minimum: etcd.upgrades_from? })
    }

    /// Returns the image tag of the minimum release, such as `3.5.26-0`.
    #[must_use]
    pub fn image_tag(self) -> String {
        format!("{}-0", self.minimum)
    }
}

/// The readiness of etcd for an upgrade to a given Kubernetes version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EtcdVerdict {
    /// All etcd members respond, are voters and run a version that allows the Kubernetes upgrade.
    Fit,
    /// The listed etcd members must be upgraded to [`EtcdStep::minimum`] before Kubernetes is
    /// upgraded.
    Old(Vec<String>),
    /// An etcd member runs an older minor version than [`EtcdStep::minimum`], so a patch upgrade is
    /// not enough. Contains the error message.
    TooOld(String),
    /// etcd is unhealthy, so no member may be stopped. Contains a message.
    Unhealthy(String),
}

impl Inspection {
    /// Returns why it is unsafe to stop a stacked etcd member now, or `None` if all members respond
    /// and are voters.
    #[must_use]
    pub fn etcd_problem(&self) -> Option<String> {
        if self.etcd.is_empty() {
            return Some("failed to list etcd members".to_owned());
        }
        let unhealthy =
            self.etcd.iter().find(|member| member.learner || VersionNumbers::of(&member.version).is_none())?;
        let why = if unhealthy.learner { "is a learner" } else { "does not answer" };
        Some(format!("etcd member {:?} {why}", claim::word(&unhealthy.name)))
    }

    /// Checks whether stacked etcd is ready for an upgrade to Kubernetes `version`.
    #[must_use]
    pub fn etcd_verdict(&self, version: &str) -> EtcdVerdict {
        let mut old = Vec::new();
        if let Some(EtcdStep { installs, minimum }) = EtcdStep::before(version) {
            let series = minimum.rsplit_once('.').map_or(minimum, |(series, _patch)| series);
            let before = |least: &str| {
                let least = VersionNumbers::of(least);
                self.etcd
                    .iter()
                    .filter(move |member| VersionNumbers::of(&member.version).is_some_and(|it| Some(it) < least))
            };
            let first_of_series = format!("{series}.0");
            if let Some(member) = before(&first_of_series).next() {
                let (name, reported_version) = (claim::word(&member.name), claim::word(&member.version));
                return EtcdVerdict::TooOld(format!(
                    "etcd member {name} runs {reported_version}, but {version} installs etcd {installs}, which \
                     requires {minimum} or later: upgrade all members to {series} first"
                ));
            }
            old.extend(before(minimum).map(|member| claim::word(&member.name)));
        }
        match self.etcd_problem() {
            Some(problem) => EtcdVerdict::Unhealthy(problem),
            None if old.is_empty() => EtcdVerdict::Fit,
            None => EtcdVerdict::Old(old),
        }
    }
}

impl Release {
    /// Validates the release's Kubernetes version and files. Returns a message for each error.
    #[must_use]
    pub fn faults(&self) -> Vec<String> {
        let version = claim::word(&self.version);
        if version != self.version || !version.starts_with("v1.") || VersionNumbers::of(&version).is_none() {
            return vec![format!("{version:?} is not a Kubernetes version such as v1.34.3")];
        }
        if self.files.len() > FILES_MAX {
            return vec![format!("{version} has more than {FILES_MAX} files")];
        }
        let of_file =
            |file: &NamedFile| Some(format!("file {} of {version}: {}", claim::word(&file.name), fault(file)?));
        self.files.iter().filter_map(of_file).collect()
    }
}

fn fault(file: &NamedFile) -> Option<&'static str> {
    let is_word = |text: &str| claim::word(text) == text && !text.contains('/') && !text.starts_with(['-', '.']);
    let is_known = RELEASES.contains(&file.name.as_str()) || file.name.ends_with(".tar");
    if !is_known || !is_word(&file.name) {
        return Some(
            "its name must be kubeadm, kubelet, kubectl, containerd.tar.gz, runc, cni-plugins.tar.gz or \
             crictl.tar.gz, or end in .tar",
        );
    }
    location_fault(&file.url)
        .or_else(|| digest_fault(&file.sha256))
        .or_else(|| (!is_word(&file.architecture)).then_some("its architecture must be a word such as x86_64"))
}

/// Validates the location of a download: a URL, or an absolute path on the machines.
fn location_fault(url: &str) -> Option<&'static str> {
    let is_location = ["http://", "https://", "/"].iter().any(|start| url.starts_with(start));
    let has_user = url.split('/').nth(2).is_some_and(|host| host.contains('@')) && !url.starts_with('/');
    if !is_location || url.len() > URL_MAX || url.contains(char::is_control) {
        Some("its url must begin with http://, https:// or /, and have at most 512 bytes")
    } else {
        (has_user || url.contains('?'))
            .then_some("its url must not contain a user, password or query, because it is stored unencrypted")
    }
}

fn digest_fault(sha256: &str) -> Option<&'static str> {
    let is_digest = sha256.len() == 64 && sha256.bytes().all(|byte| byte.is_ascii_hexdigit());
    (!is_digest).then_some("its sha256 must be 64 hexadecimal digits")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::maintenance::upgrade::EtcdStatus;

    fn verdict(versions: &[&str], to: &str) -> EtcdVerdict {
        let member = |(at, version): (usize, &&str)| EtcdStatus {
            name: format!("cp{at}"),
            version: (*version).to_owned(),
            ..EtcdStatus::default()
        };
        Inspection { etcd: versions.iter().enumerate().map(member).collect(), ..Inspection::default() }.etcd_verdict(to)
    }

    #[test]
    fn old_etcd_needs_an_intermediate_upgrade_for_kubernetes_1_34_and_later() {
        assert_eq!(verdict(&["3.5.9", "3.5.26", "3.6.5"], "v1.34.3"), EtcdVerdict::Old(vec!["cp0".into()]));
        assert_eq!(verdict(&["3.5.9", "3.4.16"], "v1.33.4"), EtcdVerdict::Fit);
        assert!(matches!(verdict(&["", "3.4.16"], "v1.34.3"), EtcdVerdict::TooOld(why) if why.contains("cp1")));
        assert!(matches!(verdict(&["3.5.30", ""], "v1.33.4"), EtcdVerdict::Unhealthy(why) if why.contains("cp1")));
        assert!(matches!(verdict(&[], "v1.34.3"), EtcdVerdict::Unhealthy(_)));
    }

    #[test]
    fn upgrade_to_kubernetes_1_37_requires_etcd_3_6_11_or_later() {
        assert_eq!(verdict(&["3.6.8", "3.6.11", "3.7.0"], "v1.37.0"), EtcdVerdict::Old(vec!["cp0".into()]));
        assert_eq!(verdict(&["3.6.5"], "v1.36.2"), EtcdVerdict::Fit);
        assert!(matches!(verdict(&["3.5.30"], "v1.37.0"), EtcdVerdict::TooOld(why) if why.contains("to 3.6 first")));
        let tag = |version| EtcdStep::before(version).map(EtcdStep::image_tag).unwrap_or_default();
        assert_eq!(["v1.33.4", "v1.36.2", "v1.38.0"].map(tag), ["", "3.5.26-0", "3.6.11-0"]);
    }

    #[test]
    fn release_file_is_rejected_if_its_name_url_or_digest_is_invalid() {
        let faults = |name: &str, url: &str, digits: usize| {
            let file =
                NamedFile { name: name.into(), url: url.into(), sha256: "a".repeat(digits), ..Default::default() };
            Release { version: "v1.34.3".into(), files: vec![file] }.faults().len()
        };
        assert_eq!([faults("kubelet", "https://a/b@c", 64), faults("images.tar", "/srv/a@b", 64)], [0, 0]);
        assert_eq!([faults("../a.tar", "/a", 64), faults("sh", "/a", 64), faults("kubelet", "/a", 63)], [1, 1, 1]);
        assert_eq!([faults("kubelet", "https://me:pw@a/b", 64), faults("kubelet", "ftp://a", 64)], [1, 1]);
        assert_eq!(faults("kubelet", "https://a/b?token=c", 64), 1);
        assert_eq!(["containerd.tar.gz", "runc", "other.tar.gz"].map(|name| faults(name, "/a", 64)), [0, 0, 1]);
    }

    #[test]
    fn vendor_suffixes_are_ignored_when_versions_are_compared() {
        let plain = VersionNumbers::of("1.34.3").unwrap();
        for text in ["v1.34.3-eks-2", "v1.34.3+k3s1", "v1.34.3_vmware.1_fips", "1.34.3-0"] {
            assert_eq!(VersionNumbers::of(text), Some(plain), "{text}");
        }
        assert!(VersionNumbers::of("v1.34.3-rc.1").unwrap() < plain);
        assert_eq!(["", "v1.34", "latest", "v1.99999999999.0"].map(VersionNumbers::of), [None; 4]);
    }

    #[test]
    fn version_with_leading_zero_is_rejected() {
        let faults = |version: &str| Release { version: version.into(), files: Vec::new() }.faults().len();
        assert_eq!(["v1.37.0", "v1.37.0-rc.1", "v1.37.00", "v1.07.0"].map(faults), [0, 0, 1, 1]);
    }
}
