//! Disk, network and process faults, and hostile clients.
//!
//! Several of these tests count what an otherwise idle fleet does, so they are not part of
//! `scenarios`, which runs with many more threads than cores.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod bit_rot;
mod command_cost;
mod disk_fault;
mod failover;
mod fleet_power_cut;
mod floods;
mod idle_connections;
mod partitions;
mod power_cut;
mod user_limits;
