use super::*;
use crate::mesh::{Group, LONG, peer, texts, write};

const SOON: Duration = Duration::from_millis(1);

/// A follower that has just accepted entries.
fn busy(now: Instant) -> Pace {
    let mut pace = Pace::default();
    assert!(!pace.entries_accepted(9, 9, 9, now), "a single entry is followed by its commit index at once");
    pace
}

#[test]
fn only_a_follower_whose_response_came_after_the_commit_pauses() {
    let now = Instant::now();
    assert!(busy(now).entries_accepted(10, 10, 11, now + SOON));
    assert!(!busy(now).entries_accepted(10, 9, 10, now + SOON), "the commit waits for this response");
    assert!(!busy(now).entries_accepted(10, 10, 10, now + 2 * INTERVAL), "entries are rare");
    assert!(!busy(now).entries_accepted(10, 99, 10 + BEHIND_MAX, now + SOON), "it is catching up");
}

#[test]
fn a_commit_index_is_held_back_only_shortly_and_only_if_another_follows() {
    let (mut pace, now) = (Pace::default(), Instant::now());
    assert!(!pace.holds_commit_back(10, Some(9), now));
    pace.commit_told(now);
    assert!(pace.holds_commit_back(10, Some(9), now + SOON));
    assert!(!pace.holds_commit_back(10, Some(10), now + SOON), "no commit will follow");
    assert!(!pace.holds_commit_back(10, Some(9), now + INTERVAL));
}

#[test]
fn a_follower_waits_until_it_is_told_the_highest_index_that_it_asked_for() {
    let expecting = Expecting::default();
    assert!(!expecting.waits(2, None));
    expecting.note(2, 10);
    expecting.note(2, 7);
    assert_eq!([None, Some(9), Some(10)].map(|told| expecting.waits(2, told)), [true, true, false]);
    assert!(!expecting.waits(3, Some(9)));
}

#[tokio::test]
async fn a_server_that_no_commit_needs_writes_many_entries_at_once_and_still_reads_them_all() {
    const COMMANDS: u64 = 300;
    let mut group = Group::of(&[1], 1_000_000).await;
    let (leader, learner) = (group.leader().await, group.start(2).await);
    leader.add_learner(2, peer(2)).await.unwrap();
    let (before, began) = (learner.status().log_syncs, Instant::now());
    for number in 0..COMMANDS {
        write(&leader, &number.to_string()).await.unwrap();
    }
    let (syncs, pauses) = (learner.status().log_syncs - before, began.elapsed().div_duration_f64(INTERVAL));
    // Two messages for each pause: after one that was long the learner counts as catching up.
    assert!(
        syncs as f64 <= 2.0 * pauses + (10 + COMMANDS / BEHIND_MAX) as f64,
        "{syncs} fsyncs in {pauses:.1} intervals"
    );
    learner.wait_ready(LONG).await.unwrap();
    assert_eq!(texts(&learner), texts(&leader));
    drop((leader, learner));
    group.stop().await;
}
