//! The download cache. Entries are named by their SHA-256 and verified at each use.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use indicatif::HumanBytes;

use super::releases::Release;
use super::{failed, has_digest};
use crate::console::Console;
use crate::download::{curl, output, published_checksum, unavailable};
use crate::environment::Environment;
use crate::exit::{Exit, Failure};

const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// A cache directory that this process has locked.
pub(super) struct Cache {
    pub(super) directory: PathBuf,
    _lock: File,
}

impl Cache {
    /// Checks that curl and skopeo are installed, and then creates and locks the cache.
    pub(super) fn open(
        directory: Option<&Path>,
        environment: &Environment,
        console: &mut Console,
    ) -> Result<Self, Failure> {
        for tool in ["curl", "skopeo"] {
            output(Command::new(tool).arg("--version")).map_err(|why| {
                failed(format!("a bundle is created with curl and skopeo: {why}"))
                    .with_next(format!("install {tool} with your distribution's package manager"))
            })?;
        }
        let default = || environment.home.as_ref().map(|home| home.join(".cache/muster/bundle"));
        let directory = directory.map(Path::to_owned).or_else(default);
        let directory = directory.ok_or_else(|| Failure::new(Exit::Usage, "HOME is not set: use --cache-dir"))?;
        Self::lock(&directory, console).map_err(|error| unusable(&directory, &error))
    }

    pub(super) fn lock(directory: &Path, console: &mut Console) -> io::Result<Self> {
        // kubeadm runs from this directory, so other users must not write to it.
        fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        let lock = File::open(directory)?;
        if lock.try_lock().is_err() {
            console.info(&format!("Waiting for another command that uses {}", directory.display()));
            lock.lock()?;
        }
        Ok(Self { directory: directory.canonicalize()?, _lock: lock })
    }

    pub(super) fn failure(&self, error: &io::Error) -> Failure {
        unusable(&self.directory, error)
    }

    /// Returns the path of a release file that matches its pinned or published checksum.
    /// Resumes an interrupted download.
    pub(super) fn download(&self, release: &Release, console: &mut Console) -> Result<PathBuf, Failure> {
        let Release { name, version, url, checksum_url, pinned } = release;
        let sha256 = pinned.clone().map_or_else(|| published_checksum(checksum_url, url), Ok)?;
        let path = self.directory.join(&sha256);
        if has_digest(&path, &sha256) {
            return Ok(path);
        }
        let mut fetch = || {
            let mut command = curl(url);
            command.args(["--continue-at", "-", "--output"]).arg(&path);
            transfer(&mut command, &format!("Downloading {name} {version}"), &path, console)
        };
        if path.exists() {
            let before = size(&path);
            match fetch() {
                Ok(()) if has_digest(&path, &sha256) => return Ok(path),
                Err(why) if size(&path) > before => return Err(unavailable(url, &why)),
                // The server cannot resume, or the first part is damaged.
                _ => fs::remove_file(&path).map_err(|error| self.failure(&error))?,
            }
        }
        fetch().map_err(|why| unavailable(url, &why))?;
        if has_digest(&path, &sha256) {
            return Ok(path);
        }
        fs::remove_file(&path).map_err(|error| self.failure(&error))?;
        let source = if pinned.is_some() { "the file of --checksums" } else { checksum_url };
        let message = format!("{url} does not match its checksum in {source}");
        Err(Failure::new(Exit::Invalid, message).with_next("check the mirror, and any proxy on the way to it"))
    }
}

fn unusable(directory: &Path, error: &io::Error) -> Failure {
    failed(format!("cannot use the cache in {}: {error}", directory.display()))
        .with_next("choose another directory with --cache-dir")
}

/// Runs a command like [`output`], and shows the size of `target`, which it writes.
pub(super) fn transfer(command: &mut Command, what: &str, target: &Path, console: &mut Console) -> Result<(), String> {
    let bar = console.progress_bar();
    if bar.is_hidden() {
        console.info(what);
    }
    let (running, ended) = mpsc::channel::<()>();
    let shown = &bar;
    let outcome = std::thread::scope(|scope| {
        scope.spawn(move || {
            while ended.recv_timeout(PROGRESS_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                shown.set_message(format!("{what}: {}", HumanBytes(size(target))));
            }
        });
        let outcome = output(command);
        drop(running);
        outcome
    });
    bar.finish_and_clear();
    outcome.map(drop)
}

/// Returns the size in bytes of a file, or of the files in a directory.
fn size(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| size(&entry.path())).sum(),
        Err(_) => fs::metadata(path).map_or(0, |metadata| metadata.len()),
    }
}
