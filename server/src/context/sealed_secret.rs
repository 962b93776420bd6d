//! Encrypts and decrypts the secrets in state records, and defines the associated data for each
//! kind of secret.

use anyhow::Context as _;
use muster_state::{ClusterId, SecretName, TokenId, record::SealedSecret};
use zeroize::Zeroizing;

use muster_secrets::seal::{Sealer, SecretContext};

/// Identifies an encrypted secret. The value is part of the AEAD associated data, so one secret's
/// ciphertext cannot be substituted for another's.
#[derive(Clone, Copy, Debug)]
pub enum Secret<'a> {
    /// A private key of the fleet's PKI, identified by the role of its CA, such as `root`.
    FleetKey(&'a str),
    /// A private key of a cluster, by kubeadm's file name.
    ClusterKey(&'a ClusterId, &'a str),
    /// A cluster's kubeadm certificate key, which joining control-plane nodes use to decrypt the
    /// uploaded certificates.
    CertificateKey(&'a ClusterId),
    /// The kubeconfig of an imported cluster.
    Credentials(&'a ClusterId),
    /// The secret part of a bootstrap token.
    BootstrapToken(&'a ClusterId, &'a TokenId),
    /// The objects of a cluster's add-on, by its name.
    Addon(&'a ClusterId, &'a str),
    /// The files that Muster manages on a cluster's nodes. The secret's revision is the number of
    /// the configuration generation that contains them.
    ManagedFiles(&'a ClusterId),
    /// The private key that decrypts an etcd snapshot, identified by cluster and key ID.
    SnapshotKey(&'a ClusterId, &'a str),
    /// The key of the content hashes of a cluster's managed files.
    FileHashKey(&'a ClusterId),
    /// The credentials for the BMC of a node name.
    Bmc(&'a ClusterId, &'a muster_state::NodeName),
    /// The OAuth client secret of an issuer, by the issuer's name.
    OidcClient(&'a str),
}

impl<'a> From<&'a SecretName> for Secret<'a> {
    fn from(name: &'a SecretName) -> Self {
        match name {
            SecretName::FleetKey(role) => Self::FleetKey(role),
            SecretName::ClusterKey(cluster, name) => Self::ClusterKey(cluster, name),
            SecretName::CertificateKey(cluster) => Self::CertificateKey(cluster),
            SecretName::Credentials(cluster) => Self::Credentials(cluster),
            SecretName::BootstrapToken(cluster, token) => Self::BootstrapToken(cluster, token),
            SecretName::Addon(cluster, name) => Self::Addon(cluster, name),
            SecretName::ManagedFiles(cluster, _) | SecretName::SnapshotFiles(cluster, _) => Self::ManagedFiles(cluster),
            SecretName::SnapshotKey(cluster, id) => Self::SnapshotKey(cluster, id),
            SecretName::StandbyKey(cluster, key) | SecretName::RestoreKey(cluster, key) => {
                Self::ClusterKey(cluster, key.private_file())
            }
            SecretName::OidcClient(name) => Self::OidcClient(name),
            SecretName::Bmc(cluster, name) => Self::Bmc(cluster, name),
            SecretName::FileHashKey(cluster) => Self::FileHashKey(cluster),
        }
    }
}

impl Secret<'_> {
    fn context(&self, revision: u64) -> SecretContext<'_> {
        let (cluster, kind, object) = match *self {
            Self::OidcClient(name) => ("", "oidc-client", name),
            Self::FleetKey(role) => ("", "fleet-key", role),
            Self::ClusterKey(cluster, name) => (cluster.as_str(), "cluster-key", name),
            Self::CertificateKey(cluster) => (cluster.as_str(), "certificate-key", "certificate-key"),
            Self::Credentials(cluster) => (cluster.as_str(), "credentials", "kubeconfig"),
            Self::BootstrapToken(cluster, token) => (cluster.as_str(), "bootstrap-token", token.as_str()),
            Self::Addon(cluster, name) => (cluster.as_str(), "add-on", name),
            Self::ManagedFiles(cluster) => (cluster.as_str(), "managed-files", "files"),
            Self::SnapshotKey(cluster, id) => (cluster.as_str(), "snapshot-key", id),
            Self::Bmc(cluster, name) => (cluster.as_str(), "bmc", name.as_str()),
            Self::FileHashKey(cluster) => (cluster.as_str(), "file-hash-key", "file-hash-key"),
        };
        SecretContext { cluster, kind, object, revision }
    }

    /// Encrypts `plain` as the given `revision` of this secret.
    pub fn seal(self, sealer: &Sealer, revision: u64, plain: &[u8]) -> anyhow::Result<SealedSecret> {
        let sealed =
            sealer.seal(&self.context(revision), plain).with_context(|| format!("encrypting the secret {self:?}"))?;
        Ok(SealedSecret { revision, sealed })
    }

    /// Decrypts the secret. If the plaintext will leave this server, first commit the `Release`
    /// command, which records the disclosure.
    pub fn open(self, sealer: &Sealer, secret: &SealedSecret) -> anyhow::Result<Zeroizing<Vec<u8>>> {
        sealer
            .open(&self.context(secret.revision), &secret.sealed)
            .with_context(|| format!("decrypting the secret {self:?}"))
    }

    /// Decrypts the secret and decodes it as UTF-8.
    pub fn open_text(self, sealer: &Sealer, secret: &SealedSecret) -> anyhow::Result<Zeroizing<String>> {
        let plain = self.open(sealer, secret)?;
        let text = std::str::from_utf8(&plain).with_context(|| format!("the secret {self:?} is not text"))?;
        Ok(Zeroizing::new(text.to_owned()))
    }
}
