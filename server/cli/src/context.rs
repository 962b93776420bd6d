//! Client contexts, which select the fleet that a command connects to. They are similar to kubectl
//! contexts and are stored in `~/.config/muster/config.toml`.

pub(crate) mod args;
mod edit;
mod first;
mod learn;
mod manage;
mod service;
mod sign_in;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use muster_trust::Peer;
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use serde::{Deserialize, Serialize};

use crate::common_args::Globals;
use crate::environment::{Environment, ServiceContext};
use crate::exit::{Exit, Failure};

pub use edit::EditError;
pub use first::{FirstContext, write_first_context};
pub use learn::{ResponseMetadata, learn, save_root_pin};
pub(super) use manage::{add, all, in_directory, make_current};
pub(super) use sign_in::{for_sign_in, remove_cached_certificates, save_sign_in};

/// Default path of the configuration file, relative to the home directory.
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
    /// The certificate chain and key, in PEM, of a context that names no files. PEM parsers skip other
    /// text, so this file then serves as the certificate and key files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    credentials: Option<String>,
}

/// Renders a configuration file that holds `context` and its credentials, `pem`.
///
/// # Errors
/// Fails if the context cannot be written as TOML.
pub(crate) fn self_contained(name: &str, context: Context, pem: &str) -> Result<zeroize::Zeroizing<String>, Failure> {
    let contexts = [(name.to_owned(), Context { certificate: PathBuf::new(), key: PathBuf::new(), ..context })].into();
    let rest = toml::to_string(&Config { contexts, ..Config::default() }).map_err(Failure::invalid)?;
    Ok(format!("credentials = '''\n{pem}'''\n\n{}", rest.trim_end()).into())
}

/// The connection settings and user credentials for one fleet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Context {
    /// Manually configured admin API URLs, such as `https://192.0.2.1:9445`. They are tried first,
    /// in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub servers: Vec<String>,
    /// The voters' URLs as last reported by the fleet, tried after `servers`. The CLI updates this
    /// list automatically.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub learned: Vec<String>,
    /// The servers that were removed from the fleet, each as `FLEET_ID/SERVER_ID`. The client must
    /// not trust them, although their certificates may still be valid. The CLI updates this set
    /// automatically.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub removed: BTreeSet<String>,
    /// Pin of the fleet's root CA, as `sha256:…`.
    pub ca_hash: String,
    /// Path of the PEM client certificate, relative to the configuration file.
    pub certificate: PathBuf,
    /// Path of the PEM private key, relative to the configuration file.
    pub key: PathBuf,
    /// The enrolment URLs at which `muster login` signs in. Empty for a user that was added.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sign_in_servers: Vec<String>,
    /// The issuer that `muster login --issuer` last selected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<String>,
}

impl Context {
    /// Returns the user identity in the client certificate.
    ///
    /// # Errors
    /// Fails if the certificate cannot be read.
    pub(crate) fn user(&self) -> Result<Peer, Failure> {
        let failed = |error: String| Failure::new(Exit::Failed, format!("{}: {error}", self.certificate.display()));
        let chain = CertificateDer::pem_file_iter(&self.certificate).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let chain = chain.map_err(|error| failed(error.to_string()))?;
        Peer::from_certificates(&chain).map_err(|error| failed(error.to_string()))
    }

    /// Checks whether `muster login` created the context. Its certificate cannot be renewed.
    pub(crate) fn is_signed_in(&self) -> bool {
        !self.sign_in_servers.is_empty()
    }

    /// Returns the server URLs in the order to try them, without duplicates.
    pub fn all_servers(&self) -> Vec<String> {
        let learned = self.learned.iter().filter(|url| !self.servers.contains(url));
        self.servers.iter().chain(learned).cloned().collect()
    }

    /// Returns the IDs of the servers removed from the fleet whose ID is `fleet`. Removals are
    /// tracked per fleet ID because a fleet restored from a backup reuses server IDs.
    pub(crate) fn removed_from(&self, fleet: &str) -> Vec<String> {
        let numbers = self.removed.iter().filter_map(|removed| removed.strip_prefix(fleet)?.strip_prefix('/'));
        numbers.map(str::to_owned).collect()
    }

    /// Checks whether the configuration file itself holds the credentials. Such a file is never changed.
    pub(crate) fn is_self_contained(&self) -> bool {
        self.certificate == self.key
    }

    /// Resolves relative paths against the directory that contains `path`. An empty path stands for
    /// that file.
    fn resolve_paths(self, path: &Path) -> Self {
        let directory = path.parent().unwrap_or(Path::new("."));
        let resolve = |file: &Path| if file.as_os_str().is_empty() { path.to_owned() } else { directory.join(file) };
        Self { certificate: resolve(&self.certificate), key: resolve(&self.key), ..self }
    }
}

/// Returns the path of the client configuration file: the first available of `explicit`,
/// `MUSTER_CONFIG` and the default path under `HOME`.
///
/// A server uses this path to write a context on its first start.
pub fn default_path(explicit: Option<&Path>) -> Option<PathBuf> {
    own_path(explicit, &Environment::from_process())
}

/// Returns the root CA pin to verify signatures against: `explicit` (the value of `--ca`) if set,
/// or else the pin in the selected context.
///
/// # Errors
/// Fails if there is neither, or if the pin is malformed.
pub(crate) fn trusted_pin(
    explicit: Option<&str>,
    globals: &Globals,
    environment: &Environment,
) -> Result<muster_trust::Pin, Failure> {
    let pin = match explicit {
        Some(pin) => pin.to_owned(),
        None => {
            let context = choose(globals, environment);
            context.map_err(|failure| failure.with_next("or pass the fleet's pin with --ca sha256:…"))?.ca_hash
        }
    };
    pin.parse().map_err(|error| Failure::new(Exit::Invalid, format!("invalid fleet pin: {error}")))
}

/// Returns the path of the client configuration file to read.
///
/// Returns the path of the client configuration file to read, normally the user's own file. For a
/// root user who has no such file, returns the path of root's private copy of the configuration
/// that `muster.service` generates (see [`ServiceContext`]).
fn path_of(explicit: Option<&Path>, environment: &Environment) -> Option<PathBuf> {
    let own = own_path(explicit, environment);
    let is_named = explicit.is_some() || environment.config.is_some();
    let has_own = is_named || own.as_ref().is_some_and(|path| path.symlink_metadata().is_ok());
    environment.service.as_ref().filter(|service| !has_own && service.exists()).map(ServiceContext::path).or(own)
}

/// Returns the [`ServiceContext`] if `path` is the root user's copy of the client configuration
/// that `muster.service` generates, or `None` for any other path.
fn service_at<'a>(path: &Path, environment: &'a Environment) -> Option<&'a ServiceContext> {
    environment.service.as_ref().filter(|service| service.path() == path)
}

fn own_path(explicit: Option<&Path>, environment: &Environment) -> Option<PathBuf> {
    explicit
        .map(Path::to_owned)
        .or_else(|| environment.config.clone())
        .or_else(|| environment.home.as_ref().map(|home| home.join(DEFAULT_PATH)))
}

/// Checks whether a configuration file exists, even if this user cannot read it.
pub(super) fn config_exists(globals: &Globals, environment: &Environment) -> bool {
    path_of(globals.config.as_deref(), environment)
        .is_some_and(|path| service_at(&path, environment).is_some() || path.try_exists().unwrap_or(true))
}

/// Checks whether the user expects this command to use a context. This is the case if a
/// configuration file exists, or if any of `--config`, `--context` and `--server` is given.
pub(super) fn is_context_expected(globals: &Globals, environment: &Environment) -> bool {
    let Globals { config, context, server, .. } = globals;
    config.is_some() || context.is_some() || !server.is_empty() || config_exists(globals, environment)
}

/// Returns the selected context, with `--server` applied and its paths made absolute.
///
/// # Errors
/// Fails if the context does not exist or the file cannot be read.
pub fn choose(globals: &Globals, environment: &Environment) -> Result<Context, Failure> {
    let path = file(globals, environment)?;
    let config = read(&path)?;
    if globals.context.is_none() && environment.home.as_ref().is_some_and(|home| home.join(DEFAULT_PATH) == path) {
        manage::reject_nested_credentials_dir(&path, &config)?;
    }
    let name = name_of(globals, &config, &path)?;
    let Some(mut context) = config.contexts.get(&name).cloned() else {
        let known: Vec<&str> = config.contexts.keys().map(String::as_str).collect();
        return Err(Failure::new(
            Exit::Conflict,
            format!("no context {name:?} in {}; available contexts: {}", path.display(), known.join(", ")),
        ));
    };
    if !globals.server.is_empty() {
        context.servers.clone_from(&globals.server);
        context.learned.clear();
    }
    if context.all_servers().is_empty() {
        return Err(invalid(&format!("context {name:?} in {} lists no servers", path.display())));
    }
    Ok(context.resolve_paths(&path))
}

/// Returns the path of the client configuration file for this command. If the file is a copy of the
/// one that `muster.service` generates, updates the copy first.
///
/// # Errors
/// Fails if no path can be determined or the copy cannot be updated.
pub(super) fn file(globals: &Globals, environment: &Environment) -> Result<PathBuf, Failure> {
    let path = path_of(globals.config.as_deref(), environment).ok_or_else(no_home)?;
    service_at(&path, environment).map(ServiceContext::refresh).transpose()?;
    Ok(path)
}

/// Returns the path of the user's own configuration file, to which new contexts are added. Unlike
/// [`file()`], never falls back to the configuration that `muster.service` generates.
///
/// # Errors
/// Fails if no path can be determined.
pub(super) fn own_file(globals: &Globals, environment: &Environment) -> Result<PathBuf, Failure> {
    own_path(globals.config.as_deref(), environment).ok_or_else(no_home)
}

fn no_home() -> Failure {
    invalid("HOME is not set, so there is no configuration file; give one with --config")
}

/// Returns the name of the context that this command uses.
///
/// # Errors
/// See [`choose`].
pub(super) fn name(globals: &Globals, environment: &Environment) -> Result<String, Failure> {
    let path = file(globals, environment)?;
    name_of(globals, &read(&path)?, &path)
}

/// Returns the current context of the file at `path`, with its paths made absolute.
///
/// # Errors
/// Fails if the file is missing or unreadable, or selects no context.
pub fn current(path: &Path) -> Result<Context, Failure> {
    choose(&Globals { config: Some(path.to_owned()), ..Globals::default() }, &Environment::default())
}

fn read(path: &Path) -> Result<Config, Failure> {
    let text = std::fs::read_to_string(path).map_err(|error| {
        let failure = invalid(&format!("cannot read the client configuration: {}: {error}", path.display()));
        match error.kind() {
            std::io::ErrorKind::NotFound => failure.with_next(
                "on a voting server's host, run this as root, or as the user who runs `muster server run`; to set up a new \
                 server: muster server init. Elsewhere, run `muster login`, or import the directory that `muster user add` created: \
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

/// Returns the name given by `--context`, else the current context, else the only context.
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
                "muster context list; then select one with --context NAME, or set a default: muster context use NAME",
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
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("config.toml");
        std::fs::write(&path, text).unwrap();
        let mut globals = Globals { config: Some(path), ..Globals::default() };
        change(&mut globals);
        choose(&globals, &Environment::default())
    }

    #[test]
    fn paths_in_the_current_context_are_relative_to_the_configuration_file() {
        let context = choose_from(TWO, |_| ()).unwrap();
        let hosts = ["https://192.0.2.1:9445", "https://192.0.2.2:9445", "https://192.0.2.3:9445"];
        assert_eq!(context.all_servers(), hosts, "manual entries come first, without duplicates");
        assert!(context.certificate.is_absolute() && context.certificate.ends_with("lab.crt"));
        assert_eq!(context.key, Path::new("/etc/lab.key"));
    }

    #[test]
    fn server_removed_from_one_fleet_is_not_treated_as_removed_from_another() {
        let text = TWO.replace("[contexts.lab]", "[contexts.lab]\nremoved = [\"f1/2\", \"f12/3\", \"old/1\"]");
        assert_eq!(choose_from(&text, |_| ()).unwrap().removed_from("f1"), ["2"]);
    }

    #[test]
    fn context_and_server_flags_override_the_configuration_file() {
        let context = choose_from(TWO, |globals| globals.context = Some("prod".into())).unwrap();
        assert_eq!(context.ca_hash, "sha256:11");
        let context = choose_from(TWO, |globals| globals.server = vec!["https://[::1]:9445".into()]).unwrap();
        assert_eq!(
            (context.all_servers(), context.ca_hash),
            (vec!["https://[::1]:9445".to_owned()], "sha256:00".to_owned())
        );
    }

    #[test]
    fn unknown_context_error_lists_available_contexts() {
        let failure = choose_from(TWO, |globals| globals.context = Some("dev".into())).unwrap_err();
        assert_eq!(failure.exit, Exit::Conflict);
        assert!(failure.message.contains("lab, prod"), "{failure}");
    }

    #[test]
    fn context_is_selected_automatically_only_if_it_is_the_only_one_and_none_is_current() {
        let one = TWO.split("[contexts.prod]").next().unwrap().replace("current_context = \"lab\"", "");
        assert_eq!(choose_from(&one, |_| ()).unwrap().ca_hash, "sha256:00");
        let several = TWO.replace("current_context = \"lab\"", "");
        assert_eq!(choose_from(&several, |_| ()).unwrap_err().exit, Exit::Invalid);
    }

    #[test]
    fn unknown_key_error_includes_line_number() {
        let failure = choose_from(&TWO.replace("ca_hash = \"sha256:00\"", "ca_hsah = \"x\""), |_| ()).unwrap_err();
        assert_eq!(failure.exit, Exit::Invalid);
        assert!(failure.message.contains("ca_hsah") && failure.message.contains("line 6"), "{failure}");
    }

    #[test]
    fn missing_file_error_explains_how_to_create_it() {
        let globals = Globals { config: Some("/nonexistent/config.toml".into()), ..Globals::default() };
        let failure = choose(&globals, &Environment::default()).unwrap_err();
        assert_eq!(failure.exit, Exit::Invalid);
        assert!(failure.next.unwrap().contains("muster server run"));
    }

    #[test]
    fn config_path_comes_from_the_flag_then_the_environment_then_the_home_directory() {
        let mut environment = Environment { home: Some("/home/o".into()), ..Environment::default() };
        assert_eq!(path_of(None, &environment).unwrap(), Path::new("/home/o/.config/muster/config.toml"));
        environment.config = Some("/e".into());
        assert_eq!(path_of(None, &environment).unwrap(), Path::new("/e"));
        assert_eq!(path_of(Some(Path::new("/x")), &environment).unwrap(), Path::new("/x"));
        assert_eq!(path_of(None, &Environment::default()), None);
    }
}
