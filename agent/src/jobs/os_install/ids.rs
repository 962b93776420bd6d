//! The new IDs of an installed system.

/// Pairs of a UUID of the image and its replacement on the disk, in lower case.
#[derive(Default)]
pub(super) struct NewIds(pub(super) Vec<(String, String)>);

impl NewIds {
    /// Replaces the image's UUIDs in `text`.
    pub(super) fn apply(&self, text: &str) -> String {
        let replace = |text: String, (old, new): &(String, String)| {
            text.replace(old, new).replace(&old.to_uppercase(), &new.to_uppercase())
        };
        self.0.iter().fold(text.to_owned(), replace)
    }
}
