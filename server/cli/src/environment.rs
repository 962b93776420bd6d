//! What the command line takes from the process environment, read in one place so that tests can
//! give their own.

use std::path::PathBuf;

use crate::context::ServiceContext;

/// The variables that matter. `MUSTER_SERVER` is read by clap.
#[derive(Debug, Clone, Default)]
pub(super) struct Environment {
    /// `HOME`.
    pub(super) home: Option<PathBuf>,
    /// `MUSTER_CONFIG`: where the contexts are.
    pub(super) config: Option<PathBuf>,
    /// The context of the packaged service; `None` unless this process runs as root.
    pub(super) service: Option<ServiceContext>,
    /// Whether `sudo` runs this process as root for another user.
    pub(super) is_sudo: bool,
    /// The first file of `KUBECONFIG`.
    pub(super) kubeconfig: Option<PathBuf>,
    /// `NO_COLOR` is set to something, or `TERM` is `dumb`.
    pub(super) no_colour: bool,
    /// `TERM` is `dumb`: the cursor can't be moved.
    pub(super) is_dumb: bool,
}

impl Environment {
    /// Reads the environment of this process.
    #[expect(clippy::disallowed_methods, reason = "the one place that reads the environment for the command line")]
    pub(super) fn of_process() -> Self {
        let set = |name| std::env::var_os(name).filter(|value| !value.is_empty());
        let is_dumb = set("TERM").is_some_and(|term| term == "dumb");
        let is_root = rustix::process::geteuid().is_root();
        Self {
            home: set("HOME").map(PathBuf::from),
            config: set("MUSTER_CONFIG").map(PathBuf::from),
            service: is_root.then(ServiceContext::packaged),
            is_sudo: is_root && set("SUDO_USER").is_some_and(|user| user != "root"),
            kubeconfig: set("KUBECONFIG")
                .and_then(|files| std::env::split_paths(&files).find(|file| !file.as_os_str().is_empty())),
            no_colour: set("NO_COLOR").is_some() || is_dumb,
            is_dumb,
        }
    }
}
