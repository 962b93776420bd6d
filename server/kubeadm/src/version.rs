//! Kubernetes versions: the supported range, the kubeadm configuration API of each, and the version
//! skew rules.

use std::cmp::Ordering;
use std::fmt;

use muster_model::release::parse_version;
use muster_model::release::versions::{EXAMPLE_RELEASE, MinorVersion, NEWEST_MINOR, OLDEST_MINOR, Source};
use semver::{BuildMetadata, Prerelease};

/// The maximum number of minor versions by which a kubelet may be older than kubeadm.
const KUBELET_SKEW: u32 = 3;
/// The maximum number of minor versions by which a joining machine's kubeadm may be newer than the
/// cluster.
const CLUSTER_SKEW: u32 = 1;

/// A Kubernetes version such as `v1.36.2`, `v1.37.0-rc.1` or `v1.34.3+fips.1`. Suffixes are
/// preserved when printing, because kubeadm derives image tags from them. As in semantic
/// versioning, build metadata after `+` is ignored in comparisons.
#[derive(Debug, Clone)]
pub struct KubernetesVersion {
    minor: u32,
    patch: u32,
    pre_release: Prerelease,
    build: BuildMetadata,
}

/// An error for a malformed or unsupported Kubernetes version.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VersionError {
    /// The version string is malformed.
    #[error("{0:?} is not a Kubernetes version (expected the form {EXAMPLE_RELEASE}, or {EXAMPLE_RELEASE}+vendor.1)")]
    Form(String),
    /// The version is older than the oldest supported one.
    #[error("Kubernetes {0} is not supported; the oldest supported version is 1.{OLDEST_MINOR}")]
    TooOld(KubernetesVersion),
}

/// A non-fatal version issue to report to the user.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VersionWarning {
    /// Muster has never run this minor version.
    #[error("Muster has never run Kubernetes 1.{minor}, and knows only its {read}: try it on a test cluster first")]
    NeverRun {
        /// The minor version.
        minor: u32,
        /// What Muster's knowledge of it comes from.
        read: Source,
    },
    /// The minor version is newer than all that Muster knows.
    #[error("this release of Muster does not know Kubernetes 1.{0}, and treats it like 1.{NEWEST_MINOR}")]
    Unknown(u32),
    /// kubeadm is older than the cluster. kubeadm itself also only warns about this.
    #[error("kubeadm {kubeadm} is older than the cluster's version, {control_plane}")]
    KubeadmOlder {
        /// The machine's kubeadm version.
        kubeadm: KubernetesVersion,
        /// The cluster's control-plane version.
        control_plane: KubernetesVersion,
    },
}

/// An unsupported version skew between a machine and its cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SkewError {
    /// The kubelet is newer than the control plane. Kubernetes does not support this skew, but
    /// `kubeadm join` does not check for it.
    #[error("kubelet {kubelet} is newer than the control plane's version, {control_plane}")]
    KubeletNewer {
        /// The machine's kubelet version.
        kubelet: KubernetesVersion,
        /// The cluster's control-plane version.
        control_plane: KubernetesVersion,
    },
    /// The kubelet is too old for kubeadm, whose preflight checks would reject it.
    #[error("kubelet {kubelet} is more than {KUBELET_SKEW} minor versions older than kubeadm {kubeadm}")]
    KubeletTooOld {
        /// The machine's kubelet version.
        kubelet: KubernetesVersion,
        /// The machine's kubeadm version.
        kubeadm: KubernetesVersion,
    },
    /// The cluster version is too old for this kubeadm to create or join.
    #[error(
        "kubeadm {kubeadm} cannot work with the cluster's version, {control_plane}: the cluster may be at most \
         {CLUSTER_SKEW} minor version older than kubeadm"
    )]
    ClusterTooOld {
        /// The machine's kubeadm version.
        kubeadm: KubernetesVersion,
        /// The cluster's control-plane version.
        control_plane: KubernetesVersion,
    },
}

impl KubernetesVersion {
    /// Parses a version such as `v1.36.2`. The `v` is optional. A pre-release (`-rc.1`) and build
    /// metadata (`+fips.1`) are preserved.
    pub fn parse(text: &str) -> Result<Self, VersionError> {
        parse_parts(text).ok_or_else(|| VersionError::Form(text.to_owned()))
    }

    /// Parses a cluster's version and rejects it if Muster does not support it. A minor version
    /// that Muster has never run is accepted with a warning.
    pub fn parse_supported(text: &str) -> Result<(Self, Option<VersionWarning>), VersionError> {
        let version = Self::parse(text)?;
        if version.minor < OLDEST_MINOR {
            return Err(VersionError::TooOld(version));
        }
        let warning = match MinorVersion::known(version.minor) {
            Some(row) => (!row.has_run).then_some(VersionWarning::NeverRun { minor: row.minor, read: row.source }),
            None => Some(VersionWarning::Unknown(version.minor)),
        };
        Ok((version, warning))
    }

    /// Returns the warning of [`Self::parse_supported`] as text, or `None` if it has none or fails.
    pub fn support_warning(text: &str) -> Option<String> {
        Self::parse_supported(text).ok()?.1.map(|warning| warning.to_string())
    }

    /// Returns the minor version, such as 36 for `v1.36.2`.
    pub fn minor(&self) -> u32 {
        self.minor
    }

    /// Checks whether both versions have the same minor and patch numbers. Pre-release and build
    /// suffixes are ignored, because a vendor's binaries and image tags often have different
    /// suffixes (such as `-eks-1-34-7`) for the same release.
    pub fn is_same_release(&self, other: &Self) -> bool {
        (self.minor, self.patch) == (other.minor, other.patch)
    }

    /// Checks whether the version has a vendor-specific suffix, such as `-eks-1-34-7`.
    pub fn has_vendor_suffix(&self) -> bool {
        let is_upstream = ["alpha.", "beta.", "rc."].iter().any(|prefix| self.pre_release.starts_with(prefix));
        !self.build.is_empty() || !(self.pre_release.is_empty() || is_upstream)
    }

    /// Returns the kubeadm configuration API version to use with this Kubernetes version.
    pub fn config_api(&self) -> ConfigApi {
        match self.minor {
            ..=21 => ConfigApi::V1Beta2,
            22..=30 => ConfigApi::V1Beta3,
            _ => ConfigApi::V1Beta4,
        }
    }
}

/// Parses `[v]1.MINOR.PATCH[-PRE][+BUILD]`.
fn parse_parts(text: &str) -> Option<KubernetesVersion> {
    let version = parse_version(text).filter(|version| version.major == 1)?;
    let (minor, patch) = (version.minor.try_into().ok()?, version.patch.try_into().ok()?);
    Some(KubernetesVersion { minor, patch, pre_release: version.pre, build: version.build })
}

impl fmt::Display for KubernetesVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (pre, build) = (self.pre_release.clone(), self.build.clone());
        write!(f, "v{}", semver::Version { major: 1, minor: self.minor.into(), patch: self.patch.into(), pre, build })
    }
}

impl PartialEq for KubernetesVersion {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for KubernetesVersion {}

impl PartialOrd for KubernetesVersion {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for KubernetesVersion {
    /// Orders by semantic versioning: a pre-release comes before its release.
    fn cmp(&self, other: &Self) -> Ordering {
        (self.minor, self.patch, &self.pre_release).cmp(&(other.minor, other.patch, &other.pre_release))
    }
}

/// An API version of kubeadm's configuration files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigApi {
    /// kubeadm API `v1beta2`, which Muster uses for Kubernetes 1.20 and 1.21.
    V1Beta2,
    /// kubeadm API `v1beta3`, which Muster uses for Kubernetes 1.22 to 1.30.
    V1Beta3,
    /// kubeadm API `v1beta4`, which Muster uses for Kubernetes 1.31 and later.
    V1Beta4,
}

impl ConfigApi {
    /// Returns the `apiVersion` string, such as `kubeadm.k8s.io/v1beta4`.
    pub fn api_version(self) -> &'static str {
        match self {
            Self::V1Beta2 => "kubeadm.k8s.io/v1beta2",
            Self::V1Beta3 => "kubeadm.k8s.io/v1beta3",
            Self::V1Beta4 => "kubeadm.k8s.io/v1beta4",
        }
    }

    /// Returns the first Kubernetes minor version for which Muster uses this API.
    pub fn first_minor(self) -> u32 {
        match self {
            Self::V1Beta2 => OLDEST_MINOR,
            Self::V1Beta3 => 22,
            Self::V1Beta4 => 31,
        }
    }
}

/// Checks the version skew between a machine and its cluster. Returns a warning for a skew that is
/// allowed but unusual. Only minor versions are compared, as in the Kubernetes version skew policy.
pub fn check_skew(
    control_plane: &KubernetesVersion,
    kubeadm: &KubernetesVersion,
    kubelet: &KubernetesVersion,
) -> Result<Option<VersionWarning>, SkewError> {
    if kubelet.minor > control_plane.minor {
        return Err(SkewError::KubeletNewer { kubelet: kubelet.clone(), control_plane: control_plane.clone() });
    }
    if kubelet.minor + KUBELET_SKEW < kubeadm.minor {
        return Err(SkewError::KubeletTooOld { kubelet: kubelet.clone(), kubeadm: kubeadm.clone() });
    }
    if control_plane.minor + CLUSTER_SKEW < kubeadm.minor {
        return Err(SkewError::ClusterTooOld { kubeadm: kubeadm.clone(), control_plane: control_plane.clone() });
    }
    Ok((control_plane.minor > kubeadm.minor)
        .then(|| VersionWarning::KubeadmOlder { kubeadm: kubeadm.clone(), control_plane: control_plane.clone() }))
}

#[cfg(test)]
mod tests;
