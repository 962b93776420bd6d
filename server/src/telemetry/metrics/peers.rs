//! Metrics for requests to other servers.

use std::collections::BTreeMap;
use std::time::Duration;

use metrics::{Counter, Histogram, counter, histogram};
use parking_lot::Mutex;
use strum::IntoStaticStr;

use super::{PEER_BYTES, PEER_FAILURES, PEER_ROUND_TRIP};

/// The type of a request to another server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum PeerCall {
    /// Raft log entries or a heartbeat.
    Append,
    /// A vote request.
    Vote,
    /// A pre-vote request, which checks whether a vote would be granted.
    PreVote,
    /// A chunk of a Raft snapshot.
    InstallSnapshot,
    /// Commands forwarded to the leader.
    Forward,
    /// A request for the read index.
    ReadIndex,
    /// A notice of a leadership transfer.
    TransferLeader,
    /// A request for the peer's current time.
    ReadClock,
    /// An announcement that a server has started.
    AnnounceStart,
    /// A check whether a server's earlier process is still running, to detect two processes that
    /// run as the same server.
    ConfirmStart,
    /// A user's request for the Raft group's replication progress.
    Progress,
    /// A user's request for a leadership transfer.
    HandOver,
    /// A user's request for agent logs.
    ReadLog,
    /// A request for audit log records that a server has missed.
    ReadAudit,
    /// A chunk of an etcd snapshot.
    EtcdSnapshot,
    /// A chunk of a bundle or an OS image.
    Artifact,
}

/// The reason why a request to another server failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum PeerFailure {
    /// The connection could not be established or was lost.
    Unreachable,
    /// The request timed out.
    TimedOut,
    /// The message exceeds the size limit.
    TooLarge,
    /// The peer rejected the request.
    Refused,
}

/// Metrics for requests to one other server, labelled with that server's ID.
pub struct PeerMetrics {
    peer: String,
    sent: Counter,
    received: Counter,
    round_trips: Mutex<BTreeMap<&'static str, Histogram>>,
}

impl PeerMetrics {
    /// Creates the metrics for requests to server `peer`.
    pub fn new(peer: u64) -> Self {
        let peer = peer.to_string();
        let bytes = |direction: &'static str| counter!(PEER_BYTES, "peer" => peer.clone(), "direction" => direction);
        let (sent, received, round_trips) = (bytes("sent"), bytes("received"), Mutex::default());
        // Heartbeats fail first. Start their series at 0, so that Prometheus sees the first
        // increase.
        for reason in ["unreachable", "timed-out"] {
            let call: &'static str = PeerCall::Append.into();
            counter!(PEER_FAILURES, "peer" => peer.clone(), "call" => call, "reason" => reason).increment(0);
        }
        Self { peer, sent, received, round_trips }
    }

    /// Records a request of `sent` bytes. `outcome` is the round-trip time and response size in
    /// bytes, or the failure reason.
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
