//! The Muster agent, which runs on every machine of a fleet.
//!
//! The agent enrols with a Muster server to obtain a certificate, then keeps one gRPC stream open
//! to a server. It receives instructions on that stream, executes them with stock kubeadm, and
//! reports the results.
//!
//! # Architecture
//!
//! [`run`] is the entry point. It takes [`Settings`] and an [`Executor`]. Several agents can run in
//! one process.
//!
//! - [`phase`] is a pure state machine that decides which job to run, probe or report next.
//! - [`session`] is the event loop. It manages the connection and executes the state machine's
//!   actions.
//! - [`journal`] persists job state, so that work resumes after a crash or reboot.
//! - [`executor`] runs jobs, either with [`kubeadm`] or simulated by [`simulator`].
//! - [`host`] abstracts the machine's files, processes and sockets.
//! - [`identity`] stores the machine's keys and certificate.
//!
//! The agent is a small static binary, so it links no Kubernetes client, Raft or storage library.
//! [`api`] implements the few Kubernetes API requests that it needs.
//!
//! # Examples
//!
//! Parse a server address, as given with `--server`:
//!
//! ```
//! use muster_agent::ServerUrl;
//!
//! // The port defaults to the enrolment port.
//! let server: ServerUrl = "boot.example.org".parse()?;
//! assert_eq!(server.to_string(), "https://boot.example.org:9443");
//! assert!("http://boot.example.org".parse::<ServerUrl>().is_err());
//! # Ok::<(), muster_agent::UrlError>(())
//! ```

pub mod api;
mod artifact;
mod certificate_renewal;
pub mod cli;
pub mod client;
pub mod clock;
mod configuration;
pub mod device_key;
pub mod error;
pub mod etcd;
mod etcd_backup;
pub mod executor;
pub mod facts;
pub mod host;
pub mod identity;
pub mod instruction;
pub mod journal;
pub mod kubeadm;
mod maintenance;
mod os_install;
pub mod phase;
pub mod preflight;
pub mod report;
mod restore;
pub mod session;
pub mod settings;
pub mod simulator;
pub mod state_lock;
pub mod status;
pub mod url;
mod virtual_ip;
pub mod wire;

pub use error::{Error, Outcome};
pub use executor::Executor;
pub use facts::{Dropped, Facts, Sources};
pub use host::Machine;
pub use kubeadm::{Cause, Kubeadm};
pub use session::run;
pub use settings::{FactSource, RequestedAttributes, Settings, Token};
pub use simulator::{Injection, Options as SimulatorOptions, Simulator};
pub use url::{ServerUrl, UrlError};

/// Returns the path of a binary of the Kubernetes lab, such as `etcd`.
#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the test reads the lab's location from the environment")]
fn lab_program(name: &str) -> std::path::PathBuf {
    let lab = std::env::var("K8S_LAB").expect("K8S_LAB is not set; run this test with `tests/run`");
    std::path::Path::new(&lab).join("bin").join(name)
}
