//! The inputs and actions of the agent's state machine.

use crate::instruction::{Instruction, JobKind, Key, Mode};
use crate::report::{Evidence, JobResult, Progress, Report};

/// An event that the state machine processes.
#[derive(Debug)]
pub enum Input {
    /// The agent has connected to a Muster server.
    Attached,
    /// The agent's connection to a Muster server has ended.
    Detached,
    /// The agent is stopping: running jobs may finish, but no new job starts.
    Stopping,
    /// The server sent the current list of jobs for this machine.
    Instruction(Instruction),
    /// A Muster server acknowledged the job report with this sequence number.
    Acknowledged(u64),
    /// The agent has decrypted the payload (configuration files and secrets) of the next job.
    Opened {
        /// The path on this machine of the kubeadm configuration file from the job's payload, if
        /// any.
        config_path: Option<String>,
        /// The paths of the payload's temporary credential files.
        transient: Vec<String>,
    },
    /// The agent has finished inspecting the machine to determine how far an interrupted job got.
    Probed(Evidence),
    /// A running job made progress. The number is the elapsed time in milliseconds.
    Progress(Key, Progress, u64),
    /// A job finished. The number is the elapsed time in milliseconds.
    Ended(Key, JobResult, u64),
}

/// A side effect that the agent's state machine asks its caller to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Flush the agent's journal of jobs to disk before executing the next action.
    Save,
    /// Inspect the machine to determine how far an interrupted job got.
    Probe {
        /// The job's key.
        key: Key,
        /// The kind of job.
        kind: JobKind,
        /// Whether the previous inspection of the machine was inconclusive. If so, the agent waits
        /// before inspecting it again.
        again: bool,
    },
    /// Decrypt the files and secrets that the server sent with this job, and pass the result to the
    /// state machine as an [`Input`].
    Open(Key),
    /// Run the job.
    Run {
        /// The job's key.
        key: Key,
        /// The kind of job.
        kind: JobKind,
        /// Whether the job is run from the start, resumed, or abandoned.
        mode: Mode,
    },
    /// Send a report to the server.
    Send(Report),
    /// Cancel a read-only job (a readiness wait or etcd snapshot) that is no longer requested.
    Cancel(Key),
    /// Delete these temporary credential files.
    Sweep(Vec<String>),
}
