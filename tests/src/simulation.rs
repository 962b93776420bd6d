//! Deterministic simulation of a Raft group. All servers run on one thread with virtual time and
//! seeded faults, and the clients' history is checked afterwards.
//!
//! The consensus layer, the durability layer, the state machine, and the snapshot and high-water
//! mark files are real. The simulated parts are the network ([`network`], [`network_faults`]), the
//! disk under the log ([`disk`]), clocks ([`clock`]), processes ([`process`]) and task scheduling
//! ([`task_order`]).
//!
//! - [`plan`] derives a workload and faults from a seed.
//! - [`run`] executes a plan, using [`group`], [`server`], [`fault_injection`] (fault injection),
//!   [`client`] and [`fencing`].
//! - [`objects`] models the data that clients operate on, and [`commands`] maps it to Muster
//!   commands.
//! - [`history`], [`linearizability`] and [`oracle`] check the results.
//! - [`campaign`] runs many seeds.
//!
//! A run must not use threads or any randomness that is not derived from the seed.

pub mod campaign;
pub mod client;
pub mod clock;
pub mod commands;
pub mod disk;
pub mod fault_injection;
pub mod fencing;
pub mod group;
pub mod history;
pub mod journal;
pub mod linearizability;
pub mod network;
pub mod network_faults;
pub mod objects;
pub mod oracle;
pub mod plan;
pub mod process;
pub mod run;
pub mod server;
pub mod task_order;

pub use plan::Plan;
pub use run::{Outcome, run};
