//! Several fleets on one machine. If it is unclear which one is meant, the command is refused.

use std::fs;
use std::path::Path;

use muster_common::files;
use zeroize::Zeroizing;

use super::edit::{EditError, edit};
use super::{Config, Context, choose, current, invalid, name_of, read};
use crate::args::Globals;
use crate::client::{Session, renewal};
use crate::environment::Environment;
use crate::exit::{Exit, Failure};

/// The settings in a folder that `muster operator add` has made.
const IN_FOLDER: &str = "config.toml";

/// Copies an operator's folder into the file `path` and beside it, as the context `name`. Adding a
/// context next to others leaves none current, so that neither a person nor a script reaches the
/// wrong fleet by default.
///
/// # Errors
/// If the folder can't be used, the name is taken and not to be replaced, or the disk refuses.
pub(crate) fn add(path: &Path, name: &str, folder: &Path, replace: bool) -> Result<(), Failure> {
    muster_cluster::names::check_label(name).map_err(|why| invalid(&format!("the context's name: {why}")))?;
    let given = current(&folder.join(IN_FOLDER))?;
    Session::of_context(&given, None)?;
    // Named after the key, so that no other key is ever overwritten.
    let stem = format!("{name}-{}", hex::encode(&renewal::operator(&given)?.spki_fingerprint.as_bytes()[..8]));
    let kept =
        Context { certificate: format!("{stem}.crt").into(), key: format!("{stem}.key").into(), ..given.clone() };
    let config = if path.exists() { read(path)? } else { Config::default() };
    if let Some(there) = config.contexts.get(name).filter(|_| !replace) {
        let taken = Failure::new(Exit::Conflict, format!("{} has a context {name:?} already", path.display()));
        return if there.key == kept.key {
            Ok(())
        } else {
            Err(taken.with_next("choose another name, or add --replace"))
        };
    }
    let to = kept.clone().in_file(path);
    copy(&given.key, &to.key, 0o600)?;
    copy(&given.certificate, &to.certificate, 0o644)?;
    let added = edit(path, name, |config| {
        if config.contexts.insert(name.to_owned(), kept).is_none() {
            config.current_context = (config.contexts.len() == 1).then(|| name.to_owned());
        }
    });
    added.map_err(|error| not_changed(&error))
}

fn copy(from: &Path, to: &Path, mode: u32) -> Result<(), Failure> {
    let copied = fs::read(from).map(Zeroizing::new).and_then(|content| {
        files::make_directory(files::folder_of(to), 0o700)?;
        files::replace(to, mode, &content)
    });
    copied.map_err(|error| Failure::new(Exit::Failed, format!("{}: {error}", to.display())))
}

/// Has commands without `--context` use that one.
///
/// # Errors
/// If there is no such context, or the file can't be changed.
pub(crate) fn make_current(path: &Path, name: &str) -> Result<(), Failure> {
    let named = Globals { config: Some(path.to_owned()), context: Some(name.to_owned()), ..Globals::default() };
    choose(&named, &Environment::default())?;
    edit(path, name, |config| config.current_context = Some(name.to_owned())).map_err(|error| not_changed(&error))
}

/// Each context of the file with its name, and whether commands without `--context` use it.
///
/// # Errors
/// If the file can't be read.
pub(crate) fn all(path: &Path) -> Result<Vec<(String, Context, bool)>, Failure> {
    let config = read(path)?;
    let current = name_of(&Globals::default(), &config, path).ok();
    let one = |(name, context): (String, Context)| (name.clone(), context.in_file(path), Some(name) == current);
    Ok(config.contexts.into_iter().map(one).collect())
}

/// Refuses to run if the configuration folder contains another fleet's folder. `cp -r` and `scp -r`
/// do that when the target exists, and the user then expects commands to go to the new fleet.
pub(super) fn refuse_folder_inside(path: &Path, config: &Config) -> Result<(), Failure> {
    let fleet_of = |context: Context| Some(renewal::operator(&context).ok()?.spiffe.fleet().to_owned());
    let known = || config.contexts.values().filter_map(|context| fleet_of(context.clone().in_file(path)));
    let is_of_another = |folder: &Path| {
        let fleet = current(&folder.join(IN_FOLDER)).ok().and_then(fleet_of);
        fleet.is_some_and(|fleet| known().all(|known| known != fleet))
    };
    let mut inside = fs::read_dir(files::folder_of(path)).into_iter().flatten().flatten().map(|entry| entry.path());
    let Some(folder) = inside.find(|folder| is_of_another(folder)) else { return Ok(()) };
    let folder = folder.display();
    Err(invalid(&format!("{folder} is the folder of another fleet, so it is not clear which fleet is meant"))
        .with_next(format!("muster context add NAME {folder}; or move that folder away")))
}

fn not_changed(error: &EditError) -> Failure {
    Failure::new(Exit::Failed, error.to_string())
}
