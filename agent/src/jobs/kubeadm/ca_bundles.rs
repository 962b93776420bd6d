//! Preserves the CA bundles of kubeconfigs that trust more than one CA, as they do during a CA
//! rotation.
//!
//! When kubeadm renews a kubeconfig, it keeps only the first certificate of `ca.crt`. The agent
//! therefore saves a copy of each bundle, so that it can restore the other CAs.
//!
//! An administrator may also remove a CA on purpose. The agent assumes that kubeadm removed it only
//! if the kubeconfig's client certificate has changed and `ca.crt` has not.

use std::collections::BTreeMap;
use std::io;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_model::drift::CA_LOST;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::Kubeadm;
use crate::host::Host;
use crate::preflight::Finding;

/// The file in which the agent saves the CA bundles of kubeconfigs that trust more than one CA.
/// `kubeadm reset` deletes this file.
const CA_RECORD_FILE: &str = "/etc/kubernetes/pki/muster-cas.json";
const CA: &str = "/etc/kubernetes/pki/ca.crt";
/// The kubeconfigs that kubeadm renews.
const KUBECONFIGS: [&str; 4] = ["admin.conf", "super-admin.conf", "controller-manager.conf", "scheduler.conf"];
const CAS: &str = "certificate-authority-data:";
const CLIENT: &str = "client-certificate-data:";

/// A saved copy of a kubeconfig's CA bundle, with hashes to detect certificate changes. Contains no
/// secrets.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Trust {
    /// The SHA-256 hash of `ca.crt` at the time the kubeconfig's CA bundle was saved.
    ca: String,
    /// SHA-256 of the kubeconfig's client certificate.
    client: String,
    /// The kubeconfig's CA bundle, as base64-encoded PEM.
    cas: String,
}

impl Trust {
    fn read(host: &dyn Host, name: &str) -> Option<Self> {
        let content = Zeroizing::new(host.read(&path(name)).ok()?);
        let text = std::str::from_utf8(&content).ok()?;
        let value = |key| text.lines().find_map(|line| line.trim().strip_prefix(key)).map(str::trim);
        let hash = |bytes: &[u8]| hex::encode(Sha256::digest(bytes));
        let (ca, client) = (hash(&host.read(CA).ok()?), hash(value(CLIENT)?.as_bytes()));
        Some(Self { ca, client, cas: value(CAS)?.to_owned() })
    }

    fn count(&self) -> usize {
        certificates_in(&STANDARD.decode(&self.cas).unwrap_or_default())
    }

    fn has_lost(&self, before: &Self) -> bool {
        self.ca == before.ca && self.client != before.client && self.count() == 1
    }
}

fn certificates_in(pem: &[u8]) -> usize {
    String::from_utf8_lossy(pem).matches("-----BEGIN CERTIFICATE-----").count()
}

/// Returns the path of the kubeconfig file `name`.
pub(crate) fn path(name: &str) -> String {
    format!("/etc/kubernetes/{name}")
}

fn read_ca_records(host: &dyn Host) -> BTreeMap<String, Trust> {
    host.read(CA_RECORD_FILE).ok().and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
}

/// Returns the names of the kubeconfigs from which kubeadm has dropped a CA.
pub(crate) fn lost(host: &dyn Host) -> Vec<&'static str> {
    let noted = read_ca_records(host);
    let has_lost = |name: &&str| {
        noted.get(*name).is_some_and(|before| Trust::read(host, name).is_some_and(|now| now.has_lost(before)))
    };
    KUBECONFIGS.into_iter().filter(has_lost).collect()
}

/// Returns a non-fatal preflight finding if kubeadm has dropped a CA from any kubeconfig.
pub(crate) fn finding(host: &dyn Host) -> Option<Finding> {
    let lost = lost(host);
    let message = format!("kubeadm dropped the second CA from {}; Muster will restore it", lost.join(", "));
    (!lost.is_empty()).then(|| Finding { check: CA_LOST.to_owned(), message, fatal: false, ..Finding::default() })
}

/// Restores the recorded CA bundle of the kubeconfig `name`.
pub(crate) fn restore_ca_bundle(host: &dyn Host, name: &str) -> io::Result<()> {
    let (Some(before), Some(now)) = (read_ca_records(host).remove(name), Trust::read(host, name)) else {
        return Ok(());
    };
    let content = Zeroizing::new(host.read(&path(name))?);
    let whole = Zeroizing::new(String::from_utf8_lossy(&content).replacen(&now.cas, &before.cas, 1));
    host.write_atomic(&path(name), 0o600, whole.as_bytes())
}

impl Kubeadm {
    /// Saves a copy of the CA bundle of each kubeconfig that trusts more than one CA. If kubeadm
    /// has dropped a CA from a kubeconfig, the earlier copy is kept so that it can be restored.
    pub fn record_ca_bundles(&self) {
        let host = self.host.as_ref();
        let (before, lost) = (read_ca_records(host), lost(host));
        let mut now = before.clone();
        // At the end of a rotation, the old CA is removed from `ca.crt` before the kubeconfigs. The
        // record then keeps the earlier `ca.crt` hash, so the old CA is never restored.
        let has_one_ca = certificates_in(&host.read(CA).unwrap_or_default()) <= 1;
        let is_retired = |old: &Trust, new: &Trust| has_one_ca && old.ca != new.ca && old.cas == new.cas;
        for name in KUBECONFIGS.into_iter().filter(|name| !lost.contains(name)) {
            match Trust::read(host, name) {
                Some(trust) if before.get(name).is_some_and(|old| is_retired(old, &trust)) => None,
                Some(trust) if trust.count() > 1 => now.insert(name.to_owned(), trust),
                Some(_) => now.remove(name),
                None => None,
            };
        }
        let written = match serde_json::to_vec(&now) {
            _ if now == before => Ok(()),
            Ok(text) if !now.is_empty() => host.write_atomic(CA_RECORD_FILE, 0o644, &text),
            _ => host.remove(CA_RECORD_FILE),
        };
        if let Err(error) = written {
            tracing::warn!(%error, "cannot record the kubeconfigs' second CA, so an upgrade may drop it");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::host::RealHost;

    fn write(kubeadm: &Kubeadm, cas: usize, client: &str) -> Vec<u8> {
        let pem = STANDARD.encode("-----BEGIN CERTIFICATE-----\n".repeat(cas));
        let text = format!("clusters:\n- cluster:\n    {CAS} {pem}\nusers:\n- user:\n    {CLIENT} {client}\n");
        kubeadm.host.write_atomic(&path("admin.conf"), 0o600, text.as_bytes()).unwrap();
        kubeadm.record_ca_bundles();
        text.into_bytes()
    }

    #[test]
    fn ca_missing_from_a_kubeconfig_is_restored_only_if_a_certificate_renewal_dropped_it() {
        let root = tempfile::tempdir().unwrap();
        let kubeadm = Kubeadm::new(Arc::new(RealHost::new(root.path().to_owned(), "", String::new())));
        let host = kubeadm.host.as_ref();
        host.write_atomic(CA, 0o644, b"first").unwrap();
        let whole = write(&kubeadm, 2, "new");
        write(&kubeadm, 2, "old");
        write(&kubeadm, 1, "new");
        assert_eq!(lost(host), ["admin.conf"]);
        restore_ca_bundle(host, "admin.conf").unwrap();
        assert_eq!((host.read(&path("admin.conf")).unwrap(), finding(host)), (whole, None));

        kubeadm.record_ca_bundles();
        write(&kubeadm, 1, "new");
        write(&kubeadm, 1, "newer");
        assert!(
            lost(host).is_empty() && !host.exists(CA_RECORD_FILE),
            "the CA was removed manually before the renewal"
        );

        write(&kubeadm, 2, "old");
        host.write_atomic(CA, 0o644, b"second").unwrap();
        write(&kubeadm, 1, "new");
        assert!(lost(host).is_empty(), "the CA rotation has finished");

        write(&kubeadm, 2, "old");
        host.write_atomic(CA, 0o644, b"third").unwrap();
        kubeadm.record_ca_bundles();
        write(&kubeadm, 1, "new");
        assert!(
            lost(host).is_empty() && !host.exists(CA_RECORD_FILE),
            "even if the agent recorded the bundles in between"
        );
    }
}
