//! Makes the agent's package manager commands use the repository that the cluster file specifies.
//!
//! The repository is defined in a separate directory, and replaces the machine's own repositories
//! in those commands. The two cannot be combined, because apt rejects a URL that is listed with 2
//! different signing keys. A first installation with dnf or zypper adds the machine's repositories,
//! for the packages' dependencies.

use muster_model::Cause;
use muster_model::maintenance::upgrade::NamedFile;
use muster_model::release::repository::{SigningKey, expand};

use super::Manager;
use super::openpgp::{self, Key};
use crate::host::commands::output;
use crate::instruction::JobKind;
use crate::jobs::update::Upgrade;
use crate::jobs::update::checkpoint::STAGE;
use crate::jobs::{failed, write_failure};
use crate::report::JobResult;

/// The directory with the package repository's definition, its signing key and apt's package lists.
/// It is outside the upgrade's staging directory, because the `check-update` job must not modify
/// that directory.
const DIRECTORY: &str = "/var/cache/muster-packages";

impl Manager {
    /// Returns the package format that replaces `{format}` in a repository URL.
    fn format(self) -> &'static str {
        if self == Self::Apt { "deb" } else { "rpm" }
    }
}

impl Upgrade<'_> {
    /// Returns the URL of the target version's repository, or `None` if the cluster file has none.
    pub(super) fn repository_url(&self, manager: Manager) -> Option<String> {
        Some(expand(&self.target.package_repository.as_ref()?.url, &self.target.version, manager.format()))
    }

    /// Writes the repository's definition, and returns the global options that make `manager` use
    /// it. Returns no options if the cluster file has no repository.
    pub(in crate::jobs::update) async fn configure_repository(
        &self,
        manager: Manager,
    ) -> Result<Vec<String>, JobResult> {
        let (Some(repository), Some(url)) = (&self.target.package_repository, self.repository_url(manager)) else {
            return Ok(Vec::new());
        };
        repository.check().map_err(|why| failed(Cause::InvalidConfiguration, format!("packageRepository: {why}")))?;
        self.write_repository_file("lists/partial/.made", b"")?;
        let key = match &repository.signing_key {
            Some(key) => Some(Box::pin(self.install_signing_key(key, manager)).await?),
            None => None,
        };
        if manager == Manager::Apt {
            let options = key.map(|path| format!("[signed-by={path}] ")).unwrap_or_default();
            self.write_repository_file("muster.list", format!("deb {options}{url} /\n").as_bytes())?;
            return Ok(vec![
                format!("-oDir::Etc::SourceList={DIRECTORY}/muster.list"),
                "-oDir::Etc::SourceParts=/dev/null".to_owned(),
                format!("-oDir::State::Lists={DIRECTORY}/lists"),
                "-oDir::Cache::pkgcache=".to_owned(),
                "-oDir::Cache::srcpkgcache=".to_owned(),
                // By default, `apt-get update` succeeds if a repository is unreachable.
                "-oAPT::Update::Error-Mode=any".to_owned(),
            ]);
        }
        // Cached metadata is stored by repository ID, so each version needs its own.
        let id = format!("muster-{}", self.target.version.replace('+', "_"));
        let key = key.map(|path| format!("gpgkey=file://{path}\n")).unwrap_or_default();
        let definition = format!("[{id}]\nname={id}\nbaseurl={url}\nenabled=1\ngpgcheck=1\n{key}");
        let repos = if self.is_install() { self.copy_own_repositories()? } else { format!("{DIRECTORY}/repos") };
        let path = format!("{repos}/muster.repo");
        self.host.write_atomic(&path, 0o644, definition.as_bytes()).map_err(write_failure(&path))?;
        Ok(match manager {
            Manager::Zypper => vec!["--reposd-dir".to_owned(), repos],
            Manager::Apt | Manager::Dnf(_) => vec![format!("--setopt=reposdir={repos}")],
        })
    }

    /// Copies the machine's RPM repository definitions into a directory that is deleted with the
    /// staging directory, and returns its path. zypper reads only one such directory.
    fn copy_own_repositories(&self) -> Result<String, JobResult> {
        let copies = format!("{STAGE}/repos");
        for directory in ["/etc/yum.repos.d", "/etc/zypp/repos.d"] {
            for name in self.host.files(directory).unwrap_or_default() {
                let content = self.host.read(&format!("{directory}/{name}"));
                let copied = content.and_then(|it| self.host.write_atomic(&format!("{copies}/own-{name}"), 0o600, &it));
                copied.map_err(write_failure(&copies))?;
            }
        }
        Ok(copies)
    }

    /// Writes the signing key into [`DIRECTORY`] in the form that `manager` needs, and returns its path.
    async fn install_signing_key(&self, key: &SigningKey, manager: Manager) -> Result<String, JobResult> {
        let copies = self.fetch_signing_key(key, manager).await?;
        if manager == Manager::Apt {
            // apt 2.6 uses the first copy of a key. apt 3 needs the one that was valid when the repository was signed.
            self.write_repository_file("key.gpg", &Vec::from_iter(copies.iter().map(Key::binary)).concat())?;
            return Ok(format!("{DIRECTORY}/key.gpg"));
        }
        let mut newest: Vec<Key> = Vec::new();
        for copy in copies {
            newest.extend((!newest.iter().any(|key| key.is_copy_of(&copy))).then_some(copy));
        }
        self.write_repository_file("key.asc", String::from_iter(newest.iter().map(Key::armoured)).as_bytes())?;
        for key in newest.iter().filter(|_| self.job.kind != JobKind::CheckUpdate) {
            self.import_into_rpm(key).await?;
        }
        Ok(format!("{DIRECTORY}/key.asc"))
    }

    /// Returns the copies of `key` that rpm has, each with the name of its `gpg-pubkey` package.
    async fn copies_in_rpm(&self, key: &Key) -> Vec<(String, Key)> {
        let format = "--queryformat=%{NAME}-%{VERSION}-%{RELEASE}\\n%{DESCRIPTION}\\n";
        let listed = output(self.host, "rpm", &["--query", format, "gpg-pubkey"]).await.join("\n");
        let read = |entry: &str| {
            let name = entry.lines().find(|line| line.starts_with("gpg-pubkey-"))?;
            Some((name.to_owned(), openpgp::parse(entry.as_bytes())?.into_iter().find(|it| it.is_copy_of(key))?))
        };
        listed.split_inclusive(openpgp::END).filter_map(read).collect()
    }

    /// Makes rpm trust `key`, unless it has a copy that is at least as new.
    async fn import_into_rpm(&self, key: &Key) -> Result<(), JobResult> {
        let stored = self.copies_in_rpm(key).await;
        if stored.iter().any(|(_, copy)| !copy.is_older_copy_of(key)) {
            return Ok(());
        }
        self.write_repository_file("import.asc", key.armoured().as_bytes())?;
        let path = format!("{DIRECTORY}/import.asc");
        // This comes first, so that a key that rpm refuses replaces nothing.
        self.run("rpm", &["--import", &path]).await?;
        // Before version 6, rpm succeeds and keeps the copy that it has.
        for (name, _) in self.copies_in_rpm(key).await.iter().filter(|(_, copy)| copy.is_older_copy_of(key)) {
            self.reporter.line(format!("[fetch] replacing {name} with the newer copy in signingKey"));
            self.run("rpm", &["--erase", "--allmatches", name]).await?;
            self.run("rpm", &["--import", &path]).await?;
        }
        Ok(())
    }

    /// Reads the signing key after verifying its digest. Returns its keys, the newest copies first.
    async fn fetch_signing_key(&self, key: &SigningKey, manager: Manager) -> Result<Vec<Key>, JobResult> {
        let mut source = expand(&key.url, &self.target.version, manager.format());
        if !key.sha256.is_empty() {
            let (name, sha256) = ("signingKey".to_owned(), key.sha256.clone());
            let file = NamedFile { name, url: source, sha256, ..NamedFile::default() };
            source = format!("{DIRECTORY}/key.download");
            if !self.has_digest(&source, &file).await {
                Box::pin(self.install_download_tool(&file.url, manager)).await?;
                self.download_and_verify(&file, &source).await?;
            }
        }
        let content = self.host.read(&source).map_err(|error| {
            let message =
                format!("cannot read the signing key {source}: {error}; correct packageRepository.signingKey");
            failed(Cause::InvalidConfiguration, message)
        })?;
        openpgp::parse(&content).ok_or_else(|| {
            let problem =
                "packageRepository.signingKey is not an OpenPGP public key: name the output of `gpg --export`";
            failed(Cause::InvalidConfiguration, problem)
        })
    }

    fn write_repository_file(&self, name: &str, content: &[u8]) -> Result<(), JobResult> {
        // apt verifies signatures as an unprivileged user.
        self.host.write_atomic(&format!("{DIRECTORY}/{name}"), 0o644, content).map_err(write_failure(DIRECTORY))
    }
}
