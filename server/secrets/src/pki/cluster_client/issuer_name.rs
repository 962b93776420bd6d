//! Copies a CA's subject name byte for byte into a certificate's issuer field. This works around
//! rcgen 0.14, which drops repeated name attributes: `DC=com, DC=example` becomes `DC=example`.

use rcgen::{KeyPair, SigningKey as _};
use rustls_pki_types::CertificateDer;

use super::certificate;
use crate::pki::error::PkiError;

const SEQUENCE: u8 = 0x30;
const BIT_STRING: u8 = 0x03;

/// Sets the certificate's issuer to `name` (DER) and signs it again with `key`, unless it already
/// has that issuer.
pub(super) fn with_exact_issuer(
    certificate: CertificateDer<'static>,
    name: &[u8],
    key: &KeyPair,
) -> Result<CertificateDer<'static>, PkiError> {
    let parsed = certificate::parse(&certificate)?;
    let (signed, old_issuer) = (parsed.tbs_certificate.as_ref(), parsed.issuer().as_raw());
    if old_issuer == name {
        drop(parsed);
        return Ok(certificate);
    }
    let broken = || PkiError::Mismatch { what: "a newly issued certificate can't be parsed" };
    // The first match is the issuer: only version, serial number and algorithm precede it.
    let at = signed.windows(old_issuer.len()).position(|part| part == old_issuer).ok_or_else(broken)?;
    let content = content_of(signed).ok_or_else(broken)?;
    let before = signed.get(signed.len() - content.len()..at).ok_or_else(broken)?;
    let new_tbs = element(SEQUENCE, &[before, name, &signed[at + old_issuer.len()..]]);
    let old_signature = element(BIT_STRING, &[&[0], &parsed.signature_value.data]);
    let outer = content_of(&certificate).ok_or_else(broken)?;
    let algorithm = outer.get(signed.len()..outer.len() - old_signature.len()).ok_or_else(broken)?;
    let signature = element(BIT_STRING, &[&[0], &key.sign(&new_tbs)?]);
    Ok(element(SEQUENCE, &[&new_tbs, algorithm, &signature]).into())
}

/// Returns the content of a DER element, without its tag and length.
fn content_of(element: &[u8]) -> Option<&[u8]> {
    let length = *element.get(1)?;
    let more = if length < 0x80 { 0 } else { usize::from(length & 0x7f) };
    element.get(2 + more..)
}

/// Encodes a DER element with the shortest length form (X.690, 8.1.3).
fn element(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let bytes = content.len().to_be_bytes();
    let digits: Vec<u8> = bytes.iter().copied().skip_while(|byte| *byte == 0).collect();
    let mut all = vec![tag];
    match u8::try_from(content.len()) {
        Ok(short) if short < 0x80 => all.push(short),
        _ => {
            // The length takes at most 8 bytes.
            all.push(0x80 | u8::try_from(digits.len()).unwrap_or(8));
            all.extend(digits);
        }
    }
    all.extend(content);
    all
}
