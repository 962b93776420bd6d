//! The error type for PKI operations.

use muster_trust::{NotACertificate, Role, SpiffeError};

use super::request::RequestError;

/// An error issuing a certificate or loading a CA.
#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    /// The fleet ID, or the ID of the server, node or user to be certified, is not valid in a
    /// SPIFFE ID.
    #[error(transparent)]
    Identity(#[from] SpiffeError),
    /// The CSR was rejected.
    #[error(transparent)]
    Request(#[from] RequestError),
    /// A name for a serving certificate is neither a DNS name nor an IP address.
    #[error("{name:?} is neither a DNS name nor an IP address")]
    Name {
        /// The invalid name.
        name: String,
    },
    /// DNS names or IP addresses were requested for a certificate that is not a server certificate.
    #[error("{role} certificates can't have DNS names or IP addresses")]
    NamesForRole {
        /// The requested role.
        role: Role,
    },
    /// The requested certificate lifetime is less than a second.
    #[error("a certificate's lifetime must be at least 1 second")]
    Lifetime,
    /// A time is out of range for a certificate.
    #[error("the time {ms} ms since 1970 is out of range for a certificate")]
    Time {
        /// The time in milliseconds since the Unix epoch.
        ms: u64,
    },
    /// The issuing CA has expired or is not valid yet.
    #[error("the fleet's {role} CA has expired or is not valid yet; check this server's clock")]
    CaDates {
        /// The role of the intermediate CA.
        role: Role,
    },
    /// A stored certificate cannot be parsed.
    #[error(transparent)]
    Unreadable(#[from] NotACertificate),
    /// CA certificates or keys are invalid or do not match each other.
    #[error("invalid CA: {what}")]
    Mismatch {
        /// A description of the mismatch.
        what: &'static str,
    },
    /// Key generation, signing or encoding failed.
    #[error("cannot generate a key or sign a certificate: {0}")]
    Crypto(#[from] rcgen::Error),
    /// The system's random number generator failed.
    #[error("the system's random number generator failed")]
    Randomness,
}
