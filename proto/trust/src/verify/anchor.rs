//! A client's trust anchor: the fleet's root CA, given as a certificate or as the hash of its
//! public key.

use rustls_pki_types::{CertificateDer, UnixTime};

use crate::pin::Pin;
use crate::verify::chain::check_dates;
use crate::verify::error::VerifyError;
use crate::x509;

/// The maximum length of an issuer's name in an error. The peer chooses the name.
const ISSUER_CHARS_MAX: usize = 128;

/// The trust anchor against which a client verifies servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Anchor {
    /// The SHA-256 of the fleet root's key. The root certificate is taken from the server's chain.
    Pin(Pin),
    /// The fleet's root CA certificate. Servers may present a reissued copy, so only the public key
    /// is compared.
    Root(CertificateDer<'static>),
}

impl Anchor {
    /// Finds the root certificate that matches this anchor in `presented`, the certificates that the
    /// server sent after its leaf.
    pub(super) fn root<'a>(
        &self,
        leaf: &CertificateDer<'_>,
        presented: &'a [CertificateDer<'a>],
        now: UnixTime,
    ) -> Result<&'a CertificateDer<'a>, VerifyError> {
        let pin = match self {
            Anchor::Root(root) => Pin::of_certificate(root)?,
            Anchor::Pin(pin) => *pin,
        };
        let root = pinned(pin, leaf, presented)?;
        let parsed = x509::parse(root)?;
        if !parsed.is_ca() {
            return Err(VerifyError::AnchorNotCa);
        }
        // webpki does not check the validity period of a trust anchor.
        check_dates(&parsed, now)?;
        Ok(root)
    }
}

fn pinned<'a>(
    expected: Pin,
    leaf: &CertificateDer<'_>,
    presented: &'a [CertificateDer<'a>],
) -> Result<&'a CertificateDer<'a>, VerifyError> {
    let mut found = Vec::new();
    let mut seen = Vec::new();
    let mut non_root = false;
    for certificate in presented {
        let parsed = x509::parse(certificate)?;
        let pin = Pin::from_spki(parsed.public_key().raw);
        if !is_self_signed(&parsed) {
            non_root |= pin == expected;
            continue;
        }
        seen.push(pin);
        if pin == expected {
            found.push(certificate);
        }
    }
    match found.as_slice() {
        [one] => Ok(one),
        [] if non_root => Err(VerifyError::PinOfNonRoot { expected }),
        [] => {
            let issuer = x509::parse(leaf)?.issuer().to_string().chars().take(ISSUER_CHARS_MAX).collect();
            Err(VerifyError::PinMismatch { expected, seen, issuer })
        }
        several => Err(VerifyError::PinAmbiguous { count: several.len() }),
    }
}

/// Returns whether the certificate is its own issuer and is signed by its own key.
pub(super) fn is_self_signed(certificate: &x509_parser::prelude::X509Certificate<'_>) -> bool {
    certificate.subject().as_raw() == certificate.issuer().as_raw() && certificate.verify_signature(None).is_ok()
}
