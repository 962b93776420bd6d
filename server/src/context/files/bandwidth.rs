//! Limits the rate at which a server sends files. Raft and other API calls are not limited.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::Mutex,
    time::{Instant, sleep_until},
};

use super::MIB;

/// How much unused time a transfer may make up for. Timers fire late, and a chunk may take less than
/// their resolution.
const BURST: Duration = Duration::from_millis(20);

/// A class of transfers. Busy classes take turns, so that many transfers of one cannot starve another.
#[derive(Clone, Copy)]
pub(crate) enum Traffic {
    /// Files for network boot, whose clients are not authenticated.
    Boot,
    /// Bundles and OS images for agents.
    Software,
    /// etcd snapshots, backups, and copies for other servers.
    Recovery,
}

/// The bandwidth limit that all file transfers of a server share. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Bandwidth(Arc<Shared>);

struct Shared {
    bytes_per_second: u64,
    /// A queue for each [`Traffic`]. Tokio's mutex is fair.
    classes: [Mutex<()>; 3],
    /// When the next chunk may be sent.
    next: Mutex<Instant>,
}

impl Bandwidth {
    /// Creates a limit of `mib_per_second`. 0 means no limit.
    pub(crate) fn new(mib_per_second: u32) -> Self {
        let bytes_per_second = u64::from(mib_per_second) * MIB;
        Self(Arc::new(Shared { bytes_per_second, classes: Default::default(), next: Mutex::new(Instant::now()) }))
    }

    /// Waits until a chunk of `bytes` may be sent. A cancelled call uses no bandwidth.
    pub(crate) async fn acquire(&self, traffic: Traffic, bytes: usize) {
        let Some(nanos) = (bytes as u64).saturating_mul(1_000_000_000).checked_div(self.0.bytes_per_second) else {
            return;
        };
        let _class = self.0.classes[traffic as usize].lock().await;
        let mut next = self.0.next.lock().await;
        sleep_until(*next).await;
        let unused = next.elapsed().saturating_sub(BURST);
        *next += unused + Duration::from_nanos(nanos);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn classes_share_the_limit_and_idle_time_is_not_saved_up() {
        for (limit, expected) in [(0, (0, 0)), (1, (19, 1))] {
            let bandwidth = &Bandwidth::new(limit);
            tokio::time::sleep(Duration::from_secs(60)).await;
            bandwidth.acquire(Traffic::Software, 1 << 20).await;
            let started = Instant::now();
            let send = |traffic: Traffic| async move {
                bandwidth.acquire(traffic, 1 << 20).await;
                started.elapsed().as_secs()
            };
            let seconds = join_all([Traffic::Boot; 19].into_iter().chain([Traffic::Recovery]).map(send)).await;
            assert_eq!((seconds[18], seconds[19]), expected, "{seconds:?}");
        }
    }
}
