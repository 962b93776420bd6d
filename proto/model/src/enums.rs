//! String-valued enums of the cluster file.

use std::{fmt, str::FromStr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The error returned when a string matches no variant of an enum.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{word:?} is not valid; expected one of {known}")]
pub struct UnknownVariant {
    word: String,
    known: String,
}

macro_rules! words {
    ($($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $word:literal),+ $(,)? })+) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
        pub enum $name { $($(#[$variant_doc])* #[serde(rename = $word)] $variant),+ }

        impl $name {
            /// All variants.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// Returns the string used for this variant in cluster files and output.
            #[must_use]
            pub const fn word(self) -> &'static str {
                match self { $(Self::$variant => $word),+ }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.word())
            }
        }

        impl FromStr for $name {
            type Err = UnknownVariant;

            fn from_str(text: &str) -> Result<Self, UnknownVariant> {
                Self::ALL.iter().copied().find(|known| known.word() == text)
                    .ok_or_else(|| UnknownVariant { word: text.to_owned(), known: [$($word),+].join(", ") })
            }
        }
    )+};
}

words! {
    /// The role of a node in its cluster.
    Role {
        /// A control plane node, which runs the API server and, with stacked etcd, an etcd member.
        /// It receives the cluster's CA keys.
        ControlPlane = "control-plane",
        /// A worker node, which runs workloads.
        Worker = "worker",
    }

    /// The source from which the agent installs the container runtime and Kubernetes.
    SoftwareSource {
        /// The uploaded bundle of the cluster's Kubernetes version. Machines need no registry.
        Bundle = "bundle",
        /// The distribution's runtime packages, and the Kubernetes packages of `packageRepository`.
        Packages = "packages",
    }

    /// The rule that chooses among matching disks of equal size.
    DiskPick {
        /// The disk with the lowest ID, or the 2 lowest for a mirror.
        First = "first",
    }

    /// Who maintains an add-on after its installation.
    #[derive(Default)]
    AddonMode {
        /// Muster applies each change of the cluster file, and reports the add-on's health.
        #[default]
        Managed = "managed",
        /// Muster installs the add-on, and then leaves it to another tool, such as Helm or Flux.
        Bootstrap = "bootstrap",
    }

    /// The way in which machines are admitted to a pool.
    #[derive(Default)]
    Admission {
        /// A user approves each machine. A machine that presents a token must still wait for
        /// approval.
        #[default]
        Approve = "approve",
        /// A worker is admitted without approval if it presents a token for the pool.
        Token = "token",
        /// Each node listed in the cluster file has its own single-use token, which admits only
        /// that node.
        Bound = "bound",
    }

    /// The approval mode for the CSRs of joining nodes.
    #[derive(Default)]
    CsrApproval {
        /// Muster approves a kubelet's CSR if it matches the node that Muster expects to join.
        #[default]
        Muster = "muster",
        /// Muster delays approving a kubelet's CSR until the node's bootstrap token can no longer
        /// be used. It then approves the CSR only if no other CSR used that token.
        Strict = "strict",
        /// Kubernetes auto-approves CSRs, so the holder of a bootstrap token can get a certificate
        /// for any node name.
        Auto = "auto",
    }

    /// The access policy for `kube-public/cluster-info`.
    #[derive(Default)]
    ClusterInfo {
        /// Anyone may read the `cluster-info` ConfigMap without credentials, which is kubeadm's
        /// default.
        #[default]
        Open = "open",
        /// Reading the `cluster-info` ConfigMap requires credentials. Muster removes the
        /// RoleBinding with which kubeadm allows anonymous access.
        Closed = "closed",
    }

    /// The method by which control plane nodes receive the cluster's PKI.
    #[derive(Default)]
    Certificates {
        /// The node downloads the PKI from the `kubeadm-certs` Secret.
        #[default]
        Secret = "secret",
        /// A Muster server sends the PKI directly to the node's agent.
        Direct = "direct",
    }

    /// The method by which nodes discover and authenticate their cluster.
    #[derive(Default)]
    Discovery {
        /// The node discovers its cluster from a kubeconfig file that contains the CA certificate.
        /// A Muster server sends this file to the node's agent.
        #[default]
        File = "file",
        /// Discovery with a bootstrap token. The cluster's CA is verified against public key
        /// hashes.
        Token = "token",
        /// Discovery with a bootstrap token, without verifying the cluster's CA.
        TokenUnsafe = "token-unsafe",
    }

    /// The automatic reboot policy of a pool.
    #[derive(Default)]
    Reboot {
        /// Machines are rebooted only at a user's request.
        #[default]
        Never = "never",
        /// A machine is rebooted automatically when it reports that a package update requires a
        /// reboot.
        WhenRequired = "when-required",
    }

    /// The updates of the operating system's packages that are installed.
    #[derive(Default)]
    OsUpdates {
        /// No package is updated.
        #[default]
        None = "none",
        /// The packages that have a security update are updated.
        Security = "security",
        /// All packages are updated, except those of Kubernetes and those that are held.
        All = "all",
    }

    /// The source of a Node's `providerID`, which is immutable once set.
    ProviderId {
        /// Muster sets the Node's `providerID` to `muster://` followed by the node ID.
        Muster = "muster",
        /// Muster leaves the Node's `providerID` unset, so that a cloud controller manager can set
        /// it.
        None = "none",
    }

    /// The key algorithm of a cluster's CAs, using kubeadm's names.
    #[derive(Default)]
    KeyAlgorithm {
        /// RSA with 2048 bits, which is kubeadm's default.
        #[default]
        Rsa2048 = "RSA-2048",
        /// RSA with 3072 bits.
        Rsa3072 = "RSA-3072",
        /// RSA with 4096 bits.
        Rsa4096 = "RSA-4096",
        /// ECDSA on P-256.
        EcdsaP256 = "ECDSA-P256",
    }
}

impl CsrApproval {
    /// Returns whether Muster, rather than the cluster, approves CSRs. True for `Muster` and
    /// `Strict`.
    #[must_use]
    pub fn is_handled_by_muster(self) -> bool {
        match self {
            Self::Muster | Self::Strict => true,
            Self::Auto => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exact_role_names_are_parsed_and_the_error_lists_the_valid_roles() {
        for role in Role::ALL {
            assert_eq!(role.to_string().parse(), Ok(*role));
        }
        for bad in ["", "Worker", "worker ", "master"] {
            let error_text = bad.parse::<Role>().unwrap_err().to_string();
            assert_eq!(error_text, format!("{bad:?} is not valid; expected one of control-plane, worker"));
        }
    }
}
