//! Rate-limits API calls that need no special role but write an audit record.
//!
//! Without a limit, any user could grow the audit log, which is never truncated. Each server
//! enforces the limit locally, so a rejected call adds no Raft log entry.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// Maximum burst of audited calls per user. Enough to get certificates for many clusters at once.
pub const BURST: u32 = 100;
/// The interval at which each user's rate limiter allows one more audited API call.
const REFILL: Duration = Duration::from_secs(20);

/// A leaky-bucket rate limiter per user. Each bucket is stored as the time at which it will be
/// empty. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct AuditRate(Arc<Mutex<HashMap<String, Instant>>>);

impl AuditRate {
    /// Counts one call by the user `user` against the limit.
    ///
    /// # Errors
    /// Returns the time until the next call is allowed, if the limit is exceeded.
    pub fn take(&self, user: &str, now: Instant) -> Result<(), Duration> {
        let mut buckets = self.0.lock();
        buckets.retain(|_, empty_at| *empty_at > now);
        let empty_at = buckets.entry(user.to_owned()).or_insert(now);
        let wait = empty_at.saturating_duration_since(now).saturating_sub(REFILL * (BURST - 1));
        if !wait.is_zero() {
            return Err(wait);
        }
        *empty_at += REFILL;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_limit_allows_burst_then_refills_per_user() {
        let (rate, start) = (AuditRate::default(), Instant::now());
        assert!((0..BURST).all(|_| rate.take("ann", start).is_ok()));
        assert_eq!((rate.take("ann", start), rate.take("bob", start)), (Err(REFILL), Ok(())));
        assert_eq!([(); 2].map(|()| rate.take("ann", start + REFILL)), [Ok(()), Err(REFILL)]);
    }
}
