//! Kills or isolates the leader of a fleet under write load, and measures how long writes are
//! unavailable.

use std::time::Duration;

use anyhow::{Context as _, Result};
use tokio::runtime::Runtime;
use tokio::time::Instant;

use crate::load_generator::{LoadGenerator, LoadProfile};
use crate::network::{Faults, Network};
use crate::{Fleet, MEDIUM_TIMEOUT, Server, eventually};

/// Number of acknowledged changes that counts as progress.
const MIN_PROGRESS_CHANGES: usize = 50;

/// The measured impact of one leader failure.
#[derive(Clone, Copy, Debug)]
pub struct FailOver {
    /// Longest interval without an acknowledged change, between the fault and the moment the
    /// affected server had caught up.
    pub silence: Duration,
    /// Number of new Raft terms. A split vote adds an extra term.
    pub terms: u64,
}

/// A fleet under continuous write load.
pub struct FailOverTest {
    /// The fleet under test.
    pub fleet: Fleet,
    /// The clients that generate the load.
    pub load_generator: LoadGenerator,
    runtime: Runtime,
}

impl FailOverTest {
    /// Starts the write load and waits until it makes progress.
    ///
    /// # Errors
    /// Fails if [`LoadGenerator::start`] fails or the clients make no progress.
    pub fn begin(fleet: Fleet, profile: LoadProfile) -> Result<Self> {
        let runtime = Runtime::new()?;
        let entered = runtime.enter();
        let load_generator = LoadGenerator::start(&fleet, profile)?;
        drop(entered);
        let fail_over_test = Self { fleet, load_generator, runtime };
        fail_over_test.wait_for_progress()?;
        Ok(fail_over_test)
    }

    /// Waits until the clients have had further changes acknowledged.
    ///
    /// # Errors
    /// Fails if they make no progress within the timeout.
    pub fn wait_for_progress(&self) -> Result<()> {
        let initial = self.load_generator.acknowledged();
        eventually("writes from the clients", MEDIUM_TIMEOUT, || {
            let progress = self.load_generator.acknowledged() - initial;
            if progress >= MIN_PROGRESS_CHANGES { Ok(()) } else { Err(format!("{progress} changes")) }
        })
    }

    /// Kills the leader with SIGKILL and waits for a new leader. Then restarts the killed server
    /// and waits until it has caught up.
    ///
    /// # Errors
    /// Fails if any step fails or times out.
    pub fn kill_leader(&mut self) -> Result<FailOver> {
        let start_again = |fleet: &mut Fleet, leader: usize| {
            fleet.servers[leader].start()?;
            fleet.servers[leader].wait_ready()
        };
        self.lose_leader(|fleet, leader| fleet.servers[leader].kill(), start_again)
    }

    /// Drops all packets between the leader and the other servers and waits for a new leader. Then
    /// heals the partition and waits until the old leader has caught up.
    ///
    /// # Errors
    /// Fails if any step fails or times out.
    pub fn cut_off_leader(&mut self, network: &Network) -> Result<FailOver> {
        let cut_off = |fleet: &mut Fleet, leader: usize| {
            let others: Vec<usize> = (0..fleet.servers.len()).filter(|other| *other != leader).collect();
            network.set(&Faults::default().cut_off(leader, &others))
        };
        self.lose_leader(cut_off, |_, _| network.heal())
    }

    fn lose_leader(
        &mut self,
        send_sigkill: impl FnOnce(&mut Fleet, usize) -> Result<()>,
        repair: impl FnOnce(&mut Fleet, usize) -> Result<()>,
    ) -> Result<FailOver> {
        let leader = self.fleet.leader()?;
        let term = self.term()?;
        self.wait_for_progress()?;
        let struck = Instant::now();
        send_sigkill(&mut self.fleet, leader)?;
        self.fleet.leader_other_than(leader).context("after the fault")?;
        self.wait_for_progress()?;
        repair(&mut self.fleet, leader)?;
        self.fleet.settle()?;
        self.wait_for_progress()?;
        Ok(FailOver { silence: self.load_generator.longest_silence(struck), terms: self.term()? - term })
    }

    /// Returns the highest Raft term among the running servers. The value can lag by up to 1 s.
    ///
    /// # Errors
    /// Fails if no server is running or a server's metrics cannot be read.
    pub fn term(&self) -> Result<u64> {
        let running = (0..self.fleet.servers.len()).filter(|number| self.fleet.servers[*number].runs());
        let terms = running.map(|number| self.fleet.term(number));
        let terms = terms.collect::<Result<Vec<f64>>>()?;
        // The cast is exact, because terms are small integers.
        terms.into_iter().map(|term| term as u64).max().context("no server is running")
    }

    /// Checks that each of `servers` has every acknowledged token, and returns the number of
    /// tokens.
    ///
    /// # Errors
    /// Fails if a token is missing or a server does not respond.
    pub fn check_no_lost_writes(&mut self, servers: &[usize]) -> Result<usize> {
        let mut stored = 0;
        for &server in servers {
            let checked = self.runtime.block_on(self.load_generator.check_no_lost_writes(server));
            stored = checked.with_context(|| format!("at server {}", self.fleet.id(server)))?;
        }
        Ok(stored)
    }

    /// Stops the clients after their current change and returns the number of acknowledged changes.
    ///
    /// # Errors
    /// Fails if a change was rejected or timed out.
    pub fn stop_load(&mut self) -> Result<usize> {
        self.runtime.block_on(self.load_generator.finish())
    }

    /// Stops the clients, checks all servers for lost writes and shuts them down gracefully.
    /// Returns the numbers of acknowledged changes and of checked tokens.
    ///
    /// # Errors
    /// Fails if a write was lost or a server does not shut down cleanly.
    pub fn end(mut self) -> Result<(usize, usize)> {
        let changes = self.stop_load()?;
        let all: Vec<usize> = (0..self.fleet.servers.len()).collect();
        let tokens = self.check_no_lost_writes(&all)?;
        self.fleet.servers.iter_mut().try_for_each(Server::stop)?;
        Ok((changes, tokens))
    }
}
