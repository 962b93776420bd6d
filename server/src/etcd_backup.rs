//! etcd snapshots of clusters (see docs/clusters/etcd-snapshots.md).
//!
//! - `take` requests a snapshot from a control-plane node.
//! - `receive` accepts its chunks, and `verify` checks them and encrypts them for storage.
//! - `store` holds the snapshots on this server's disk.
//! - `reconcile` fetches missing copies and deletes unneeded ones.
//! - `source` reads a snapshot from the local disk or another server.
//! - `plaintext` decrypts a snapshot, for a user in `export` and for a restore in `download`.
//!
//! The scheduling and retention rules are in [`muster_state::etcd_backup`]. Snapshots are never
//! stored in plaintext on a server's disk, and their bytes never enter the Raft log.

pub(crate) mod api;
pub(crate) mod config;
mod download;
pub mod drill;
mod export;
mod plaintext;
pub(crate) mod receive;
mod reconcile;
mod source;
mod store;
mod take;
mod verify;
pub mod wire;

pub use download::{Download, check_restorable};
pub use export::Export;
pub use receive::{SnapshotChunk, receive};
pub use reconcile::keep;
pub use source::{Source, read_for};
pub use store::Store;
pub use take::{Taken, begin, hourly, now};
