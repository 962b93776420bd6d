//! Helpers shared by all certificates that Muster issues: validity periods, serial numbers and
//! names.

use muster_trust::NotACertificate;
use rcgen::{CertificateParams, DistinguishedName, DnType, SerialNumber};
use rustls_pki_types::CertificateDer;
use time::OffsetDateTime;
use x509_parser::prelude::{FromDer, X509Certificate};

use super::error::PkiError;

/// The time by which a certificate's `notBefore` is backdated, in milliseconds. As in kubeadm, this
/// lets machines with slow clocks accept a new certificate.
pub(super) const BACKDATE_MS: u64 = 5 * 60 * 1000;
/// The CA lifetime: 10 years of 365 days, as in kubeadm.
pub(super) const CA_LIFETIME_MS: u64 = 10 * 365 * 24 * 3600 * 1000;

/// The remaining validity below which a CA certificate is renewed, in milliseconds. It exceeds the
/// lifetime of every leaf certificate.
const RENEW_BEFORE_MS: u64 = 366 * 24 * 3600 * 1000;

/// Returns whether a CA certificate expires soon or is not valid at `now_ms`.
pub(super) fn needs_renewal(ca: &CertificateDer<'_>, now_ms: u64) -> bool {
    let dates = parse(ca).map(|parsed| dates_ms(&parsed));
    dates.map_or(true, |(from_ms, until_ms)| now_ms < from_ms || until_ms < now_ms.saturating_add(RENEW_BEFORE_MS))
}

/// Returns certificate parameters with the given validity period and a random serial number. An
/// empty `common_name` produces an empty subject.
pub(super) fn params(common_name: &str, not_before_ms: u64, not_after_ms: u64) -> Result<CertificateParams, PkiError> {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    if !common_name.is_empty() {
        params.distinguished_name.push(DnType::CommonName, common_name);
    }
    params.not_before = moment(not_before_ms)?;
    params.not_after = moment(not_after_ms)?;
    params.serial_number = Some(serial()?);
    Ok(params)
}

/// Rounds `ms` down to a second, the precision of certificate dates.
fn moment(ms: u64) -> Result<OffsetDateTime, PkiError> {
    let seconds = i64::try_from(ms / 1000).map_err(|_| PkiError::Time { ms })?;
    OffsetDateTime::from_unix_timestamp(seconds).map_err(|_| PkiError::Time { ms })
}

/// Generates a serial number with 126 random bits. It is always positive and 16 bytes long.
fn serial() -> Result<SerialNumber, PkiError> {
    let mut bytes = [0; 16];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| PkiError::Randomness)?;
    bytes[0] = bytes[0] & 0x3f | 0x40;
    Ok(SerialNumber::from_slice(&bytes))
}

/// Returns a certificate's expiry time, in milliseconds since the Unix epoch.
///
/// # Errors
/// Returns [`NotACertificate`] if `der` can't be parsed.
pub fn not_after_ms(der: &CertificateDer<'_>) -> Result<u64, NotACertificate> {
    Ok(dates_ms(&parse(der)?).1)
}

/// Encodes a PKCS#8 key as PEM.
pub fn key_to_pem(key: &crate::seal::SecretBytes) -> zeroize::Zeroizing<String> {
    super::pem::encode("PRIVATE KEY", key.expose())
}

/// Encodes certificates as one PEM bundle, preserving their order.
pub fn certificates_to_pem(chain: &[CertificateDer<'_>]) -> String {
    chain.iter().map(|der| super::pem::encode("CERTIFICATE", der).to_string()).collect()
}

/// Parses exactly one DER certificate and rejects trailing data.
pub(super) fn parse<'a>(der: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, NotACertificate> {
    match X509Certificate::from_der(der.as_ref()) {
        Ok(([], certificate)) => Ok(certificate),
        _ => Err(NotACertificate),
    }
}

/// Returns a certificate's `notBefore` and `notAfter`, in milliseconds since the Unix epoch.
pub(super) fn dates_ms(certificate: &X509Certificate<'_>) -> (u64, u64) {
    let ms = |seconds: i64| u64::try_from(seconds).unwrap_or(0).saturating_mul(1000);
    let validity = certificate.validity();
    (ms(validity.not_before.timestamp()), ms(validity.not_after.timestamp()))
}
