//! What really runs, whatever Muster's records say: the machines' files and the data in etcd.

use muster_cluster::configuration::{
    NodeConfiguration, Settings,
    encryption::{Encryption, FLAG},
    files::ManagedFile,
};
use serde_json::{Value, json};

use super::*;
use crate::maintenance::encryption::Contents;

const PATH: &str = "/etc/kubernetes/encryption/config.json";

/// The name and the secret of an `aescbc` key.
pub(super) type Key = (String, String);

/// The variable parts of a cluster file, or of a node's files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ClusterFile {
    /// The text of the `EncryptionConfiguration`.
    pub(super) encryption: String,
    /// The API server's `--v`.
    pub(super) verbosity: u64,
    /// The kubelet's `maxPods`.
    pub(super) max_pods: u64,
}

impl ClusterFile {
    /// Returns what a node gets from a generation with these settings and files.
    pub(super) fn of(settings: &Settings, contents: &Contents) -> Self {
        let mut flags = settings.cluster["apiServer"]["extraArgs"].as_array().unwrap().iter();
        let verbosity = flags.find(|flag| flag["name"] == "v").unwrap()["value"].as_str();
        Self {
            encryption: contents[PATH].to_string(),
            verbosity: verbosity.unwrap().parse().unwrap(),
            max_pods: settings.kubelet["maxPods"].as_u64().unwrap() - 1,
        }
    }

    /// Writes this file's settings into `spec`, and returns the content of its managed files.
    pub(super) fn render(&self, spec: &mut ClusterSpec) -> Contents {
        let directory = "/etc/kubernetes/encryption";
        spec.kubeadm.cluster = json!({ "apiServer": {
            "extraArgs": [{ "name": "v", "value": self.verbosity.to_string() }, { "name": FLAG, "value": PATH }],
            "extraVolumes": [{ "name": "encryption", "hostPath": directory, "mountPath": directory }],
        } });
        spec.kubeadm.kubelet = json!({ "maxPods": self.max_pods + 1 });
        spec.files = vec![ManagedFile { path: PATH.into(), source: "config.json".into(), ..ManagedFile::default() }];
        Contents::from([(PATH.to_owned(), self.encryption.clone().into())])
    }

    /// Returns the keys in order, without using Muster's parser. An API server encrypts with the first.
    pub(super) fn keys(&self) -> Vec<Key> {
        let config: Value = serde_json::from_str(&self.encryption).unwrap_or_default();
        let providers = config["resources"][0]["providers"].as_array().into_iter().flatten();
        let keys = providers.flat_map(|provider| provider["aescbc"]["keys"].as_array().unwrap());
        keys.map(|key| (key["name"].as_str().unwrap().into(), key["secret"].as_str().unwrap().into())).collect()
    }

    pub(super) fn with_keys(&self, keys: &[Key]) -> Self {
        let keys: Value = keys.iter().map(|(name, secret)| json!({ "name": name, "secret": secret })).collect();
        let config = json!({
            "apiVersion": "apiserver.config.k8s.io/v1",
            "kind": "EncryptionConfiguration",
            "resources": [{ "resources": ["secrets"], "providers": [{ "aescbc": { "keys": keys } }] }],
        });
        Self { encryption: config.to_string(), ..self.clone() }
    }

    /// Returns this file with a new key for encryption.
    pub(super) fn with_new_key(&self, number: u8) -> Self {
        self.with_keys(&[vec![new_key(number)], self.keys()].concat())
    }

    pub(super) fn parse_encryption(&self) -> Encryption {
        Encryption::parse(&serde_json::from_str(&self.encryption).unwrap()).unwrap()
    }
}

pub(super) fn new_key(number: u8) -> Key {
    (format!("key{number}"), format!("{number:032}"))
}

/// The content of etcd.
#[derive(Clone, Debug, Default)]
pub(super) struct Data {
    /// The keys with which at least one stored Secret is encrypted.
    pub(super) objects: BTreeSet<Key>,
    /// The names of the cordoned Nodes.
    pub(super) cordons: BTreeSet<String>,
}

#[derive(Clone)]
pub(super) struct Machine {
    pub(super) id: NodeId,
    pub(super) is_control_plane: bool,
    pub(super) is_connected: bool,
    /// Whether its kubelet runs, and on a control plane also its API server.
    pub(super) is_running: bool,
    pub(super) content: ClusterFile,
    /// The agent's record of what it has applied.
    pub(super) applied: NodeConfiguration,
    /// The number of updates that have changed its content.
    pub(super) updates: u32,
}

impl Machine {
    pub(super) fn new(node: &Node) -> Self {
        Self {
            id: node.id.clone(),
            is_control_plane: node.is_control_plane(),
            is_connected: true,
            is_running: false,
            content: ClusterFile::default(),
            applied: NodeConfiguration::default(),
            updates: 0,
        }
    }

    pub(super) fn has_api_server(&self) -> bool {
        self.is_control_plane && self.is_running
    }

    /// Checks whether the machine has the parts of `file` that apply to its role.
    pub(super) fn has(&self, file: &ClusterFile) -> bool {
        if self.is_control_plane { self.content == *file } else { self.content.max_pods == file.max_pods }
    }

    pub(super) fn write_key(&self) -> Option<Key> {
        self.has_api_server().then(|| self.content.keys().remove(0))
    }

    pub(super) fn can_read(&self, data: &Data) -> bool {
        !self.has_api_server() || data.objects.is_subset(&self.content.keys().into_iter().collect())
    }
}
