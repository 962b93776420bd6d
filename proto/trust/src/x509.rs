//! Strict X.509 parsing that rejects trailing bytes, and date formatting.

use rustls_pki_types::CertificateDer;
use x509_parser::prelude::{ASN1Time, FromDer, X509Certificate};

/// The bytes are not exactly one DER X.509 certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a DER X.509 certificate")]
pub struct NotACertificate;

pub(crate) fn parse<'a>(der: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, NotACertificate> {
    match X509Certificate::from_der(der.as_ref()) {
        Ok(([], certificate)) => Ok(certificate),
        _ => Err(NotACertificate),
    }
}

/// Formats a Unix time as a human-readable date and time.
pub(crate) fn date(unix_s: u64) -> String {
    let date = i64::try_from(unix_s).ok().and_then(|seconds| ASN1Time::from_timestamp(seconds).ok());
    date.map_or_else(|| format_out_of_range(unix_s), |date| date.to_string())
}

/// Formats a Unix time as an ISO 8601 date.
pub(crate) fn day(unix_s: u64) -> String {
    let date = i64::try_from(unix_s).ok().and_then(|seconds| ASN1Time::from_timestamp(seconds).ok());
    date.map_or_else(|| format_out_of_range(unix_s), |date| date.to_datetime().date().to_string())
}

fn format_out_of_range(unix_s: u64) -> String {
    format!("{unix_s} s after 1970")
}

/// Converts a certificate timestamp from seconds to milliseconds since the Unix epoch. Earlier
/// dates become 0.
pub(crate) fn unix_ms(seconds: i64) -> u64 {
    u64::try_from(seconds).unwrap_or(0).saturating_mul(1000)
}
