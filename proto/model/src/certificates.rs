//! Expiry and renewal of control plane certificates. See docs/clusters/certificates.md.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::KeyAlgorithm;

/// One day in milliseconds.
pub const DAY_MS: u64 = 24 * 3600 * 1000;
/// kubeadm's default certificate validity period, in milliseconds.
pub const DEFAULT_LIFETIME_MS: u64 = 365 * DAY_MS;
/// The time by which kubeadm backdates a certificate's `NotBefore`, in milliseconds
/// (`CertificateBackdate` in kubeadm's constants.go).
pub const BACKDATED_MS: u64 = 5 * 60 * 1000;
/// The earliest that a certificate becomes due for renewal: 90 days before it expires, in
/// milliseconds.
const MARGIN_MAX_MS: u64 = 90 * DAY_MS;

/// Classifies a certificate by how it can be replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum CertificateKind {
    /// The `renew-certificates` job can renew the certificate.
    #[default]
    Renewable,
    /// The issuing CA's key is not on the machine, so only the owner of that key can renew the
    /// certificate.
    External,
    /// A CA certificate, which only a CA rotation replaces.
    CertificateAuthority,
}

/// Expiry information for one certificate on a control plane node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct CertificateValidity {
    /// kubeadm's file name for the certificate, such as `etcd/peer.crt` or `admin.conf`.
    pub name: String,
    /// How the certificate can be replaced.
    pub kind: CertificateKind,
    /// The expiry time, in milliseconds since the Unix epoch.
    pub ends_ms: u64,
    /// The validity period in milliseconds, excluding the time by which kubeadm backdates the
    /// certificate ([`BACKDATED_MS`]).
    pub life_ms: u64,
}

impl CertificateValidity {
    /// Returns the time at which renewal is due, in milliseconds since the Unix epoch. Renewal is
    /// due when a third of the validity period remains, but no earlier than 90 days before expiry.
    #[must_use]
    pub fn due_ms(&self) -> u64 {
        self.ends_ms.saturating_sub((self.life_ms / 3).min(MARGIN_MAX_MS))
    }
}

/// The key algorithm and validity period to use when renewing certificates. If a field is unset,
/// the machine keeps its current value. It is the argument of `renew-certificates`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct RenewalSettings {
    /// The algorithm of the new keys.
    pub key_algorithm: Option<KeyAlgorithm>,
    /// The validity period of the new certificates, in milliseconds.
    pub life_ms: Option<u64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renewal_is_due_when_a_third_of_validity_remains_but_at_most_90_days_before_expiry() {
        let margin = |life_ms| {
            let end = CertificateValidity { ends_ms: 10_000 * DAY_MS, life_ms, ..CertificateValidity::default() };
            end.ends_ms - end.due_ms()
        };
        assert_eq!(margin(6 * 60_000), 2 * 60_000);
        assert_eq!(margin(90 * DAY_MS), 30 * DAY_MS);
        assert_eq!(margin(DEFAULT_LIFETIME_MS), 90 * DAY_MS);
    }
}
