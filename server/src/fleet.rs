//! The fleet as a whole: its creation, status, keys, backup and restore.

pub(crate) mod api;
pub mod backup;
pub mod create;
pub mod data_keys;
pub mod restore;
pub mod rotate_ca;
