//! The fleet's state as the machine of consensus, and its commands with their typed replies.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use muster_state::planted::{Bug, is_planted};
use muster_state::version::{self, Version};
use muster_state::{Change, Command, CommandEnvelope, Refusal, Reply, Request, Stamp, State, TypedCommand};
use muster_storage::process;
use sha2::Sha256;

use super::clock::{Clock as _, SystemClock};
use super::error::{OpenError, ProposeError};
use super::handle::Consensus;
use super::machine::{Applied, Machine};
use super::options::Options;
use super::transport::Transport;

/// Consensus on the fleet.
pub type Fleet = Consensus<State>;

/// [`Consensus::open`] for the fleet. What openraft and this crate make of its state is compiled
/// here, once, and not in each crate that opens one.
///
/// # Errors
/// [`OpenError`].
pub fn open(options: Options, transport: Arc<dyn Transport<State>>) -> Opening {
    Box::pin(Fleet::open(options, transport))
}

/// A fleet's log while it is opened.
pub type Opening = Pin<Box<dyn Future<Output = Result<Fleet, OpenError>> + Send>>;

impl Machine for State {
    type Command = CommandEnvelope;
    type Reply = Result<Reply, Refusal>;
    type Change = Change;

    fn apply(&mut self, _index: u64, stamp: Stamp, envelope: CommandEnvelope) -> Applied<Self::Reply, Change> {
        let muster_state::Applied { reply, changes } = Self::apply(self, planted_time(stamp), envelope);
        Applied { reply, changes }
    }

    fn needed(envelope: &CommandEnvelope) -> Version {
        version::needed(&envelope.command)
    }

    fn check_version(&self) -> Result<(), String> {
        self.version.check().map_err(|unknown| unknown.to_string())
    }

    fn latest(&self) -> Stamp {
        Stamp { now_ms: self.now_ms }
    }

    fn hash_changed(&self, changes: &BTreeSet<Change>, hash: &mut Sha256) {
        Self::hash_changed(self, changes, hash);
    }

    fn hash_part(&self, part: u64, hash: &mut Sha256) {
        Self::hash_part(self, part, hash);
    }

    fn to_snapshot(&self) -> Result<Vec<u8>, String> {
        Self::to_snapshot(self).map_err(|error| error.to_string())
    }

    fn from_snapshot(bytes: &[u8]) -> Result<Self, String> {
        Self::from_snapshot(bytes).map_err(|error| error.to_string())
    }
}

/// The entry's time, unless a bug is planted.
fn planted_time(stamp: Stamp) -> Stamp {
    if is_planted(Bug::ClockInApply) {
        return Stamp { now_ms: SystemClock.now_ms() };
    }
    let chance = process::simulated().filter(|_| is_planted(Bug::ChanceInApply));
    chance.map_or(stamp, |process| Stamp { now_ms: stamp.now_ms + process.random() % 2 })
}

impl Fleet {
    /// Has a command carried out and gives its typed reply; a refusal is the state's answer, an
    /// error is none. `request` tells a retry apart from a new request, where that matters; `fence`
    /// is the only term it may be carried out in. What some server may not know yet is refused
    /// here, and never enters the log.
    ///
    /// # Errors
    /// [`ProposeError`].
    pub async fn perform<V: TypedCommand>(
        &self,
        fence: Option<u64>,
        request: Option<Request>,
        command: V,
        within: Duration,
    ) -> Result<Result<V::Reply, Refusal>, ProposeError> {
        let id = request.as_ref().map(|request| request.id.clone()).unwrap_or_default();
        let command: Command = command.into();
        if let Err(refusal) = self.read(|state| state.check_version(&command)) {
            return Ok(Err(refusal));
        }
        let reply = self.propose_fenced(fence, CommandEnvelope { request, command }, within).await?;
        // A stored reply of another command comes back when a request id is used for two commands
        // with the same body.
        Ok(reply.and_then(|reply| V::reply(reply).ok_or(Refusal::RequestReused(id))))
    }
}
