//! Decrypts this server's private keys with its seal key, or generates them at the first start. The
//! server does not serve until then.

use std::time::Duration;

use anyhow::Context as _;
use muster_secrets::seal::{OwnKeys, SealKey, UnwrapError};
use muster_storage::directory::DataDirectory;

use super::{Progress, SEALED_STATUS, health_loop::Stage, start_mode::Start};
use crate::{
    config::{Config, SealKind},
    identity::{Identity, IdentityError, MembershipStatus, ServerPrivateKeys, seal_key},
};

/// The interval at which the server tries to load its seal key again while the key is missing or
/// wrong.
const PAUSE: Duration = Duration::from_secs(2);

/// This server's identity with its decrypted private keys.
#[derive(Debug)]
pub(super) struct Unlocked {
    pub(super) identity: Identity,
    pub(super) private: ServerPrivateKeys,
}

/// Waits for the seal key. While the key is missing or wrong, the server reports that it is sealed,
/// changes nothing and retries.
///
/// # Errors
/// Fails on errors that a retry would not fix.
pub(super) async fn wait(
    config: &Config,
    mut start: Start,
    progress: &dyn Progress,
    stage: &Stage,
) -> anyhow::Result<Unlocked> {
    let mut last_reported = String::new();
    loop {
        let why = match unlock(config, start, progress)? {
            Ok(unlocked) => return Ok(unlocked),
            Err((again, why)) => {
                start = again;
                format!("{why:#}")
            }
        };
        stage.sealed(&why);
        if why != last_reported {
            tracing::error!(why, "this server is sealed: it cannot serve until its seal key is available");
            progress.sealed(&why);
            let status = format!("{SEALED_STATUS}{}", why.replace('\n', " "));
            let _ = sd_notify::notify(&[sd_notify::NotifyState::Status(&status)]);
            last_reported = why;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Makes one attempt to decrypt this server's private keys.
///
/// Returns `Ok(Err(..))` if the attempt can be retried, passing `start` back for the next attempt.
/// Returns `Err` if the failure is fatal.
fn unlock(
    config: &Config,
    start: Start,
    progress: &dyn Progress,
) -> anyhow::Result<Result<Unlocked, (Start, anyhow::Error)>> {
    let key = match seal_key::find(config, start.is_first(), |path| progress.key_created(path)) {
        Ok(key) => key,
        // The first start creates its own key file. If that fails, there is no key to wait for.
        Err(err) if start.is_first() && config.seal.kind == SealKind::File && !config.seal_path().exists() => {
            return Err(err.context("failed to create a seal key"));
        }
        Err(err) => return Ok(Err((start, err))),
    };
    let data_dir = &config.server.data_dir;
    let identity = match start {
        Start::Resume(identity) => *identity,
        Start::Found => {
            // Lock the directory, so that two concurrent first starts do not create two identities.
            let _owned = DataDirectory::open(data_dir)?;
            match Identity::read(data_dir)? {
                Some(identity) => identity,
                None => {
                    let (identity, private) = Identity::create(data_dir, key, MembershipStatus::Founder)?;
                    return Ok(Ok(Unlocked { identity, private }));
                }
            }
        }
    };
    let mut identity = identity;
    match open(config, &mut identity, key) {
        Ok(private) => Ok(Ok(Unlocked { identity, private })),
        Err(err) => Ok(Err((Start::Resume(Box::new(identity)), err))),
    }
}

/// Decrypts this server's private keys with the seal key `key`. If they are still encrypted with
/// the previous seal key, re-encrypts them with the current one.
fn open(config: &Config, identity: &mut Identity, key: SealKey) -> anyhow::Result<ServerPrivateKeys> {
    let Some(before) = seal_key::load_previous(config)? else { return Ok(identity.open(key)?) };
    match identity.open(key) {
        Ok(ServerPrivateKeys { identity: key, own: keys }) => {
            let OwnKeys { seal, sealing, .. } = keys;
            Ok(ServerPrivateKeys { identity: key, own: OwnKeys { seal, before: Some(before), sealing } })
        }
        Err(IdentityError::Seal(UnwrapError::WrongKey)) => {
            let old = identity
                .open(before)
                .context("neither the seal key nor the key in seal.previous decrypts this server's identity.json")?;
            // Lock the directory while the file is replaced: a server running on it would not
            // notice the change.
            let _owned = DataDirectory::open(&config.server.data_dir)?;
            let OwnKeys { seal: before, sealing, .. } = old.own;
            let own = OwnKeys { seal: seal_key::find(config, false, |_| ())?, before: Some(before), sealing };
            identity.rewrap_keys(&old.identity, &own)?;
            tracing::info!("re-encrypted this server's private keys with the new seal key");
            Ok(ServerPrivateKeys { identity: old.identity, own })
        }
        Err(err) => Err(err.into()),
    }
}
