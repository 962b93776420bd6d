//! The agent's etcd client: member lists, member removal, versions and snapshots.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use muster_cluster::claim::word;
use muster_proto::etcd::cluster_client::ClusterClient;
use muster_proto::etcd::maintenance_client::MaintenanceClient;
use muster_proto::etcd::{MemberListRequest, MemberListResponse, MemberRemoveRequest, SnapshotRequest, StatusRequest};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio::io::AsyncWriteExt as _;
use tokio::time::timeout;
use tonic::transport::Channel;

use crate::client;
use crate::host::Host;
use crate::report::{EtcdMember, EtcdMembers};

const ADDRESS: &str = "127.0.0.1:2379";
const CA: &str = "/etc/kubernetes/pki/etcd/ca.crt";
const CERTIFICATE: &str = "/etc/kubernetes/pki/etcd/healthcheck-client.crt";
const KEY: &str = "/etc/kubernetes/pki/etcd/healthcheck-client.key";

/// A local etcd answers in milliseconds, unless it is holding an election.
const LIMIT: Duration = Duration::from_secs(5);

/// Why etcd could not be queried.
#[derive(Debug, thiserror::Error)]
pub enum EtcdError {
    /// Its certificates are missing: this machine is not a control plane with a local etcd.
    #[error("cannot read {path}: {source}")]
    Files {
        /// The certificate or key file of etcd.
        path: &'static str,
        /// The system's error.
        source: io::Error,
    },
    /// They are there and unusable.
    #[error("the etcd certificates of this machine cannot be used: {0}")]
    Certificates(String),
    /// It does not answer.
    #[error("the etcd of this machine does not answer: {0}")]
    Unreachable(String),
    /// A request to another member failed or timed out.
    #[error("{0}")]
    Request(String),
}

/// The members as the etcd of `host` lists them.
///
/// # Errors
/// [`EtcdError`].
pub async fn list_members(host: &dyn Host, linearizable: bool) -> Result<EtcdMembers, EtcdError> {
    ask_for_members(Arc::new(tls(host)?), linearizable).await.map(members)
}

/// Lists the members through the etcd at `endpoint` (`HOST:PORT`), with a linearizable read.
pub(crate) async fn list_members_at(host: &dyn Host, endpoint: &str) -> Result<EtcdMembers, EtcdError> {
    let list = |mut client: ClusterClient<Channel>| async move {
        client.member_list(MemberListRequest { linearizable: true }).await
    };
    request(endpoint, Arc::new(tls(host)?), list).await.map(members).map_err(EtcdError::Request)
}

/// Removes the member with this hexadecimal ID through the etcd at `endpoint`.
pub(crate) async fn remove_member(host: &dyn Host, endpoint: &str, id: &str) -> Result<(), EtcdError> {
    let id = u64::from_str_radix(id, 16).map_err(|_| EtcdError::Request(format!("invalid member ID {id:?}")))?;
    let remove =
        |mut client: ClusterClient<Channel>| async move { client.member_remove(MemberRemoveRequest { id }).await };
    request(endpoint, Arc::new(tls(host)?), remove).await.map(drop).map_err(EtcdError::Request)
}

/// Connects to `endpoint` and makes one request, within [`LIMIT`].
async fn request<T, F>(
    endpoint: &str,
    config: Arc<ClientConfig>,
    call: impl FnOnce(ClusterClient<Channel>) -> F,
) -> Result<T, String>
where
    F: Future<Output = Result<tonic::Response<T>, tonic::Status>>,
{
    let host = endpoint.rsplit_once(':').map_or(endpoint, |(host, _)| host).trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(|error| error.to_string())?;
    let exchange = async {
        let channel = client::connect(endpoint, name, config).await.map_err(|error| error.to_string())?;
        let response = call(ClusterClient::new(channel)).await.map_err(|status| status.message().to_owned())?;
        Ok(response.into_inner())
    };
    timeout(LIMIT, Box::pin(exchange)).await.unwrap_or_else(|_| Err(format!("no answer within {} s", LIMIT.as_secs())))
}

async fn ask_for_members(config: Arc<ClientConfig>, linearizable: bool) -> Result<MemberListResponse, EtcdError> {
    let list = |mut client: ClusterClient<Channel>| async move {
        client.member_list(MemberListRequest { linearizable }).await
    };
    request(ADDRESS, config, list).await.map_err(EtcdError::Unreachable)
}

/// The names of the other voters that can't answer for a quorum, each asked itself.
///
/// # Errors
/// [`EtcdError`].
pub(crate) async fn silent_members(host: &dyn Host) -> Result<Vec<String>, EtcdError> {
    let own = ask_for_members(Arc::new(tls(host)?), true).await;
    let own = own.map_err(|_| EtcdError::Unreachable("it does not run, or has no quorum".to_owned()))?;
    let own_id = own.header.map(|header| header.member_id);
    let mut silent = Vec::new();
    for member in own.members.into_iter().filter(|member| !member.is_learner && Some(member.id) != own_id) {
        let address = member.client_ur_ls.first().and_then(|url| url.strip_prefix("https://")).unwrap_or_default();
        if list_members_at(host, address).await.is_err() {
            silent.push(member.name);
        }
    }
    Ok(silent)
}

/// Returns the active alarms of the local etcd's cluster, such as `NOSPACE`.
///
/// # Errors
/// [`EtcdError`].
pub(crate) async fn alarms(host: &dyn Host) -> Result<Vec<String>, EtcdError> {
    let (config, name) = (Arc::new(tls(host)?), ServerName::from(std::net::IpAddr::from([127, 0, 0, 1])));
    let ask = async {
        let channel = client::connect(ADDRESS, name, config).await.ok()?;
        MaintenanceClient::new(channel).status(StatusRequest {}).await.ok()
    };
    let status = timeout(LIMIT, Box::pin(ask)).await.ok().flatten();
    let errors = status.ok_or_else(|| EtcdError::Unreachable("it gives no status".to_owned()))?.into_inner().errors;
    // An alarm reads `memberID:1 alarm:NOSPACE `.
    Ok(errors.iter().filter_map(|error| Some(word(error.split_once("alarm:")?.1.trim()))).collect())
}

/// Writes a snapshot of the etcd of `host` into `file`, unless it has more than `bytes_max`.
///
/// # Errors
/// A sentence.
pub(crate) async fn snapshot(host: &dyn Host, file: &mut tokio::fs::File, bytes_max: u64) -> Result<(), String> {
    let config = Arc::new(tls(host).map_err(|error| error.to_string())?);
    let name = ServerName::from(std::net::IpAddr::from([127, 0, 0, 1]));
    let channel = client::connect(ADDRESS, name, config).await.map_err(|error| error.to_string())?;
    let refused = |status: tonic::Status| format!("etcd gives no snapshot: {}", status.message());
    let unwritten = |error: io::Error| format!("cannot write the snapshot into the agent's directory: {error}");
    let mut client = MaintenanceClient::new(channel);
    let (mut pieces, mut bytes) = (client.snapshot(SnapshotRequest {}).await.map_err(refused)?.into_inner(), 0);
    while let Some(piece) = pieces.message().await.map_err(refused)? {
        bytes += piece.blob.len() as u64;
        let total = piece.remaining_bytes.saturating_add(bytes);
        if total > bytes_max {
            return Err(format!("the snapshot has {total} bytes, and the agent's directory has room for {bytes_max}"));
        }
        file.write_all(&piece.blob).await.map_err(unwritten)?;
    }
    file.flush().await.map_err(unwritten)
}

fn tls(host: &dyn Host) -> Result<ClientConfig, EtcdError> {
    let read = |path: &'static str| host.read(path).map_err(|source| EtcdError::Files { path, source });
    let unusable = |error: &dyn std::fmt::Display| EtcdError::Certificates(error.to_string());
    let mut roots = RootCertStore::empty();
    for ca in CertificateDer::pem_slice_iter(&read(CA)?) {
        roots.add(ca.map_err(|e| unusable(&e))?).map_err(|e| unusable(&e))?;
    }
    let chain: Vec<CertificateDer<'static>> =
        CertificateDer::pem_slice_iter(&read(CERTIFICATE)?).collect::<Result<_, _>>().map_err(|e| unusable(&e))?;
    let key = PrivateKeyDer::from_pem_slice(&read(KEY)?).map_err(|e| unusable(&e))?;
    let mut config = ClientConfig::builder_with_provider(muster_trust::provider())
        .with_safe_default_protocol_versions()
        .map_err(|e| unusable(&e))?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key)
        .map_err(|e| unusable(&e))?;
    config.alpn_protocols = vec![muster_trust::ALPN_H2.to_vec()];
    Ok(config)
}

fn members(answer: MemberListResponse) -> EtcdMembers {
    let member = |member: muster_proto::etcd::Member| EtcdMember {
        id: format!("{:x}", member.id),
        name: member.name,
        peer_urls: member.peer_ur_ls,
        learner: member.is_learner,
    };
    EtcdMembers {
        members: answer.members.into_iter().map(member).collect(),
        self_id: answer.header.map(|header| format!("{:x}", header.member_id)).unwrap_or_default(),
    }
}
