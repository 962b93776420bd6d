//! Requests the kubelet's client certificate from a server.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use muster_proto::join::v1::IssueKubeletCertificateRequest;
use muster_proto::join::v1::join_service_client::JoinServiceClient;
use tokio::time::timeout;
use tonic::Status;

use crate::etcd_backup::upload::Upload;

/// The request timeout. It allows 1 second for a commit on a slow disk, and a few more for a leader
/// election.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Obtains a kubelet client certificate signed by the cluster's CA.
#[async_trait]
pub trait KubeletSigner: fmt::Debug + Send + Sync {
    /// Returns the certificate (DER) for a PKCS#10 request (DER) made in this join attempt.
    ///
    /// # Errors
    /// `ALREADY_EXISTS` if a Ready Node has this node's name. Any other refusal or transport error.
    async fn sign(&self, attempt: u32, csr_der: Vec<u8>) -> Result<Vec<u8>, Status>;
}

#[async_trait]
impl KubeletSigner for Upload {
    async fn sign(&self, attempt: u32, csr_der: Vec<u8>) -> Result<Vec<u8>, Status> {
        let request = IssueKubeletCertificateRequest { attempt, csr_der };
        let mut client = JoinServiceClient::new(self.channel.clone());
        let response = timeout(TIMEOUT, client.issue_kubelet_certificate(request)).await;
        Ok(response.map_err(|_| Status::deadline_exceeded("the server did not answer"))??.into_inner().certificate_der)
    }
}
