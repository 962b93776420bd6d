//! What stock kubeadm reads and writes, as pure functions: no I/O, no clock (time is passed in),
//! and randomness only in functions called `generate…`. Errors that can be found before kubeadm
//! runs are reported here, with path and reason, so that no machine boots with a configuration that
//! cannot work.
//!
//! In reading order: the small values (`token`, `group`, `certificate_key`, `pin`, `endpoint`,
//! `version`, `labels`), the objects made of them (`token_secret`, `certs_secret`, `discovery`,
//! `jws`, `rbac`, `link_rbac`), the configuration files (`config`, `cluster_spec`, `spec_secrets`
//! and `subnets` for what an operator may write, `together` and `one_node` for values that do not
//! fit each other, `cluster_configuration` and `existing` for what a cluster has of its own), the
//! way back from a file that people have (`kubeadm_file`), and the plain line for machines without
//! an agent (`join_command`). Beside kubeadm: what else a cluster is given (`manifests`,
//! `operator_rbac`).
//!
//! Deliberately absent: running kubeadm (the agent does that), and talking to an API server.

pub mod certificate_key;
pub mod certs_secret;
pub mod cluster_configuration;
pub mod cluster_spec;
pub mod config;
pub mod discovery;
pub mod endpoint;
pub mod existing;
mod flags;
pub mod group;
pub mod join_command;
pub mod jws;
pub mod kubeadm_file;
pub mod labels;
pub mod link_rbac;
pub mod manifests;
mod one_node;
pub mod operator_rbac;
pub mod pin;
pub mod rbac;
pub mod redacted;
pub mod rollout;
pub mod spec_secrets;
pub mod subnets;
pub mod suggestion;
pub mod together;
pub mod token;
pub mod token_secret;
pub mod version;

pub use flags::host_files;

#[cfg(test)]
mod vectors;
