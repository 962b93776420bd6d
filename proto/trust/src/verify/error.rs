//! Certificate verification errors.

use muster_common::errors::causes;
use std::error::Error as StdError;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rustls::{CertificateError, OtherError};
use rustls_pki_types::UnixTime;

use crate::pin::Pin;
use crate::spiffe::{Role, SpiffeError};
use crate::x509::{self, NotACertificate};

/// The reason why a peer's certificate was rejected. `Debug` prints the same as `Display`, because
/// rustls formats the cause of a failed handshake with `Debug`.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
pub enum VerifyError {
    /// The peer presented no certificate.
    #[error("the peer presented no certificate")]
    NoCertificate,
    /// The chain exceeds the maximum length.
    #[error("the peer presented {count} certificates, more than the {max} that are allowed")]
    ChainTooLong {
        /// The number of certificates presented.
        count: usize,
        /// The maximum number allowed.
        max: usize,
    },
    /// A certificate is malformed.
    #[error("a certificate in the chain cannot be read")]
    Unreadable(#[from] NotACertificate),
    /// No self-signed certificate in the chain has the pinned key.
    #[error(
        "the pin does not match: wanted {expected}, the server presented {}, and a certificate issued by {issuer:?}; {}",
        list(.seen),
        mismatch(.seen)
    )]
    PinMismatch {
        /// The expected pin.
        expected: Pin,
        /// The pins of the self-signed certificates that the server presented.
        seen: Vec<Pin>,
        /// The start of the name of the leaf's issuer, which identifies a proxy that inspects TLS.
        issuer: String,
    },
    /// The pinned public key belongs to a certificate that is not a root CA.
    #[error(
        "the pinned key {expected} belongs to a certificate that is not self-signed; pin the fleet's root, as `muster cluster ca-pin` prints it"
    )]
    PinOfNonRoot {
        /// The expected pin.
        expected: Pin,
    },
    /// Several self-signed certificates have the pinned key.
    #[error("{count} self-signed certificates with the pinned key were presented; exactly one is allowed")]
    PinAmbiguous {
        /// The number of self-signed certificates with the pinned key.
        count: usize,
    },
    /// The trust anchor is not a CA certificate.
    #[error("the trust anchor is not a certificate authority")]
    AnchorNotCa,
    /// The leaf, an intermediate or the anchor has expired.
    #[error(
        "the certificate was valid until {}, and this machine's clock says {}: renew it, or set the clock",
        x509::date(*not_after_s),
        x509::date(*now_s)
    )]
    Expired {
        /// The time of the check, in seconds since the Unix epoch.
        now_s: u64,
        /// The certificate's expiry time, in seconds since the Unix epoch.
        not_after_s: u64,
    },
    /// The leaf, an intermediate or the anchor is not valid yet.
    #[error(
        "this machine's clock says {}, but the certificate is not valid before {}: set the clock",
        x509::date(*now_s),
        x509::date(*not_before_s)
    )]
    NotYetValid {
        /// The time of the check, in seconds since the Unix epoch.
        now_s: u64,
        /// The start of the certificate's validity, in seconds since the Unix epoch.
        not_before_s: u64,
    },
    /// The required extended key usage is missing.
    #[error("the certificate may not be used for {expected}")]
    WrongUsage {
        /// The required usage.
        expected: &'static str,
    },
    /// The leaf does not chain to the anchor.
    #[error("the certificate does not chain to the {anchor}: {cause}")]
    Chain {
        /// The name of the trust anchor that the certificate was expected to chain to.
        anchor: &'static str,
        /// webpki's description of the first failure.
        cause: String,
    },
    /// The path does not have exactly one intermediate between the leaf and the root.
    #[error(
        "the certificate chain must have exactly one intermediate CA below the fleet's root, but has {intermediates}"
    )]
    Depth {
        /// The number of certificates between the leaf and the root.
        intermediates: usize,
    },
    /// The server was removed from the fleet.
    #[error("server {server} was removed from the fleet")]
    Removed {
        /// The server ID.
        server: String,
    },
    /// The certificate is valid, but its key differs from the one recorded for that server.
    #[error(
        "the certificate names server {server} but has another key than that server registered. This means that \
         the fleet's CA key is compromised: run `muster fleet ca rotate`"
    )]
    WrongKey {
        /// The server ID in the certificate.
        server: String,
    },
    /// The leaf has no valid SPIFFE ID.
    #[error("the certificate has no valid SPIFFE ID: {0}")]
    Identity(#[from] SpiffeError),
    /// The certificate has the wrong role.
    #[error("the certificate has role {seen}, expected {expected}")]
    WrongRole {
        /// The required role.
        expected: Role,
        /// The role in the certificate.
        seen: Role,
    },
    /// The certificate belongs to another fleet.
    #[error("the certificate belongs to fleet {seen}, expected {expected}")]
    WrongFleet {
        /// The expected fleet ID.
        expected: String,
        /// The fleet ID in the certificate.
        seen: String,
    },
    /// The responding server is not the one that was dialled.
    #[error("expected server {expected}, but server {seen} answered")]
    WrongServer {
        /// The expected server ID.
        expected: String,
        /// The server ID in the certificate.
        seen: String,
    },
    /// The server is a Raft learner, but only a voter is accepted.
    #[error("the server is a learner: only voters serve agents and users")]
    NotAVoter,
    /// An audit log's signature does not match the certificate of the server that is named as its
    /// signer.
    #[error("the audit log signature does not match the server's certificate")]
    Signature,
    /// No trust anchor is configured.
    #[error("cannot verify client certificates: no intermediate CA is configured as a trust anchor")]
    NoAnchor,
}

fn list(pins: &[Pin]) -> String {
    if pins.is_empty() {
        return "no self-signed certificate at all".to_owned();
    }
    pins.iter().map(Pin::to_string).collect::<Vec<_>>().join(", ")
}

/// Returns troubleshooting advice for when a server's root CA does not match the expected key hash.
/// `seen` holds the key hashes of the root CAs that the server presented.
fn mismatch(seen: &[Pin]) -> &'static str {
    if seen.is_empty() {
        return "this is not a Muster server. Check the port, and let proxies and load balancers pass TLS through";
    }
    "either this is another fleet's server, or the pin is old: compare it with `muster cluster ca-pin` on a server. If the \
     pin is correct, the peer is another service, or a proxy that terminates TLS"
}

impl fmt::Debug for VerifyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl VerifyError {
    /// Returns the nearest time at which the rejected certificate is valid: its `notAfter` if it
    /// has expired, or its `notBefore` if it is not yet valid. Returns `None` for other errors.
    pub(super) fn when_valid(&self) -> Option<UnixTime> {
        let then_s = match self {
            Self::Expired { not_after_s, .. } => *not_after_s,
            Self::NotYetValid { not_before_s, .. } => *not_before_s,
            _ => return None,
        };
        Some(UnixTime::since_unix_epoch(Duration::from_secs(then_s)))
    }

    /// Returns the date on the local clock, such as `2016-12-19`, if this error is about an expired
    /// or not yet valid certificate. Returns `None` for other errors.
    #[must_use]
    pub fn day_of_clock(&self) -> Option<String> {
        match self {
            Self::Expired { now_s, .. } | Self::NotYetValid { now_s, .. } => Some(x509::day(*now_s)),
            _ => None,
        }
    }

    /// Finds a certificate verification error among `error` and its causes. rustls's own errors for
    /// expired and not yet valid certificates are converted to a [`VerifyError`] too.
    pub fn find(error: &(dyn StdError + 'static)) -> Option<VerifyError> {
        causes(error).find_map(Self::find_in_error)
    }

    fn find_in_error(error: &(dyn StdError + 'static)) -> Option<VerifyError> {
        if let Some(found) = error.downcast_ref::<VerifyError>() {
            return Some(found.clone());
        }
        let rustls::Error::InvalidCertificate(cause) = error.downcast_ref::<rustls::Error>()? else {
            return None;
        };
        match cause {
            CertificateError::Other(OtherError(inner)) => inner.downcast_ref::<VerifyError>().cloned(),
            CertificateError::ExpiredContext { time, not_after } => {
                Some(VerifyError::Expired { now_s: time.as_secs(), not_after_s: not_after.as_secs() })
            }
            CertificateError::NotValidYetContext { time, not_before } => {
                Some(VerifyError::NotYetValid { now_s: time.as_secs(), not_before_s: not_before.as_secs() })
            }
            _ => None,
        }
    }
}

impl From<VerifyError> for rustls::Error {
    fn from(error: VerifyError) -> Self {
        let unix = |s| rustls_pki_types::UnixTime::since_unix_epoch(std::time::Duration::from_secs(s));
        rustls::Error::InvalidCertificate(match error {
            VerifyError::Expired { now_s, not_after_s } => {
                CertificateError::ExpiredContext { time: unix(now_s), not_after: unix(not_after_s) }
            }
            VerifyError::NotYetValid { now_s, not_before_s } => {
                CertificateError::NotValidYetContext { time: unix(now_s), not_before: unix(not_before_s) }
            }
            other => CertificateError::Other(OtherError(Arc::new(other))),
        })
    }
}
