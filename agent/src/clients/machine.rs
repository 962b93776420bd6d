//! The [`ClusterHost`] implementation for the real machine.

use async_trait::async_trait;
use muster_model::etcd::EtcdReport;

use super::ClusterHost;
use super::api::{self, KubeletListener, Request, Response};
use super::etcd::{self, Compaction, EtcdError};
use crate::host::RealHost;
use crate::report::{EtcdMembers, Failure};

#[async_trait]
impl ClusterHost for RealHost {
    async fn api_request(&self, kubeconfig: &str, request: &Request) -> Result<Response, Failure> {
        api::send(self, kubeconfig, None, request).await
    }

    async fn kubelet_configuration(&self, listener: &KubeletListener) -> Result<Response, String> {
        api::kubelet_configuration(self, listener).await
    }

    async fn etcd_revision(&self) -> Result<u64, EtcdError> {
        etcd::revision(self).await
    }

    async fn compact_etcd(&self, compaction: Compaction) -> Result<(), EtcdError> {
        etcd::compact(self, compaction).await
    }

    async fn defragment_etcd(&self) -> Result<(), EtcdError> {
        etcd::defragment(self).await
    }

    async fn disarm_etcd_no_space(&self) -> Result<(), EtcdError> {
        etcd::disarm_no_space(self).await
    }

    async fn silent_etcd_members(&self) -> Result<Vec<String>, EtcdError> {
        etcd::unhealthy_voters(self).await
    }

    async fn etcd_report(&self) -> Result<EtcdReport, EtcdError> {
        etcd::report(self).await
    }

    async fn etcd_members(&self, linearizable: bool) -> Result<EtcdMembers, EtcdError> {
        etcd::list_members(self, linearizable).await
    }

    async fn etcd_members_at(&self, endpoint: &str) -> Result<EtcdMembers, EtcdError> {
        etcd::list_members_at(self, endpoint).await
    }

    async fn move_etcd_leader(&self) -> Result<Option<String>, EtcdError> {
        etcd::move_leader(self).await
    }

    async fn remove_etcd_member(&self, endpoint: &str, id: &str) -> Result<(), EtcdError> {
        etcd::remove_member(self, endpoint, id).await
    }
}
