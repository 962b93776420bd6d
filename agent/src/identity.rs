//! This machine's identity: its private keys and the certificate that a Muster server issued to it.
//! The private keys never leave the machine.
//!
//! Each key is written to disk before its public key is sent to a server, so a crash cannot lose a
//! registered key.

mod fleet;

use std::collections::BTreeSet;
use std::fmt;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use muster_common::files;
use muster_trust::sealing::{SealingError, SealingPrivateKey};
use muster_trust::{Peer, Pin, TlsIdentity};
use rcgen::{CertificateParams, DistinguishedName, KeyPair, PublicKeyData};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

/// The file with the current sealing key.
const SEALING_FILE: &str = "sealing.key";

/// The machine's stored identity. It contains no private keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The node ID that a Muster server assigned to this machine.
    pub node_id: String,
    /// The fleet ID.
    pub fleet: String,
    /// The certificate generation, incremented on each renewal.
    pub generation: u64,
    /// The number of the private key that belongs to this certificate: `N` in the file name
    /// `identity-N.key`.
    pub key: u64,
    /// The certificate chain as hex-encoded DER, leaf first.
    chain: Vec<String>,
    /// The fleet's root CA certificate as hex-encoded DER.
    root: String,
    /// The HTTPS URLs at which the Muster servers accept connections from enrolled nodes.
    pub node_urls: Vec<String>,
    /// The HTTPS URLs at which the Muster servers accept enrolments. The agent can also fetch
    /// up-to-date `node_urls` from them.
    #[serde(default)]
    pub enrolment_urls: Vec<String>,
    /// The IDs of the servers that were removed from the fleet.
    #[serde(default)]
    pub removed_servers: BTreeSet<u64>,
    /// The public key hashes of the fleet's previous root CAs. They are kept so that a `--ca-hash`
    /// setting from before a CA rotation is still accepted.
    #[serde(default)]
    former_pins: BTreeSet<String>,
}

impl Identity {
    /// Creates an identity from a server's enrolment response.
    pub fn new(node_id: &str, fleet: &str, generation: u64, key: u64, chain: &[Vec<u8>], root: &[u8]) -> Self {
        Self {
            node_id: node_id.to_owned(),
            fleet: fleet.to_owned(),
            generation,
            key,
            chain: chain.iter().map(hex::encode).collect(),
            root: hex::encode(root),
            node_urls: Vec::new(),
            enrolment_urls: Vec::new(),
            removed_servers: BTreeSet::new(),
            former_pins: BTreeSet::new(),
        }
    }

    /// Returns a copy of this identity with the renewed certificate `chain`. `key` is the file
    /// number of the certificate's private key.
    #[must_use]
    pub fn renewed(&self, generation: u64, key: u64, chain: &[Vec<u8>]) -> Self {
        Self { generation, key, chain: chain.iter().map(hex::encode).collect(), ..self.clone() }
    }

    /// Checks whether the identity has a certificate. It has none after its keys were abandoned.
    pub const fn is_certified(&self) -> bool {
        !self.chain.is_empty()
    }

    /// Returns the certificate chain, leaf first.
    ///
    /// # Errors
    /// Fails if a stored certificate is not valid hex.
    pub fn chain(&self) -> Result<Vec<CertificateDer<'static>>, KeyError> {
        self.chain.iter().map(|text| decode(text)).collect()
    }

    /// Returns the fleet's root CA certificate.
    ///
    /// # Errors
    /// Fails if the stored certificate is not valid hex.
    pub fn root(&self) -> Result<CertificateDer<'static>, KeyError> {
        decode(&self.root)
    }

    /// Returns the certificate's validity period, in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// Fails if the stored chain is not a valid Muster certificate chain.
    pub fn validity(&self) -> Result<(u64, u64), KeyError> {
        let peer = Peer::from_certificates(&self.chain()?).map_err(|error| KeyError::Certificate(error.to_string()))?;
        Ok((peer.not_before_ms, peer.not_after_ms))
    }
}

fn decode(text: &str) -> Result<CertificateDer<'static>, KeyError> {
    hex::decode(text).map(CertificateDer::from).map_err(|error| KeyError::Certificate(error.to_string()))
}

/// Returns when to renew a certificate, in milliseconds since the Unix epoch. Renewal is due after
/// 2/3 of the certificate's lifetime. The random byte `share` moves it earlier by up to 5% of the
/// lifetime, so that machines do not all renew at once.
pub fn renew_at_ms((not_before, not_after): (u64, u64), share: u8) -> u64 {
    let lifetime = not_after.saturating_sub(not_before);
    let early = lifetime / 20 / 255 * u64::from(share);
    (not_before + lifetime / 3 * 2).saturating_sub(early)
}

/// An error while loading or storing the machine's keys or certificate.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// A file could not be read or written.
    #[error("cannot read or write {}: {source}", path.display())]
    Disk {
        /// The path of the file.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A private key is corrupt.
    #[error("{} is not a valid key; if it cannot be restored, delete the state directory and enrol again", path.display())]
    Key {
        /// The path of the key file.
        path: PathBuf,
    },
    /// A certificate is corrupt or is not a node certificate.
    #[error("the agent's stored certificate cannot be used: {0}")]
    Certificate(String),
}

/// The key pair with which the machine authenticates to servers.
pub struct IdentityKey {
    pair: KeyPair,
}

// Implemented manually so that the private key is not printed.
impl fmt::Debug for IdentityKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "IdentityKey({})", self.fingerprint())
    }
}

impl IdentityKey {
    /// Returns the SHA-256 of the key's SPKI. Before approving a machine, users check that this
    /// fingerprint matches the one on the machine's console.
    pub fn fingerprint(&self) -> Pin {
        Pin::from_spki(&self.pair.subject_public_key_info())
    }

    /// Creates a DER-encoded CSR for this key. Its subject is empty, because the Muster server
    /// chooses the certificate's names.
    ///
    /// # Errors
    /// Fails if the CSR cannot be signed.
    pub fn request(&self) -> Result<Vec<u8>, KeyError> {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        let request = params.serialize_request(&self.pair).map_err(|error| KeyError::Certificate(error.to_string()))?;
        Ok(request.der().to_vec())
    }

    /// Returns the private key as DER-encoded PKCS#8.
    pub fn pkcs8(&self) -> &[u8] {
        self.pair.serialized_der()
    }

    /// Builds a TLS client identity from this key and the leaf certificate of `chain`. The CA
    /// certificates are omitted, because the servers already have them.
    pub fn with_chain(&self, mut chain: Vec<CertificateDer<'static>>) -> TlsIdentity {
        chain.truncate(1);
        let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(self.pkcs8().to_vec()));
        TlsIdentity { chain, key }
    }
}

/// The directory that stores the machine's keys and certificate.
#[derive(Debug, Clone)]
pub struct Keyring {
    dir: PathBuf,
}

impl Keyring {
    /// Opens the keyring in `dir`, creating the directory if needed and setting its mode to 0700.
    ///
    /// # Errors
    /// Fails if the directory cannot be created or its mode cannot be set.
    pub fn open(dir: &Path) -> Result<Self, KeyError> {
        // An existing directory, which may have been created manually, also gets mode 0700.
        let closed =
            files::make_directory(dir, 0o700).and_then(|()| fs::set_permissions(dir, Permissions::from_mode(0o700)));
        closed.map_err(|source| KeyError::Disk { path: dir.to_owned(), source })?;
        Ok(Self { dir: dir.to_owned() })
    }

    /// Loads the stored identity. Returns `None` if the machine has not enrolled.
    ///
    /// # Errors
    /// Fails if the identity file is unreadable or corrupt.
    pub fn identity(&self) -> Result<Option<Identity>, KeyError> {
        let path = self.dir.join("identity.json");
        let Some(bytes) = self.read(&path)? else {
            return Ok(None);
        };
        serde_json::from_slice(&bytes).map(Some).map_err(|error| KeyError::Certificate(error.to_string()))
    }

    /// Saves `identity`, replacing the stored one.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn save_identity(&self, identity: &Identity) -> Result<(), KeyError> {
        let text = serde_json::to_vec_pretty(identity).map_err(|error| KeyError::Certificate(error.to_string()))?;
        self.write(&self.dir.join("identity.json"), &text)
    }

    /// Loads the private key `identity-<number>.key`. Generates and stores the key if it does not
    /// exist.
    ///
    /// # Errors
    /// Fails on an I/O error or if the stored key is corrupt.
    pub fn key(&self, number: u64) -> Result<IdentityKey, KeyError> {
        let path = self.dir.join(format!("identity-{number}.key"));
        if let Some(pem) = self.read(&path)? {
            let pem = std::str::from_utf8(&pem).map_err(|_| KeyError::Key { path: path.clone() })?;
            let pair = KeyPair::from_pkcs8_pem_and_sign_algo(pem, &rcgen::PKCS_ECDSA_P256_SHA256);
            return pair.map(|pair| IdentityKey { pair }).map_err(|_| KeyError::Key { path });
        }
        let pair =
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(|_| KeyError::Key { path: path.clone() })?;
        self.write(&path, &Zeroizing::new(pair.serialize_pem().into_bytes()))?;
        Ok(IdentityKey { pair })
    }

    /// Loads the private key that decrypts the secrets that servers send to the identity key `number`.
    /// Generates and stores the key if it does not exist.
    ///
    /// # Errors
    /// Fails on an I/O error or if the stored key is corrupt.
    pub fn sealing(&self, number: u64) -> Result<SealingPrivateKey, KeyError> {
        let renewed = self.renewed_sealing_path(number);
        self.sealing_at(if renewed.exists() { renewed } else { self.dir.join(SEALING_FILE) })
    }

    /// Loads the sealing key for the future identity key `number`, like [`Self::sealing`]. It is stored as
    /// `sealing-<number>.key` until a server has accepted that identity key.
    ///
    /// # Errors
    /// Fails on an I/O error or if the stored key is corrupt.
    pub fn next_sealing(&self, number: u64) -> Result<SealingPrivateKey, KeyError> {
        self.sealing_at(self.renewed_sealing_path(number))
    }

    fn renewed_sealing_path(&self, number: u64) -> PathBuf {
        self.dir.join(format!("sealing-{number}.key"))
    }

    /// Replaces the keys of `identity`, which another machine has copied. The machine must then enrol again, and
    /// still knows its fleet.
    ///
    /// # Errors
    /// Fails if the new keys or the identity cannot be written.
    pub fn abandon_keys(&self, identity: &Identity) -> Result<(), KeyError> {
        // The copy may also have the keys of an unfinished renewal.
        let number = identity.key + 2;
        self.next_sealing(number)?;
        self.save_identity(&identity.renewed(0, number, &[]))
    }

    fn sealing_at(&self, path: PathBuf) -> Result<SealingPrivateKey, KeyError> {
        let bad = |_: SealingError| KeyError::Key { path: path.clone() };
        if let Some(bytes) = self.read(&path)? {
            return SealingPrivateKey::from_bytes(&bytes).map_err(bad);
        }
        let key = SealingPrivateKey::generate().map_err(bad)?;
        self.write(&path, key.to_bytes().as_slice())?;
        Ok(key)
    }

    /// Deletes all keys and the identity, so that the machine enrols as a new node.
    ///
    /// # Errors
    /// Fails if the directory cannot be listed or a file cannot be deleted.
    pub fn delete_all(&self) -> Result<(), KeyError> {
        let disk = |path: &Path| {
            let path = path.to_owned();
            move |source| KeyError::Disk { path, source }
        };
        let is_ours = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "key");
        let entries = fs::read_dir(&self.dir).map_err(disk(&self.dir))?;
        let keys = entries.flatten().map(|entry| entry.path()).filter(is_ours);
        for path in [self.dir.join("identity.json")].into_iter().chain(keys) {
            files::remove(&path).map_err(disk(&path))?;
        }
        Ok(())
    }

    /// Deletes the identity and sealing keys whose number is less than `current`. Call this only
    /// after a server has accepted the key numbered `current`.
    pub fn delete_keys_before(&self, current: u64) {
        let renewed = self.renewed_sealing_path(current);
        // A rename that a power cut undoes is harmless, because the renewed file takes precedence.
        if renewed.exists()
            && let Err(error) = fs::rename(&renewed, self.dir.join(SEALING_FILE))
        {
            tracing::warn!(path = %renewed.display(), %error, "the old sealing key could not be replaced");
        }
        let files_of = |number| [self.dir.join(format!("identity-{number}.key")), self.renewed_sealing_path(number)];
        for path in (current.saturating_sub(8)..current).rev().flat_map(files_of) {
            if let Err(error) = files::remove(&path) {
                tracing::warn!(path = %path.display(), %error, "an old key could not be removed");
            }
        }
    }

    fn read(&self, path: &Path) -> Result<Option<Zeroizing<Vec<u8>>>, KeyError> {
        match fs::read(path) {
            Ok(bytes) => Ok(Some(Zeroizing::new(bytes))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(KeyError::Disk { path: path.to_owned(), source }),
        }
    }

    fn write(&self, path: &Path, content: &[u8]) -> Result<(), KeyError> {
        files::replace(path, 0o600, content).map_err(|source| KeyError::Disk { path: path.to_owned(), source })
    }
}

/// Checks whether `dir` is on a file system that does not survive a reboot.
pub fn is_ephemeral(dir: &Path) -> bool {
    const TMPFS: i128 = 0x0102_1994;
    const RAMFS: i128 = 0x8584_58f6;
    const OVERLAY: i128 = 0x794c_7630;
    let kind = |path: &Path| rustix::fs::statfs(path).ok().map(|found| i128::from(found.f_type) & 0xffff_ffff);
    match kind(dir) {
        Some(TMPFS | RAMFS) => true,
        // Writes go to the overlay's upper directory. If that is not visible from here, its file
        // system is unknown.
        Some(OVERLAY) => upper_dir().and_then(|upper| kind(&upper)).is_some_and(|kind| kind == TMPFS || kind == RAMFS),
        _ => false,
    }
}

/// Returns the upper directory of the root file system, if that is an overlay.
fn upper_dir() -> Option<PathBuf> {
    let mounts = fs::read_to_string("/proc/self/mounts").ok()?;
    let root = mounts
        .lines()
        .rfind(|line| line.split(' ').nth(1) == Some("/") && line.split(' ').nth(2) == Some("overlay"))?;
    let options = root.split(' ').nth(3)?;
    options.split(',').find_map(|option| option.strip_prefix("upperdir=")).map(PathBuf::from)
}

/// The delay before a failed certificate renewal is retried.
pub const RENEWAL_RETRY_DELAY: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn keys_are_generated_once_with_owner_only_permissions() {
        let dir = tempfile::tempdir().unwrap();
        let keyring = Keyring::open(&dir.path().join("state")).unwrap();
        let (first, again) = (keyring.key(1).unwrap(), keyring.key(1).unwrap());
        assert_eq!(first.fingerprint(), again.fingerprint());
        assert_ne!(first.fingerprint(), keyring.key(2).unwrap().fingerprint());
        assert_eq!(keyring.sealing(1).unwrap().public(), keyring.sealing(1).unwrap().public());
        for entry in fs::read_dir(dir.path().join("state")).unwrap() {
            assert_eq!(entry.unwrap().metadata().unwrap().permissions().mode() & 0o777, 0o600);
        }
        assert_eq!(fs::metadata(dir.path().join("state")).unwrap().permissions().mode() & 0o777, 0o700);
    }

    #[test]
    fn renewed_sealing_key_survives_a_crash_and_replaces_the_old_one_once_accepted() {
        let dir = tempfile::tempdir().unwrap();
        let keyring = Keyring::open(dir.path()).unwrap();
        let sealing = |number| keyring.sealing(number).unwrap().public();
        let (old, new) = (sealing(1), keyring.next_sealing(2).unwrap().public());
        assert_ne!(old, new);
        assert_eq!(keyring.next_sealing(2).unwrap().public(), new);
        keyring.delete_keys_before(1);
        assert!(sealing(1) == old && sealing(2) == new);
        keyring.delete_keys_before(2);
        assert_eq!(sealing(2), new);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn corrupt_key_is_rejected_and_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let keyring = Keyring::open(dir.path()).unwrap();
        fs::write(dir.path().join("identity-1.key"), "nonsense").unwrap();
        fs::write(dir.path().join("sealing.key"), "short").unwrap();
        assert!(matches!(keyring.key(1), Err(KeyError::Key { .. })));
        assert!(matches!(keyring.sealing(1), Err(KeyError::Key { .. })));
    }

    #[test]
    fn keyring_stores_the_node_certificate_and_can_delete_old_keys() {
        let dir = tempfile::tempdir().unwrap();
        let keyring = Keyring::open(dir.path()).unwrap();
        assert_eq!(keyring.identity().unwrap(), None);
        let identity = Identity::new("node-1", "fleet-1", 1, 1, &[vec![1, 2]], &[3]);
        keyring.save_identity(&identity).unwrap();
        assert_eq!(keyring.identity().unwrap(), Some(identity.clone()));
        assert_eq!(identity.chain().unwrap()[0].as_ref(), [1, 2]);
        keyring.key(1).unwrap();
        keyring.key(2).unwrap();
        keyring.delete_keys_before(2);
        assert!(!dir.path().join("identity-1.key").exists() && dir.path().join("identity-2.key").exists());
        keyring.delete_all().unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    fn certificate_renewal_is_due_at_a_random_time_shortly_before_two_thirds_of_its_lifetime() {
        let day = 86_400_000;
        let at = renew_at_ms((0, 30 * day), 0);
        assert!((20 * day - 3..=20 * day).contains(&at));
        let early = renew_at_ms((0, 30 * day), 255);
        assert!(early < at && early >= at - 30 * day / 20);
        assert_eq!(renew_at_ms((5, 5), 255), 5);
    }

    #[test]
    fn debug_output_omits_private_key() {
        let dir = tempfile::tempdir().unwrap();
        let key = Keyring::open(dir.path()).unwrap().key(1).unwrap();
        assert_eq!(format!("{key:?}"), format!("IdentityKey({})", key.fingerprint()));
    }
}
