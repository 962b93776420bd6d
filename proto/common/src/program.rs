//! Version information for the running binary.

/// Returns the binary's version, with the source revision if `MUSTER_REVISION` was set at build
/// time: `0.1.0+1a2b3c4`.
#[must_use]
pub fn version() -> String {
    let version = env!("CARGO_PKG_VERSION");
    option_env!("MUSTER_REVISION").map_or_else(|| version.to_owned(), |revision| format!("{version}+{revision}"))
}
