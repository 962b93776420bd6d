//! Passes one `AppendEntries` at a time to openraft. openraft's own queue is unbounded: if the disk
//! hangs, its core stops emptying the queue while the leader keeps timing out and resending.

use tokio::sync::{Mutex, oneshot};

use super::machine::Machine;
use super::transport::{Append, Appended};
use super::types::Raft;

/// Serializes `AppendEntries` requests before they reach openraft's unbounded queue.
#[derive(Default)]
pub(super) struct AppendQueue {
    /// Set while openraft processes a message. Stays set if the caller was cancelled meanwhile.
    last: Mutex<Option<CoreBarrier>>,
}

impl AppendQueue {
    /// Waits until openraft has processed the previous message, then passes this one and waits for
    /// the response. Dropping the future abandons the message.
    pub(super) async fn append<M: Machine>(&self, raft: &Raft<M>, rpc: Append<M>) -> Appended {
        let mut last = self.last.lock().await;
        if let Some(given_up) = last.as_mut() {
            given_up.wait(raft).await;
        }
        *last = Some(CoreBarrier::default());
        let answer = raft.append_entries(rpc).await;
        *last = None;
        answer
    }
}

/// Signals when openraft's core has processed all messages that were sent to it earlier.
#[derive(Default)]
pub(super) struct CoreBarrier(Option<oneshot::Receiver<()>>);

impl CoreBarrier {
    /// Waits for the signal. Cancel-safe: may be dropped and called again.
    pub(super) async fn wait<M: Machine>(&mut self, raft: &Raft<M>) {
        let turned = self.0.get_or_insert_with(|| {
            let (tell, turned) = oneshot::channel();
            raft.external_request(move |_| {
                // The receiver may have been dropped.
                let _ = tell.send(());
            });
            turned
        });
        // If openraft has stopped, the next call to it reports that.
        let _ = turned.await;
        self.0 = None;
    }
}

#[cfg(test)]
mod tests;
