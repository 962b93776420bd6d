//! An etcd API client that lists members with their status, removes members and scans values. Every
//! call has a timeout.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use http::Uri;
use muster_model::etcd::{EtcdReport, MemberReport};
use muster_proto::{
    Connector,
    etcd::{
        Member, MemberListRequest, MemberRemoveRequest, RangeRequest, RangeResponse, StatusRequest, StatusResponse,
        cluster_client::ClusterClient, kv_client::KvClient, maintenance_client::MaintenanceClient,
    },
};
use muster_state::limits;
use parking_lot::Mutex;
use tokio::time::timeout;
use tonic::{
    Code, Status,
    transport::{Channel, Endpoint},
};
use zeroize::Zeroizing;

use crate::kubernetes::route::{ConnectError, Destination, Dialer, Evidence, Stream, Target};

/// The timeout for one call. etcd itself stops waiting for a quorum after a few seconds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);
/// The maximum response size: about 10 times the size of a list of 64 members with long names.
pub(super) const RESPONSE_BYTES_MAX: usize = 256 * 1024;
/// The maximum size of one page of a scan. By default, etcd limits a single value to 1.5 MiB.
const PAGE_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The maximum number of values in one page of a scan. Typical objects fill a quarter of a page.
const PAGE_VALUES_MAX: i64 = 512;
/// The maximum number of client URLs to try per member.
const URLS_TRIED: usize = 2;

/// The error returned when removing an etcd member fails.
#[derive(Debug, thiserror::Error)]
pub(super) enum EtcdError {
    /// No member gave a usable response. A retry may succeed.
    #[error("{0}")]
    Unreachable(String),
    /// etcd rejected the request. A retry will not help.
    #[error("{0}")]
    Refused(String),
}

/// A client for one cluster's etcd, valid for the lifetime of one client certificate.
pub(super) struct Client {
    dialer: Dialer,
    /// The most recent member list.
    members: Vec<Member>,
    /// The etcd member that last returned a member list confirmed by a quorum.
    quorate: Option<Destination>,
    /// Open connections. Locked only for a map operation, never across an await.
    channels: Mutex<BTreeMap<Destination, Channel>>,
}

type Statuses = Vec<(Destination, Result<StatusResponse, ConnectError>)>;

impl Client {
    pub(super) fn new(dialer: Dialer) -> Self {
        Self { dialer, members: Vec::new(), quorate: None, channels: Mutex::default() }
    }

    /// Lists etcd's members and queries the status of each. The list is linearizable if etcd has a
    /// quorum. If no known member responds, the addresses in `seeds` are tried.
    ///
    /// # Errors
    /// If no member list can be fetched, returns each failed attempt's node name and error.
    pub(super) async fn observe(&mut self, seeds: &[Destination]) -> Result<EtcdReport, Vec<(String, ConnectError)>> {
        let mut statuses = Statuses::new();
        self.query_statuses(self.members.iter().filter_map(|it| destination(it, seeds)).collect(), &mut statuses).await;
        // Control planes first: an endpoint is rarely a member, and may only time out.
        for is_node in [true, false] {
            if statuses.iter().all(|(_, status)| status.is_err()) {
                let seeds = seeds.iter().filter(|seed| seed.node_name.is_empty() != is_node);
                self.query_statuses(seeds.cloned().collect(), &mut statuses).await;
            }
        }
        let Some((members, quorate)) = self.list(&mut statuses).await else {
            return Err(statuses.into_iter().filter_map(|(it, status)| Some((it.node_name, status.err()?))).collect());
        };
        let new = members.iter().filter(|member| status_of(member, &statuses).is_none());
        self.query_statuses(new.filter_map(|member| destination(member, seeds)).collect(), &mut statuses).await;
        self.channels.lock().retain(|open, _| statuses.iter().any(|(queried, _)| queried == open));
        let report = |member: &Member| {
            let own = destination(member, seeds);
            let error = statuses.iter().find(|(it, _)| Some(it) == own.as_ref()).and_then(|(_, it)| it.as_ref().err());
            let outage = error.filter(|it| it.evidence == Evidence::Down).map(|it| it.message.clone());
            MemberReport {
                outage: outage.unwrap_or_default(),
                ..member.clone().into_report(status_of(member, &statuses))
            }
        };
        let reports = members.iter().map(report).collect();
        (self.members, self.quorate) = (members, quorate);
        Ok(EtcdReport { has_quorum: self.quorate.is_some(), members: reports })
    }

    /// Checks on a new connection whether a member answers this client. With TLS 1.3, a server refuses a
    /// client's certificate only after the client has completed the handshake.
    pub(super) async fn is_accepted(&self, destination: &Destination) -> Result<bool, ConnectError> {
        let stream = self.dialer.dial(destination).await?;
        let status = async {
            let mut client =
                MaintenanceClient::new(open(stream).await.ok()?).max_decoding_message_size(RESPONSE_BYTES_MAX);
            client.status(StatusRequest {}).await.ok()
        };
        timeout(REQUEST_TIMEOUT, Box::pin(status))
            .await
            .map(|it| it.is_some())
            .map_err(|_| failure(destination, "request timed out"))
    }

    /// Queries the status of each destination that is not yet in `statuses`.
    async fn query_statuses(&self, mut destinations: Vec<Destination>, statuses: &mut Statuses) {
        destinations.retain(|destination| statuses.iter().all(|(queried, _)| queried != destination));
        let asking = destinations.into_iter().map(|destination| async move {
            let status = |channel| async move {
                MaintenanceClient::new(channel)
                    .max_decoding_message_size(RESPONSE_BYTES_MAX)
                    .status(StatusRequest {})
                    .await
            };
            // A cached connection may have been closed along with its tunnel, so retry once.
            let was_open = self.channels.lock().contains_key(&destination);
            let mut answer = self.call(&destination, status).await;
            if was_open && matches!(answer, Ok(Err(_))) {
                answer = self.call(&destination, status).await;
            }
            let answer = answer.and_then(|answer| answer.map_err(|status| failure(&destination, status.message())));
            (destination, answer)
        });
        statuses.extend(join_all(asking).await);
    }

    /// Fetches etcd's member list, trying a linearizable read first. If that read succeeds, also
    /// returns the member that served it. Records each member's failure in `statuses`.
    async fn list(&self, statuses: &mut Statuses) -> Option<(Vec<Member>, Option<Destination>)> {
        for linearizable in [true, false] {
            let responsive =
                statuses.iter_mut().filter(|(_, it)| it.as_ref().is_ok_and(|it| !linearizable || it.leader != 0));
            for (destination, status) in responsive {
                let list = |channel| async move {
                    let mut client = ClusterClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX);
                    client.member_list(MemberListRequest { linearizable }).await
                };
                let version =
                    status.as_ref().map(|it| limits::clip_to(&it.version, limits::CLAIM_MAX)).unwrap_or_default();
                let problem = match self.call(destination, list).await {
                    Ok(Ok(_)) if !has_linearizable_member_list(&version) => {
                        format!("etcd {version:?} has no linearizable member list; Muster needs 3.5 or later")
                    }
                    // Checked before any member is dialled: each costs a connection.
                    Ok(Ok(answer)) if answer.members.len() > limits::ETCD_MEMBERS_MAX => {
                        format!(
                            "etcd lists {} members, more than {} (the supported maximum)",
                            answer.members.len(),
                            limits::ETCD_MEMBERS_MAX
                        )
                    }
                    Ok(Ok(answer)) if answer.members.is_empty() => "etcd lists no members".to_owned(),
                    Ok(Ok(answer)) => return Some((answer.members, linearizable.then(|| destination.clone()))),
                    Ok(Err(_)) | Err(_) if linearizable => continue,
                    Ok(Err(status)) => status.message().to_owned(),
                    Err(error) => error.message,
                };
                *status = Err(failure(destination, &problem));
            }
        }
        None
    }

    /// Removes the etcd member `id`. Succeeds if the member does not exist. The request goes to the
    /// member that last confirmed a quorum.
    pub(super) async fn remove(&self, id: &str) -> Result<(), EtcdError> {
        let id = u64::from_str_radix(id, 16)
            .map_err(|_| EtcdError::Refused(format!("{id:?} is not a valid etcd member ID")))?;
        let destination = self.quorate.as_ref().ok_or_else(|| EtcdError::Unreachable("etcd has no quorum".into()))?;
        let remove =
            |channel| async move { ClusterClient::new(channel).member_remove(MemberRemoveRequest { id }).await };
        match self.call(destination, remove).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(status)) => classify_removal_error(&status),
            Err(error) => Err(EtcdError::Unreachable(error.message)),
        }
    }

    /// Passes each key below `prefix`, without that prefix, and its value to `visit`, all at one
    /// revision. `prefix` must end with a slash. `visit` may return the key's directory to let the
    /// scan skip the rest of it.
    ///
    /// # Errors
    /// Returns an error if the scan is incomplete.
    pub(super) async fn scan(
        &self,
        prefix: &str,
        mut visit: impl FnMut(&str, &[u8]) -> Option<String>,
    ) -> Result<(), String> {
        // `0` is the character after `/`.
        let end_of = |directory: &str| format!("{}0", directory.strip_suffix('/').unwrap_or(directory)).into_bytes();
        let mut request =
            RangeRequest { key: prefix.into(), range_end: end_of(prefix), limit: PAGE_VALUES_MAX, revision: 0 };
        loop {
            let page = match self.range(request.clone()).await {
                Ok(page) => page,
                // etcd limits only the number of values, so the page may have been too large.
                Err(_) if request.limit > 1 => {
                    request.limit = (request.limit / 8).max(1);
                    continue;
                }
                Err(problem) => return Err(problem),
            };
            if request.revision == 0 {
                request.revision = page.header.as_ref().map_or(0, |header| header.revision);
            }
            let (mut next, mut bytes) = (Vec::new(), 0);
            for entry in page.kvs {
                let value = Zeroizing::new(entry.value);
                bytes += value.len();
                let key = String::from_utf8_lossy(&entry.key);
                let path = key.strip_prefix(prefix).ok_or("etcd returned a key outside the requested range")?;
                next = match visit(path, &value).map(|directory| format!("{prefix}{directory}/")) {
                    Some(directory) if key.starts_with(&directory) => end_of(&directory),
                    _ => [&entry.key[..], &[0][..]].concat(),
                };
            }
            if !page.more {
                return Ok(());
            }
            if request.revision == 0 || next <= request.key {
                return Err("etcd returned an incomplete page of keys".to_owned());
            }
            request.key = next;
            if bytes < PAGE_BYTES_MAX / 4 {
                request.limit = (request.limit * 2).min(PAGE_VALUES_MAX);
            }
        }
    }

    /// Reads one page from the member that last confirmed a quorum.
    async fn range(&self, request: RangeRequest) -> Result<RangeResponse, String> {
        let destination = self.quorate.as_ref().ok_or("no reachable etcd member has a quorum")?;
        let range = |channel| async move {
            KvClient::new(channel).max_decoding_message_size(PAGE_BYTES_MAX).range(request).await
        };
        let answer = self.call(destination, range).await.map_err(|error| error.message)?;
        answer.map_err(|status| failure(destination, status.message()).message)
    }

    /// Makes one gRPC call. Connects if necessary, and drops the connection if the call fails.
    async fn call<A, F: Future<Output = tonic::Result<tonic::Response<A>>>>(
        &self,
        destination: &Destination,
        call: impl FnOnce(Channel) -> F,
    ) -> Result<tonic::Result<A>, ConnectError> {
        let known = self.channels.lock().remove(destination);
        let channel = match known {
            Some(channel) => channel,
            None => Box::pin(connect(&self.dialer, destination)).await?,
        };
        let answer = timeout(REQUEST_TIMEOUT, Box::pin(call(channel.clone()))).await;
        let answer = answer.map_err(|_| failure(destination, "request timed out"))?;
        if answer.is_ok() {
            self.channels.lock().insert(destination.clone(), channel);
        }
        Ok(answer.map(tonic::Response::into_inner))
    }
}

fn status_of<'a>(member: &Member, statuses: &'a Statuses) -> Option<&'a StatusResponse> {
    statuses.iter().filter_map(|(_, status)| status.as_ref().ok()).find(|status| status.member_id() == Some(member.id))
}

/// Returns the ways to connect to an etcd member: directly at its client URLs and, if its node is
/// in `seeds`, through that node's agent. Returns `None` if the member has never started.
fn destination(member: &Member, seeds: &[Destination]) -> Option<Destination> {
    let direct: Vec<Target> = member.client_ur_ls.iter().take(URLS_TRIED).filter_map(|url| target(url)).collect();
    let planes = || seeds.iter().filter(|seed| !seed.node_name.is_empty());
    let plane = planes().find(|seed| seed.node_name == member.name);
    let plane = plane.or_else(|| planes().find(|seed| seed.direct.iter().any(|it| direct.contains(it))));
    let node_name = plane.map_or_else(|| muster_model::claim::word(&member.name), |it| it.node_name.clone());
    (!member.client_ur_ls.is_empty()).then(|| Destination {
        certificate_name: None,
        node_name,
        direct,
        tunnel: plane.and_then(|it| it.tunnel.clone()),
    })
}

fn failure(destination: &Destination, why: &str) -> ConnectError {
    let location = destination
        .direct
        .first()
        .map_or_else(|| destination.node_name.clone(), |it| format!("{} port {}", it.host, it.port));
    ConnectError { evidence: Evidence::None, message: limits::clip(&format!("{location}: {why}")) }
}

/// Converts etcd's error for a member removal to an [`EtcdError`]. `NotFound` counts as success.
fn classify_removal_error(status: &Status) -> Result<(), EtcdError> {
    let text = limits::clip(status.message());
    match status.code() {
        Code::NotFound => Ok(()),
        Code::FailedPrecondition | Code::InvalidArgument | Code::PermissionDenied | Code::Unauthenticated => {
            Err(EtcdError::Refused(text))
        }
        _ => Err(EtcdError::Unreachable(text)),
    }
}

/// Checks whether this etcd version supports linearizable member lists. Before 3.5, a member
/// returns only its local view, which may be stale.
fn has_linearizable_member_list(version: &str) -> bool {
    muster_model::release::parse_version(version).is_some_and(|version| (version.major, version.minor) >= (3, 5))
}

/// Parses the host and port of a member's HTTPS URL.
pub(super) fn target(url: &str) -> Option<Target> {
    let url: Uri = url.parse().ok().filter(|url: &Uri| url.scheme_str() == Some("https"))?;
    let host = url.host()?.trim_start_matches('[').trim_end_matches(']').to_owned();
    Some(Target { host, port: url.port_u16()? })
}

/// Connects to one member, which must present a certificate from etcd's CA.
pub(super) async fn connect(dialer: &Dialer, destination: &Destination) -> Result<Channel, ConnectError> {
    open(dialer.dial(destination).await?).await.map_err(|error| failure(destination, &error))
}

async fn open(stream: Stream) -> Result<Channel, String> {
    // The stream already uses TLS, so "http" stops tonic from adding a second TLS layer.
    let connected = Connector::once(stream.io, "not connected").connect(Endpoint::from_static("http://etcd")).await;
    connected.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_url_requires_https_and_port() {
        let at = |url| target(url).map(|target| (target.host, target.port));
        assert_eq!(at("https://192.0.2.1:2379"), Some(("192.0.2.1".into(), 2379)));
        assert_eq!(at("https://[2001:db8::1]:2379"), Some(("2001:db8::1".into(), 2379)));
        for url in ["http://192.0.2.1:2379", "https://192.0.2.1", "unix://x:1", "", "nonsense"] {
            assert_eq!(at(url), None, "{url}");
        }
    }

    #[test]
    fn linearizable_member_list_requires_etcd_3_5() {
        for (version, counts) in
            [("3.4.16", false), ("3.5.0", true), ("3.10.1-rc.0", true), ("4.0.0", true), ("", false)]
        {
            assert_eq!(has_linearizable_member_list(version), counts, "{version}");
        }
    }

    #[test]
    fn removal_errors_are_classified_as_permanent_or_retryable() {
        let of = |code| classify_removal_error(&Status::new(code, "etcdserver: so"));
        assert!(of(Code::NotFound).is_ok());
        for code in [Code::FailedPrecondition, Code::PermissionDenied] {
            assert!(matches!(of(code), Err(EtcdError::Refused(_))), "{code:?}");
        }
        for code in [Code::Unavailable, Code::Unknown, Code::DeadlineExceeded] {
            assert!(matches!(of(code), Err(EtcdError::Unreachable(_))), "{code:?}");
        }
    }
}
