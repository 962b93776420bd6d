//! The agent's clients of the Kubernetes API, etcd and Muster's servers.

pub(crate) mod addresses;
pub mod api;
pub mod connection;
pub mod etcd;
pub(crate) mod files;
pub mod kubelet_signer;
mod machine;
pub(crate) mod open_copy;
pub(crate) mod snapshot_copy;
pub(crate) mod upload;

use std::sync::Arc;

use async_trait::async_trait;
use muster_model::Cause;
use muster_model::etcd::EtcdReport;

use crate::host::Host;
use crate::report::{EtcdMembers, Failure};
use api::{KubeletListener, Request, Response};
use etcd::{Compaction, EtcdError};

/// A [`Host`] that also reaches its cluster's API server and etcd, with the credentials on its disk.
///
/// The default method implementations are intended for test fakes.
#[async_trait]
pub trait ClusterHost: Host {
    /// Sends a request to the API server in the given kubeconfig, using its client certificate.
    /// HTTP error statuses are returned as responses. Times out after 15 seconds.
    async fn api_request(&self, kubeconfig: &str, _request: &Request) -> Result<Response, Failure> {
        Err(Failure::untouched(Cause::ApiServerUnreachable, format!("no route to the server of {kubeconfig}")))
    }

    /// Requests `/configz` from the local kubelet, as its own Node. HTTP error statuses are returned as responses.
    async fn kubelet_configuration(&self, _listener: &KubeletListener) -> Result<Response, String> {
        Err("this machine has no kubelet".to_owned())
    }

    /// Returns the revision of the local etcd member.
    async fn etcd_revision(&self) -> Result<u64, EtcdError> {
        Err(EtcdError::Unreachable("this machine has no etcd".to_owned()))
    }

    /// Compacts etcd, and waits until the local member has freed the space.
    async fn compact_etcd(&self, _compaction: Compaction) -> Result<(), EtcdError> {
        Err(EtcdError::Unreachable("this machine has no etcd".to_owned()))
    }

    /// Defragments the local etcd member, which serves no request meanwhile.
    async fn defragment_etcd(&self) -> Result<(), EtcdError> {
        Err(EtcdError::Unreachable("this machine has no etcd".to_owned()))
    }

    /// Disarms the cluster's `NOSPACE` alarms.
    async fn disarm_etcd_no_space(&self) -> Result<(), EtcdError> {
        Err(EtcdError::Unreachable("this machine has no etcd".to_owned()))
    }

    /// Compacts and defragments an etcd whose only member is local, and disarms its `NOSPACE` alarms.
    async fn clear_etcd_no_space(&self) -> Result<(), EtcdError> {
        self.compact_etcd(Compaction::AllHistory).await?;
        self.defragment_etcd().await?;
        self.disarm_etcd_no_space().await
    }

    /// Returns the names of the other voting etcd members that cannot serve a linearizable read.
    async fn silent_etcd_members(&self) -> Result<Vec<String>, EtcdError> {
        Ok(Vec::new())
    }

    /// Lists the etcd members and queries the status of each. Takes less than 8 seconds. Fails only
    /// if this machine's static Pod cannot be queried or, without one, no endpoint of its API server.
    async fn etcd_report(&self) -> Result<EtcdReport, EtcdError> {
        Err(EtcdError::Unreachable("this machine has no etcd".to_owned()))
    }

    /// Lists the etcd members through the local etcd. A `linearizable` read requires a quorum.
    async fn etcd_members(&self, linearizable: bool) -> Result<EtcdMembers, EtcdError>;

    /// Lists the members through the etcd at `endpoint` (`HOST:PORT`), with a linearizable read.
    async fn etcd_members_at(&self, endpoint: &str) -> Result<EtcdMembers, EtcdError> {
        Err(EtcdError::Request(format!("no route to {endpoint}")))
    }

    /// Transfers etcd's leadership to a healthy voter if the local member has it. Returns that
    /// voter's name, or `None` if the local member is not the leader.
    async fn move_etcd_leader(&self) -> Result<Option<String>, EtcdError> {
        Ok(None)
    }

    /// Removes the member with this hexadecimal ID through the etcd at `endpoint`.
    async fn remove_etcd_member(&self, endpoint: &str, _id: &str) -> Result<(), EtcdError> {
        Err(EtcdError::Request(format!("no route to {endpoint}")))
    }
}

/// A shared handle to a [`ClusterHost`].
pub type SharedHost = Arc<dyn ClusterHost>;
