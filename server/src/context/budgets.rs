//! Rate limits on work that is no user's call: a node's reports and sign-ins. `api::limiter` limits the
//! calls of users.
//!
//! Each server enforces the limits locally, so a rejected call adds no log entry.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use muster_state::NodeId;
use parking_lot::Mutex;

/// The burst of log writes per node. A join takes a few dozen.
pub const NODE_WRITES_BURST: u32 = 600;

/// The rate limiters of one server. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Budgets {
    /// Log writes that an agent causes, by node ID.
    pub node_writes: RateLimiter,
    /// Calls of the sign-in service, by the caller's network.
    pub sign_in_calls: RateLimiter,
    /// Log writes that sign-ins cause, by person, or by the access rule of a pipeline.
    pub sign_ins: RateLimiter,
    /// Requests to an issuer that carry the client's credentials, by issuer.
    pub issuer_requests: RateLimiter,
    /// Log lines and audit records about refused sign-ins, by their kind.
    pub sign_in_refusals: RateLimiter,
}

impl Default for Budgets {
    fn default() -> Self {
        Self {
            node_writes: RateLimiter::new(NODE_WRITES_BURST, Duration::from_secs(1)),
            // Each waiting device flow calls every 5 s, and an office may share one address.
            sign_in_calls: RateLimiter::new(300, Duration::from_millis(200)),
            sign_ins: RateLimiter::new(300, Duration::from_secs(10)),
            // One network's calls can use a quarter of this rate.
            issuer_requests: RateLimiter::new(600, Duration::from_millis(50)),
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
        self.check(key, now).is_ok()
    }

    /// Returns the time until [`Self::take`] would succeed as an error, without counting a call.
    pub(crate) fn check(&self, key: &str, now: Instant) -> Result<(), Duration> {
        let wait = self.buckets.lock().get(key).map(|empty_at| self.wait(*empty_at, now));
        wait.filter(|wait| !wait.is_zero()).map_or(Ok(()), Err)
    }

    /// Counts work that has happened at `now` against `key`, even beyond its limit. A call is one `refill`.
    pub(crate) fn add(&self, key: &str, now: Instant, amount: Duration) {
        let mut buckets = self.buckets.lock();
        let empty_at = bucket(&mut buckets, key, now);
        *empty_at = now.max(*empty_at) + amount;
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
        let empty_at = bucket(&mut buckets, key, now);
        let wait = self.wait(*empty_at, now);
        if !wait.is_zero() {
            return Err(wait);
        }
        *empty_at = now.max(*empty_at) + self.refill;
        Ok(())
    }
}

/// Returns the time at which the bucket of `key` will be empty.
fn bucket<'a>(buckets: &'a mut HashMap<String, Instant>, key: &str, now: Instant) -> &'a mut Instant {
    // Pruning only a full map keeps a call's cost constant when 10,000 agents connect.
    if buckets.len() == buckets.capacity() {
        buckets.retain(|_, empty_at| *empty_at > now);
        let live = buckets.len();
        buckets.reserve(live);
    }
    buckets.entry(key.to_owned()).or_insert(now)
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
