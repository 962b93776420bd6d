//! Manages contexts for several fleets on one machine. A command is refused if the target fleet is
//! ambiguous.

use std::fs;
use std::path::Path;

use muster_common::files;
use zeroize::Zeroizing;

use super::edit::{EditError, edit};
use super::{Config, Context, choose, current, invalid, name_of, read};
use crate::common_args::Globals;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};

/// Name of the configuration file in a directory created by `muster user add`.
const IN_DIRECTORY: &str = "config.toml";

/// Reads the context in a user's credentials directory.
///
/// # Errors
/// Fails if the directory has no valid configuration file.
pub(crate) fn in_directory(directory: &Path) -> Result<Context, Failure> {
    current(&directory.join(IN_DIRECTORY))
}

/// Adds `imported` as the context `name` into the file at `path`, copying
/// the key and certificate next to that file.
///
/// Adding a context alongside others clears the current context, so that no user or script targets
/// the wrong fleet by default.
///
/// # Errors
/// Fails if the name is taken and `replace` is not set, or a file cannot
/// be written.
pub(crate) fn add(path: &Path, name: &str, imported: &Context, replace: bool) -> Result<(), Failure> {
    muster_model::names::check_label(name).map_err(|why| invalid(&format!("invalid context name: {why}")))?;
    // The files are named after the key's fingerprint, so that a different key is never
    // overwritten.
    let stem = format!("{name}-{}", hex::encode(&imported.user()?.spki_fingerprint.as_bytes()[..8]));
    let kept =
        Context { certificate: format!("{stem}.crt").into(), key: format!("{stem}.key").into(), ..imported.clone() };
    let config = if path.exists() { read(path)? } else { Config::default() };
    if let Some(existing) = config.contexts.get(name).filter(|_| !replace) {
        let taken = Failure::new(Exit::Conflict, format!("{} already has a context {name:?}", path.display()));
        return if existing.key == kept.key {
            Ok(())
        } else {
            Err(taken.with_next("choose another name, or add --replace"))
        };
    }
    let to = kept.clone().resolve_paths(path);
    copy(&imported.key, &to.key, 0o600)?;
    copy(&imported.certificate, &to.certificate, 0o644)?;
    insert(path, name, kept)
}

/// Adds or replaces a context. Adding one alongside others clears the current context.
pub(super) fn insert(path: &Path, name: &str, context: Context) -> Result<(), Failure> {
    let added = edit(path, name, |config| {
        if config.contexts.insert(name.to_owned(), context).is_none() {
            config.current_context = (config.contexts.len() == 1).then(|| name.to_owned());
        }
    });
    added.map_err(|error| not_changed(&error))
}

fn copy(from: &Path, to: &Path, mode: u32) -> Result<(), Failure> {
    let content = fs::read(from).map_err(|error| Failure::new(Exit::Failed, format!("{}: {error}", from.display())))?;
    write(to, mode, &Zeroizing::new(content))
}

pub(super) fn write(to: &Path, mode: u32, content: &[u8]) -> Result<(), Failure> {
    let written = files::make_directory(files::parent_dir(to), 0o700).and_then(|()| files::replace(to, mode, content));
    written.map_err(|error| Failure::new(Exit::Failed, format!("{}: {error}", to.display())))
}

/// Makes `name` the current context, which commands use when `--context` is not given.
///
/// # Errors
/// Fails if the context does not exist or the file cannot be edited.
pub(crate) fn make_current(path: &Path, name: &str) -> Result<(), Failure> {
    let named = Globals { config: Some(path.to_owned()), context: Some(name.to_owned()), ..Globals::default() };
    choose(&named, &Environment::default())?;
    edit(path, name, |config| config.current_context = Some(name.to_owned())).map_err(|error| not_changed(&error))
}

/// Lists the file's contexts, each with its name and whether it is the current one.
///
/// # Errors
/// Fails if the file cannot be read.
pub(crate) fn all(path: &Path) -> Result<Vec<(String, Context, bool)>, Failure> {
    let config = read(path)?;
    let current = name_of(&Globals::default(), &config, path).ok();
    let one = |(name, context): (String, Context)| (name.clone(), context.resolve_paths(path), Some(name) == current);
    Ok(config.contexts.into_iter().map(one).collect())
}

/// Fails if the configuration directory has a subdirectory with credentials for a fleet that has no
/// context.
///
/// This usually means that the user tried to switch fleets with `cp -r`, which nested the new
/// directory inside the existing one instead of replacing it.
pub(super) fn reject_nested_credentials_dir(path: &Path, config: &Config) -> Result<(), Failure> {
    let fleet_of = |context: Context| Some(context.user().ok()?.spiffe.fleet().to_owned());
    let known = || config.contexts.values().filter_map(|context| fleet_of(context.clone().resolve_paths(path)));
    let is_of_another = |directory: &Path| {
        let fleet = in_directory(directory).ok().and_then(fleet_of);
        fleet.is_some_and(|fleet| known().all(|known| known != fleet))
    };
    let mut entries = fs::read_dir(files::parent_dir(path)).into_iter().flatten().flatten().map(|entry| entry.path());
    let Some(directory) = entries.find(|directory| is_of_another(directory)) else { return Ok(()) };
    let directory = directory.display();
    Err(invalid(&format!("{directory} holds credentials for another fleet, so the target fleet is ambiguous"))
        .with_next(format!("muster context add NAME {directory}; or move that directory elsewhere")))
}

fn not_changed(error: &EditError) -> Failure {
    Failure::new(Exit::Failed, error.to_string())
}
