//! Limits what one principal can use of a server: connections, open calls, memory for messages,
//! processor time and writes. See `docs/reference/api.md#limits`.
//!
//! A principal is a node, an added user, a person with all sign-ins, or all pipelines of one access
//! rule. The middleware admits each call by the [`Cost`] that the access table gives its RPC.
//!
//! A call waits where that bounds the load, and is refused where waiting would hold the resource.
//! The fleet's administrators are limited only in their connections, which others cannot take.

mod call;

use std::{
    sync::{Arc, atomic::AtomicUsize},
    time::{Duration, Instant},
};

use muster_state::{
    Digest,
    limits::PENDING_MAX,
    record::{HOST_USER_PREFIX, UserRole},
};
use muster_trust::{Peer, Role};
use tokio::{
    sync::{Mutex, Semaphore},
    time::sleep,
};
use tonic::{Code, Status};

pub(crate) use self::call::{LimitedCall, charge_change, pace};
use super::status::with_reason;
use crate::{
    context::budgets::RateLimiter,
    store::StateStore,
    telemetry::metrics::{self, Limit},
    web::connection_limits::{ConnectionSlot, ConnectionSlots},
};

/// The maximum size of a user's request. It fits an imported PKI, and a cluster file that lists
/// thousands of nodes.
pub(crate) const REQUEST_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The connections of the voters' local users.
const HOST_POOL: Pool = Pool { all: 256, each: 256 };
/// The connections of the fleet's other administrators.
const ADMINISTRATOR_POOL: Pool = Pool { all: 512, each: 256 };
/// The connections of all other users. Each running command has one.
const USER_POOL: Pool = Pool { all: 1_024, each: 64 };
/// The connections that stay open only to tell their clients why they are refused.
const REFUSED_POOL: Pool = Pool { all: 128, each: 16 };
/// The connections of nodes. A node needs only 2; the rest allow for dead connections, which take up
/// to 30 s to close.
pub(crate) const NODE_POOL: Pool = Pool { all: 24_000, each: 32 };
/// The number of connections that the admin port can have in all its pools.
pub(crate) const ADMIN_PORT_CONNECTIONS: usize =
    HOST_POOL.all + ADMINISTRATOR_POOL.all + USER_POOL.all + REFUSED_POOL.all;
/// The open calls, including those that wait.
const CALL_POOL: Pool = Pool { all: 8_192, each: 256 };
/// The bytes of requests and unsent responses. The last admitted message can exceed them.
const BYTES_POOL: Pool = Pool { all: 512 << 20, each: 32 << 20 };
/// The bytes that a principal can have even if others have used up [`BYTES_POOL`].
const BYTES_GUARANTEED: usize = 1 << 20;
/// The cluster files that are processed at once. The largest takes 32 MiB, and an invalid one about 100 MiB.
const APPLY_POOL: Pool = Pool { all: 32, each: 8 };
/// The reads that a principal runs at once. A response can take several MiB.
const READS_MAX: usize = 8;
/// The changes that a principal runs at once. They mostly wait for a commit.
const CHANGES_MAX: usize = 32;
/// The inspections that a principal runs at once. Each holds a few MiB for up to minutes.
const INSPECTIONS_MAX: usize = 16;
/// The streams that a principal has open. A waiting command has 1, and a dashboard 2.
const STREAMS_MAX: usize = 64;

/// The time that each call counts as, beside its processor time. It allows 200 calls per second.
const CALL_TIME: Duration = Duration::from_millis(5);
/// The calls that start without waiting. It equals half a second of processor time.
const CALLS_BURST: u32 = 200;
/// The burst of changes and dry runs. Enough to approve a full queue.
const CHANGES_BURST: u32 = PENDING_MAX as u32;
/// The burst of certificate requests. Enough to get certificates for many clusters at once.
const CERTIFICATES_BURST: u32 = 100;
/// How long a call beyond [`CALL_POOL`] waits for its refusal, which slows a client that retries at once.
const REFUSAL_DELAY: Duration = Duration::from_secs(1);

/// The capacity for a resource, in total and for each principal.
#[derive(Clone, Copy)]
pub(crate) struct Pool {
    pub(crate) all: usize,
    pub(crate) each: usize,
}

impl Pool {
    fn slots<T: Default>(self) -> ConnectionSlots<T, String> {
        ConnectionSlots::new(self.all, self.each)
    }

    /// Returns slots of which a quarter is reserved for principals that have few.
    fn slots_with_reserve<T: Default>(self) -> ConnectionSlots<T, String> {
        self.slots().with_reserve(self.all / 4)
    }
}

/// What a call of the admin API uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cost {
    /// Answers from this server's memory or disk, and writes nothing.
    Read,
    /// Streams what a read could return, possibly without an end.
    Stream,
    /// Streams like [`Cost::Stream`], and counts as a change because it is audited.
    AuditedStream,
    /// Writes to the Raft log, or makes a request to another system.
    Change,
    /// Issues a certificate, which is audited. Viewers may do this too, so it has a smaller budget.
    Certificate,
    /// Counts as a change, and streams the result of work on a cluster, such as a plan or a snapshot.
    Inspection,
    /// Counts as a change, and processes a cluster file, which can take a thousand times its size.
    Apply,
}

/// Which limits apply to a principal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Class {
    Node,
    Host,
    Administrator,
    User(UserRole),
    /// A user who is revoked or unknown.
    Refused,
}

struct Principal {
    class: Class,
    key: String,
    /// The name of the calling user or the ID of the node, for messages.
    name: String,
}

/// What a principal's open calls share.
struct Account {
    reads: Arc<Semaphore>,
    changes: Arc<Semaphore>,
    inspections: Arc<Semaphore>,
    applies: Arc<Semaphore>,
    streams: Arc<Semaphore>,
    bytes: AtomicUsize,
    /// Orders the calls that wait for processor time.
    queue: Mutex<()>,
}

impl Default for Account {
    fn default() -> Self {
        let permits = |count| Arc::new(Semaphore::new(count));
        Self {
            reads: permits(READS_MAX),
            changes: permits(CHANGES_MAX),
            inspections: permits(INSPECTIONS_MAX),
            applies: permits(APPLY_POOL.each),
            streams: permits(STREAMS_MAX),
            bytes: AtomicUsize::new(0),
            queue: Mutex::new(()),
        }
    }
}

/// The decision about a new connection.
pub(crate) enum Admission {
    /// The connection may stay.
    Admitted(ConnectionSlot<(), String>),
    /// The user is revoked or unknown. The connection may stay until its client has learned that.
    Unknown(ConnectionSlot<(), String>),
    /// The user has too many connections. This one may stay until its client has learned that.
    OverLimit(ConnectionSlot<(), String>, Status),
    /// The connection must be closed now.
    Dropped,
}

/// The limits of one server's principals.
pub struct Limiter {
    store: StateStore,
    nodes: ConnectionSlots<(), String>,
    hosts: ConnectionSlots<(), String>,
    administrators: ConnectionSlots<(), String>,
    users: ConnectionSlots<(), String>,
    refused: ConnectionSlots<(), String>,
    calls: ConnectionSlots<Account, String>,
    bytes: AtomicUsize,
    applies: Semaphore,
    time: RateLimiter,
    changes: RateLimiter,
    certificates: RateLimiter,
    log_lines: RateLimiter,
}

impl Limiter {
    /// Creates a limiter that reads the users from `store`.
    #[must_use]
    pub fn new(store: StateStore) -> Arc<Self> {
        Arc::new(Self {
            store,
            nodes: NODE_POOL.slots(),
            hosts: HOST_POOL.slots(),
            administrators: ADMINISTRATOR_POOL.slots_with_reserve(),
            users: USER_POOL.slots_with_reserve(),
            refused: REFUSED_POOL.slots(),
            calls: CALL_POOL.slots_with_reserve(),
            bytes: AtomicUsize::new(0),
            applies: Semaphore::new(APPLY_POOL.all),
            time: RateLimiter::new(CALLS_BURST, CALL_TIME),
            changes: RateLimiter::new(CHANGES_BURST, Duration::from_secs(5)),
            certificates: RateLimiter::new(CERTIFICATES_BURST, Duration::from_secs(20)),
            log_lines: RateLimiter::new(1, Duration::from_secs(60)),
        })
    }

    fn identify(&self, peer: &Peer) -> Principal {
        let name = peer.spiffe.id().to_owned();
        if peer.spiffe.role() == Role::Node {
            return Principal { class: Class::Node, key: name.clone(), name };
        }
        let (class, key) = self.store.read(|state| {
            let class = match state.role_of_user(&name, &Digest(*peer.spki_fingerprint.as_bytes())) {
                None => Class::Refused,
                Some(UserRole::Admin) if name.starts_with(HOST_USER_PREFIX) => Class::Host,
                Some(UserRole::Admin) if state.scope_of_user(&name).is_fleet() => Class::Administrator,
                Some(role) => Class::User(role),
            };
            (class, state.limited_as(&name))
        });
        // A revoked key must not use up the limits of a new user with the same name.
        let key = if class == Class::Refused { format!("refused:{key}") } else { key };
        Principal { class, key, name }
    }

    /// Counts a new connection of a user or a node.
    pub(crate) fn connect(&self, peer: &Peer) -> Admission {
        let principal = self.identify(peer);
        let pool = match principal.class {
            Class::Node => &self.nodes,
            Class::Host => &self.hosts,
            Class::Administrator => &self.administrators,
            Class::User(_) => &self.users,
            Class::Refused => &self.refused,
        };
        match (pool.take_for(principal.key.clone()), principal.class) {
            (Some(slot), Class::Refused) => Admission::Unknown(slot),
            (Some(slot), _) => Admission::Admitted(slot),
            (None, class) => {
                let refusal = self.refuse(&principal, Limit::Connections, "end some of its commands");
                let is_told = !matches!(class, Class::Node | Class::Refused);
                let slot = is_told.then(|| self.refused.take_for(principal.key)).flatten();
                slot.map_or(Admission::Dropped, |slot| Admission::OverLimit(slot, refusal))
            }
        }
    }

    /// Counts a user's call, and waits until the user's rate allows it. Returns `None` for an
    /// administrator of the fleet.
    ///
    /// # Errors
    /// Returns `RESOURCE_EXHAUSTED` if the user has too many open calls.
    pub(crate) async fn begin_call(self: &Arc<Self>, user: &Peer) -> Result<Option<LimitedCall>, Status> {
        let principal = self.identify(user);
        if matches!(principal.class, Class::Host | Class::Administrator) {
            return Ok(None);
        }
        let Some(slot) = self.calls.take_for(principal.key.clone()) else {
            let refusal = self.refuse(&principal, Limit::Calls, "wait for some to end");
            sleep(REFUSAL_DELAY).await;
            return Err(refusal);
        };
        Ok(Some(LimitedCall::begin(self.clone(), principal, slot).await))
    }

    /// Counts a refusal, logs it once per minute, and returns its status.
    fn refuse(&self, principal: &Principal, limit: Limit, fix: &str) -> Status {
        let Principal { key, name, .. } = principal;
        metrics::limit_reached(limit);
        let limit = <&str>::from(limit);
        if self.log_lines.take(&format!("{limit} {key}"), Instant::now()).is_ok() {
            tracing::warn!(caller = name, principal = key, limit, "a client has reached a limit");
        }
        let message = format!("user {name} has reached this server's limit on {limit}: {fix}");
        with_reason(Code::ResourceExhausted, message, "RateLimited")
    }
}
