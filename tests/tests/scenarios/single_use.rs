//! Checks that a single-use enrolment token admits exactly one machine, despite concurrent use and
//! server crashes.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use muster_tests::raw::{Applicant, EnrolmentOutcome, EnrolmentStream};
use muster_tests::{ClusterFile, Fleet, MEDIUM_TIMEOUT, Server, eventually_async};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Number of machines that enrol with the same token.
const REDEEMERS: usize = 64;

/// A server or fleet that machines enrol with.
trait EnrolmentTarget: Send + Sync + 'static {
    /// Returns the server that the machine with this index connects to.
    fn of(&self, machine: usize) -> &Server;
}

impl EnrolmentTarget for Server {
    fn of(&self, _: usize) -> &Server {
        self
    }
}

/// A fleet with one dead server. Machines enrol with the surviving servers.
struct SurvivingServers {
    fleet: Fleet,
    dead: Option<usize>,
}

impl EnrolmentTarget for SurvivingServers {
    fn of(&self, machine: usize) -> &Server {
        let count = self.fleet.servers.len();
        let at = machine % count;
        &self.fleet.servers[if self.dead == Some(at) { (at + 1) % count } else { at }]
    }
}

fn server_and_token() -> Result<(Server, String)> {
    let server = Server::bootstrap()?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&server)?;
    let created = server.json(&["token", "create", "--pool", "worker"])?;
    let token = created["token"].as_str().map(str::to_owned).context("no token was printed")?;
    Ok((server, token))
}

fn applicants() -> Result<Vec<Arc<Applicant>>> {
    (0..REDEEMERS).map(|number| Ok(Arc::new(Applicant::new(&format!("machine-{number}"))?))).collect()
}

/// Enrols all machines concurrently and returns the results in the order of `machines`.
async fn all_at_once(
    server: &Arc<impl EnrolmentTarget>,
    machines: &[Arc<Applicant>],
    token: &str,
) -> Result<Vec<Result<EnrolmentOutcome>>> {
    let (_start_tx, at_once) = watch::channel(true);
    enrol_half_on_signal(server, machines, token, at_once).await
}

/// Enrols like `all_at_once`, but every other machine receives its challenge and holds back its
/// proof until `start_rx` is true.
async fn enrol_half_on_signal(
    server: &Arc<impl EnrolmentTarget>,
    machines: &[Arc<Applicant>],
    token: &str,
    start_rx: watch::Receiver<bool>,
) -> Result<Vec<Result<EnrolmentOutcome>>> {
    let mut tasks = JoinSet::new();
    for (number, machine) in machines.iter().enumerate() {
        let (server, machine, token, mut start_rx) =
            (server.clone(), machine.clone(), token.to_owned(), start_rx.clone());
        tasks.spawn(async move {
            let answer = async {
                let mut stream = EnrolmentStream::open(server.of(number)).await?;
                if number % 2 == 1 {
                    start_rx.wait_for(|start_rx| *start_rx).await?;
                }
                let proof = machine.proof(&stream.challenge, &token)?;
                stream.prove(proof).await
            };
            (number, answer.await)
        });
    }
    let mut answers: Vec<(usize, Result<EnrolmentOutcome>)> = tasks.join_all().await;
    answers.sort_by_key(|(number, _)| *number);
    Ok(answers.into_iter().map(|(_, answer)| answer).collect())
}

/// Returns the indices of the admitted machines.
fn issued(answers: &[Result<EnrolmentOutcome>]) -> BTreeSet<usize> {
    (0..answers.len()).filter(|at| matches!(answers[*at], Ok(EnrolmentOutcome::Issued(_)))).collect()
}

/// Checks that exactly one machine was admitted, and that no other machine is in `early`, the set
/// of machines admitted earlier. Returns the admitted machine's index.
fn check_single_winner(early: &BTreeSet<usize>, answers: &[Result<EnrolmentOutcome>]) -> Result<usize> {
    let late = issued(answers);
    assert_eq!(late.len(), 1, "{late:?}");
    assert!(early.is_subset(&late), "{early:?} enrolled before the kill, {late:?} after");
    for answer in answers {
        let word = answer.as_ref().map(EnrolmentOutcome::word).unwrap_or("(broken)");
        assert!(matches!(word, "(issued)" | "TokenSpent"), "{word}");
    }
    late.first().copied().context("no machine enrolled")
}

/// Checks that the winner is the only node and that the token was used exactly once.
fn check_single_node(server: &Server, winner: &Applicant) -> Result<()> {
    let nodes = server.nodes()?;
    assert_eq!(nodes.len(), 1, "{nodes:?}");
    assert_eq!(nodes[0]["keyFingerprint"], winner.fingerprint(), "{nodes:?}");
    let tokens = server.json(&["get", "tokens"])?;
    assert_eq!(
        (&tokens["items"][0]["state"], tokens["items"][0]["usesLeft"].as_u64().unwrap_or_default()),
        (&"Spent".into(), 0)
    );
    let used = server.events()?.into_iter().filter(|event| event["reason"] == "TokenUsed").count();
    assert_eq!(used, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn concurrent_use_of_single_use_token_admits_one_machine() -> Result<()> {
    let (server, token) = server_and_token()?;
    let (server, machines) = (Arc::new(server), applicants()?);
    let answers = all_at_once(&server, &machines, &token).await?.into_iter().collect::<Result<Vec<_>>>()?;
    let winners: Vec<usize> = (0..REDEEMERS).filter(|at| matches!(answers[*at], EnrolmentOutcome::Issued(_))).collect();
    assert_eq!(winners.len(), 1, "{:?}", answers.iter().map(EnrolmentOutcome::word).collect::<Vec<_>>());
    let losers: BTreeSet<&str> =
        answers.iter().map(EnrolmentOutcome::word).filter(|word| *word != "(issued)").collect();
    assert_eq!(losers, BTreeSet::from(["TokenSpent"]));
    check_single_node(&server, &machines[winners[0]])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn single_use_token_admits_one_machine_across_server_crash() -> Result<()> {
    let (server, token) = server_and_token()?;
    let (mut server, machines) = (Arc::new(server), applicants()?);
    let (start_tx, start_rx) = watch::channel(false);
    let first = enrol_half_on_signal(&server, &machines, &token, start_rx);
    // Some machines already have a response. The other half send their proofs at the moment of the
    // kill.
    let (victim, log) = (Arc::clone(&server), server.log_file());
    let killed = async move {
        let refused = eventually_async("the first refusal", MEDIUM_TIMEOUT, async || {
            let text = std::fs::read_to_string(&log).map_err(|error| error.to_string())?;
            if text.contains("TokenSpent") { Ok(()) } else { Err("none".to_owned()) }
        });
        refused.await?;
        start_tx.send_replace(true);
        victim.kill_process()
    };
    let (answers, killed) = tokio::join!(first, killed);
    killed?;
    let answers = answers?;
    let early = issued(&answers);
    let broken = answers.iter().filter(|answer| answer.is_err()).count();
    println!("{} enrolled before the kill, {broken} got no response", early.len());
    assert!(early.len() <= 1 && broken > 0, "{early:?} enrolled, {broken} got no response");

    let restarted = Arc::get_mut(&mut server).context("the server is still shared")?;
    restarted.kill_and_restart()?;
    // All machines retry with the same key and token. Only the winner is admitted.
    let answers = all_at_once(&server, &machines, &token).await?;
    check_single_node(&server, &machines[check_single_winner(&early, &answers)?])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn single_use_token_admits_one_machine_across_leader_failover() -> Result<()> {
    let fleet = Fleet::of(3)?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&fleet.servers[0])?;
    let created = fleet.json(&["token", "create", "--pool", "worker"])?;
    let token = created["token"].as_str().map(str::to_owned).context("no token was printed")?;
    let leader = fleet.leader()?;
    let (mut survivors, machines) = (Arc::new(SurvivingServers { fleet, dead: None }), applicants()?);
    let (start_tx, start_rx) = watch::channel(false);
    let first = enrol_half_on_signal(&survivors, &machines, &token, start_rx);
    let victim = Arc::clone(&survivors);
    let killed = async move {
        let refused = eventually_async("the first refusal", MEDIUM_TIMEOUT, async || {
            let was_logged = victim.fleet.servers.iter().any(|server| server.log().contains("TokenSpent"));
            if was_logged { Ok(()) } else { Err("none".to_owned()) }
        });
        refused.await?;
        start_tx.send_replace(true);
        victim.fleet.servers[leader].kill_process()
    };
    let (answers, killed) = tokio::join!(first, killed);
    killed?;
    let answers = answers?;
    let early = issued(&answers);
    let broken = answers.iter().filter(|answer| answer.is_err()).count();
    println!("{} enrolled before or during the kill, {broken} got no response", early.len());
    assert!(early.len() <= 1 && broken > 0, "{early:?} enrolled, {broken} got no response");

    // The same machines retry with the same keys on the 2 surviving servers, which can answer once they have a leader.
    survivors.fleet.leader_other_than(leader)?;
    Arc::get_mut(&mut survivors).context("the fleet is still shared")?.dead = Some(leader);
    let answers = all_at_once(&survivors, &machines, &token).await?;
    let winner = check_single_winner(&early, &answers)?;
    let survivors = Arc::get_mut(&mut survivors).context("the fleet is still shared")?;
    survivors.fleet.servers[leader].kill_and_restart()?;
    check_single_node(&survivors.fleet.servers[0], &machines[winner])
}
