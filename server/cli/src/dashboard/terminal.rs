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
mod needs;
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
use super::board::{self, Board};
use crate::exit::{Exit, Failure};
use screen::{Screen, Wish};

/// How often to check for changes.
const BEAT: Duration = Duration::from_millis(250);
/// How often to fetch the log of the displayed machine.
const LOG_EVERY: Duration = Duration::from_secs(2);
/// How often to refresh the screen when nothing changes, to update the displayed ages.
const AGES_EVERY: Duration = Duration::from_secs(1);
/// Capacity of the queues for key events and log results.
const WAITING: usize = 64;

/// A machine's ID and the result of fetching its log.
type LogResult = (String, Result<ActionOutcome, Failure>);

/// Checks that stdin and stdout are a terminal capable of showing the dashboard.
///
/// # Errors
/// Fails if they are not. The error suggests alternative commands.
pub(super) fn refuse_early(is_dumb: bool) -> Result<(), Failure> {
    if !is_dumb && stdin().is_terminal() && stdout().is_terminal() {
        return Ok(());
    }
    Err(Failure::new(Exit::Usage, "the dashboard needs an interactive terminal with cursor control")
        .with_next("use muster dashboard --web in a browser, or muster status for a summary"))
}

fn broken(error: io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("the terminal can't be used: {error}"))
}

pub(super) async fn run(fleet: Rc<Fleet>, colour: bool) -> Result<Exit, Failure> {
    let board = Board::default();
    let (actions, asked) = actions::queue();
    // Sessions are bound to one thread.
    let all = LocalSet::new();
    let kept = all.spawn_local(board::follow(Rc::clone(&fleet), board.clone()));
    let done = all.spawn_local(actions::run(fleet, asked));
    let ended = all.run_until(async {
        let mut terminal = TerminalGuard::take()?;
        tokio::select! {
            ended = show(&mut terminal, &board, &actions, colour) => ended,
            // These tasks end only by a panic, whose hook has already restored the terminal.
            _ = kept => Err(Failure::new(Exit::Failed, "the dashboard's watch task ended unexpectedly")),
            _ = done => Err(Failure::new(Exit::Failed, "the dashboard can no longer fetch logs")),
        }
    });
    ended.await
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
            broken(error)
        })?;
        let held = Self(terminal);
        // Bracketed paste keeps pasted text from being interpreted as commands.
        execute!(stdout(), EnableBracketedPaste).map_err(broken)?;
        Ok(held)
    }
}

impl Drop for TerminalGuard {
    fn drop(&mut self) {
        // If the terminal was closed, there is nothing to restore.
        let _ = give_back();
    }
}

fn give_back() -> io::Result<()> {
    let shown = execute!(stdout(), DisableBracketedPaste, Show);
    ratatui::try_restore().and(shown)
}

/// Spawns a thread that reads terminal events, because reading blocks. The thread ends with the
/// process.
fn keys() -> mpsc::Receiver<io::Result<Event>> {
    let (sender, keys) = mpsc::channel(WAITING);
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

async fn show(terminal: &mut TerminalGuard, board: &Board, actions: &Actions, colour: bool) -> Result<Exit, Failure> {
    let (mut screen, mut keys, mut changes) = (Screen::new(colour), keys(), board.watch());
    let (tell, mut answers) = mpsc::channel::<LogResult>(WAITING);
    let fetch_log = |machine: String| {
        let (actions, tell) = (actions.clone(), tell.clone());
        spawn_local(async move {
            let log = actions.ask(Action::ReadLog(machine.clone())).await;
            // The receiver is gone when the dashboard ends.
            let _ = tell.send((machine, log)).await;
        });
    };
    let mut beat = interval(BEAT);
    beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut interrupted = signal(SignalKind::interrupt()).map_err(broken)?;
    let mut terminated = signal(SignalKind::terminate()).map_err(broken)?;
    let (mut aged, mut logged) = (Instant::now(), (String::new(), Instant::now()));
    loop {
        terminal.0.draw(|frame| screen.draw(frame, &board.look())).map_err(broken)?;
        let wish = tokio::select! {
            _ = interrupted.recv() => return Ok(Exit::Done),
            _ = terminated.recv() => return Ok(Exit::Done),
            event = keys.recv() => match event {
                Some(event) => screen.on(&event.map_err(broken)?, &board.look()),
                None => return Ok(Exit::Done),
            },
            Some((machine, answer)) = answers.recv() => {
                screen.take_log(&machine, answer);
                None
            }
            _ = beat.tick() => {
                // An error means that the task that updates the records has ended, which `run`
                // detects.
                if changes.has_changed().unwrap_or(false) || aged.elapsed() >= AGES_EVERY {
                    changes.mark_unchanged();
                    aged = Instant::now();
                    screen.refresh(&board.look());
                }
                None
            }
        };
        if let Some(id) = screen.wants_log().filter(|id| *id != logged.0 || logged.1.elapsed() >= LOG_EVERY) {
            logged = (id.to_owned(), Instant::now());
            fetch_log(id.to_owned());
        }
        match wish {
            Some(Wish::End) => return Ok(Exit::Done),
            Some(Wish::Pause) => pause(terminal)?,
            None => {}
        }
    }
}

/// Handles Ctrl-Z: restores the terminal and suspends the process until it is resumed with `fg`.
fn pause(terminal: &mut TerminalGuard) -> Result<(), Failure> {
    give_back().map_err(broken)?;
    kill_process(getpid(), Signal::TSTP).map_err(|error| broken(error.into()))?;
    terminal.0 = ratatui::try_init().map_err(broken)?;
    execute!(stdout(), EnableBracketedPaste).map_err(broken)
}

#[cfg(test)]
mod tests;
