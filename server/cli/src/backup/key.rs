//! Reads a backup's key from a file or a prompt. The key is never a command-line argument, because
//! other local users could read it.

use std::path::{Path, PathBuf};

use muster_secrets::backup::BackupKey;
use muster_trust::Pin;

use crate::backup::args::{BackupKeyArgs, CreateBackupKeyArgs};
use crate::common_args::Globals;
use crate::console::Console;
use crate::context;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};

/// A guard that deletes a newly created backup key file on drop, unless `keep` was called.
#[derive(Debug)]
pub(crate) struct NewKeyFile(Option<PathBuf>);

impl NewKeyFile {
    /// Records the fleet's pin in the key file, if one was created.
    pub(super) fn record_pin(&self, pin: Pin) -> Result<(), Failure> {
        self.0.iter().try_for_each(|path| BackupKey::record_pin(path, pin)).map_err(|error| invalid(&error))
    }

    pub(crate) fn keep(mut self, console: &mut Console) {
        if let Some(path) = self.0.take() {
            console.warn(&format!("created {}: the output cannot be decrypted without this key file", path.display()));
        }
    }
}

impl Drop for NewKeyFile {
    fn drop(&mut self) {
        // A failed removal is harmless, because the key decrypts nothing.
        let _removed = self.0.take().map(std::fs::remove_file);
    }
}

/// Creates a key file if it is missing, records `pin` in it, and prints its recipient.
pub(super) fn create(args: &CreateBackupKeyArgs, pin: Pin, console: &mut Console) -> Result<Exit, Failure> {
    let (path, shown) = (&args.file, args.file.display());
    let key = if path.exists() { BackupKey::from_key_file(path) } else { BackupKey::new_file(path) };
    let key = key.map_err(|error| invalid(&error))?;
    let other = BackupKey::recorded_pin(path).map_err(|error| invalid(&error))?.filter(|recorded| *recorded != pin);
    if let Some(other) = other.filter(|_| !args.replace_pin) {
        return Err(Failure::new(Exit::Conflict, format!("{shown} records the pin {other}, but the fleet has {pin}"))
            .with_next("after a rotation of the fleet's CAs, add --replace-pin; for another fleet, use another file"));
    }
    BackupKey::record_pin(path, pin).map_err(|error| invalid(&error))?;
    if let Some(other) = other {
        console.warn(&format!("update all copies of {shown}. Backups from before the rotation need --ca {other}"));
    }
    console.data(&key.recipient().map(ToString::to_string).unwrap_or_default())?;
    console.next(&format!(
        "keep {shown} away from the servers and the backups; set this public key as recipient under [backups] in each \
         server's settings"
    ));
    Ok(Exit::Done)
}

/// Returns the pin that a backup's signer must have: `explicit`, or else the pin that `key_file`
/// records, or else the context's.
pub(super) fn trusted_pin(
    explicit: Option<&str>,
    key_file: Option<&Path>,
    globals: &Globals,
    environment: &Environment,
) -> Result<Pin, Failure> {
    let recorded = key_file.filter(|_| explicit.is_none()).map(BackupKey::recorded_pin).transpose();
    let recorded = recorded.map_err(|error| invalid(&error))?.flatten();
    recorded.map_or_else(|| context::trusted_pin(explicit, globals, environment), Ok)
}

/// Returns the encryption key for a new backup. Creates the file given with `--key-file` if it does
/// not exist. If the user is prompted for a passphrase, it must be typed twice.
pub(crate) fn for_new_backup(args: &BackupKeyArgs, console: &mut Console) -> Result<(BackupKey, NewKeyFile), Failure> {
    match &args.key_file {
        Some(path) if !path.exists() => {
            let key = BackupKey::new_file(path).map_err(|error| invalid(&error))?;
            Ok((key, NewKeyFile(Some(path.clone()))))
        }
        _ => Ok((load_key(args, console, true)?, NewKeyFile(None))),
    }
}

/// Returns the key for an existing backup.
pub(crate) fn for_existing_backup(args: &BackupKeyArgs, console: &mut Console) -> Result<BackupKey, Failure> {
    load_key(args, console, false)
}

fn load_key(args: &BackupKeyArgs, console: &mut Console, twice: bool) -> Result<BackupKey, Failure> {
    match (&args.key_file, &args.passphrase_file) {
        (Some(path), _) => BackupKey::from_key_file(path).map_err(|error| invalid(&error)),
        (None, Some(path)) if path == Path::new("-") => {
            BackupKey::from_passphrase_input(console.input()).map_err(|error| invalid(&error))
        }
        (None, Some(path)) => BackupKey::from_passphrase_file(path.clone()).map_err(|error| invalid(&error)),
        (None, None) => prompt_passphrase(console, twice),
    }
}

fn prompt_passphrase(console: &mut Console, twice: bool) -> Result<BackupKey, Failure> {
    let passphrase = console.secret("Backup passphrase: ").map_err(|failure| match failure.exit {
        Exit::Usage => failure.with_next("specify a file with --key-file or --passphrase-file"),
        _ => failure,
    })?;
    if twice && *console.secret("Repeat the passphrase: ")? != *passphrase {
        return Err(Failure::new(Exit::Invalid, "the two passphrases differ; nothing was done"));
    }
    BackupKey::from_passphrase(passphrase).map_err(|error| invalid(&error))
}

fn invalid(error: &dyn std::fmt::Display) -> Failure {
    Failure::new(Exit::Invalid, error.to_string())
}
