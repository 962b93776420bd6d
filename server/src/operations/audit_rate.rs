//! Limits the audit records that an operator can cause with calls that every role may make.
//!
//! The audit log is never truncated. The limit is per server and not replicated, so that a refused
//! call costs no log entry.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// Calls in a burst: enough to get certificates for many clusters at once.
pub const BURST: u32 = 100;
/// The time after which one more call is allowed. kubectl needs one certificate an hour for each
/// cluster.
const REFILL: Duration = Duration::from_secs(20);

/// A leaky bucket for each operator, stored as the time at which it will be empty. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct AuditRate(Arc<Mutex<HashMap<String, Instant>>>);

impl AuditRate {
    /// Counts one call of `operator`.
    ///
    /// # Errors
    /// The time until the next call is allowed, if the bucket is full.
    pub fn take(&self, operator: &str, now: Instant) -> Result<(), Duration> {
        let mut buckets = self.0.lock();
        buckets.retain(|_, empty_at| *empty_at > now);
        let empty_at = buckets.entry(operator.to_owned()).or_insert(now);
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
    fn each_operator_gets_a_burst_and_then_one_call_per_refill() {
        let (rate, start) = (AuditRate::default(), Instant::now());
        assert!((0..BURST).all(|_| rate.take("ann", start).is_ok()));
        assert_eq!((rate.take("ann", start), rate.take("bob", start)), (Err(REFILL), Ok(())));
        assert_eq!([(); 2].map(|()| rate.take("ann", start + REFILL)), [Ok(()), Err(REFILL)]);
    }
}
