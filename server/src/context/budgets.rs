//! Rate limits on what one user or node may write to the Raft log and the audit log, which the whole
//! fleet shares.
//!
//! Each server enforces the limits locally, so a rejected call adds no log entry.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use muster_state::{NodeId, limits::PENDING_MAX};
use parking_lot::Mutex;

/// The burst of certificate requests per user. Enough to get certificates for many clusters at once.
pub const CERTIFICATES_BURST: u32 = 100;
/// The burst of changes and dry runs per user. Enough to approve a full queue.
pub const CHANGES_BURST: u32 = PENDING_MAX as u32;
/// The burst of log writes per node. A join takes a few dozen.
pub const NODE_WRITES_BURST: u32 = 600;

/// The rate limiters of one server. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Budgets {
    /// Certificate requests, by the name of a user who is not an administrator of the fleet.
    pub certificates: RateLimiter,
    /// Changes and dry runs, by the name of a user who is not an administrator of the fleet.
    pub changes: RateLimiter,
    /// Log writes that an agent causes, by node ID.
    pub node_writes: RateLimiter,
    /// Calls of the sign-in service, by the caller's network.
    pub sign_in_calls: RateLimiter,
    /// Log writes that sign-ins cause, by issuer and subject.
    pub sign_ins: RateLimiter,
    /// Log lines and audit records about refused sign-ins, by their kind.
    pub sign_in_refusals: RateLimiter,
}

impl Default for Budgets {
    fn default() -> Self {
        Self {
            certificates: RateLimiter::new(CERTIFICATES_BURST, Duration::from_secs(20)),
            changes: RateLimiter::new(CHANGES_BURST, Duration::from_secs(5)),
            node_writes: RateLimiter::new(NODE_WRITES_BURST, Duration::from_secs(1)),
            // Each waiting device flow calls every 5 s, and an office may share one address.
            sign_in_calls: RateLimiter::new(300, Duration::from_millis(200)),
            sign_ins: RateLimiter::new(300, Duration::from_secs(10)),
            sign_in_refusals: RateLimiter::new(20, Duration::from_secs(180)),
        }
    }
}

impl Budgets {
    /// Waits until `node` may write to the log again, and counts that write.
    pub async fn wait_for_node_write(&self, node: &NodeId) {
        while let Err(wait) = self.node_writes.take(node.as_str(), Instant::now()) {
            tokio::time::sleep(wait).await;
        }
    }
}

/// A leaky-bucket rate limiter per key. Cheap to clone.
#[derive(Clone, Debug)]
pub struct RateLimiter {
    burst: u32,
    /// The interval after which one more call is allowed.
    refill: Duration,
    /// The time at which each key's bucket will be empty.
    buckets: Arc<Mutex<HashMap<String, Instant>>>,
}

impl RateLimiter {
    /// Creates a limiter that allows `burst` calls at once, and one more after each `refill`.
    pub(crate) fn new(burst: u32, refill: Duration) -> Self {
        Self { burst, refill, buckets: Arc::default() }
    }

    /// Returns whether [`Self::take`] would succeed, without counting a call.
    pub(crate) fn allows(&self, key: &str, now: Instant) -> bool {
        self.buckets.lock().get(key).is_none_or(|empty_at| self.wait(*empty_at, now).is_zero())
    }

    fn wait(&self, empty_at: Instant, now: Instant) -> Duration {
        empty_at.saturating_duration_since(now).saturating_sub(self.refill * (self.burst - 1))
    }

    /// Counts one call against the limit of `key`.
    ///
    /// # Errors
    /// Returns the time until the next call is allowed, if the limit is exceeded.
    pub fn take(&self, key: &str, now: Instant) -> Result<(), Duration> {
        let mut buckets = self.buckets.lock();
        // Pruning only a full map keeps a call's cost constant when 10,000 agents connect.
        if buckets.len() == buckets.capacity() {
            buckets.retain(|_, empty_at| *empty_at > now);
            let live = buckets.len();
            buckets.reserve(live);
        }
        let empty_at = buckets.entry(key.to_owned()).or_insert(now);
        let wait = self.wait(*empty_at, now);
        if !wait.is_zero() {
            return Err(wait);
        }
        *empty_at = now.max(*empty_at) + self.refill;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_limit_allows_burst_then_refills_per_key() {
        let (refill, start) = (Duration::from_secs(20), Instant::now());
        let rate = RateLimiter::new(3, refill);
        assert!((0..3).all(|_| rate.take("ann", start).is_ok()));
        assert_eq!((rate.take("ann", start), rate.take("bob", start)), (Err(refill), Ok(())));
        assert_eq!([(); 2].map(|()| rate.take("ann", start + refill)), [Ok(()), Err(refill)]);
        assert_eq!((0..9).filter(|_| rate.take("ann", start + refill * 100).is_ok()).count(), 3);
    }

    #[test]
    fn check_does_not_count_as_a_call() {
        let (refill, start) = (Duration::from_secs(20), Instant::now());
        let rate = RateLimiter::new(2, refill);
        for _ in 0..2 {
            assert!((0..9).all(|_| rate.allows("ann", start)));
            assert_eq!(rate.take("ann", start), Ok(()));
        }
        assert_eq!([start, start + refill].map(|now| rate.allows("ann", now)), [false, true]);
    }
}
