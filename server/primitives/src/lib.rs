//! The few definitions that the state machine shares with storage, secrets and backups. They are in
//! this crate so that a change to the state machine does not rebuild those crates and the CLI.
//!
//! - [`bytes`] has the stored forms of bytes, digests and sealed secrets.
//! - [`planted`] has the deliberate bugs that the simulation must detect.
//!
//! # Examples
//!
//! Opaque bytes never appear in logs:
//!
//! ```
//! assert_eq!(format!("{:?}", muster_primitives::Bytes(b"secret".to_vec())), "Bytes(6)");
//! ```

pub mod bytes;
pub mod planted;

pub use bytes::{Bytes, Digest, Sealed};
