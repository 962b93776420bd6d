//! Closed lists of words in a cluster file.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// A word that is not in its list.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{word:?} is not possible here; it is one of {known}")]
pub struct UnknownWord {
    word: String,
    known: String,
}

macro_rules! words {
    ($($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $word:literal),+ $(,)? })+) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub enum $name { $($(#[$variant_doc])* #[serde(rename = $word)] $variant),+ }

        impl $name {
            /// All there are.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// The word for it, in a cluster file and wherever it is shown.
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
            type Err = UnknownWord;

            fn from_str(text: &str) -> Result<Self, UnknownWord> {
                Self::ALL.iter().copied().find(|known| known.word() == text)
                    .ok_or_else(|| UnknownWord { word: text.to_owned(), known: [$($word),+].join(", ") })
            }
        }
    )+};
}

words! {
    /// What a node is in its cluster.
    Role {
        /// Runs the API server and, stacked, an etcd member. Receives CA keys.
        ControlPlane = "control-plane",
        /// Runs workloads.
        Worker = "worker",
    }

    /// How a machine gets into a pool.
    #[derive(Default)]
    Admission {
        /// An operator approves each; a token only gets it into the queue.
        #[default]
        Approve = "approve",
        /// A token of the pool admits a worker.
        Token = "token",
        /// A single-use token made for one named node admits it.
        Bound = "bound",
    }

    /// Who approves the certificate requests of joining nodes.
    #[derive(Default)]
    CsrApproval {
        /// Muster, each by what the state knows of the machine.
        #[default]
        Muster = "muster",
        /// Like `Muster`, but approves only once nobody else can have made a request.
        Strict = "strict",
        /// The cluster itself, for any name that a token's holder asks for.
        Auto = "auto",
    }

    /// Who may read `kube-public/cluster-info`.
    #[derive(Default)]
    ClusterInfo {
        /// Everybody, as kubeadm leaves it.
        #[default]
        Open = "open",
        /// Only who has credentials: kubeadm's binding for it is taken away.
        Closed = "closed",
    }

    /// How control planes get a cluster's PKI.
    #[derive(Default)]
    Certificates {
        /// Through the Secret `kubeadm-certs`.
        #[default]
        Secret = "secret",
        /// Over their agent's stream.
        Direct = "direct",
    }

    /// How nodes find their cluster and know it.
    #[derive(Default)]
    Discovery {
        /// By a file with the CA in it, over their agent's stream.
        #[default]
        File = "file",
        /// By token, with pins of the CA.
        Token = "token",
        /// By token without pins: the CA is not verified.
        TokenUnsafe = "token-unsafe",
    }

    /// When Muster reboots the machines of a pool without being asked.
    #[derive(Default)]
    Reboot {
        /// Only an operator has them rebooted.
        #[default]
        Never = "never",
        /// When a machine says that an update needs it.
        WhenRequired = "when-required",
    }

    /// Who gives Nodes their `providerID`, which never changes after that.
    ProviderId {
        /// Muster: `muster://` and the node's id.
        Muster = "muster",
        /// Nobody at first: a cloud controller manager sets its own.
        None = "none",
    }

    /// Keys of a cluster's authorities, in kubeadm's words.
    #[derive(Default)]
    KeyAlgorithm {
        /// kubeadm's default.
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
    /// Whether Muster approves the requests. Strict or not, it needs the same rights in the
    /// cluster.
    #[must_use]
    pub fn is_musters(self) -> bool {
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
    fn a_word_leads_to_its_meaning_and_back_and_another_is_refused_with_the_list() {
        for role in Role::ALL {
            assert_eq!(role.to_string().parse(), Ok(*role));
        }
        for bad in ["", "Worker", "worker ", "master"] {
            let said = bad.parse::<Role>().unwrap_err().to_string();
            assert_eq!(said, format!("{bad:?} is not possible here; it is one of control-plane, worker"));
        }
    }
}
