//! The read-only terminal dashboard, which uses the same records and calculations as the web pages.
//!
//! `screen` holds the UI state and handles keys. `fleet`, `list`, `machine`, `tiles`, `time` and
//! `access` render its parts. All of them are tested without a terminal; only this module performs
//! terminal I/O.

mod access;
mod fleet;
mod help;
mod list;
mod machine;
mod problems;
mod screen;
mod text;
mod tiles;
mod time;

use std::io::{self, IsTerminal as _, stdin, stdout};
use std::rc::Rc;
use std::time::Duration;

use ratatui::DefaultTerminal;
use ratatui::crossterm::cursor::Show;
use ratatui::crossterm::event::{DisableBracketedPaste, EnableBracketedPaste, Event, read};
use ratatui::crossterm::execute;
use rustix::process::{Signal, getpid, kill_process};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::Fleet;
use super::actions::{self, Action, ActionOutcome, Actions};
use super::cache::{self, FleetCache};
use crate::exit::{Exit, Failure};
use screen::{Screen, ScreenRequest};

/// How often to check for changes.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often to fetch the log of the displayed machine.
const LOG_EVERY: Duration = Duration::from_secs(2);
/// How often to refresh the screen when nothing changes, to update the displayed ages.
const AGES_EVERY: Duration = Duration::from_secs(1);
/// Capacity of the queues for key events and log results.
const QUEUE_CAPACITY: usize = 64;

/// A machine's ID and the result of fetching its log.
type LogResult = (String, Result<ActionOutcome, Failure>);

/// Checks that stdin and stdout are a terminal capable of showing the dashboard.
///
/// # Errors
/// Fails if they are not. The error suggests alternative commands.
pub(super) fn require_terminal(is_dumb: bool) -> Result<(), Failure> {
    if !is_dumb && stdin().is_terminal() && stdout().is_terminal() {
        return Ok(());
    }
    Err(Failure::new(Exit::Usage, "the dashboard needs an interactive terminal with cursor control")
        .with_next("use muster dashboard --web in a browser, or muster status for a summary"))
}

fn terminal_failure(error: io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("the terminal can't be used: {error}"))
}

pub(super) async fn run(fleet: Rc<Fleet>, colour: bool) -> Result<Exit, Failure> {
    let fleet_cache = FleetCache::default();
    let (actions, action_rx) = actions::queue();
    // Sessions are bound to one thread.
    let all = LocalSet::new();
    let follower = all.spawn_local(cache::follow(Rc::clone(&fleet), fleet_cache.clone()));
    let done = all.spawn_local(actions::run(fleet, action_rx));
    let result = all.run_until(async {
        let mut terminal = TerminalGuard::take()?;
        tokio::select! {
            result = show(&mut terminal, &fleet_cache, &actions, colour) => result,
            // These tasks end only by a panic, whose hook has already restored the terminal.
            _ = follower => Err(Failure::new(Exit::Failed, "the dashboard's watch task ended unexpectedly")),
            _ = done => Err(Failure::new(Exit::Failed, "the dashboard can no longer fetch logs")),
        }
    });
    result.await
}

/// A guard for the terminal while the dashboard controls it. The terminal is restored on drop and
/// on panic.
struct TerminalGuard(DefaultTerminal);

impl TerminalGuard {
    fn take() -> Result<Self, Failure> {
        let tell = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            // ratatui's own hook runs before this one and restores the rest. The terminal may be
            // gone, so errors are ignored.
            let _ = execute!(stdout(), DisableBracketedPaste, Show);
            tell(panic);
        }));
        let terminal = ratatui::try_init().map_err(|error| {
            // Initialization may have partly succeeded.
            let _ = ratatui::try_restore();
            terminal_failure(error)
        })?;
        let guard = Self(terminal);
        // Bracketed paste keeps pasted text from being interpreted as commands.
        execute!(stdout(), EnableBracketedPaste).map_err(terminal_failure)?;
        Ok(guard)
    }
}

impl Drop for TerminalGuard {
    fn drop(&mut self) {
        // If the terminal was closed, there is nothing to restore.
        let _ = restore_terminal();
    }
}

fn restore_terminal() -> io::Result<()> {
    let restored = execute!(stdout(), DisableBracketedPaste, Show);
    ratatui::try_restore().and(restored)
}

/// Spawns a thread that reads terminal events, because reading blocks. The thread ends with the
/// process.
fn keys() -> mpsc::Receiver<io::Result<Event>> {
    let (sender, keys) = mpsc::channel(QUEUE_CAPACITY);
    std::thread::spawn(move || {
        loop {
            let event = read();
            let is_last = event.is_err();
            if sender.blocking_send(event).is_err() || is_last {
                break;
            }
        }
    });
    keys
}

async fn show(
    terminal: &mut TerminalGuard,
    fleet_cache: &FleetCache,
    actions: &Actions,
    colour: bool,
) -> Result<Exit, Failure> {
    let (mut screen, mut keys, mut changes) = (Screen::new(colour), keys(), fleet_cache.watch());
    let (tell, mut log_rx) = mpsc::channel::<LogResult>(QUEUE_CAPACITY);
    let fetch_log = |machine: String| {
        let (actions, tell) = (actions.clone(), tell.clone());
        spawn_local(async move {
            let log = actions.submit(Action::ReadLog(machine.clone())).await;
            // The receiver is gone when the dashboard ends.
            let _ = tell.send((machine, log)).await;
        });
    };
    let mut beat = interval(POLL_INTERVAL);
    beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut interrupted = signal(SignalKind::interrupt()).map_err(terminal_failure)?;
    let mut terminated = signal(SignalKind::terminate()).map_err(terminal_failure)?;
    let (mut aged, mut logged) = (Instant::now(), (String::new(), Instant::now()));
    loop {
        terminal.0.draw(|frame| screen.draw(frame, &fleet_cache.read_records())).map_err(terminal_failure)?;
        let wish = tokio::select! {
            _ = interrupted.recv() => return Ok(Exit::Done),
            _ = terminated.recv() => return Ok(Exit::Done),
            event = keys.recv() => match event {
                Some(event) => screen.on(&event.map_err(terminal_failure)?, &fleet_cache.read_records()),
                None => return Ok(Exit::Done),
            },
            Some((machine, answer)) = log_rx.recv() => {
                screen.set_log(&machine, answer);
                None
            }
            _ = beat.tick() => {
                // An error means that the task that updates the records has ended, which `run`
                // detects.
                if changes.has_changed().unwrap_or(false) || aged.elapsed() >= AGES_EVERY {
                    changes.mark_unchanged();
                    aged = Instant::now();
                    screen.refresh(&fleet_cache.read_records());
                }
                None
            }
        };
        if let Some(id) = screen.requested_log().filter(|id| *id != logged.0 || logged.1.elapsed() >= LOG_EVERY) {
            logged = (id.to_owned(), Instant::now());
            fetch_log(id.to_owned());
        }
        match wish {
            Some(ScreenRequest::End) => return Ok(Exit::Done),
            Some(ScreenRequest::Pause) => pause(terminal)?,
            None => {}
        }
    }
}

/// Handles Ctrl-Z: restores the terminal and suspends the process until it is resumed with `fg`.
fn pause(terminal: &mut TerminalGuard) -> Result<(), Failure> {
    restore_terminal().map_err(terminal_failure)?;
    kill_process(getpid(), Signal::TSTP).map_err(|error| terminal_failure(error.into()))?;
    terminal.0 = ratatui::try_init().map_err(terminal_failure)?;
    execute!(stdout(), EnableBracketedPaste).map_err(terminal_failure)
}

#[cfg(test)]
mod tests;
