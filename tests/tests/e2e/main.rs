//! Tests that need a browser, QEMU or the whole machine.
//!
//! All of them are `#[ignore]`d. `tests/run` installs their prerequisites and runs them.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod boot_files;
mod dashboard;
mod device_keys;
mod network_boot;
mod request_memory;
mod thousand_agents;
mod tiles;
