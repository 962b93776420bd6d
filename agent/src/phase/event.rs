//! What can happen to the agent, and what it can decide to do.

use crate::instruction::{Instruction, JobKind, Key};
use crate::phase::Evidence;
use crate::report::{Ended, Progress, Report};

/// How a call is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// On a machine that no earlier call has changed.
    Fresh,
    /// Only the rest of an interrupted call.
    Remainder,
    /// Do not make the call: reset the machine if that is safe, and fail. A reset always ends the
    /// attempt, so that a new kubelet never reuses a bootstrap token.
    GiveUp,
}

/// Something that happened.
#[derive(Debug)]
pub enum Input {
    /// The stream to a server is open.
    Attached,
    /// The stream to the server has ended.
    Detached,
    /// The agent is stopping: running calls may finish, but no new one starts.
    Stopping,
    /// The current instruction.
    Instruction(Instruction),
    /// A server has recorded the report with this sequence.
    Acknowledged(u64),
    /// The payload of the next call was decrypted.
    Opened {
        /// Its configuration.
        config_path: Option<String>,
        /// Files of it that hold a credential of this join.
        transient: Vec<String>,
    },
    /// The interrupted call was probed.
    Probed(Evidence),
    /// A running call made progress.
    Progress(Key, Progress, u64),
    /// A call ended, after this many milliseconds.
    Ended(Key, Ended, u64),
}

/// Something to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Write the journal, and do nothing further until it is on the disk.
    Save,
    /// Gather evidence about this call. `again` is set if the last probe was unclear: wait a little
    /// first.
    Probe {
        /// Name of the call.
        key: Key,
        /// The work of the step.
        kind: JobKind,
        /// This is not the first probe.
        again: bool,
    },
    /// Decrypt the payload of this call, and feed the result back as an input.
    Open(Key),
    /// Make the call.
    Run {
        /// Name of the call.
        key: Key,
        /// The work of the step.
        kind: JobKind,
        /// Whether it is run from the start, resumed, or abandoned.
        mode: Mode,
    },
    /// Tell the server.
    Send(Report),
    /// End this watch; nobody wants it any more.
    Cancel(Key),
    /// Remove these files.
    Sweep(Vec<String>),
}
