//! Enumerates every sealed secret in the state by name. A restore or a data key rotation
//! re-encrypts all of them, and a test checks that the list is complete.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Refusal, State, TokenId,
    message::{Message, ToMessage, msg},
    record::SealedSecret,
};

/// The name of an encrypted secret. The name and the secret's revision are part of the encryption's
/// associated data.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SecretName {
    /// A private key of the fleet's PKI, by role or `root`.
    FleetKey(String),
    /// A private key of a cluster, by kubeadm's file name.
    ClusterKey(ClusterId, String),
    /// A cluster's current kubeadm certificate key, which encrypts `kubeadm-certs`.
    CertificateKey(ClusterId),
    /// The API credentials of an imported cluster.
    Credentials(ClusterId),
    /// The secret part of a bootstrap token.
    BootstrapToken(ClusterId, TokenId),
    /// The objects of a cluster's add-on, by its name.
    Addon(ClusterId, String),
    /// The files that Muster writes to a cluster's nodes, for one version (generation) of the
    /// cluster's configuration.
    ManagedFiles(ClusterId, u64),
    /// The private key of one of a cluster's etcd snapshots, by key ID.
    SnapshotKey(ClusterId, String),
    /// The copy of a generation's managed files that is retained for etcd snapshots.
    SnapshotFiles(ClusterId, u64),
    /// The key of the content hashes of a cluster's managed files.
    FileHashKey(ClusterId),
    /// The credentials for the BMC of a node name.
    Bmc(ClusterId, crate::NodeName),
    /// The OAuth client secret of an issuer, by the issuer's name.
    OidcClient(String),
    /// The version of a signing key that does not sign, during a CA rotation.
    StandbyKey(ClusterId, muster_model::ca_rotation::SigningKey),
    /// A signing key with which a restore is about to replace a stale one.
    RestoreKey(ClusterId, muster_model::ca_rotation::SigningKey),
}

impl fmt::Display for SecretName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_message().fmt(f)
    }
}

impl ToMessage for SecretName {
    fn to_message(&self) -> Message {
        match self {
            Self::FleetKey(role) => msg::secret_fleet_key(&role),
            Self::ClusterKey(cluster, name) => msg::secret_cluster_key(&name, &cluster),
            Self::CertificateKey(cluster) => msg::secret_certificate_key(&cluster),
            Self::Credentials(cluster) => msg::secret_credentials(&cluster),
            Self::BootstrapToken(_, token) => msg::secret_bootstrap_token(&token),
            Self::Addon(cluster, name) => msg::secret_addon(&name, &cluster),
            Self::ManagedFiles(cluster, number) => msg::secret_managed_files(&number, &cluster),
            Self::SnapshotKey(cluster, id) => msg::secret_snapshot_key(&id, &cluster),
            Self::SnapshotFiles(cluster, number) => msg::secret_snapshot_files(&number, &cluster),
            Self::StandbyKey(cluster, key) => msg::secret_standby_key(key, cluster),
            Self::RestoreKey(cluster, key) => msg::secret_restore_key(key, cluster),
            Self::OidcClient(name) => msg::secret_oidc_client(name),
            Self::Bmc(cluster, name) => msg::secret_bmc(name, cluster),
            Self::FileHashKey(cluster) => msg::secret_file_hash_key(&cluster),
        }
    }
}

impl State {
    /// Returns all sealed secrets, in a fixed order.
    pub fn secrets(&self) -> impl Iterator<Item = (SecretName, &SealedSecret)> {
        let fleet = self.fleet.iter().flat_map(|fleet| &fleet.keys);
        let fleet = fleet.map(|(role, secret)| (SecretName::FleetKey(role.clone()), secret));
        let clusters = self.clusters.values().flat_map(|cluster| {
            let id = || cluster.id.clone();
            let keys = cluster.keys.iter();
            let keys = keys.map(move |(name, secret)| (SecretName::ClusterKey(id(), name.clone()), secret));
            let credentials = cluster.credentials.iter();
            let credentials = credentials.map(move |given| (SecretName::Credentials(id()), &given.secret));
            let addons =
                cluster.addons.iter().map(move |it| (SecretName::Addon(id(), it.name.clone()), &it.content.secret));
            let own = [
                (SecretName::CertificateKey(id()), &cluster.certificate_key),
                (SecretName::FileHashKey(id()), &cluster.file_hash_key),
            ];
            let snapshots = cluster.snapshots.keys();
            let snapshots = snapshots.map(move |key| (SecretName::SnapshotKey(id(), key.id.clone()), &key.secret));
            let retained = cluster.snapshots.generations.iter();
            let snapshots = snapshots.chain(
                retained.filter_map(move |it| Some((SecretName::SnapshotFiles(id(), it.number), it.files.as_ref()?))),
            );
            let files = cluster.configuration.generations();
            let files =
                files.filter_map(move |it| Some((SecretName::ManagedFiles(id(), it.number), it.files.as_ref()?)));
            let bmcs = cluster.machines.iter().filter_map(move |(name, machine)| {
                Some((SecretName::Bmc(id(), name.clone()), &machine.bmc.as_ref()?.credentials))
            });
            let standby = cluster.pki.rotation.iter().flat_map(|rotation| &rotation.keys);
            let standby = standby.map(move |(key, slots)| (SecretName::StandbyKey(id(), *key), &slots.standby.private));
            let pending = cluster.pending_restore_keys().into_iter().flat_map(|keys| &keys.pairs);
            let pending = pending.map(move |(key, pair)| (SecretName::RestoreKey(id(), *key), &pair.private));
            let keys = keys.chain(standby).chain(pending);
            keys.chain(own).chain(credentials).chain(addons).chain(files).chain(snapshots).chain(bmcs)
        });
        let tokens = self.bootstrap_tokens.values();
        let tokens =
            tokens.map(|token| (SecretName::BootstrapToken(token.cluster.clone(), token.id.clone()), &token.secret));
        let issuers = self.issuers.iter();
        let issuers =
            issuers.filter_map(|(name, it)| Some((SecretName::OidcClient(name.clone()), it.client_secret.as_ref()?)));
        fleet.chain(clusters).chain(tokens).chain(issuers)
    }

    /// Rejects secrets that are encrypted with a data key that no longer exists, because they could
    /// never be decrypted. This happens if the key is deleted between encrypting a secret and
    /// committing it.
    pub(crate) fn check_sealed<'a>(&self, secrets: impl IntoIterator<Item = &'a SealedSecret>) -> Result<(), Refusal> {
        let Some(fleet) = &self.fleet else { return Ok(()) };
        let lost = secrets.into_iter().find(|secret| !fleet.epochs.contains_key(&secret.sealed.epoch));
        match lost {
            None => Ok(()),
            Some(secret) => {
                let problem = msg::data_key_gone(&secret.sealed.epoch);
                Err(Refusal::Epoch(problem))
            }
        }
    }
}
