//! Which fleet a command talks to: `~/.config/muster/config.toml`, kubectl's idea of contexts in
//! TOML.

mod edit;
mod first;
mod learn;
mod service;
mod several;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::args::Globals;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};

pub use edit::EditError;
pub use first::{FirstContext, write_first_context};
pub(super) use learn::{follow_root, learn};
pub(super) use service::ServiceContext;
pub(super) use several::{add, all, make_current};

/// Where contexts are, below the home directory.
const DEFAULT_PATH: &str = ".config/muster/config.toml";

/// The name of the context that a server writes for its own host.
pub const HOST_CONTEXT: &str = "local";

/// The configuration file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Config {
    current_context: Option<String>,
    #[serde(default)]
    contexts: BTreeMap<String, Context>,
}

/// One fleet, and who the operator is there.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Context {
    /// URLs of operator listeners that somebody wrote by hand, e.g. `https://192.0.2.1:9445`; tried
    /// first, in this order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub servers: Vec<String>,
    /// Those of all voters as the fleet told them last; tried after these. Muster keeps this list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub learned: Vec<String>,
    /// `FLEET/NUMBER` of servers that were removed, whose certificates may not have run out yet.
    /// Muster keeps this list too.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub removed: BTreeSet<String>,
    /// Pin of the fleet root: `sha256:…`.
    pub ca_hash: String,
    /// PEM file with the operator's certificate; relative to the configuration file.
    pub certificate: PathBuf,
    /// PEM file with its key; relative to the configuration file.
    pub key: PathBuf,
}

impl Context {
    /// All servers to try, in order, each once.
    pub fn all_servers(&self) -> Vec<String> {
        let learned = self.learned.iter().filter(|url| !self.servers.contains(url));
        self.servers.iter().chain(learned).cloned().collect()
    }

    /// The ids of the servers removed from that fleet. The fleet id matters because a restored
    /// fleet keeps its root and reuses server ids.
    pub(crate) fn removed_from(&self, fleet: &str) -> Vec<String> {
        let numbers = self.removed.iter().filter_map(|removed| removed.strip_prefix(fleet)?.strip_prefix('/'));
        numbers.map(str::to_owned).collect()
    }

    /// Resolves relative paths against the folder of the file `path`.
    fn in_file(self, path: &Path) -> Self {
        let folder = path.parent().unwrap_or(Path::new("."));
        Self { certificate: folder.join(&self.certificate), key: folder.join(&self.key), ..self }
    }
}

/// Where the configuration file is: `explicit`, else `MUSTER_CONFIG`, else below `HOME`; `None` if
/// none is known.
///
/// For the server, which writes the file on its first start.
pub fn default_path(explicit: Option<&Path>) -> Option<PathBuf> {
    own_path(explicit, &Environment::of_process())
}

/// Returns the file that commands read: the user's own, or root's copy of the service's context if
/// root names no file and has none.
fn path_of(explicit: Option<&Path>, environment: &Environment) -> Option<PathBuf> {
    let own = own_path(explicit, environment);
    let is_named = explicit.is_some() || environment.config.is_some();
    let has_own = is_named || own.as_ref().is_some_and(|path| path.symlink_metadata().is_ok());
    environment.service.as_ref().filter(|service| !has_own && service.exists()).map(ServiceContext::path).or(own)
}

/// Returns the service's context if `path` is root's copy of it. A kubeconfig names that path.
fn service_at<'a>(path: &Path, environment: &'a Environment) -> Option<&'a ServiceContext> {
    environment.service.as_ref().filter(|service| service.path() == path)
}

fn own_path(explicit: Option<&Path>, environment: &Environment) -> Option<PathBuf> {
    explicit
        .map(Path::to_owned)
        .or_else(|| environment.config.clone())
        .or_else(|| environment.home.as_ref().map(|home| home.join(DEFAULT_PATH)))
}

/// Whether there is a file of contexts at all, also one that this user may not read.
pub(super) fn is_there(globals: &Globals, environment: &Environment) -> bool {
    path_of(globals.config.as_deref(), environment)
        .is_some_and(|path| service_at(&path, environment).is_some() || path.try_exists().unwrap_or(true))
}

/// Whether a context is expected to be there: there is a file of contexts, or an option names a
/// file, a context or a server.
pub(super) fn is_wanted(globals: &Globals, environment: &Environment) -> bool {
    let Globals { config, context, server, .. } = globals;
    config.is_some() || context.is_some() || !server.is_empty() || is_there(globals, environment)
}

/// The context to use, its servers overridden by `--server` and its paths made absolute.
///
/// # Errors
/// If there is no such context, or the file cannot be read.
pub(super) fn choose(globals: &Globals, environment: &Environment) -> Result<Context, Failure> {
    let path = file(globals, environment)?;
    let config = read(&path)?;
    if globals.context.is_none() && environment.home.as_ref().is_some_and(|home| home.join(DEFAULT_PATH) == path) {
        several::refuse_folder_inside(&path, &config)?;
    }
    let name = name_of(globals, &config, &path)?;
    let Some(mut context) = config.contexts.get(&name).cloned() else {
        let known: Vec<&str> = config.contexts.keys().map(String::as_str).collect();
        return Err(Failure::new(
            Exit::Conflict,
            format!("no context {name:?} in {}; there is: {}", path.display(), known.join(", ")),
        ));
    };
    if !globals.server.is_empty() {
        context.servers.clone_from(&globals.server);
        context.learned.clear();
    }
    if context.all_servers().is_empty() {
        return Err(invalid(&format!("context {name:?} in {} names no server", path.display())));
    }
    Ok(context.in_file(&path))
}

/// Returns the configuration file of this command, and refreshes it if it is root's copy of the
/// service's context.
///
/// # Errors
/// If no file is known, or the copy cannot be refreshed.
pub(super) fn file(globals: &Globals, environment: &Environment) -> Result<PathBuf, Failure> {
    let path = path_of(globals.config.as_deref(), environment).ok_or_else(no_home)?;
    service_at(&path, environment).map(ServiceContext::refresh).transpose()?;
    Ok(path)
}

/// Returns the file to which new contexts are added. Root's copy of the service's context would
/// lose them at the next boot.
///
/// # Errors
/// If no file is known.
pub(super) fn own_file(globals: &Globals, environment: &Environment) -> Result<PathBuf, Failure> {
    own_path(globals.config.as_deref(), environment).ok_or_else(no_home)
}

fn no_home() -> Failure {
    invalid("HOME is not set, so there is no configuration file; give one with --config")
}

/// The name of the context that this command uses.
///
/// # Errors
/// As [`choose`].
pub(super) fn name(globals: &Globals, environment: &Environment) -> Result<String, Failure> {
    let path = file(globals, environment)?;
    name_of(globals, &read(&path)?, &path)
}

/// The current context of the file `path`, its paths made absolute.
///
/// # Errors
/// If the file is not there, cannot be read, or names no context to use.
pub fn current(path: &Path) -> Result<Context, Failure> {
    choose(&Globals { config: Some(path.to_owned()), ..Globals::default() }, &Environment::default())
}

fn read(path: &Path) -> Result<Config, Failure> {
    let text = std::fs::read_to_string(path).map_err(|error| {
        let failure = invalid(&format!("cannot read the contexts: {}: {error}", path.display()));
        match error.kind() {
            std::io::ErrorKind::NotFound => failure.with_next(
                "on a voting server's host, run this as root, or as the user who runs `muster serve`; to set up a new \
                 server: muster server init. Elsewhere, import the directory that `muster operator add` created: \
                 muster context add NAME FOLDER",
            ),
            _ => failure,
        }
    })?;
    parse(&text, path)
}

fn parse(text: &str, path: &Path) -> Result<Config, Failure> {
    toml::from_str(text).map_err(|error| {
        let line = error.span().map_or(1, |span| 1 + text[..span.start].matches('\n').count());
        invalid(&format!("{}, line {line}: {}", path.display(), error.message()))
    })
}

/// The context that is asked for, or else the current one, or else the only one.
fn name_of(globals: &Globals, config: &Config, path: &Path) -> Result<String, Failure> {
    match globals.context.as_ref().or(config.current_context.as_ref()) {
        Some(name) => Ok(name.clone()),
        None => only_name(config, path),
    }
}

fn only_name(config: &Config, path: &Path) -> Result<String, Failure> {
    let mut names = config.contexts.keys();
    match (names.next(), names.next()) {
        (Some(only), None) => Ok(only.clone()),
        (None, _) => Err(invalid(&format!("{} has no context", path.display()))),
        (Some(_), Some(_)) => Err(invalid(&format!("{} has several contexts and no current_context", path.display()))
            .with_next(
                "muster context list; then say which with --context NAME, or for good: muster context use NAME",
            )),
    }
}

fn invalid(message: &str) -> Failure {
    Failure::new(Exit::Invalid, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TWO: &str = r#"
        current_context = "lab"
        [contexts.lab]
        servers = ["https://192.0.2.1:9445", "https://192.0.2.2:9445"]
        learned = ["https://192.0.2.2:9445", "https://192.0.2.3:9445"]
        ca_hash = "sha256:00"
        certificate = "lab.crt"
        key = "/etc/lab.key"
        [contexts.prod]
        servers = ["https://198.51.100.1:9445"]
        ca_hash = "sha256:11"
        certificate = "prod.crt"
        key = "prod.key"
    "#;

    fn choose_from(text: &str, change: impl FnOnce(&mut Globals)) -> Result<Context, Failure> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("config.toml");
        std::fs::write(&path, text).unwrap();
        let mut globals = Globals { config: Some(path), ..Globals::default() };
        change(&mut globals);
        choose(&globals, &Environment::default())
    }

    #[test]
    fn the_current_context_is_used_and_its_relative_paths_are_beside_the_file() {
        let context = choose_from(TWO, |_| ()).unwrap();
        let hosts = ["https://192.0.2.1:9445", "https://192.0.2.2:9445", "https://192.0.2.3:9445"];
        assert_eq!(context.all_servers(), hosts, "those written by hand come first, and none comes twice");
        assert!(context.certificate.is_absolute() && context.certificate.ends_with("lab.crt"));
        assert_eq!(context.key, Path::new("/etc/lab.key"));
    }

    #[test]
    fn servers_that_another_fleet_removed_are_not_refused() {
        let text = TWO.replace("[contexts.lab]", "[contexts.lab]\nremoved = [\"f1/2\", \"f12/3\", \"old/1\"]");
        assert_eq!(choose_from(&text, |_| ()).unwrap().removed_from("f1"), ["2"]);
    }

    #[test]
    fn options_override_context_and_servers() {
        let context = choose_from(TWO, |globals| globals.context = Some("prod".into())).unwrap();
        assert_eq!(context.ca_hash, "sha256:11");
        let context = choose_from(TWO, |globals| globals.server = vec!["https://[::1]:9445".into()]).unwrap();
        assert_eq!(
            (context.all_servers(), context.ca_hash),
            (vec!["https://[::1]:9445".to_owned()], "sha256:00".to_owned())
        );
    }

    #[test]
    fn an_unknown_context_is_named_with_those_there_are() {
        let failure = choose_from(TWO, |globals| globals.context = Some("dev".into())).unwrap_err();
        assert_eq!(failure.exit, Exit::Conflict);
        assert!(failure.message.contains("lab, prod"), "{failure}");
    }

    #[test]
    fn without_a_current_context_the_only_one_is_meant_and_several_are_an_error() {
        let one = TWO.split("[contexts.prod]").next().unwrap().replace("current_context = \"lab\"", "");
        assert_eq!(choose_from(&one, |_| ()).unwrap().ca_hash, "sha256:00");
        let several = TWO.replace("current_context = \"lab\"", "");
        assert_eq!(choose_from(&several, |_| ()).unwrap_err().exit, Exit::Invalid);
    }

    #[test]
    fn an_unknown_key_is_an_error_that_names_the_line() {
        let failure = choose_from(&TWO.replace("ca_hash = \"sha256:00\"", "ca_hsah = \"x\""), |_| ()).unwrap_err();
        assert_eq!(failure.exit, Exit::Invalid);
        assert!(failure.message.contains("ca_hsah") && failure.message.contains("line 6"), "{failure}");
    }

    #[test]
    fn a_missing_file_says_who_writes_it() {
        let globals = Globals { config: Some("/nonexistent/config.toml".into()), ..Globals::default() };
        let failure = choose(&globals, &Environment::default()).unwrap_err();
        assert_eq!(failure.exit, Exit::Invalid);
        assert!(failure.next.unwrap().contains("muster serve"));
    }

    #[test]
    fn the_option_comes_before_the_environment_and_that_before_home() {
        let mut environment = Environment { home: Some("/home/o".into()), ..Environment::default() };
        assert_eq!(path_of(None, &environment).unwrap(), Path::new("/home/o/.config/muster/config.toml"));
        environment.config = Some("/e".into());
        assert_eq!(path_of(None, &environment).unwrap(), Path::new("/e"));
        assert_eq!(path_of(Some(Path::new("/x")), &environment).unwrap(), Path::new("/x"));
        assert_eq!(path_of(None, &Environment::default()), None);
    }
}
