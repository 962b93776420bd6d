//! Small utilities shared by Muster's server, agent and CLI.
//!
//! - [`boot`] builds URLs and iPXE scripts for network boot.
//! - [`errors`] walks and formats error chains.
//! - [`files`] provides atomic, durable file operations.
//! - [`program`] reports the version of the running binary.
//! - [`text`] decodes and normalises text that users write or paste.

pub mod boot;
pub mod errors;
pub mod files;
pub mod program;
pub mod text;
