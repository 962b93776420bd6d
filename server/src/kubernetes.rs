//! Muster's only Kubernetes and etcd client, and the controllers that use it.
//!
//! During its term, the leader runs one task per cluster (`task`), so that a slow cluster does not
//! delay the others. The task has four independent parts:
//!
//! - `link` maintains a connection to one API server and runs the controllers: `nodes`, `requests`
//!   (CSRs), `tokens`, `certificates`, `addons`, `settings` and `maintenance`.
//! - `health` probes every component and records condition transitions.
//! - `user_bindings` grants and revokes the users' kubectl access.
//! - `etcd` monitors etcd and removes the members that the replicated state has marked for removal.
//!
//! `access` issues credentials and lists the API servers. `route` connects to each one directly or
//! through a tunnel provided by the control plane's agent, with end-to-end TLS. Any voter can use
//! these modules to serve a single user request.
//!
//! Every action is committed to the Raft log before it is executed. Actions are idempotent and safe
//! to run late, because Kubernetes cannot fence requests by Raft term. Response sizes are limited
//! (`bounded`, `watcher`), and Secrets are never read through the Kubernetes API. Before an
//! encryption key is removed, values are read from etcd only to inspect their prefixes.

pub(crate) mod access;
mod backoff;
mod body_limit;
pub(crate) mod certificates;
mod cluster_info;
mod csr;
mod csr_claim;
pub(crate) mod error;
pub(crate) mod etcd;
mod etcd_data;
pub(crate) mod health;
pub(crate) mod http_calls;
mod import_survey;
mod link;
mod node_deletion;
pub(crate) mod nodes;
mod rbac_install;
pub(crate) mod route;
mod secrets;
mod settings;
mod signatures;
mod task;
#[cfg(test)]
mod tests;
mod token_drift;
mod tokens;
mod transport;
mod user_bindings;
mod watcher;

pub use crate::maintenance::kubernetes::preflight::check_upgrade;
pub use import_survey::survey;
pub(crate) use import_survey::survey_with;

pub use settings::restore_renewals;
pub use task::run;
