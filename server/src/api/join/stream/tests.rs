use super::*;

fn size_of_result<A, B, C, D, R>(_: fn(A, B, C, D) -> R) -> usize {
    size_of::<R>()
}

#[test]
fn a_stream_that_waits_holds_no_room_for_messages_or_commands() {
    let bytes = size_of_result(run);
    // With what tokio adds, the task then fits into a block of 1 KiB.
    assert!(bytes <= 896, "each attached agent costs {bytes} bytes here: box what has grown");
}
