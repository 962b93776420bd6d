//! The agent's etcd client: member lists, member removal, status and snapshots.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use muster_cluster::etcd::{EtcdReport, MemberReport};
use muster_proto::etcd::cluster_client::ClusterClient;
use muster_proto::etcd::maintenance_client::MaintenanceClient;
use muster_proto::etcd::{
    Member, MemberListRequest, MemberListResponse, MemberRemoveRequest, SnapshotRequest, StatusRequest,
};
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::io::AsyncWriteExt as _;
use tokio::time::timeout;
use tonic::transport::Channel;

use crate::client;
use crate::host::Host;
use crate::kubeadm::etcd_address;
use crate::report::{EtcdMember, EtcdMembers};

const CA: &str = "/etc/kubernetes/pki/etcd/ca.crt";
const CERTIFICATE: &str = "/etc/kubernetes/pki/etcd/healthcheck-client.crt";
const KEY: &str = "/etc/kubernetes/pki/etcd/healthcheck-client.key";

/// A local etcd answers in milliseconds, unless it is holding an election.
const LIMIT: Duration = Duration::from_secs(5);
/// The timeout of a member's status. With [`LIMIT`] for the list, a report takes under 8 seconds.
const STATUS_TIMEOUT: Duration = Duration::from_millis(2500);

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
    ask_for_members(host, linearizable).await.map(members)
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

async fn connect(endpoint: &str, config: Arc<ClientConfig>) -> Result<Channel, String> {
    let host = endpoint.rsplit_once(':').map_or(endpoint, |(host, _)| host).trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(|error| error.to_string())?;
    client::connect(endpoint, name, config).await.map_err(|error| error.to_string())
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
    let exchange = async {
        let channel = connect(endpoint, config).await?;
        let response = call(ClusterClient::new(channel)).await.map_err(|status| status.message().to_owned())?;
        Ok(response.into_inner())
    };
    timeout(LIMIT, Box::pin(exchange)).await.unwrap_or_else(|_| Err(format!("no answer within {} s", LIMIT.as_secs())))
}

async fn ask_for_members(host: &dyn Host, linearizable: bool) -> Result<MemberListResponse, EtcdError> {
    let list = |mut client: ClusterClient<Channel>| async move {
        client.member_list(MemberListRequest { linearizable }).await
    };
    request(&etcd_address(host), Arc::new(tls(host)?), list).await.map_err(EtcdError::Unreachable)
}

/// The names of the other voters that can't answer for a quorum, each asked itself.
///
/// # Errors
/// [`EtcdError`].
pub(crate) async fn silent_members(host: &dyn Host) -> Result<Vec<String>, EtcdError> {
    let own = ask_for_members(host, true).await.map_err(|error| match error {
        EtcdError::Unreachable(_) => EtcdError::Unreachable("it does not run, or has no quorum".to_owned()),
        other => other,
    })?;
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

/// Implements [`Host::etcd_report`].
pub(crate) async fn report(host: &dyn Host) -> Result<EtcdReport, EtcdError> {
    let config = Arc::new(tls(host)?);
    // Both at once, because without a quorum the linearizable read only ends at its timeout.
    let (linearizable, local) = tokio::join!(ask_for_members(host, true), ask_for_members(host, false));
    let (has_quorum, local_address) = (linearizable.is_ok(), etcd_address(host));
    let list = linearizable.or(local)?;
    let local_id = list.header.map(|header| header.member_id);
    let members = list.members.into_iter().map(|member| {
        let advertised = member.client_ur_ls.first().and_then(|url| url.strip_prefix("https://")).map(str::to_owned);
        let address = if Some(member.id) == local_id { Some(local_address.clone()) } else { advertised };
        member_report(member, address, config.clone())
    });
    Ok(EtcdReport { has_quorum, members: join_all(members).await })
}

/// Returns an active alarm that any member reports, such as `NOSPACE`.
pub(crate) fn alarm(report: &EtcdReport) -> Option<&String> {
    report.members.iter().find_map(|member| member.status.as_ref()?.alarms.first())
}

async fn member_report(member: Member, address: Option<String>, config: Arc<ClientConfig>) -> MemberReport {
    let query = async {
        let channel = connect(&address?, config).await.ok()?;
        MaintenanceClient::new(channel).status(StatusRequest {}).await.ok()
    };
    let status = timeout(STATUS_TIMEOUT, Box::pin(query)).await.ok().flatten();
    member.into_report(status.as_ref().map(tonic::Response::get_ref))
}

/// Writes a snapshot of the etcd of `host` into `file`, unless it has more than `bytes_max`.
///
/// # Errors
/// A sentence.
pub(crate) async fn snapshot(host: &dyn Host, file: &mut tokio::fs::File, bytes_max: u64) -> Result<(), String> {
    let config = Arc::new(tls(host).map_err(|error| error.to_string())?);
    let channel = connect(&etcd_address(host), config).await?;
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
    client::mutual_tls(&read(CA)?, &read(CERTIFICATE)?, &read(KEY)?).map_err(EtcdError::Certificates)
}

fn members(answer: MemberListResponse) -> EtcdMembers {
    let member = |member: Member| EtcdMember {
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
