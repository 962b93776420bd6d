//! A fleet under load while it loses its leaders, and how long nothing was acknowledged.

use std::time::Duration;

use anyhow::{Context as _, Result};
use tokio::runtime::Runtime;
use tokio::time::Instant;

use crate::crowd::{Crowd, Pace};
use crate::network::{Faults, Network};
use crate::{Fleet, SOON, Server, eventually};

/// Changes that show that the fleet is at work.
const AT_WORK: usize = 50;

/// What a lost leader cost.
#[derive(Clone, Copy, Debug)]
pub struct FailOver {
    /// The longest time without an acknowledged change from the fault until the server that it hit
    /// had caught up again.
    pub silence: Duration,
    /// How many terms began. One more than needed if two stood for election at once.
    pub terms: u64,
}

/// A fleet whose operators work all the time.
pub struct FailOverTest {
    /// The fleet.
    pub fleet: Fleet,
    /// Its operators.
    pub crowd: Crowd,
    runtime: Runtime,
}

impl FailOverTest {
    /// Sends operators to work.
    ///
    /// # Errors
    /// As [`Crowd::start`].
    pub fn begin(fleet: Fleet, pace: Pace) -> Result<Self> {
        let runtime = Runtime::new()?;
        let entered = runtime.enter();
        let crowd = Crowd::start(&fleet, pace)?;
        drop(entered);
        let fail_over_test = Self { fleet, crowd, runtime };
        fail_over_test.at_work()?;
        Ok(fail_over_test)
    }

    /// Waits until the operators get on.
    ///
    /// # Errors
    /// If they do not.
    pub fn at_work(&self) -> Result<()> {
        let begun = self.crowd.acknowledged();
        eventually("operators at work", SOON, || {
            let made = self.crowd.acknowledged() - begun;
            if made >= AT_WORK { Ok(()) } else { Err(format!("{made} changes")) }
        })
    }

    /// `kill -9` of the server that leads, under load; returns when another leads, and the killed
    /// one is back and has caught up.
    ///
    /// # Errors
    /// If any of that does not come.
    pub fn kill_leader(&mut self) -> Result<FailOver> {
        let start_again = |fleet: &mut Fleet, leader: usize| {
            fleet.servers[leader].start()?;
            fleet.servers[leader].wait_ready()
        };
        self.lose_leader(|fleet, leader| fleet.servers[leader].kill(), start_again)
    }

    /// Drops all packets between the server that leads and the others, as a switch that fails;
    /// returns when another leads, the network is whole again, and the one that was cut off has
    /// caught up.
    ///
    /// # Errors
    /// If any of that does not come.
    pub fn cut_off_leader(&mut self, network: &Network) -> Result<FailOver> {
        let cut_off = |fleet: &mut Fleet, leader: usize| {
            let others: Vec<usize> = (0..fleet.servers.len()).filter(|other| *other != leader).collect();
            network.set(&Faults::default().cut_off(leader, &others))
        };
        self.lose_leader(cut_off, |_, _| network.heal())
    }

    fn lose_leader(
        &mut self,
        strike: impl FnOnce(&mut Fleet, usize) -> Result<()>,
        mend: impl FnOnce(&mut Fleet, usize) -> Result<()>,
    ) -> Result<FailOver> {
        let leader = self.fleet.leader()?;
        let term = self.term()?;
        self.at_work()?;
        let struck = Instant::now();
        strike(&mut self.fleet, leader)?;
        self.fleet.leader_other_than(leader).context("after the fault")?;
        self.at_work()?;
        mend(&mut self.fleet, leader)?;
        self.fleet.settle()?;
        self.at_work()?;
        Ok(FailOver { silence: self.crowd.longest_silence(struck), terms: self.term()? - term })
    }

    /// The latest term that any server that runs has seen. It may be a second late.
    ///
    /// # Errors
    /// If none says.
    pub fn term(&self) -> Result<u64> {
        let running = (0..self.fleet.servers.len()).filter(|number| self.fleet.servers[*number].runs());
        let terms = running.map(|number| self.fleet.term(number));
        let terms = terms.collect::<Result<Vec<f64>>>()?;
        // A term is a small whole number.
        terms.into_iter().map(|term| term as u64).max().context("no server runs")
    }

    /// Every acknowledged change is known to each of these servers. Gives how many tokens that
    /// were.
    ///
    /// # Errors
    /// If one is lost.
    pub fn nothing_is_lost(&mut self, servers: &[usize]) -> Result<usize> {
        let mut there = 0;
        for &server in servers {
            let checked = self.runtime.block_on(self.crowd.nothing_is_lost(server));
            there = checked.with_context(|| format!("at server {}", self.fleet.id(server)))?;
        }
        Ok(there)
    }

    /// Lets the operators finish what they have begun. Gives how many changes were acknowledged.
    ///
    /// # Errors
    /// If one was refused.
    pub fn rest(&mut self) -> Result<usize> {
        self.runtime.block_on(self.crowd.finish())
    }

    /// Lets the operators finish, looks at all servers once more, and stops them in order. Gives
    /// how many changes were acknowledged, and how many tokens were looked for.
    ///
    /// # Errors
    /// If anything is lost, or a server does not stop well.
    pub fn end(mut self) -> Result<(usize, usize)> {
        let changes = self.rest()?;
        let all: Vec<usize> = (0..self.fleet.servers.len()).collect();
        let tokens = self.nothing_is_lost(&all)?;
        self.fleet.servers.iter_mut().try_for_each(Server::stop)?;
        Ok((changes, tokens))
    }
}
