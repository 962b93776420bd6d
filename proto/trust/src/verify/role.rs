//! Verifies client certificates of one role.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls_pki_types::{CertificateDer, TrustAnchor, UnixTime};

use crate::config::provider;
use crate::peer::Peer;
use crate::spiffe::Role;
use crate::verify::chain::{self, Target, Usage};
use crate::verify::error::VerifyError;
use crate::x509;

/// A client certificate verifier that accepts only one [`Role`]: server, node or user. It trusts
/// only the intermediate CAs that issue certificates for that role.
#[derive(Debug, Clone)]
pub struct RoleVerifier {
    role: Role,
    fleet: String,
    anchors: Vec<TrustAnchor<'static>>,
    provider: Arc<CryptoProvider>,
}

impl RoleVerifier {
    /// Creates a verifier that accepts certificates for `role` in `fleet`. They must be issued by
    /// one of the CAs in `intermediates`, which has 2 entries during a CA rotation.
    ///
    /// # Errors
    /// Fails if `intermediates` is empty, or contains a malformed or non-CA certificate.
    pub fn new(role: Role, fleet: &str, intermediates: Vec<CertificateDer<'static>>) -> Result<Self, VerifyError> {
        if intermediates.is_empty() {
            return Err(VerifyError::NoAnchor);
        }
        let anchors = intermediates.iter().map(anchor).collect::<Result<_, _>>()?;
        Ok(Self { role, fleet: fleet.to_owned(), anchors, provider: provider() })
    }

    /// Verifies that one of this verifier's intermediate CAs signed the client certificate `leaf`,
    /// and that `leaf` has the expected role and fleet ID.
    ///
    /// # Errors
    /// Returns the error of the first failed check.
    pub fn check(&self, leaf: &CertificateDer<'_>, now: UnixTime) -> Result<Peer, VerifyError> {
        let mut refusal = VerifyError::NoAnchor;
        for anchor in &self.anchors {
            match self.check_under(leaf, anchor, now) {
                Ok(()) => return self.check_identity(Peer::of_certificate(leaf)?),
                // Prefer the error from the anchor that did sign the leaf: it is more specific.
                Err(error) => match refusal {
                    VerifyError::NoAnchor | VerifyError::Chain { .. } => refusal = error,
                    _ => {}
                },
            }
        }
        Err(refusal)
    }

    fn check_under(
        &self,
        leaf: &CertificateDer<'_>,
        anchor: &TrustAnchor<'_>,
        now: UnixTime,
    ) -> Result<(), VerifyError> {
        let target = Target {
            anchors: std::slice::from_ref(anchor),
            name: "intermediate CA that this port trusts",
            usage: Usage::Client,
            intermediates: 0,
        };
        // The anchor's dates are not checked: it is reissued with the same key, and nothing that it
        // issues outlives it.
        chain::check_path(leaf, &[], &target, &self.provider.signature_verification_algorithms, now)
    }

    fn check_identity(&self, peer: Peer) -> Result<Peer, VerifyError> {
        if peer.spiffe.role() != self.role {
            return Err(VerifyError::WrongRole { expected: self.role, seen: peer.spiffe.role() });
        }
        if peer.spiffe.fleet() != self.fleet {
            let (expected, seen) = (self.fleet.clone(), peer.spiffe.fleet().to_owned());
            return Err(VerifyError::WrongFleet { expected, seen });
        }
        Ok(peer)
    }
}

fn anchor(certificate: &CertificateDer<'_>) -> Result<TrustAnchor<'static>, VerifyError> {
    if !x509::parse(certificate)?.is_ca() {
        return Err(VerifyError::AnchorNotCa);
    }
    let anchor = webpki::anchor_from_trusted_cert(certificate)
        .map_err(|error| VerifyError::Chain { anchor: "intermediate", cause: error.to_string() })?
        .to_owned();
    Ok(anchor)
}
