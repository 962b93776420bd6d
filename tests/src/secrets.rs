//! Scans files for leaks of a fleet's secrets.
//!
//! An [`Inventory`] holds the secrets: everything sealed in a stopped server's data directory,
//! decrypted with its seal key, plus any that a test adds (enrolment tokens, machine keys).
//! [`Inventory::scan`] searches files for each secret in every encoding in which it could leak by
//! accident.
//!
//! A scan with no secrets, or a broken one, would always pass. [`Inventory::is_empty`] and the
//! tests that plant secrets guard against that.

mod encodings;
mod key_material;
mod scan;
mod state;

use std::fmt;
use std::path::Path;

use anyhow::{Context as _, Result};

pub use scan::Hit;
pub use state::state_of;

/// Minimum length of a secret, in bytes. Shorter values could match by chance or are public anyway.
const BYTES_MIN: usize = 12;

/// A named secret to search for.
pub(crate) struct Secret {
    name: String,
    /// The secret bytes only, without any public prefix or wrapper.
    material: Vec<u8>,
}

// Implemented manually so that only the name is printed.
impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

/// The set of secrets to scan for.
#[derive(Debug, Default)]
pub struct Inventory {
    secrets: Vec<Secret>,
}

impl Inventory {
    /// Loads the secrets of server `id` from a copy of its data directory, leaving the original
    /// unchanged. A directory without a fleet yields an empty inventory.
    ///
    /// # Errors
    /// Fails if the data cannot be read or the seal key does not decrypt it.
    pub async fn of_server(data_dir: &Path, seal_key: &Path, id: u64) -> Result<Self> {
        let mut inventory = Self::default();
        state::add(&mut inventory, data_dir, seal_key, id).await?;
        Ok(inventory)
    }

    /// Adds a secret given as text.
    pub fn add_text(&mut self, name: &str, text: &str) {
        self.add(name, text.as_bytes());
    }

    /// Adds the secret part of an enrolment token.
    pub fn add_token(&mut self, token: &str) {
        let mut parts = token.trim().splitn(3, '-');
        let (id, secret) = (parts.nth(1).unwrap_or_default(), parts.next().unwrap_or_default());
        self.add(&format!("enrolment token {id}"), secret.as_bytes());
    }

    /// Adds the private components of a PEM or DER private key.
    ///
    /// # Errors
    /// Fails if `key` contains no private key.
    pub fn add_private_key(&mut self, name: &str, key: &[u8]) -> Result<()> {
        for (what, material) in key_material::private_components(key).with_context(|| name.to_owned())? {
            self.add(&format!("{name}, {what}"), &material);
        }
        Ok(())
    }

    /// Adds a secret given as raw bytes. Values shorter than 12 bytes are ignored.
    pub fn add(&mut self, name: &str, material: &[u8]) {
        if material.len() >= BYTES_MIN {
            self.secrets.push(Secret { name: name.to_owned(), material: material.to_vec() });
        }
    }

    /// Returns the number of secrets.
    pub fn len(&self) -> usize {
        self.secrets.len()
    }

    /// Checks whether the inventory has no secrets.
    pub fn is_empty(&self) -> bool {
        self.secrets.is_empty()
    }

    /// Returns the names of the secrets.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.secrets.iter().map(|secret| secret.name.as_str())
    }

    /// Returns the bytes of the secret `name`, so that a test can plant it.
    pub fn material(&self, name: &str) -> Option<&[u8]> {
        self.secrets.iter().find(|secret| secret.name == name).map(|secret| secret.material.as_slice())
    }

    /// Searches `paths` recursively for the secrets.
    ///
    /// # Errors
    /// Fails if a path is missing or unreadable, because an unscanned file cannot count as clean.
    pub fn scan(&self, paths: &[&Path]) -> Result<Vec<Hit>> {
        scan::scan(&self.secrets, paths)
    }
}
