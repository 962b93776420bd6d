//! The new IDs of an installed system.

use super::cannot;
use crate::report::JobResult;

/// Returns a new UUID in lower case.
pub(super) fn random() -> Result<String, JobResult> {
    let uuid = std::fs::read_to_string("/proc/sys/kernel/random/uuid").map_err(cannot("generate a UUID"))?;
    Ok(uuid.trim().to_owned())
}

/// Pairs of a UUID of the image and its replacement on the disk, in lower case.
#[derive(Default)]
pub(super) struct NewIds(pub(super) Vec<(String, String)>);

impl NewIds {
    /// Chooses a replacement for each of `uuids`.
    pub(super) fn replacing<'a>(uuids: impl Iterator<Item = &'a String>) -> Result<Self, JobResult> {
        let pairs = uuids.map(|old| random().map(|new| (old.to_lowercase(), new)));
        pairs.collect::<Result<_, _>>().map(Self)
    }

    /// Replaces the image's UUIDs in `text`.
    pub(super) fn apply(&self, text: &str) -> String {
        let replace = |text: String, (old, new): &(String, String)| {
            text.replace(old, new).replace(&old.to_uppercase(), &new.to_uppercase())
        };
        self.0.iter().fold(text.to_owned(), replace)
    }
}
