use super::*;
use crate::mesh::{Group, LONG, until, write};

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn nothing(_: Duration) -> Duration {
    Duration::ZERO
}

fn all(below: Duration) -> Duration {
    below
}

fn begin(vote: Vote, draw: RandomDuration) -> ElectionTimeout {
    ElectionTimeout::begin(vote, Instant::now(), 0, Timings::default(), draw)
}

#[tokio::test(start_paused = true)]
async fn timeout_is_leader_lease_plus_random_delay() {
    let (shortest, longest) = (begin(Vote::new_committed(3, 2), nothing), begin(Vote::new_committed(3, 2), all));
    assert_eq!((shortest.patience, longest.patience), (ms(750), ms(900)));
    assert_eq!(begin(Vote::new(3, 2), nothing).patience, ms(300), "without a leader there is no lease");
    let heard = Instant::now() + ms(400);
    assert_eq!(shortest.until(heard), heard + ms(750), "a leader's message restarts the timeout");
}

#[tokio::test(start_paused = true)]
async fn split_vote_retries_with_growing_random_range() {
    let own = Vote::new(4, 1);
    let mut wait = begin(own, nothing);
    let mut ranges = Vec::new();
    for _ in 0..5 {
        wait.handle_event(ElectionEvent::VotedAlready(own), Instant::now(), Timings::default(), all);
        ranges.push(wait.patience);
    }
    assert_eq!(ranges, [75, 125, 225, 425, 425].map(ms));
    wait.handle_event(ElectionEvent::VotedAlready(Vote::new(3, 1)), Instant::now(), Timings::default(), nothing);
    assert_eq!(wait.patience, ms(425), "responses for an earlier term are ignored");
}

#[tokio::test(start_paused = true)]
async fn equal_candidate_with_lower_id_waits_longer() {
    let own = Vote::new(4, 1);
    let mut wait = begin(own, nothing);
    wait.handle_event(ElectionEvent::EqualCandidate(own), Instant::now(), Timings::default(), nothing);
    assert_eq!(wait.patience, ms(300));
}

#[tokio::test(start_paused = true)]
async fn candidate_with_shorter_log_waits_longer() {
    let own = Vote::new(4, 1);
    let mut wait = begin(own, nothing);
    wait.handle_event(ElectionEvent::LogTooShort(own), Instant::now(), Timings::default(), nothing);
    assert_eq!(wait.patience, ms(1200));
}

#[tokio::test(start_paused = true)]
async fn leader_contact_resets_extended_timeout() {
    let mut wait = begin(Vote::new_committed(3, 2), nothing);
    let (heard, woke) = (Instant::now(), Instant::now() + ms(3000));
    assert!(!wait.is_over(heard + ms(750), heard, woke, Timings::default()));
    assert_eq!(wait.until(heard), woke + ms(200));
    assert_eq!(wait.until(woke + ms(10)), woke + ms(760));
}

#[tokio::test(start_paused = true)]
async fn leader_disconnect_shortens_timeout_until_next_contact() {
    let mut wait = begin(Vote::new_committed(3, 2), nothing);
    let heard = Instant::now();
    tokio::time::advance(ms(20)).await;
    wait.handle_event(ElectionEvent::LeaderDisconnected, Instant::now(), Timings::default(), all);
    assert_eq!(wait.until(heard), heard + ms(400));
    let speaks = Instant::now() + ms(50);
    assert_eq!(wait.until(speaks), speaks + ms(750), "it has made another connection");
    let mut candidate = begin(Vote::new(4, 1), nothing);
    candidate.handle_event(ElectionEvent::LeaderDisconnected, Instant::now(), Timings::default(), all);
    assert_eq!(candidate.until(heard), Instant::now() + ms(300), "it waits for no leader");
}

#[tokio::test(start_paused = true)]
async fn stalled_process_extends_timeout_once() {
    let timings = Timings::default();
    let mut wait = begin(Vote::new_committed(3, 2), nothing);
    let (heard, until) = (Instant::now(), Instant::now() + ms(750));
    assert!(!wait.is_over(until, heard + ms(1), until, timings), "a leader spoke");
    assert!(wait.is_over(until, heard, until + ms(100), timings));
    let woke = until + ms(2000);
    assert!(!wait.is_over(until, heard, woke, timings));
    let until = wait.until(heard);
    assert_eq!(until, woke + ms(200));
    assert!(wait.is_over(until, heard, until + ms(2000), timings));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn competing_candidates_elect_longer_log_within_few_terms() {
    let mut group = Group::with_voters(&[1, 2, 3], 1_000_000).await;
    for _ in 0..5 {
        let leader = group.leader().await;
        let killed = leader.status().id;
        let [behind, ahead]: [u64; 2] =
            (1..=3).filter(|id| *id != killed).collect::<Vec<_>>().try_into().expect("two are left");
        // Make one follower miss an entry that the other has.
        group.mesh.cut(killed, behind);
        write(&leader, "not on all").await.unwrap();
        let term = leader.status().term;
        drop(leader);
        group.kill(killed);
        group.mesh.heal();
        for id in [behind, ahead] {
            group.server(id).raft().trigger().elect().await.unwrap();
        }
        let next = group.server(ahead);
        until(|| (next.status().leader == Some(ahead)).then_some(())).await;
        assert!(next.status().term <= term + 8, "from term {term} to {}", next.status().term);
        group.start(killed).await;
        group.wait_converged(&[1, 2, 3]).await;
        group.server(killed).wait_ready(LONG).await.unwrap();
    }
    group.stop().await;
}
