//! Muster's only client of Kubernetes and etcd, and the controllers that use it.
//!
//! The leader runs one task per cluster during its term (`task`), so a slow cluster delays no other.
//! The task has three independent parts:
//!
//! - `link` keeps a connection to one API server and runs the controllers: `nodes`, `requests`
//!   (CSRs), `tokens`, `certificates`, `manifests`, `settings` and `maintenance`.
//! - `health` probes every component and records the transitions of its conditions.
//! - `etcd` observes etcd and removes the members that the state has decided to remove.
//!
//! `access` issues credentials and lists the API servers. `route` reaches each one directly or through
//! a tunnel of its control plane's agent, with TLS end to end. Any voter can use them for a single
//! request of an operator.
//!
//! Every action is committed to the log before it is carried out, and is safe to repeat or to run
//! late, because Kubernetes knows nothing of Raft terms. Responses are bounded (`bounded`, `watcher`),
//! and no Secret is ever read.

mod access;
mod bounded;
mod call;
mod certificates;
mod claim;
mod cluster_info;
mod compare;
mod drain;
mod etcd;
mod health;
mod link;
mod maintenance;
mod manifests;
mod nodes;
mod pace;
mod preflight;
mod requests;
mod rights;
mod route;
mod secrets;
mod settings;
mod signatures;
mod simulated;
mod survey;
mod task;
#[cfg(test)]
mod tests;
mod tokens;
mod transport;
mod trouble;
mod watcher;

pub use manifests::bind_operators;
use muster_state::{Change, ClusterId};
pub use preflight::check_upgrade;
pub use settings::restore_renewals;
pub use survey::{confirm_endpoint, survey};
pub use task::run;

/// Returns a filter for changes to that cluster's record.
fn of_cluster(id: &ClusterId) -> impl Fn(&Change) -> bool + Send + use<> {
    let id = id.clone();
    move |change| matches!(change, Change::Cluster(changed) if *changed == id)
}

/// Checks whether a change is to any cluster or node.
const fn is_of_cluster_or_node(change: &Change) -> bool {
    matches!(change, Change::Cluster(_) | Change::Node(_))
}
