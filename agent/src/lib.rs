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
//! The modules form layers, each of which imports only those below it:
//!
//! - [`session`] is the event loop. It manages the connection, decides with a pure state machine
//!   which job to run next, and keeps a journal, so that work resumes after a crash or reboot.
//! - [`executor`] passes each job to its feature, or to a simulated machine.
//! - [`jobs`] has one module per feature, such as joins, updates and restores.
//! - [`clients`] sends requests to the Kubernetes API, etcd and Muster's servers.
//! - [`host`] abstracts the machine's files, processes and sockets.
//!
//! The agent is a small static binary, so it links no Kubernetes client, Raft or storage library.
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

pub mod cli;
pub mod clients;
pub mod device_key;
pub mod executor;
pub mod facts;
pub mod host;
pub mod identity;
pub mod instruction;
pub mod jobs;
pub mod preflight;
pub mod report;
pub mod session;
pub mod settings;
pub mod url;

pub use executor::Executor;
#[cfg(feature = "simulator")]
pub use executor::simulator::{Injection, Installer, Options as SimulatorOptions, Simulator};
pub use facts::{Dropped, Facts, Sources};
pub use host::RealHost;
pub use jobs::kubeadm::Kubeadm;
pub use muster_model::Cause;
pub use session::error::{Error, Outcome};
pub use session::run;
pub use settings::{FactSource, RequestedAttributes, Settings, Token};
pub use url::{ServerUrl, UrlError};

/// Returns the path of a binary of the Kubernetes lab, such as `etcd`.
#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the test reads the lab's location from the environment")]
fn lab_program(name: &str) -> std::path::PathBuf {
    let lab = std::env::var("K8S_LAB").expect("K8S_LAB is not set; run this test with `tests/run`");
    std::path::Path::new(&lab).join("bin").join(name)
}
