//! The fleet that this machine belongs to: its trusted root, and which servers are accepted.

use muster_trust::{Anchor, Pin, ServerVerifier};
use rustls_pki_types::CertificateDer;

use super::{Identity, KeyError};

impl Identity {
    /// Pin of the fleet root.
    ///
    /// # Errors
    /// If the stored text is damaged.
    pub fn pin(&self) -> Result<Pin, KeyError> {
        Pin::of_certificate(&self.root()?).map_err(|error| KeyError::Certificate(error.to_string()))
    }

    /// Whether the issuing fleet has, or had, a root with that pin.
    pub fn is_of(&self, pin: Pin) -> bool {
        self.pin().is_ok_and(|own| own == pin) || self.former_pins.contains(&pin.to_string())
    }

    /// This identity with `root` as the fleet's new root.
    ///
    /// # Errors
    /// If the stored text is damaged.
    pub fn following(&self, root: &CertificateDer<'_>) -> Result<Self, KeyError> {
        let mut next = Self { root: hex::encode(root), ..self.clone() };
        next.former_pins.insert(self.pin()?.to_string());
        Ok(next)
    }

    /// Whether the certificate was issued under a root that the fleet has since replaced.
    pub fn is_behind(&self) -> bool {
        let issued_under = self.chain().ok().and_then(|chain| Pin::of_certificate(chain.last()?).ok());
        issued_under.is_some_and(|pin| self.pin().is_ok_and(|own| own != pin))
    }

    /// Builds a verifier that accepts only voters of this fleet that were not removed.
    ///
    /// # Errors
    /// If the stored text is damaged.
    pub fn server_verifier(&self) -> Result<ServerVerifier, KeyError> {
        let removed = self.removed_servers.iter().map(ToString::to_string);
        Ok(ServerVerifier::of_fleet(Anchor::Root(self.root()?), &self.fleet, removed).voters_only())
    }
}
