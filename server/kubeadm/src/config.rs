//! Renders kubeadm configuration files for a given Kubernetes version.
//!
//! Documents are first built in the format of the newest API (`v1beta4`). The kubeadm fields of the
//! cluster file are validated against a schema and merged in, and the result is converted to the
//! target API version. Fields that Muster manages (discovery, tokens, keys, names) cannot be set in
//! the cluster file.
//!
//! `inputs` defines the input types, `schema` describes kubeadm's types, `extra` validates the
//! cluster file's fields, and `merge` combines them with Muster's. `init` and `join` build the
//! documents, and `document` serializes them as YAML.

mod document;
mod extra;
mod init;
mod inputs;
mod join;
mod merge;
mod schema;
mod taint;

pub(crate) use extra::{Arg, go_duration, read_args, unknown_fields};
pub use extra::{
    ExtraProblem, ExtraProblems, api_port, ca_lifetime, certificate_lifetime, etcd_topology, external_etcd_files, flag,
    has_cloud_provider, has_feature_gate, parse_signing_duration, removed_gate_error, signing_duration, validate_extra,
};
pub use init::render_init;
pub use inputs::{
    DEFAULT_CERTIFICATES_DIR, Discovery, InitInputs, InitToken, JoinControlPlane, JoinInputs, LocalApi,
    MAX_INIT_TOKENS, Networking, NodeInputs, Taint, Taints,
};
pub use join::{render_join, render_join_command};
pub use taint::TaintError;

use muster_secrets::seal::SecretText;

/// A rendered configuration file, ready for `kubeadm … --config FILE`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rendered {
    /// The YAML documents, secrets included.
    pub file: SecretText,
    /// The kubeadm phases that Muster or the cluster file skips. A caller that passes
    /// `--skip-phases` must include all of them, because the flag overrides the list in the
    /// configuration file. A `v1beta2` file has no such list.
    pub skip_phases: Vec<String>,
}

/// An error rendering a kubeadm configuration file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The kubeadm fields of the cluster file are invalid.
    #[error(transparent)]
    Extra(#[from] ExtraProblems),
    /// The node name is not a DNS-1123 subdomain, as Kubernetes requires.
    #[error("node name {0:?} is not a lower-case DNS name")]
    NodeName(String),
    /// A subnet field is not a comma-separated list of CIDRs.
    #[error("{field} {value:?} is not a CIDR such as 10.244.0.0/16, or two comma-separated CIDRs")]
    Subnet {
        /// The name of the subnet field, such as `podSubnet`.
        field: &'static str,
        /// The value that is not a valid list of CIDRs.
        value: String,
    },
    /// The cluster's DNS domain is not a valid DNS name.
    #[error("dnsDomain {0:?} is not a lower-case DNS name")]
    DnsDomain(String),
    /// A path that must be absolute is relative.
    #[error("{field} {value:?} is not an absolute path")]
    RelativePath {
        /// The name of the field that requires an absolute path.
        field: &'static str,
        /// The relative path that was given.
        value: String,
    },
    /// The init configuration has too many bootstrap tokens. kubeadm creates them sequentially, at
    /// about 0.4 s each.
    #[error(
        "{found} bootstrap tokens in one init configuration; at most {MAX_INIT_TOKENS} are allowed, create the rest afterwards"
    )]
    TooManyTokens {
        /// The number of tokens given.
        found: usize,
    },
    /// A bootstrap token lacks the `authentication` usage or has no group. kubeadm would apply its
    /// defaults, which let the token read the `kubeadm-certs` Secret.
    #[error(
        "bootstrap token {id} needs the authentication usage and a group; otherwise kubeadm init adds its default \
         group"
    )]
    TokenRights {
        /// The token's id.
        id: String,
    },
    /// Token discovery is configured without a CA public key hash, so the node would trust any
    /// server at the endpoint.
    #[error("token discovery requires a CA pin unless unsafeSkipCAVerification is set")]
    Unpinned,
    /// A flag is repeated, but the target API version allows only one value per flag.
    #[error("{path}: {name:?} is given more than once, which {api} cannot express")]
    RepeatedArgument {
        /// Path of the field in the document.
        path: String,
        /// The name of the repeated flag.
        name: String,
        /// The target API version.
        api: &'static str,
    },
    /// A value could not be serialized as YAML.
    #[error("cannot serialize the kubeadm configuration as YAML: {0}")]
    Yaml(String),
}

#[cfg(test)]
mod tests;
