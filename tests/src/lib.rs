//! The end-to-end test harness. It runs the real binaries with real sockets and disks, and
//! simulates only kubeadm. The tests themselves are in `tests/`.
//!
//! - Setup: `binaries` builds the binaries and `process` starts and kills them. A [`Server`] is one
//!   server with an admin CLI, a [`Fleet`] is several servers, and a [`Machine`] is a simulated
//!   machine. [`eventually`] waits for a condition.
//! - Clients: [`raw`] calls a server's gRPC API directly, a [`Terminal`] runs the CLI in a
//!   pseudo-terminal, and an [`HttpsClient`] acts as a browser.
//! - Load: [`Users`] write to a fleet and record acknowledged changes. A [`LoadGenerator`] retries its
//!   writes while a [`FailOverTest`] kills servers. An [`Archive`] is downloaded by many machines
//!   at once.
//! - Faults and checks: [`network`] injects network faults, [`secrets`] scans for leaked secrets,
//!   and [`repository`] reads the source tree. The benchmarks use [`percentile`].
//!
//! # Examples
//!
//! Poll for a condition instead of sleeping. A timeout reports the last `Err`:
//!
//! ```
//! use muster_tests::{SHORT_TIMEOUT, eventually};
//!
//! let mut polls = 0;
//! let ready = eventually("two polls", SHORT_TIMEOUT, || {
//!     polls += 1;
//!     if polls < 2 { Err(format!("only {polls}")) } else { Ok(polls) }
//! });
//! assert_eq!(ready.unwrap(), 2);
//! ```

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

pub mod binaries;
mod browser;
mod bundle;
mod clock;
mod cluster_file;
mod compromised_server;
pub mod disk;
mod downloads;
pub mod eventually;
mod fail_over_test;
mod fleet;
mod https;
mod load_generator;
mod loopback;
mod machine;
pub mod network;
mod oidc_provider;
pub mod percentile;
mod process;
mod prometheus;
pub mod raw;
pub mod repository;
pub mod runbook;
mod s3;
mod sampler;
pub mod secrets;
mod server;
mod shell;
pub mod simulation;
mod swtpm;
mod terminal;
mod users;

pub use binaries::{Binaries, binaries};
pub use browser::Browser;
pub use bundle::write_bundle;
pub use clock::{Clock, DAY};
pub use cluster_file::{ClusterFile, Enrolment};
pub use compromised_server::CompromisedServer;
pub use downloads::Archive;
pub use eventually::{LONG_TIMEOUT, MEDIUM_TIMEOUT, SHORT_TIMEOUT, eventually, eventually_async};
pub use fail_over_test::{FailOver, FailOverTest};
pub use fleet::Fleet;
pub use https::{HttpsClient, Reply, WebCa};
pub use load_generator::{LoadGenerator, LoadProfile};
pub use machine::Machine;
pub use oidc_provider::OidcProvider;
pub use percentile::percentile;
pub use process::Output;
pub use prometheus::Prometheus;
pub use s3::S3Server;
pub use sampler::Sampler;
pub use server::{Background, EnrolmentEndpoint, Program, Server, ServerSettings, simulate};
pub use shell::Shell;
pub use swtpm::Swtpm;
pub use terminal::Terminal;
pub use users::{Users, Work};

/// Prints a message to standard error, bypassing libtest's output capture so that it is visible
/// even if the test passes.
pub fn report(message: &str) {
    use std::io::Write as _;
    // A failed write must not fail the test.
    let _ = writeln!(std::io::stderr(), "{message}");
}
