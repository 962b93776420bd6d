//! Gives openraft one `AppendEntries` at a time. Its own queue has no bound, and a disk that hangs
//! keeps its core from emptying it, while whoever waits for an answer gives up and sends the same
//! again.

use tokio::sync::{Mutex, oneshot};

use super::machine::Machine;
use super::transport::{Append, Appended};
use super::types::Raft;

/// The queue in front of openraft's.
#[derive(Default)]
pub(super) struct AppendQueue {
    /// Set while openraft has a message, and still set when its sender gave that up.
    last: Mutex<Option<CoreTurn>>,
}

impl AppendQueue {
    /// Hands a message over once openraft is done with the one before, and waits for the answer.
    /// Dropping this gives the message up.
    pub(super) async fn append<M: Machine>(&self, raft: &Raft<M>, rpc: Append<M>) -> Appended {
        let mut last = self.last.lock().await;
        if let Some(given_up) = last.as_mut() {
            given_up.wait(raft).await;
        }
        *last = Some(CoreTurn::default());
        let answer = raft.append_entries(rpc).await;
        *last = None;
        answer
    }
}

/// Says when openraft's core has come past what it was given before.
#[derive(Default)]
pub(super) struct CoreTurn(Option<oneshot::Receiver<()>>);

impl CoreTurn {
    /// Waits for that. May be dropped and called again.
    pub(super) async fn wait<M: Machine>(&mut self, raft: &Raft<M>) {
        let turned = self.0.get_or_insert_with(|| {
            let (tell, turned) = oneshot::channel();
            raft.external_request(move |_| {
                // Whoever asked may have gone.
                let _ = tell.send(());
            });
            turned
        });
        // If openraft is gone, the next call says so.
        let _ = turned.await;
        self.0 = None;
    }
}

#[cfg(test)]
mod tests;
