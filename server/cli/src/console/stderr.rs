//! A shared standard error writer.

use std::cell::RefCell;
use std::io::{self, Write};
use std::rc::Rc;

/// A shared handle to standard error. Cheap to clone.
#[derive(Clone)]
pub(crate) struct StderrHandle(Rc<RefCell<Box<dyn Write>>>);

impl StderrHandle {
    pub(super) fn new(out: impl Write + 'static) -> Self {
        Self(Rc::new(RefCell::new(Box::new(out))))
    }

    /// Prints a message on its own line, regardless of `--quiet`.
    pub(crate) fn warn(&self, message: &str) {
        // A failure to write to standard error cannot be reported anywhere.
        let _ = writeln!(self.0.borrow_mut(), "{message}");
    }
}

impl Write for StderrHandle {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.borrow_mut().flush()
    }
}
