//! Root CA rotation: lets a client that trusts the old root discover the new one.

use rustls_pki_types::CertificateDer;

use crate::pin::Pin;
use crate::verify::anchor::is_self_signed;
use crate::x509;

/// The common name of the cross-certificate in which the old root CA signs the new root CA's key
/// during a rotation. The name distinguishes that certificate from the intermediate CAs that the
/// old root also signs.
pub const SUCCESSOR: &str = "muster fleet root successor";

/// Finds the fleet's new root CA in a server's certificate chain during a CA rotation. `pin` is the
/// key hash of the old root CA.
///
/// Returns `None` unless `presented` contains both roots and a certificate in which the old root
/// signs the new root's key. Call this only for a verified connection.
pub fn successor(pin: Pin, presented: &[CertificateDer<'_>]) -> Option<CertificateDer<'static>> {
    let parsed: Vec<_> = presented.iter().filter_map(|der| Some((der, x509::parse(der).ok()?))).collect();
    let pin_of = |certificate: &x509_parser::prelude::X509Certificate<'_>| Pin::from_spki(certificate.public_key().raw);
    let is_named = |certificate: &x509_parser::prelude::X509Certificate<'_>| {
        certificate.subject().iter_common_name().any(|name| name.as_str() == Ok(SUCCESSOR))
    };
    // Most chains have no successor, so return before verifying any signature.
    parsed.iter().find(|(_, certificate)| is_named(certificate))?;
    let (_, old) = parsed.iter().find(|(_, root)| pin_of(root) == pin && is_self_signed(root))?;
    let (_, endorsement) = parsed.iter().find(|(_, certificate)| {
        is_named(certificate) && certificate.verify_signature(Some(old.public_key())).is_ok()
    })?;
    let is_next = |root: &x509_parser::prelude::X509Certificate<'_>| {
        root.public_key().raw == endorsement.public_key().raw && root.is_ca() && is_self_signed(root)
    };
    parsed.iter().find(|(_, root)| is_next(root)).map(|(der, _)| (*der).clone().into_owned())
}
