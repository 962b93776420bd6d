//! The fleet that this machine belongs to: by which root it knows it, and which servers it speaks
//! to.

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

    /// Whether the fleet that gave it has, or had, a root with that pin.
    pub fn is_of(&self, pin: Pin) -> bool {
        self.pin().is_ok_and(|own| own == pin) || self.former_pins.contains(&pin.to_string())
    }

    /// The same in a fleet that has another root from now on.
    ///
    /// # Errors
    /// If the stored text is damaged.
    pub fn following(&self, root: &CertificateDer<'_>) -> Result<Self, KeyError> {
        let mut next = Self { root: hex::encode(root), ..self.clone() };
        next.former_pins.insert(self.pin()?.to_string());
        Ok(next)
    }

    /// Whether the certificate is of authorities that the fleet has exchanged since.
    pub fn is_behind(&self) -> bool {
        let issued_under = self.chain().ok().and_then(|chain| Pin::of_certificate(chain.last()?).ok());
        issued_under.is_some_and(|pin| self.pin().is_ok_and(|own| own != pin))
    }

    /// Lets this machine speak to servers of its fleet alone, and to none that was removed.
    ///
    /// # Errors
    /// If the stored text is damaged.
    pub fn server_verifier(&self) -> Result<ServerVerifier, KeyError> {
        let removed = self.removed_servers.iter().map(ToString::to_string);
        Ok(ServerVerifier::of_fleet(Anchor::Root(self.root()?), &self.fleet, removed))
    }
}
