//! Closes connections that have had no active call for a while. They only take slots from others,
//! and answering pings costs their owner nothing.

use std::{io, pin::Pin, sync::Arc, task::Context, time::Duration};

use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::Notify,
    time::{Instant, Sleep, sleep},
};

/// The calls of one connection.
#[derive(Clone, Debug)]
pub(super) struct Calls(Arc<(Mutex<CallActivity>, Notify)>);

#[derive(Debug)]
struct CallActivity {
    under_way: usize,
    /// When the last one ended, or the connection began.
    quiet_since: Instant,
}

impl Calls {
    /// Of a connection that begins now.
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

    /// Waits until none is under way.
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

/// A call that is under way until this is dropped.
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
pub(super) struct Patience {
    calls: Calls,
    within: Duration,
    /// When it fires, the connection is checked. The timer is reset if there was activity.
    timer: Pin<Box<Sleep>>,
}

impl Patience {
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
                return Err(io::Error::new(io::ErrorKind::TimedOut, "nothing was asked for on this connection"));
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

    async fn given_up_after(mut patience: Patience) -> Duration {
        let began = Instant::now();
        let over = poll_fn(|cx| patience.check(cx).map_or_else(Poll::Ready, |()| Poll::Pending));
        assert_eq!(over.await.kind(), io::ErrorKind::TimedOut);
        began.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_without_a_call_is_given_up() {
        assert_eq!(given_up_after(Patience::new(Calls::none_yet(), TEN)).await.as_secs(), 10);
    }

    #[tokio::test(start_paused = true)]
    async fn the_end_of_the_last_call_is_waited_for() {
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
    async fn one_with_a_call_is_kept_for_as_long_as_that_lasts() {
        let calls = Calls::none_yet();
        let (long, short) = (calls.begin(), calls.begin());
        drop(short);
        tokio::spawn(async move {
            sleep(Duration::from_secs(3600)).await;
            drop(long);
        });
        let after = given_up_after(Patience::new(calls, TEN)).await;
        assert!((3610..=3620).contains(&after.as_secs()), "{after:?}");
    }
}
