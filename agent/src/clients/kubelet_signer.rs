//! Requests the kubelet's client certificate from a server.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use muster_proto::join::v1::IssueKubeletCertificateRequest;
use muster_proto::join::v1::join_service_client::JoinServiceClient;
use tokio::time::timeout;
use tonic::Status;

use super::upload::Upload;

/// The timeout for requesting a kubelet certificate. It allows for a Raft leader election and a
/// commit on a slow disk.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Obtains a kubelet client certificate signed by the cluster's CA.
#[async_trait]
pub trait KubeletSigner: fmt::Debug + Send + Sync {
    /// Sends the CSR `csr_der` to a Muster server and returns the signed kubelet certificate (DER).
    /// `attempt` is the number of this machine's current attempt to join the cluster.
    ///
    /// # Errors
    /// Returns `ALREADY_EXISTS` if a Ready Node already has this node's name. Returns another
    /// status if the server refuses the request or cannot be reached.
    async fn sign(&self, attempt: u32, csr_der: Vec<u8>) -> Result<Vec<u8>, Status>;
}

#[async_trait]
impl KubeletSigner for Upload {
    async fn sign(&self, attempt: u32, csr_der: Vec<u8>) -> Result<Vec<u8>, Status> {
        let request = IssueKubeletCertificateRequest { attempt, csr_der };
        let mut client = JoinServiceClient::new(self.channel.clone());
        let response = timeout(TIMEOUT, client.issue_kubelet_certificate(request)).await;
        Ok(response.map_err(|_| Status::deadline_exceeded("the CSR request timed out"))??.into_inner().certificate_der)
    }
}
