//! Messages to other servers.

use std::collections::BTreeMap;
use std::time::Duration;

use metrics::{Counter, Histogram, counter, histogram};
use parking_lot::Mutex;
use strum::IntoStaticStr;

use super::{PEER_BYTES, PEER_FAILURES, PEER_ROUND_TRIP};

/// A message to another server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum PeerCall {
    /// Entries, or a heartbeat.
    Append,
    /// A vote request.
    Vote,
    /// Whether a vote would be granted.
    PreVote,
    /// A piece of a snapshot.
    InstallSnapshot,
    /// Commands for the leader.
    Forward,
    /// A request for the read index.
    ReadIndex,
    /// A request to start an election.
    Campaign,
    /// What its clock shows.
    ReadClock,
    /// The announcement of a start.
    AnnounceStart,
    /// Whether a process still runs before another takes its place.
    ConfirmStart,
    /// An operator wants to know how the group is doing.
    Progress,
    /// An operator wants another leader.
    HandOver,
    /// An operator reads what agents print.
    ReadLog,
    /// Records of the audit log that a server has missed.
    ReadAudit,
    /// A piece of a snapshot of etcd.
    EtcdSnapshot,
}

/// Why a message to another server got no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum PeerFailure {
    /// No connection, or it broke.
    Unreachable,
    /// No answer in time.
    TimedOut,
    /// Larger than a message may be.
    TooLarge,
    /// The other end did not take it.
    Refused,
}

/// Figures of the messages to one server. A fleet has a handful of servers, and their ids are its
/// own.
pub struct PeerFigures {
    peer: String,
    sent: Counter,
    received: Counter,
    round_trips: Mutex<BTreeMap<&'static str, Histogram>>,
}

impl PeerFigures {
    /// Those of the messages to server `peer`.
    pub fn of(peer: u64) -> Self {
        let peer = peer.to_string();
        let bytes = |direction: &'static str| counter!(PEER_BYTES, "peer" => peer.clone(), "direction" => direction);
        let (sent, received, round_trips) = (bytes("sent"), bytes("received"), Mutex::default());
        // Heartbeats are the first to fail. Their series begin at 0, so that an increase is seen.
        for reason in ["unreachable", "timed-out"] {
            let call: &'static str = PeerCall::Append.into();
            counter!(PEER_FAILURES, "peer" => peer.clone(), "call" => call, "reason" => reason).increment(0);
        }
        Self { peer, sent, received, round_trips }
    }

    /// Records a message of `sent` bytes, and how long its answer took and how many bytes it had.
    pub fn record(&self, call: PeerCall, sent: usize, outcome: Result<(Duration, usize), PeerFailure>) {
        let call: &'static str = call.into();
        self.sent.increment(sent as u64);
        let failure: &'static str = match outcome {
            Ok((took, received)) => {
                self.received.increment(received as u64);
                let mut round_trips = self.round_trips.lock();
                let of_call = round_trips.entry(call);
                let of_call =
                    of_call.or_insert_with(|| histogram!(PEER_ROUND_TRIP, "peer" => self.peer.clone(), "call" => call));
                return of_call.record(took.as_secs_f64());
            }
            Err(failure) => failure.into(),
        };
        counter!(PEER_FAILURES, "peer" => self.peer.clone(), "call" => call, "reason" => failure).increment(1);
    }
}
