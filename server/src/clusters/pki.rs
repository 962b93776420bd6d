//! Converts a cluster's PKI to its stored form: certificates in plaintext, private keys sealed.

use std::collections::BTreeMap;

use muster_secrets::pki::{ClusterPki, PkiFile, file};
use muster_secrets::seal::Sealer;
use muster_state::{
    ClusterId,
    record::{CaCertificate, SealedSecret},
};
use muster_trust::Pin;
use rustls_pki_types::{CertificateDer, pem::PemObject as _};

use crate::context::sealed_secret::Secret;

/// The PKI fields of a cluster's record.
pub struct StoredPki {
    /// The CA certificates, with their pins and expiry times.
    pub certificates: Vec<CaCertificate>,
    /// The service account public key (`sa.pub`).
    pub service_account_public: String,
    /// The cluster's encrypted private keys, by file name.
    pub keys: BTreeMap<String, SealedSecret>,
}

/// Converts `pki` to its stored form, sealing its private keys for `cluster`.
pub fn store(sealer: &Sealer, cluster: &ClusterId, pki: &ClusterPki) -> anyhow::Result<StoredPki> {
    let mut stored =
        StoredPki { certificates: Vec::new(), service_account_public: String::new(), keys: BTreeMap::new() };
    for (name, content) in &pki.files {
        match content {
            PkiFile::Secret(key) => {
                let sealed = Secret::ClusterKey(cluster, name).seal(sealer, 1, key.expose().as_bytes())?;
                stored.keys.insert((*name).to_owned(), sealed);
            }
            PkiFile::Public(text) if *name == file::SA_PUB => stored.service_account_public.clone_from(text),
            PkiFile::Public(text) => stored.certificates.push(certificate(name, text)?),
        }
    }
    Ok(stored)
}

pub(crate) fn certificate(name: &str, pem: &str) -> anyhow::Result<CaCertificate> {
    let (mut pins, mut not_after_ms) = (Vec::new(), None);
    for item in CertificateDer::pem_slice_iter(pem.as_bytes()) {
        let der = item.map_err(|err| anyhow::anyhow!("{name}: {err}"))?;
        pins.push(Pin::of_certificate(&der)?.to_string());
        not_after_ms.get_or_insert(muster_secrets::pki::not_after_ms(&der)?);
    }
    Ok(CaCertificate { name: name.into(), pem: pem.into(), pins, not_after_ms: not_after_ms.unwrap_or_default() })
}
