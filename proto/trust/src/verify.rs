//! Certificate verification. Clients use [`ServerVerifier`]. Listeners use [`CallerVerifier`],
//! which usually delegates to a [`RoleVerifier`].

mod anchor;
mod caller;
mod chain;
mod error;
mod role;
mod server;
pub mod successor;

pub use anchor::Anchor;
pub use caller::CallerVerifier;
pub use error::VerifyError;
pub use role::RoleVerifier;
pub use server::{CurrentVerifier, ServerVerifier};
pub use successor::{SUCCESSOR, successor};

/// Implements the handshake signature methods that both rustls verifier traits require. Supports
/// TLS 1.3 only, with the algorithms of `self.provider`.
macro_rules! tls13_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, Error> {
            Err(Error::General("only TLS 1.3 is supported".to_owned()))
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            cert: &CertificateDer<'_>,
            dss: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, Error> {
            rustls::crypto::verify_tls13_signature(message, cert, dss, &self.provider.signature_verification_algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
            self.provider.signature_verification_algorithms.supported_schemes()
        }
    };
}
use tls13_signatures;

#[cfg(test)]
mod tests;
