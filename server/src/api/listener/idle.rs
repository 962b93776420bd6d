//! Closes connections that have had no active call for a while. Otherwise a client could use up the
//! listener's connection limit indefinitely just by answering HTTP/2 pings.

use std::{io, pin::Pin, sync::Arc, task::Context, time::Duration};

use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::Notify,
    time::{Instant, Sleep, sleep},
};

/// Tracks the active calls of one connection.
#[derive(Clone, Debug)]
pub(super) struct Calls(Arc<(Mutex<CallActivity>, Notify)>);

#[derive(Debug)]
struct CallActivity {
    in_flight: usize,
    /// When the last call ended, or when the connection was opened.
    idle_since: Instant,
}

impl Calls {
    /// Creates a tracker for a new connection.
    pub(super) fn new_idle() -> Self {
        Self(Arc::new((Mutex::new(CallActivity { in_flight: 0, idle_since: Instant::now() }), Notify::new())))
    }

    // Locked only briefly, never across an await.
    fn activity(&self) -> MutexGuard<'_, CallActivity> {
        self.0.0.lock()
    }

    pub(super) fn begin(&self) -> Call {
        self.activity().in_flight += 1;
        Call(self.clone())
    }

    /// Waits until no call is active.
    pub(super) async fn wait_idle(&self) {
        loop {
            // Register before checking, so that no notification is missed.
            let ended = self.0.1.notified();
            if self.activity().in_flight == 0 {
                return;
            }
            ended.await;
        }
    }
}

/// A guard that marks a call as active until it is dropped.
pub(crate) struct Call(Calls);

impl Drop for Call {
    fn drop(&mut self) {
        let mut activity = self.0.activity();
        activity.in_flight -= 1;
        activity.idle_since = Instant::now();
        drop(activity);
        self.0.0.1.notify_waiters();
    }
}

/// The idle timeout of a connection.
pub(super) struct IdleTimeout {
    calls: Calls,
    limit: Duration,
    /// The timer for the next idle check. It is reset if the connection has been active.
    timer: Pin<Box<Sleep>>,
}

impl IdleTimeout {
    pub(super) fn new(calls: Calls, limit: Duration) -> Self {
        Self { calls, limit, timer: Box::pin(sleep(limit)) }
    }

    /// Fails once the connection has been idle for too long. Otherwise registers the task to be
    /// woken at the deadline.
    pub(super) fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        while self.timer.as_mut().poll(cx).is_ready() {
            let now = Instant::now();
            let idle_since = match *self.calls.activity() {
                CallActivity { in_flight: 0, idle_since } => idle_since,
                CallActivity { .. } => now,
            };
            if idle_since + self.limit <= now {
                return Err(io::Error::new(io::ErrorKind::TimedOut, "connection idle timeout"));
            }
            self.timer.as_mut().reset(idle_since + self.limit);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::{future::poll_fn, task::Poll};

    use super::*;

    const TEN: Duration = Duration::from_secs(10);

    async fn time_until_timeout(mut idle_timeout: IdleTimeout) -> Duration {
        let started = Instant::now();
        let close_signal = poll_fn(|cx| idle_timeout.check(cx).map_or_else(Poll::Ready, |()| Poll::Pending));
        assert_eq!(close_signal.await.kind(), io::ErrorKind::TimedOut);
        started.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn idle_connection_times_out() {
        assert_eq!(time_until_timeout(IdleTimeout::new(Calls::new_idle(), TEN)).await.as_secs(), 10);
    }

    #[tokio::test(start_paused = true)]
    async fn wait_idle_returns_only_after_the_last_call_ends() {
        let calls = Calls::new_idle();
        calls.wait_idle().await;
        let (one, other) = (calls.begin(), calls.begin());
        let waiting = tokio::time::timeout(TEN, calls.wait_idle());
        tokio::spawn(async move {
            drop(one);
            sleep(TEN / 2).await;
            drop(other);
        });
        let started = Instant::now();
        waiting.await.expect("it ends");
        assert_eq!(started.elapsed(), TEN / 2);
    }

    #[tokio::test(start_paused = true)]
    async fn active_call_defers_idle_timeout() {
        let calls = Calls::new_idle();
        let (long, short) = (calls.begin(), calls.begin());
        drop(short);
        tokio::spawn(async move {
            sleep(Duration::from_secs(3600)).await;
            drop(long);
        });
        let after = time_until_timeout(IdleTimeout::new(calls, TEN)).await;
        assert!((3610..=3620).contains(&after.as_secs()), "{after:?}");
    }
}
