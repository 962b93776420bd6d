//! The `kubeadm-certs` Secret, which distributes the cluster's CAs to control-plane nodes.
//!
//! As in kubeadm, each value is encrypted with the certificate key using AES-256-GCM, and is
//! prefixed with its 12-byte nonce. The encryption does not authenticate an entry's name, so anyone
//! who can write the Secret can swap its values. To avoid this risk, set `certificates: direct` on
//! the pool.

use aws_lc_rs::aead::{AES_256_GCM, Aad, NONCE_LEN, Nonce, RandomizedNonceKey};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use zeroize::Zeroizing;

use super::certificate_key::CertificateKey;

/// The name of the Secret in the `kube-system` namespace.
pub const NAME: &str = "kubeadm-certs";
/// The description that kubeadm gives to the bootstrap token that owns the `kubeadm-certs` Secret.
/// The token exists only so that the Secret is garbage-collected when the token expires.
pub const OWNER_DESCRIPTION: &str = "Proxy for managing TTL for the kubeadm-certs secret";

/// The etcd topology of a cluster, which determines the files that control-plane nodes share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EtcdTopology {
    /// Each control-plane node runs an etcd member.
    Stacked,
    /// etcd runs outside the cluster.
    External,
}

/// A certificate or key file shared by all control-plane nodes of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SharedFile {
    /// The file's key in the Secret's `data`.
    pub data_key: &'static str,
    /// The path relative to the certificates directory. `None` for external etcd files, whose paths
    /// come from the cluster configuration.
    pub path: Option<&'static str>,
}

const fn shared(data_key: &'static str, path: &'static str) -> SharedFile {
    SharedFile { data_key, path: Some(path) }
}

const fn external_etcd_file(data_key: &'static str) -> SharedFile {
    SharedFile { data_key, path: None }
}

const STACKED: [SharedFile; 8] = [
    shared("ca.crt", "ca.crt"),
    shared("ca.key", "ca.key"),
    shared("front-proxy-ca.crt", "front-proxy-ca.crt"),
    shared("front-proxy-ca.key", "front-proxy-ca.key"),
    shared("sa.pub", "sa.pub"),
    shared("sa.key", "sa.key"),
    shared("etcd-ca.crt", "etcd/ca.crt"),
    shared("etcd-ca.key", "etcd/ca.key"),
];

const EXTERNAL: [SharedFile; 9] = [
    STACKED[0],
    STACKED[1],
    STACKED[2],
    STACKED[3],
    STACKED[4],
    STACKED[5],
    external_etcd_file("external-etcd-ca.crt"),
    external_etcd_file("external-etcd.crt"),
    external_etcd_file("external-etcd.key"),
];

impl EtcdTopology {
    /// Returns the certificate and key files that control-plane nodes share in this etcd topology.
    /// kubeadm requires an entry for each of them in the `kubeadm-certs` Secret.
    pub fn shared_files(self) -> &'static [SharedFile] {
        match self {
            Self::Stacked => &STACKED,
            Self::External => &EXTERNAL,
        }
    }
}

/// The unencrypted files of the `kubeadm-certs` Secret, keyed by their name in the Secret's `data`.
/// A file may be empty or absent, such as the key of an external CA.
pub type Files = BTreeMap<String, Zeroizing<Vec<u8>>>;

/// The bootstrap token Secret that owns `kubeadm-certs`. Deleting the owner also deletes
/// `kubeadm-certs`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    /// The name of the owning Secret, `bootstrap-token-<id>`.
    pub name: String,
    /// The UID that the API server assigned to the owning Secret.
    pub uid: String,
}

/// An error building or decrypting the `kubeadm-certs` Secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CertsSecretError {
    /// The named file is not one that `kubeadm-certs` holds for the cluster's etcd topology
    /// (stacked or external).
    #[error("file {0:?} does not belong in the kubeadm-certs Secret for the cluster's etcd topology")]
    ForeignFile(String),
    /// The `kubeadm-certs` Secret lacks the named entry, which the cluster's etcd topology
    /// requires.
    #[error("{NAME} has no entry {0:?}")]
    Missing(String),
    /// A non-empty value is not the base64 encoding of a nonce, ciphertext and tag.
    #[error("the entry {0:?} of {NAME} is malformed")]
    Malformed(String),
    /// The entry was encrypted with a different key or has been modified.
    #[error("the entry {0:?} of {NAME} cannot be decrypted with this certificate key")]
    WrongKey(String),
    /// Encryption failed, so no Secret was built.
    #[error("cannot encrypt the certificates for the kubeadm-certs Secret")]
    Encryption,
}

/// Builds the manifest of the encrypted Secret. Each value is encrypted with its own random nonce.
pub fn generate_manifest(
    topology: EtcdTopology,
    files: &Files,
    key: &CertificateKey,
    owner: Option<&Owner>,
) -> Result<Value, CertsSecretError> {
    let names = topology.shared_files();
    if let Some(name) = files.keys().find(|name| names.iter().all(|file| file.data_key != name.as_str())) {
        return Err(CertsSecretError::ForeignFile(name.clone()));
    }
    let mut data = Map::new();
    for file in names {
        let value = match files.get(file.data_key) {
            Some(plain) if !plain.is_empty() => STANDARD.encode(generate_encrypted(plain, key)?),
            _ => String::new(),
        };
        data.insert(file.data_key.to_owned(), value.into());
    }
    let mut metadata = json!({ "name": NAME, "namespace": "kube-system" });
    if let Some(owner) = owner {
        metadata["ownerReferences"] = json!([{
            "apiVersion": "v1",
            "kind": "Secret",
            "name": owner.name,
            "uid": owner.uid,
            "controller": true,
            "blockOwnerDeletion": true,
        }]);
    }
    Ok(json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "Opaque", "data": data }))
}

/// Decrypts the files in a Secret returned by the API server. Empty entries are omitted.
pub fn open(topology: EtcdTopology, secret: &Value, key: &CertificateKey) -> Result<Files, CertsSecretError> {
    let mut files = Files::new();
    for file in topology.shared_files() {
        let name = || file.data_key.to_owned();
        let value = secret["data"].get(file.data_key).ok_or_else(|| CertsSecretError::Missing(name()))?;
        let text = value.as_str().ok_or_else(|| CertsSecretError::Malformed(name()))?;
        let sealed = STANDARD.decode(text).map_err(|_| CertsSecretError::Malformed(name()))?;
        if !sealed.is_empty() {
            files.insert(name(), decrypt(file.data_key, &sealed, key)?);
        }
    }
    Ok(files)
}

fn generate_encrypted(plain: &[u8], key: &CertificateKey) -> Result<Vec<u8>, CertsSecretError> {
    let cipher = cipher(key)?;
    // Reserve space for the tag, so that a reallocation cannot leave a plaintext copy behind.
    let mut sealed = Vec::with_capacity(plain.len() + AES_256_GCM.tag_len());
    sealed.extend_from_slice(plain);
    let nonce = cipher.seal_in_place_append_tag(Aad::empty(), &mut sealed).map_err(|_| CertsSecretError::Encryption)?;
    let mut value = nonce.as_ref().to_vec();
    value.append(&mut sealed);
    Ok(value)
}

fn decrypt(name: &str, value: &[u8], key: &CertificateKey) -> Result<Zeroizing<Vec<u8>>, CertsSecretError> {
    let malformed = || CertsSecretError::Malformed(name.to_owned());
    let (nonce, sealed) = value.split_at_checked(NONCE_LEN).ok_or_else(malformed)?;
    if sealed.len() < AES_256_GCM.tag_len() {
        return Err(malformed());
    }
    let nonce = Nonce::try_assume_unique_for_key(nonce).map_err(|_| malformed())?;
    let mut plain = Zeroizing::new(sealed.to_vec());
    let length = cipher(key)?
        .open_in_place(nonce, Aad::empty(), &mut plain)
        .map_err(|_| CertsSecretError::WrongKey(name.to_owned()))?
        .len();
    plain.truncate(length);
    Ok(plain)
}

fn cipher(key: &CertificateKey) -> Result<RandomizedNonceKey, CertsSecretError> {
    RandomizedNonceKey::new(&AES_256_GCM, key.expose_bytes()).map_err(|_| CertsSecretError::Encryption)
}

#[cfg(test)]
mod tests;
