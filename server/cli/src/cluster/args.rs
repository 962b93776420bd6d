//! Arguments of `muster cluster`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use muster_kubeadm::controller_rbac::Subject;
use muster_model::{Admission, CsrApproval};

use crate::common_args::values;
use crate::etcd_backup::args::SnapshotCommand;
use crate::selection::ChangeArgs;

/// Subcommands of `muster cluster`.
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Create a cluster's PKI and configuration before any machine joins
    Create(CreateArgs),
    /// Import an existing kubeadm cluster, and print a cluster file that describes it
    ///
    /// A kubeconfig is enough to adopt the existing nodes and to add workers. Adding control-plane
    /// nodes also requires the cluster's PKI.
    Import(ImportArgs),
    /// Convert an adopted Kubespray cluster to kubeadm's layout, after confirming the plan, and wait
    ///
    /// The kubelets' settings move into the cluster file, each etcd service becomes a static Pod, and
    /// the PKI gets kubeadm's paths. No node is drained. Run the command again to continue a conversion
    /// that was cancelled. Do not run Kubespray on the cluster afterwards.
    Convert(super::convert::ConvertArgs),
    /// Create or update clusters from files
    ///
    /// Changes to a running cluster are rolled out to its nodes. The command prints the plan, and
    /// prompts before a change that restarts components or evicts Pods. For pools with `bound`
    /// admission (one single-use token per node), it prints an enrolment command for each node that
    /// the file lists.
    ///
    /// With several clusters, it prints one plan, prompts once, and reports each cluster's outcome. It
    /// changes nothing if a file is invalid or a plan fails.
    Apply(ApplyArgs),
    /// Check cluster files and the files that they name, without a server
    Validate {
        /// Files with one or more clusters, or directories of them; - for standard input
        #[arg(short, long, value_name = "FILE", required = true, num_args = 1..)]
        file: Vec<PathBuf>,
        /// The directories with the files that they name.
        #[command(flatten)]
        dirs: super::sources::SourceDirs,
    },
    /// Show what `apply` would change; exit with 0 for nothing, 1 for changes, and more for an error
    ///
    /// Every role may run it. Only for an administrator does it compare the content of files and
    /// add-ons, and inspect the cluster.
    Diff(DiffArgs),
    /// Print a cluster's file, which `apply` accepts unchanged
    ///
    /// The content of files and add-ons stays sealed on the servers, and `apply` keeps it.
    Export {
        /// Cluster name or ID; optional if there is only one cluster
        name: Option<String>,
    },
    /// Print the JSON Schema of the cluster file, for editors and linters
    Schema,
    /// Replace the kubeconfig of an imported cluster
    Credentials(CredentialsArgs),
    /// Print the RBAC objects that nodes need to join an imported cluster
    ///
    /// Pipe the output to `kubectl apply -f -`.
    Rbac {
        /// Cluster name or ID; optional if there is only one cluster
        name: Option<String>,
        /// Also print least-privilege RBAC for the user that Muster connects as
        ///
        /// Includes an admission policy that restricts this user to what Muster needs. Specify the
        /// user as user:NAME, group:NAME or serviceaccount:NAMESPACE:NAME.
        #[arg(long, value_name = "WHO")]
        link: Option<Subject>,
    },
    /// Renew all control-plane certificates now, one node at a time, and wait
    Renew {
        /// Cluster name or ID; optional if there is only one cluster
        name: Option<String>,
        /// Renew only this control plane's certificates
        #[arg(long, conflicts_with = "force")]
        node: Option<String>,
        /// Renew even if other control-plane nodes are down or joining
        #[arg(long)]
        force: bool,
        /// Return immediately; the operation continues on the servers
        #[arg(long)]
        no_wait: bool,
        /// Print what would happen and what would block it, without changing anything
        #[arg(long)]
        dry_run: bool,
    },
    /// Replace the cluster's CAs and service account key, after confirming the plan, and wait
    ///
    /// Run the command again to continue a rotation that has stopped.
    RotateCa(crate::ca_rotation::RotateCaArgs),
    /// Upgrade Kubernetes on all nodes, after confirming the plan, and wait
    Upgrade(crate::maintenance::args::UpgradeArgs),
    /// Install OS updates on all nodes of clusters, after confirming the plan, and wait
    ///
    /// To patch only some nodes of one cluster, use `muster node patch`.
    Patch(crate::maintenance::args::PatchClustersArgs),
    /// Drain, reboot and uncordon all nodes of clusters, after confirming the plan, and wait
    ///
    /// To reboot only some nodes of one cluster, use `muster node reboot`.
    Reboot(crate::maintenance::args::ClusterNodesArgs),
    /// Pause rollouts, reboots and drains; those in progress run to completion
    Pause(ChangeArgs),
    /// Resume rollouts, reboots and drains
    ///
    /// Muster pauses these automatically if its own data is restored or rolled back, or if the
    /// clock jumps. This command also ends such a pause.
    Resume(ChangeArgs),
    /// Delete a cluster's node records, tokens, CA keys and etcd snapshots; its machines are unchanged
    Delete(DeleteClusterArgs),
    /// Back up a cluster: take, verify, open, pin and export etcd snapshots; Muster takes one every hour
    #[command(subcommand)]
    Snapshot(SnapshotCommand),
    /// Restore a cluster that has lost etcd quorum, or return it to an earlier snapshot
    ///
    /// The command saves the data of surviving control planes, selects the newest data, and prints
    /// what will be lost before it prompts. It then stops the old control planes, starts one on the
    /// restored data, and joins the others to it. Workers and their Pods keep running. Repeat the
    /// command to follow a restore that is already running.
    Restore(super::restore::RestoreClusterArgs),
    /// Accept the data that a cluster's etcd holds now, as after a manual restore
    ///
    /// Muster pauses a cluster whose etcd holds other or older data than before. This command ends
    /// that pause, and makes the next snapshot the default for restores and backups.
    AcceptData {
        /// Cluster name or ID
        name: String,
        /// Skip the confirmation prompt
        #[arg(short, long)]
        yes: bool,
    },
    /// Defragment a cluster's etcd, or remove a member
    #[command(subcommand)]
    Etcd(crate::etcd::args::EtcdCommand),
    /// Print the kubeadm CA pin (sha256:…) of each certificate in a file
    CaPin {
        /// PEM file with one or more certificates; - for standard input
        #[arg(value_name = "FILE.crt")]
        file: PathBuf,
    },
}

/// Arguments of `muster cluster delete`.
#[derive(Debug, Args)]
pub struct DeleteClusterArgs {
    /// Cluster name or ID
    pub name: String,
    /// Reason for the deletion, recorded in the event log
    #[arg(long)]
    pub reason: Option<String>,
    /// Delete the cluster even if its agents are still connected
    #[arg(long)]
    pub force: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Succeed if the cluster does not exist
    #[arg(long)]
    pub ignore_not_found: bool,
    /// Print what would happen and what would block it, without changing anything
    #[arg(long)]
    pub dry_run: bool,
}

/// Arguments of `muster cluster create`.
#[derive(Debug, Args)]
pub struct CreateArgs {
    /// Cluster name (a DNS-1123 label)
    pub name: String,
    /// Stable control-plane endpoint, as host:port
    #[arg(long, value_name = "HOST:6443")]
    pub endpoint: String,
    /// Kubernetes version, e.g. v1.36.3
    #[arg(long, value_name = "VERSION")]
    pub kubernetes: String,
    /// Key algorithm: RSA-2048, RSA-3072, RSA-4096 or ECDSA-P256 [default: the server's setting,
    /// normally RSA-2048]
    #[arg(long, value_name = "ALGORITHM")]
    pub key_algorithm: Option<String>,
    /// How workers are admitted: token (a token or manual approval), approve (manual approval only)
    /// or bound (one single-use token per node)
    #[arg(long, value_name = "WAY", default_value = "token")]
    pub admission: Admission,
    /// How to name nodes: 'hostname', 'id' (pool plus node ID), or a pattern such as 'r{rack}-{serial}'
    #[arg(long, value_name = "PATTERN", default_value = "hostname", value_parser = values::names)]
    pub names: String,
    /// Pod subnet [default: 10.244.0.0/16]
    #[arg(long, value_name = "CIDR")]
    pub pod_subnet: Option<String>,
    /// Service subnet, e.g. 10.96.0.0/12
    #[arg(long, value_name = "CIDR")]
    pub service_subnet: Option<String>,
    /// DNS domain of the cluster, e.g. cluster.local
    #[arg(long, value_name = "DOMAIN")]
    pub dns_domain: Option<String>,
    /// Manifest to apply as an add-on that is named after the file, e.g. a CNI plugin; repeatable
    #[arg(long, value_name = "FILE")]
    pub manifest: Vec<PathBuf>,
}

/// Arguments of `muster cluster import`.
#[derive(Debug, Args)]
pub struct ImportArgs {
    /// Cluster name (a DNS-1123 label)
    #[arg(required_unless_present = "kubeadm")]
    pub name: Option<String>,
    /// Convert a kubeadm configuration to a cluster file instead of importing
    ///
    /// Prints the cluster file without tokens and keys. Use - for standard input. Also specify a
    /// cluster name, because kubeadm names every cluster "kubernetes" by default.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["pki", "kubeconfig", "endpoint", "kubernetes"])]
    pub kubeadm: Option<PathBuf>,
    /// The cluster's PKI directory, such as /etc/kubernetes/pki on a control-plane node
    #[arg(long, value_name = "DIR")]
    pub pki: Option<PathBuf>,
    /// Kubeconfig with inline credentials, enough to add workers; - for standard input
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Stable control-plane endpoint, as host:port [default with --kubeconfig: read from the
    /// cluster]
    #[arg(long, value_name = "HOST:6443")]
    pub endpoint: Option<String>,
    /// Kubernetes version, e.g. v1.36.3 [default with --kubeconfig: read from the cluster]
    #[arg(long, value_name = "VERSION")]
    pub kubernetes: Option<String>,
    /// CSR approval mode for joining nodes: muster, strict or auto [default with --kubeconfig:
    /// muster]
    ///
    /// With `muster`, Muster approves a CSR if it matches the machine that is joining. With
    /// `strict`, Muster also waits until the machine's bootstrap token is no longer usable, and
    /// checks that no other CSR used that token. With `auto`, the cluster approves CSRs itself.
    #[arg(long, value_name = "WHO", requires = "kubeconfig")]
    pub csr_approval: Option<CsrApproval>,
    /// The cluster's existing Pod subnet
    #[arg(long, value_name = "CIDR")]
    pub pod_subnet: Option<String>,
    /// The cluster's existing Service subnet
    #[arg(long, value_name = "CIDR")]
    pub service_subnet: Option<String>,
    /// DNS domain of the cluster
    #[arg(long, value_name = "DOMAIN")]
    pub dns_domain: Option<String>,
}

/// Arguments of `muster cluster credentials`.
#[derive(Debug, Args)]
pub struct CredentialsArgs {
    /// Cluster name or ID; optional if there is only one cluster
    pub name: Option<String>,
    /// New kubeconfig with inline credentials; - for standard input
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: PathBuf,
}

/// Arguments of `muster cluster apply`.
#[derive(Debug, Args)]
pub struct ApplyArgs {
    /// Files with one or more clusters, or directories of them; - for standard input
    #[arg(short = 'f', long = "file", value_name = "FILE", required = true, num_args = 1..)]
    pub file: Vec<PathBuf>,
    /// The directories with the files that the cluster file names.
    #[command(flatten)]
    pub dirs: super::sources::SourceDirs,
    /// Print the changes and the rollout plan without applying them
    #[arg(long)]
    pub dry_run: bool,
    /// Wait for the rollout that the file starts; exits with 0 only if it succeeds
    #[arg(long, conflicts_with = "dry_run")]
    pub wait: bool,
    /// Replace the unused tokens previously issued for nodes listed in the file
    #[arg(long, conflicts_with = "dry_run")]
    pub new_tokens: bool,
    /// Record immutable kubeadm fields that you already changed manually in the running cluster
    ///
    /// Also records a Kubernetes version that no API server reports. Muster neither applies nor
    /// verifies these settings.
    #[arg(long)]
    pub already_applied: bool,
    /// Do not prompt before restarting components, evicting Pods or removing a pool that has valid
    /// tokens
    #[arg(short, long)]
    pub yes: bool,
    /// Lifetime of the enrolment tokens for nodes listed in the cluster file
    #[arg(long, default_value = "24h", value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Duration,
    /// Write each node's enrolment token to DIR/NODE (mode 0600) instead of printing it
    ///
    /// With several clusters, or a directory of them, the path is DIR/CLUSTER/NODE.
    #[arg(long, value_name = "DIR", conflicts_with = "dry_run")]
    pub tokens_to: Option<PathBuf>,
    /// Fail if the cluster has changed since it had this resourceVersion
    #[arg(long, value_name = "VERSION", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub resource_version: Option<String>,
    /// The options of the rollout that the file starts.
    #[command(flatten)]
    pub rollout: crate::maintenance::args::RolloutArgs,
}

/// Arguments of `muster cluster diff`.
#[derive(Debug, Args)]
pub struct DiffArgs {
    /// Cluster file; - for standard input
    #[arg(short, long, value_name = "FILE")]
    pub file: PathBuf,
    /// The directories with the files that the cluster file names.
    #[command(flatten)]
    pub dirs: super::sources::SourceDirs,
}
