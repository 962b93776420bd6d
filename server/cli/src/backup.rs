//! `muster fleet backup`: writes the whole fleet to a signed age file that only the user's key can
//! decrypt. The server encrypts the backup, and the CLI never writes plaintext to disk.

use std::fs::File;
use std::io::Write as _;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use muster_proto::admin::v1::{BackupPart, TakeBackupRequest, backup_part::Part};
use muster_secrets::backup::{Archive, BackupError, BackupFile, BackupKey, ExpectedSigner, Recipient, reencrypt};
use muster_trust::Pin;
use serde::Serialize;
use tempfile::NamedTempFile;

use crate::backup::args::{
    BackupArgs, BackupCommand, BackupKeyArgs, OpenBackupArgs, StoppedBackupArgs, VerifyBackupArgs,
};
use crate::client::{Session, request_id};
use crate::common_args::Globals;
use crate::console::{Console, Document, format_timestamp, plain, timestamp};
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use crate::{CountBackup, new_file};

pub(crate) mod args;
pub(crate) mod key;
mod scheduled;

/// The word for the output file in the "already exists" error message.
const FILE_NOUN: &str = "backup";

/// Rejects an existing output path before prompting or calling a server.
pub(super) fn validate_args(args: &BackupArgs) -> Result<(), Failure> {
    match &args.file {
        Some(path) => new_file::ensure_absent(path, FILE_NOUN),
        None if args.command.is_some() => Ok(()),
        None => Err(Failure::new(Exit::Usage, "no output file specified")),
    }
}

/// A backup, as printed in JSON and YAML.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct BackupSummary {
    file: String,
    fleet: String,
    made: String,
    /// Index of the last Raft log entry in the backup.
    index: u64,
    version: String,
    bytes: u64,
    /// Pin of the root CA that signed the backup.
    pin: String,
}

impl BackupSummary {
    fn new(path: &Path, bytes: u64, backup: &BackupFile) -> Self {
        let head = backup.head();
        let made = timestamp(head.created_ms);
        Self {
            file: path.display().to_string(),
            fleet: plain(&head.fleet),
            made: format_timestamp(Some(&made)),
            index: head.index,
            version: plain(&head.version),
            bytes,
            pin: backup.signer().to_string(),
        }
    }

    fn show(&self, what: &str, console: &mut Console) -> Result<(), Failure> {
        if !console.is_human_readable() {
            return console.document(&Document::new("Backup", self));
        }
        let Self { file, fleet, made, index, version, bytes, .. } = self;
        console.data(&format!(
            "{file}: {what}; fleet {fleet} at {made} (log entry {index}, version {version}), {bytes} bytes"
        ))
    }
}

pub(super) async fn run(args: &BackupArgs, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    if matches!(args.command, Some(BackupCommand::Now)) {
        return Box::pin(scheduled::now(session, console)).await;
    }
    validate_args(args)?;
    let Some(path) = &args.file else { return Ok(Exit::Done) };
    let (mut making, recipient) = PendingBackup::begin(path, &args.key, console)?;
    let (recipient, mut missing) = (recipient.to_string(), Vec::new());
    let request = TakeBackupRequest { request_id: request_id(), recipient, with_snapshots: !args.no_snapshots };
    let spinner = console.spinner("taking the backup");
    let parts = session.call(async |client| client.fleet().take_backup(request.clone()).await).await;
    let parts = parts.map_err(|failure| match failure.exit {
        Exit::Unreachable => failure.with_next(
            "muster status; if quorum is permanently lost, stop a surviving server and run on its host: muster \
             fleet storage backup",
        ),
        _ => failure,
    })?;
    let mut each = |part: BackupPart| {
        match part.part {
            Some(Part::Chunk(chunk)) => {
                making.file.write_all(&chunk).map_err(|error| backup_failed(path, &error.into()))?
            }
            Some(Part::SnapshotMissing(cluster)) => missing.push(plain(&cluster)),
            // An unknown part from a newer server. The file is verified before it is kept.
            None => {}
        }
        Ok(ControlFlow::<()>::Continue(()))
    };
    let _over = session.read(parts, &mut each).await?;
    spinner.finish_and_clear();
    for cluster in missing {
        console.warn(&format!("warning: the backup has no etcd snapshot of {cluster}: no reachable server has one"));
    }
    making.keep(console)
}

/// Backs up a stopped server. The `seal` callback encrypts the server's data to the age recipient
/// (public key) that it is given.
///
/// # Errors
/// Fails if `seal` fails, or if the output file already exists or cannot be written.
pub(crate) fn back_up_stopped_server(
    args: &StoppedBackupArgs,
    console: &mut Console,
    seal: impl FnOnce(Recipient) -> Result<(Archive, Vec<PathBuf>), Failure>,
) -> Result<Exit, Failure> {
    let path = &args.file;
    new_file::ensure_absent(path, FILE_NOUN)?;
    let (mut making, recipient) = PendingBackup::begin(path, &args.key, console)?;
    let (archive, snapshots) = seal(recipient)?;
    archive
        .write_to(&mut making.file, snapshots.iter().map(File::open))
        .map_err(|error| backup_failed(path, &error))?;
    console.warn("the backup contains only this server's state; writes that were not replicated to it are missing");
    making.keep(console)
}

/// A backup being written. The file has a temporary name until it is complete.
struct PendingBackup<'a> {
    path: &'a Path,
    /// The temporary file that holds the encrypted backup received from the server.
    file: NamedTempFile,
    /// The age identity (private key) that decrypts `file`: the user's own, or a temporary one if
    /// the user chose a passphrase.
    key: BackupKey,
    /// The user's passphrase, if the backup is protected by one instead of a key file. The
    /// passphrase is never sent to a server.
    passphrase: Option<BackupKey>,
    /// The path of the key file, unless the user chose a passphrase.
    key_file: Option<&'a Path>,
    /// The key file created for this backup, if any.
    new_key: key::NewKeyFile,
}

impl<'a> PendingBackup<'a> {
    /// Creates the temporary backup file. Also returns the age recipient (public key) that the
    /// server must encrypt the backup to.
    fn begin(path: &'a Path, key: &'a BackupKeyArgs, console: &mut Console) -> Result<(Self, Recipient), Failure> {
        let key_file = key.key_file.as_deref();
        let file = new_file::create_temp(path).map_err(|error| backup_failed(path, &error.into()))?;
        let (key, new_key) = key::for_new_backup(key, console)?;
        let (key, passphrase) =
            if key.recipient().is_some() { (key, None) } else { (BackupKey::generate(), Some(key)) };
        let recipient = key.recipient().cloned().ok_or_else(|| backup_failed(path, &BackupError::Recipient))?;
        Ok((Self { path, file, key, passphrase, key_file, new_key }, recipient))
    }

    /// Verifies the backup, moves it to its final path and syncs it to disk. A failure never leaves
    /// a partial backup at that path.
    fn keep(self, console: &mut Console) -> Result<Exit, Failure> {
        let Self { path, mut file, key, passphrase, key_file, new_key } = self;
        let failed = |error: std::io::Error| backup_failed(path, &error.into());
        let backup = BackupFile::open(file.reopen().map_err(failed)?, &key, ExpectedSigner::Any);
        let backup = backup.map_err(|error| backup_failed(path, &error))?;
        let pin = backup.signer();
        new_key.record_pin(pin)?;
        if let Some(passphrase) = passphrase {
            let mut output = new_file::create_temp(path).map_err(failed)?;
            reencrypt(&mut file, &key, &mut output, &passphrase).map_err(|error| backup_failed(path, &error))?;
            file = output;
        }
        new_file::persist(file, path).map_err(|error| match error.kind() {
            std::io::ErrorKind::AlreadyExists => new_file::already_exists(path, FILE_NOUN),
            _ => failed(error),
        })?;
        new_key.keep(console);
        BackupSummary::new(path, path.metadata().map_or(0, |it| it.len()), &backup).show("written", console)?;
        let about_pin = match key_file {
            Some(file) if BackupKey::recorded_pin(file).is_ok_and(|recorded| recorded == Some(pin)) => {
                "The key file records the fleet's pin".to_owned()
            }
            Some(file) => format!(
                "Record the fleet's pin in the key file: muster fleet backup key {} --replace-pin --ca {pin}",
                file.display()
            ),
            None => format!("Keep the fleet's pin with the passphrase: a restore needs it as --ca {pin}"),
        };
        console.next(&format!("store the backup and its key separately, and away from the servers. {about_pin}"));
        Ok(Exit::Done)
    }
}

fn backup_failed(path: &Path, error: &BackupError) -> Failure {
    Failure::new(Exit::Failed, format!("backup failed: {}: {error}", path.display()))
}

/// Runs a subcommand that does not call a server.
pub(super) async fn run_offline(
    command: &BackupCommand,
    count: CountBackup,
    globals: &Globals,
    environment: &Environment,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let pin = |ca: &Option<String>, key_file: &Option<PathBuf>| {
        key::trusted_pin(ca.as_deref(), key_file.as_deref(), globals, environment)
    };
    match command {
        BackupCommand::Key(args) => key::create(args, pin(&args.ca, &None)?, console),
        BackupCommand::List(args) => scheduled::list(args, pin(&args.ca, &args.key_file)?, console).await,
        BackupCommand::Verify(args) => verify(args, pin(&args.open.ca, &args.open.key.key_file)?, count, console).await,
        BackupCommand::Now => Err(Failure::new(Exit::Failed, "internal error: this command calls a server")),
    }
}

async fn verify(args: &VerifyBackupArgs, pin: Pin, count: CountBackup, console: &mut Console) -> Result<Exit, Failure> {
    let (name, bytes, backup) = open(&args.source, &args.open, pin, console).await?;
    let counts = count(&backup).map_err(|error| unreadable_backup(&name, &error))?;
    let what = format!(
        "verified and decrypted: {} clusters, {} nodes, {} secrets, {} etcd snapshots",
        counts.clusters, counts.nodes, counts.secrets, counts.snapshots
    );
    BackupSummary::new(&name, bytes, &backup).show(&what, console)?;
    Ok(Exit::Done)
}

/// A decrypted and verified backup, whose state is not decoded yet.
#[derive(Debug)]
pub struct OpenedBackup {
    name: PathBuf,
    file: BackupFile,
}

impl OpenedBackup {
    /// Decodes the backup with `parse`.
    ///
    /// # Errors
    /// Returns the error of `parse`, with the backup's name.
    pub fn decode<T>(self, parse: fn(&BackupFile) -> Result<T, BackupError>) -> Result<T, Failure> {
        parse(&self.file).map_err(|error| unreadable_backup(&self.name, &error))
    }
}

/// Decrypts and verifies a backup, to restore it.
///
/// # Errors
/// Fails if `source` has no intact backup, the key does not decrypt it, or the expected root CA
/// did not sign it.
pub(crate) fn for_restore(
    source: &Path,
    args: &OpenBackupArgs,
    environment: &Environment,
    console: &mut Console,
) -> Result<OpenedBackup, Failure> {
    // Here, `--config` names the server's configuration file, not the CLI's.
    let pin = key::trusted_pin(args.ca.as_deref(), args.key.key_file.as_deref(), &Globals::default(), environment)?;
    let (name, _, file) = crate::block_on_client(None, open(source, args, pin, console))?;
    Ok(OpenedBackup { name, file })
}

/// Opens a backup file, or a backup at a destination. Also returns its name and its size in bytes.
async fn open(
    source: &Path,
    args: &OpenBackupArgs,
    pin: Pin,
    console: &mut Console,
) -> Result<(PathBuf, u64, BackupFile), Failure> {
    let (name, file) = match scheduled::location(source)? {
        Some(location) => {
            let (name, file) = Box::pin(scheduled::download(&location, args, pin, console)).await?;
            (name.into(), file)
        }
        None if args.backup.is_some() => {
            return Err(Failure::new(Exit::Usage, "--backup needs a directory or an S3 URL, not a file"));
        }
        None => (source.to_owned(), File::open(source).map_err(|error| unreadable_backup(source, &error.into()))?),
    };
    let (key, bytes) = (key::for_existing_backup(&args.key, console)?, file.metadata().map_or(0, |it| it.len()));
    let backup = BackupFile::open(file, &key, ExpectedSigner::Pin(pin));
    let backup = backup.map_err(|error| unreadable_backup(&name, &error))?;
    Ok((name, bytes, backup))
}

fn unreadable_backup(path: &Path, error: &BackupError) -> Failure {
    let failure = |exit| Failure::new(exit, format!("{}: {}", path.display(), plain(&error.to_string())));
    match error {
        BackupError::Io(cause) if cause.kind() == std::io::ErrorKind::NotFound => failure(Exit::Conflict),
        BackupError::Io(_) => failure(Exit::Failed),
        BackupError::WrongKey | BackupError::OtherKind => {
            failure(Exit::Invalid).with_next("use the key file or passphrase that this backup was created with")
        }
        BackupError::UnknownSigner { .. } => failure(Exit::Invalid).with_next(
            "pass --ca with the pin that the fleet had when the backup was created; take it from your records or a \
             machine's muster.ca setting, never from the backup",
        ),
        _ => failure(Exit::Invalid),
    }
}

#[cfg(test)]
mod tests;
