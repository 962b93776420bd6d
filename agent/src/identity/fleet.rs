//! Determines which root CA and which Muster servers this machine trusts.

use muster_trust::{Anchor, Pin, ServerVerifier};
use rustls_pki_types::CertificateDer;

use super::{Identity, KeyError};

impl Identity {
    /// Returns the public key hash of the fleet's root CA.
    ///
    /// # Errors
    /// Fails if the stored root certificate is corrupt.
    pub fn pin(&self) -> Result<Pin, KeyError> {
        Pin::of_certificate(&self.root()?).map_err(|error| KeyError::Certificate(error.to_string()))
    }

    /// Checks whether `pin` is the public key hash of the current or a previous root CA of this
    /// machine's fleet.
    pub fn matches_pin(&self, pin: Pin) -> bool {
        self.pin().is_ok_and(|own| own == pin) || self.former_pins.contains(&pin.to_string())
    }

    /// Returns a copy of this identity that trusts `root` as the fleet's new root CA.
    ///
    /// # Errors
    /// Fails if the stored root certificate is corrupt.
    pub fn with_root(&self, root: &CertificateDer<'_>) -> Result<Self, KeyError> {
        let mut next = Self { root: hex::encode(root), ..self.clone() };
        next.former_pins.insert(self.pin()?.to_string());
        Ok(next)
    }

    /// Records that the configured `pin` belongs to this fleet, if its root CA has been rotated since.
    pub fn remember_pin(&mut self, pin: Pin) {
        if !self.matches_pin(pin) {
            self.former_pins.insert(pin.to_string());
        }
    }

    /// Checks whether the certificate was issued under a root CA that has since been rotated.
    pub fn has_outdated_root(&self) -> bool {
        let issued_under = self.chain().ok().and_then(|chain| Pin::of_certificate(chain.last()?).ok());
        issued_under.is_some_and(|pin| self.pin().is_ok_and(|own| own != pin))
    }

    /// Builds a TLS verifier that accepts only the Muster servers that are Raft voters in this
    /// fleet. Removed servers are rejected.
    ///
    /// # Errors
    /// Fails if the stored root certificate is corrupt.
    pub fn server_verifier(&self) -> Result<ServerVerifier, KeyError> {
        let removed = self.removed_servers.iter().map(ToString::to_string);
        Ok(ServerVerifier::for_fleet(Anchor::Root(self.root()?), &self.fleet, removed).voters_only())
    }
}
