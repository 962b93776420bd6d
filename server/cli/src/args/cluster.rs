//! `muster cluster …`, `muster join-command` and `muster etcd …`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use muster_cluster::{Admission, CsrApproval};
use muster_kubeadm::link_rbac::Subject;

use super::values;

/// Commands on clusters.
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Make a cluster's PKI, pin and settings before any machine exists
    Create(CreateArgs),
    /// Extend a cluster that Muster did not make, by a kubeconfig; with its PKI also by control
    /// planes
    Import(ImportArgs),
    /// Create or change a cluster from a file; prints a line to paste per machine that is known by
    /// name
    Apply(ApplyArgs),
    /// Replace the kubeconfig by which a cluster was brought in
    Credentials(CredentialsArgs),
    /// Print what joining nodes need in a cluster that was brought in, for kubectl apply -f -
    Rbac {
        /// Name or id
        name: String,
        /// Also what the kubeconfig's own user needs, and an admission policy that holds it to
        /// that: user:NAME, group:NAME or serviceaccount:NAMESPACE:NAME
        #[arg(long, value_name = "WHO")]
        link: Option<Subject>,
    },
    /// List clusters
    List,
    /// One cluster in full
    Describe {
        /// Name or id
        name: String,
    },
    /// Renew the certificates of all control planes now, one after the other, and wait for that
    Renew {
        /// Name or id; may be left out if there is one cluster
        name: Option<String>,
        /// Also beside control planes that are down or joining
        #[arg(long)]
        force: bool,
    },
    /// Upgrade Kubernetes on all machines: it says its plan, asks, and begins
    Upgrade(super::UpgradeArgs),
    /// Let no further machine be upgraded, rebooted or drained; those that have begun are finished
    Pause {
        /// Name or id; may be left out if there is one cluster
        name: Option<String>,
    },
    /// End a pause, also one that Muster started after a restore, a rollback or a clock jump
    Resume {
        /// Name or id; may be left out if there is one cluster
        name: Option<String>,
    },
    /// Forget a cluster with its nodes, tokens and the keys of its authorities; its machines are
    /// left as they are
    Delete(DeleteClusterArgs),
    /// Snapshots of a cluster's etcd; one is taken each hour
    #[command(subcommand)]
    Snapshot(SnapshotCommand),
}

/// Commands on the snapshots of a cluster's etcd.
#[derive(Debug, Subcommand)]
pub enum SnapshotCommand {
    /// Have a control plane take one now, and wait until the servers have it
    Take {
        /// Name or id of the cluster
        name: String,
    },
    /// List them, with the servers that have a copy
    List {
        /// Name or id of the cluster
        name: String,
    },
    /// Write one into a tar archive with the cluster's keys, not encrypted, for a restore by hand
    Export {
        /// Name or id of the cluster
        name: String,
        /// File to make, with mode 0600; one that is there is never overwritten
        file: PathBuf,
        /// Which one [default: the newest]
        #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
        number: Option<u64>,
    },
}

/// Arguments of `muster cluster delete`.
#[derive(Debug, Args)]
pub struct DeleteClusterArgs {
    /// Name or id
    pub name: String,
    /// Why; kept with the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Even while agents of its machines are attached
    #[arg(long)]
    pub force: bool,
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
}

/// Settings that a cluster has from its first day.
#[derive(Debug, Args)]
pub struct CreateArgs {
    /// Name of the cluster: a DNS-1123 label
    pub name: String,
    /// Stable endpoint of the control plane, host:port
    #[arg(long, value_name = "HOST:6443")]
    pub endpoint: String,
    /// Kubernetes version, e.g. v1.36.2
    #[arg(long, value_name = "VERSION")]
    pub kubernetes: String,
    /// RSA-2048, RSA-3072, RSA-4096 or ECDSA-P256 [default: the server's, RSA-2048]
    #[arg(long, value_name = "ALGORITHM")]
    pub key_algorithm: Option<String>,
    /// How workers get in: token (by a token, or else by approval), approve, or bound
    #[arg(long, value_name = "WAY", default_value = "token")]
    pub admission: Admission,
    /// What nodes are called: hostname, a pattern such as 'r{rack}-{serial}', or id for names made
    /// from pool and id
    #[arg(long, value_name = "PATTERN", default_value = "hostname", value_parser = values::names)]
    pub names: String,
    /// Addresses of pods [default: 10.244.0.0/16]
    #[arg(long, value_name = "CIDR")]
    pub pod_subnet: Option<String>,
    /// Addresses of services, e.g. 10.96.0.0/12
    #[arg(long, value_name = "CIDR")]
    pub service_subnet: Option<String>,
    /// DNS domain of the cluster, e.g. cluster.local
    #[arg(long, value_name = "DOMAIN")]
    pub dns_domain: Option<String>,
    /// Kubernetes objects to apply once the first control plane is up, such as a network plugin;
    /// may be given several times
    #[arg(long, value_name = "FILE")]
    pub manifest: Vec<PathBuf>,
}

/// What is needed to extend a cluster that exists.
#[derive(Debug, Args)]
pub struct ImportArgs {
    /// Name of the cluster: a DNS-1123 label
    #[arg(required_unless_present = "kubeadm")]
    pub name: Option<String>,
    /// Import nothing: print a cluster file made from this kubeadm file, without its tokens and
    /// keys; - for standard input. Give the cluster a name as well: kubeadm's own is "kubernetes"
    /// everywhere
    #[arg(long, value_name = "FILE", conflicts_with_all = ["pki", "kubeconfig", "endpoint", "kubernetes"])]
    pub kubeadm: Option<PathBuf>,
    /// Its PKI directory, as on a control plane: /etc/kubernetes/pki
    #[arg(long, value_name = "DIR")]
    pub pki: Option<PathBuf>,
    /// Way to its API, with inline credentials; - for standard input. Only this is needed to add
    /// workers
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Stable endpoint of the control plane, host:port [with a kubeconfig: the cluster's own]
    #[arg(long, value_name = "HOST:6443")]
    pub endpoint: Option<String>,
    /// Kubernetes version, e.g. v1.36.2 [with a kubeconfig: the cluster's own]
    #[arg(long, value_name = "VERSION")]
    pub kubernetes: Option<String>,
    /// Who approves certificate requests of joining nodes: muster, strict or auto [with a
    /// kubeconfig: muster]
    #[arg(long, value_name = "WHO", requires = "kubeconfig")]
    pub csr_approval: Option<CsrApproval>,
    /// Addresses of pods, as the cluster has them
    #[arg(long, value_name = "CIDR")]
    pub pod_subnet: Option<String>,
    /// Addresses of services, as the cluster has them
    #[arg(long, value_name = "CIDR")]
    pub service_subnet: Option<String>,
    /// DNS domain of the cluster
    #[arg(long, value_name = "DOMAIN")]
    pub dns_domain: Option<String>,
}

/// Another kubeconfig.
#[derive(Debug, Args)]
pub struct CredentialsArgs {
    /// Name or id
    pub name: String,
    /// The kubeconfig, with inline credentials; - for standard input
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: PathBuf,
}

/// A cluster file to apply.
#[derive(Debug, Args)]
pub struct ApplyArgs {
    /// The cluster file; - for standard input
    #[arg(short = 'f', long = "file", value_name = "FILE")]
    pub file: PathBuf,
    /// Say what would change, change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Replace tokens that were made earlier for named nodes and have not been used
    #[arg(long, conflicts_with = "dry_run")]
    pub new_tokens: bool,
    /// Record settings that you have already changed by hand in the running cluster; Muster neither
    /// applies nor checks them
    #[arg(long)]
    pub already_applied: bool,
    /// Do not ask before a pool goes that has live tokens, or a new taint evicts Pods
    #[arg(short, long)]
    pub yes: bool,
    /// How long the tokens for named nodes live
    #[arg(long, default_value = "24h", value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Duration,
}

/// A kubeadm join line.
#[derive(Debug, Args)]
pub struct JoinCommandArgs {
    /// worker or control-plane [default: as the cluster file says of the node, otherwise worker]
    #[arg(long, value_parser = ["worker", "control-plane"])]
    pub role: Option<String>,
    /// The one node that the line is for: it joins under that name, and Muster approves its
    /// certificate request
    #[arg(long, value_name = "NAME")]
    pub node_name: Option<String>,
    /// How the machine finds the cluster: by token in cluster-info, or in a file that the server
    /// serves ([discovery] in its settings), with the token beside it or embedded in the URL
    #[arg(long, default_value = "token", value_parser = ["token", "https", "https-embedded"])]
    pub discovery: String,
    /// How long the line works
    #[arg(long, default_value = "2h", value_parser = values::duration, value_name = "DURATION")]
    pub ttl: Duration,
}

/// Commands on the members of a cluster's etcd.
#[derive(Debug, Clone, Subcommand)]
pub enum EtcdCommand {
    /// List its members as the leader last saw them: voter or learner, started, healthy
    List(EtcdArgs),
    /// Take a member out, a voter too; refused where etcd would not go on without it
    Remove(RemoveEtcdMemberArgs),
}

/// Names the cluster whose etcd is meant.
#[derive(Debug, Clone, Args)]
pub struct EtcdArgs {
    /// Name of the cluster [default: the only one, or that of --cluster]
    #[arg(value_name = "CLUSTER")]
    pub name: Option<String>,
}

/// What is taken out.
#[derive(Debug, Clone, Args)]
pub struct RemoveEtcdMemberArgs {
    /// Name of the cluster
    #[arg(value_name = "CLUSTER")]
    pub name: String,
    /// Id of the member, or a unique prefix of it, as `muster etcd list` shows it
    #[arg(value_name = "MEMBER")]
    pub member: String,
    /// Why; kept with the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
}
