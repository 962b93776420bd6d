//! A test console that captures its output.

use std::cell::RefCell;
use std::io::{Cursor, Write};
use std::rc::Rc;

pub(crate) use muster_health::testing::{ago, noon};

use super::{Console, Format, StderrHandle};

/// The captured standard output and standard error of a console.
#[derive(Clone, Default)]
pub(crate) struct Written {
    out: Rc<RefCell<Vec<u8>>>,
    err: Rc<RefCell<Vec<u8>>>,
}

impl Written {
    pub(crate) fn out(&self) -> String {
        String::from_utf8(self.out.borrow().clone()).unwrap()
    }

    pub(crate) fn err(&self) -> String {
        String::from_utf8(self.err.borrow().clone()).unwrap()
    }
}

struct Shared(Rc<RefCell<Vec<u8>>>);

impl Write for Shared {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Creates a non-interactive console with its clock fixed at [`noon`].
pub(crate) fn mk_console(format: Format) -> (Console, Written) {
    let written = Written::default();
    let console = Console {
        out: Box::new(Shared(Rc::clone(&written.out))),
        err: StderrHandle::new(Shared(Rc::clone(&written.err))),
        input: Box::new(Cursor::new(Vec::new())),
        read_hidden: |input| {
            let mut line = String::new();
            input.read_line(&mut line).map(|_| line.trim_end().to_owned())
        },
        interactive: false,
        progress: false,
        format,
        colour: false,
        wraps_tables: false,
        quiet: false,
        verbose: false,
        clock: noon,
    };
    (console, written)
}

/// Creates an interactive console with `answer` as its input.
pub(crate) fn mk_terminal(answer: &str) -> (Console, Written) {
    let (mut console, written) = mk_console(Format::Table);
    console.interactive = true;
    console.input = Box::new(Cursor::new(answer.as_bytes().to_vec()));
    (console, written)
}
