//! Closes connections that have had no active call for a while. Otherwise a client could hold a
//! slot indefinitely just by answering pings.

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
    under_way: usize,
    /// When the last call ended, or when the connection was opened.
    quiet_since: Instant,
}

impl Calls {
    /// Creates a tracker for a new connection.
    pub(super) fn none_yet() -> Self {
        Self(Arc::new((Mutex::new(CallActivity { under_way: 0, quiet_since: Instant::now() }), Notify::new())))
    }

    // Locked only briefly, never across an await.
    fn seen(&self) -> MutexGuard<'_, CallActivity> {
        self.0.0.lock()
    }

    pub(super) fn begin(&self) -> Call {
        self.seen().under_way += 1;
        Call(self.clone())
    }

    /// Waits until no call is active.
    pub(super) async fn until_none(&self) {
        loop {
            // Register before checking, so that no notification is missed.
            let ended = self.0.1.notified();
            if self.seen().under_way == 0 {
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
        let mut seen = self.0.seen();
        seen.under_way -= 1;
        seen.quiet_since = Instant::now();
        drop(seen);
        self.0.0.1.notify_waiters();
    }
}

/// The idle timeout of a connection.
pub(super) struct IdleTimeout {
    calls: Calls,
    within: Duration,
    /// Triggers the idle check. It is reset if there has been activity.
    timer: Pin<Box<Sleep>>,
}

impl IdleTimeout {
    pub(super) fn new(calls: Calls, within: Duration) -> Self {
        Self { calls, within, timer: Box::pin(sleep(within)) }
    }

    /// Fails once the connection has been idle for too long. Otherwise registers the task to be
    /// woken at the deadline.
    pub(super) fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        while self.timer.as_mut().poll(cx).is_ready() {
            let now = Instant::now();
            let quiet_since = match *self.calls.seen() {
                CallActivity { under_way: 0, quiet_since } => quiet_since,
                CallActivity { .. } => now,
            };
            if quiet_since + self.within <= now {
                return Err(io::Error::new(io::ErrorKind::TimedOut, "connection idle timeout"));
            }
            self.timer.as_mut().reset(quiet_since + self.within);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::{future::poll_fn, task::Poll};

    use super::*;

    const TEN: Duration = Duration::from_secs(10);

    async fn given_up_after(mut patience: IdleTimeout) -> Duration {
        let began = Instant::now();
        let over = poll_fn(|cx| patience.check(cx).map_or_else(Poll::Ready, |()| Poll::Pending));
        assert_eq!(over.await.kind(), io::ErrorKind::TimedOut);
        began.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn idle_connection_times_out() {
        assert_eq!(given_up_after(IdleTimeout::new(Calls::none_yet(), TEN)).await.as_secs(), 10);
    }

    #[tokio::test(start_paused = true)]
    async fn until_none_waits_for_last_call() {
        let calls = Calls::none_yet();
        calls.until_none().await;
        let (one, other) = (calls.begin(), calls.begin());
        let waiting = tokio::time::timeout(TEN, calls.until_none());
        tokio::spawn(async move {
            drop(one);
            sleep(TEN / 2).await;
            drop(other);
        });
        let began = Instant::now();
        waiting.await.expect("it ends");
        assert_eq!(began.elapsed(), TEN / 2);
    }

    #[tokio::test(start_paused = true)]
    async fn active_call_defers_idle_timeout() {
        let calls = Calls::none_yet();
        let (long, short) = (calls.begin(), calls.begin());
        drop(short);
        tokio::spawn(async move {
            sleep(Duration::from_secs(3600)).await;
            drop(long);
        });
        let after = given_up_after(IdleTimeout::new(calls, TEN)).await;
        assert!((3610..=3620).contains(&after.as_secs()), "{after:?}");
    }
}
