//! The fleet as a whole: its creation, status, keys, backup and restore.

pub(crate) mod api;
pub mod backup;
pub mod config;
pub mod create;
pub mod data_keys;
pub mod restore;
pub mod rotate_ca;
pub mod scheduled_backup;
