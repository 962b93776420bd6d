//! Tests of what follows a failed join.

use muster_state::join::failure::{Rule, backoff_ms, rule_for};

#[test]
fn join_is_not_retried_automatically_if_the_machine_was_left_modified() {
    assert_eq!(rule_for("ApiServerUnreachable", false), Rule::StopAndAsk);
    assert_eq!(rule_for("ApiServerUnreachable", true), Rule::ResetThenRetry);
}

#[test]
fn permanent_failures_are_not_retried_but_unknown_failures_are() {
    for cause in ["KubeletMissing", "Swap", "DiskFull", "ExternalCa"] {
        assert_eq!(rule_for(cause, true), Rule::StopAndAsk, "{cause}");
    }
    assert_eq!(rule_for("OfLater", true), Rule::ResetThenRetry);
}

#[test]
fn join_retry_backoff_grows_up_to_its_maximum() {
    assert_eq!(backoff_ms(1), 5_000);
    assert_eq!(backoff_ms(2), 10_000);
    assert_eq!(backoff_ms(100), 300_000);
}
