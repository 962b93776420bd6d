//! Records which node software the agent has installed, so that it never replaces another's files and
//! repeats no download. The records outlive `kubeadm reset` and the agent's identity.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::enums::SoftwareSource;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::Upgrade;
use crate::host::Host;
use crate::host::content::read_text;
use crate::jobs::kubeadm::change_detection::SOFTWARE_RECORD as RECORD;
use crate::jobs::write_failure;
use crate::report::JobResult;

/// The start of the first line of a generated file. The checksum of the other lines follows.
const HEADER: &str = "# Written by Muster, which stops updating this file once you edit it. Checksum: ";

/// The software that the agent has installed on this machine.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Installed {
    /// The source of containerd, or `None` if the agent did not install it.
    pub(super) runtime: Option<SoftwareSource>,
    /// The binaries that came from each downloaded file, by the file's name.
    pub(super) binaries: BTreeMap<String, Binaries>,
    /// The images of each imported and flushed archive, by the archive's SHA-256.
    pub(super) archives: BTreeMap<String, Vec<String>>,
    /// The images that the agent has pinned.
    pub(super) pinned: BTreeSet<String>,
    /// The new images of an import that has not been flushed to disk.
    pub(super) unflushed: BTreeSet<String>,
    /// The boot during which the `unflushed` images were imported.
    pub(super) boot_id: String,
}

/// The installed content of one downloaded file.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Binaries {
    /// The SHA-256 of the downloaded file.
    pub(super) source: String,
    /// Whether the file was a bundle's, as opposed to one that a user provided.
    #[serde(default)]
    pub(super) bundled: bool,
    /// The SHA-256 of each binary, by its path.
    pub(super) digests: BTreeMap<String, String>,
}

impl Installed {
    pub(super) fn load(host: &dyn Host) -> Self {
        serde_json::from_slice(&host.read(RECORD).unwrap_or_default()).unwrap_or_default()
    }

    /// Applies `change` to the record, and writes it durably if it differs.
    pub(super) fn update(host: &dyn Host, change: impl FnOnce(&mut Self)) -> Result<(), JobResult> {
        let before = Self::load(host);
        let mut after = before.clone();
        change(&mut after);
        if after == before {
            return Ok(());
        }
        let write = || host.write_atomic(RECORD, 0o600, &serde_json::to_vec(&after)?);
        write().map_err(write_failure(RECORD))
    }
}

/// Returns a short checksum of `text`, which detects edits.
pub(super) fn checksum(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..8])
}

/// Prefixes `body` with a comment that marks it as generated. The file itself holds the mark, so
/// that one atomic write changes both.
pub(super) fn with_header(body: &str) -> String {
    format!("{HEADER}{}\n{body}", checksum(body))
}

/// Returns the content of a file without its header, if it is exactly what the agent wrote.
pub(super) fn generated_body(text: &str) -> Option<&str> {
    let (sum, body) = text.strip_prefix(HEADER)?.split_once('\n')?;
    (sum == checksum(body)).then_some(body)
}

impl Upgrade<'_> {
    /// Writes the generated file `path`, unless the agent did not write it or it was edited.
    pub(in crate::jobs) fn write_generated(&self, path: &str, body: &str) -> Result<(), JobResult> {
        match generated_body(&read_text(self.host, path)) {
            Some(current) if current == body => {}
            None if self.host.exists(path) => {
                self.reporter.line(format!("[install] keeping {path}, which Muster did not write or which was edited"));
            }
            _ => {
                self.reporter.line(format!("[install] {path}"));
                self.host.write_atomic(path, 0o644, with_header(body).as_bytes()).map_err(write_failure(path))?;
            }
        }
        Ok(())
    }
}
