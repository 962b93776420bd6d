//! The record of an unfinished change to the node's files. Drift detection reads it, and the jobs in
//! `update` begin, commit and roll back the change.

use std::collections::BTreeMap;
use std::io;

use muster_model::configuration::{APPLIED_PATH, NodeConfiguration};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::{BASELINE, Scope};
use crate::host::content::{Content, file_sha256, read_content};
use crate::host::static_pods::{PODS, Pod};
use crate::host::{EntryKind, Host};
use crate::jobs::kubeadm::change_detection::upgraded_ms;

/// The file that records an update that is still in progress. `kubeadm reset` deletes it.
pub(crate) const TRANSACTION: &str = "/etc/kubernetes/pki/muster-before-update.json";
/// The file that records a replacement of credentials that is still in progress. It is separate from
/// [`TRANSACTION`], because an unfinished update may need renewed certificates before it can end.
pub(crate) const CREDENTIALS: &str = "/etc/kubernetes/pki/muster-before-renewal.json";

/// What a [`Transaction`] changes. A node has at most one open transaction of each kind.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    /// The files of a `Change`, whose new content is known in advance.
    Update,
    /// Certificates, keys and kubeconfigs. kubeadm overwrites them in place, so a crash can leave any
    /// content. Once all are written they are never rolled back, because the old ones may have expired.
    Credentials,
}

impl Kind {
    /// Returns the path of the transaction's record.
    const fn record(self) -> &'static str {
        match self {
            Self::Update => TRANSACTION,
            Self::Credentials => CREDENTIALS,
        }
    }

    /// Copies the existing files among `paths` to the same paths below `directory`, durably.
    pub(crate) fn back_up(self, host: &dyn Host, directory: &str, paths: &[String]) -> io::Result<()> {
        host.make_private_dir(directory)?;
        for path in paths.iter().filter(|path| host.exists(path)) {
            let backup = format!("{directory}{path}");
            // kubeadm writes through a symlink, whereas an update replaces it.
            if self == Self::Credentials && host.link_target(path).is_some() {
                host.write_atomic(&backup, 0o600, &Zeroizing::new(host.read(path)?))?;
            } else {
                host.copy(path, &backup, EntryKind::File)?;
            }
        }
        // The new directories must survive a power loss too.
        host.sync_dirs(&[directory])
    }
}

/// The record of a change that has begun, and is neither committed nor rolled back.
#[derive(Serialize, Deserialize)]
pub(crate) struct Transaction {
    pub(crate) kind: Kind,
    pub(crate) scope: Scope,
    /// The directory with the backups of the files that this transaction replaces.
    pub(crate) previous: String,
    pub(crate) files: BTreeMap<String, ChangedFile>,
    /// The names of the static Pods to restart.
    pub(crate) pods: Vec<String>,
    /// The PIDs of the static Pods that still use replaced credentials.
    pub(crate) stale: Vec<i32>,
    /// Whether all of this transaction's files have been written. If not, recovery after a crash
    /// must restore them from their backups.
    pub(crate) is_written: bool,
    /// The time of the last `kubeadm upgrade` before the transaction, in Unix milliseconds.
    pub(crate) upgraded_ms: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ChangedFile {
    pub(crate) existed: bool,
    /// The digest of the new content, or `None` if the file is deleted or holds credentials.
    pub(crate) sha256: Option<String>,
}

impl Transaction {
    /// Reads the record of an unfinished update, if there is one. Ignores the record if a user has
    /// since run `kubeadm upgrade`, because that upgrade must not be rolled back.
    pub(crate) fn load(host: &dyn Host) -> io::Result<Option<Self>> {
        Self::load_kind(host, Kind::Update)
    }

    pub(crate) fn load_kind(host: &dyn Host, kind: Kind) -> io::Result<Option<Self>> {
        let path = kind.record();
        if !host.exists(path) {
            return Ok(None);
        }
        let transaction: Self = serde_json::from_slice(&host.read(path)?)
            .map_err(|_| io::Error::other(format!("{path} is damaged: remove it")))?;
        Ok((upgraded_ms(host) <= transaction.upgraded_ms).then_some(transaction))
    }

    /// Checks whether an update of the node's files has begun but is neither committed nor rolled
    /// back.
    pub(crate) fn is_open(host: &dyn Host) -> bool {
        matches!(Self::load(host), Ok(Some(_)))
    }

    /// Returns this transaction's scope and the configuration that the node had before it began.
    /// Returns `None` if the transaction does not change the node's applied configuration.
    pub(crate) fn applied_before(&self, host: &dyn Host) -> Option<(Scope, NodeConfiguration)> {
        self.files.get(APPLIED_PATH)?;
        let before = self.read_restored(host, APPLIED_PATH).and_then(|json| serde_json::from_slice(&json).ok());
        Some((self.scope, before.unwrap_or_default()))
    }

    pub(crate) fn save(&mut self, host: &dyn Host, is_written: bool) -> io::Result<()> {
        let was_written = std::mem::replace(&mut self.is_written, is_written);
        let json = serde_json::to_vec(&*self).map_err(io::Error::from);
        let saved = json.and_then(|json| host.write_atomic(self.kind.record(), 0o600, &json));
        if saved.is_err() {
            self.is_written = was_written;
        }
        saved
    }

    /// Checks whether rolling back this transaction restores the file at `path`. A file that a user
    /// has edited since an update wrote it is not restored.
    pub(crate) fn restores(&self, host: &dyn Host, path: &str) -> bool {
        self.files.get(path).is_some_and(|file| match self.kind {
            Kind::Update => path == BASELINE || file_sha256(host, path) == file.sha256,
            Kind::Credentials => file_sha256(host, path) != file_sha256(host, &format!("{}{path}", self.previous)),
        })
    }

    /// Returns the content that the file at `path` would have if this transaction were rolled back.
    pub(crate) fn read_restored(&self, host: &dyn Host, path: &str) -> Option<Content> {
        if self.restores(host, path) {
            self.files.get(path).filter(|file| file.existed)?;
            return read_content(host, &format!("{}{path}", self.previous));
        }
        read_content(host, path)
    }

    /// Returns the static Pods that this transaction restarts.
    pub(crate) fn pods(&self) -> Vec<Pod> {
        PODS.into_iter().filter(|pod| self.pods.iter().any(|name| name == pod.name)).collect()
    }
}
