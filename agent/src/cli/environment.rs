//! The only module that reads the process environment.

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::host::Proxy;

/// The environment variables that the agent uses.
#[derive(Default)]
pub(super) struct Environment {
    /// The non-empty `MUSTER_AGENT_*` variables, keyed by lower-case name without the prefix.
    pub(super) settings: BTreeMap<String, String>,
    /// The unit's systemd credentials directory (`CREDENTIALS_DIRECTORY`).
    pub(super) credentials: Option<PathBuf>,
    /// The value of `PATH`.
    pub(super) path: String,
    /// The log filter from `MUSTER_LOG`.
    pub(super) log: Option<String>,
    /// The proxy from `HTTPS_PROXY` and `NO_PROXY`. Only child processes use it.
    pub(super) proxy: Option<Proxy>,
}

impl Environment {
    /// Reads the environment of this process. Values that are not UTF-8 are ignored.
    #[expect(clippy::disallowed_methods, reason = "the only place that reads the environment")]
    pub(super) fn from_process() -> Self {
        let text = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let setting = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
            let name = name.to_str()?.strip_prefix("MUSTER_AGENT_")?.to_lowercase();
            value.into_string().ok().filter(|value| !value.is_empty()).map(|value| (name, value))
        };
        Self {
            settings: std::env::vars_os().filter_map(setting).collect(),
            credentials: std::env::var_os("CREDENTIALS_DIRECTORY").map(PathBuf::from),
            path: text("PATH").unwrap_or_default(),
            log: text("MUSTER_LOG"),
            proxy: Proxy::from_env(text),
        }
    }
}
