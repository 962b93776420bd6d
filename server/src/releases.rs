//! The files served for network boot. These are the current release's files, from its package, and
//! the previous release's, so that saved boot URLs still work after an upgrade.
//!
//! A release is a directory with a `SHA256SUMS` file, as built by `deploy/boot/build.sh`. The
//! package's directory is only read. Files are served from a copy in the data directory, which
//! survives package upgrades.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use anyhow::{Context as _, bail};
use muster_common::files;
use sha2::{Digest as _, Sha256};

/// Name of the file that lists a release's files, in `sha256sum` format.
const SUMS: &str = "SHA256SUMS";
/// Name of the temporary directory for a copy in progress.
const UNFINISHED: &str = "unfinished";
/// Number of releases kept: the current and the previous one.
const RETAINED_MAX: usize = 2;

/// The releases that this server serves for network boot. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Releases(Arc<[Release]>);

/// The network boot files of one release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Release {
    /// The release's name: its version plus a short digest of its files. The same name always
    /// identifies the same content.
    pub name: String,
    /// The release's files.
    pub files: Vec<ReleaseFile>,
    directory: PathBuf,
}

/// A file of a release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReleaseFile {
    /// The file name, such as `muster-agent-x86_64`.
    pub name: String,
    /// SHA-256 of the file's content, as 64 hexadecimal digits.
    pub sha256: String,
}

impl Releases {
    /// Copies the packaged release in `package_dir` into `store_dir`, and deletes all older releases except
    /// the previous one. If `package_dir` has no release, the kept ones are served. Reads and hashes
    /// about 20 MB.
    ///
    /// # Errors
    /// Returns any I/O error from `store_dir`. A corrupt release is logged and skipped.
    pub fn open(package_dir: &Path, store_dir: &Path) -> anyhow::Result<Self> {
        let releases = sync_releases(package_dir, store_dir)?;
        if let Some(current) = releases.first() {
            tracing::info!(release = %current.name, files = current.files.len(), "serving network boot files");
        }
        Ok(Self(releases.into()))
    }

    /// Returns all releases, the current one first.
    pub fn all(&self) -> &[Release] {
        &self.0
    }

    /// Returns the release called `name`. The name `current` selects the current release.
    pub fn find(&self, name: &str) -> Option<&Release> {
        match name {
            "current" => self.all().first(),
            _ => self.all().iter().find(|release| release.name == name),
        }
    }
}

impl Release {
    /// Returns the path of `file`, or `None` if the release does not list it. Only listed files are
    /// ever served.
    pub fn path(&self, file: &str) -> Option<PathBuf> {
        self.files.iter().find(|one| one.name == file).map(|one| self.directory.join(&one.name))
    }

    /// Reads the release in `directory` and verifies each file. Returns `None` if there is no
    /// `SHA256SUMS`. The release is named after `version` and its digest.
    fn read(directory: &Path, version: &str) -> anyhow::Result<Option<Self>> {
        let sums = directory.join(SUMS);
        if !sums.exists() {
            return Ok(None);
        }
        let text = fs::read_to_string(&sums)?;
        let mut all = text.lines().map(parse).collect::<anyhow::Result<Vec<ReleaseFile>>>()?;
        for file in &all {
            let content = fs::read(directory.join(&file.name)).with_context(|| file.name.clone())?;
            if digest(&content) != file.sha256 {
                bail!("{} is damaged: its digest does not match {SUMS}", file.name);
            }
        }
        let of_all = digest(text.as_bytes());
        let name = format!("{version}-{}", &of_all[..8]);
        all.push(ReleaseFile { name: SUMS.to_owned(), sha256: of_all });
        Ok(Some(Self { name, files: all, directory: directory.to_owned() }))
    }

    /// Copies the release into `store_dir` atomically.
    fn copy_to(&self, store_dir: &Path) -> anyhow::Result<Self> {
        let (directory, unfinished) = (store_dir.join(&self.name), store_dir.join(UNFINISHED));
        remove_directory(&unfinished)?;
        files::make_directory(&unfinished, 0o755)?;
        for file in &self.files {
            let content = fs::read(self.directory.join(&file.name))?;
            files::replace(&unfinished.join(&file.name), 0o644, &content)?;
        }
        fs::rename(&unfinished, &directory)?;
        files::sync_directory(store_dir)?;
        Ok(Self { directory, ..self.clone() })
    }
}

/// Parses a line of `sha256sum` output: the digest, a 2-character separator, and the file name.
fn parse(line: &str) -> anyhow::Result<ReleaseFile> {
    let is_plain = |name: &str| {
        let good = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        !name.is_empty() && !name.starts_with('.') && name.bytes().all(good)
    };
    match line.split_once("  ").or_else(|| line.split_once(" *")) {
        Some((sha256, name)) if sha256.len() == 64 && is_plain(name) => {
            Ok(ReleaseFile { name: name.to_owned(), sha256: sha256.to_lowercase() })
        }
        _ => bail!("{line:?} in {SUMS} is not a digest followed by a plain file name"),
    }
}

fn digest(content: &[u8]) -> String {
    hex::encode(Sha256::digest(content))
}

fn remove_directory(directory: &Path) -> anyhow::Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory).with_context(|| directory.display().to_string())
    } else {
        Ok(())
    }
}

fn sync_releases(package_dir: &Path, store_dir: &Path) -> anyhow::Result<Vec<Release>> {
    let present = Release::read(package_dir, env!("CARGO_PKG_VERSION")).unwrap_or_else(|error| {
        tracing::error!(directory = %package_dir.display(), "ignoring the package's network boot files: {error:#}");
        None
    });
    if present.is_none() && !store_dir.exists() {
        return Ok(Vec::new());
    }
    files::make_directory(store_dir, 0o755).with_context(|| store_dir.display().to_string())?;
    let mut releases = load_stored(store_dir, present.as_ref())?;
    if let Some(present) = present {
        let is_there = |release: &Release| release.name == present.name;
        let copy = match releases.iter().position(is_there) {
            Some(at) => releases.remove(at),
            None => present.copy_to(store_dir)?,
        };
        releases.insert(0, copy);
    }
    for old in releases.drain(RETAINED_MAX.min(releases.len())..) {
        remove_directory(&old.directory)?;
    }
    Ok(releases)
}

/// Returns the network boot releases stored in `store_dir`, newest first, and deletes corrupt ones.
/// If the current release was corrupt, the caller copies it again from the package.
fn load_stored(store_dir: &Path, present: Option<&Release>) -> anyhow::Result<Vec<Release>> {
    let mut found: Vec<(SystemTime, Release)> = Vec::new();
    for entry in fs::read_dir(store_dir)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let version = name.rsplit_once('-').map_or("", |(version, _)| version);
        match Release::read(&entry.path(), version) {
            Ok(Some(release)) if release.name == name => found.push((entry.metadata()?.modified()?, release)),
            Ok(_) | Err(_) => {
                tracing::warn!(directory = %entry.path().display(), "removing a damaged copy of the network boot files");
                remove_directory(&entry.path())?;
            }
        }
    }
    found.sort_by_key(|(created, release)| (present.is_some_and(|present| present.name == release.name), *created));
    Ok(found.into_iter().rev().map(|(_, release)| release).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates a package directory with one agent binary.
    fn mk_package(agent: &str) -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("muster-agent-x86_64"), agent).unwrap();
        fs::write(directory.path().join(SUMS), format!("{}  muster-agent-x86_64\n", digest(agent.as_bytes()))).unwrap();
        directory
    }

    fn open(package: &Path, store_dir: &Path) -> Releases {
        Releases::open(package, store_dir).unwrap()
    }

    fn agents(releases: &Releases) -> Vec<String> {
        let read = |release: &Release| fs::read_to_string(release.path("muster-agent-x86_64").unwrap()).unwrap();
        releases.all().iter().map(read).collect()
    }

    #[test]
    fn upgrade_keeps_the_previous_release_and_deletes_older_ones() {
        let data = tempfile::tempdir().unwrap();
        let store_dir = data.path().join("boot");
        for (agent, served) in [
            ("one", vec!["one"]),
            ("two", vec!["two", "one"]),
            ("three", vec!["three", "two"]),
            ("two", vec!["two", "three"]),
        ] {
            // Each earlier release's package has already been deleted.
            assert_eq!(agents(&open(mk_package(agent).path(), &store_dir)), served);
        }
        let without = open(Path::new("/does/not/exist"), &store_dir);
        assert_eq!(without.all().len(), 2, "saved boot URLs still work");
        assert_eq!(fs::read_dir(&store_dir).unwrap().count(), 2);
    }

    #[test]
    fn corrupt_file_is_not_served() {
        let data = tempfile::tempdir().unwrap();
        let store_dir = data.path().join("boot");
        let package = mk_package("agent");
        let copy = open(package.path(), &store_dir).all()[0].path("muster-agent-x86_64").unwrap();
        fs::write(&copy, "else").unwrap();
        assert_eq!(agents(&open(package.path(), &store_dir)), ["agent"], "copied again from the package");
        fs::write(package.path().join("muster-agent-x86_64"), "else").unwrap();
        fs::write(&copy, "else").unwrap();
        assert!(open(package.path(), &store_dir).all().is_empty());
    }

    #[test]
    fn only_files_listed_in_sha256sums_are_served() {
        let (data, package) = (tempfile::tempdir().unwrap(), mk_package("agent"));
        let releases = open(package.path(), &data.path().join("boot"));
        let current = releases.find("current").unwrap();
        assert!(current.name.starts_with(concat!(env!("CARGO_PKG_VERSION"), "-")), "{}", current.name);
        assert!(current.path(SUMS).is_some() && releases.find(&current.name).is_some());
        assert!(current.path("../identity.json").is_none() && releases.find("..").is_none());
        for line in ["", "abc  file", &format!("{}  ../up", "0".repeat(64)), &format!("{}  .hidden", "0".repeat(64))] {
            assert!(parse(line).is_err(), "{line:?}");
        }
    }
}
