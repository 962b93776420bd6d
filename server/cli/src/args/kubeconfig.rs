//! `muster kubeconfig`.

use std::time::Duration;

use clap::Args;

use super::values;

/// Which cluster kubectl is set up for, and how.
#[derive(Debug, Args)]
pub struct KubeconfigArgs {
    /// The cluster; needed only when there is more than one
    #[arg(value_name = "CLUSTER")]
    pub name: Option<String>,
    /// Print a kubeconfig, instead of adding to $KUBECONFIG or ~/.kube/config
    #[arg(long)]
    pub print: bool,
    /// Where this machine reaches the API server, if not at the cluster's endpoint
    #[arg(long, value_name = "HOST:PORT")]
    pub address: Option<String>,
    /// How long each certificate works, from 5s to 1h [default: 1h]
    #[arg(long, value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Option<Duration>,
    /// Make the ClusterRoleBindings of operators again, after somebody has deleted them
    #[arg(long)]
    pub restore_bindings: bool,
    /// Print a certificate and its key as an ExecCredential. kubectl runs this
    #[arg(long, requires = "name", conflicts_with_all = ["print", "address", "restore_bindings"])]
    pub credential: bool,
}
