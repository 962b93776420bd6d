//! Client certificates of nodes and users, for raw clients.

use anyhow::{Context as _, Result};
use muster_proto::enrolment::v1::Issued;
use muster_proto::join::v1::join_service_client::JoinServiceClient;
use muster_proto::join::v1::{RenewRequest, RenewResponse};
use muster_trust::{TlsIdentity, sealing::SealingPrivateKey};
use rcgen::KeyPair;
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use super::{Applicant, Listener, connect, with_timeout};
use crate::Server;

/// A node's key with its certificate.
pub struct Certified {
    /// The node's ID.
    pub node_id: String,
    /// The generation number of the node's identity.
    pub generation: u64,
    /// The DER certificate chain, leaf first.
    pub chain: Vec<Vec<u8>>,
    key_der: Vec<u8>,
}

impl Certified {
    /// Combines `key` with the certificate issued for it.
    pub fn new(key: &KeyPair, issued: &Issued) -> Self {
        Self {
            node_id: issued.node_id.clone(),
            generation: issued.generation,
            chain: issued.certificate_chain.clone(),
            key_der: key.serialized_der().to_vec(),
        }
    }

    /// Returns the node's credentials after a renewal for `key`.
    pub fn renewed(&self, key: &KeyPair, answer: &RenewResponse) -> Self {
        Self {
            node_id: self.node_id.clone(),
            generation: answer.generation,
            chain: answer.certificate_chain.clone(),
            key_der: key.serialized_der().to_vec(),
        }
    }

    /// Returns the certificate chain and key for TLS client authentication.
    pub fn tls(&self) -> TlsIdentity {
        let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(self.key_der.clone()));
        TlsIdentity { chain: self.chain.iter().cloned().map(CertificateDer::from).collect(), key }
    }

    /// Requests a renewed certificate for the key of `next`. The inner result is the server's
    /// response.
    ///
    /// # Errors
    /// Fails if the server is unreachable.
    pub async fn renew(&self, server: &Server, next: &Applicant) -> Result<Result<RenewResponse, tonic::Status>> {
        self.renew_with(server, next.request()?).await
    }

    /// Requests a renewed certificate with an arbitrary signing request.
    ///
    /// # Errors
    /// See [`Certified::renew`].
    pub async fn renew_with(&self, server: &Server, csr_der: Vec<u8>) -> Result<Result<RenewResponse, tonic::Status>> {
        let channel = connect(server, Listener::Nodes, Some(self.tls())).await?;
        // A repeated request must have the same sealing key. No test opens a payload with it.
        let sealing = SealingPrivateKey::from_bytes(&[self.generation.to_le_bytes(); 4].concat())?;
        let sealing_public_key = sealing.public().as_bytes().to_vec();
        let request = RenewRequest { csr_der, generation: self.generation, device_key: None, sealing_public_key };
        let mut client = JoinServiceClient::new(channel);
        let answer = with_timeout("a renewal", client.renew(request)).await?;
        Ok(answer.map(tonic::Response::into_inner))
    }
}

/// Loads the TLS identity of the local administrator that the server created on its first start.
///
/// # Errors
/// Fails if the certificate or key cannot be read.
pub fn user(server: &Server) -> Result<TlsIdentity> {
    let config = server.user_config();
    let directory = config.parent().context("a context file has a parent directory")?;
    let chain = CertificateDer::pem_file_iter(directory.join("local.crt"))?.collect::<Result<Vec<_>, _>>()?;
    Ok(TlsIdentity { chain, key: PrivateKeyDer::from_pem_file(directory.join("local.key"))? })
}
