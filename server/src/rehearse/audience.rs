//! The person who watches a rehearsal. At a terminal the rehearsal waits for that person, runs
//! slowly enough to follow, and stays afterwards. Anywhere else it runs at once and ends by itself.

use std::io::{IsTerminal as _, stdin, stdout};
use std::time::Duration;

use muster_cli::dashboard::RehearsalPages;
use rustix::{process::getpgrp, termios::tcgetpgrp};

/// How long a rehearsal waits for its page to be opened.
const BEGIN_AFTER: Duration = Duration::from_secs(20);
/// Shortest and longest time of one kubeadm phase when somebody watches. Eleven machines then take
/// about 45 seconds.
const SLOW_PHASE: (Duration, Duration) = (Duration::from_millis(1500), Duration::from_millis(2500));
/// A rehearsal with more machines is a measurement, and is never slowed down.
const SLOW_MACHINES_MAX: u32 = 40;

/// Whether this process runs in the foreground of a terminal, and prints to it.
pub(super) fn is_there() -> bool {
    stdout().is_terminal() && tcgetpgrp(stdin()) == Ok(getpgrp())
}

/// The time of a kubeadm phase for so many machines, if it is longer than usual.
pub(super) fn slow_phase(machines: u32) -> Option<(Duration, Duration)> {
    (machines <= SLOW_MACHINES_MAX).then_some(SLOW_PHASE)
}

/// Waits until the page was opened or Enter was pressed, but no longer than [`BEGIN_AFTER`].
pub(super) async fn wait(pages: &RehearsalPages) {
    eprintln!("It begins when you have opened the page or pressed Enter, or in {} s.", BEGIN_AFTER.as_secs());
    // Not tokio's standard input: the runtime would wait for the line before it ends.
    let (pressed, enter) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || pressed.send(stdin().read_line(&mut String::new())));
    tokio::select! {
        () = pages.opened() => {}
        _ = enter => {}
        () = tokio::time::sleep(BEGIN_AFTER) => {}
    }
}
