//! Generates the PKI of a Kubernetes cluster ahead of time, with the same contents that kubeadm
//! would generate.
//!
//! kubeadm finds these files, prints "Using existing … certificate authority" and signs its leaf
//! certificates with them. Because the discovery pins are known in advance, all machines can boot
//! at once.

use std::collections::BTreeMap;

use muster_model::KeyAlgorithm;
use muster_trust::Pin;
use rcgen::{BasicConstraints, IsCa, KeyPair, KeyUsagePurpose, PublicKeyData, RsaKeySize, SanType};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

use super::certificate::{self, BACKDATE_MS, CA_LIFETIME_MS};
use super::error::PkiError;
use super::pem;
use crate::seal::SecretText;

/// The names of the PKI files, relative to `/etc/kubernetes/pki`.
pub mod file {
    /// The cluster CA certificate. It may be a bundle, in which case the first certificate is the
    /// signer.
    pub const CA_CRT: &str = "ca.crt";
    /// The cluster CA's private key.
    pub const CA_KEY: &str = "ca.key";
    /// The front-proxy CA certificate.
    pub const FRONT_PROXY_CA_CRT: &str = "front-proxy-ca.crt";
    /// The front-proxy CA's private key.
    pub const FRONT_PROXY_CA_KEY: &str = "front-proxy-ca.key";
    /// The etcd CA certificate.
    pub const ETCD_CA_CRT: &str = "etcd/ca.crt";
    /// The etcd CA's private key.
    pub const ETCD_CA_KEY: &str = "etcd/ca.key";
    /// The API server's client certificate for etcd. It is shared between nodes only with external
    /// etcd.
    pub const ETCD_CLIENT_CRT: &str = "apiserver-etcd-client.crt";
    /// The private key of the API server's client certificate for etcd.
    pub const ETCD_CLIENT_KEY: &str = "apiserver-etcd-client.key";
    /// The private key that signs service account tokens.
    pub const SA_KEY: &str = "sa.key";
    /// The public key that verifies service account tokens.
    pub const SA_PUB: &str = "sa.pub";
}

/// One of the CAs of a Kubernetes cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CertificateAuthority {
    /// The cluster CA, which signs the certificates of API servers, kubelets and administrators.
    Cluster,
    /// The front-proxy CA, which signs the API server's client certificate for extension API
    /// servers.
    FrontProxy,
    /// The etcd CA, which signs the certificates of etcd members and clients.
    Etcd,
}

impl CertificateAuthority {
    /// All 3 CAs, in kubeadm's order.
    pub const ALL: [CertificateAuthority; 3] =
        [CertificateAuthority::Cluster, CertificateAuthority::FrontProxy, CertificateAuthority::Etcd];

    /// Returns the file name of the CA's certificate.
    pub const fn certificate_file(self) -> &'static str {
        match self {
            CertificateAuthority::Cluster => file::CA_CRT,
            CertificateAuthority::FrontProxy => file::FRONT_PROXY_CA_CRT,
            CertificateAuthority::Etcd => file::ETCD_CA_CRT,
        }
    }

    /// Returns the file name of the CA's private key.
    pub const fn key_file(self) -> &'static str {
        match self {
            CertificateAuthority::Cluster => file::CA_KEY,
            CertificateAuthority::FrontProxy => file::FRONT_PROXY_CA_KEY,
            CertificateAuthority::Etcd => file::ETCD_CA_KEY,
        }
    }

    /// Returns the common name that kubeadm gives the CA, which is also its DNS name
    /// (phases/certs/certlist.go).
    pub const fn common_name(self) -> &'static str {
        match self {
            CertificateAuthority::Cluster => "kubernetes",
            CertificateAuthority::FrontProxy => "front-proxy-ca",
            CertificateAuthority::Etcd => "etcd-ca",
        }
    }
}

/// Generates a key pair. With RSA-4096, the 4 keys of a cluster take several seconds.
fn generate(algorithm: KeyAlgorithm) -> Result<KeyPair, rcgen::Error> {
    let rsa = |size| KeyPair::generate_rsa_for(&rcgen::PKCS_RSA_SHA256, size);
    match algorithm {
        KeyAlgorithm::Rsa2048 => rsa(RsaKeySize::_2048),
        KeyAlgorithm::Rsa3072 => rsa(RsaKeySize::_3072),
        KeyAlgorithm::Rsa4096 => rsa(RsaKeySize::_4096),
        KeyAlgorithm::EcdsaP256 => KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256),
    }
}

/// The content of one PKI file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PkiFile {
    /// Certificates or a public key, in PEM.
    Public(String),
    /// A private key in PEM.
    Secret(SecretText),
}

impl PkiFile {
    /// Returns the PEM text, even if it is a private key.
    pub fn expose(&self) -> &str {
        match self {
            PkiFile::Public(text) => text,
            PkiFile::Secret(text) => text.expose(),
        }
    }
}

/// The PKI files that all control-plane nodes of a cluster share, by their names under
/// `/etc/kubernetes/pki`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterPki {
    /// The file contents, keyed by the names in [`file`].
    pub files: BTreeMap<&'static str, PkiFile>,
}

impl ClusterPki {
    /// Generates all 8 shared PKI files, with kubeadm's default CA lifetime of 10 years.
    ///
    /// # Errors
    /// Returns the same errors as [`ClusterPki::generate_for`].
    pub fn generate(algorithm: KeyAlgorithm, now_ms: u64) -> Result<Self, PkiError> {
        Self::generate_for(algorithm, now_ms, CA_LIFETIME_MS)
    }

    /// Generates all 8 shared PKI files, with a CA lifetime of `lifetime_ms`. Blocks the thread,
    /// for several seconds with large RSA keys.
    ///
    /// # Errors
    /// Returns an error if the random number generator fails or a time is out of range for a
    /// certificate.
    pub fn generate_for(algorithm: KeyAlgorithm, now_ms: u64, lifetime_ms: u64) -> Result<Self, PkiError> {
        Self::generate_named(algorithm, now_ms, lifetime_ms, "")
    }

    /// Generates the PKI that a rotation changes to. `lifetime_ms` defaults to 10 years. The CAs' names end with the
    /// time, because clients and operators tell the CAs of a bundle apart by name.
    ///
    /// # Errors
    /// Returns the same errors as [`ClusterPki::generate_for`].
    pub fn generate_successor(
        algorithm: KeyAlgorithm,
        now_ms: u64,
        lifetime_ms: Option<u64>,
    ) -> Result<Self, PkiError> {
        Self::generate_named(algorithm, now_ms, lifetime_ms.unwrap_or(CA_LIFETIME_MS), &format!("-{}", now_ms / 1000))
    }

    fn generate_named(algorithm: KeyAlgorithm, now_ms: u64, lifetime_ms: u64, suffix: &str) -> Result<Self, PkiError> {
        let mut files = BTreeMap::new();
        for ca in CertificateAuthority::ALL {
            let key = generate(algorithm)?;
            let certificate = certify(&format!("{}{suffix}", ca.common_name()), &key, now_ms, lifetime_ms)?;
            let text = pem::encode("CERTIFICATE", &certificate).to_string();
            files.insert(ca.certificate_file(), PkiFile::Public(text));
            files.insert(ca.key_file(), private(&key));
        }
        let key = generate(algorithm)?;
        let public = pem::encode("PUBLIC KEY", &key.subject_public_key_info());
        files.insert(file::SA_KEY, private(&key));
        files.insert(file::SA_PUB, PkiFile::Public(public.to_string()));
        Ok(Self { files })
    }

    /// Renews a cluster CA certificate that Muster generated, keeping its key and lifetime.
    /// `present` is the current certificate. Returns `None` if no renewal is due at `now_ms`. The
    /// certificates and `key` are PEM-encoded.
    ///
    /// # Errors
    /// Returns an error if the certificate or the key can't be parsed.
    pub fn renewed(
        ca: CertificateAuthority,
        present: &str,
        key: &[u8],
        now_ms: u64,
    ) -> Result<Option<String>, PkiError> {
        let present = CertificateDer::from_pem_slice(present.as_bytes()).map_err(|_| muster_trust::NotACertificate)?;
        if !certificate::needs_renewal(&present, now_ms) {
            return Ok(None);
        }
        let key = PrivateKeyDer::from_pem_slice(key)
            .map_err(|_| PkiError::Mismatch { what: "a cluster's CA key can't be parsed" })?;
        let (from_ms, until_ms) = certificate::dates_ms(&certificate::parse(&present)?);
        let lifetime_ms = until_ms.saturating_sub(from_ms).saturating_sub(BACKDATE_MS);
        let certificate = certify(ca.common_name(), &KeyPair::try_from(&key)?, now_ms, lifetime_ms)?;
        Ok(Some(pem::encode("CERTIFICATE", &certificate).to_string()))
    }

    /// Returns the discovery pin of each certificate in `ca.crt`, in file order. The list is empty
    /// if that file is absent.
    ///
    /// # Errors
    /// Returns an error if the file contains an invalid certificate.
    pub fn pins(&self) -> Result<Vec<Pin>, PkiError> {
        let text = self.files.get(file::CA_CRT).map_or("", PkiFile::expose);
        CertificateDer::pem_slice_iter(text.as_bytes())
            .map(|item| Ok(Pin::of_certificate(&item.map_err(|_| muster_trust::NotACertificate)?)?))
            .collect()
    }
}

fn private(key: &KeyPair) -> PkiFile {
    // kubeadm writes PKCS#1 and SEC1; client-go's keyutil reads PKCS#8 as well
    // (ParsePrivateKeyPEM).
    PkiFile::Secret(pem::encode("PRIVATE KEY", key.serialized_der()).into())
}

/// Creates a self-signed CA certificate with the same usages, validity, subject and DNS name as
/// client-go's `NewSelfSignedCACert`.
fn certify(name: &str, key: &KeyPair, now_ms: u64, lifetime_ms: u64) -> Result<CertificateDer<'static>, PkiError> {
    let not_after_ms = now_ms.saturating_add(lifetime_ms);
    Ok(ca_params(name, now_ms.saturating_sub(BACKDATE_MS), not_after_ms)?.self_signed(key)?.into())
}

/// Returns the parameters of a CA certificate with the common name `name`.
pub(super) fn ca_params(
    name: &str,
    not_before_ms: u64,
    not_after_ms: u64,
) -> Result<rcgen::CertificateParams, PkiError> {
    let mut params = certificate::params(name, not_before_ms, not_after_ms)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages =
        vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyEncipherment, KeyUsagePurpose::KeyCertSign];
    params.subject_alt_names = vec![SanType::DnsName(name.try_into()?)];
    Ok(params)
}

#[cfg(test)]
mod tests;
