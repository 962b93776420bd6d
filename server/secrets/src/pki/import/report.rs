//! The report and error types of a PKI import.

use muster_trust::Pin;

use crate::pki::cluster::CertificateAuthority;

/// The remaining validity below which a CA is reported as expiring soon: 90 days, in milliseconds.
pub const EXPIRES_SOON_MS: u64 = 90 * 24 * 3600 * 1000;

/// A summary of an imported PKI.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportReport {
    /// The CAs that were found.
    pub cas: Vec<CaReport>,
    /// The names of the shared PKI files that were not found. Adding control-plane nodes requires
    /// the service account keys and the front-proxy CA. The etcd CA is not needed if etcd is
    /// external.
    pub missing: Vec<&'static str>,
    /// Per-node files, which were not imported.
    pub machine: Vec<String>,
    /// Files that kubeadm does not generate, which were not imported.
    pub unknown: Vec<String>,
}

/// A summary of one imported CA.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CaReport {
    /// The CA that this report describes.
    pub ca: CertificateAuthority,
    /// The CA's certificates, with the signing certificate first.
    pub certificates: Vec<CertificateReport>,
    /// Whether the CA's private key was included.
    pub key: KeyReport,
}

/// A summary of one CA certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateReport {
    /// The certificate's subject, formatted for display.
    pub subject: String,
    /// The pin of the certificate's public key.
    pub pin: Pin,
    /// The expiry time, in milliseconds since the Unix epoch.
    pub not_after_ms: u64,
    /// Whether the certificate expires within [`EXPIRES_SOON_MS`].
    pub expires_soon: bool,
}

/// Whether a CA's private key was imported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyReport {
    /// The key was imported.
    Present,
    /// The CA's private key is absent (kubeadm's external CA mode). Certificates for control-plane
    /// nodes and kubelets must then be issued outside kubeadm, and `upload-certs` is unavailable.
    External,
}

/// All problems that made a PKI import fail. No files were imported.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", .problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
pub struct ImportError {
    /// The problems, by file. Never empty.
    pub problems: Vec<FileProblem>,
}

/// A problem with one file of an imported PKI.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{file}: {problem}")]
pub struct FileProblem {
    /// The file name, relative to the PKI directory.
    pub file: &'static str,
    /// The reason why the file was rejected.
    pub problem: Problem,
}

/// The reason why a PKI file was rejected. No variant includes the file's content.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// A required file is missing.
    #[error("missing, and machines can't join without it; import the /etc/kubernetes/pki directory of a control plane")]
    Missing,
    /// The file exceeds the size limit.
    #[error("longer than {bytes_max} bytes")]
    TooLong {
        /// The limit in bytes.
        bytes_max: usize,
    },
    /// The bundle has too many certificates.
    #[error("more than {max} certificates")]
    TooManyCertificates {
        /// The maximum number of certificates.
        max: usize,
    },
    /// The PEM encoding is malformed.
    #[error("not well-formed PEM; copy the file itself instead of pasting its text")]
    NotPem,
    /// The file contains no PEM certificate.
    #[error("holds no certificate in PEM; `openssl x509 -inform der` converts a binary one")]
    NoCertificate,
    /// A certificate cannot be parsed.
    #[error("holds a certificate that cannot be read")]
    NotACertificate,
    /// A certificate in a CA file is not a CA certificate.
    #[error(
        "holds a certificate that is not a CA certificate (basicConstraints without CA:TRUE); only CAs belong in \
         this file"
    )]
    NotACa,
    /// A CA certificate lacks the `keyCertSign` key usage.
    #[error("holds a certificate that may not sign others (keyUsage without keyCertSign)")]
    MayNotSign,
    /// A certificate has expired.
    #[error("holds a certificate that expired {days} days ago; renew it before importing")]
    Expired {
        /// The number of whole days since the certificate expired.
        days: u64,
    },
    /// A certificate is not valid yet.
    #[error("holds a certificate that becomes valid in {minutes} minutes; check this server's clock")]
    NotYetValid {
        /// The number of whole minutes until the certificate becomes valid.
        minutes: u64,
    },
    /// The file contains no PEM private key.
    #[error("holds no private key in PEM (RSA PRIVATE KEY, EC PRIVATE KEY or PRIVATE KEY)")]
    NotAKey,
    /// The private key is encrypted with a passphrase.
    #[error("is encrypted with a passphrase, which kubeadm cannot read; decrypt it with `openssl pkey`")]
    EncryptedKey,
    /// The key's algorithm or size is unsupported.
    #[error("holds an unsupported key: use RSA with 2048 to 8192 bits, P-256, P-384 or P-521")]
    UnusableKey,
    /// The key is an Ed25519 key. kubeadm and the API server load only RSA and ECDSA keys
    /// (client-go's `keyutil`).
    #[error(
        "is an Ed25519 key, which kubeadm can't load; omit this file to import the cluster for adding workers only"
    )]
    Ed25519,
    /// The private key does not match the certificate.
    #[error(
        "is not the key of the first certificate in {certificate_file} (take both from one control plane; in a chain, put the signing CA first)"
    )]
    KeyMismatch {
        /// The name of the certificate file.
        certificate_file: &'static str,
    },
    /// The private key is present, but its certificate is missing.
    #[error("is present without its certificate {certificate_file}; copy that too")]
    KeyWithoutCertificate {
        /// The name of the missing certificate file.
        certificate_file: &'static str,
    },
    /// The file contains no PEM public key.
    #[error("holds no PUBLIC KEY in PEM; create it with `openssl pkey -in sa.key -pubout`")]
    NotAPublicKey,
    /// The public key does not match the private key.
    #[error("is not the public key of {key_file} (take both from one control plane)")]
    PublicKeyMismatch {
        /// The name of the private key file.
        key_file: &'static str,
    },
}
