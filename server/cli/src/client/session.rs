//! Admin API calls with failover between the servers of a context.

use std::cell::{Cell, RefCell};
use std::error::Error as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use http::Uri;
use muster_proto::AdminClient;
use muster_trust::Pin;
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::{address, connect};
#[cfg(test)]
use crate::common_args::Globals;
use crate::console::StderrHandle;
use crate::context::{self, ResponseMetadata};
#[cfg(test)]
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use crate::time_limit::timed_out;

/// Response timeout used when `--timeout` is not given.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
/// Minimum response timeout of a call during which the server inspects a cluster and queries its
/// agents. The inspection takes up to about 90 s.
const INSPECTION_TIMEOUT: Duration = Duration::from_secs(120);

/// Minimum time to wait for one server's response before trying the next server. It allows for a
/// leader election and a slow network.
const SHARE_MIN: Duration = Duration::from_secs(5);

/// A client of the admin API.
pub type Client = AdminClient;

/// An in-flight call, which resolves to the response metadata.
type CallFuture<'a> = std::pin::Pin<Box<dyn Future<Output = Result<MetadataMap, Status>> + 'a>>;

/// A client for the servers of a context. It uses one server at a time, and tries the next when
/// that one is unavailable.
pub struct Session {
    servers: Vec<Server>,
    current: Cell<usize>,
    tls: Option<Arc<connect::Tls>>,
    timeout: Duration,
    /// Deadline for all calls, if the command has an overall timeout.
    deadline: Cell<Option<Instant>>,
    response_metadata: RefCell<ResponseMetadata>,
    /// The standard error handle for printing stale-response warnings, or `None` to suppress them.
    warning_output: RefCell<Option<StderrHandle>>,
    /// Whether the warning about a stale response has been printed, so that it is not repeated.
    warned_stale: Cell<bool>,
    warned_not_trusted: Cell<bool>,
}

struct Server {
    uri: Uri,
    channel: tokio::sync::OnceCell<Channel>,
}

/// The reason why a call to one server failed.
enum AttemptError {
    /// The server returned an error or was unreachable.
    Failed(Failure),
    /// The client rejected the server's certificate and sent no request. The server's clock may be
    /// wrong, or its address may now belong to another machine.
    NotTrusted(Failure),
    /// The server accepted the request but did not respond in time. Retrying on another server is
    /// safe, because each request ID is applied only once.
    Silent(Failure),
}

/// Generates an ID for a mutating request. Retries with the same ID are applied only once.
pub fn request_id() -> String {
    uuid::Uuid::new_v4().to_string()
}

impl Session {
    /// Creates a session for the context selected by the flags and environment. Does not connect
    /// yet.
    ///
    /// # Errors
    /// Fails if there is no usable context.
    #[cfg(test)]
    pub(crate) fn open(globals: &Globals, environment: &Environment) -> Result<Self, Failure> {
        Self::from_context(&context::choose(globals, environment)?, globals.timeout)
    }

    /// Creates a session for the voters of `context`, whose file paths must be absolute.
    ///
    /// # Errors
    /// Fails if the context's server addresses, certificate or key are invalid.
    pub fn from_context(context: &context::Context, timeout: Option<Duration>) -> Result<Self, Failure> {
        let servers = context.all_servers();
        let servers = servers.iter().map(|server| address::parse(server)).collect::<Result<Vec<_>, _>>()?;
        Ok(Self::new(servers, Some(connect::tls_for_context(context)?), timeout))
    }

    pub(super) fn new(servers: Vec<Uri>, tls: Option<Arc<connect::Tls>>, timeout: Option<Duration>) -> Self {
        let server = |uri| Server { uri, channel: tokio::sync::OnceCell::new() };
        Self {
            servers: servers.into_iter().map(server).collect(),
            current: Cell::new(0),
            tls,
            timeout: timeout.unwrap_or(DEFAULT_TIMEOUT),
            deadline: Cell::new(None),
            response_metadata: RefCell::default(),
            warning_output: RefCell::default(),
            warned_stale: Cell::new(false),
            warned_not_trusted: Cell::new(false),
        }
    }

    /// Creates a session over an in-process channel to this process's own server. `server` is that
    /// server's public URL.
    pub fn in_process(server: Uri, channel: Channel) -> Self {
        let channel = tokio::sync::OnceCell::new_with(Some(channel));
        Self { servers: vec![Server { uri: server, channel }], ..Self::new(Vec::new(), None, None) }
    }

    /// Sets a single deadline, `limit` from now, by which all later calls must finish.
    pub(crate) fn set_deadline(&self, limit: Option<Duration>) {
        self.deadline.set(limit.map(|limit| Instant::now() + limit));
    }

    /// Returns `wanted`, capped at the time remaining until the deadline.
    fn cap_to_deadline(&self, wanted: Duration) -> Duration {
        self.deadline.get().map_or(wanted, |deadline| wanted.min(deadline.saturating_duration_since(Instant::now())))
    }

    /// Sets where warnings about stale responses are printed.
    pub(crate) fn set_warning_output(&self, warning_output: StderrHandle) {
        self.warning_output.replace(Some(warning_output));
    }

    /// Returns the metadata of the last response.
    pub fn last_response_metadata(&self) -> ResponseMetadata {
        self.response_metadata.borrow().clone()
    }

    /// Returns the pin (public key hash) of the root CA that this session trusts. If the session
    /// does not use TLS, returns `reported`, the pin that a server sent in a response.
    pub(crate) fn pin_or(&self, reported: &str) -> String {
        self.tls.as_ref().map_or_else(|| reported.to_owned(), |tls| tls.pin().to_string())
    }

    /// Returns the pin of the fleet's new root CA, or `None` if no server has presented one. A root
    /// CA is new if it replaces the one pinned in the client context.
    pub(crate) fn next_pin(&self) -> Option<Pin> {
        self.tls.as_ref()?.successor()
    }

    fn record_response_metadata(&self, response_metadata: ResponseMetadata) {
        if let Some(warning) = response_metadata.warning() {
            self.warn_once(&self.warned_stale, &warning);
        }
        self.response_metadata.replace(response_metadata);
    }

    fn warn_once(&self, warned: &Cell<bool>, warning: &str) {
        if let Some(warning_output) = self.warning_output.borrow().as_ref().filter(|_| !warned.replace(true)) {
            warning_output.warn(warning);
        }
    }

    /// Returns the URL of the current server: the one that last responded, or the next to be tried.
    pub(crate) fn server(&self) -> String {
        self.servers.get(self.current.get()).map(|server| server.uri.to_string()).unwrap_or_default()
    }

    /// Returns the current server's URL as stored in contexts, without the trailing slash.
    pub fn url(&self) -> String {
        self.server().trim_end_matches('/').to_owned()
    }

    /// Switches to the next server if `server` is the current one.
    pub(super) fn avoid(&self, server: &str) {
        if self.server() == server {
            self.current.set((self.current.get() + 1) % self.servers.len().max(1));
        }
    }

    /// Performs an RPC, trying each server in turn until one handles it. For a streaming RPC, only
    /// opens the stream. The timeout is divided among the servers, so that one unresponsive server
    /// cannot use all of it.
    ///
    /// `call` may be invoked several times. It must send the same request ID each time, so that the
    /// servers do not apply a change twice.
    ///
    /// # Errors
    /// Returns the last server's error, or the reasons why no server could be reached.
    pub async fn call<T>(&self, call: impl AsyncFn(Client) -> Result<Response<T>, Status>) -> Result<T, Failure> {
        self.call_within(self.response_timeout(), call).await
    }

    /// Like `call`, but allows the server enough time to inspect a cluster before it responds.
    /// `--timeout` still limits the call.
    ///
    /// # Errors
    /// Returns the last server's error, or the reasons why no server could be reached.
    pub async fn call_slow<T>(&self, call: impl AsyncFn(Client) -> Result<Response<T>, Status>) -> Result<T, Failure> {
        self.call_within(self.response_timeout().max(INSPECTION_TIMEOUT), call).await
    }

    /// Returns the part of the timeout that a call may spend on one server, so that a hung server
    /// leaves time to try the others.
    fn share(&self) -> Duration {
        self.timeout / u32::try_from(self.servers.len()).unwrap_or(u32::MAX).max(1)
    }

    /// Returns how long to wait for one server's response to an ordinary call.
    fn response_timeout(&self) -> Duration {
        self.share().max(SHARE_MIN).min(self.timeout)
    }

    async fn call_within<T>(
        &self,
        within: Duration,
        call: impl AsyncFn(Client) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        // Pass the response through a cell so that `call_each` is compiled once, not once per
        // response type.
        let answer = Cell::new(None);
        let (call, aside) = (&call, &answer);
        self.call_each(within, &|client| {
            Box::pin(async move {
                let (metadata, message, _) = call(client).await?.into_parts();
                aside.set(Some(message));
                Ok(metadata)
            })
        })
        .await?;
        Ok(answer.take().expect("a successful call stores its response"))
    }

    async fn call_each<'a>(&self, within: Duration, call: &dyn Fn(Client) -> CallFuture<'a>) -> Result<(), Failure> {
        let mut failures: Vec<Failure> = Vec::new();
        let (mut silent, mut not_trusted) = (None, None::<Failure>);
        for _ in 0..self.servers.len() {
            match (self.cap_to_deadline(self.timeout).is_zero(), failures.is_empty() && not_trusted.is_none()) {
                (true, true) => return Err(silent.unwrap_or_else(|| timed_out(self.timeout))),
                (true, false) => break,
                (false, _) => {}
            }
            match self.attempt(within, call).await {
                Ok(()) => {
                    if let Some(Failure { message, .. }) = not_trusted {
                        self.warn_once(&self.warned_not_trusted, &format!("warning: skipped {message}"));
                    }
                    return Ok(());
                }
                Err(AttemptError::NotTrusted(failure)) => not_trusted = not_trusted.or(Some(failure)),
                Err(AttemptError::Silent(failure)) => silent = Some(failure),
                Err(AttemptError::Failed(failure)) if !matches!(failure.exit, Exit::Unreachable | Exit::Sealed) => {
                    return Err(failure);
                }
                Err(AttemptError::Failed(failure)) => failures.push(failure),
            }
            // Do not record a server that has just failed as the responding one.
            self.response_metadata.borrow_mut().servers.clear();
            self.current.set((self.current.get() + 1) % self.servers.len());
        }
        Err(silent.unwrap_or_else(|| match not_trusted {
            Some(first) if failures.is_empty() => first,
            // The trust error must not hide that the other servers are down.
            Some(first) => {
                let others = unreachable(failures).message;
                Failure { message: format!("{}\nThe other servers also failed: {others}", first.message), ..first }
            }
            None => unreachable(failures),
        }))
    }

    /// Like `call`, but also tries the next server if one rejects the request. Used for requests
    /// that only some servers support.
    ///
    /// # Errors
    /// Returns the last server's error.
    pub(crate) async fn call_any<T>(
        &self,
        call: impl AsyncFn(Client) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        for _ in 1..self.servers.len() {
            match self.call(&call).await {
                Err(failure) if failure.exit == Exit::Conflict => {}
                reported => return reported,
            }
            self.current.set((self.current.get() + 1) % self.servers.len());
        }
        self.call(&call).await
    }

    async fn attempt<'a>(&self, within: Duration, call: &dyn Fn(Client) -> CallFuture<'a>) -> Result<(), AttemptError> {
        let channel = self.channel(self.cap_to_deadline(self.share())).await.map_err(|failure| match failure.exit {
            Exit::Unreachable | Exit::Sealed => AttemptError::Failed(failure),
            _ => AttemptError::NotTrusted(failure),
        })?;
        let within = self.cap_to_deadline(within);
        let client = AdminClient::new(channel);
        let answer = tokio::time::timeout(within, call(client)).await;
        match answer {
            Ok(Ok(metadata)) => {
                self.record_response_metadata(ResponseMetadata::from_metadata(&metadata));
                Ok(())
            }
            Ok(Err(status)) => Err(AttemptError::Failed(self.failure_from_status(&status).await)),
            Err(_) => Err(AttemptError::Silent(
                Failure::new(
                    Exit::Failed,
                    format!(
                        "{} did not answer within {within:.1?}; the request may or may not have been applied",
                        self.server()
                    ),
                )
                .with_next("check the state before repeating a change: muster status"),
            )),
        }
    }

    async fn channel(&self, within: Duration) -> Result<Channel, Failure> {
        let Some(server) = self.servers.get(self.current.get()) else {
            return Err(Failure::new(Exit::Invalid, "the selected Muster context lists no servers"));
        };
        let connecting = async {
            match &self.tls {
                Some(tls) => connect::connect(&server.uri, Arc::clone(tls), within).await,
                None => plaintext(&server.uri).await,
            }
        };
        server.channel.get_or_try_init(|| connecting).await.cloned()
    }

    async fn failure_from_status(&self, status: &Status) -> Failure {
        let failure = Failure::from_status(status);
        // The connection ended without a status from the server.
        if failure.exit == Exit::Unreachable
            && status.source().is_some()
            && let (Some(server), Some(tls)) = (self.servers.get(self.current.get()), &self.tls)
            && let Some(refusal) = connect::probe_certificate_rejection(&server.uri, Arc::clone(tls)).await
        {
            return refusal;
        }
        match status.code() {
            Code::Unavailable => Failure { message: format!("{}: {}", self.server(), failure.message), ..failure },
            _ => failure,
        }
    }
}

/// Rejects an attempt to connect without TLS. Plaintext connections are allowed only in test
/// builds.
#[cfg(not(test))]
async fn plaintext(server: &Uri) -> Result<Channel, Failure> {
    Err(Failure::new(Exit::Invalid, format!("{server} cannot be called without TLS")))
}

#[cfg(test)]
async fn plaintext(server: &Uri) -> Result<Channel, Failure> {
    let connected = tonic::transport::Endpoint::from(server.clone()).connect().await;
    connected.map_err(|error| Failure::new(Exit::Unreachable, format!("{server}: {error}")))
}

/// Combines the failures of all servers into one.
fn unreachable(mut failures: Vec<Failure>) -> Failure {
    let next = "check that `muster server run` is running there, that a quorum of servers is up, and that no firewall blocks \
         the port. To use another voter, pass --server https://HOST:9445 or run `muster` on its host";
    let failure = if failures.len() == 1 {
        failures.remove(0)
    } else {
        let all: Vec<String> = failures.iter().map(|failure| format!("  {}", failure.message)).collect();
        let sealed = failures.iter().any(|failure| failure.exit == Exit::Sealed);
        let exit = if sealed { Exit::Sealed } else { Exit::Unreachable };
        Failure::new(exit, format!("no server is available:\n{}", all.join("\n")))
    };
    match failure.exit {
        // A sealed server only needs its key, so the usual advice does not apply.
        Exit::Sealed => Failure::sealed(failure.message),
        _ => failure.with_next(next),
    }
}
