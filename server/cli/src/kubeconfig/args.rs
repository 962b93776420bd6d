//! Arguments of `muster kubeconfig`.

use std::time::Duration;

use clap::Args;

use crate::common_args::values;

/// Arguments of `muster kubeconfig`.
#[derive(Debug, Args)]
pub struct KubeconfigArgs {
    /// Cluster name; required only if there is more than one
    #[arg(value_name = "CLUSTER")]
    pub name: Option<String>,
    /// Print a kubeconfig instead of merging into $KUBECONFIG or ~/.kube/config
    #[arg(long)]
    pub print: bool,
    /// API server address to use instead of the cluster's endpoint
    #[arg(long, value_name = "HOST:PORT")]
    pub address: Option<String>,
    /// Lifetime of each certificate, from 5s to 1h [default: 1h]
    #[arg(long, value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Option<Duration>,
    /// Print a certificate and key as an ExecCredential (used by kubectl)
    #[arg(long, requires = "name", conflicts_with_all = ["print", "address"])]
    pub credential: bool,
}
