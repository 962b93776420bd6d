//! Concurrent clients that write to all servers of a fleet. Each client makes one change at a time
//! and, like the CLI, retries it with the same request ID on the next server until it is
//! acknowledged.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use muster_agent::clients::connection::connect_server;
use muster_proto::AdminClient;
use muster_proto::admin::v1::{CreateTokenRequest, RenewTokenRequest};
use muster_trust::{Anchor, client_config};
use rustls::ClientConfig;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tonic::{Code, Status};

use crate::raw::{self, Listener};
use crate::{ClusterFile, Fleet, Server};

/// Name of the cluster for which the clients create tokens.
const CLUSTER: &str = "prod";
/// Timeout for one attempt, after which the client tries the next server. A failover takes about 1
/// s.
const CALL_WITHIN: Duration = Duration::from_secs(5);
/// Timeout for one change, including all retries.
const CHANGE_WITHIN: Duration = Duration::from_secs(60);
/// Delay before a retry.
const RETRY_DELAY: Duration = Duration::from_millis(10);
/// Lifetime of the created tokens, longer than any test run.
const TTL_SECONDS: u64 = 86_400;

/// The write load that a [`LoadGenerator`] generates.
#[derive(Clone, Copy, Debug)]
pub struct LoadProfile {
    /// Number of concurrent clients, spread over the servers.
    pub users: usize,
    /// Interval between the starts of a client's changes. A slow change delays the next one.
    pub each: Duration,
    /// Number of changes per created token. One change creates the token and the others renew it,
    /// because a fleet stores at most 50,000 tokens.
    pub per_token: u64,
}

/// A record of the acknowledged changes.
#[derive(Debug, Default)]
struct Acknowledged {
    tokens: BTreeSet<String>,
    /// Acknowledgement time of each change, in ascending order.
    times: Vec<Instant>,
}

#[derive(Default)]
struct Shared {
    done: AtomicBool,
    next: AtomicU64,
    acknowledged: Mutex<Acknowledged>,
}

impl Shared {
    fn acknowledged(&self) -> MutexGuard<'_, Acknowledged> {
        self.acknowledged.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A set of concurrent clients that write to a fleet. Dropping it aborts them.
pub struct LoadGenerator {
    shared: Arc<Shared>,
    endpoints: Arc<Endpoints>,
    working: JoinSet<Result<()>>,
}

impl LoadGenerator {
    /// Creates the clients' cluster and spawns the clients.
    ///
    /// # Errors
    /// Fails if the cluster cannot be created or the admin credentials cannot be loaded.
    pub fn start(fleet: &Fleet, profile: LoadProfile) -> Result<Self> {
        ClusterFile::new(CLUSTER).pool("worker", "worker", "token", &[]).apply(&fleet.servers[0])?;
        let pin = fleet.endpoint()?.pin.parse()?;
        let tls = client_config(Anchor::Pin(pin), None, Some(raw::user(&fleet.servers[0])?))?;
        let addresses = fleet.servers.iter().map(Server::address).collect();
        let endpoints = Arc::new(Endpoints { addresses, tls: Arc::new(tls) });
        let (shared, mut working) = (Arc::new(Shared::default()), JoinSet::new());
        for number in 0..profile.users {
            let user = User::new(endpoints.clone(), number);
            working.spawn(user.work(shared.clone(), profile));
        }
        Ok(Self { shared, endpoints, working })
    }

    /// Returns the number of changes acknowledged so far.
    pub fn acknowledged(&self) -> usize {
        self.shared.acknowledged().times.len()
    }

    /// Returns the longest interval without an acknowledgement since `begin`. An interval that
    /// started before `begin` counts in full, and so does one that is still open.
    pub fn longest_silence(&self, begin: Instant) -> Duration {
        let now = Instant::now();
        let acknowledged = self.shared.acknowledged();
        let times = &acknowledged.times;
        let first = times.partition_point(|time| *time <= begin).saturating_sub(1);
        let later = times[first.min(times.len())..].iter().copied().chain([now]);
        let earlier = times[first.min(times.len())..].iter().copied();
        earlier.zip(later.skip(1)).map(|(earlier, later)| later - earlier).max().unwrap_or(now - begin)
    }

    /// Checks that `server` lists every acknowledged token, and returns the number of those tokens.
    ///
    /// # Errors
    /// Fails if a token is missing, the server does not respond, or a client's change was rejected.
    pub async fn check_no_lost_writes(&mut self, server: usize) -> Result<usize> {
        while let Some(ended) = self.working.try_join_next() {
            ended??;
        }
        let expected = self.shared.acknowledged().tokens.clone();
        let mut user = User::new(self.endpoints.clone(), server);
        user.is_pinned = true;
        // Read barrier: a server that acknowledges a write has applied it and all earlier ones.
        user.make_token(&self.shared).await?;
        let stored = crate::users::token_ids(&user.client().await?).await?;
        let lost: Vec<_> = expected.difference(&stored).collect();
        ensure!(lost.is_empty(), "{} of {} acknowledged tokens are lost: {lost:?}", lost.len(), expected.len());
        Ok(expected.len())
    }

    /// Stops the clients after their current change and returns the number of acknowledged changes.
    ///
    /// # Errors
    /// Fails if a change was rejected or timed out.
    pub async fn finish(&mut self) -> Result<usize> {
        self.shared.done.store(true, Ordering::Relaxed);
        while let Some(ended) = self.working.join_next().await {
            ended??;
        }
        Ok(self.acknowledged())
    }
}

/// Server addresses and the clients' TLS configuration.
struct Endpoints {
    addresses: Vec<Ipv4Addr>,
    tls: Arc<ClientConfig>,
}

struct User {
    endpoints: Arc<Endpoints>,
    at: usize,
    /// Whether retries go to the same server instead of the next one.
    is_pinned: bool,
    client: Option<AdminClient>,
}

impl User {
    fn new(endpoints: Arc<Endpoints>, number: usize) -> Self {
        let at = number % endpoints.addresses.len();
        Self { endpoints, at, is_pinned: false, client: None }
    }

    async fn work(mut self, shared: Arc<Shared>, profile: LoadProfile) -> Result<()> {
        let (mut token, mut begin) = (String::new(), Instant::now());
        for number in 0_u64.. {
            if shared.done.load(Ordering::Relaxed) {
                break;
            }
            if number % profile.per_token == 0 {
                token = self.make_token(&shared).await?;
            } else {
                self.renew_token(&shared, &token).await?;
            }
            begin = (begin + profile.each).max(Instant::now().checked_sub(profile.each).unwrap_or(begin));
            sleep_until(begin).await;
        }
        Ok(())
    }

    async fn make_token(&mut self, shared: &Shared) -> Result<String> {
        let (number, request_id) = request_id(shared);
        let id = format!("{number:08}");
        let request = CreateTokenRequest {
            request_id,
            id: id.clone(),
            key_sha256: vec![7; 32],
            cluster: CLUSTER.to_owned(),
            pool: "worker".to_owned(),
            ttl_seconds: TTL_SECONDS,
            uses: 1,
            ..CreateTokenRequest::default()
        };
        self.send_with_retry(&Change::Token(Box::new(request))).await?;
        let mut acknowledged = shared.acknowledged();
        acknowledged.tokens.insert(id.clone());
        acknowledged.times.push(Instant::now());
        Ok(id)
    }

    async fn renew_token(&mut self, shared: &Shared, token: &str) -> Result<()> {
        let (_, request_id) = request_id(shared);
        let request = RenewTokenRequest { request_id, id: token.to_owned(), ttl_seconds: TTL_SECONDS };
        self.send_with_retry(&Change::Renew(request)).await?;
        shared.acknowledged().times.push(Instant::now());
        Ok(())
    }

    /// Retries `change` on one server after another until it is acknowledged, rejected or timed
    /// out.
    async fn send_with_retry(&mut self, change: &Change) -> Result<()> {
        let deadline = Instant::now() + CHANGE_WITHIN;
        loop {
            let attempt = timeout(CALL_WITHIN, async { anyhow::Ok(change.make(self.client().await?).await) });
            let why = match attempt.await {
                Ok(Ok(Ok(()))) => return Ok(()),
                Ok(Ok(Err(status))) if is_final(&status) => bail!("a change was refused: {status}"),
                Ok(Ok(Err(status))) => status.to_string(),
                Ok(Err(error)) => format!("{error:#}"),
                Err(_) => "no answer".to_owned(),
            };
            ensure!(Instant::now() < deadline, "a write timed out after {CHANGE_WITHIN:?}; last error: {why}");
            self.client = None;
            self.at = if self.is_pinned { self.at } else { (self.at + 1) % self.endpoints.addresses.len() };
            sleep(RETRY_DELAY).await;
        }
    }

    async fn client(&mut self) -> Result<AdminClient> {
        if let Some(client) = &self.client {
            return Ok(client.clone());
        }
        let url = format!("{}:{}", self.endpoints.addresses[self.at], Listener::Users.port()).parse()?;
        let channel = connect_server(&url, self.endpoints.tls.clone()).await.context("no connection")?;
        let client = AdminClient::new(channel);
        Ok(self.client.insert(client).clone())
    }
}

/// A write request that a client retries until it succeeds.
enum Change {
    /// Creates a token.
    Token(Box<CreateTokenRequest>),
    /// Renews a token.
    Renew(RenewTokenRequest),
}

impl Change {
    async fn make(&self, client: AdminClient) -> Result<(), Status> {
        match self {
            Self::Token(request) => client.tokens().create_token(CreateTokenRequest::clone(request)).await.map(drop),
            Self::Renew(request) => client.tokens().renew_token(request.clone()).await.map(drop),
        }
    }
}

fn request_id(shared: &Shared) -> (u64, String) {
    let number = shared.next.fetch_add(1, Ordering::Relaxed);
    (number, format!("00000000-0000-4000-8000-{number:012}"))
}

/// Checks whether `status` is a rejection that must not be retried. tonic's transport errors have a
/// source error and are retryable.
fn is_final(status: &Status) -> bool {
    let for_now = matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled);
    !for_now && std::error::Error::source(status).is_none()
}
