use super::*;
use crate::mesh::{Group, LONG, peer, texts, write};

const SOON: Duration = Duration::from_millis(1);

/// Returns the pace of a follower that has just accepted entries.
fn busy(now: Instant) -> Pace {
    let mut pace = Pace::default();
    assert!(!pace.entries_accepted(9, 9, 9, now), "a single entry is followed by its commit index at once");
    pace
}

#[test]
fn only_follower_not_needed_for_commit_is_paused() {
    let now = Instant::now();
    assert!(busy(now).entries_accepted(10, 10, 11, now + SOON));
    assert!(!busy(now).entries_accepted(10, 9, 10, now + SOON), "the commit waits for this response");
    assert!(!busy(now).entries_accepted(10, 10, 10, now + 2 * INTERVAL), "entries are rare");
    assert!(!busy(now).entries_accepted(10, 99, 10 + BEHIND_MAX, now + SOON), "it is catching up");
}

#[test]
fn commit_index_is_delayed_only_if_another_follows() {
    let (mut pace, now) = (Pace::default(), Instant::now());
    assert!(!pace.holds_commit_back(10, Some(9), now));
    pace.commit_accepted(now);
    assert!(pace.holds_commit_back(10, Some(9), now + SOON));
    assert!(!pace.holds_commit_back(10, Some(10), now + SOON), "no commit will follow");
    assert!(!pace.holds_commit_back(10, Some(9), now + INTERVAL));
}

#[test]
fn follower_waits_for_its_highest_requested_index() {
    let expecting = AwaitedIndices::default();
    assert!(!expecting.waits(2, None));
    expecting.note(2, 10);
    expecting.note(2, 7);
    assert_eq!([None, Some(9), Some(10)].map(|told| expecting.waits(2, told)), [true, true, false]);
    assert!(!expecting.waits(3, Some(9)));
}

#[tokio::test]
async fn learner_receives_entries_in_batches_and_catches_up() {
    const COMMANDS: u64 = 300;
    let mut group = Group::with_voters(&[1], 1_000_000).await;
    let (leader, learner) = (group.leader().await, group.start(2).await);
    leader.add_learner(2, peer(2)).await.unwrap();
    let (before, began) = (learner.status().log_syncs, Instant::now());
    for number in 0..COMMANDS {
        write(&leader, &number.to_string()).await.unwrap();
    }
    let (syncs, pauses) = (learner.status().log_syncs - before, began.elapsed().div_duration_f64(INTERVAL));
    // Allow 2 messages per pause: after a long pause the learner counts as catching up.
    assert!(
        syncs as f64 <= 2.0 * pauses + (10 + COMMANDS / BEHIND_MAX) as f64,
        "{syncs} fsyncs in {pauses:.1} intervals"
    );
    learner.wait_ready(LONG).await.unwrap();
    assert_eq!(texts(&learner), texts(&leader));
    drop((leader, learner));
    group.stop().await;
}
