//! Snapshots of clusters' etcd (docs/snapshots.md).
//!
//! In reading order: `take` asks a control plane for one, `receive` takes its pieces, `verify`
//! test-decrypts them, `store` is this server's disk, `keep` fetches copies and deletes what is not
//! wanted, `source` reads one from here or from another server, `export` decrypts it for an
//! operator. The rules are the state's:
//! [`muster_state::etcd_snapshots`].
//!
//! Absent on purpose: plaintext on a server's disk, and a snapshot's bytes in the log.

mod export;
mod keep;
mod receive;
mod source;
mod store;
mod take;
mod verify;

pub use export::Export;
pub use keep::keep;
pub use receive::{SnapshotPiece, receive};
pub use source::{Source, read_for};
pub use store::Store;
pub use take::{begin, hourly, now};
