//! Loads a server's seal key from a file, a systemd credential, a command or a passphrase.

use std::fmt;
use std::fs::{File, Metadata};
use std::io::{self, Read, Write};
use std::os::unix::{fs::MetadataExt, process::CommandExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};
use zeroize::Zeroizing;

use super::aead::{self, KEY_BYTES};
use super::seal_key::{SealKey, SealKeyError};
use super::secret::SecretText;

/// Maximum size of a key file or passphrase, in bytes.
const SOURCE_BYTES_MAX: usize = 4096;
/// The time after which a key command is killed.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// The source of a server's seal key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeySource {
    /// A file with 32 bytes or 64 hex digits, accessible only to its owner.
    File(PathBuf),
    /// A systemd credential (`LoadCredential=`, `LoadCredentialEncrypted=` or `SetCredential=`)
    /// with 32 bytes or 64 hex digits.
    Credential {
        /// The value of `$CREDENTIALS_DIRECTORY`.
        directory: PathBuf,
        /// The credential's name.
        name: String,
    },
    /// A program and its arguments. It must print 32 bytes or 64 hex digits, and exit with 0.
    Command(Vec<String>),
    /// A passphrase, from which the key is derived.
    Passphrase(PassphraseSource),
}

/// The source of a passphrase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PassphraseSource {
    /// The first line of a file that is accessible only to its owner.
    File(PathBuf),
    /// An environment variable.
    Environment {
        /// The variable's name.
        variable: String,
    },
    /// The first line of standard input.
    StandardInput,
}

/// The process's environment variables and standard input. The caller passes them in, so this crate
/// does not access them directly.
pub struct ProcessEnvironment<'a> {
    /// A function that looks up an environment variable.
    pub environment: &'a dyn Fn(&str) -> Option<String>,
    /// Standard input.
    pub input: &'a mut dyn Read,
}

impl fmt::Debug for ProcessEnvironment<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Surroundings")
    }
}

impl KeySource {
    /// Loads the seal key from this source.
    ///
    /// # Errors
    /// Returns an error if the source is missing, is accessible to other users, or does not hold a
    /// valid key.
    pub fn load(&self, process_env: &mut ProcessEnvironment<'_>) -> Result<SealKey, KeySourceError> {
        match self {
            KeySource::File(path) => key_of(path, &read_private(path)?),
            KeySource::Credential { directory, name } => {
                if name.is_empty() || name.contains('/') || name == "." || name == ".." {
                    return Err(KeySourceError::CredentialName);
                }
                let path = directory.join(name);
                // No permission check: systemd protects the directory, and a file's group bits
                // there may be an ACL mask.
                let file = File::open(&path).map_err(|error| unreadable(&path, &error))?;
                key_of(&path, &read_all(file).map_err(|error| unreadable(&path, &error))?)
            }
            KeySource::Command(command) => {
                // Errors name only the program, in case a user has put a credential in its arguments.
                let name = PathBuf::from(format!("seal.command ({})", command.first().map_or("", String::as_str)));
                key_of(&name, &run(command, COMMAND_TIMEOUT).map_err(|error| unreadable(&name, &error))?)
            }
            KeySource::Passphrase(source) => source.load(process_env, SealKey::from_passphrase),
        }
    }
}

impl PassphraseSource {
    /// Reads the passphrase from this source and converts it to a key with `to_key`.
    pub(crate) fn load<K>(
        &self,
        process_env: &mut ProcessEnvironment<'_>,
        to_key: impl FnOnce(SecretText) -> Result<K, SealKeyError>,
    ) -> Result<K, KeySourceError> {
        let (what, bytes) = match self {
            PassphraseSource::File(path) => (path.display().to_string(), read_private(path)?),
            PassphraseSource::Environment { variable } => {
                let value = (process_env.environment)(variable);
                let value = value.ok_or_else(|| KeySourceError::NotSet { variable: variable.clone() })?;
                (variable.clone(), Zeroizing::new(value.into_bytes()))
            }
            PassphraseSource::StandardInput => {
                let path = Path::new("standard input");
                let bytes = read_all(&mut process_env.input).map_err(|error| unreadable(path, &error))?;
                (path.display().to_string(), bytes)
            }
        };
        let line = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default();
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        let text = std::str::from_utf8(line).map_err(|_| KeySourceError::NotText { what: what.clone() })?;
        let passphrase = SecretText::from(Zeroizing::new(text.to_owned()));
        to_key(passphrase).map_err(|cause| KeySourceError::Key { what, cause })
    }
}

/// Runs a key command and returns its standard output. Its standard error goes to this process's.
fn run(command: &[String], timeout: Duration) -> io::Result<Zeroizing<Vec<u8>>> {
    let (program, arguments) = command.split_first().ok_or_else(|| io::Error::other("is empty"))?;
    let mut child =
        Command::new(program).args(arguments).process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
    let output = child.stdout.take().ok_or_else(|| io::Error::other("has no standard output"))?;
    let (reader, deadline) = (std::thread::spawn(|| read_all(output)), Instant::now() + timeout);
    while Instant::now() < deadline {
        match child.try_wait()? {
            Some(status) if !status.success() => return Err(io::Error::other(format!("failed with {status}"))),
            Some(_) if reader.is_finished() => return reader.join().map_err(|_| io::Error::other("cannot be read"))?,
            _ => std::thread::sleep(Duration::from_millis(10)),
        }
    }
    // The command may be a script whose child hangs. This fails only if the whole group has exited.
    let _ = kill_process_group(Pid::from_child(&child), Signal::KILL);
    child.wait()?;
    Err(io::Error::other(format!("timed out after {timeout:?}")))
}

/// Generates a key and writes it to `path` atomically and durably, with mode 0600. Never overwrites
/// an existing file.
///
/// # Errors
/// Returns [`KeySourceError::Exists`] if the file exists, or another error if it cannot be written.
pub fn create_key_file(path: &Path) -> Result<SealKey, KeySourceError> {
    let key: Zeroizing<[u8; KEY_BYTES]> = Zeroizing::new(aead::random().map_err(|_| KeySourceError::Randomness)?);
    let text = Zeroizing::new(format!("{}\n", Zeroizing::new(hex::encode(key.as_slice())).as_str()));
    create_private(path, text.as_bytes())?;
    SealKey::from_bytes(key.as_slice()).map_err(|cause| KeySourceError::Key { what: path.display().to_string(), cause })
}

/// Writes a new file with mode 0600, atomically and durably.
pub(crate) fn create_private(path: &Path, bytes: &[u8]) -> Result<(), KeySourceError> {
    write_new(path, bytes).map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists => KeySourceError::Exists { path: path.to_owned() },
        _ => KeySourceError::Unwritable { path: path.to_owned(), cause: error.to_string() },
    })
}

/// Creates a file with mode 0600, atomically and durably.
///
/// # Errors
/// Returns an error if the file exists or cannot be written.
pub fn write_new(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    // Write a temporary file (mode 0600), then rename it atomically, failing if the target exists.
    let mut file = tempfile::NamedTempFile::new_in(parent)?;
    file.write_all(bytes)?;
    file.as_file().sync_all()?;
    file.persist_noclobber(path).map_err(|error| error.error)?;
    File::open(parent)?.sync_all()
}

/// Reads a small file that only its owner can access.
pub(crate) fn read_private(path: &Path) -> Result<Zeroizing<Vec<u8>>, KeySourceError> {
    let file = File::open(path).map_err(|error| unreadable(path, &error))?;
    // Check the open file, not the path, so that it cannot be swapped in between.
    let metadata = file.metadata().map_err(|error| unreadable(path, &error))?;
    check_private(path, &metadata)?;
    read_all(file).map_err(|error| unreadable(path, &error))
}

fn check_private(path: &Path, metadata: &Metadata) -> Result<(), KeySourceError> {
    if !metadata.is_file() {
        return Err(KeySourceError::NotAFile { path: path.to_owned() });
    }
    let mode = metadata.mode() & 0o7777;
    if mode & 0o077 != 0 {
        return Err(KeySourceError::ReadableByOthers { path: path.to_owned(), mode });
    }
    let owner = metadata.uid();
    if owner != 0 && owner != rustix::process::geteuid().as_raw() {
        return Err(KeySourceError::WrongOwner { path: path.to_owned(), uid: owner });
    }
    Ok(())
}

fn read_all(source: impl Read) -> io::Result<Zeroizing<Vec<u8>>> {
    // Allocate the full size at once: reallocation would leave unwiped copies in memory.
    let mut bytes = Zeroizing::new(Vec::with_capacity(SOURCE_BYTES_MAX + 1));
    let limit = u64::try_from(SOURCE_BYTES_MAX).unwrap_or(u64::MAX).saturating_add(1);
    source.take(limit).read_to_end(&mut bytes)?;
    if bytes.len() > SOURCE_BYTES_MAX {
        return Err(io::Error::other(format!("longer than {SOURCE_BYTES_MAX} bytes")));
    }
    Ok(bytes)
}

fn key_of(path: &Path, bytes: &[u8]) -> Result<SealKey, KeySourceError> {
    let refused = |cause| KeySourceError::Key { what: path.display().to_string(), cause };
    if bytes.len() == KEY_BYTES {
        return SealKey::from_bytes(bytes).map_err(refused);
    }
    let digits = bytes.strip_suffix(b"\n").unwrap_or(bytes);
    let digits = digits.strip_suffix(b"\r").unwrap_or(digits);
    let mut key = Zeroizing::new([0; KEY_BYTES]);
    hex::decode_to_slice(digits, key.as_mut_slice())
        .map_err(|_| refused(SealKeyError::Length { bytes: bytes.len() }))?;
    SealKey::from_bytes(key.as_slice()).map_err(refused)
}

fn unreadable(path: &Path, error: &io::Error) -> KeySourceError {
    KeySourceError::Unreadable { path: path.to_owned(), cause: error.to_string() }
}

/// An error loading or creating a seal key. No variant contains key material.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeySourceError {
    /// The source cannot be read.
    #[error("{}: {cause}", path.display())]
    Unreadable {
        /// The path of the key or passphrase file.
        path: PathBuf,
        /// The I/O error message.
        cause: String,
    },
    /// The path is not a regular file.
    #[error("{}: not a regular file", path.display())]
    NotAFile {
        /// The path of the key or passphrase file.
        path: PathBuf,
    },
    /// The file is accessible to its group or to others.
    #[error("{}: mode {mode:04o} gives other users access to the key; run `chmod 0600` on it", path.display())]
    ReadableByOthers {
        /// The path of the key or passphrase file.
        path: PathBuf,
        /// The file's permission bits.
        mode: u32,
    },
    /// The file is owned by neither the current user nor root.
    #[error("{}: belongs to user {uid}, but must belong to the current user or root", path.display())]
    WrongOwner {
        /// The path of the key or passphrase file.
        path: PathBuf,
        /// The UID of the file's owner.
        uid: u32,
    },
    /// The systemd credential name is not a plain file name.
    #[error("the name of a systemd credential must be a plain file name")]
    CredentialName,
    /// The environment variable is not set.
    #[error("the environment variable {variable} is not set")]
    NotSet {
        /// The variable's name.
        variable: String,
    },
    /// The passphrase is not valid UTF-8.
    #[error("{what}: the passphrase is not UTF-8 text")]
    NotText {
        /// The file, variable or input that the passphrase was read from.
        what: String,
    },
    /// The source does not hold a valid key or passphrase.
    #[error("{what}: {cause}")]
    Key {
        /// The file, variable or input that the key was read from.
        what: String,
        /// The reason why the key is invalid.
        cause: SealKeyError,
    },
    /// A backup key file is not an age identity file.
    #[error("{}: not an age identity file (expected a line that starts with AGE-SECRET-KEY-)", path.display())]
    NotAnIdentity {
        /// The path of the key file.
        path: PathBuf,
    },
    /// The key file already exists.
    #[error("{}: already exists and was not modified", path.display())]
    Exists {
        /// The path of the existing file.
        path: PathBuf,
    },
    /// A key file cannot be written.
    #[error("{}: cannot write the new key: {cause}", path.display())]
    Unwritable {
        /// The path of the file that could not be created.
        path: PathBuf,
        /// The I/O error message.
        cause: String,
    },
    /// The system's random number generator failed.
    #[error("the system's random number generator failed")]
    Randomness,
}

#[cfg(test)]
mod tests;
