//! Kubernetes clusters and their locks.

pub mod api_access;
pub mod condition;

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{ClusterSpec, LockKind};
use serde::{Deserialize, Serialize};

use crate::maintenance;
use crate::record::{Addon, ClusterHealth, EtcdView, LinkStatus, SealedSecret, Snapshots};
use crate::{ClusterId, NodeId, NodeName, TokenId};

/// Whether a cluster and its PKI were created by Muster or imported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Origin {
    /// Muster created the cluster.
    Created,
    /// The cluster already existed and was imported.
    Imported,
}

/// A replicated lock on a join step (`kubeadm init` or joining etcd) that only one node may run at
/// a time. The lock never expires, even if its holder is unreachable.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterLock {
    /// The node that holds the lock; `None` while it is free.
    pub holder: Option<NodeId>,
    /// The number of the holder's join attempt for which the lock was granted.
    pub attempt: u32,
    /// When the lock was granted, in Unix milliseconds.
    pub since_ms: u64,
    /// The number of times that the lock has been granted.
    pub grants: u64,
    /// Whether Muster must check etcd for a leftover learner before it releases this lock. Set if
    /// the holder's join ended before its etcd member became a voter.
    pub etcd_check_requested: bool,
    /// The sequence number of the latest event when `etcd_check_requested` was set. The lock is
    /// released only on the basis of an etcd member list that was fetched after that event.
    pub evidence_after: u64,
    /// Whether the lock holder was reset or removed. If so, Muster may remove its unstarted etcd
    /// learner.
    pub abandoned: bool,
    /// The addresses on which the holder's etcd would listen. They are copied here when the lock is
    /// granted, because the holder's node record may be removed later.
    pub addresses: Vec<String>,
}

/// One of a cluster's CA certificate files, with its public key hashes and expiry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CaCertificate {
    /// kubeadm's file name, e.g. `ca.crt`.
    pub name: String,
    /// The PEM content, as written to the machines.
    pub pem: String,
    /// The `sha256:…` pin of each certificate in the file.
    pub pins: Vec<String>,
    /// The expiry of the first certificate, in Unix milliseconds.
    pub not_after_ms: u64,
}

/// A Kubernetes cluster that Muster creates or adds nodes to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cluster {
    /// The cluster ID, which is also part of the associated data of its sealed secrets.
    pub id: ClusterId,
    /// The cluster spec, as written by the user.
    pub spec: ClusterSpec,
    /// The spec's revision, which increases with every change.
    pub revision: u64,
    /// The versions (generations) of the cluster's configuration: the one that is rolled out, and
    /// any that are pending.
    pub configuration: crate::record::Configuration,
    /// Whether the cluster was created or imported.
    pub origin: Origin,
    /// When the record was created, in Unix milliseconds.
    pub created_ms: u64,
    /// The CA certificates: `ca.crt`, `front-proxy-ca.crt` and `etcd/ca.crt`.
    pub certificates: Vec<CaCertificate>,
    /// The service account public key, as PEM.
    pub service_account_public: String,
    /// The cluster's encrypted private keys, by kubeadm file name. If `ca.key` is absent, the
    /// cluster uses an external CA.
    pub keys: BTreeMap<String, SealedSecret>,
    /// The 32-byte key with which kubeadm encrypts the `kubeadm-certs` Secret for joining
    /// control-plane nodes (`--certificate-key`). Stored encrypted.
    pub certificate_key: SealedSecret,
    /// The key of the managed files' content hashes, sealed. It never changes, so that a fleet that is
    /// restored from any backup recognises what the nodes run.
    pub file_hash_key: SealedSecret,
    /// When the `kubeadm-certs` Secret was last uploaded, in Unix milliseconds. 0 if no upload uses
    /// the current kubeadm certificate key, or if the Secret is about to be deleted.
    pub certificates_uploaded_ms: u64,
    /// Whether the leader must still delete the `kubeadm-certs` Secret, which no joining
    /// control-plane node needs any more.
    pub certificates_ending: bool,
    /// The bootstrap token that was generated with the cluster. `kubeadm init` creates the token's
    /// Secret.
    pub first_token: Option<TokenId>,
    /// The locks for join steps that only one node may run at a time.
    pub locks: BTreeMap<LockKind, ClusterLock>,
    /// Whether `kubeadm init` has succeeded, or the cluster already existed.
    pub initialised: bool,
    /// The last known status of the leader's connection to the cluster's API.
    pub link: Option<LinkStatus>,
    /// The health of the cluster's components, as last observed by the leader.
    pub health: ClusterHealth,
    /// Whether the leader has installed the RBAC objects for itself and for joining nodes.
    pub rbac_installed: bool,
    /// The cluster's etcd members, once they have been observed.
    pub etcd: Option<EtcdView>,
    /// The rate limiter for events about the cluster's CSRs.
    pub csr_events: Option<CsrEventCounter>,
    /// The API credentials of a cluster that was imported with a kubeconfig.
    pub credentials: Option<Credentials>,
    /// The reason why no new control-plane node can join. Empty if one can. Existing control-plane
    /// nodes can be adopted in either case.
    pub workers_only: String,
    /// The add-ons, in the order in which they are applied.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub addons: Vec<Addon>,
    /// The number of changes to `addons`.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub addons_revision: u64,
    /// The digest of the users that the cluster's role bindings last named.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub user_bindings: Option<crate::Digest>,
    /// Whether Muster manages role bindings for its users in this cluster.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub users_bound: bool,
    /// Previously used node names. A new machine is not automatically given one of these names,
    /// even if it reports that name as its hostname.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub past_names: PastNames,
    /// The virtual IPs of earlier specs that control planes may still have to hold.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub former_virtual_ips: BTreeSet<std::net::IpAddr>,
    /// The timestamps of the cluster's drift checks.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub drift: crate::record::ClusterDrift,
    /// The state of the cluster's upgrade, drains and reboots.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub maintenance: maintenance::record::ClusterMaintenance,
    /// The cluster's etcd snapshots.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub snapshots: Snapshots,
    /// The identity of the data in the cluster's etcd.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub etcd_data: crate::record::EtcdData,
    /// The running restore from an etcd snapshot, or else the last one.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub restore: Option<crate::record::Restore>,
    /// The Node objects that the leader must delete. A name is removed once the API confirms that
    /// the Node is gone, and a machine with that name does not begin its join before that.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub nodes_to_delete: BTreeSet<NodeName>,
    /// The removed control-plane nodes that may still be etcd members, oldest first.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub removed_members: Vec<crate::record::PossibleMember>,
    /// When the leader last deleted each Node, in Unix milliseconds. A restore from an older snapshot
    /// brings the Node back. Entries that are older than every snapshot are pruned.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub deleted_nodes: BTreeMap<NodeName, u64>,
    /// The certificate renewals that were requested or started and have not succeeded yet, by
    /// control-plane node.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub renewals: BTreeMap<NodeId, Renewal>,
    /// The rotations of the cluster's signing keys.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub pki: Box<crate::ca_rotation::record::Pki>,
    /// The BMCs and fences of the machines that have any, by node name.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub machines: BTreeMap<NodeName, crate::power::record::Machine>,
}

/// A counter that rate-limits events about CSRs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CsrEventCounter {
    /// When the current interval began, in Unix milliseconds.
    pub since_ms: u64,
    /// The number of events in the current interval.
    pub count: u32,
}

/// A pending certificate renewal of a control-plane node. Expiry dates alone cannot show that a
/// renewal is complete, because components may still be using the old certificates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Renewal {
    /// Whether a user requested the certificate renewal, in which case it runs even while the
    /// cluster is paused.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub requested: bool,
    /// The time until which the renewal may run while other control-plane nodes are down, in Unix
    /// milliseconds.
    pub forced_until_ms: u64,
    /// When a user last requested the renewal, in Unix milliseconds. Earlier failures cause no backoff.
    pub requested_ms: u64,
}

/// The names of a cluster's removed nodes, and the names that join commands were issued for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PastNames {
    /// The names, at most [`PAST_NAMES_MAX`](crate::limits::PAST_NAMES_MAX). Names are never
    /// removed.
    pub names: BTreeSet<NodeName>,
    /// Whether `names` may lack some previously used node names, because it is full or the state
    /// was restored from a backup.
    pub incomplete: bool,
    /// The names whose kubelet certificates are not renewed unless a node has the name again, each with
    /// the time of its node's removal in Unix milliseconds. Beyond
    /// [`PAST_NAMES_MAX`](crate::limits::PAST_NAMES_MAX), the oldest are dropped.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub revoked: BTreeMap<NodeName, u64>,
}

impl Cluster {
    /// Checks whether `kubeadm-certs` was uploaded with the current certificate key and remains
    /// valid long enough for a join.
    #[must_use]
    pub fn has_certificates(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.certificates_uploaded_ms) < crate::limits::CERTIFICATES_FRESH_MS
    }

    /// Checks whether kubelet certificate renewals depend on Muster to approve their CSRs, because
    /// Kubernetes' automatic approval is disabled.
    pub fn needs_muster_for_renewals(&self) -> bool {
        self.initialised && self.origin == Origin::Created && self.spec.csr_approval().is_handled_by_muster()
    }

    /// Returns the imported kubeconfig if the leader authenticates with it, instead of its own certificates.
    pub fn active_credentials(&self) -> Option<&Credentials> {
        self.credentials.as_ref().filter(|credentials| !credentials.is_superseded)
    }

    /// Checks whether Muster can issue user certificates for the cluster's API: the cluster is
    /// initialised and Muster has its CA key.
    pub fn issues_certificates(&self) -> bool {
        self.initialised && self.keys.contains_key("ca.key")
    }

    /// Returns the stored lock of the given kind, or a free one if it was never granted.
    pub fn lock(&self, kind: LockKind) -> ClusterLock {
        self.locks.get(&kind).cloned().unwrap_or_default()
    }
}

/// API credentials from a kubeconfig. If a cluster has these, the leader uses them instead of
/// issuing itself a client certificate with the cluster's CA key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Credentials {
    /// The sealed kubeconfig, reduced to one server with its CA and one user with inline
    /// credentials. Its revision grows with each replacement.
    pub secret: SealedSecret,
    /// The `host:port` of the kubeconfig's server.
    pub server: String,
    /// The common name of the client certificate. Empty for a bearer token, which does not identify
    /// its user.
    pub user: String,
    /// The expiry of the client certificate, in Unix milliseconds. `None` for a bearer token, whose
    /// expiry is unknown.
    pub not_after_ms: Option<u64>,
    /// Whether Muster uses only the kubeconfig's server, because the CA key was imported with it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_superseded: bool,
}
