//! Queries the other servers' clocks and provides timestamps for this server's log entries.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use muster_state::Stamp;
use muster_state::planted::{Bug, is_planted};
use muster_storage::process;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver as _;
use tokio::time::Instant;

use super::Clock;
use super::estimate::ClockEstimate;
use crate::machine::ReplicatedState;
use crate::peer_liveness::PeerLiveness;
use crate::state_machine::Shared;
use crate::transport::{Transport, with_timeout};
use crate::types::{Raft, ServerId};

/// How often the local clock is read to detect jumps.
const LOCAL_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How often other servers' clocks are queried to detect jumps.
const QUERY_INTERVAL: Duration = Duration::from_secs(5);

/// How often other servers' clocks are queried until those of a quorum of voters are known. This is
/// shorter than an election, so a new leader usually knows the clocks already.
const INITIAL_QUERY_INTERVAL: Duration = Duration::from_millis(200);

/// Timeout for querying another server's clock. A reading is accurate to within half of this
/// timeout.
const QUERY_TIMEOUT: Duration = Duration::from_millis(500);

/// Provides fleet time, the quorum-corrected wall clock, on this server.
pub(crate) struct Timekeeper<M: ReplicatedState> {
    id: ServerId,
    clock: Arc<dyn Clock>,
    shared: Arc<Shared<M>>,
    raft: Raft<M>,
    liveness: PeerLiveness,
    began: Instant,
    // Locked only for a short calculation.
    reckoning: Mutex<ClockEstimate>,
}

impl<M: ReplicatedState> Timekeeper<M> {
    /// Creates the timekeeper of server `id`.
    pub(crate) fn new(
        id: ServerId,
        clock: Arc<dyn Clock>,
        shared: Arc<Shared<M>>,
        raft: Raft<M>,
        liveness: PeerLiveness,
    ) -> Self {
        let reckoning = Mutex::new(ClockEstimate::new(id, clock.now_ms(), shared.latest_ms()));
        Self { id, clock, shared, raft, liveness, began: Instant::now(), reckoning }
    }

    fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Updates the clock estimate with the local clock, the state's latest timestamp and the voter
    /// set, then calls `of` with the estimate and the monotonic time.
    fn with_estimate<T>(&self, of: impl FnOnce(&mut ClockEstimate, u64) -> T) -> T {
        let (latest_ms, shown_ms) = (self.shared.latest_ms(), self.clock.now_ms());
        let voters = self.raft.metrics().borrow_watched().membership_config.voter_ids().collect();
        let mut reckoning = self.reckoning.lock().unwrap_or_else(PoisonError::into_inner);
        let at = self.elapsed_ms();
        reckoning.look(at, shown_ms, latest_ms, &voters);
        of(&mut reckoning, at)
    }

    /// Returns the timestamp for a new entry. It is never earlier than the state's latest
    /// timestamp.
    pub(crate) fn stamp(&self) -> Stamp {
        if is_planted(Bug::LeadersClock) {
            return Stamp { now_ms: self.clock.now_ms().max(self.shared.latest_ms()) };
        }
        Stamp { now_ms: self.with_estimate(|reckoning, at| reckoning.stamp(at)) }
    }

    /// Returns the local time corrected by the voters' clocks, in milliseconds since the Unix
    /// epoch.
    pub(crate) fn clock_ms(&self) -> u64 {
        self.with_estimate(|reckoning, at| reckoning.corrected_ms(at))
    }

    /// Returns the uncorrected local time, for queries from other servers.
    pub(crate) fn raw_clock_ms(&self) -> u64 {
        self.clock.now_ms()
    }

    /// Returns how many milliseconds the clock of server `of` is ahead of the time that a quorum of
    /// voters agrees on.
    pub(crate) fn offset(&self, of: ServerId) -> Option<i64> {
        self.reckoning.lock().unwrap_or_else(PoisonError::into_inner).offset(of)
    }

    /// Periodically reads the local clock and the other servers' clocks, until openraft stops.
    pub(crate) async fn run(self: Arc<Self>, transport: Arc<dyn Transport<M>>) {
        let mut group = self.raft.server_metrics();
        let mut asked = None::<Instant>;
        loop {
            let is_known = self.with_estimate(|reckoning, _| reckoning.is_known());
            let (pause, again) = if is_known {
                (LOCAL_POLL_INTERVAL, QUERY_INTERVAL)
            } else {
                (INITIAL_QUERY_INTERVAL, INITIAL_QUERY_INTERVAL)
            };
            if asked.is_none_or(|asked| asked.elapsed() >= again) {
                asked = Some(Instant::now());
                self.query_clocks(&transport);
            }
            tokio::select! {
                changed = group.changed() => if changed.is_err() { return },
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    /// Queries the voters' clocks. The leader queries all members, so that administrators can see
    /// which clock is wrong.
    fn query_clocks(self: &Arc<Self>, transport: &Arc<dyn Transport<M>>) {
        let group = self.raft.server_metrics().borrow_watched().clone();
        let members = group.membership_config.membership();
        let leads = group.state == ServerState::Leader;
        let is_asked = |id: &ServerId| *id != self.id && (leads || members.voter_ids().any(|voter| voter == *id));
        for (id, peer) in members.nodes().filter(|(id, _)| is_asked(id)) {
            let (keeper, transport, id, peer) = (self.clone(), transport.clone(), *id, peer.clone());
            process::spawn(async move {
                let asked = keeper.elapsed_ms();
                let answered = with_timeout(QUERY_TIMEOUT, transport.read_clock(id, &peer, QUERY_TIMEOUT)).await;
                if let Ok(shown_ms) = answered {
                    // Assume that the clock was read halfway between request and response.
                    let read = asked.midpoint(keeper.elapsed_ms());
                    keeper.reckoning.lock().unwrap_or_else(PoisonError::into_inner).record_reading(read, id, shown_ms);
                }
                // A leader tracks liveness through replication, which is more frequent.
                if !leads {
                    match &answered {
                        Ok(_) => keeper.liveness.reached(id),
                        Err(error) => keeper.liveness.record_failure(id, Some(error)),
                    }
                }
            });
        }
    }
}
