//! This server's identity, stored on its local disk at first start.
//!
//! ```text
//! <data directory>/
//!   identity.json     server ID, fleet, certificate, and both private keys wrapped with the seal key
//! <data directory>-seal/
//!   member            server ID and fleet; survives a wipe of the data directory
//! ```
//!
//! This module defines the stored format. [`keys`] holds the identity key, [`seal_key`] loads the
//! seal key, and [`marker`] manages the file outside the data directory.
//!
//! The fleet's record of this server is in the replicated state, not here.

pub mod keys;
pub mod marker;
pub mod seal_key;

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use muster_secrets::pki::{FleetAnchors, PkiError};
use muster_secrets::seal::{OwnKeys, SealError, SealKey, UnwrapError};
use muster_state::{Bytes, Digest};
use muster_trust::Role;
use rustls_pki_types::CertificateDer;
use serde::{Deserialize, Serialize};

use keys::IdentityKey;

/// Name of the identity file in the data directory.
const FILE: &str = "identity.json";
/// Version of the identity file format. Version 1 is from the first release (2026-11).
const FORMAT: u32 = 1;
/// The label that identifies the server's identity key when that key is encrypted for storage.
const IDENTITY_KEY: &str = "server-identity-key";
const SEALING_KEY: &str = "server-sealing-key";

/// This server's fleet membership status, as stored in its identity file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MembershipStatus {
    /// The server is creating a new fleet and has not finished yet.
    Founder,
    /// The server has asked to join a fleet and awaits approval.
    Applicant,
    /// The server is a member of a fleet.
    Member(Membership),
}

/// A server's fleet membership: its ID, certificates and known peers. Contains no secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The server's ID within the fleet.
    pub server: u64,
    /// The fleet's ID.
    pub fleet: String,
    /// The fleet's root CA certificate, in DER.
    pub root: Bytes,
    /// The intermediate CA certificates, in DER, keyed by role.
    pub intermediates: BTreeMap<String, Bytes>,
    /// The server's certificate chain, in DER: leaf, intermediate, root.
    pub chain: Vec<Bytes>,
    /// The last known addresses of the other servers, keyed by server ID.
    pub servers: BTreeMap<u64, KnownServer>,
}

/// The addresses of another server in the fleet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownServer {
    /// `host:port` of the server's peer listener.
    pub address: String,
    /// HTTPS URLs of the server's enrolment listener.
    pub enrolment_urls: Vec<String>,
}

impl Membership {
    /// Returns the fleet's root and intermediate CA certificates as trust anchors.
    ///
    /// # Errors
    /// Returns an error if the certificates do not form a valid CA hierarchy for this fleet.
    pub fn anchors(&self) -> Result<FleetAnchors, PkiError> {
        let of = |role: Role| Some(CertificateDer::from(self.intermediates.get(role.as_str())?.0.clone()));
        FleetAnchors::new(&self.fleet, CertificateDer::from(self.root.0.clone()), of)
    }

    /// Returns the server's certificate chain, leaf first.
    pub fn chain(&self) -> Vec<CertificateDer<'static>> {
        self.chain.iter().map(|der| CertificateDer::from(der.0.clone())).collect()
    }
}

/// The contents of `identity.json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct IdentityFile {
    format: u32,
    approval_status: MembershipStatus,
    /// SHA-256 of the identity key's SPKI. It is also an input when the private keys in this file
    /// are encrypted, so that they cannot be swapped for another server's keys.
    fingerprint: Digest,
    identity_key: Bytes,
    sealing_key: Bytes,
}

impl IdentityFile {
    /// Encrypts both private keys with the seal key, and binds them to the identity key's fingerprint.
    fn new(approval_status: MembershipStatus, key: &IdentityKey, own: &OwnKeys) -> Result<Self, SealError> {
        let owner = key.fingerprint().to_string();
        let identity_key = Bytes(own.seal.wrap_secret(IDENTITY_KEY, &owner, key.pkcs8())?);
        let sealing_key = Bytes(own.seal.wrap_secret(SEALING_KEY, &owner, own.sealing.to_bytes().as_slice())?);
        Ok(Self { format: FORMAT, approval_status, fingerprint: key.fingerprint(), identity_key, sealing_key })
    }
}

/// This server's stored identity. Its private keys stay encrypted until [`Identity::open`] is
/// called.
#[derive(Clone, Debug)]
pub struct Identity {
    path: PathBuf,
    stored: IdentityFile,
}

impl Identity {
    /// Reads the identity stored in `data_dir`, or returns `None` if there is none.
    ///
    /// # Errors
    /// Returns [`IdentityError::Damaged`] if the file is malformed or has an unknown format, and
    /// [`IdentityError::Unreadable`] on an I/O error.
    pub fn read(data_dir: &Path) -> Result<Option<Self>, IdentityError> {
        let path = data_dir.join(FILE);
        let bytes = match fs::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(IdentityError::Unreadable { path, source }),
        };
        let damaged = |why: String| IdentityError::Damaged { path: path.clone(), why };
        let stored: IdentityFile = serde_json::from_slice(&bytes).map_err(|error| damaged(error.to_string()))?;
        if stored.format != FORMAT {
            return Err(damaged(format!("it has format {}, but this version supports format {FORMAT}", stored.format)));
        }
        Ok(Some(Self { path, stored }))
    }

    /// Creates a new server identity and writes it to the identity file. Generates the server's
    /// private keys and encrypts them with `seal_key`. The caller must have exclusive access to the
    /// data directory.
    ///
    /// # Errors
    /// Returns an error if the random number generator fails or the file cannot be written.
    pub fn create(
        data_dir: &Path,
        seal_key: SealKey,
        approval_status: MembershipStatus,
    ) -> Result<(Self, ServerPrivateKeys), IdentityError> {
        let private = ServerPrivateKeys::generate(seal_key)?;
        let stored = IdentityFile::new(approval_status, &private.identity, &private.own)?;
        let identity = Self { path: data_dir.join(FILE), stored };
        identity.write()?;
        Ok((identity, private))
    }

    /// Decrypts the private keys with `seal_key`.
    ///
    /// # Errors
    /// Returns [`IdentityError::Seal`] if the seal key is wrong, and [`IdentityError::Damaged`] if
    /// a decrypted key is invalid.
    pub fn open(&self, seal_key: SealKey) -> Result<ServerPrivateKeys, IdentityError> {
        let owner = self.stored.fingerprint.to_string();
        let pkcs8 = seal_key.unwrap_secret(IDENTITY_KEY, &owner, &self.stored.identity_key.0)?;
        let sealing = seal_key.unwrap_secret(SEALING_KEY, &owner, &self.stored.sealing_key.0)?;
        let identity =
            IdentityKey::from_pkcs8(pkcs8.into()).map_err(|_| self.damaged("its identity key is invalid"))?;
        if identity.fingerprint() != self.stored.fingerprint {
            return Err(self.damaged("its identity key does not match the stored fingerprint"));
        }
        let sealing = muster_trust::sealing::SealingPrivateKey::from_bytes(&sealing)
            .map_err(|_| self.damaged("its sealing key is invalid"))?;
        Ok(ServerPrivateKeys { identity, own: OwnKeys { seal: seal_key, before: None, sealing } })
    }

    /// Returns the stored membership status.
    pub const fn approval_status(&self) -> &MembershipStatus {
        &self.stored.approval_status
    }

    /// Returns the fleet membership, or `None` if the server is not a member yet.
    pub const fn membership(&self) -> Option<&Membership> {
        match &self.stored.approval_status {
            MembershipStatus::Member(membership) => Some(membership),
            MembershipStatus::Founder | MembershipStatus::Applicant => None,
        }
    }

    /// Returns the SHA-256 of the identity key's SPKI. An administrator checks this fingerprint
    /// when approving the server.
    pub const fn fingerprint(&self) -> Digest {
        self.stored.fingerprint
    }

    /// Stores a new membership status atomically.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written. The file is then unchanged.
    pub fn store_membership_status(&mut self, approval_status: MembershipStatus) -> Result<(), IdentityError> {
        let before = std::mem::replace(&mut self.stored.approval_status, approval_status);
        self.write().inspect_err(|_| self.stored.approval_status = before)
    }

    /// Re-encrypts the server's private keys with the current seal key in `own`, and rewrites the
    /// identity file.
    ///
    /// # Errors
    /// Returns an error if the random number generator fails or the file cannot be written. The
    /// file is then unchanged.
    pub fn rewrap_keys(&mut self, key: &IdentityKey, own: &OwnKeys) -> Result<(), IdentityError> {
        let stored = IdentityFile::new(self.stored.approval_status.clone(), key, own)?;
        let next = Self { path: self.path.clone(), stored };
        next.write()?;
        *self = next;
        Ok(())
    }

    fn write(&self) -> Result<(), IdentityError> {
        let text = serde_json::to_vec_pretty(&self.stored).map_err(|error| self.damaged(&error.to_string()))?;
        muster_storage::directory::replace_file(&self.path, &text).map_err(IdentityError::Unwritable)
    }

    fn damaged(&self, why: &str) -> IdentityError {
        IdentityError::Damaged { path: self.path.clone(), why: why.to_owned() }
    }
}

/// The server's decrypted private keys. They never leave the server.
#[derive(Debug)]
pub struct ServerPrivateKeys {
    /// The key that authenticates this server.
    pub identity: IdentityKey,
    /// The keys with which this server decrypts the fleet's data encryption keys.
    pub own: OwnKeys,
}

impl ServerPrivateKeys {
    fn generate(seal_key: SealKey) -> Result<Self, IdentityError> {
        let sealing = muster_trust::sealing::SealingPrivateKey::generate()
            .map_err(|_| IdentityError::Keep(SealError::Randomness))?;
        Ok(Self { identity: IdentityKey::generate()?, own: OwnKeys { seal: seal_key, before: None, sealing } })
    }
}

/// An error reading, writing or decrypting a server's identity.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The identity file cannot be read.
    #[error("{}: {source}", path.display())]
    Unreadable {
        /// Path of the identity file.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The identity file is corrupt or has an unknown format.
    #[error("{} is damaged: {why}; remove this server (`muster server remove`) and join it as a new one", path.display())]
    Damaged {
        /// Path of the identity file.
        path: PathBuf,
        /// Description of the problem.
        why: String,
    },
    /// The identity file cannot be written.
    #[error(transparent)]
    Unwritable(muster_storage::Error),
    /// The private keys cannot be decrypted with the seal key.
    #[error(transparent)]
    Seal(#[from] UnwrapError),
    /// The private keys cannot be encrypted with the seal key.
    #[error(transparent)]
    Keep(#[from] SealError),
    /// Key generation failed.
    #[error(transparent)]
    Key(#[from] PkiError),
}

#[cfg(test)]
mod tests;
