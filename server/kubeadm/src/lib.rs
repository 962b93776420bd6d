//! The file formats and Kubernetes objects that stock kubeadm reads and writes.
//!
//! This crate renders kubeadm configuration and validates cluster specs. It reports errors with
//! field path and reason before kubeadm runs, so that no machine boots with a configuration that
//! cannot work. Its functions are pure: they do no I/O and take the time as an argument, and only
//! those named `generate…` use randomness. It neither runs kubeadm (the agent does that) nor calls
//! an API server.
//!
//! # Modules
//!
//! - Basic values: `token`, `group`, `certificate_key`, `pin`, `endpoint` and `version`.
//! - Kubernetes objects built from them: `token_secret`, `certs_secret`, `discovery`, `jws`, `rbac`
//!   and `link_rbac`.
//! - Configuration files: `config` renders them, and `kubeadm_file` converts an existing one into a
//!   cluster spec.
//! - Spec validation: `cluster_spec`, `spec_secrets` and `subnets` check individual fields.
//!   `cross_field_validation` and `node_specific_flags` check for conflicting and node-specific values.
//! - Existing clusters: `cluster_configuration` parses their stored configuration, and `import_compatibility`
//!   checks whether they can be imported.
//! - `gate_expression` checks and evaluates the CEL expressions of health gates.
//! - `join_command` builds a plain `kubeadm join` command for machines without an agent.
//! - `manifests` and `user_rbac` cover the other objects that Muster applies to a cluster.
//!
//! # Examples
//!
//! Parse a bootstrap token. Its `Debug` output never contains the secret:
//!
//! ```
//! use muster_kubeadm::token::BootstrapToken;
//!
//! let token = BootstrapToken::parse("abcdef.0123456789abcdef")?;
//! assert_eq!(token.id(), "abcdef");
//! assert_eq!(format!("{token:?}"), "BootstrapToken(abcdef.[redacted])");
//! # Ok::<(), muster_kubeadm::token::TokenError>(())
//! ```

pub mod addons;
pub mod certificate_key;
pub mod certs_secret;
pub mod cluster_configuration;
pub mod cluster_spec;
pub mod config;
pub mod controller_rbac;
pub mod conversion;
pub mod cross_field_validation;
pub mod discovery;
pub mod endpoint;
mod flags;
pub mod gate_expression;
pub mod group;
pub mod import_compatibility;
pub mod join_command;
pub mod jws;
pub mod kubeadm_file;
pub mod live_document;
pub mod node_addresses;
mod node_specific_flags;
pub mod pin;
pub mod rbac;
pub mod redacted;
pub mod rollout;
pub mod spec_secrets;
pub mod subnets;
pub mod suggestion;
#[cfg(test)]
mod testing;
pub mod token;
pub mod token_secret;
pub mod user_rbac;
pub mod version;

pub use flags::{api_server_file, host_files};
