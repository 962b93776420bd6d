//! The data that servers and agents exchange to rotate a cluster's CAs. See docs/clusters/rotate-ca.md.

use std::{collections::BTreeSet, path::Path};

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString, VariantArray};

/// The stage of a rotation's operation that has stopped until a user confirms its next pass.
pub const AWAITING_CONFIRMATION: &str = "awaiting confirmation";
/// The path of the [`PkiUpdate`] in a job's payload, as JSON.
pub const UPDATE_PATH: &str = "/run/muster/pki-update.json";
/// The file with the [`Revisions`] that a node has loaded, as JSON. A reset deletes it with `ca.crt`.
pub const REVISIONS_PATH: &str = "/etc/kubernetes/pki/ca.revisions.json";

/// The files and directories of a node that hold the cluster's CAs, or credentials that they have issued.
pub const CREDENTIAL_PATHS: [&str; 7] = [
    "/etc/kubernetes/admin.conf",
    "/etc/kubernetes/super-admin.conf",
    "/etc/kubernetes/controller-manager.conf",
    "/etc/kubernetes/scheduler.conf",
    "/etc/kubernetes/kubelet.conf",
    "/etc/kubernetes/pki",
    "/var/lib/kubelet/pki",
];

/// Returns the parts of [`CREDENTIAL_PATHS`] that a `hostPath` volume with this path provides. A volume of `/` or
/// `/etc` counts as none, because exporters and scanners mount those.
#[must_use]
pub fn mounted_credentials(host_path: &str) -> Vec<&str> {
    let volume = Path::new(host_path);
    if CREDENTIAL_PATHS.iter().any(|path| volume.starts_with(path)) {
        vec![host_path.trim_end_matches('/')]
    } else if volume == Path::new("/etc/kubernetes") {
        CREDENTIAL_PATHS.into_iter().filter(|path| Path::new(path).starts_with(volume)).collect()
    } else {
        Vec::new()
    }
}

/// One of the signing keys that a cluster's control planes share.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display, EnumString, VariantArray,
)]
#[strum(serialize_all = "kebab-case")]
pub enum SigningKey {
    /// The cluster CA.
    Cluster,
    /// The etcd CA.
    Etcd,
    /// The front-proxy CA.
    FrontProxy,
    /// The key that signs service account tokens.
    ServiceAccount,
}

impl SigningKey {
    /// All signing keys.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// Returns the name of the file with the trusted certificates or public keys, in kubeadm's PKI directory.
    pub const fn public_file(self) -> &'static str {
        match self {
            Self::Cluster => "ca.crt",
            Self::Etcd => "etcd/ca.crt",
            Self::FrontProxy => "front-proxy-ca.crt",
            Self::ServiceAccount => "sa.pub",
        }
    }

    /// Returns the name of the private key's file, in kubeadm's PKI directory.
    pub const fn private_file(self) -> &'static str {
        match self {
            Self::Cluster => "ca.key",
            Self::Etcd => "etcd/ca.key",
            Self::FrontProxy => "front-proxy-ca.key",
            Self::ServiceAccount => "sa.key",
        }
    }
}

/// The versions of a cluster's PKI. Each is the time of a change in Unix milliseconds, or 0 before the
/// first rotation. Unlike a counter, a time is not used again after the fleet is restored from a backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Revisions {
    /// The last change.
    pub control_plane: u64,
    /// The last change that needs a restart of the kubelets.
    pub kubelet: u64,
}

/// The PKI that a node must have. The payload has the files of `keys` at their paths, with the signer
/// first in each bundle. A kubelet gets only `ca.crt`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PkiUpdate {
    /// The version of this PKI.
    pub revisions: Revisions,
    /// The keys that Muster has rotated, now or earlier.
    pub keys: BTreeSet<SigningKey>,
    /// Whether the other nodes accept this node's credentials both before and after the update.
    pub has_overlap: bool,
    /// Whether a control plane's job may also update its kubelet, because no signer changes.
    pub includes_kubelet: bool,
    /// Whether the cluster CA is being replaced without an overlap, so that no older bootstrap token or CSR may
    /// obtain a certificate.
    pub is_compromised: bool,
    /// The new cluster CA, signed by the old one, as PEM. Empty unless the API server must send it.
    pub cross_signed: String,
    /// The `sha256:…` pins of the cluster's retired CAs.
    pub retired: Vec<String>,
}
