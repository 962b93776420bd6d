//! The fleet as a whole: its CAs, data keys, backup and restore.

pub(crate) mod backups;
pub(crate) mod commands;
pub(crate) mod messages;
pub mod record;
pub(crate) mod restore;
pub(crate) mod secrets;
