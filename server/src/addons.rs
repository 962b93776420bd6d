//! Stores a cluster's add-ons encrypted, and turns them into the objects to apply
//! (docs/clusters/add-ons.md).

pub(crate) mod api;
pub(crate) mod kubernetes;
pub(crate) mod wire;

use aws_lc_rs::hmac;
use muster_kubeadm::addons::{
    Objects,
    object::{APPLIED, Object},
};
use muster_model::{ClusterSpec, enums::AddonMode};
use muster_state::{
    Digest,
    record::{Addon, Cluster},
};
use zeroize::Zeroizing;

use crate::context::{Server, sealed_secret::Secret};

/// Decrypts the objects of an add-on.
///
/// # Errors
/// Returns an error if this server has no data keys, or the objects cannot be decrypted.
pub(crate) fn open(server: &Server, cluster: &Cluster, addon: &Addon) -> anyhow::Result<Objects> {
    Ok(Objects::unpack(&open_packed(server, cluster, addon)?)?)
}

fn open_packed(server: &Server, cluster: &Cluster, addon: &Addon) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    Secret::Addon(&cluster.id, &addon.name).open(&server.keys()?.sealer, &addon.content.secret)
}

/// Hashes content that may be secret, with a key that does not change for the life of a cluster.
#[derive(Clone)]
pub(crate) struct Hasher(hmac::Key);

impl Hasher {
    pub(crate) fn of(server: &Server, cluster: &Cluster) -> anyhow::Result<Self> {
        let key = Secret::FileHashKey(&cluster.id).open(&server.keys()?.sealer, &cluster.file_hash_key)?;
        Ok(Self(hmac::Key::new(hmac::HMAC_SHA256, &key)))
    }

    pub(crate) fn digest(&self, content: &[u8]) -> Digest {
        let mut digest = Digest([0; 32]);
        digest.0.copy_from_slice(hmac::sign(&self.0, content).as_ref());
        digest
    }
}

/// The settings of an add-on that affect how its objects are applied.
#[derive(Clone)]
pub(crate) struct Settings {
    pub(crate) name: String,
    pub(crate) namespace: String,
    pub(crate) mode: AddonMode,
    pub(crate) is_chart: bool,
}

impl Settings {
    pub(crate) fn of(addon: &Addon) -> Self {
        let (name, content) = (addon.name.clone(), &addon.content);
        Self { name, namespace: content.namespace.clone(), mode: content.mode, is_chart: content.is_chart }
    }

    /// Returns the field manager. A bootstrap add-on gets that of its successor, which could otherwise
    /// neither change nor drop a field.
    pub(crate) fn manager(&self) -> &'static str {
        match self.mode {
            AddonMode::Managed => "muster",
            AddonMode::Bootstrap if self.is_chart => "helm",
            AddonMode::Bootstrap => "kubectl",
        }
    }
}

/// An add-on's objects as they are applied to one cluster.
pub(crate) struct Desired {
    pub(crate) settings: Settings,
    pub(crate) objects: Objects,
    /// The control plane endpoint, if the objects use it.
    endpoint: Option<String>,
    hasher: Hasher,
}

impl Desired {
    /// Resolves the placeholders in `objects`.
    ///
    /// # Errors
    /// Returns a message if a placeholder has no value.
    pub(crate) fn new(
        settings: Settings,
        objects: &Objects,
        (spec, endpoint): (&ClusterSpec, &str),
        hasher: Hasher,
    ) -> Result<Self, String> {
        let own = objects.uses_endpoint().then(|| endpoint.to_owned());
        Ok(Self { settings, objects: objects.resolve(spec, endpoint)?, endpoint: own, hasher })
    }

    /// Returns `object` in the form in which it is applied, with the hash of that form.
    pub(crate) fn prepare(&self, mut object: Object) -> Object {
        object.normalise();
        if self.settings.is_chart {
            object.assign_to_release(&self.settings.name, &self.settings.namespace);
        }
        self.endpoint.iter().for_each(|endpoint| object.restart_with_endpoint(endpoint));
        let digest = self.hasher.digest(Zeroizing::new(object.value.to_string()).as_bytes());
        object.annotate(APPLIED, &hex::encode(&digest.0[..16]));
        object
    }
}
