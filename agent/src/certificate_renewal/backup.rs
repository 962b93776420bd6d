//! Backup and rollback for an interrupted certificate renewal. kubeadm overwrites files in place,
//! first the key and then the certificate. A crash or power loss can leave a truncated file, a key
//! that does not match its certificate, or a kubeconfig that has lost one of its CAs.

use std::collections::BTreeMap;
use std::io;

use zeroize::{Zeroize as _, Zeroizing};

use super::certificates::{LEAVES, Leaf, PKI};
use crate::host::Host;

/// The path at which certificates and keys are backed up during a renewal. `kubeadm reset` also
/// deletes this backup.
pub(crate) const SAVED: &str = "/etc/kubernetes/pki/muster-before-renewal.json";

/// File contents by path, including private keys.
pub(crate) struct Files(BTreeMap<String, String>);

impl Files {
    /// Returns the saved content of `path`, or an empty slice if it was not saved.
    pub(super) fn get(&self, path: &str) -> &[u8] {
        self.0.get(path).map_or(&[], String::as_bytes)
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        self.0.values_mut().for_each(String::zeroize);
    }
}

fn paths(leaves: &[Leaf]) -> impl Iterator<Item = String> {
    leaves.iter().flat_map(|leaf| leaf.key_path().into_iter().chain([leaf.path()]))
}

/// Backs up the certificates and keys of `leaves`.
pub(super) fn save(host: &dyn Host, leaves: &[Leaf]) -> io::Result<Files> {
    let mut files = Files(BTreeMap::new());
    for path in paths(leaves).filter(|path| host.exists(path)) {
        let content = Zeroizing::new(host.read(&path)?);
        files.0.insert(path, String::from_utf8_lossy(&content).into_owned());
    }
    host.write_atomic(SAVED, 0o600, &Zeroizing::new(serde_json::to_vec(&files.0)?))?;
    Ok(files)
}

/// Makes a certificate renewal permanent: flushes the new files to disk and deletes the backup.
pub(super) fn commit(host: &dyn Host) -> io::Result<()> {
    host.sync_dirs(&["/etc/kubernetes", PKI])?;
    host.remove(SAVED)
}

/// Restores the certificates and keys that an incomplete certificate renewal backed up, if any.
pub(crate) fn roll_back(host: &dyn Host) -> io::Result<()> {
    if !host.exists(SAVED) {
        return Ok(());
    }
    // Discard the parser's error, which could quote a private key.
    let files = serde_json::from_slice(&Zeroizing::new(host.read(SAVED)?)).map(Files);
    let files = files.map_err(|_| io::Error::other(format!("{SAVED} is damaged: remove it")))?;
    for path in paths(&LEAVES).filter(|path| files.0.contains_key(path)) {
        if !host.read(&path).map(Zeroizing::new).is_ok_and(|now| *now == files.get(&path)) {
            let is_public = path.rsplit('.').next() == Some("crt");
            host.write_atomic(&path, if is_public { 0o644 } else { 0o600 }, files.get(&path))?;
        }
    }
    host.remove(SAVED)
}
