use super::*;

#[test]
fn an_unhealthy_condition_is_recorded_once_it_has_lasted_and_a_healthy_one_at_once() {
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
