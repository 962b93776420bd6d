//! The agent's etcd client: member lists, member removal, status and snapshots.

mod access;

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use muster_model::address::Address;
use muster_model::etcd::{EtcdReport, MemberReport};
use muster_proto::etcd::cluster_client::ClusterClient;
use muster_proto::etcd::kv_client::KvClient;
use muster_proto::etcd::maintenance_client::MaintenanceClient;
use muster_proto::etcd::{
    AlarmRequest, CompactionRequest, DefragmentRequest, Member, MemberListRequest, MemberListResponse,
    MemberRemoveRequest, MoveLeaderRequest, RangeRequest, SnapshotRequest, StatusRequest, StatusResponse,
};
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::io::AsyncWriteExt as _;
use tokio::time::timeout;
use tonic::transport::Channel;

use super::addresses::etcd_address;
use super::connection;
use crate::host::Host;
use crate::report::{EtcdMember, EtcdMembers};

pub(crate) use access::Access;

/// The request timeout. A local etcd responds within milliseconds, except during an election.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for a status request to one etcd member. It must be short enough for
/// [`Host::etcd_report`] to finish within 8 seconds.
const STATUS_TIMEOUT: Duration = Duration::from_millis(2500);

/// The timeout for compacting or defragmenting a database of several GB.
const DEFRAGMENT_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// The key in which the API servers publish the revision of their last compaction
/// (k8s.io/apiserver, pkg/storage/etcd3/compact.go).
const COMPACTOR_KEY: &str = "compact_rev_key";
/// The values of etcd's enums `AlarmAction` and `AlarmType` (api/etcdserverpb/rpc.proto).
const ALARM_GET: i32 = 0;
const ALARM_DEACTIVATE: i32 = 2;
const ALARM_NO_SPACE: i32 = 1;

/// An error while querying etcd.
#[derive(Debug, thiserror::Error)]
pub enum EtcdError {
    /// An etcd certificate or key cannot be read, usually because this machine is not a
    /// control-plane node with a local etcd.
    #[error("cannot read {path}: {source}")]
    Files {
        /// The path of the certificate or key file.
        path: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The etcd certificates exist but are invalid.
    #[error("the etcd certificates of this machine cannot be used: {0}")]
    Certificates(String),
    /// The local etcd member does not respond.
    #[error("the local etcd does not answer: {0}")]
    Unreachable(String),
    /// The machine has no etcd static Pod, and its API server gives no way to reach etcd.
    #[error("Muster cannot connect to etcd: {0}")]
    NoAccess(String),
    /// A request to a remote etcd member failed or timed out.
    #[error("{0}")]
    Request(String),
}

/// Lists the etcd members through the local etcd of `host`. If `linearizable` is set, the request
/// succeeds only if etcd has a quorum.
///
/// # Errors
/// Returns an [`EtcdError`] if the client certificates are unusable or etcd does not respond.
pub async fn list_members(host: &dyn Host, linearizable: bool) -> Result<EtcdMembers, EtcdError> {
    request_member_list(host, linearizable).await.map(members)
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

/// Transfers leadership from the local member to a healthy voter. Implements
/// [`Host::move_etcd_leader`].
pub(crate) async fn move_leader(host: &dyn Host) -> Result<Option<String>, EtcdError> {
    let config = Arc::new(tls(host)?);
    let query = async {
        let mut client = MaintenanceClient::new(connect(&etcd_address(host), config).await?);
        let status = client.status(StatusRequest {}).await.map_err(|status| status.message().to_owned())?;
        Ok((client, status.into_inner()))
    };
    let answer = timeout(REQUEST_TIMEOUT, Box::pin(query)).await.unwrap_or_else(|_| Err("no answer".to_owned()));
    let (mut client, status) = answer.map_err(EtcdError::Unreachable)?;
    if status.member_id() != Some(status.leader) {
        return Ok(None);
    }
    let mut problem = "no other voter is healthy".to_owned();
    for member in successors(request_member_list(host, false).await?.members, status.leader) {
        let address = member.client_ur_ls.first().and_then(|url| url.strip_prefix("https://")).unwrap_or_default();
        if list_members_at(host, address).await.is_err() {
            continue;
        }
        match timeout(REQUEST_TIMEOUT, Box::pin(client.move_leader(MoveLeaderRequest { target_id: member.id }))).await {
            Ok(Ok(_)) => return Ok(Some(member.name)),
            Ok(Err(status)) => status.message().clone_into(&mut problem),
            Err(_) => problem = format!("{} did not take over", member.name),
        }
    }
    Err(EtcdError::Request(problem))
}

/// Returns the voters that may replace the `leader`, the best first.
///
/// Control planes usually restart in the order of their names, so the one before the leader has just restarted, and
/// restarts again as late as possible. Without one, the last is best. etcd's own choice is the member that has been
/// connected longest, which restarts next.
fn successors(mut members: Vec<Member>, leader: u64) -> Vec<Member> {
    members.sort_by(|one, other| other.name.cmp(&one.name));
    let own = members.iter().position(|member| member.id == leader);
    members.rotate_left(own.unwrap_or_default());
    members.retain(|member| !member.is_learner && member.id != leader);
    members
}

async fn connect(endpoint: &str, config: Arc<ClientConfig>) -> Result<Channel, String> {
    let host = endpoint.rsplit_once(':').map_or(endpoint, |(host, _)| host).trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(|error| error.to_string())?;
    connection::connect(endpoint, name, config).await.map_err(|error| error.to_string())
}

/// Connects to `endpoint` and makes one request, within [`REQUEST_TIMEOUT`].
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
    timeout(REQUEST_TIMEOUT, Box::pin(exchange))
        .await
        .unwrap_or_else(|_| Err(format!("no answer within {} s", REQUEST_TIMEOUT.as_secs())))
}

async fn request_member_list(host: &dyn Host, linearizable: bool) -> Result<MemberListResponse, EtcdError> {
    let list = |mut client: ClusterClient<Channel>| async move {
        client.member_list(MemberListRequest { linearizable }).await
    };
    request(&etcd_address(host), Arc::new(tls(host)?), list).await.map_err(EtcdError::Unreachable)
}

/// Returns the names of the other voting members that cannot serve a linearizable read. Each member
/// is queried directly.
///
/// # Errors
/// Fails if the client certificates are unusable, or the local member is down or has no quorum.
pub(crate) async fn unhealthy_voters(host: &dyn Host) -> Result<Vec<String>, EtcdError> {
    if !Access::find(host)?.is_static_pod {
        let all = Box::pin(report(host)).await?;
        return unhealthy_elsewhere(host, all);
    }
    let own = request_member_list(host, true).await.map_err(|error| match error {
        EtcdError::Unreachable(_) => EtcdError::Unreachable("it is not running or has no quorum".to_owned()),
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

/// Returns the names of the voters on other machines that do not respond or have no leader.
fn unhealthy_elsewhere(host: &dyn Host, report: EtcdReport) -> Result<Vec<String>, EtcdError> {
    if !report.has_quorum {
        return Err(EtcdError::Request("etcd has no quorum".to_owned()));
    }
    let is_own = |member: &MemberReport| {
        let mut peers = member.peer_urls.iter().filter_map(|url| Address::of_url(url)?.host().parse::<IpAddr>().ok());
        peers.any(|address| host.has_address(address))
    };
    let is_healthy = |member: &MemberReport| member.status.as_ref().is_some_and(|status| status.has_leader);
    let unhealthy = report.members.into_iter().filter(|it| !it.learner && !is_healthy(it) && !is_own(it));
    Ok(unhealthy.map(|member| member.name).collect())
}

/// Asks all endpoints for the member list, and returns the first that responds, with its list.
async fn first_member_list(
    access: &Access,
    config: &Arc<ClientConfig>,
    linearizable: bool,
) -> Result<(String, MemberListResponse), EtcdError> {
    let mut requests = FuturesUnordered::new();
    for endpoint in access.endpoints.clone() {
        let config = config.clone();
        requests.push(async move {
            let list = |mut client: ClusterClient<Channel>| async move {
                client.member_list(MemberListRequest { linearizable }).await
            };
            let answer = request(&endpoint, config, list).await;
            (endpoint, answer)
        });
    }
    let mut errors = BTreeSet::new();
    while let Some((endpoint, answer)) = requests.next().await {
        match answer {
            Ok(list) => return Ok((endpoint, list)),
            Err(why) if access.is_static_pod => return Err(EtcdError::Unreachable(why)),
            Err(why) => errors.insert(if why.starts_with(&endpoint) { why } else { format!("{endpoint}: {why}") }),
        };
    }
    Err(EtcdError::Request(format!(
        "no etcd endpoint of the API server answers: {}",
        Vec::from_iter(errors).join("; ")
    )))
}

/// Lists the etcd members and queries the status of each. Implements [`Host::etcd_report`].
pub(crate) async fn report(host: &dyn Host) -> Result<EtcdReport, EtcdError> {
    let access = Access::find(host)?;
    let config = access.tls(host)?;
    // Run both reads concurrently: without a quorum, the linearizable read blocks until its
    // timeout.
    let (linearizable, cached) =
        tokio::join!(first_member_list(&access, &config, true), first_member_list(&access, &config, false));
    let has_quorum = linearizable.is_ok();
    let (_, list) = linearizable.or(cached)?;
    let queries = status_addresses(access, &list).into_iter().map(|address| query_status(address, config.clone()));
    let statuses = join_all(queries).await;
    let members = list.members.into_iter().map(|member| {
        let status = statuses.iter().flatten().find(|status| status.member_id() == Some(member.id));
        member.into_report(status)
    });
    Ok(EtcdReport { has_quorum, members: members.collect() })
}

/// Returns each `HOST:PORT` at which a member in `list` may respond. An endpoint may be a load balancer, and a member
/// may advertise an address that this machine cannot reach.
fn status_addresses(access: Access, list: &MemberListResponse) -> BTreeSet<String> {
    let local_id = list.header.map(|header| header.member_id).filter(|_| access.is_static_pod);
    let others = list.members.iter().filter(|member| Some(member.id) != local_id);
    let advertised = others.filter_map(|member| member.client_ur_ls.first()?.strip_prefix("https://"));
    advertised.map(str::to_owned).chain(access.endpoints).collect()
}

/// Returns the revision of the local member. Implements [`Host::etcd_revision`].
pub(crate) async fn revision(host: &dyn Host) -> Result<u64, EtcdError> {
    let config = Arc::new(tls(host)?);
    let query = async {
        let mut client = MaintenanceClient::new(connect(&etcd_address(host), config).await?);
        let status = client.status(StatusRequest {}).await.map_err(|status| status.message().to_owned())?;
        let revision = status.into_inner().header.and_then(|header| header.revision.try_into().ok());
        revision.ok_or_else(|| "its status has no revision".to_owned())
    };
    let answer = timeout(REQUEST_TIMEOUT, Box::pin(query)).await;
    answer.unwrap_or_else(|_| Err("the status request timed out".to_owned())).map_err(EtcdError::Unreachable)
}

/// The history that a compaction discards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compaction {
    /// What the API servers' compactor has discarded, which leaves them the last 5 minutes. If it has not run yet,
    /// all history.
    AsApiServers,
    /// Everything but the current revision. Clients whose watches are behind then list again.
    AllHistory,
}

/// Runs `work` on a connection to the local member, within [`DEFRAGMENT_TIMEOUT`].
async fn maintain<F>(host: &dyn Host, work: impl FnOnce(Channel) -> F) -> Result<(), EtcdError>
where
    F: Future<Output = Result<(), tonic::Status>>,
{
    let config = Arc::new(tls(host)?);
    let exchange = async {
        let channel = connect(&etcd_address(host), config).await?;
        work(channel).await.map_err(|status| status.message().to_owned())
    };
    let outcome = timeout(DEFRAGMENT_TIMEOUT, Box::pin(exchange)).await;
    let timed_out = |_| Err(format!("no answer within {} s", DEFRAGMENT_TIMEOUT.as_secs()));
    outcome.unwrap_or_else(timed_out).map_err(EtcdError::Request)
}

/// Compacts etcd, and waits until the local member has freed the space.
pub(crate) async fn compact(host: &dyn Host, compaction: Compaction) -> Result<(), EtcdError> {
    let work = |channel: Channel| async move {
        let mut client = KvClient::new(channel);
        // The key is never written: the API servers elect their compactor by its version.
        let read = RangeRequest { key: COMPACTOR_KEY.as_bytes().to_vec(), ..RangeRequest::default() };
        let answer = client.range(read).await?.into_inner();
        let published = answer.kvs.first().and_then(|it| str::from_utf8(&it.value).ok()?.parse::<i64>().ok());
        let published = published.filter(|revision| *revision > 0 && compaction == Compaction::AsApiServers);
        let revision = published.unwrap_or(answer.header.unwrap_or_default().revision);
        // etcd rejects a revision that is compacted already, but only once that compaction has finished.
        match client.compact(CompactionRequest { revision, physical: true }).await {
            Err(status) if status.code() != tonic::Code::OutOfRange => Err(status),
            _ => Ok(()),
        }
    };
    maintain(host, work).await
}

/// Defragments the local member, which serves no request meanwhile.
pub(crate) async fn defragment(host: &dyn Host) -> Result<(), EtcdError> {
    let work = |channel: Channel| async move {
        MaintenanceClient::new(channel).defragment(DefragmentRequest {}).await.map(drop)
    };
    maintain(host, work).await
}

/// Disarms the `NOSPACE` alarms of all members.
pub(crate) async fn disarm_no_space(host: &dyn Host) -> Result<(), EtcdError> {
    let work = |channel: Channel| async move {
        let mut client = MaintenanceClient::new(channel);
        // An alarm from a snapshot names a member of the old cluster.
        let list = AlarmRequest { action: ALARM_GET, member_id: 0, alarm: ALARM_NO_SPACE };
        for raised in client.alarm(list).await?.into_inner().alarms {
            client.alarm(AlarmRequest { action: ALARM_DEACTIVATE, member_id: raised.member_id, ..list }).await?;
        }
        Ok::<(), tonic::Status>(())
    };
    maintain(host, work).await
}

/// Returns an active alarm that any member reports, such as `NOSPACE`.
pub(crate) fn alarm(report: &EtcdReport) -> Option<&String> {
    report.members.iter().find_map(|member| member.status.as_ref()?.alarms.first())
}

async fn query_status(address: String, config: Arc<ClientConfig>) -> Option<StatusResponse> {
    let query = async {
        let channel = connect(&address, config).await.ok()?;
        MaintenanceClient::new(channel).status(StatusRequest {}).await.ok()
    };
    timeout(STATUS_TIMEOUT, Box::pin(query)).await.ok().flatten().map(tonic::Response::into_inner)
}

/// Streams a snapshot into `file`: of the static Pod of `host`, or else of a member that has a quorum.
///
/// # Errors
/// Returns a message if etcd fails, the snapshot exceeds `bytes_max`, or the file cannot be
/// written.
pub(crate) async fn snapshot(host: &dyn Host, file: &mut tokio::fs::File, bytes_max: u64) -> Result<(), String> {
    let access = Access::find(host).map_err(|error| error.to_string())?;
    let config = access.tls(host).map_err(|error| error.to_string())?;
    let endpoint = match access.is_static_pod {
        true => etcd_address(host),
        false => first_member_list(&access, &config, true).await.map_err(|error| error.to_string())?.0,
    };
    let channel = connect(&endpoint, config).await?;
    let refused = |status: tonic::Status| format!("etcd snapshot request failed: {}", status.message());
    let unwritten = |error: io::Error| format!("cannot write the snapshot to the agent's state directory: {error}");
    let mut client = MaintenanceClient::new(channel);
    let (mut pieces, mut bytes) = (client.snapshot(SnapshotRequest {}).await.map_err(refused)?.into_inner(), 0);
    while let Some(piece) = pieces.message().await.map_err(refused)? {
        bytes += piece.blob.len() as u64;
        let total = piece.remaining_bytes.saturating_add(bytes);
        if total > bytes_max {
            return Err(format!(
                "the snapshot needs {total} bytes, but only {bytes_max} are available in the agent's state directory"
            ));
        }
        file.write_all(&piece.blob).await.map_err(unwritten)?;
    }
    file.flush().await.map_err(unwritten)
}

fn tls(host: &dyn Host) -> Result<ClientConfig, EtcdError> {
    Access::of_static_pod(host).read_files(host)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leadership_moves_to_the_voter_that_restarts_again_last() {
        let member = |id| Member { id, name: format!("cp{id}"), is_learner: id == 4, ..Member::default() };
        let order =
            |leader| Vec::from_iter(successors([2, 4, 1, 3].map(member).to_vec(), leader).iter().map(|it| it.id));
        assert_eq!([order(1), order(2), order(3)], [[3, 2], [1, 3], [2, 1]]);
    }
}
