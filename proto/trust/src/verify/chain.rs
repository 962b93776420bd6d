//! Certificate path validation shared by all verifiers.

use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls_pki_types::{CertificateDer, TrustAnchor, UnixTime};
use webpki::{EndEntityCert, Error as WebPkiError, KeyUsage};
use x509_parser::prelude::X509Certificate;

use crate::verify::error::VerifyError;

/// The maximum chain length: leaf, intermediate and root, with room for a root rotation. The limit
/// bounds the work that an attacker can cause.
const CHAIN_CERTIFICATES_MAX: usize = 8;

/// The extended key usage that a leaf certificate and its intermediate CA must both have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Usage {
    Server,
    Client,
}

impl Usage {
    const fn key_usage(self) -> KeyUsage {
        // webpki's own `server_auth()` accepts a certificate without the extension.
        match self {
            Usage::Server => KeyUsage::required(&[0x2b, 6, 1, 5, 5, 7, 3, 1]),
            Usage::Client => KeyUsage::required(&[0x2b, 6, 1, 5, 5, 7, 3, 2]),
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Usage::Server => "server authentication",
            Usage::Client => "client authentication",
        }
    }
}

/// The trust anchors, key usage and length that a certificate chain must have to be valid.
pub(super) struct Target<'a> {
    pub(super) anchors: &'a [TrustAnchor<'a>],
    pub(super) name: &'static str,
    pub(super) usage: Usage,
    /// The exact number of certificates between the leaf and the anchor.
    pub(super) intermediates: usize,
}

pub(super) fn check_length(presented: usize) -> Result<(), VerifyError> {
    if presented > CHAIN_CERTIFICATES_MAX {
        return Err(VerifyError::ChainTooLong { count: presented, max: CHAIN_CERTIFICATES_MAX });
    }
    Ok(())
}

/// Verifies that `leaf` chains to one of the target's anchors.
pub(super) fn check_path(
    leaf: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    target: &Target<'_>,
    algorithms: &WebPkiSupportedAlgorithms,
    now: UnixTime,
) -> Result<(), VerifyError> {
    let end_entity = EndEntityCert::try_from(leaf).map_err(|error| from_webpki_error(error, target))?;
    let path = end_entity
        .verify_for_usage(algorithms.all, target.anchors, intermediates, now, target.usage.key_usage(), None, None)
        .map_err(|error| from_webpki_error(error, target))?;
    let between = path.intermediate_certificates().count();
    if between != target.intermediates {
        return Err(VerifyError::Depth { intermediates: between });
    }
    Ok(())
}

pub(super) fn check_dates(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), VerifyError> {
    let validity = certificate.validity();
    let seconds = |t: i64| u64::try_from(t).unwrap_or(0);
    let (not_before_s, not_after_s) =
        (seconds(validity.not_before.timestamp()), seconds(validity.not_after.timestamp()));
    let now_s = now.as_secs();
    if now_s < not_before_s {
        return Err(VerifyError::NotYetValid { now_s, not_before_s });
    }
    if now_s > not_after_s {
        return Err(VerifyError::Expired { now_s, not_after_s });
    }
    Ok(())
}

fn from_webpki_error(error: WebPkiError, target: &Target<'_>) -> VerifyError {
    match error {
        WebPkiError::CertExpired { time, not_after } => {
            VerifyError::Expired { now_s: time.as_secs(), not_after_s: not_after.as_secs() }
        }
        WebPkiError::CertNotValidYet { time, not_before } => {
            VerifyError::NotYetValid { now_s: time.as_secs(), not_before_s: not_before.as_secs() }
        }
        WebPkiError::RequiredEkuNotFoundContext(_) | WebPkiError::EmptyEkuExtension => {
            VerifyError::WrongUsage { expected: target.usage.name() }
        }
        other => VerifyError::Chain { anchor: target.name, cause: other.to_string() },
    }
}
