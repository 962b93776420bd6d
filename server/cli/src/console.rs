//! Console I/O: data goes to standard output, and messages and prompts go to standard error.
//!
//! All text from a machine or a server passes through [`plain`] before it is printed. Otherwise a
//! self-reported hostname could move the cursor and overwrite a fingerprint that the user is
//! comparing.

pub(crate) mod age;
mod message;
mod stderr;
mod table;

use std::io::{BufRead, BufReader, IsTerminal as _, Write};
use std::path::Path;

use indicatif::ProgressBar;
use jiff::Timestamp;
use zeroize::Zeroizing;

pub use crate::escape::{plain, plain_lines};
pub use age::{about, age, age_since, format_timestamp, span, time_left, timestamp};
pub(super) use message::{Document, Items, json_line, json_pretty, yaml};
pub(super) use stderr::StderrHandle;
pub(super) use table::{CellColour, Table};

use crate::common_args::{Format, Globals};
use crate::environment::Environment;
use crate::exit::{Exit, Failure, NOT_FOUND};

/// The redraw interval of a spinner.
const TICK: std::time::Duration = std::time::Duration::from_millis(120);

/// The maximum width of a table on a terminal, in characters.
const TABLE_WIDTH: usize = 100;
/// The same for `-o wide`.
const WIDE_TABLE_WIDTH: usize = 200;

/// A command's standard streams and the user's output preferences.
pub struct Console {
    out: Box<dyn Write>,
    err: StderrHandle,
    input: Box<dyn BufRead>,
    /// Reads a line without echoing it.
    read_hidden: fn(&mut dyn BufRead) -> std::io::Result<String>,
    /// Whether standard input is a terminal, so that prompts are possible.
    pub(super) interactive: bool,
    /// Whether to draw progress, which requires standard error to be a terminal.
    pub(super) progress: bool,
    /// The output format for data.
    pub(super) format: Format,
    colour: bool,
    /// Whether tables are wrapped, which requires standard output to be a terminal.
    wraps_tables: bool,
    quiet: bool,
    /// Whether `--verbose` is set.
    pub(super) verbose: bool,
    clock: fn() -> Timestamp,
}

impl Console {
    /// Creates a console on this process's standard streams.
    #[expect(clippy::disallowed_methods, reason = "the wall clock is used only to display ages and deadlines")]
    pub(super) fn from_stdio(globals: &Globals, environment: &Environment) -> Self {
        Self {
            out: Box::new(std::io::stdout()),
            err: StderrHandle::new(std::io::stderr()),
            // Do not lock standard input: `serve` and `server join` read it elsewhere in this
            // process.
            input: Box::new(BufReader::new(std::io::stdin())),
            read_hidden: |_| rpassword::read_password(),
            interactive: std::io::stdin().is_terminal(),
            progress: std::io::stderr().is_terminal() && !globals.quiet,
            format: globals.output,
            colour: !globals.no_color && !environment.no_colour && std::io::stdout().is_terminal(),
            wraps_tables: std::io::stdout().is_terminal(),
            quiet: globals.quiet,
            verbose: globals.verbose,
            clock: Timestamp::now,
        }
    }

    /// Returns a console for messages about one of several subjects, such as a cluster. Each message
    /// begins with `subject`. It has no input, draws no progress, and discards data.
    pub(super) fn with_prefix(&self, subject: &str) -> Self {
        Self {
            out: Box::new(std::io::sink()),
            err: self.err.with_prefix(subject),
            input: Box::new(std::io::empty()),
            read_hidden: self.read_hidden,
            interactive: false,
            progress: false,
            format: self.format,
            colour: false,
            wraps_tables: false,
            quiet: self.quiet,
            verbose: self.verbose,
            clock: self.clock,
        }
    }

    /// Returns the current time, for displaying ages and deadlines.
    pub(super) fn now(&self) -> Timestamp {
        (self.clock)()
    }

    /// Checks whether the output format is human-readable.
    pub(super) fn is_human_readable(&self) -> bool {
        matches!(self.format, Format::Table | Format::Wide)
    }

    /// Checks whether coloured output is enabled.
    pub(super) fn has_colour(&self) -> bool {
        self.colour
    }

    /// Returns the width at which tables wrap. `None` in a pipe, where programs expect one line for each row.
    pub(super) fn table_width(&self) -> Option<usize> {
        self.wraps_tables.then_some(if self.format == Format::Wide { WIDE_TABLE_WIDTH } else { TABLE_WIDTH })
    }

    /// Checks whether `--quiet` is set.
    pub(super) fn is_quiet(&self) -> bool {
        self.quiet
    }

    /// Writes `text` to standard output, adding a trailing newline if it has none.
    ///
    /// # Errors
    /// Fails if standard output cannot be written. A broken pipe yields a failure that exits
    /// silently with code 0.
    pub fn data(&mut self, text: &str) -> Result<(), Failure> {
        let end = if text.ends_with('\n') { "" } else { "\n" };
        let written = write!(self.out, "{text}{end}").and_then(|()| self.out.flush());
        written.map_err(|error| match error.kind() {
            std::io::ErrorKind::BrokenPipe => Failure::new(Exit::Done, ""),
            _ => Failure::new(Exit::Failed, format!("cannot write to standard output: {error}")),
        })
    }

    /// Writes a document to standard output as JSON or YAML.
    ///
    /// # Errors
    /// See [`Console::data`].
    pub(super) fn document<T: serde::Serialize>(&mut self, document: &Document<'_, T>) -> Result<(), Failure> {
        let text = if self.format == Format::Yaml { yaml(document)? } else { json_pretty(document)? };
        self.data(&text)
    }

    /// Writes a command's result in the selected output format: the protobuf `message` for JSON and
    /// YAML, `name` for `-o name`, or the human-readable text `msg` otherwise.
    ///
    /// # Errors
    /// See [`Console::data`].
    pub(super) fn print_result<T: serde::Serialize>(
        &mut self,
        kind: &'static str,
        message: &T,
        name: &str,
        msg: &str,
    ) -> Result<(), Failure> {
        match self.format {
            Format::Json | Format::Yaml => self.document(&Document::new(kind, message)),
            Format::Name => self.data(name),
            Format::Table | Format::Wide => self.data(msg),
        }
    }

    /// Writes a table to standard output.
    ///
    /// # Errors
    /// See [`Console::data`].
    pub(super) fn table(&mut self, table: &Table) -> Result<(), Failure> {
        let text = table.render_within(self.table_width(), self.colour);
        self.data(&text)
    }

    /// Writes a table's rows without its header.
    ///
    /// # Errors
    /// See [`Console::data`].
    pub(super) fn rows(&mut self, table: &Table) -> Result<(), Failure> {
        let text = table.render_rows(self.table_width(), self.colour);
        self.data(&text)
    }

    /// Prints an informational message to standard error, unless `--quiet` is set.
    pub fn info(&mut self, msg: &str) {
        if !self.quiet {
            self.warn(msg);
        }
    }

    /// Prints a message to standard error, even if `--quiet` is set.
    pub(super) fn warn(&mut self, msg: &str) {
        self.err.warn(msg);
    }

    /// Returns a handle to standard error, for other code that prints messages.
    pub(super) fn stderr_handle(&self) -> StderrHandle {
        self.err.clone()
    }

    /// Prints a message to standard error if `--verbose` is set.
    pub(super) fn detail(&mut self, msg: &str) {
        if self.verbose {
            self.warn(msg);
        }
    }

    /// Starts a spinner for a long operation. It is hidden if standard error is not a terminal, and
    /// cleared when it is dropped.
    pub(super) fn spinner(&self, msg: &'static str) -> ProgressBar {
        let bar = self.progress_bar();
        bar.set_message(msg);
        bar
    }

    /// Starts a spinner like [`Console::spinner`], but without a message.
    pub(super) fn progress_bar(&self) -> ProgressBar {
        if !self.progress {
            return ProgressBar::hidden();
        }
        let bar = ProgressBar::new_spinner();
        bar.enable_steady_tick(TICK);
        bar
    }

    /// Prints a "Next:" hint, unless `action` is empty.
    pub(super) fn next(&mut self, action: &str) {
        if !action.is_empty() {
            self.info(&format!("Next: {action}"));
        }
    }

    /// Prints a failure to standard error: its message and hint, or one line of JSON if the output is
    /// machine-readable.
    pub(super) fn failure(&mut self, failure: &Failure) {
        if failure.message.is_empty() {
            return;
        }
        if matches!(self.format, Format::Json | Format::Yaml) {
            let error = serde_json::json!({
                "exitCode": failure.exit.code(),
                "reason": failure.reason.clone().unwrap_or_else(|| format!("{:?}", failure.exit)),
                "message": failure.message,
                "next": failure.next.clone().unwrap_or_default(),
            });
            return self.warn(&json_line(&Document::new("Error", &error)).unwrap_or_default());
        }
        self.warn(&format!("error: {}", failure.message));
        if let Some(next) = &failure.next {
            self.warn(&format!("Next: {next}"));
        }
    }

    /// Prompts for confirmation of an irreversible action, unless `yes` is set.
    ///
    /// # Errors
    /// Fails if the user declines or standard input is not a terminal.
    pub(super) fn confirm(&mut self, question: &str, yes: bool) -> Result<(), Failure> {
        if yes {
            return Ok(());
        }
        if !self.interactive {
            return Err(Failure::new(
                Exit::Usage,
                format!("{question} Cannot prompt: standard input is not a terminal"),
            )
            .with_next("repeat the command with --yes"));
        }
        let _ = write!(self.err, "{question} [y/N] ").and_then(|()| self.err.flush());
        let mut answer = String::new();
        self.input
            .read_line(&mut answer)
            .map_err(|error| Failure::new(Exit::Failed, format!("cannot read the confirmation: {error}")))?;
        match answer.trim().to_ascii_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => Err(Failure::new(Exit::Failed, "not confirmed; nothing was changed")),
        }
    }

    /// Writes the result of a dry run like [`Console::print_result`]. `what` describes the change, and must
    /// be escaped already.
    ///
    /// # Errors
    /// See [`Console::data`].
    pub(super) fn print_dry_run<T: serde::Serialize>(
        &mut self,
        kind: &'static str,
        message: &T,
        name: &str,
        what: &str,
    ) -> Result<(), Failure> {
        self.print_result(kind, message, name, what)?;
        self.info("Dry run: nothing was changed.");
        Ok(())
    }

    /// Prompts for one line and returns it trimmed.
    ///
    /// # Errors
    /// Fails at the end of input or on a read error.
    pub(super) fn ask(&mut self, question: &str) -> Result<String, Failure> {
        let _ = write!(self.err, "{question} ").and_then(|()| self.err.flush());
        let mut answer = String::new();
        match self.input.read_line(&mut answer) {
            Ok(1..) => Ok(answer.trim().to_owned()),
            Ok(0) | Err(_) => Err(Failure::new(Exit::Failed, "the prompt was not answered; nothing was changed")),
        }
    }

    /// Prompts for a secret without echoing it.
    ///
    /// # Errors
    /// Fails if standard input is not a terminal or cannot be read.
    pub(super) fn secret(&mut self, question: &str) -> Result<Zeroizing<String>, Failure> {
        if !self.interactive {
            return Err(Failure::new(Exit::Usage, "cannot prompt for a passphrase: standard input is not a terminal"));
        }
        let _ = write!(self.err, "{question}").and_then(|()| self.err.flush());
        let typed = (self.read_hidden)(&mut self.input).map(Zeroizing::new);
        typed.map_err(|error| Failure::new(Exit::Failed, format!("cannot read the passphrase: {error}")))
    }

    /// Returns the standard input reader.
    pub(super) fn input(&mut self) -> &mut dyn std::io::Read {
        &mut self.input
    }

    /// Reads all of standard input, for a file argument of `-`.
    ///
    /// # Errors
    /// Fails if the input cannot be read or exceeds `bytes_max`.
    pub(super) fn read_input(&mut self, bytes_max: u64) -> Result<Vec<u8>, Failure> {
        let mut content = Vec::new();
        let read = std::io::Read::read_to_end(&mut std::io::Read::take(&mut self.input, bytes_max + 1), &mut content);
        read.map_err(|error| Failure::new(Exit::Failed, format!("cannot read standard input: {error}")))?;
        if content.len() as u64 > bytes_max {
            return Err(Failure::new(Exit::Invalid, format!("standard input is longer than {bytes_max} bytes")));
        }
        Ok(content)
    }
}

/// Reads a file of at most `bytes_max` bytes, or standard input if `path` is `-`.
///
/// # Errors
/// Fails if the input cannot be read or exceeds `bytes_max`.
pub(crate) fn read_file(path: &Path, bytes_max: u64, console: &mut Console) -> Result<Vec<u8>, Failure> {
    use std::io::Read as _;
    if path == Path::new("-") {
        return console.read_input(bytes_max);
    }
    let mut content = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(bytes_max + 1).read_to_end(&mut content));
    read.map_err(|error| Failure::new(Exit::Invalid, format!("cannot read {}: {error}", path.display())))?;
    if content.len() as u64 > bytes_max {
        return Err(Failure::new(Exit::Invalid, format!("{} is longer than {bytes_max} bytes", path.display())));
    }
    Ok(content)
}

/// Returns the result of a lookup, or `None` if the resource does not exist and `is_optional` is set.
///
/// # Errors
/// Returns any other failure.
pub(crate) fn optional<T>(
    found: Result<T, Failure>,
    is_optional: bool,
    console: &mut Console,
) -> Result<Option<T>, Failure> {
    match found {
        Err(failure) if is_optional && failure.reason.as_deref() == Some(NOT_FOUND) => {
            console.info(&format!("Skipped: {}.", failure.message));
            Ok(None)
        }
        found => found.map(Some),
    }
}

#[cfg(test)]
pub(crate) mod testing;

#[cfg(test)]
mod tests {
    use super::testing::{mk_console, mk_terminal};
    use super::*;

    #[test]
    fn data_goes_to_stdout_and_messages_to_stderr() {
        let (mut console, written) = mk_console(Format::Table);
        console.data("a line").unwrap();
        console.info("words");
        console.next("muster status");
        assert_eq!(written.out(), "a line\n");
        assert_eq!(written.err(), "words\nNext: muster status\n");
    }

    #[test]
    fn tables_wrap_only_on_a_terminal() {
        let mut table = Table::new(["A", "B"]);
        table.row(["a".to_owned(), "b".repeat(300)]);
        for (format, wraps_tables, width) in
            [(Format::Table, true, 100), (Format::Wide, true, 200), (Format::Table, false, 304)]
        {
            let (mut console, written) = mk_console(format);
            console.wraps_tables = wraps_tables;
            console.table(&table).unwrap();
            assert_eq!(written.out().lines().map(str::len).max(), Some(width));
        }
    }

    #[test]
    fn quiet_flag_suppresses_informational_messages_but_not_warnings() {
        let (mut console, written) = mk_console(Format::Table);
        console.quiet = true;
        console.info("words");
        console.next("muster status");
        console.warn("mind the gap");
        assert_eq!(written.err(), "mind the gap\n");
    }

    #[test]
    fn confirmation_without_terminal_requires_yes_flag() {
        let (mut console, written) = mk_console(Format::Table);
        let failure = console.confirm("Remove node n1?", false).unwrap_err();
        assert_eq!(failure.exit, Exit::Usage);
        assert!(failure.next.unwrap().contains("--yes"));
        assert_eq!(console.confirm("Remove node n1?", true), Ok(()));
        assert_eq!(written.err(), "");
    }

    #[test]
    fn confirmation_accepts_only_y_or_yes() {
        for answer in ["y\n", "yes\n", "Y\n"] {
            assert_eq!(mk_terminal(answer).0.confirm("Sure?", false), Ok(()), "{answer:?}");
        }
        for answer in ["\n", "", "n\n", "yep\n"] {
            assert_eq!(mk_terminal(answer).0.confirm("Sure?", false).unwrap_err().exit, Exit::Failed, "{answer:?}");
        }
    }

    #[test]
    fn broken_pipe_exits_silently() {
        struct Gone;
        impl Write for Gone {
            fn write(&mut self, _: &[u8]) -> std::io::Result<usize> {
                Err(std::io::ErrorKind::BrokenPipe.into())
            }
            fn flush(&mut self) -> std::io::Result<()> {
                Ok(())
            }
        }
        let (mut console, written) = mk_console(Format::Table);
        console.out = Box::new(Gone);
        let failure = console.data("x").unwrap_err();
        assert_eq!(failure.exit, Exit::Done);
        console.failure(&failure);
        assert_eq!(written.err(), "");
    }

    #[test]
    fn oversized_input_is_rejected() {
        assert_eq!(mk_terminal("abc").0.read_input(3).unwrap(), b"abc");
        assert_eq!(mk_terminal("abcd").0.read_input(3).unwrap_err().exit, Exit::Invalid);
    }

    #[test]
    fn secret_prompt_requires_terminal_and_does_not_echo() {
        let (mut console, written) = mk_terminal("correct horse battery\r\nrest");
        assert_eq!(console.secret("Passphrase: ").unwrap().as_str(), "correct horse battery");
        assert_eq!(written.err(), "Passphrase: ");
        assert_eq!(mk_console(Format::Table).0.secret("Passphrase: ").unwrap_err().exit, Exit::Usage);
    }
}
