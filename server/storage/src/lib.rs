//! Crash-safe storage for one server's Raft vote, log and snapshots.
//!
//! ```text
//! <data directory>/
//!   LOCK              flock and PID of the server that owns the directory
//!   CURRENT           layout version; written when the log is created, so that a lost log is detected
//!   GENERATION        number of server starts
//!   WITNESS           high-water mark of the log, stored outside it
//!   log/              segments
//!   snapshots/        one file per snapshot; the newest 2 are kept
//! ```
//!
//! [`Store`] is the main entry point. It sends operations to a single thread ([`durable`]) that
//! writes, syncs and only then acknowledges. The other parts are:
//!
//! - [`directory`]: the layout and lock of the data directory.
//! - [`backend`]: the key-value store interface, which [`segments`] implements on disk.
//! - [`record`] and [`log`]: the encoding of records and their in-memory index.
//! - [`high_water_mark`]: the high-water mark, which detects a log that has lost its tail.
//! - [`snapshots`]: Raft snapshot files.
//!
//! The crate handles only bytes and indices, not Raft types. It never retries or repairs: any disk
//! error aborts the process. The kernel marks pages clean after a failed fsync, so a successful
//! retry does not mean that the data is durable.
//!
//! # Examples
//!
//! Save a vote, and read it back after a restart:
//!
//! ```
//! use muster_storage::{Store, directory::DataDirectory};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let temporary = tempfile::tempdir()?;
//! let directory = DataDirectory::open(temporary.path())?;
//!
//! let (store, thread, _) = Store::open(&directory, 1)?;
//! store.save_vote(b"term 7".to_vec()).await?; // Returns after the fsync.
//! drop(store);
//! thread.join();
//!
//! let (_store, _thread, opened) = Store::open(&directory, 1)?;
//! assert_eq!(opened.vote, Some(b"term 7".to_vec()));
//! # Ok(())
//! # }
//! ```

pub mod backend;
mod counters;
pub mod directory;
pub mod durable;
mod error;
mod file_lock;
pub mod high_water_mark;
mod log;
pub mod process;
pub mod record;
pub mod segments;
pub mod snapshots;
mod thread;

pub use durable::{Done, Opened, Record, Store};
pub use error::Error;
pub use log::PurgePoint;
pub use thread::end;
