use super::*;

fn size_of_result<A, B, C, D, R>(_: fn(A, B, C, D) -> R) -> usize {
    size_of::<R>()
}

#[test]
fn idle_stream_future_stays_within_size_budget() {
    let bytes = size_of_result(run);
    // With Tokio's overhead, the task then fits in a 1 KiB allocation.
    assert!(bytes <= 896, "each attached agent costs {bytes} bytes here: box what has grown");
}
