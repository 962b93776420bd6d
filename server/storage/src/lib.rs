//! What survives a power cut: vote, log and snapshots of one server.
//!
//! ```text
//! <data directory>/
//!   LOCK              flock and pid of the server that owns the directory
//!   CURRENT           the number of this layout; written when the log was made, so that one that is lost is noticed
//!   GENERATION        how often a server was started here
//!   WITNESS           how far the log must reach, kept outside the log
//!   log/              segments
//!   snapshots/        one file per snapshot, the newest two are kept
//! ```
//!
//! Reading order: [`directory`] (what lies where), [`backend`] (what a byte store must offer),
//! [`segments`] (the one on disk), [`record`] (bytes of a record), [`log`] (which records there
//! are), [`durable`] (the one thread that writes, synchronises and only then acknowledges),
//! [`witness`] (what a log that lost its tail cannot hide), [`snapshots`].
//!
//! Absent on purpose: Raft types (bytes and indices only), retries and repairs. After any error of
//! the disk the process ends: the kernel marks pages clean after a failed fsync, so a second one
//! that succeeds proves nothing.

pub mod backend;
mod counters;
pub mod directory;
pub mod durable;
mod error;
mod log;
pub mod process;
pub mod record;
pub mod segments;
pub mod snapshots;
mod thread;
pub mod witness;

pub use durable::{Done, Opened, Record, Store};
pub use error::Error;
pub use log::PurgePoint;
pub use thread::end;
