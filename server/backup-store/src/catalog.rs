//! The list of backups at a destination.

use muster_secrets::backup::Receipt;

/// The backups at a destination, as seen by someone who trusts one root CA.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// The backups whose receipts the trusted root CA signed, newest first. A restored fleet keeps
    /// its root CA, so they can belong to several fleets.
    pub genuine: Vec<Entry>,
    /// The receipts that other keys signed. Anyone can have written them.
    pub(crate) of_other_signers: Vec<Receipt>,
}

/// A backup with a valid receipt.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The backup's receipt.
    pub receipt: Receipt,
    /// Whether the backup exists and has the right size. Only a download checks its digest.
    pub is_complete: bool,
}

impl Catalog {
    /// Returns the newest backup of an older fleet that was still running after `backup`'s fleet had
    /// been restored. `backup` may then come from a test of the restore procedure.
    #[must_use]
    pub fn rival_of(&self, backup: &Receipt) -> Option<&Receipt> {
        let since_ms = backup.fleet_created_ms;
        let mut receipts = self.genuine.iter().map(|entry| &entry.receipt);
        receipts.find(|other| other.fleet_created_ms < since_ms && other.taken_ms > since_ms)
    }

    /// Counts the receipts of other signers that claim to be newer backups of `backup`'s fleet. They
    /// are forged, or the fleet's root CA was rotated.
    #[must_use]
    pub fn newer_with_other_signer(&self, backup: &Receipt) -> usize {
        let is_newer = |other: &&Receipt| other.fleet == backup.fleet && other.taken_ms > backup.taken_ms;
        self.of_other_signers.iter().filter(is_newer).count()
    }
}
