//! Which program this is.

/// Its version, with the revision of its source where `MUSTER_REVISION` told the build of one:
/// `0.1.0+1a2b3c4`.
#[must_use]
pub fn version() -> String {
    let version = env!("CARGO_PKG_VERSION");
    option_env!("MUSTER_REVISION").map_or_else(|| version.to_owned(), |revision| format!("{version}+{revision}"))
}
