//! Loads this server's seal key from the configured source. The seal key encrypts the server's
//! other keys at rest.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use muster_common::files::keep_owner;
use muster_secrets::seal::{KeySource, KeySourceError, PassphraseSource, ProcessEnvironment, SealKey, create_key_file};

use crate::config::{Config, SealKind, process_variable};

/// Environment variable in which systemd passes the credentials directory.
const CREDENTIALS: &str = "CREDENTIALS_DIRECTORY";
/// Name of the systemd credential that holds the seal key.
const KEY: &str = "seal-key";
/// Name of the systemd credential that holds a passphrase.
const PASSPHRASE: &str = "seal-passphrase";
/// Environment variable that holds a passphrase.
const PASSPHRASE_VARIABLE: &str = "MUSTER_SEAL_PASSPHRASE";

/// Loads the server's seal key (its key-encryption key). On the server's `first` start, a missing
/// key file is created, and the callback `made` receives its path.
///
/// # Errors
/// Returns an error if the key is missing, invalid or readable by other users.
pub fn find(config: &Config, first: bool, made: impl FnOnce(&Path)) -> anyhow::Result<SealKey> {
    let credentials = || {
        let directory = process_variable(CREDENTIALS)
            .with_context(|| format!("${CREDENTIALS} is not set: is this a systemd unit with LoadCredential=?"));
        directory.map(PathBuf::from)
    };
    let source = match config.seal.kind {
        SealKind::File => KeySource::File(config.seal_path()),
        SealKind::Command => KeySource::Command(config.seal.command.clone()),
        SealKind::Credential => match &config.seal.path {
            Some(path) => KeySource::File(path.clone()),
            None => KeySource::Credential { directory: credentials()?, name: KEY.into() },
        },
        SealKind::Passphrase => {
            KeySource::Passphrase(match (&config.seal.path, process_variable(PASSPHRASE_VARIABLE)) {
                (Some(path), _) => PassphraseSource::File(path.clone()),
                (None, Some(_)) => PassphraseSource::Environment { variable: PASSPHRASE_VARIABLE.into() },
                (None, None) => PassphraseSource::File(credentials()?.join(PASSPHRASE)),
            })
        }
    };
    let mut process_environment = ProcessEnvironment { environment: &process_variable, input: &mut std::io::empty() };
    match source.load(&mut process_environment) {
        Err(KeySourceError::Unreadable { path, .. })
            if config.seal.kind == SealKind::File && first && !path.exists() =>
        {
            let parent = path.parent().context("the seal key's path has no parent directory")?;
            std::fs::create_dir_all(parent).with_context(|| format!("cannot create {}", parent.display()))?;
            let key = create_key_file(&path)?;
            let chowned = std::fs::File::open(&path).and_then(|made| keep_owner(&made, parent));
            chowned
                .with_context(|| format!("cannot change the owner of {} to that of its directory", path.display()))?;
            made(&path);
            Ok(key)
        }
        loaded => Ok(loaded?),
    }
}

/// Checks that this process has access to the systemd credential that holds the seal key. Always
/// succeeds if the key comes from another source.
///
/// # Errors
/// Returns an error if the seal key is a systemd credential and this process has no credentials.
pub fn require_credential(config: &Config) -> anyhow::Result<()> {
    anyhow::ensure!(
        !config.lacks_seal_credential(),
        "this command needs the service's seal key: run it as root with `muster-on-disk` in place of `muster`. On a \
         new host, create the key first: muster server init --no-start"
    );
    Ok(())
}

/// Loads the previous seal key (`seal.previous`), which is configured during a seal key rotation.
///
/// # Errors
/// Returns an error if a previous key is configured but cannot be loaded.
pub fn load_previous(config: &Config) -> anyhow::Result<Option<SealKey>> {
    let Some(path) = &config.seal.previous else { return Ok(None) };
    let source = match config.seal.kind {
        SealKind::File | SealKind::Credential | SealKind::Command => KeySource::File(path.clone()),
        SealKind::Passphrase => KeySource::Passphrase(PassphraseSource::File(path.clone())),
    };
    let mut process_environment = ProcessEnvironment { environment: &process_variable, input: &mut std::io::empty() };
    let loaded = source.load(&mut process_environment);
    loaded.map(Some).with_context(|| format!("seal.previous: {}", path.display()))
}
