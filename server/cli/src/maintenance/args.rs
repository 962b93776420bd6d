//! Arguments of rollouts, and of the commands that maintain nodes.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use muster_proto::admin::v1::{DrainOptions, RolloutOptions, maintain_nodes_request::Action};

use crate::common_args::values::{self, LabelQuery};
use crate::selection::ChangeArgs;

const DRAIN_HEADING: &str = "Drain options (default: the pool's settings)";

/// The subcommands of `muster node` that maintain joined nodes.
#[derive(Debug, Subcommand)]
pub enum MaintenanceCommand {
    /// Keep new Pods off nodes, without evicting any
    ///
    /// This is a drain that evicts nothing. The nodes count towards their pools' maxUnavailable, and stay
    /// cordoned until you run `muster node uncordon`.
    Cordon(StartArgs),
    /// Cordon nodes and evict their Pods, respecting PodDisruptionBudgets
    ///
    /// The nodes stay cordoned until you run `muster node uncordon`.
    #[command(mut_arg("skip_drain", |arg| arg.hide(true)))]
    Drain(DrainArgs),
    /// Drain, reboot and uncordon nodes, as many at a time as their pools allow
    Reboot(RebootArgs),
    /// Install OS updates on drained nodes, and reboot those that need it
    ///
    /// In each pool, a canary resolves the versions and goes first. The other nodes install exactly those
    /// versions. Kubernetes packages and held packages are not updated.
    Patch(PatchArgs),
    /// Restart kubelets without a drain, as many at a time as their pools allow
    RestartKubelet(StartArgs),
    /// Remove Muster's cordon, or cancel a drain, reboot or removal; other cordons remain
    Uncordon(MaintainedNodes),
    /// Exclude workers from the running rollout so that it continues without them
    Skip(MaintainedNodes),
}

/// Parses a Kubernetes version. A name such as `latest` is refused, so that a command always installs the same release.
fn parse_version(text: &str) -> Result<String, &'static str> {
    let version = muster_model::release::VersionNumbers::of(text).map(|_| text.to_owned());
    version.ok_or("expected a full version such as v1.36.3; https://kubernetes.io/releases lists them")
}

/// Arguments of `muster cluster upgrade`.
#[derive(Debug, Args)]
pub struct UpgradeArgs {
    /// The clusters to upgrade.
    #[command(flatten)]
    pub change: ChangeArgs,
    /// Target Kubernetes version, e.g. v1.36.3
    #[arg(long, value_name = "VERSION", value_parser = parse_version)]
    pub to: String,
    /// Return immediately; the operation continues on the servers
    #[arg(long)]
    pub no_wait: bool,
    /// The options of the rollout.
    #[command(flatten)]
    pub rollout: RolloutArgs,
}

/// Arguments of `muster cluster patch`.
#[derive(Debug, Args)]
pub struct PatchClustersArgs {
    /// The updates to install.
    #[command(flatten)]
    pub updates: UpdateArgs,
    /// The clusters, and the options of their drains.
    #[command(flatten)]
    pub nodes: ClusterNodesArgs,
}

/// Arguments of the commands that maintain all nodes of clusters.
#[derive(Debug, Args)]
pub struct ClusterNodesArgs {
    /// The clusters.
    #[command(flatten)]
    pub change: ChangeArgs,
    /// Select only the nodes of this pool in each cluster
    #[arg(long)]
    pub pool: Option<String>,
    /// Return immediately; the operations continue on the servers
    #[arg(long)]
    pub no_wait: bool,
    /// Start even if a pool's maxUnavailable is reached, a cluster is paused or other nodes have
    /// failed
    #[arg(long)]
    pub now: bool,
    /// The options of the drains.
    #[command(flatten)]
    pub drain: DrainOptionArgs,
}

/// The rollout options of `muster cluster apply` and `muster cluster upgrade`.
#[derive(Debug, Args)]
pub struct RolloutArgs {
    /// Version to upgrade through; repeat for each intermediate minor version [default: from
    /// --files]
    #[arg(long, value_name = "VERSION", value_parser = parse_version)]
    pub via: Vec<String>,
    /// YAML file that lists each version's binaries and images by URL and digest
    ///
    /// By default, each machine uses its own package repositories and image registry.
    #[arg(long, value_name = "FILE")]
    pub files: Option<PathBuf>,
    /// HTTPS URL of kubeadm, kubelet and kubectl, with {version}, {arch} and {name}
    ///
    /// This command downloads each file's checksum from its URL followed by .sha256, and the machines
    /// accept no other content.
    #[arg(long, value_name = "TEMPLATE", value_parser = super::binaries_url::parse)]
    pub binaries_url: Option<String>,
    /// Roll out even outside the cluster's maintenance window and before the clusters that it follows,
    /// and skip the health gates on its objects
    #[arg(long)]
    pub now: bool,
    /// Skip the etcd snapshot before the control plane changes; an upgrade then cannot be undone
    #[arg(long)]
    pub no_snapshot: bool,
    /// Skip the trial start of the new API server on a snapshot, which precedes the first restart
    #[arg(long)]
    pub no_trial_start: bool,
    /// Discard local changes to the nodes' files and to kubeadm's ConfigMaps
    #[arg(long)]
    pub overwrite_drift: bool,
    /// Allow an upgrade to a minor version that this release of Muster does not know
    #[arg(long)]
    pub allow_unknown_version: bool,
    /// Let the repair of a control plane restart an etcd member that the quorum needs
    #[arg(long, requires = "overwrite_drift")]
    pub allow_quorum_loss: bool,
    /// The options of the rollout's drains.
    #[command(flatten)]
    pub drain: DrainOptionArgs,
}

impl RolloutArgs {
    /// Converts the arguments to their API message.
    pub(crate) fn options(&self) -> RolloutOptions {
        RolloutOptions {
            now: self.now,
            no_snapshot: self.no_snapshot,
            no_trial_start: self.no_trial_start,
            overwrite_drift: self.overwrite_drift,
            allow_unknown_version: self.allow_unknown_version,
            allow_quorum_loss: self.allow_quorum_loss,
            drain: Some(self.drain.options()),
        }
    }
}

/// The options of every command that drains nodes.
#[derive(Debug, Args)]
pub struct DrainOptionArgs {
    /// Also evict Pods that are not managed by a controller
    #[arg(long, help_heading = DRAIN_HEADING)]
    pub force: bool,
    /// Delete Pods instead of evicting them, which bypasses PodDisruptionBudgets
    #[arg(long, help_heading = DRAIN_HEADING)]
    pub disable_eviction: bool,
    /// Evict Pods that have emptyDir volumes; true unless the pool sets it to false
    #[arg(
        long,
        value_name = "BOOL",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "true",
        help_heading = DRAIN_HEADING
    )]
    pub delete_emptydir_data: Option<bool>,
    /// Override each Pod's termination grace period
    #[arg(
        long,
        value_name = "SECONDS",
        value_parser = values::seconds,
        allow_negative_numbers = true,
        help_heading = DRAIN_HEADING
    )]
    pub grace_period: Option<u32>,
    /// Fail a node's maintenance if its drain takes longer, e.g. 15m; 0 means no limit
    #[arg(long, value_name = "DURATION", value_parser = values::seconds, help_heading = DRAIN_HEADING)]
    pub drain_timeout: Option<u32>,
    /// Ignore Pods that have been terminating for longer than this; 0 means never
    #[arg(long, value_name = "SECONDS", value_parser = values::seconds, help_heading = DRAIN_HEADING)]
    pub skip_wait_for_delete_timeout: Option<u32>,
    /// Evict only the Pods that match this label selector
    #[arg(long, value_name = "SELECTOR", help_heading = DRAIN_HEADING)]
    pub pod_selector: Option<String>,
    /// Cordon each node, but evict no Pods
    #[arg(long, help_heading = DRAIN_HEADING)]
    pub skip_drain: bool,
    /// Leave DaemonSet Pods running; always in effect, and accepted as in kubectl
    #[arg(
        long,
        value_name = "true",
        value_parser = ["true"],
        hide_possible_values = true,
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "true",
        help_heading = DRAIN_HEADING
    )]
    pub ignore_daemonsets: Option<String>,
}

impl DrainOptionArgs {
    /// Converts the arguments to their API message. An option that was not given stays absent, so
    /// that the pool's setting applies.
    pub(crate) fn options(&self) -> DrainOptions {
        DrainOptions {
            skip: self.skip_drain.then_some(true),
            force: self.force.then_some(true),
            disable_eviction: self.disable_eviction.then_some(true),
            delete_emptydir_data: self.delete_emptydir_data,
            grace_period_seconds: self.grace_period,
            timeout_seconds: self.drain_timeout,
            skip_wait_for_delete_timeout_seconds: self.skip_wait_for_delete_timeout,
            pod_selector: self.pod_selector.clone(),
        }
    }
}

/// Arguments that select the nodes for a maintenance command.
#[derive(Debug, Args)]
pub struct MaintainedNodes {
    /// Node names, IDs, or ID prefixes of at least 8 characters
    #[arg(value_name = "NODE", required_unless_present_any = ["selector", "pool"])]
    pub nodes: Vec<String>,
    /// Select nodes by self-reported labels, e.g. rack=r7, and confirm the list
    #[arg(short = 'l', long, value_parser = LabelQuery::parse, conflicts_with = "nodes")]
    pub selector: Option<LabelQuery>,
    /// Select the nodes of this pool, and confirm the list
    #[arg(long, conflicts_with = "nodes")]
    pub pool: Option<String>,
    /// Return immediately; the operation continues on the servers
    #[arg(long)]
    pub no_wait: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
}

/// Arguments of the commands that drain nodes.
#[derive(Debug, Args)]
pub struct DrainArgs {
    /// The nodes, and when they start.
    #[command(flatten)]
    pub start: StartArgs,
    /// The options of the drain.
    #[command(flatten)]
    pub drain: DrainOptionArgs,
}

/// Arguments of `muster node reboot`.
#[derive(Debug, Args)]
pub struct RebootArgs {
    /// While the API is down, reboot a control plane even if etcd needs its member
    #[arg(long)]
    pub allow_quorum_loss: bool,
    /// The nodes, and the options of their drains.
    #[command(flatten)]
    pub nodes: DrainArgs,
}

/// Arguments of `muster node patch`.
#[derive(Debug, Args)]
pub struct PatchArgs {
    /// The updates to install.
    #[command(flatten)]
    pub updates: UpdateArgs,
    /// The nodes, and the options of their drains.
    #[command(flatten)]
    pub nodes: DrainArgs,
}

/// The options that select the updates of a patch.
#[derive(Debug, Args)]
pub struct UpdateArgs {
    /// Update only the packages that have a security update
    #[arg(long)]
    pub security: bool,
    /// Update only containerd and runc, from a replaced bundle
    #[arg(long, conflicts_with = "security")]
    pub runtime: bool,
}

impl UpdateArgs {
    /// Returns the action that installs these updates.
    pub(crate) fn action(&self) -> Action {
        if self.runtime {
            Action::PatchRuntime
        } else if self.security {
            Action::PatchSecurity
        } else {
            Action::Patch
        }
    }
}

/// Arguments of a command that disrupts nodes.
#[derive(Debug, Args)]
pub struct StartArgs {
    /// The nodes, selected by name, label or pool.
    #[command(flatten)]
    pub which: MaintainedNodes,
    /// Start even if the pool's maxUnavailable is reached, the cluster is paused, other nodes
    /// have failed or a health gate on the cluster's objects is closed
    #[arg(long)]
    pub now: bool,
    /// Print what would happen and what would block it, without changing anything
    #[arg(long)]
    pub dry_run: bool,
}
