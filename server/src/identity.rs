//! This server's identity, as stored on its own disk since the first start.
//!
//! ```text
//! <data directory>/
//!   identity.json     number, fleet, certificate, and both private keys under this server's own seal key
//! <data directory>-seal/
//!   member            which server of which fleet this host is: what is left when the data directory was wiped
//! ```
//!
//! Reading order: this file (what is stored), [`keys`] (the private keys), [`seal_key`] (where the
//! seal key comes from), [`marker`] (the file outside the data directory).
//!
//! Absent on purpose: what the fleet knows of this server; that is in the replicated state.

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

/// Name of the file in the data directory.
const FILE: &str = "identity.json";
/// Layout of the file; first release, 2026-11.
const FORMAT: u32 = 1;
/// The `kind` with which each private key is wrapped.
const IDENTITY_KEY: &str = "server-identity-key";
const SEALING_KEY: &str = "server-sealing-key";

/// This server's membership, as stored on its disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MembershipStatus {
    /// It is founding a fleet, and has not finished yet.
    Founder,
    /// It asked to join a fleet, and was not let in yet.
    Applicant,
    /// It is a server of a fleet.
    Member(Membership),
}

/// A server's place in a fleet. Nothing in it is secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// Its number among the servers of the fleet.
    pub server: u64,
    /// The fleet.
    pub fleet: String,
    /// DER of the fleet root.
    pub root: Bytes,
    /// DER of the intermediates by role.
    pub intermediates: BTreeMap<String, Bytes>,
    /// Its certificate, DER: leaf, intermediate, root.
    pub chain: Vec<Bytes>,
    /// The other servers, as far as it was told, by number.
    pub servers: BTreeMap<u64, KnownServer>,
}

/// Where another server is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownServer {
    /// `host:port` of its peer listener.
    pub address: String,
    /// https URLs of its enrolment listener.
    pub enrolment_urls: Vec<String>,
}

impl Membership {
    /// The public half of the fleet's authorities.
    ///
    /// # Errors
    /// If they do not fit together.
    pub fn anchors(&self) -> Result<FleetAnchors, PkiError> {
        let of = |role: Role| Some(CertificateDer::from(self.intermediates.get(role.as_str())?.0.clone()));
        FleetAnchors::new(&self.fleet, CertificateDer::from(self.root.0.clone()), of)
    }

    /// Its certificate chain.
    pub fn chain(&self) -> Vec<CertificateDer<'static>> {
        self.chain.iter().map(|der| CertificateDer::from(der.0.clone())).collect()
    }
}

/// The content of the file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct IdentityFile {
    format: u32,
    standing: MembershipStatus,
    /// SHA-256 of the identity key's SPKI; also what binds the two kept keys to each other.
    fingerprint: Digest,
    identity_key: Bytes,
    sealing_key: Bytes,
}

/// Who this server is. It holds no secret in the clear.
#[derive(Clone, Debug)]
pub struct Identity {
    path: PathBuf,
    stored: IdentityFile,
}

impl Identity {
    /// Reads the identity of a data directory; `None` if it has none.
    ///
    /// # Errors
    /// [`IdentityError::Damaged`] if the file is not one of ours, [`IdentityError::Unreadable`].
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
            return Err(damaged(format!("it has format {}, this version knows {FORMAT}", stored.format)));
        }
        Ok(Some(Self { path, stored }))
    }

    /// Makes both keys, keeps them under `seal_key`, and writes the file. The caller owns the data
    /// directory.
    ///
    /// # Errors
    /// If the system has no randomness or the disk refuses.
    pub fn create(
        data_dir: &Path,
        seal_key: SealKey,
        standing: MembershipStatus,
    ) -> Result<(Self, Private), IdentityError> {
        let private = Private::generate(seal_key)?;
        let fingerprint = private.identity.fingerprint();
        let kept = WrappedKeys::of(&private.identity, &private.own)?;
        let stored = IdentityFile {
            format: FORMAT,
            standing,
            fingerprint,
            identity_key: kept.identity_key,
            sealing_key: kept.sealing_key,
        };
        let identity = Self { path: data_dir.join(FILE), stored };
        identity.write()?;
        Ok((identity, private))
    }

    /// Opens the private keys.
    ///
    /// # Errors
    /// [`IdentityError::Seal`] with the wrong seal key.
    pub fn open(&self, seal_key: SealKey) -> Result<Private, IdentityError> {
        let owner = self.stored.fingerprint.to_string();
        let pkcs8 = seal_key.recall(IDENTITY_KEY, &owner, &self.stored.identity_key.0)?;
        let sealing = seal_key.recall(SEALING_KEY, &owner, &self.stored.sealing_key.0)?;
        let identity = IdentityKey::from_pkcs8(pkcs8.into()).map_err(|_| self.damaged("its identity key is no key"))?;
        if identity.fingerprint() != self.stored.fingerprint {
            return Err(self.damaged("its identity key has another fingerprint"));
        }
        let sealing = muster_trust::sealing::SealingPrivateKey::from_bytes(&sealing)
            .map_err(|_| self.damaged("its sealing key is no key"))?;
        Ok(Private { identity, own: OwnKeys { seal: seal_key, before: None, sealing } })
    }

    /// What this server is remembered to be.
    pub const fn standing(&self) -> &MembershipStatus {
        &self.stored.standing
    }

    /// Its place in a fleet, if it has one.
    pub const fn membership(&self) -> Option<&Membership> {
        match &self.stored.standing {
            MembershipStatus::Member(membership) => Some(membership),
            MembershipStatus::Founder | MembershipStatus::Applicant => None,
        }
    }

    /// SHA-256 of its identity key's SPKI: what an operator compares.
    pub const fn fingerprint(&self) -> Digest {
        self.stored.fingerprint
    }

    /// Stores a new membership status. The write is atomic.
    ///
    /// # Errors
    /// If the disk refuses; the file is then as it was.
    pub fn remember(&mut self, standing: MembershipStatus) -> Result<(), IdentityError> {
        let before = std::mem::replace(&mut self.stored.standing, standing);
        self.write().inspect_err(|_| self.stored.standing = before)
    }

    /// Re-wraps the same private keys with another seal key.
    ///
    /// # Errors
    /// If the system has no randomness or the disk refuses; the file is then as it was.
    pub fn keep_under(&mut self, key: &IdentityKey, own: &OwnKeys) -> Result<(), IdentityError> {
        let kept = WrappedKeys::of(key, own)?;
        let mut next = self.clone();
        (next.stored.identity_key, next.stored.sealing_key) = (kept.identity_key, kept.sealing_key);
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

/// Both private keys as they are stored.
struct WrappedKeys {
    identity_key: Bytes,
    sealing_key: Bytes,
}

impl WrappedKeys {
    fn of(key: &IdentityKey, own: &OwnKeys) -> Result<Self, SealError> {
        let owner = key.fingerprint().to_string();
        Ok(Self {
            identity_key: Bytes(own.seal.keep(IDENTITY_KEY, &owner, key.pkcs8())?),
            sealing_key: Bytes(own.seal.keep(SEALING_KEY, &owner, own.sealing.to_bytes().as_slice())?),
        })
    }
}

/// The private keys. They never leave the server.
#[derive(Debug)]
pub struct Private {
    /// Proves who it is.
    pub identity: IdentityKey,
    /// The keys that decrypt what is sealed to this server.
    pub own: OwnKeys,
}

impl Private {
    fn generate(seal_key: SealKey) -> Result<Self, IdentityError> {
        let sealing = muster_trust::sealing::SealingPrivateKey::generate()
            .map_err(|_| IdentityError::Keep(SealError::Randomness))?;
        Ok(Self { identity: IdentityKey::generate()?, own: OwnKeys { seal: seal_key, before: None, sealing } })
    }
}

/// Why the identity of a server can't be used.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The file cannot be read.
    #[error("{}: {source}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The file is not what this server wrote.
    #[error("{} is damaged: {why}; a server that lost its identity is removed (`muster server remove`) and joins anew", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        why: String,
    },
    /// The disk refused.
    #[error(transparent)]
    Unwritable(muster_storage::Error),
    /// The seal key does not open it.
    #[error(transparent)]
    Seal(#[from] UnwrapError),
    /// It could not be sealed.
    #[error(transparent)]
    Keep(#[from] SealError),
    /// No key could be made.
    #[error(transparent)]
    Key(#[from] PkiError),
}

#[cfg(test)]
mod tests;
