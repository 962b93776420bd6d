//! The identity of the peer on a verified connection.

use std::fmt;

use rustls_pki_types::CertificateDer;
use sha2::{Digest, Sha256};

use crate::pin::Pin;
use crate::spiffe::{Role, SpiffeId};
use crate::verify::VerifyError;
use crate::x509;

/// The subject organisation (`O=`) that marks a server's certificate as that of a Raft voter, in
/// the style of a Kubernetes group. Muster's other certificates have no organisation.
pub const VOTERS: &str = "muster:voters";

/// The SHA-256 of a whole DER certificate. Unlike a [`Pin`], it changes with every renewal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fingerprint([u8; 32]);

impl Fingerprint {
    /// Computes the fingerprint of a certificate.
    pub fn of_certificate(certificate: &CertificateDer<'_>) -> Self {
        Self(Sha256::digest(certificate.as_ref()).into())
    }

    /// Returns the digest bytes.
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "sha256:{}", hex::encode(self.0))
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The identity of a peer, as stated in its certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// The SPIFFE ID in the certificate.
    pub spiffe: SpiffeId,
    /// Whether the peer is a server whose certificate marks it as a voter; see [`VOTERS`].
    pub votes: bool,
    /// The fingerprint of the peer's certificate.
    pub certificate_fingerprint: Fingerprint,
    /// The fingerprint of the peer's public key.
    pub spki_fingerprint: Pin,
    /// The start of the certificate's validity, in milliseconds since the Unix epoch.
    pub not_before_ms: u64,
    /// The certificate's expiry time, in milliseconds since the Unix epoch.
    pub not_after_ms: u64,
}

impl Peer {
    /// Extracts the peer from a connection's certificates, leaf first (rustls's
    /// `peer_certificates()`). This performs no verification, so call it only on a connection that
    /// [`crate::RoleVerifier`] or [`crate::ServerVerifier`] has accepted.
    ///
    /// # Errors
    /// Fails if there is no certificate or the leaf has no SPIFFE ID.
    pub fn from_certificates(certificates: &[CertificateDer<'_>]) -> Result<Self, VerifyError> {
        let leaf = certificates.first().ok_or(VerifyError::NoCertificate)?;
        Self::of_certificate(leaf)
    }

    /// Extracts the peer from a leaf certificate; see [`Peer::from_certificates`].
    ///
    /// # Errors
    /// Fails if the certificate is malformed or has no SPIFFE ID.
    pub fn of_certificate(leaf: &CertificateDer<'_>) -> Result<Self, VerifyError> {
        let parsed = x509::parse(leaf)?;
        let spiffe = SpiffeId::from_parsed(&parsed)?;
        let is_voter = parsed.subject().iter_organization().any(|name| name.as_str() == Ok(VOTERS));
        Ok(Self {
            votes: spiffe.role() == Role::Server && is_voter,
            spiffe,
            certificate_fingerprint: Fingerprint::of_certificate(leaf),
            spki_fingerprint: Pin::from_spki(parsed.public_key().raw),
            not_before_ms: x509::unix_ms(parsed.validity().not_before.timestamp()),
            not_after_ms: x509::unix_ms(parsed.validity().not_after.timestamp()),
        })
    }

    /// Returns the time at which to renew the certificate, in milliseconds since the Unix epoch.
    /// This is after two thirds of its lifetime, which leaves a margin for server outages.
    pub const fn renew_at_ms(&self) -> u64 {
        let lifetime_ms = self.not_after_ms.saturating_sub(self.not_before_ms);
        // Divide first, so that the multiplication cannot overflow.
        self.not_before_ms.saturating_add(lifetime_ms / 3 * 2)
    }
}

#[cfg(test)]
mod tests {
    use rcgen::DnType;

    use super::*;
    use crate::testing::{NOW_S, mk_fleet, mk_leaf, mk_leaf_params};

    #[test]
    fn certificate_is_due_for_renewal_after_two_thirds_of_its_lifetime() {
        let leaf = mk_fleet().leaf(Role::Node, "n");
        let peer = Peer::of_certificate(&leaf.der).unwrap();
        // The test certificate is valid for 25 hours, starting 1 hour before `NOW_S`.
        let expected_s = NOW_S - 3600 + 60_000;
        assert_eq!(peer.renew_at_ms(), expected_s * 1000);
    }

    #[test]
    fn peer_is_a_raft_voter_only_if_its_server_certificate_says_so() {
        let fleet = mk_fleet();
        let votes = |role, organisation: &str| {
            let mut params = mk_leaf_params(role, "2");
            params.distinguished_name.push(DnType::OrganizationName, organisation);
            Peer::of_certificate(&mk_leaf(&params, fleet.issuer(role)).der).unwrap().votes
        };
        assert!(votes(Role::Server, VOTERS));
        assert!(!votes(Role::Server, "muster:learners") && !votes(Role::Server, ""));
        assert!(!votes(Role::Node, VOTERS) && !votes(Role::User, VOTERS));
        assert!(!Peer::of_certificate(&fleet.leaf(Role::Server, "2").der).unwrap().votes);
    }

    #[test]
    fn renewal_with_the_same_key_changes_the_certificate_hash_but_not_the_public_key_hash() {
        let fleet = mk_fleet();
        let leaf = fleet.leaf(Role::Node, "n");
        let mut params = mk_leaf_params(Role::Node, "n");
        params.not_after += time::Duration::hours(1);
        let renewed = params.signed_by(&leaf.key, &fleet.node).unwrap();
        let before = Peer::of_certificate(&leaf.der).unwrap();
        let after = Peer::from_certificates(&[renewed.der().clone()]).unwrap();
        assert_eq!(before.spki_fingerprint, after.spki_fingerprint);
        assert_ne!(before.certificate_fingerprint, after.certificate_fingerprint);
        assert_eq!(Peer::from_certificates(&[]), Err(VerifyError::NoCertificate));
        assert!(before.certificate_fingerprint.to_string().starts_with("sha256:"));
    }
}
