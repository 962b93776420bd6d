//! A voter's decrypted keys: the fleet's data keys and CA keys. A learner has none. When this
//! server first receives the keys or the data key is rotated, the whole set is replaced without a
//! restart.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Context as _;
use muster_secrets::pki::{CertificateAuthority, FleetAnchors, FleetParts, FleetPki};
use muster_secrets::seal::{OwnKeys, Sealer, SecretBytes, StoredDataKey, WrapContext};
use muster_state::Bytes;
use muster_state::record::Fleet;
use muster_trust::Role;
use rustls_pki_types::CertificateDer;
use tokio::sync::watch;

use super::sealed_secret::Secret;

/// The keys with which a voter encrypts, decrypts and signs. They may be replaced at any time, so
/// hold them for one operation only.
#[derive(Debug)]
pub struct Keys {
    /// Encrypts and decrypts secrets with the data keys.
    pub sealer: Sealer,
    /// The fleet's CAs, which sign certificates.
    pub pki: FleetPki,
    /// The root CA and the start time of any CA rotation at the time these keys were loaded. Used
    /// to detect that the keys are outdated.
    of: (Bytes, Option<u64>),
}

/// A shared holder of this server's current [`Keys`], which is empty on a learner. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Keyring {
    server: u64,
    own: Arc<OwnKeys>,
    keys: Arc<watch::Sender<Option<Arc<Keys>>>>,
}

impl Keyring {
    /// Creates an empty keyring for the server with Raft ID `server`.
    pub fn new(server: u64, own: Arc<OwnKeys>) -> Self {
        Self { server, own, keys: Arc::new(watch::Sender::new(None)) }
    }

    /// Returns this server's private keys, which decrypt the fleet's data keys.
    pub fn own(&self) -> &Arc<OwnKeys> {
        &self.own
    }

    /// Returns the fleet's keys, if this server has them.
    pub fn keys(&self) -> Option<Arc<Keys>> {
        self.keys.borrow().clone()
    }

    /// Reloads the keys from the state if they have changed or the CA certificates need renewal.
    /// Returns whether this server has keys. With a passphrase seal key, this may block for about
    /// 300 ms.
    ///
    /// # Errors
    /// Returns an error if the server's own keys cannot decrypt the fleet's keys. The keyring is
    /// then unchanged.
    pub fn refresh(&self, fleet: &Fleet, now_ms: u64) -> anyhow::Result<bool> {
        if self.keys().is_some_and(|keys| keys.is_current_for(fleet) && !keys.pki.needs_renewal(now_ms)) {
            return Ok(true);
        }
        let opened = open(fleet, &self.own, self.server, now_ms)?;
        let has = opened.is_some();
        self.keys.send_replace(opened.map(Arc::new));
        Ok(has)
    }
}

impl Keys {
    /// Checks whether these keys are still current for `fleet`, by comparing the data key versions
    /// and the root CA.
    fn is_current_for(&self, fleet: &Fleet) -> bool {
        let same_cas = self.of == cas_of(fleet);
        self.sealer.epochs().eq(fleet.epochs.keys().copied()) && self.pki.fleet() == fleet.id.as_str() && same_cas
    }
}

fn cas_of(fleet: &Fleet) -> (Bytes, Option<u64>) {
    (fleet.root.clone(), fleet.former.as_ref().map(|former| former.since_ms))
}

/// Decrypts the fleet's keys with a server's own keys. Returns `None` unless the server has every
/// version of the data key.
///
/// The state holds the original CA certificates. If they are not valid at `now_ms`, or expire soon,
/// each voter reissues them locally. Verifiers treat the reissued certificates like the originals.
///
/// # Errors
/// Returns an error if `own` cannot decrypt the data keys, or a stored record is corrupt.
pub fn open(fleet: &Fleet, own: &OwnKeys, server: u64, now_ms: u64) -> anyhow::Result<Option<Keys>> {
    let (mut data_keys, name) = (Vec::new(), server.to_string());
    for (epoch, servers) in &fleet.epochs {
        let Some(stored) = servers.get(&server) else { return Ok(None) };
        let context = WrapContext { fleet: fleet.id.as_str(), server: &name };
        data_keys.push(StoredDataKey::from_bytes(&stored.0)?.open(own, &context, *epoch)?);
    }
    let sealer = Sealer::new(fleet.id.as_str(), data_keys)?;
    let ca = |role: Role| -> anyhow::Result<CertificateAuthority> {
        let certificate = fleet
            .intermediates
            .get(role.as_str())
            .with_context(|| format!("the fleet has no {role} intermediate CA"))?;
        let sealed = fleet.keys.get(role.as_str()).with_context(|| format!("the fleet has no {role} CA key"))?;
        let key = Secret::FleetKey(role.as_str()).open(&sealer, sealed)?;
        Ok(CertificateAuthority::from_parts(CertificateDer::from(certificate.0.clone()), &SecretBytes::from(key))?)
    };
    let parts = FleetParts {
        root: CertificateDer::from(fleet.root.0.clone()),
        server: ca(Role::Server)?,
        node: ca(Role::Node)?,
        user: ca(Role::User)?,
    };
    let crossing = fleet.former.iter().flat_map(|former| former.crossing.iter().chain([&former.root]));
    let crossing = crossing.map(|der| CertificateDer::from(der.0.clone())).collect();
    let mut pki = FleetPki::from_parts(fleet.id.as_str(), parts)?.with_cross_signed(crossing);
    if pki.needs_renewal(now_ms) {
        pki = pki.renewed(&root_key(fleet, &sealer)?, now_ms)?;
    }
    Ok(Some(Keys { sealer, pki, of: cas_of(fleet) }))
}

/// Decrypts the private key of the fleet's root CA.
pub(crate) fn root_key(fleet: &Fleet, sealer: &Sealer) -> anyhow::Result<SecretBytes> {
    let sealed = fleet.keys.get("root").context("the fleet has no root CA key")?;
    Ok(Secret::FleetKey("root").open(sealer, sealed)?.into())
}

/// Returns the fleet's CA certificates as trust anchors, including the previous CAs during a
/// rotation.
///
/// # Errors
/// Returns an error if the stored certificates do not form a valid CA hierarchy.
pub fn anchors(fleet: &Fleet) -> anyhow::Result<FleetAnchors> {
    let of = |root: &Bytes, intermediates: &BTreeMap<String, Bytes>| {
        let intermediate = |role: Role| Some(CertificateDer::from(intermediates.get(role.as_str())?.0.clone()));
        FleetAnchors::new(fleet.id.as_str(), CertificateDer::from(root.0.clone()), intermediate)
    };
    let anchors = of(&fleet.root, &fleet.intermediates)?;
    match &fleet.former {
        Some(former) => Ok(anchors.with_former(of(&former.root, &former.intermediates)?)),
        None => Ok(anchors),
    }
}

#[cfg(test)]
mod tests {
    use muster_secrets::seal::{DataKey, SealKey, SecretContext, seal_for_voter};
    use muster_state::State;
    use muster_state::testing::NOW_MS;
    use muster_trust::sealing::SealingPrivateKey;

    use super::*;
    use crate::fleet::create;

    const CONTEXT: SecretContext<'_> = SecretContext { cluster: "", kind: "k", object: "o", revision: 1 };

    fn mk_own(byte: u8) -> Arc<OwnKeys> {
        let sealing = SealingPrivateKey::generate().unwrap();
        Arc::new(OwnKeys { seal: SealKey::from_bytes(&[byte; 32]).unwrap(), before: None, sealing })
    }

    fn mk_fleet(own: &OwnKeys) -> Fleet {
        let mut state = State::default();
        state.apply_command(NOW_MS, create::build(&own.seal, 1, NOW_MS).unwrap()).unwrap();
        state.fleet.unwrap()
    }

    /// Encrypts every data key with server 2's public key, as happens when it is promoted to voter.
    fn share_all_keys(fleet: &mut Fleet, from: &Keys, to: &OwnKeys) {
        for epoch in from.sealer.epochs() {
            let context = WrapContext { fleet: fleet.id.as_str(), server: "2" };
            let sealed = seal_for_voter(from.sealer.data_key(epoch).unwrap(), &context, &to.sealing.public()).unwrap();
            let stored = Bytes(StoredDataKey::HandedOver(sealed).to_bytes());
            fleet.epochs.entry(epoch).or_default().insert(2, stored);
        }
    }

    #[test]
    fn new_voter_decrypts_secrets_after_receiving_data_keys() {
        let (first_server, second) = (mk_own(1), mk_own(2));
        let mut fleet = mk_fleet(&first_server);
        let (first, ring) = (Keyring::new(1, first_server), Keyring::new(2, Arc::clone(&second)));
        assert!(first.refresh(&fleet, NOW_MS).unwrap());
        assert!(!ring.refresh(&fleet, NOW_MS).unwrap() && ring.keys().is_none());
        let mut watch = ring.keys.subscribe();
        watch.mark_unchanged();
        share_all_keys(&mut fleet, &first.keys().unwrap(), &second);
        assert!(ring.refresh(&fleet, NOW_MS).unwrap() && watch.has_changed().unwrap());
        let sealed = first.keys().unwrap().sealer.seal(&CONTEXT, b"secret").unwrap();
        assert_eq!(ring.keys().unwrap().sealer.open(&CONTEXT, &sealed).unwrap().as_slice(), b"secret");
        assert_eq!(ring.keys().unwrap().pki.root(), first.keys().unwrap().pki.root());
    }

    #[test]
    fn keyring_is_emptied_if_this_server_has_no_copy_of_the_newest_data_key() {
        let first_server = mk_own(1);
        let mut fleet = mk_fleet(&first_server);
        let ring = Keyring::new(1, Arc::clone(&first_server));
        ring.refresh(&fleet, NOW_MS).unwrap();
        let before = ring.keys().unwrap();
        ring.refresh(&fleet, NOW_MS).unwrap();
        assert!(Arc::ptr_eq(&before, &ring.keys().unwrap()), "the same keys were opened twice");
        let (next, context) = (DataKey::generate(2).unwrap(), WrapContext { fleet: fleet.id.as_str(), server: "1" });
        let stored =
            StoredDataKey::HandedOver(seal_for_voter(&next, &context, &first_server.sealing.public()).unwrap());
        fleet.epochs.insert(2, [(1, Bytes(stored.to_bytes()))].into());
        ring.refresh(&fleet, NOW_MS).unwrap();
        assert_eq!(ring.keys().unwrap().sealer.epoch(), 2);
        // Keys that are already held stay usable for their operation.
        assert_eq!(before.sealer.epoch(), 1);
        let mut without = fleet.clone();
        without.epochs.insert(3, [(9, Bytes(vec![2]))].into());
        assert!(!ring.refresh(&without, NOW_MS).unwrap() && ring.keys().is_none());
    }

    #[test]
    fn wrong_seal_key_fails_and_leaves_keyring_empty() {
        let first_server = mk_own(1);
        let fleet = mk_fleet(&first_server);
        let ring = Keyring::new(1, mk_own(2));
        let error = ring.refresh(&fleet, NOW_MS).unwrap_err();
        assert!(error.to_string().contains("not the seal key"), "{error:#}");
        assert!(ring.keys().is_none());
    }
}
