//! Kills a server with 1,000 attached agents and checks that their simultaneous reconnection to the
//! other servers causes no leader election.
//!
//! The agents are protocol clients, each with its own key, certificate and connection. Unlike real
//! agents, they reconnect without jitter. Set `AGENTS=5000` to run more.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::raw::{Applicant, Attached, Certified};
use muster_tests::{ClusterFile, Fleet, LONG_TIMEOUT, Server};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// Number of machines that enrol, or attach for the first time, concurrently.
const CONCURRENCY: usize = 48;

/// Delay before a rejected agent retries. Much shorter than a real agent's backoff.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// An admitted machine and its credentials.
struct Agent {
    machine: Applicant,
    node: Certified,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: scale"]
async fn mass_agent_reconnect_causes_no_leader_election() -> Result<()> {
    let count = std::env::var("AGENTS").ok().and_then(|count| count.parse().ok()).unwrap_or(1000);
    let fleet = Arc::new(Fleet::of(3)?);
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&fleet.servers[0])?;
    let started_at = Instant::now();
    let agents = enrol_agents(&fleet, count).await?;
    println!("{count} enrolled in {:?}", started_at.elapsed());

    let leader = fleet.leader()?;
    let [victim, other] = [(leader + 1) % 3, (leader + 2) % 3];
    let attaching = Instant::now();
    let streams = attach_agents(&fleet, &agents, victim).await?;
    println!("{count} attached to one server in {:?}", attaching.elapsed());
    let before = leader_and_term(&fleet)?;

    fleet.servers[victim].kill_process()?;
    let (killed, mut coming) = (Instant::now(), JoinSet::new());
    for (number, mut stream) in streams.into_iter().enumerate() {
        let (fleet, agents) = (fleet.clone(), agents.clone());
        coming.spawn(async move {
            // The stream ends abruptly when the server is killed.
            while stream.instruction().await.is_ok() {}
            let agent = &agents[number];
            for next in [leader, other].into_iter().cycle().skip(number % 2) {
                if let Ok(stream) = attach_and_await_instruction(&fleet.servers[next], agent).await {
                    return stream;
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
            unreachable!("there is always a next server")
        });
    }
    let streams =
        tokio::time::timeout(LONG_TIMEOUT, coming.join_all()).await.context("some agents have not reconnected")?;
    println!("{} have their instruction again {:?} after the kill", streams.len(), killed.elapsed());
    ensure!(leader_and_term(&fleet)? == before, "{before:?} led before, {:?} after", leader_and_term(&fleet)?);
    Ok(())
}

/// Returns the leader's ID and the Raft term.
fn leader_and_term(fleet: &Fleet) -> Result<(String, String)> {
    let status = fleet.json(&["status"])?;
    let text = |field: &str| status[field].as_str().map(str::to_owned).with_context(|| format!("no {field}: {status}"));
    Ok((text("leaderId")?, text("raftTerm")?))
}

async fn enrol_agents(fleet: &Arc<Fleet>, count: usize) -> Result<Arc<Vec<Agent>>> {
    let created = fleet.json(&["token", "create", "--pool", "worker", "--uses", &count.to_string()])?;
    let token: Arc<str> = created["token"].as_str().context("no token was printed")?.into();
    let (semaphore, mut enrolling) = (Arc::new(Semaphore::new(CONCURRENCY)), JoinSet::new());
    for number in 0..count {
        let (fleet, token, semaphore) = (fleet.clone(), token.clone(), semaphore.clone());
        enrolling.spawn(async move {
            let _lock = semaphore.acquire().await?;
            let machine = Applicant::new(&format!("agent-{number}"))?;
            let node = machine.admitted(&fleet.servers[number % fleet.servers.len()], &token).await?;
            anyhow::Ok(Agent { machine, node })
        });
    }
    Ok(Arc::new(enrolling.join_all().await.into_iter().collect::<Result<_>>()?))
}

/// Attaches the agent and returns the stream after the first instruction has arrived.
async fn attach_and_await_instruction(server: &Server, agent: &Agent) -> Result<Attached> {
    let mut stream = Attached::open(server, &agent.node, &agent.machine).await?;
    stream.instruction().await?;
    Ok(stream)
}

/// Checks whether the error is a timeout caused by a busy server.
fn is_transient(error: &anyhow::Error) -> bool {
    error.downcast_ref::<tonic::Status>().is_some_and(|status| status.code() == tonic::Code::DeadlineExceeded)
}

/// Attaches all agents to one server and returns their streams in the order of `agents`.
async fn attach_agents(fleet: &Arc<Fleet>, agents: &Arc<Vec<Agent>>, server: usize) -> Result<Vec<Attached>> {
    let (semaphore, mut attaching) = (Arc::new(Semaphore::new(CONCURRENCY)), JoinSet::new());
    for number in 0..agents.len() {
        let (fleet, agents, semaphore) = (fleet.clone(), agents.clone(), semaphore.clone());
        attaching.spawn(async move {
            let _lock = semaphore.acquire().await?;
            loop {
                match attach_and_await_instruction(&fleet.servers[server], &agents[number]).await {
                    Ok(stream) => return anyhow::Ok((number, stream)),
                    // Retry, as a real agent does.
                    Err(error) if is_transient(&error) => {}
                    Err(error) => return Err(error),
                }
            }
        });
    }
    let mut streams = attaching.join_all().await.into_iter().collect::<Result<Vec<_>>>()?;
    streams.sort_by_key(|(number, _)| *number);
    Ok(streams.into_iter().map(|(_, stream)| stream).collect())
}
