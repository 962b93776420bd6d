//! One call of a limited user, from its headers until its last byte has been sent.

use std::{
    pin::{Pin, pin},
    sync::{Arc, OnceLock, atomic::Ordering},
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

use futures_util::{
    future::{lazy, poll_fn},
    pending,
};
use http_body::{Body as HttpBody, Frame};
use http_body_util::{BodyExt as _, Full, Limited};
use muster_state::record::UserRole;
use tokio::{sync::OwnedSemaphorePermit, time::sleep};
use tonic::{Status, body::Body, codegen::Bytes};

use super::{
    APPLY_POOL, Account, BYTES_GUARANTEED, BYTES_POOL, CALL_TIME, Class, Cost, Limiter, Principal, REQUEST_BYTES_MAX,
};
use crate::{telemetry::metrics::Limit, web::connection_limits::ConnectionSlot};

/// The length of the prefix of a gRPC message: a flag, and the message's length in 4 bytes.
const PREFIX_BYTES: usize = 5;
/// How many times its size a decoded request counts. A string of 1 byte takes 3 on the wire, and over
/// 32 in memory.
const DECODED_FACTOR: usize = 16;
/// The maximum size of all requests of a reflection stream, which are only names.
const REFLECTION_BYTES_MAX: usize = 64 * 1024;
/// How many times its duration a computation counts, so that a principal gets half of a thread.
const TIME_FACTOR: u32 = 2;
/// The most that one computation counts. Longer ones use `cpu_bound`, which frees their thread.
const TIME_CHARGE_MAX: Duration = Duration::from_secs(2);

tokio::task_local! {
    /// The call whose handler is running, and its cost.
    static CURRENT: (LimitedCall, Cost);
}

/// An open call. It counts against its principal's limits until its last clone is dropped.
#[derive(Clone)]
pub(crate) struct LimitedCall(Arc<Inner>);

struct Inner {
    limiter: Arc<Limiter>,
    principal: Principal,
    slot: ConnectionSlot<Account, String>,
    /// The place among the principal's running calls of the same cost.
    turn: OnceLock<OwnedSemaphorePermit>,
}

impl LimitedCall {
    pub(super) async fn begin(
        limiter: Arc<Limiter>,
        principal: Principal,
        slot: ConnectionSlot<Account, String>,
    ) -> Self {
        let call = Self(Arc::new(Inner { limiter, principal, slot, turn: OnceLock::new() }));
        call.wait_for_time().await;
        call.0.limiter.time.add(&call.0.principal.key, Instant::now(), CALL_TIME);
        call
    }

    /// Charges `cost`, reads the request, and runs `handle` once it is the call's turn.
    ///
    /// # Errors
    /// Returns `RESOURCE_EXHAUSTED` at a limit, and the errors of `handle`.
    pub(crate) async fn run<F: Future<Output = Result<http::Response<Body>, Status>>>(
        self,
        cost: Cost,
        request: http::Request<Body>,
        handle: impl FnOnce(http::Request<Body>) -> F,
    ) -> Result<http::Response<Body>, Status> {
        self.charge(cost)?;
        let (head, body) = request.into_parts();
        // The request is read before the call waits. Unread data would fill the connection's flow
        // control window, and block the requests of the calls that it waits for.
        let (body, bytes) = if head.uri.path().starts_with("/grpc.reflection.") {
            (Body::new(Limited::new(body, REFLECTION_BYTES_MAX)), None)
        } else {
            self.read_message(body, cost).await?
        };
        self.wait_for_turn(cost).await?;
        self.wait_for_time().await;
        let _applying = if cost == Cost::Apply { self.0.limiter.applies.acquire().await.ok() } else { None };
        let mut handler = pin!(CURRENT.scope((self.clone(), cost), handle(http::Request::from_parts(head, body))));
        let response = poll_fn(|context| self.timed(|| handler.as_mut().poll(context))).await?;
        Ok(response.map(|body| Body::new(LimitedBody { body, call: self.clone(), _request: bytes })))
    }

    fn account(&self) -> &Account {
        self.0.slot.shared()
    }

    fn refuse(&self, limit: Limit, fix: &str) -> Status {
        self.0.limiter.refuse(&self.0.principal, limit, fix)
    }

    fn charge(&self, cost: Cost) -> Result<(), Status> {
        let Inner { limiter, principal, .. } = &*self.0;
        let (budget, limit) = match cost {
            Cost::Read | Cost::Stream => return Ok(()),
            Cost::Certificate => (&limiter.certificates, Limit::Certificates),
            Cost::AuditedStream | Cost::Change | Cost::Inspection | Cost::Apply => (&limiter.changes, Limit::Changes),
        };
        let taken = budget.take(&principal.key, Instant::now());
        taken.map_err(|wait| self.refuse(limit, &format!("retry in {} s", wait.as_secs() + 1)))
    }

    /// Reads a request's only message. Reserves its memory as soon as its length is known.
    async fn read_message(&self, mut body: Body, cost: Cost) -> Result<(Body, Option<Reserved>), Status> {
        // A cluster file is decoded only in its turn, which accounts for that memory.
        let factor = if cost == Cost::Apply { 1 } else { DECODED_FACTOR };
        let (mut buffer, mut reserved) = (Vec::<u8>::new(), None);
        while let Some(frame) = body.frame().await {
            buffer.extend_from_slice(&frame?.into_data().unwrap_or_default());
            let Some(&[_, length @ ..]) = buffer.first_chunk::<PREFIX_BYTES>() else { continue };
            let length = u32::from_be_bytes(length) as usize;
            if length > REQUEST_BYTES_MAX {
                // tonic refuses it by its prefix.
                buffer.truncate(PREFIX_BYTES);
                break;
            }
            if buffer.len() > PREFIX_BYTES + length {
                return Err(Status::invalid_argument("this RPC takes exactly one request message"));
            }
            if reserved.is_none() {
                reserved = Some(self.reserve(length * factor)?);
                buffer.reserve_exact(PREFIX_BYTES + length - buffer.len());
            }
        }
        Ok((Body::new(Full::new(Bytes::from(buffer))), reserved))
    }

    fn reserve(&self, bytes: usize) -> Result<Reserved, Status> {
        let own = self.account().bytes.fetch_add(bytes, Ordering::Relaxed);
        let all = self.0.limiter.bytes.fetch_add(bytes, Ordering::Relaxed);
        let reserved = Reserved { call: self.clone(), bytes };
        if own + bytes <= BYTES_GUARANTEED || (own < BYTES_POOL.each && all < BYTES_POOL.all) {
            return Ok(reserved);
        }
        let fix = "end its calls that send or read slowly, and check the state before repeating a change";
        Err(self.refuse(Limit::Bytes, fix))
    }

    async fn wait_for_turn(&self, cost: Cost) -> Result<(), Status> {
        let account = self.account();
        let (turns, count) = match cost {
            Cost::Read => (&account.reads, 1),
            Cost::Change | Cost::Certificate => (&account.changes, 1),
            Cost::Inspection => (&account.inspections, 1),
            Cost::Apply if self.0.principal.class == Class::User(UserRole::Admin) => (&account.applies, 1),
            // A preview only computes, so running several at once would gain nothing.
            Cost::Apply => (&account.applies, APPLY_POOL.each as u32),
            Cost::Stream | Cost::AuditedStream => (&account.streams, 1),
        };
        let turn = if matches!(cost, Cost::Stream | Cost::AuditedStream) {
            // The other streams may never end.
            turns.clone().try_acquire_owned().ok()
        } else {
            turns.clone().acquire_many_owned(count).await.ok()
        };
        let turn = turn.ok_or_else(|| self.refuse(Limit::Streams, "end some of its watches"))?;
        self.0.turn.get_or_init(|| turn);
        Ok(())
    }

    /// Waits until the principal is within its share of processor time.
    async fn wait_for_time(&self) {
        let _first = self.account().queue.lock().await;
        while let Err(wait) = self.0.limiter.time.check(&self.0.principal.key, Instant::now()) {
            sleep(wait).await;
        }
    }

    /// Runs `work`, and counts its duration against the principal's share of processor time.
    fn timed<T>(&self, work: impl FnOnce() -> T) -> T {
        let started = Instant::now();
        let result = work();
        let charge = (started.elapsed() * TIME_FACTOR).min(TIME_CHARGE_MAX);
        self.0.limiter.time.add(&self.0.principal.key, started, charge);
        result
    }
}

/// Counts one more change against the budget of the running call's user, for a request with several.
///
/// # Errors
/// Returns `RESOURCE_EXHAUSTED` if the budget is used up.
pub(crate) fn charge_change() -> Result<(), Status> {
    CURRENT.try_with(|(call, _)| call.charge(Cost::Change)).unwrap_or(Ok(()))
}

/// Limits `feed`, which produces the running call's stream in another task, to the user's share of
/// processor time. An inspection is not paused, because it can hold what other users wait for.
pub(crate) fn pace<F: Future>(mut feed: Pin<Box<F>>) -> impl Future<Output = F::Output> {
    let current = CURRENT.try_with(Clone::clone).ok().filter(|(_, cost)| *cost == Cost::Stream);
    async move {
        let Some((call, _)) = current else { return feed.await };
        loop {
            // Boxed, so that the streams of nodes reserve no room for it.
            Box::pin(call.wait_for_time()).await;
            if let Poll::Ready(output) = lazy(|context| call.timed(|| feed.as_mut().poll(context))).await {
                return output;
            }
            // The feed has registered this task's waker.
            pending!();
        }
    }
}

/// Bytes that count against a principal's limit until this is dropped.
struct Reserved {
    call: LimitedCall,
    bytes: usize,
}

impl Drop for Reserved {
    fn drop(&mut self) {
        self.call.account().bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        self.call.0.limiter.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// A part of a response. HTTP/2 keeps it after the call has ended, until the client has room for it.
struct Unsent {
    data: Bytes,
    _reserved: Reserved,
}

impl AsRef<[u8]> for Unsent {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

/// A response that ends with an error if its user leaves too many bytes unread.
struct LimitedBody {
    body: Body,
    call: LimitedCall,
    /// A stream keeps its decoded request.
    _request: Option<Reserved>,
}

impl HttpBody for LimitedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Self { body, call, .. } = &mut *self;
        let data = match ready!(call.timed(|| Pin::new(&mut *body).poll_frame(context))) {
            Some(Ok(frame)) if frame.is_data() => frame.into_data().unwrap_or_default(),
            other => return Poll::Ready(other),
        };
        Poll::Ready(Some(match call.reserve(data.len()) {
            Ok(reserved) => Ok(Frame::data(Bytes::from_owner(Unsent { data, _reserved: reserved }))),
            Err(refusal) => {
                *body = Body::empty();
                let mut trailers = http::HeaderMap::new();
                refusal.add_header(&mut trailers).map(|()| Frame::trailers(trailers))
            }
        }))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}
