//! The harness of the scenarios: the real binaries, real sockets and real disks, and nothing faked
//! but kubeadm.
//!
//! In reading order: `binaries` builds what is tested, `process` starts and kills it, [`Server`] is
//! a server with an operator beside it, [`Fleet`] several of them, [`Machine`] a rehearsed machine,
//! [`eventually`] the only way to wait. [`raw`] speaks to a server without any program of ours in
//! between, [`Operators`] work on a fleet and know what was acknowledged, a [`Crowd`] of them
//! insists while a [`FailOverTest`] kills servers, an [`Archive`] is fetched by a thousand machines
//! at once, [`network`] is a network with faults, and [`secrets`] looks for every secret of a fleet
//! where it must not be. A [`Terminal`] is what a dashboard is seen
//! in, and a [`HttpsClient`] knows nothing of fleets. [`repository`] reads the source tree, and
//! [`percentile`] is for the benches.
//!
//! Deliberately absent: expectations. What must hold is said in the scenarios (`tests/`).

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod binaries;
mod browser;
mod clock;
mod cluster_file;
mod crowd;
pub mod disk;
mod downloads;
mod eventually;
mod fail_over_test;
mod fleet;
mod https;
mod liar;
mod loopback;
mod machine;
pub mod network;
mod operators;
mod percentile;
mod process;
mod prometheus;
pub mod raw;
pub mod repository;
pub mod runbook;
mod sampler;
pub mod secrets;
mod server;
mod shell;
pub mod simulation;
mod swtpm;
mod terminal;

pub use binaries::{Binaries, binaries};
pub use browser::Browser;
pub use clock::{Clock, DAY};
pub use cluster_file::{ClusterFile, Enrolment};
pub use crowd::{Crowd, Pace};
pub use downloads::Archive;
pub use eventually::{MOMENT, SOON, WHILE, eventually, eventually_async};
pub use fail_over_test::{FailOver, FailOverTest};
pub use fleet::Fleet;
pub use https::{HttpsClient, Reply, WebAuthority};
pub use liar::Liar;
pub use machine::Machine;
pub use operators::{Operators, Work};
pub use percentile::percentile;
pub use process::Output;
pub use prometheus::Prometheus;
pub use sampler::Sampler;
pub use server::{Background, EnrolmentEndpoint, Program, Server, ServerSettings, rehearse};
pub use shell::Shell;
pub use swtpm::Swtpm;
pub use terminal::Terminal;

/// Says something on standard error, past the capture of the test's output, so that it is seen
/// although the test passes.
pub fn report(words: &str) {
    use std::io::Write as _;
    // The word must not fail a test.
    let _ = writeln!(std::io::stderr(), "{words}");
}
