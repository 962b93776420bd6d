//! Arguments of `muster fleet`.

use clap::Subcommand;

use super::{
    AgentCommand, AuditCommand, BackupArgs, BundleCommand, CaCommand, IssuerCommand, OsImageCommand, RestoreArgs,
    SealCommand, StorageCommand, SupportArgs,
};

/// Subcommands of `muster fleet`, which act on Muster itself and not on a Kubernetes cluster.
#[derive(Debug, Subcommand)]
pub enum FleetCommand {
    /// Create, list or verify encrypted backups of Muster's own data
    ///
    /// To back up a Kubernetes cluster, use `muster cluster snapshot take`.
    Backup(BackupArgs),
    /// Restore a backup of Muster into an empty data directory, under a new fleet ID
    ///
    /// To restore a Kubernetes cluster, use `muster cluster restore`.
    Restore(RestoreArgs),
    /// Back up or recover a stopped server from its data directory
    #[command(subcommand)]
    Storage(StorageCommand),
    /// Show or rotate the data keys that encrypt secrets
    #[command(subcommand)]
    Seal(SealCommand),
    /// Show or rotate the fleet's root and intermediate CAs
    ///
    /// To replace the CAs of a Kubernetes cluster, use `muster cluster rotate-ca`.
    #[command(subcommand)]
    Ca(CaCommand),
    /// List, export and verify the audit log
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Apply and delete the OpenID Connect issuers for single sign-on
    #[command(subcommand)]
    Issuer(IssuerCommand),
    /// Create, upload and delete bundles of Kubernetes binaries and images
    #[command(subcommand)]
    Bundle(BundleCommand),
    /// Upload and delete OS images for network boot and disk installation
    #[command(subcommand)]
    OsImage(OsImageCommand),
    /// Upgrade Muster's agents on the machines
    #[command(subcommand)]
    Agent(AgentCommand),
    /// Create a support bundle with secrets redacted
    Support(SupportArgs),
}
