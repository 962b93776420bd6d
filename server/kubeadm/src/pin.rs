//! Computes CA public key pins, as used by `kubeadm join --discovery-token-ca-cert-hash`.
//!
//! A pin is `sha256:` followed by the lower-case hex SHA-256 digest of the certificate's
//! DER-encoded SubjectPublicKeyInfo. Reissuing a CA with the same key does not change its pin.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_trust::Pin;
use muster_trust::kubeconfig::Kubeconfig;
use rustls_pki_types::pem::{self, PemObject as _, SectionKind};
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// An error computing CA pins from a file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PinError {
    /// The input is not PEM or contains no certificate.
    #[error("no certificate found: expected PEM text with \"-----BEGIN CERTIFICATE-----\"")]
    NoCertificate,
    /// The file contains a private key instead of a certificate.
    #[error("this is a private key, not a certificate; give the CA's certificate (ca.crt)")]
    PrivateKey,
    /// The certificates are in an unsupported format.
    #[error("this is {form}; convert it with: {command}")]
    OtherForm {
        /// The name of the unsupported certificate format, starting with "a" or "an" so that it
        /// fits in the error message.
        form: &'static str,
        /// The command that converts the file to PEM certificates.
        command: &'static str,
    },
    /// The kubeconfig contains no inline CA data.
    #[error("this kubeconfig has no inline CA data; give the CA file (certificate-authority) instead")]
    KubeconfigWithoutCa,
    /// The certificate is in binary DER format.
    #[error("this is binary DER, not PEM; convert it with: openssl x509 -inform der -in FILE")]
    Der,
    /// The PEM encoding is malformed.
    #[error("invalid PEM: {0}")]
    Pem(String),
    /// A `CERTIFICATE` block does not contain a valid certificate.
    #[error("certificate {position} is invalid: {reason}")]
    Certificate {
        /// The 1-based position of the certificate in the file.
        position: usize,
        /// The parser's error message.
        reason: String,
    },
}

/// PEM block types that contain certificates in a format that kubeadm can't read (RFC 7468;
/// `openssl x509 -trustout`).
const OTHER_FORMS: [(&str, &str, &str); 3] = [
    ("TRUSTED CERTIFICATE", "an OpenSSL trusted certificate", "openssl x509 -in FILE"),
    ("PKCS7", "a PKCS #7 bundle", "openssl pkcs7 -print_certs -in FILE"),
    ("CMS", "a CMS bundle", "openssl pkcs7 -print_certs -in FILE"),
];

/// Computes the pins of the CAs in a file: PEM certificates, or a kubeconfig with inline CAs.
///
/// # Errors
/// Returns the errors of [`pins_of_pem`], or an error that names the file's format if it is
/// unsupported.
pub fn pins_of_file(content: &[u8]) -> Result<Vec<Pin>, PinError> {
    // Skip the byte order mark that Windows editors add.
    let content = content.strip_prefix(b"\xef\xbb\xbf").unwrap_or(content);
    let text = String::from_utf8_lossy(content);
    if !text.contains("-----BEGIN ") && text.lines().any(|line| line.trim_start().starts_with("clusters:")) {
        let cas = cas_of_kubeconfig(&text);
        return if cas.is_empty() { Err(PinError::KubeconfigWithoutCa) } else { pins_of_pem(&cas) };
    }
    pins_of_pem(content).map_err(|error| {
        let other = OTHER_FORMS.iter().find(|(label, _, _)| text.contains(&format!("-----BEGIN {label}-----")));
        match other.filter(|_| error == PinError::NoCertificate) {
            Some((_, form, command)) => PinError::OtherForm { form, command },
            None => error,
        }
    })
}

/// Returns the deduplicated certificates in `clusters[].cluster.certificate-authority-data`.
fn cas_of_kubeconfig(text: &str) -> Vec<u8> {
    let Ok(kubeconfig) = Kubeconfig::parse(text.as_bytes()) else { return Vec::new() };
    let mut cas: Vec<Vec<u8>> = Vec::new();
    for (_, cluster) in kubeconfig.clusters() {
        let data = cluster.certificate_authority_data.as_ref();
        let ca = data.and_then(|data| STANDARD.decode(data.trim()).ok());
        cas.extend(ca.filter(|ca| !cas.contains(ca)));
    }
    cas.join(&b'\n')
}

/// Computes the pins of all certificates in PEM text, in file order. Like kubeadm, it accepts
/// surrounding text and CRLF line endings, and skips other block types.
pub fn pins_of_pem(text: &[u8]) -> Result<Vec<Pin>, PinError> {
    let mut pins = Vec::new();
    let mut key_seen = false;
    for section in <(SectionKind, Vec<u8>)>::pem_slice_iter(text) {
        match section.map_err(|error| PinError::Pem(describe(&error)))? {
            (SectionKind::Certificate, der) => pins.push(pin_of_certificate(&der, pins.len() + 1)?),
            (kind, mut der) if is_private_key(kind) => {
                zeroize::Zeroize::zeroize(&mut der);
                key_seen = true;
            }
            _ => {}
        }
    }
    match pins.is_empty() {
        false => Ok(pins),
        true if key_seen => Err(PinError::PrivateKey),
        // A DER certificate is a SEQUENCE with a two-byte length.
        true if text.starts_with(&[0x30, 0x82]) => Err(PinError::Der),
        true => Err(PinError::NoCertificate),
    }
}

fn is_private_key(kind: SectionKind) -> bool {
    matches!(kind, SectionKind::PrivateKey | SectionKind::RsaPrivateKey | SectionKind::EcPrivateKey)
}

/// Describes a PEM error without the offending line, which may be part of a key.
fn describe(error: &pem::Error) -> String {
    match error {
        pem::Error::MissingSectionEnd { .. } => "a block has no END line".to_owned(),
        pem::Error::IllegalSectionStart { .. } => "a BEGIN line is malformed".to_owned(),
        pem::Error::Base64Decode(_) => "a block is not base64".to_owned(),
        _ => "not readable".to_owned(),
    }
}

fn pin_of_certificate(der: &[u8], position: usize) -> Result<Pin, PinError> {
    let broken = |reason: String| PinError::Certificate { position, reason };
    let (rest, certificate) = X509Certificate::from_der(der).map_err(|error| broken(error.to_string()))?;
    if !rest.is_empty() {
        return Err(broken(format!("{} trailing bytes", rest.len())));
    }
    Ok(Pin::from_spki(certificate.public_key().raw))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    fn pins(text: &[u8]) -> Result<Vec<String>, PinError> {
        Ok(pins_of_pem(text)?.iter().map(ToString::to_string).collect())
    }

    /// Parses the expected pins from `HASHES.txt`. Lines are `hash  ./path`, or `hash  path#index`
    /// for certificates in a bundle.
    fn hashes() -> Vec<(String, String, usize)> {
        let text = testing::text("ca/HASHES.txt");
        let lines = text.lines().filter(|line| !line.starts_with('#'));
        lines
            .map(|line| {
                let (hash, path) = line.split_once("  ").unwrap();
                let (path, index) = path.split_once('#').unwrap_or((path, "0"));
                let path = path.trim_start_matches("./").to_owned();
                (hash.to_owned(), path, index.parse().unwrap())
            })
            .collect()
    }

    #[test]
    fn pins_match_openssl() {
        let hashes = hashes();
        assert_eq!(hashes.len(), 18);
        for (hash, path, index) in hashes {
            let found = pins(&testing::bytes(&format!("ca/{path}"))).unwrap();
            assert_eq!(found[index], hash, "{path}#{index}");
        }
    }

    #[test]
    fn bundle_yields_one_pin_per_certificate_in_order() {
        let one = pins(&testing::bytes("ca/openssl/bundle-root-intermediate.crt")).unwrap();
        let mut other = pins(&testing::bytes("ca/openssl/bundle-intermediate-root.crt")).unwrap();
        assert_eq!(one.len(), 2);
        other.reverse();
        assert_eq!(one, other);
    }

    #[test]
    fn ca_pin_is_unchanged_if_the_certificate_is_renewed_with_the_same_key() {
        assert_eq!(
            pins(&testing::bytes("ca/openssl/req-rsa2048.crt")),
            pins(&testing::bytes("ca/openssl/req-rsa2048-renewed.crt"))
        );
    }

    #[test]
    fn pin_is_computed_from_the_ca_certificate_embedded_in_a_kubeconfig() {
        let ca = testing::bytes("ca/openssl/req-p256.crt");
        let data = STANDARD.encode(&ca);
        let cluster = format!("{{name: a, cluster: {{server: \"https://a:1\", certificate-authority-data: {data}}}}}");
        let config = format!("apiVersion: v1\nkind: Config\nclusters: [{cluster}, {cluster}]\n");
        assert_eq!(pins_of_file(config.as_bytes()), pins_of_pem(&ca));
        let by_path = "kind: Config\nclusters:\n- cluster: {certificate-authority: /ca.crt}\n";
        assert_eq!(pins_of_file(by_path.as_bytes()), Err(PinError::KubeconfigWithoutCa));
    }

    #[test]
    fn error_for_an_unsupported_certificate_format_suggests_an_openssl_command() {
        let ca = testing::text("ca/openssl/req-p256.crt");
        let pins = pins_of_pem(ca.as_bytes());
        assert_eq!(pins_of_file(format!("\u{feff}{ca}").as_bytes()), pins);
        for (label, command) in [("TRUSTED CERTIFICATE", "openssl x509"), ("PKCS7", "openssl pkcs7")] {
            let other = ca.replace("BEGIN CERTIFICATE", &format!("BEGIN {label}"));
            let other = other.replace("END CERTIFICATE", &format!("END {label}"));
            let message = pins_of_file(other.as_bytes()).unwrap_err().to_string();
            assert!(message.contains(command), "{message}");
        }
    }

    #[test]
    fn private_key_is_rejected_with_a_dedicated_error() {
        for key in ["ca/openssl/req-p256.key", "cluster-rsa/pki/ca.key"] {
            assert_eq!(pins(&testing::bytes(key)), Err(PinError::PrivateKey));
        }
    }

    #[test]
    fn private_key_next_to_certificate_is_ignored() {
        let mut both = testing::bytes("ca/openssl/req-p256.key");
        both.extend(testing::bytes("ca/openssl/req-p256.crt"));
        assert_eq!(pins(&both).unwrap().len(), 1);
    }

    #[test]
    fn invalid_input_is_rejected_with_reason() {
        assert_eq!(pins(b""), Err(PinError::NoCertificate));
        assert_eq!(pins(b"hello\n"), Err(PinError::NoCertificate));
        assert_eq!(pins(&[0x30, 0x82, 0x01, 0x00, 0xff]), Err(PinError::Der));
        let cut = testing::text("ca/openssl/req-p256.crt").replace("-----END CERTIFICATE-----", "");
        assert_eq!(pins(cut.as_bytes()), Err(PinError::Pem("a block has no END line".into())));
        let fake = b"-----BEGIN CERTIFICATE-----\naGVsbG8=\n-----END CERTIFICATE-----\n";
        assert!(matches!(pins(fake), Err(PinError::Certificate { position: 1, .. })));
    }
}
