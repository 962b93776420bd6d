//! Checks that network faults between real servers, and a paused leader, cause only delays.
//!
//! Before, during and after each fault, clients create tokens, and machines race to enrol on all
//! servers with one single-use token. No acknowledged write may be lost, and exactly one machine is
//! admitted. Servers with a quorum keep serving, and all servers recover afterwards.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use muster_tests::network::{Faults, Network};
use muster_tests::raw::{Applicant, EnrolmentOutcome};
use muster_tests::{Fleet, MEDIUM_TIMEOUT, Users, eventually, eventually_async};

const ALL: [usize; 3] = [0, 1, 2];

/// Number of acknowledgements to wait for in each phase of a fault.
const ACKS: u64 = 15;

/// Enrolment timeout for a server that may be partitioned.
const ENROL_TIMEOUT: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: needs root and nftables"]
async fn server_cut_off_from_the_majority_acknowledges_no_writes() -> Result<()> {
    let network = Network::new(3)?;
    let mut harness = FaultHarness::new(Fleet::on(&network, 3)?)?;
    let leader = harness.leader()?;
    harness.begin("the leader is cut off").await?;
    network.set(&Faults::default().cut_off(leader, &others(leader)))?;
    harness.expect_progress_on(&others(leader)).await?;
    // An isolated leader appends the command to its log, and the caller times out.
    let (late, status) = harness.users.expect_rejection(&harness.fleet.servers[leader]).await?;
    ensure!(status.message().starts_with("no Raft leader"), "{status:?}");
    network.heal()?;
    harness.end().await?;
    for server in &harness.fleet.servers {
        ensure!(!harness.users.lists(server, &late).await?, "{late} was rejected, but was committed later");
    }

    let follower = others(harness.leader()?)[0];
    harness.begin("a follower is cut off").await?;
    network.set(&Faults::default().cut_off(follower, &others(follower)))?;
    harness.expect_progress_on(&others(follower)).await?;
    network.heal()?;
    harness.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: needs root and nftables"]
async fn one_way_partitions_lose_no_writes() -> Result<()> {
    let network = Network::new(3)?;
    let mut harness = FaultHarness::new(Fleet::on(&network, 3)?)?;
    for (what, severed) in
        [("the leader's outgoing packets are dropped", 0), ("the leader's incoming packets are dropped", 1)]
    {
        let leader = harness.leader()?;
        let [one, other] = others(leader);
        let faults = match severed {
            0 => Faults::default().one_way(leader, one).one_way(leader, other),
            _ => Faults::default().one_way(one, leader).one_way(other, leader),
        };
        harness.begin(what).await?;
        network.set(&faults)?;
        harness.expect_progress_on(&[one, other]).await?;
        network.heal()?;
        harness.end().await?;
    }
    let leader = harness.leader()?;
    let [one, other] = others(leader);
    harness.begin("one follower receives nothing from the leader").await?;
    network.set(&Faults::default().one_way(leader, one))?;
    harness.expect_progress_on(&[leader, other]).await?;
    network.heal()?;
    harness.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: needs root and nftables"]
async fn packet_loss_and_latency_lose_no_writes() -> Result<()> {
    let network = Network::new(3)?;
    let mut harness = FaultHarness::new(Fleet::on(&network, 3)?)?;
    harness.begin("one packet in ten is lost").await?;
    network.set(&Faults::default().loss(10))?;
    harness.expect_progress_on(&ALL).await?;
    network.heal()?;
    harness.end().await?;
    harness.begin("all packets are delayed").await?;
    network.slow_down()?;
    harness.expect_progress_on(&ALL).await?;
    network.heal()?;
    harness.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn paused_leader_is_replaced_and_resumes_as_follower() -> Result<()> {
    let mut harness = FaultHarness::new(Fleet::of(3)?)?;
    for _ in 0..2 {
        let leader = harness.leader()?;
        harness.begin("the leader is frozen").await?;
        harness.fleet.servers[leader].pause()?;
        harness.expect_progress_on(&others(leader)).await?;
        let next = harness.fleet.leader_other_than(leader)?;
        let term = harness.fleet.term(next)?;
        harness.fleet.servers[leader].resume()?;
        harness.end().await?;
        eventually("the old leader adopts the new term", MEDIUM_TIMEOUT, || match harness.fleet.term(leader) {
            Ok(now) if now >= term => Ok(()),
            now => Err(format!("{now:?} of {term}")),
        })?;
    }
    Ok(())
}

fn others(than: usize) -> [usize; 2] {
    [(than + 1) % 3, (than + 2) % 3]
}

/// A fleet under fault injection, with the state needed to check its invariants.
struct FaultHarness {
    fleet: Fleet,
    users: Users,
    /// Description of the current fault.
    what: String,
    race: Option<Race>,
}

impl FaultHarness {
    fn new(fleet: Fleet) -> Result<Self> {
        let users = Users::of(&fleet)?;
        Ok(Self { fleet, users, what: String::new(), race: None })
    }

    fn leader(&self) -> Result<usize> {
        self.fleet.leader()
    }

    /// Checks that all servers serve requests, and prepares the enrolment race.
    async fn begin(&mut self, what: &str) -> Result<()> {
        what.clone_into(&mut self.what);
        self.users.check_no_lost_writes(&self.fleet, &ALL, &format!("before: {what}")).await?;
        self.race = Some(Race::new(&self.fleet)?);
        let mut work = self.users.work(&self.fleet, &ALL).await?;
        self.users.count(&mut work, ACKS).await?;
        self.users.abort_clients(work).await;
        Ok(())
    }

    /// Checks that the `serving` servers acknowledge writes during the fault, while machines try to
    /// enrol on all servers.
    async fn expect_progress_on(&mut self, serving: &[usize]) -> Result<()> {
        let (what, started_at) = (self.what.clone(), Instant::now());
        let race = self.race.as_mut().context("no fault was injected")?;
        let (came, worked) = tokio::join!(race.enrol_all(&self.fleet), async {
            self.users.check_no_lost_writes(&self.fleet, &serving[..1], &what).await?;
            println!("{what}: the next acknowledgement after {:?}", started_at.elapsed());
            self.users.check_no_lost_writes(&self.fleet, &serving[1..], &what).await?;
            let mut work = self.users.work(&self.fleet, serving).await?;
            self.users.count(&mut work, ACKS).await?;
            self.users.abort_clients(work).await;
            anyhow::Ok(())
        });
        came?;
        worked.with_context(|| what)
    }

    /// Checks that all servers serve requests after the fault, and that exactly one machine was
    /// admitted.
    async fn end(&mut self) -> Result<()> {
        let started_at = Instant::now();
        self.users.check_no_lost_writes(&self.fleet, &ALL, &format!("after: {}", self.what)).await?;
        println!("{}: all serve again after {:?}", self.what, started_at.elapsed());
        let mut race = self.race.take().context("no fault was injected")?;
        let fleet = &self.fleet;
        eventually_async("all machines have an answer", MEDIUM_TIMEOUT, async || {
            let unanswered = race.enrol_all(fleet).await.map_err(|error| format!("{error:#}"))?;
            if unanswered == 0 { Ok(()) } else { Err(format!("{unanswered} have none")) }
        })
        .await
        .with_context(|| self.what.clone())?;
        ensure!(race.winners.len() == 1, "{}: {:?} enrolled with one token", self.what, race.winners);
        Ok(())
    }
}

/// Machines that race to enrol with the same single-use token.
struct Race {
    token: String,
    machines: Vec<Applicant>,
    /// Indices of all machines that were ever admitted.
    winners: BTreeSet<usize>,
}

impl Race {
    fn new(fleet: &Fleet) -> Result<Self> {
        let created = fleet.json(&["token", "create", "--pool", "worker"])?;
        let token = created["token"].as_str().context("no token was printed")?.to_owned();
        let machines = ALL.map(|number| Applicant::new(&format!("{token}-{number}")));
        Ok(Self { token, machines: machines.into_iter().collect::<Result<_>>()?, winners: BTreeSet::new() })
    }

    /// Enrols all machines concurrently, one per server, each with the same key as before. Returns
    /// how many got no final response.
    async fn enrol_all(&mut self, fleet: &Fleet) -> Result<usize> {
        let (first, second, third) =
            tokio::join!(self.enrol_one(fleet, 0), self.enrol_one(fleet, 1), self.enrol_one(fleet, 2));
        let mut unanswered = 0;
        for (number, answer) in [first, second, third].into_iter().enumerate() {
            match answer {
                Ok(EnrolmentOutcome::Issued(_)) => drop(self.winners.insert(number)),
                Ok(EnrolmentOutcome::Refused(refused)) if refused.reason().as_str_name() == "TokenSpent" => {}
                Ok(EnrolmentOutcome::Refused(refused)) if !refused.retryable => {
                    bail!("{}: {}", refused.reason().as_str_name(), refused.message)
                }
                _ => unanswered += 1,
            }
        }
        Ok(unanswered)
    }

    async fn enrol_one(&self, fleet: &Fleet, number: usize) -> Result<EnrolmentOutcome> {
        // Box the large future so that it is moved only once.
        let enrolment = Box::pin(self.machines[number].enrol(&fleet.servers[number], &self.token));
        tokio::time::timeout(ENROL_TIMEOUT, enrolment).await?
    }
}
