//! The administrator credentials that the CLI uses on a server's own host. The user that they
//! belong to is called the host user.

use std::{
    collections::BTreeSet,
    fs::{self, File, TryLockError},
    path::Path,
};

use anyhow::Context as _;
use muster_cli::context::{Context, FirstContext as Outcome, write_first_context};
use muster_common::files;
use muster_secrets::pki::{FleetAnchors, LeafParams, certificates_to_pem, key_to_pem};
use muster_state::{
    Digest, State,
    command::AddUser,
    record::{HOST_USER_PREFIX, UserRole, host_user},
};
use muster_trust::{Peer, Pin};
use parking_lot::Mutex;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};

use crate::{context::Server, identity::keys::IdentityKey};

/// Manages the administrator credentials that the CLI uses on this server's host.
///
/// Root on a voter's host may always administer the fleet, so the server registers a Muster user
/// for the host.
///
/// To replace that user's key, delete the key file. To restore the user after revocation, truncate
/// the key file.
pub struct FirstContext<'a> {
    server: &'a Server,
    /// The name and key fingerprint of this host's CLI user. `None` until the credential files are
    /// written.
    written: Mutex<Option<(String, Digest)>>,
}

impl<'a> FirstContext<'a> {
    /// Creates the credentials manager for `server`. Returns `None` if the server has no CA keys.
    pub(super) fn of(server: &'a Server) -> Option<Self> {
        server.keys().is_ok().then_some(Self { server, written: Mutex::default() })
    }

    /// Writes the CLI context `name` to the file `config`, with its certificate and key (mode 0600)
    /// in the same directory.
    ///
    /// If the context already exists, updates its server list and renews its certificate when due.
    ///
    /// # Errors
    /// Fails if a file cannot be written, or if an existing context of that name uses another fleet
    /// or other credentials.
    pub fn write(&self, config: &Path, name: &str) -> anyhow::Result<()> {
        let server = self.server;
        let directory = config.parent().context("the configuration file has no parent directory")?;
        fs::create_dir_all(directory).with_context(|| directory.display().to_string())?;
        // Make the CLI on this host try this server first.
        let mut learned = server.urls().users;
        learned.sort_by_key(|url| !server.url_settings.own.users.contains(url));
        let (certificate, key) = (format!("{name}.crt"), format!("{name}.key"));
        if self.was_revoked() && !directory.join(&key).exists() {
            return Ok(());
        }
        let context = Context {
            servers: Vec::new(),
            learned,
            removed: BTreeSet::new(),
            sign_in_servers: Vec::new(),
            issuer: None,
            ca_hash: server.anchors.get().pin().to_string(),
            certificate: certificate.as_str().into(),
            key: key.as_str().into(),
        };
        // Write the context first, so that its files stay untouched if the name is taken.
        let previous_pin = server.anchors.get().former().map(FleetAnchors::pin);
        let previous_pin = previous_pin.map(|pin| pin.to_string());
        if write_first_context(config, name, &context, previous_pin.as_deref())? == Outcome::NameTaken {
            anyhow::bail!(
                "{} has a context {name:?} for another fleet or with other credentials, and was not changed. To \
                 manage this fleet from here, move that file's directory away or set MUSTER_CONFIG to another path, \
                 then restart this server",
                config.display(),
            );
        }
        // Servers that share a host would otherwise pair the key of one with the certificate of another.
        // The holder of the lock writes the same files. A file system without locks is no reason to fail.
        let lock = File::open(directory).with_context(|| directory.display().to_string())?;
        if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            return Ok(());
        }
        self.certify(&directory.join(certificate), &directory.join(key))
    }

    /// Registers this host's CLI user as an administrator of the fleet, unless its key is already
    /// registered. A revoked user stays revoked.
    pub(super) async fn add_user(&self) {
        let written = self.written.lock().clone();
        // Another user's credentials are renewed, but not registered.
        let Some((name, key)) = written.filter(|(name, _)| *name == name_of(self.server)) else { return };
        let (store, id) = (&self.server.store, self.server.id);
        if store.read(|state| state.users.get(&name).is_some_and(|user| user.key == key)) {
            return;
        }
        let command = AddUser { server: Some(id), ..AddUser::new(name, key, UserRole::Admin) };
        if let Err(err) = store.propose(command).await {
            tracing::warn!(err = %err, "failed to register this host's user; retrying");
        }
    }

    fn was_revoked(&self) -> bool {
        let name = name_of(self.server);
        let revoked = |state: &State| state.users.get(&name).is_some_and(|user| user.revoked_ms.is_some());
        self.server.store.read(revoked)
    }

    /// Returns whether `name` is the administrator user of a removed server. Such a user is created
    /// automatically for the CLI on a server's host.
    fn belongs_to_removed_server(&self, name: &str) -> bool {
        let server = name.strip_prefix(HOST_USER_PREFIX).and_then(|id| id.parse::<u64>().ok());
        let is_removed = |state: &State| Some(state.servers.get(&server?)?.approval_status.is_removed());
        self.server.store.read(is_removed).unwrap_or(false)
    }

    fn wrote(&self, name: String, key: Digest) {
        *self.written.lock() = Some((name, key));
    }

    /// Issues the certificate of this host's CLI user, unless the existing one is valid and has at
    /// least a third of its lifetime left.
    fn certify(&self, certificate: &Path, key: &Path) -> anyhow::Result<()> {
        let (pki, now_ms) = (&self.server.keys()?.pki, self.server.store.clock_ms());
        // Discard a certificate and key with another fleet ID. A restored fleet has the same pin
        // but a new ID.
        let present = read(certificate).filter(|peer| peer.spiffe.fleet() == self.server.fleet.as_str());
        // Also discard credentials from a removed server that ran on this host earlier.
        let present = present.filter(|peer| !self.belongs_to_removed_server(peer.spiffe.id()));
        let existing_key = present.as_ref().and_then(|_| read_key(key));
        // Keep the existing name: 2 servers may share a host, or the credentials may belong to
        // another user.
        let name = present.as_ref().filter(|_| existing_key.is_some()).map(|peer| peer.spiffe.id().to_owned());
        let name = name.unwrap_or_else(|| name_of(self.server));
        let is_good =
            |peer: Peer| (peer.not_before_ms..peer.renew_at_ms()).contains(&now_ms).then_some(peer.spki_fingerprint);
        // Certificate and key are not replaced atomically, so check that they match.
        let chains_to_root = chains_to_current_root(certificate, &self.server.anchors.get());
        let certified = present.filter(|_| chains_to_root).and_then(is_good).map(|key| Digest(*key.as_bytes()));
        if let Some(key) = certified.filter(|key| existing_key.as_ref().map(IdentityKey::fingerprint) == Some(*key)) {
            self.wrote(name, key);
            return Ok(());
        }
        let write =
            |path: &Path, mode, pem: &[u8]| files::replace(path, mode, pem).with_context(|| path.display().to_string());
        let terms = LeafParams::user(&name);
        let chain = match existing_key {
            Some(key) => pki.certify(&key.request()?, &terms, now_ms)?.chain,
            None => {
                let issued = pki.issue(&terms, now_ms)?;
                write(key, 0o600, key_to_pem(&issued.key).as_bytes())?;
                issued.certified.chain
            }
        };
        write(certificate, 0o644, certificates_to_pem(&chain).as_bytes())?;
        self.wrote(name, Digest(*Peer::from_certificates(&chain)?.spki_fingerprint.as_bytes()));
        tracing::info!(certificate = %certificate.display(), "this host's user has a new certificate");
        Ok(())
    }
}

/// Returns the name of the administrator user that is created for this server's host.
fn name_of(server: &Server) -> String {
    host_user(server.id)
}

fn read(certificate: &Path) -> Option<Peer> {
    let chain = CertificateDer::pem_file_iter(certificate).and_then(Iterator::collect::<Result<Vec<_>, _>>).ok()?;
    Peer::from_certificates(&chain).ok()
}

/// Returns whether the certificate file's chain ends in the fleet's current root.
fn chains_to_current_root(certificate: &Path, anchors: &FleetAnchors) -> bool {
    let chain = CertificateDer::pem_file_iter(certificate).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let root = chain.ok().and_then(|chain| Pin::of_certificate(chain.last()?).ok());
    root == Some(anchors.pin())
}

fn read_key(path: &Path) -> Option<IdentityKey> {
    let PrivateKeyDer::Pkcs8(der) = PrivateKeyDer::from_pem_file(path).ok()? else { return None };
    IdentityKey::from_pkcs8(der.secret_pkcs8_der().into()).ok()
}

#[cfg(test)]
mod tests {
    use muster_secrets::pki::FleetPki;
    use muster_state::command::RevokeUser;

    use super::*;
    use crate::context::{testing::TestServer, urls::UrlSettings};

    /// Checks that a missing key file does not restore a revoked user, because a reboot deletes the
    /// file if it is on a tmpfs.
    #[tokio::test(flavor = "multi_thread")]
    async fn revoked_local_admin_user_is_restored_only_after_an_empty_key_file_is_created() {
        let test_server = TestServer::start(UrlSettings::default()).await;
        let (server, temp_dir) = (&test_server.server, tempfile::tempdir().unwrap());
        let (config, key) = (temp_dir.path().join("config.toml"), temp_dir.path().join("local.key"));
        let context = FirstContext::of(server).unwrap();
        let commands = || server.store.read(|state| state.users["server-1"].revoked_ms.is_none());
        context.write(&config, "local").unwrap();
        context.add_user().await;
        let ann = AddUser::new("ann".into(), Digest([1; 32]), UserRole::Admin);
        server.store.propose(ann).await.unwrap();
        server.store.propose(RevokeUser { name: "server-1".into(), with_all_but: None }).await.unwrap();
        fs::remove_file(&key).unwrap();
        context.write(&config, "local").unwrap();
        context.add_user().await;
        assert!(!key.exists() && !commands());
        fs::write(&key, "").unwrap();
        context.write(&config, "local").unwrap();
        context.add_user().await;
        assert!(read_key(&key).is_some() && commands());
        test_server.stop().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn servers_that_share_a_host_write_a_matching_key_and_certificate() {
        let test_server = TestServer::start(UrlSettings::default()).await;
        let (server, temp_dir) = (&test_server.server, tempfile::tempdir().unwrap());
        let (certificate, key) = (temp_dir.path().join("local.crt"), temp_dir.path().join("local.key"));
        let write = || {
            let context = FirstContext::of(server).unwrap();
            context.write(&temp_dir.path().join("config.toml"), "local").unwrap();
            context.written.into_inner().map(|(_, key)| key)
        };
        write();
        for _ in 0..20 {
            fs::remove_file(&key).unwrap();
            let issued: BTreeSet<_> = std::thread::scope(|scope| {
                [(); 3].map(|()| scope.spawn(write)).into_iter().filter_map(|it| it.join().unwrap()).collect()
            });
            let on_disk = read_key(&key).unwrap().fingerprint();
            assert_eq!(issued, BTreeSet::from([on_disk]));
            assert_eq!(Digest(*read(&certificate).unwrap().spki_fingerprint.as_bytes()), on_disk);
        }
        test_server.stop().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn expired_certificate_of_the_local_admin_user_is_renewed_with_the_same_key() {
        let test_server = TestServer::start(UrlSettings::default()).await;
        let (server, temp_dir) = (&test_server.server, tempfile::tempdir().unwrap());
        let (config, certificate, key) =
            (temp_dir.path().join("config.toml"), temp_dir.path().join("local.crt"), temp_dir.path().join("local.key"));
        let write = || FirstContext::of(server).unwrap().write(&config, "local").unwrap();
        write();
        let (first, its_key) = (read(&certificate).unwrap(), fs::read(&key).unwrap());
        write();
        assert_eq!(read(&certificate).unwrap(), first);

        // Simulate a power failure after a different key was written.
        let other = FleetPki::generate("other", server.store.clock_ms()).unwrap().pki;
        let other = other.issue(&LeafParams::user("server-1"), server.store.clock_ms()).unwrap();
        fs::write(&key, key_to_pem(&other.key).as_bytes()).unwrap();
        write();
        let of_key = read_key(&key).unwrap().fingerprint();
        assert_eq!(Digest(*read(&certificate).unwrap().spki_fingerprint.as_bytes()), of_key);
        fs::write(&key, &its_key).unwrap();

        // Simulate 2 years without a renewal.
        let now_ms = server.store.clock_ms();
        let old_ms = now_ms - 2 * 366 * 24 * 3600 * 1000;
        let request = read_key(&key).unwrap().request().unwrap();
        let old = FleetPki::generate(server.fleet.as_str(), old_ms).unwrap().pki;
        let old = old.certify(&request, &LeafParams::user("server-1"), old_ms).unwrap();
        fs::write(&certificate, certificates_to_pem(&old.chain)).unwrap();
        write();
        let second = read(&certificate).unwrap();
        assert!(second.not_before_ms <= now_ms && now_ms < second.renew_at_ms());
        assert_eq!((second.spki_fingerprint, fs::read(&key).unwrap()), (first.spki_fingerprint, its_key));
        test_server.stop().await;
    }
}
