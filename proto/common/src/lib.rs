//! Small utilities shared by Muster's server, agent and CLI.
//!
//! - [`boot`] builds URLs and iPXE scripts for network boot.
//! - [`errors`] walks and formats error chains.
//! - [`files`] provides atomic, durable file operations.
//! - [`program`] reports the version of the running binary.
//! - [`text`] decodes and normalises text that users write or paste.
//!
//! # Examples
//!
//! Replace a file atomically, so that a power loss leaves either the old or the new content:
//!
//! ```
//! use muster_common::files;
//!
//! let path = std::env::temp_dir().join(format!("muster-example-{}", std::process::id()));
//! files::replace(&path, 0o600, b"old")?;
//! files::replace(&path, 0o600, b"new")?;
//! assert_eq!(std::fs::read_to_string(&path)?, "new");
//! files::remove(&path)?;
//! # Ok::<(), std::io::Error>(())
//! ```

pub mod boot;
pub mod errors;
pub mod files;
pub mod program;
pub mod text;
