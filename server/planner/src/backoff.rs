//! The delay before the leader repeats a job.

use muster_state::record::{Job, JobKind};

/// The delay after the first failure, in milliseconds. It doubles with each further one.
const FIRST_MS: u64 = 5_000;
/// The longest delay, in milliseconds.
const LONGEST_MS: u64 = 300_000;
/// The longest delay of a renewal, in milliseconds. Each attempt may restart a control plane that works.
const LONGEST_RENEWAL_MS: u64 = 3_600_000;

/// Returns the delay after `failures` consecutive failures of a job of this kind, in milliseconds.
#[must_use]
pub fn delay_ms(kind: JobKind, failures: u32) -> u64 {
    let longest_ms = if kind == JobKind::RenewCertificates { LONGEST_RENEWAL_MS } else { LONGEST_MS };
    FIRST_MS.saturating_mul(2_u64.saturating_pow(failures.saturating_sub(1))).min(longest_ms)
}

/// Returns the earliest time at which a job that has ended may be repeated, in Unix milliseconds.
#[must_use]
pub fn retry_at_ms(job: &Job) -> u64 {
    job.finished_ms.saturating_add(delay_ms(job.kind, job.failures))
}
