//! Kubernetes clusters and their permits.

use std::collections::{BTreeMap, BTreeSet};

use muster_cluster::{ClusterSpec, PermitKind};
use serde::{Deserialize, Serialize};

use super::{ClusterHealth, EtcdView, LinkStatus, Manifests, SealedSecret, Snapshots};
use crate::{ClusterId, NodeId, NodeName, TokenId};

/// Where a cluster's PKI comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Origin {
    /// Muster made it.
    Created,
    /// It was imported; the cluster existed before.
    Imported,
}

/// A replicated lock on such a step. It never expires: a silent holder keeps it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Permit {
    /// The node that holds the permit; `None` while it is free.
    pub holder: Option<NodeId>,
    /// Attempt of the holder for which it was granted.
    pub attempt: u32,
    /// When it was granted.
    pub since_ms: u64,
    /// How often it was granted.
    pub grants: u64,
    /// The holder failed and the machine is clean; evidence from etcd is still wanted before it
    /// moves on.
    pub evidence_wanted: bool,
    /// The sequence of the last event when evidence was asked for. A member list counts only if it
    /// was requested after that event.
    pub evidence_after: u64,
    /// The holder's machine was reset or its node was removed, so an unstarted member that it left
    /// in etcd may be removed.
    pub abandoned: bool,
    /// Where the holder's etcd would listen, as it was when the permit was granted: its node may be
    /// gone.
    pub addresses: Vec<String>,
}

/// A CA certificate and what it is called, for pins and expiry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CaCertificate {
    /// kubeadm's file name, e.g. `ca.crt`.
    pub name: String,
    /// PEM as it will lie on the machines.
    pub pem: String,
    /// `sha256:…` of each certificate in it.
    pub pins: Vec<String>,
    /// End of the first certificate's validity, milliseconds since the Unix epoch.
    pub not_after_ms: u64,
}

/// A Kubernetes cluster to be formed or extended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cluster {
    /// Its id; the cluster uid of associated data.
    pub id: ClusterId,
    /// What the operator wrote.
    pub spec: ClusterSpec,
    /// Grows with every change of the spec.
    pub revision: u64,
    /// Whether the cluster was created or imported.
    pub origin: Origin,
    /// When the record was made.
    pub created_ms: u64,
    /// Public certificates: `ca.crt`, `front-proxy-ca.crt`, `etcd/ca.crt`.
    pub certificates: Vec<CaCertificate>,
    /// Public half of the service-account key, PEM.
    pub service_account_public: String,
    /// Private keys by kubeadm's file name, sealed; without `ca.key` the CA is external.
    pub keys: BTreeMap<String, SealedSecret>,
    /// The certificate key (32 bytes) of the present join window, sealed.
    pub certificate_key: SealedSecret,
    /// When `kubeadm-certs` was last uploaded under that key; 0: never, or it is to be gone.
    pub certificates_uploaded_ms: u64,
    /// The join window has ended, and `kubeadm-certs` may still be in the cluster: the leader
    /// deletes it.
    pub certificates_ending: bool,
    /// The token made with the cluster, which `kubeadm init` creates.
    pub first_token: Option<TokenId>,
    /// Serial steps.
    pub permits: BTreeMap<PermitKind, Permit>,
    /// `kubeadm init` has succeeded, or the cluster existed before.
    pub initialised: bool,
    /// How the link to its API was last.
    pub link: Option<LinkStatus>,
    /// What the leader last observed of its components.
    pub health: ClusterHealth,
    /// The leader has installed its own RBAC and that of joining nodes.
    pub rbac_installed: bool,
    /// The members of its etcd, once they have been observed.
    pub etcd: Option<EtcdView>,
    /// The rate limit of events about its certificate requests.
    pub requests_told: Option<RequestsTold>,
    /// The API credentials of a cluster that was imported with a kubeconfig.
    pub credentials: Option<Credentials>,
    /// Why no control plane can be added, in a sentence. Empty if one can.
    pub workers_only: String,
    /// Objects that Muster applies to it. Read them with [`Cluster::manifests`].
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub manifests: Option<Manifests>,
    /// Muster has made the bindings for operators' certificates. If somebody deletes them, Muster
    /// makes them again only when an administrator asks.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub operators_bound: bool,
    /// The names that no machine gets by claiming them.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub past_names: PastNames,
    /// When it was checked that what was set is still so.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub upkeep: super::ClusterUpkeep,
    /// Its upgrade, and what drains and reboots need to know of it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub maintenance: super::maintenance::ClusterMaintenance,
    /// The snapshots of its etcd.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub snapshots: Snapshots,
    /// The control planes whose renewal of certificates was asked for or begun, and has not
    /// succeeded yet.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub renewals: BTreeMap<NodeId, Renewal>,
}

/// A counter for the rate-limited events about certificate requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RequestsTold {
    /// When the current interval began, in milliseconds since 1970.
    pub since_ms: u64,
    /// The number of those events in it.
    pub count: u32,
}

/// A renewal that a control plane still needs, whatever the ends of its certificates are: one that
/// stopped half-way may have left new files, and programs that still use the old ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Renewal {
    /// A user has requested it, so it runs during a pause too.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub requested: bool,
    /// Until then it may run beside control planes that are down, in milliseconds since 1970.
    pub forced_until_ms: u64,
    /// Failures in a row.
    pub failures: u32,
    /// It is not tried again before this time, in milliseconds since 1970. `u64::MAX`: not until a
    /// user requests it.
    pub retry_at_ms: u64,
    /// Why it has failed last; empty if it has not.
    pub problem: String,
}

/// The names of a cluster's removed nodes, and those for which join lines were made.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PastNames {
    /// At most [`PAST_NAMES_MAX`](crate::limits::PAST_NAMES_MAX). None is ever taken out.
    pub names: BTreeSet<NodeName>,
    /// Some are missing: there were too many, or the state comes from a backup.
    pub incomplete: bool,
}

impl Cluster {
    /// `kubeadm-certs` is there under the present certificate key, and stays for long enough to
    /// join with it.
    #[must_use]
    pub fn has_certificates(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.certificates_uploaded_ms) < crate::limits::CERTIFICATES_FRESH_MS
    }

    /// Whether Muster has removed the cluster's automatic approval of renewals. Its kubelets'
    /// certificates then expire without Muster.
    pub fn needs_muster_for_renewals(&self) -> bool {
        self.initialised && self.origin == Origin::Created && self.spec.csr_approval().is_musters()
    }

    /// Whether Muster can certify operators for its API: it is up, and its CA's key is here.
    pub fn issues_certificates(&self) -> bool {
        self.initialised && self.keys.contains_key("ca.key")
    }

    /// The permit of that kind.
    pub fn permit(&self, kind: PermitKind) -> Permit {
        self.permits.get(&kind).cloned().unwrap_or_default()
    }
}

/// Credentials from a kubeconfig. They take the place of the CA key, with which the leader issues
/// its own certificate in other clusters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Credentials {
    /// The sealed kubeconfig, reduced to one server with its CA and one user with inline
    /// credentials. Its revision grows with each replacement.
    pub secret: SealedSecret,
    /// host:port of its server.
    pub server: String,
    /// Common name of its client certificate; empty for a token, which tells nothing of whose it
    /// is.
    pub user: String,
    /// End of its client certificate's validity, milliseconds since the Unix epoch; `None` for a
    /// token, whose end is not known.
    pub not_after_ms: Option<u64>,
}
