//! Admin clients that create enrolment tokens on a fleet's servers and record which ones were
//! acknowledged.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use muster_proto::AdminClient;
use muster_proto::admin::v1::{CreateTokenRequest, ListTokensRequest};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tonic::Status;

use crate::raw::{self, Listener};
use crate::{ClusterFile, Fleet, MEDIUM_TIMEOUT, Server, eventually_async};

/// Number of concurrent clients per server.
const PER_SERVER: usize = 2;

/// Timeout for one RPC. A server whose power was cut never responds.
const CALL_WITHIN: Duration = Duration::from_secs(5);

/// Number of server log lines to include in an error.
const LOG_LINES: usize = 30;

/// Creates tokens on a fleet and records the acknowledged ones, in order to detect lost writes.
#[derive(Debug, Default)]
pub struct Users {
    acknowledged: BTreeSet<String>,
    /// Counter for unique token IDs.
    next: Arc<AtomicU64>,
}

impl Users {
    /// Creates the cluster `prod` with the pool `worker` and returns an empty record.
    ///
    /// # Errors
    /// Fails if the cluster cannot be created.
    pub fn of(fleet: &Fleet) -> Result<Self> {
        ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&fleet.servers[0])?;
        Ok(Self::default())
    }

    /// Returns the number of acknowledged tokens.
    pub fn acknowledged(&self) -> usize {
        self.acknowledged.len()
    }

    /// Creates one token on `server` and returns its ID.
    ///
    /// # Errors
    /// Fails if the request is not acknowledged. The token may still have been created.
    pub async fn create_one_token(&mut self, server: &Server) -> Result<String> {
        let token = make_token(&connected(server).await?, &self.next).await?;
        self.acknowledged.insert(token.clone());
        Ok(token)
    }

    /// Requests a token from a server that cannot commit, and waits for the request to fail.
    /// Returns the token's ID and the error status.
    ///
    /// # Errors
    /// Fails if the server acknowledges the request or is unreachable.
    pub async fn expect_rejection(&mut self, server: &Server) -> Result<(String, Status)> {
        let (id, request) = next_token(&self.next);
        let response = connected(server).await?.tokens().create_token(request).await;
        let Err(status) = response else { bail!("{id} was acknowledged by a server that is cut off") };
        Ok((id, status))
    }

    /// Checks whether `server` lists the token `id`.
    ///
    /// # Errors
    /// Fails if the server does not respond.
    pub async fn lists(&self, server: &Server, id: &str) -> Result<bool> {
        Ok(listed(server).await?.contains(id))
    }

    /// Waits until each of `servers` acknowledges a new token, then checks that it lists every
    /// token acknowledged so far.
    ///
    /// # Errors
    /// Fails if a token is missing or a server acknowledges nothing within the timeout.
    pub async fn check_no_lost_writes(&mut self, fleet: &Fleet, servers: &[usize], when: &str) -> Result<()> {
        for &number in servers {
            let server = &fleet.servers[number];
            // Read barrier: a server that acknowledges a write has applied it and all earlier ones.
            eventually_async("a server that acknowledges writes", MEDIUM_TIMEOUT, async || {
                self.create_one_token(server).await.map_err(|error| format!("{error:#}"))
            })
            .await
            .with_context(|| log_tail_context(server, number, when))?;
            let stored = listed(server).await?;
            let lost: Vec<_> = self.acknowledged.difference(&stored).collect();
            let all = self.acknowledged.len();
            ensure!(lost.is_empty(), "{} of {all} acknowledged tokens are lost {when}: {lost:?}", lost.len());
        }
        Ok(())
    }

    /// Waits until each of `servers` accepts admin connections.
    ///
    /// # Errors
    /// Fails if a server does not accept a connection within the timeout.
    pub async fn wait_until_reachable(&self, fleet: &Fleet, servers: &[usize]) -> Result<()> {
        for &number in servers {
            let server = &fleet.servers[number];
            eventually_async("a server that accepts clients", MEDIUM_TIMEOUT, async || {
                connected(server).await.map(drop).map_err(|error| format!("{error:#}"))
            })
            .await
            .with_context(|| log_tail_context(server, number, "should be back"))?;
        }
        Ok(())
    }

    /// Spawns clients that create tokens on each of `servers`. Each client runs until its first
    /// failed call.
    ///
    /// # Errors
    /// Fails if a server does not accept the connection.
    pub async fn work(&self, fleet: &Fleet, servers: &[usize]) -> Result<Work> {
        let (acknowledge, acknowledged) = mpsc::unbounded_channel();
        let mut working = JoinSet::new();
        for &number in servers.iter().cycle().take(servers.len() * PER_SERVER) {
            let server = &fleet.servers[number];
            let user =
                connected(server).await.with_context(|| log_tail_context(server, number, "while clients connect"))?;
            let (next, acknowledge) = (self.next.clone(), acknowledge.clone());
            working.spawn(async move {
                while let Ok(token) = make_token(&user, &next).await {
                    if acknowledge.send(token).is_err() {
                        return;
                    }
                }
            });
        }
        Ok(Work { working, acknowledged })
    }

    /// Waits for `acks` more acknowledged tokens and records them.
    ///
    /// # Errors
    /// Fails on timeout or if all clients have stopped.
    pub async fn count(&mut self, work: &mut Work, acks: u64) -> Result<()> {
        for _ in 0..acks {
            let token =
                tokio::time::timeout(MEDIUM_TIMEOUT, work.acknowledged.recv()).await.context("no acknowledgement")?;
            self.acknowledged.insert(token.context("all clients have stopped")?);
        }
        Ok(())
    }

    /// Waits until every client has stopped on a failed call, and records the acknowledged tokens.
    pub async fn wait_for_clients(&mut self, mut work: Work) {
        while work.working.join_next().await.is_some() {}
        while let Some(token) = work.acknowledged.recv().await {
            self.acknowledged.insert(token);
        }
    }

    /// Aborts the clients and records the acknowledged tokens.
    pub async fn abort_clients(&mut self, mut work: Work) {
        work.working.abort_all();
        self.wait_for_clients(work).await;
    }
}

/// A handle to running clients that create tokens.
#[derive(Debug)]
pub struct Work {
    working: JoinSet<()>,
    acknowledged: mpsc::UnboundedReceiver<String>,
}

async fn connected(server: &Server) -> Result<AdminClient> {
    let channel = raw::connect(server, Listener::Users, Some(raw::user(server)?)).await?;
    Ok(AdminClient::new(channel))
}

/// Returns the IDs of the tokens that `server` lists.
async fn listed(server: &Server) -> Result<BTreeSet<String>> {
    token_ids(&connected(server).await?).await
}

/// Returns the IDs of the tokens on all pages of the list.
pub(crate) async fn token_ids(client: &AdminClient) -> Result<BTreeSet<String>> {
    let (mut ids, mut request) = (BTreeSet::new(), ListTokensRequest::default());
    loop {
        let page = client.tokens().list_tokens(request.clone()).await?.into_inner();
        ids.extend(page.items.into_iter().map(|token| token.id));
        if page.next_page_token.is_empty() {
            return Ok(ids);
        }
        request.page_token = page.next_page_token;
    }
}

/// Creates a token and returns its ID once it is acknowledged.
async fn make_token(user: &AdminClient, next: &AtomicU64) -> Result<String> {
    let (id, request) = next_token(next);
    tokio::time::timeout(CALL_WITHIN, user.tokens().create_token(request)).await??;
    Ok(id)
}

fn next_token(next: &AtomicU64) -> (String, CreateTokenRequest) {
    let number = next.fetch_add(1, Ordering::Relaxed);
    let id = format!("{number:08}");
    let request = CreateTokenRequest {
        request_id: format!("00000000-0000-4000-8000-{number:012}"),
        id: id.clone(),
        key_sha256: vec![7; 32],
        cluster: "prod".to_owned(),
        pool: "worker".to_owned(),
        ttl_seconds: 3600,
        uses: 1,
        ..CreateTokenRequest::default()
    };
    (id, request)
}

fn log_tail_context(server: &Server, number: usize, when: &str) -> String {
    let log = server.log();
    let lines: Vec<&str> = log.lines().collect();
    let last = lines[lines.len().saturating_sub(LOG_LINES)..].join("\n");
    format!("server {number} {when}; its log ends with:\n{last}")
}
