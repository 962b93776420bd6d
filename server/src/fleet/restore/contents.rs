//! Decodes the state and the audit log of a backup.

use std::fmt;

use muster_secrets::{
    backup::{BackupError, BackupFile, Counts, EmbeddedFile, Head, RawContents},
    seal::DataKey,
};
use muster_state::{State, record::AuditRecord};

/// The decrypted contents of a backup.
#[derive(Debug)]
pub struct Contents {
    /// The metadata from the manifest.
    pub head: Head,
    /// The fleet's data keys.
    pub keys: Vec<DataKey>,
    /// The fleet's replicated state. The secrets in it are still encrypted with the data keys.
    pub state: State,
    /// The audit log, from the first record to the last one that the server had at backup time.
    pub audit: EmbeddedFile,
    /// The etcd snapshots in the backup file.
    pub snapshots: Vec<EmbeddedFile>,
}

impl Contents {
    /// Decodes the state and the audit log of `backup`, and checks that they are consistent.
    ///
    /// # Errors
    /// Returns [`BackupError::Contents`] if a file is missing, malformed or inconsistent, or if the
    /// state is from a newer version.
    pub fn parse(backup: &BackupFile) -> Result<Self, BackupError> {
        let RawContents { head, keys, state, audit, snapshots } = backup.contents()?;
        let wrong = |error: &dyn fmt::Display| BackupError::Contents(error.to_string());
        let state = State::from_snapshot(state).map_err(|error| wrong(&error))?;
        audit.read_audit_records::<AuditRecord>(|_| Ok(())).map_err(|error| wrong(&error))?;
        let contents = Self { head, keys, state, audit, snapshots };
        contents.check().map(|()| contents)
    }

    /// Counts the clusters, nodes, secrets and etcd snapshots in the backup.
    pub fn counts(&self) -> Counts {
        let State { clusters, nodes, .. } = &self.state;
        let known = clusters.values().flat_map(|cluster| &cluster.snapshots.kept);
        let snapshots = known.filter(|known| self.snapshots.iter().any(|it| it.sha256 == known.content.sha256)).count();
        Counts { clusters: clusters.len(), nodes: nodes.len(), secrets: self.state.secrets().count(), snapshots }
    }

    fn check(&self) -> Result<(), BackupError> {
        let wrong = |what: String| Err(BackupError::Contents(what));
        let Some(fleet) = self.state.fleet.as_ref().filter(|fleet| fleet.id.as_str() == self.head.fleet) else {
            return wrong("the state does not belong to the fleet in the manifest".into());
        };
        let has = |epoch: u32| self.keys.iter().any(|key| key.epoch() == epoch);
        if !has(fleet.epoch) {
            return wrong(format!("the data key of epoch {} is missing", fleet.epoch));
        }
        match self.state.secrets().find(|(_, secret)| !has(secret.sealed.epoch)) {
            None => Ok(()),
            Some((name, secret)) => wrong(format!("{name}: the data key of epoch {} is missing", secret.sealed.epoch)),
        }
    }
}

#[cfg(test)]
mod tests {
    use muster_secrets::backup::{
        ArchiveInput, BackupKey, ExpectedSigner,
        testing::{archive_input, backup_bytes, mk_head},
    };
    use muster_state::testing::mk_state;

    use super::*;

    fn parse(input: ArchiveInput<'_>) -> Result<Contents, BackupError> {
        let key = BackupKey::generate();
        let file = std::io::Cursor::new(backup_bytes(key.recipient().unwrap(), input, &[]));
        Contents::parse(&BackupFile::open(file, &key, ExpectedSigner::Any).unwrap())
    }

    #[test]
    fn state_of_a_backup_is_decoded_and_counted() {
        let state = mk_state().to_snapshot().unwrap();
        let contents = parse(archive_input(&state)).unwrap();
        assert_eq!(contents.state.to_snapshot().unwrap(), state);
        assert_eq!(contents.counts(), Counts { clusters: 1, nodes: 0, secrets: 6, snapshots: 0 });
    }

    #[test]
    fn backup_is_rejected_if_its_state_does_not_match_its_header_or_its_data_keys() {
        let state = mk_state().to_snapshot().unwrap();
        let check = |input: ArchiveInput<'_>, expected: &str| {
            let error = parse(input).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        };
        let head = Head { fleet: "other".into(), ..mk_head() };
        check(ArchiveInput { head, ..archive_input(&state) }, "does not belong to the fleet");
        check(ArchiveInput { data_keys: Vec::new(), ..archive_input(&state) }, "key of epoch 1 is missing");
        check(archive_input(b"{"), "can't be read");
        let present = format!("\"version\":{}", muster_state::version::newest());
        let newer = String::from_utf8(state.clone()).unwrap().replacen(&present, "\"version\":200", 1);
        check(archive_input(newer.as_bytes()), "version 200");
    }
}
