//! The CLI's view of the process environment, read in one place so that tests can substitute it.

use std::path::PathBuf;

/// The environment variables that the CLI uses. `MUSTER_SERVER` is read by clap instead.
#[derive(Debug, Clone, Default)]
pub struct Environment {
    /// The value of `HOME`.
    pub(super) home: Option<PathBuf>,
    /// The value of `MUSTER_CONFIG`: the path of the configuration file.
    pub(super) config: Option<PathBuf>,
    /// The location of the admin context that `muster.service` writes. `None` unless this process
    /// runs as root.
    pub(super) service: Option<ServiceContext>,
    /// Whether `sudo` runs this process as root for another user.
    pub(super) is_sudo: bool,
    /// The first path in `KUBECONFIG`.
    pub(super) kubeconfig: Option<PathBuf>,
    /// Whether `NO_COLOR` is non-empty or `TERM` is `dumb`.
    pub(super) no_colour: bool,
}

impl Environment {
    /// Reads the environment of this process.
    #[expect(clippy::disallowed_methods, reason = "the one place that reads the environment for the command line")]
    pub(super) fn from_process() -> Self {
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
        }
    }
}

/// The locations of the admin context that `muster.service` writes and of root's private copy of
/// it.
#[derive(Debug, Clone)]
pub(crate) struct ServiceContext {
    /// The runtime directory in which `muster.service` writes its admin context. Only root can
    /// write to the parent directory.
    pub(crate) source: PathBuf,
    /// The directory for the root user's private copy of the context. Only root can read or write
    /// it.
    pub(crate) copy: PathBuf,
}

impl ServiceContext {
    /// Returns the default directories for the admin context that `muster.service` writes and for
    /// root's copy of it. Both are in `/run`, so the context's private key is never on disk.
    pub(crate) fn packaged() -> Self {
        Self { source: "/run/muster-user".into(), copy: "/run/muster-root".into() }
    }
}
