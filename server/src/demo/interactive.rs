//! Interactive mode of the demo. On a terminal, the demo waits for the user, runs slowly enough to
//! follow, and keeps running afterwards. Otherwise it starts immediately and exits when done.

use std::io::{IsTerminal as _, stdin, stdout};
use std::time::Duration;

use muster_dashboard::DemoPages;
use rustix::{process::getpgrp, termios::tcgetpgrp};

/// How long the demo waits for its dashboard to be opened.
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// The minimum and maximum duration of a simulated kubeadm phase in interactive mode. Phases are
/// slowed down so that the user can follow them.
const SLOW_PHASE: (Duration, Duration) = (Duration::from_millis(1500), Duration::from_millis(2500));
/// Maximum number of machines for which the demo is slowed down. Larger runs are benchmarks.
const SLOW_MACHINES_MAX: u32 = 40;

/// Returns whether this process runs in the foreground of a terminal and prints to it.
pub(super) fn is_interactive() -> bool {
    stdout().is_terminal() && tcgetpgrp(stdin()) == Ok(getpgrp())
}

/// Returns the slowed-down duration range of a kubeadm phase, or `None` if there are too many
/// machines.
pub(super) fn slow_phase(machines: u32) -> Option<(Duration, Duration)> {
    (machines <= SLOW_MACHINES_MAX).then_some(SLOW_PHASE)
}

/// Waits until the dashboard is opened or Enter is pressed, for at most [`START_TIMEOUT`].
pub(super) async fn wait(pages: &DemoPages) {
    eprintln!("The demo starts when you open the page or press Enter, or in {} s.", START_TIMEOUT.as_secs());
    // Avoid tokio's stdin: a pending read would block runtime shutdown.
    let (pressed, enter) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || pressed.send(stdin().read_line(&mut String::new())));
    tokio::select! {
        () = pages.opened() => {}
        _ = enter => {}
        () = tokio::time::sleep(START_TIMEOUT) => {}
    }
}
