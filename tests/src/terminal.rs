//! Runs `muster` in a pseudo-terminal, to send keys, read its output and check that the terminal is
//! restored.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read, Write as _};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Result, ensure};
use rustix::pty::{OpenptFlags, grantpt, ioctl_tiocgptpeer, openpt, unlockpt};
use rustix::termios::{Winsize, tcgetattr, tcsetwinsize};

use crate::process::command;
use crate::{Server, binaries, eventually};

const ROWS: u16 = 24;
const COLUMNS: u16 = 80;

/// An 80x24 pseudo-terminal that runs `muster`. Dropping it kills the process.
pub struct Terminal {
    child: Child,
    keys: File,
    /// The child's end of the pseudo-terminal, kept for reading its termios settings.
    own: OwnedFd,
    /// The termios settings before the process started.
    before: String,
    screen: Arc<Mutex<Screen>>,
}

/// The process's output, separated into text and terminal modes.
struct Screen {
    /// The enabled private modes, such as `?25` (visible cursor).
    modes: BTreeSet<String>,
    /// All text in the order written.
    written: String,
}

impl Terminal {
    /// Starts the `muster` CLI for `server` in a new pseudo-terminal.
    ///
    /// # Errors
    /// Fails if no pseudo-terminal can be opened or the CLI cannot be started.
    pub fn of(server: &Server, args: &[&str]) -> Result<Self> {
        let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
        let other = openpt(flags)?;
        grantpt(&other)?;
        unlockpt(&other)?;
        let own = ioctl_tiocgptpeer(&other, flags)?;
        tcsetwinsize(&own, Winsize { ws_row: ROWS, ws_col: COLUMNS, ws_xpixel: 0, ws_ypixel: 0 })?;
        let before = terminal_settings(&own)?;
        // `setsid --ctty` makes this the controlling terminal, instead of the one that runs the
        // tests.
        let mut muster = command(Path::new("setsid"), server.home());
        muster.args(["--ctty", "--wait"]).arg(&binaries()?.muster).args(args);
        muster.env("MUSTER_CONFIG", server.user_config()).env("TERM", "xterm-256color");
        muster.stdin(Stdio::from(own.try_clone()?)).stdout(Stdio::from(own.try_clone()?));
        muster.stderr(Stdio::from(own.try_clone()?));
        let child = muster.spawn()?;
        let keys = File::from(other);
        let screen = Arc::new(Mutex::new(Screen::default()));
        let (shown, output) = (Arc::clone(&screen), keys.try_clone()?);
        std::thread::spawn(move || follow(output, &shown));
        Ok(Self { child, keys, own, before, screen })
    }

    /// Sends raw key input to the terminal.
    ///
    /// # Errors
    /// Fails if the terminal is closed.
    pub fn press(&mut self, keys: &str) -> Result<()> {
        Ok(self.keys.write_all(keys.as_bytes())?)
    }

    /// Waits until the process has written `words`, and returns all of its output.
    ///
    /// # Errors
    /// Fails if the text does not appear in time.
    pub fn reads(&self, within: Duration, words: &str) -> Result<String> {
        eventually(&format!("{words:?} in the terminal"), within, || {
            let text = self.screen.lock().unwrap_or_else(PoisonError::into_inner).written.clone();
            if text.contains(words) { Ok(text) } else { Err(text) }
        })
    }

    /// Waits for the process to exit, and checks that it succeeded and restored the terminal.
    ///
    /// # Errors
    /// Fails on timeout, on a non-zero exit code, or if the terminal's settings or modes have
    /// changed.
    pub fn expect_clean_exit(&mut self, within: Duration) -> Result<()> {
        let code = eventually("the program to exit", within, || match self.child.try_wait() {
            Ok(Some(status)) => Ok(status.code()),
            Ok(None) => Err("still running".to_owned()),
            Err(error) => Err(error.to_string()),
        })?;
        ensure!(code == Some(0), "the program exited with {code:?}");
        let after = terminal_settings(&self.own)?;
        ensure!(after == self.before, "the terminal settings changed from {} to {after}", self.before);
        // The last output may not have been read yet.
        eventually("the terminal modes to be restored", within, || {
            let modes = self.screen.lock().unwrap_or_else(PoisonError::into_inner).modes.clone();
            if modes == Screen::default().modes { Ok(()) } else { Err(format!("{modes:?}")) }
        })
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn terminal_settings(terminal: &OwnedFd) -> Result<String> {
    Ok(format!("{:?}", tcgetattr(terminal)?))
}

fn follow(mut output: File, screen: &Mutex<Screen>) {
    let (mut bytes, mut rest) = ([0; 4096], Vec::new());
    while let Ok(count @ 1..) = output.read(&mut bytes) {
        rest.extend_from_slice(&bytes[..count]);
        let whole = match std::str::from_utf8(&rest) {
            Ok(text) => text.len(),
            Err(error) => error.valid_up_to(),
        };
        // An incomplete sequence stays in the buffer until the rest arrives.
        let text = String::from_utf8_lossy(&rest[..whole]).into_owned();
        let taken = screen.lock().unwrap_or_else(PoisonError::into_inner).take(&text);
        rest.drain(..taken);
    }
}

impl Default for Screen {
    fn default() -> Self {
        let cursor_is_shown = "?25".to_owned();
        Self { modes: BTreeSet::from([cursor_is_shown]), written: String::new() }
    }
}

impl Screen {
    /// Processes terminal output and returns the number of bytes consumed. A trailing incomplete
    /// escape sequence is not consumed.
    fn take(&mut self, text: &str) -> usize {
        let mut rest = text;
        while let Some(first) = rest.chars().next() {
            let Some(sequence) = rest.strip_prefix('\u{1b}') else {
                self.written.push(first);
                rest = &rest[first.len_utf8()..];
                continue;
            };
            let is_end = |(at, ch): &(usize, char)| *at > 0 && ('\u{40}'..='\u{7e}').contains(ch);
            let Some((end, ch)) = sequence.char_indices().find(is_end) else { break };
            self.apply_escape(&sequence[1..end], ch);
            rest = &sequence[end + 1..];
        }
        text.len() - rest.len()
    }

    fn apply_escape(&mut self, numbers: &str, ch: char) {
        match ch {
            'h' => drop(self.modes.insert(numbers.to_owned())),
            'l' => drop(self.modes.remove(numbers)),
            _ => {}
        }
    }
}
