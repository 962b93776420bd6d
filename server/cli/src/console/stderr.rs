//! A shared standard error writer.

use std::cell::RefCell;
use std::io::{self, Write};
use std::rc::Rc;

/// A shared handle to standard error. Cheap to clone.
#[derive(Clone)]
pub(crate) struct StderrHandle {
    out: Rc<RefCell<Box<dyn Write>>>,
    /// The text that precedes each message.
    prefix: String,
}

impl StderrHandle {
    pub(super) fn new(out: impl Write + 'static) -> Self {
        Self { out: Rc::new(RefCell::new(Box::new(out))), prefix: String::new() }
    }

    /// Returns a handle whose messages begin with `subject` and a colon.
    pub(super) fn with_prefix(&self, subject: &str) -> Self {
        Self { out: Rc::clone(&self.out), prefix: format!("{subject}: ") }
    }

    /// Prints a message on its own line, regardless of `--quiet`.
    pub(crate) fn warn(&self, message: &str) {
        // A failure to write to standard error cannot be reported anywhere.
        let _ = writeln!(self.out.borrow_mut(), "{}{message}", self.prefix);
    }
}

impl Write for StderrHandle {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.out.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.borrow_mut().flush()
    }
}
