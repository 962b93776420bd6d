//! This server's TLS certificate, which is stored with its identity. Voters renew their own
//! certificate, and learners request one from a peer.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use anyhow::{Context as _, anyhow};
use muster_secrets::pki::{FleetAnchors, FleetPki, LeafParams, SERVER_LIFETIME_MS};
use muster_state::{Bytes, Change, Digest, record::Fleet};
use muster_trust::{IdentityCell, Role};
use parking_lot::Mutex;
use rustls_pki_types::CertificateDer;
use tokio::time::timeout;
use tonic::transport::Uri;

use crate::{
    clock::now_ms,
    config::Config,
    context::Server,
    identity::{
        Identity, KnownServer, Membership, MembershipStatus,
        keys::IdentityKey,
        marker::{self, Marker},
    },
    server_join::protocol::Applicant,
};

/// The interval at which a server without CA keys checks whether its certificate needs renewal.
const RENEW_PAUSE: Duration = Duration::from_secs(600);
/// The interval between renewal attempts once this server's certificate has expired. Peers reject
/// the server until the certificate is renewed.
const OVERDUE_PAUSE: Duration = Duration::from_secs(5);
/// The timeout for a certificate request to a peer, which normally responds within a second.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(20);

/// This server's identity at run time. It is persisted on disk and presented in TLS handshakes.
#[derive(Clone)]
pub(super) struct LocalIdentity(Arc<Inner>);

struct Inner {
    config: Config,
    // Held while the identity file is written. No latency-sensitive code waits for this lock.
    identity: Mutex<Identity>,
    key: IdentityKey,
    cell: Arc<IdentityCell>,
}

impl LocalIdentity {
    /// Loads the identity of an existing member, with its stored certificate.
    ///
    /// # Errors
    /// Fails if the server is not a member or its certificate does not match its key.
    pub(super) fn for_member(config: &Config, identity: Identity, key: IdentityKey) -> anyhow::Result<Self> {
        let membership = identity.membership().context("this server is not a member of a fleet yet")?;
        let cell =
            IdentityCell::new(key.with_chain(membership.chain())).context("loading this server's certificate")?;
        let marker = Marker::of(membership);
        let path = marker::path(config);
        if let Err(err) = marker.write(&path) {
            // The marker only guards against a mistake, so failing to write it does not stop the
            // server.
            tracing::warn!(path = %path.display(), err = %err, "failed to write this host's marker file");
        }
        let identity = Mutex::new(identity);
        Ok(Self(Arc::new(Inner { config: config.clone(), identity, key, cell: Arc::new(cell) })))
    }

    /// Creates the identity of a new fleet's first server, which issues its own certificate.
    ///
    /// # Errors
    /// Fails if the certificate cannot be signed or stored.
    pub(super) fn for_founder(
        config: &Config,
        mut identity: Identity,
        key: IdentityKey,
        fleet: &Fleet,
        pki: &FleetPki,
        server: u64,
    ) -> anyhow::Result<Self> {
        let chain = certify(config, &key, pki, server, now_ms())?;
        identity.store_membership_status(MembershipStatus::Member(Membership {
            server,
            fleet: fleet.id.to_string(),
            root: fleet.root.clone(),
            intermediates: fleet.intermediates.clone(),
            chain: chain.iter().map(|der| Bytes(der.to_vec())).collect(),
            servers: BTreeMap::new(),
        }))?;
        Self::for_member(config, identity, key)
    }

    /// Returns the shared TLS certificate and key that this server presents on incoming and
    /// outgoing connections.
    pub(super) fn cell(&self) -> Arc<IdentityCell> {
        Arc::clone(&self.0.cell)
    }

    /// Issues a new certificate for this server's existing key, stores it and starts using it.
    ///
    /// Unless renewal is due, the new certificate has the same validity period as the old one,
    /// because the clock may be wrong just after boot.
    ///
    /// # Errors
    /// Fails if the certificate cannot be signed or stored. The old one then stays in use.
    pub(super) fn reissue(&self, pki: &FleetPki, now_ms: u64) -> anyhow::Result<()> {
        let (Inner { config, key, cell, .. }, server) = (&*self.0, self.membership()?.server);
        let created_ms = cell.peer().not_after_ms.saturating_sub(SERVER_LIFETIME_MS);
        let as_before =
            self.is_current(pki, now_ms).then(|| certify(config, key, pki, server, created_ms).ok()).flatten();
        let chain = match as_before {
            Some(chain) => chain,
            None => certify(config, key, pki, server, now_ms)?,
        };
        let chain = chain.iter().map(|der| Bytes(der.to_vec())).collect();
        self.adopt(|membership| membership.chain = chain)
    }

    /// Returns whether this server can keep its certificate. The certificate must be a voter
    /// certificate issued by `pki`, and must not be due for renewal.
    pub(super) fn is_current(&self, pki: &FleetPki, now_ms: u64) -> bool {
        let (peer, above) = (self.0.cell.peer(), pki.issuer_chain(Role::Server));
        let chains_to_ca =
            self.membership().is_ok_and(|membership| membership.chain().get(1..) == Some(above.as_slice()));
        peer.votes && chains_to_ca && (peer.not_before_ms..peer.renew_at_ms()).contains(&now_ms)
    }

    /// Persists the fleet's current CA certificates for the next start.
    ///
    /// # Errors
    /// Fails if the identity file cannot be written.
    pub(super) fn store_ca_certificates(&self, anchors: &FleetAnchors) -> anyhow::Result<()> {
        let der = |role| Bytes(anchors.intermediate(role).to_vec());
        let intermediates = Role::ALL.into_iter().map(|role| (role.as_str().to_owned(), der(role)));
        self.change(|membership| {
            membership.root = Bytes(anchors.root().to_vec());
            membership.intermediates = intermediates.collect();
        })
    }

    /// Returns whether this server's certificate was issued by the server CA in `anchors`.
    fn is_issued_by(&self, anchors: &FleetAnchors) -> bool {
        let issuer = self.membership().ok().and_then(|membership| membership.chain().into_iter().nth(1));
        issuer.as_ref() == Some(anchors.intermediate(Role::Server))
    }

    /// Returns the SHA-256 of the identity key's SPKI.
    pub(super) fn fingerprint(&self) -> Digest {
        self.0.key.fingerprint()
    }

    /// Persists the other servers' addresses if they have changed.
    ///
    /// # Errors
    /// Fails if the identity file cannot be written.
    pub(super) fn store_peer_addresses(&self, servers: BTreeMap<u64, KnownServer>) -> anyhow::Result<()> {
        self.change(|membership| membership.servers = servers)
    }

    /// Runs the certificate renewal loop of a server that has no CA keys. Renews after two thirds
    /// of the certificate's lifetime, or after a CA rotation.
    pub(super) async fn renew(self, server: Server) {
        loop {
            let (peer, now_ms) = (self.0.cell.peer(), server.store.clock_ms());
            let is_over = !(peer.not_before_ms..=peer.not_after_ms).contains(&now_ms)
                || !self.is_issued_by(&server.anchors.get());
            if server.keys().is_err() && (is_over || now_ms >= peer.renew_at_ms()) {
                match self.request_renewal(&server).await {
                    Ok(()) => tracing::info!("this server has a new certificate"),
                    Err(err) => tracing::error!(
                        err = %format!("{err:#}"), is_over,
                        "failed to get a new certificate from another server; retrying"
                    ),
                }
            }
            let pause = if is_over { OVERDUE_PAUSE } else { RENEW_PAUSE };
            let mut watch = server.store.watch(|change| *change == Change::Fleet);
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                // The CAs may have changed. Pause while this server loads them in response to the
                // same change.
                _ = watch.changed() => tokio::time::sleep(OVERDUE_PAUSE).await,
            }
        }
    }

    /// Requests a new certificate from another server. Uses the same RPC as `muster server join`,
    /// so it works even if the current certificate has expired.
    async fn request_renewal(&self, server: &Server) -> anyhow::Result<()> {
        let applicant = Applicant {
            pin: server.anchors.get().pin(),
            key: &self.0.key,
            sealing: server.keyring.own().sealing.public(),
            token: None,
            address: self.0.config.server.peer_address(),
            urls: self.0.config.server.urls(),
        };
        let known = self.membership()?.servers;
        let mut last = anyhow!("this server knows no other server to request a certificate from");
        for url in known.values().flat_map(|server| &server.enrolment_urls) {
            let url: Uri = url.parse().with_context(|| format!("invalid server URL {url}"))?;
            match timeout(RENEWAL_TIMEOUT, applicant.request_join(&url, &mut |_| {})).await {
                Ok(Ok(renewed)) => {
                    let Membership { root, intermediates, chain, .. } = renewed;
                    return self.adopt(|membership| {
                        *membership = Membership { root, intermediates, chain, ..membership.clone() }
                    });
                }
                Ok(Err(err)) => last = err.into(),
                Err(_) => last = anyhow!("{url} did not answer in time"),
            }
        }
        Err(last)
    }

    /// Stores a new certificate and starts presenting it.
    fn adopt(&self, change: impl FnOnce(&mut Membership)) -> anyhow::Result<()> {
        self.change(change)?;
        Ok(self.0.cell.replace(self.0.key.with_chain(self.membership()?.chain()))?)
    }

    /// Returns this server's stored membership record: its ID, certificates and known peers.
    ///
    /// # Errors
    /// Fails if the server is not a member of a fleet, which [`LocalIdentity::for_member`] rules
    /// out.
    pub(super) fn membership(&self) -> anyhow::Result<Membership> {
        let identity = self.0.identity.lock();
        identity.membership().cloned().context("this server is not a member of a fleet")
    }

    /// Applies `change` to this server's membership record (ID, certificates and known peers), and
    /// writes the record to disk if it changed.
    fn change(&self, change: impl FnOnce(&mut Membership)) -> anyhow::Result<()> {
        let mut identity = self.0.identity.lock();
        let before = identity.membership().context("this server is not a member of a fleet")?;
        let mut after = before.clone();
        change(&mut after);
        if after != *before {
            identity.store_membership_status(MembershipStatus::Member(after))?;
        }
        Ok(())
    }
}

/// Issues a voter certificate for this server, signed by the fleet's CA.
fn certify(
    config: &Config,
    key: &IdentityKey,
    pki: &FleetPki,
    server: u64,
    now_ms: u64,
) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let terms = LeafParams::voter(&server.to_string(), names(config));
    Ok(pki.certify(&key.request()?, &terms, now_ms)?.chain)
}

/// Returns the SANs for this server's certificate. They always include the advertised host. They
/// also include the discovery listener's host if that listener uses this certificate.
fn names(config: &Config) -> Vec<String> {
    let mut names = vec![config.server.advertised_host()];
    let discovery = config.discovery.authority(&config.server).filter(|_| config.discovery.files().is_none());
    let host = discovery.as_deref().and_then(|authority| authority.rsplit_once(':')).map(|(host, _)| host);
    if let Some(host) = host.map(|host| host.trim_matches(['[', ']']).to_owned()).filter(|host| !names.contains(host)) {
        names.push(host);
    }
    names
}
