//! What really runs, whatever Muster's records say: the machines, their files and etcd.

use muster_model::{
    configuration::{
        NodeConfiguration, Settings,
        encryption::{Encryption, FLAG},
        files::ManagedFile,
    },
    etcd::DataIdentity,
};
use serde_json::{Value, json};

use super::agent::Task;
use super::*;
use muster_server::maintenance::encryption::Contents;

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
    /// A sysctl of all hosts, or 0 without host settings. A node has it in [`Disk::host`] instead.
    pub(super) sysctl: u64,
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
            sysctl: 0,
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
        spec.host.sysctls = if self.sysctl == 0 { Value::Null } else { json!({ "vm.a": self.sysctl }) };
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
    pub(super) fn with_new_key(&self, number: u32) -> Self {
        self.with_keys(&[vec![new_key(number)], self.keys()].concat())
    }

    pub(super) fn parse_encryption(&self) -> Encryption {
        Encryption::parse(&serde_json::from_str(&self.encryption).unwrap()).unwrap()
    }
}

pub(super) fn new_key(number: u32) -> Key {
    (format!("key{number}"), format!("{number:032}"))
}

/// The content of etcd.
#[derive(Clone, Debug, Default)]
pub(super) struct Data {
    /// The UID of the namespace `kube-system`.
    pub(super) uid: u32,
    /// The keys with which at least one stored Secret is encrypted.
    pub(super) objects: BTreeSet<Key>,
    /// The names of the cordoned Nodes.
    pub(super) cordons: BTreeSet<String>,
}

impl Data {
    pub(super) fn identity(&self) -> DataIdentity {
        DataIdentity { kube_system_uid: self.uid.to_string(), ..DataIdentity::default() }
    }
}

/// A problem of one machine, which lasts until [`Op::Heal`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    PoweredOff,
    /// Its agent cannot reach Muster. Everything else runs.
    Disconnected,
    NotReady,
    /// A PodDisruptionBudget protects its Pods.
    BlockedDrain,
    /// A PodDisruptionBudget protects its Pods while the next machine is not Ready. This is no fault, and never ends.
    NeedsNextNode,
    /// It is not Ready until its kubelet restarts. Nobody does that by hand while Muster is asked to.
    HungKubelet,
    /// It cannot boot from the network.
    NoNetworkBoot,
    /// Its next job fails and rolls back, unless that is a download or a snapshot. This ends the fault.
    FailingJob,
    /// The new API server fails the next trial start on it. This ends the fault.
    FailingTrial,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Certificates {
    #[default]
    Valid,
    Due,
    /// The control plane is down until they are renewed.
    Expired,
}

/// What a machine has on its disk, apart from its operating system.
#[derive(Clone, Debug, Default)]
pub(super) struct Disk {
    /// Whether its kubelet starts, and on a control plane also its static Pods.
    pub(super) has_joined: bool,
    /// Whether a removal has stopped its API server.
    pub(super) has_left: bool,
    /// Whether a restored etcd has started without it.
    pub(super) is_superseded: bool,
    /// The ID of the etcd member whose data it holds.
    pub(super) member: Option<String>,
    pub(super) content: ClusterFile,
    /// The value of its sysctl, and the digest of its host settings.
    pub(super) host: (u64, String),
    /// The agent's record of what it has applied.
    pub(super) applied: NodeConfiguration,
    /// The number of updates that have changed its content.
    pub(super) updates: u32,
    pub(super) kubelet_version: String,
    pub(super) api_server_version: String,
    pub(super) certificates: Certificates,
    /// Whether kubeadm has dropped a CA from its kubeconfigs.
    pub(super) lacks_ca: bool,
    pub(super) kubelet_expired: bool,
    pub(super) trust: Trust,
}

#[derive(Clone)]
pub(super) struct Machine {
    /// The ID of its last node record, which may be gone.
    pub(super) id: NodeId,
    pub(super) name: String,
    pub(super) address: String,
    pub(super) is_control_plane: bool,
    pub(super) faults: BTreeSet<Fault>,
    pub(super) disk: Disk,
    /// Whether it has booted from the network, so that nothing on its disk runs.
    pub(super) runs_from_memory: bool,
    pub(super) boots: u32,
    /// The number of ticks until its firmware has started its operating system.
    pub(super) booting: u8,
    /// The job that its agent runs.
    pub(super) task: Option<Task>,
    /// The number of ticks until the components that a job has stopped run again.
    pub(super) downtime: u8,
    /// The number of Pods that a drain has evicted since it was last schedulable.
    pub(super) evicted: u32,
    pub(super) evicted_ms: u64,
}

impl Machine {
    pub(super) fn new(node: &Node, address: String) -> Self {
        Self {
            id: node.id.clone(),
            name: node.label(),
            address,
            is_control_plane: node.is_control_plane(),
            faults: BTreeSet::new(),
            disk: Disk::default(),
            runs_from_memory: false,
            boots: 0,
            booting: 0,
            task: None,
            downtime: 0,
            evicted: 0,
            evicted_ms: 0,
        }
    }

    pub(super) fn is_off(&self) -> bool {
        self.faults.contains(&Fault::PoweredOff)
    }

    pub(super) fn lose_power(&mut self) {
        self.faults.insert(Fault::PoweredOff);
        self.faults.remove(&Fault::HungKubelet);
        (self.task, self.downtime, self.booting, self.boots) = (None, 0, 0, self.boots + 1);
    }

    /// Checks whether no fault keeps its agent from Muster.
    pub(super) fn is_reachable(&self) -> bool {
        !self.is_off() && self.booting == 0 && !self.faults.contains(&Fault::Disconnected)
    }

    pub(super) fn is_connected(&self) -> bool {
        self.is_reachable() && !self.task.as_ref().is_some_and(Task::reboots)
    }

    /// Checks whether it has joined, and runs from its disk whenever it is on.
    pub(super) fn is_member(&self) -> bool {
        self.disk.has_joined && !self.runs_from_memory
    }

    /// Checks whether its kubelet runs, and on a control plane also its static Pods.
    pub(super) fn is_up(&self) -> bool {
        self.is_member()
            && !self.is_off()
            && self.downtime == 0
            && self.booting == 0
            && self.disk.certificates != Certificates::Expired
            && !self.disk.trust.is_isolated
    }

    pub(super) fn is_ready(&self) -> bool {
        self.is_up()
            && !self.faults.contains(&Fault::NotReady)
            && !self.faults.contains(&Fault::HungKubelet)
            && !self.disk.kubelet_expired
            && !self.disk.trust.is_cut_off
    }

    pub(super) fn has_api_server(&self) -> bool {
        self.is_control_plane && self.is_up() && !self.disk.has_left
    }

    /// Checks whether the machine has the parts of `file` that apply to its role.
    pub(super) fn has(&self, file: &ClusterFile) -> bool {
        let own = &self.disk.content;
        let has_content = if self.is_control_plane {
            *own == ClusterFile { sysctl: 0, ..file.clone() }
        } else {
            own.max_pods == file.max_pods
        };
        has_content && self.disk.host.0 == file.sysctl
    }

    pub(super) fn write_key(&self) -> Option<Key> {
        self.has_api_server().then(|| self.disk.content.keys().remove(0))
    }

    pub(super) fn can_read(&self, data: &Data) -> bool {
        !self.has_api_server() || data.objects.is_subset(&self.disk.content.keys().into_iter().collect())
    }
}

impl Model {
    /// Returns the machine that holds the data of the etcd member `id`.
    pub(super) fn host_of(&self, id: &str) -> Option<&Machine> {
        self.machines.iter().find(|it| it.disk.member.as_deref() == Some(id))
    }

    pub(super) fn is_healthy(&self, member: &EtcdMember) -> bool {
        self.host_of(&member.id).is_some_and(Machine::is_up)
    }

    /// Checks whether etcd lists the member whose data is on the disk of machine `at`.
    pub(super) fn is_etcd_member(&self, at: usize) -> bool {
        self.world.etcd.iter().any(|it| self.machines[at].disk.member.as_ref() == Some(&it.id))
    }

    pub(super) fn healthy_members(&self) -> usize {
        self.world.etcd.iter().filter(|it| self.is_healthy(it)).count()
    }

    pub(super) fn has_quorum(&self) -> bool {
        2 * self.healthy_members() > self.world.etcd.len()
    }

    pub(super) fn is_cordoned(&self, at: usize) -> bool {
        self.data.cordons.contains(&self.machines[at].name)
    }
}
