use muster_state::{
    State,
    record::{Cluster, Job, JobKind, JobState},
};

use super::*;
use muster_state::testing;

/// Returns a state with the joined control planes `cp1` to `cp3`, and a copy of their cluster.
pub(super) fn mk_cluster() -> (State, Cluster) {
    let mut state = testing::mk_state();
    for name in ["cp1", "cp2", "cp3"] {
        let id = testing::control_plane(&mut state, name, name);
        let node = state.nodes.get_mut(&id).unwrap();
        node.steps = vec![Job { state: JobState::Done, ..Job::steps(&id, &[JobKind::Init], 0).remove(0) }];
        (node.simulated, node.identity.generation) = (false, 1);
    }
    let cluster = state.clusters[&testing::CLUSTER.into()].clone();
    (state, cluster)
}

/// Formats a condition as its status, reason and nodes.
pub(super) fn summary(condition: &Condition) -> String {
    let nodes: String = condition.nodes.iter().flat_map(|node| [" ", node]).collect();
    format!("{} {}{nodes}", condition.status, condition.reason)
}

#[test]
fn condition_becomes_false_only_after_the_failure_has_persisted() {
    let (mut recorder, start) = (Recorder::default(), Instant::now());
    let good = Condition::new(True, "Ready", "");
    let mut admits = |new: &Condition, recorded: &Condition, seconds| {
        recorder.admits(ClusterCondition::ApiServersReady, new, Some(recorded), start + Duration::from_secs(seconds))
    };
    let [stopped, looping] = ["NotRunning", "CrashLoop"].map(|reason| Condition::new(False, reason, ""));
    assert!(!admits(&stopped, &good, 0) && !admits(&stopped, &good, 1), "too early");
    assert!(admits(&good, &good, 2) && !admits(&stopped, &good, 10), "a success starts the count again");
    assert!(admits(&looping, &good, 15), "changing reasons must not hide the failure");
    assert!(!admits(&stopped, &looping, 20) && !admits(&looping, &looping, 25), "nor fill the log");
    assert!(!admits(&stopped, &looping, 30) && admits(&stopped, &looping, 35));
}
