//! Fetches the target version of kubeadm, kubelet and kubectl. They come from user-provided files
//! if there are any, and otherwise from the machine's package repositories. They are kept in a
//! staging directory until a job installs them.

use muster_cluster::maintenance::upgrade::NamedFile;

use super::checkpoint::STAGE;
use super::download_limit::{ARCHIVE_BYTES_MAX, PROGRAM_BYTES_MAX, limited};
use super::{Upgrade, failed, write_failure};
use crate::host::EntryKind;
use crate::kubeadm::Cause;
use crate::kubeadm::preflight::first_line;
use crate::report::JobResult;

/// A Kubernetes binary: kubeadm, kubelet or kubectl.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Program {
    /// The name of the binary and of its package.
    pub(super) name: &'static str,
    /// The binary's path in the staging directory.
    pub(super) staged: &'static str,
    /// The arguments that make the binary print its version, as the last word of the first line.
    version: &'static [&'static str],
}

pub(super) const KUBEADM: Program = Program {
    name: "kubeadm",
    staged: "/var/lib/muster-upgrade/usr/bin/kubeadm",
    version: &["version", "-o", "short"],
};
pub(super) const KUBELET: Program =
    Program { name: "kubelet", staged: "/var/lib/muster-upgrade/usr/bin/kubelet", version: &["--version"] };
pub(super) const KUBECTL: Program =
    Program { name: "kubectl", staged: "/var/lib/muster-upgrade/usr/bin/kubectl", version: &["version", "--client"] };
pub(super) const ALL: [Program; 3] = [KUBEADM, KUBELET, KUBECTL];

/// The path of a download whose digest has not been verified yet.
pub(super) const PARTIAL: &str = "/var/lib/muster-upgrade/download";

/// curl's arguments. A transfer is aborted if it is slower than 1 byte per second for 1 minute.
const CURL: [&str; 8] = ["-fsSL", "--retry", "5", "--connect-timeout", "20", "--speed-time", "60", "-o"];
const WGET: [&str; 6] = ["-q", "-t", "5", "-T", "60", "-O"];

/// Checks whether `file` is for this machine's architecture. Both the kernel's name (`x86_64`) and
/// Go's name (`amd64`) are accepted.
fn matches_architecture(file: &NamedFile) -> bool {
    let own = std::env::consts::ARCH;
    file.architecture.is_empty()
        || file.architecture == own
        || [("x86_64", "amd64"), ("aarch64", "arm64")].contains(&(own, file.architecture.as_str()))
}

impl Upgrade<'_> {
    /// Returns the user-provided files that match this machine's architecture and role.
    pub(super) fn files(&self) -> impl Iterator<Item = &NamedFile> {
        let is_for_role = |file: &&NamedFile| self.target.control_plane || !file.control_planes_only;
        self.target.files.iter().filter(|file| matches_architecture(file)).filter(is_for_role)
    }

    /// Checks whether the user provided kubeadm, kubelet or kubectl as a file. If so, the upgrade
    /// does not use the package manager.
    pub(super) fn uses_files(&self) -> bool {
        self.target.files.iter().any(|file| ALL.iter().any(|program| program.name == file.name))
    }

    /// Checks whether `version` is the target version, ignoring a distribution's `+` build suffix.
    pub(super) fn is_target(&self, version: &str) -> bool {
        version.strip_prefix(&self.target.version).is_some_and(|rest| rest.is_empty() || rest.starts_with('+'))
    }

    /// Returns the version printed by the binary at `path`, or an empty string if it fails to run.
    async fn version(&self, program: Program, path: &'static str) -> String {
        first_line(self.host, path, program.version).await.rsplit(' ').next().unwrap_or_default().to_owned()
    }

    pub(super) async fn is_installed(&self, program: Program) -> bool {
        self.is_target(&self.version(program, program.name).await)
    }

    /// Returns the command that runs the target version of `program`. This is either the installed
    /// binary or the one that [`Self::stage_binaries`] downloaded.
    pub(super) async fn target_binary(&self, program: Program) -> &'static str {
        if self.is_installed(program).await { program.name } else { program.staged }
    }

    /// Downloads the target version of each of `programs` to the staging directory, and returns the
    /// programs that need to be installed. Skips programs that already have that version. Also
    /// skips kubectl if the machine does not have it or no download is available.
    pub(super) async fn stage_binaries(&self, programs: &[Program]) -> Result<Vec<Program>, JobResult> {
        let (mut wanted, mut to_download) = (Vec::new(), Vec::new());
        for program in programs.iter().copied() {
            if (program == KUBECTL && !self.host.has_program(KUBECTL.name)) || self.is_installed(program).await {
                continue;
            }
            if self.uses_files() {
                match self.files().find(|file| file.name == program.name) {
                    Some(file) => self.download(file, program.staged).await?,
                    None if program == KUBECTL => continue,
                    None => {
                        let (name, processor) = (program.name, std::env::consts::ARCH);
                        let message = format!("the provided files have no {name} for {processor}: add one");
                        return Err(failed(Cause::InvalidConfiguration, message));
                    }
                }
                self.run("chmod", &["755", program.staged]).await?;
            } else if program == KUBECTL && self.manager(program).await.is_err() {
                continue;
            } else if !self.is_target(&self.version(program, program.staged).await) {
                to_download.push(program);
            }
            wanted.push(program);
        }
        self.download_packages(&to_download).await?;
        for program in &wanted {
            self.check_staged(*program).await?;
        }
        self.host.sync_dirs(&[STAGE]).map_err(write_failure(STAGE))?;
        Ok(wanted)
    }

    async fn check_staged(&self, program: Program) -> Result<(), JobResult> {
        let (Program { name, staged, .. }, wanted) = (program, &self.target.version);
        let binary_path = self.host.program_path(name).unwrap_or_default();
        let message = match self.version(program, staged).await {
            _ if self.host.volume(STAGE).no_exec => {
                format!("binaries cannot run from {STAGE}: mount it without noexec")
            }
            _ if binary_path.is_empty() => format!("there is no {name} on this machine to replace: install it"),
            _ if self.host.volume(&binary_path).read_only => {
                format!(
                    "{binary_path} is on a read-only file system: upgrade this machine to {wanted} with a new OS image"
                )
            }
            version if self.is_target(&version) => return Ok(()),
            version if version.is_empty() => format!("the new {name} does not run: is it built for this architecture?"),
            version => format!("the new {name} reports {version}, not {wanted}: provide the correct file"),
        };
        Err(failed(Cause::PreflightFailed, message))
    }

    /// Downloads `file` to `path`. The file appears at `path` only after its digest has been
    /// verified.
    pub(super) async fn download(&self, file: &NamedFile, path: &str) -> Result<(), JobResult> {
        if self.host.sha256(path).await.is_ok_and(|found| found.eq_ignore_ascii_case(&file.sha256)) {
            return Ok(());
        }
        // `PARTIAL` may be a link to a file that was installed from it.
        [path, PARTIAL].into_iter().try_for_each(|path| self.host.remove(path)).map_err(write_failure(STAGE))?;
        self.reporter.line(format!("[fetch] {}", file.name));
        let result = self.download_and_verify(file).await;
        let result = result.and_then(|()| self.host.copy(PARTIAL, path, EntryKind::File).map_err(write_failure(path)));
        result.and(self.host.remove(PARTIAL).map_err(write_failure(PARTIAL)))
    }

    async fn download_and_verify(&self, NamedFile { name, url, sha256, .. }: &NamedFile) -> Result<(), JobResult> {
        let download = async {
            if url.starts_with('/') {
                self.run("cp", &[url, PARTIAL]).await
            } else if self.host.has_program("curl") {
                self.run("curl", &[&CURL[..], &[PARTIAL, "--globoff", url]].concat()).await
            } else if self.host.has_program("wget") {
                self.run("wget", &[&WGET[..], &[PARTIAL, url]].concat()).await
            } else {
                Err(failed(Cause::PreflightFailed, "this machine has neither curl nor wget: install one"))
            }
        };
        let bytes_max = if name.ends_with(".tar") { ARCHIVE_BYTES_MAX } else { PROGRAM_BYTES_MAX };
        let downloaded = limited(self.host, PARTIAL, bytes_max, Box::pin(download)).await;
        // Override the diagnosed cause: its network causes refer to the cluster's API.
        if let Err(JobResult::Failed(failure)) = downloaded {
            let cause = if failure.cause == Cause::DiskFull { Cause::DiskFull } else { Cause::FilesNotWritten };
            return Err(failed(cause, format!("the file {name} could not be fetched: {}", failure.message)));
        }
        downloaded?;
        let found = self.host.sha256(PARTIAL).await.map_err(write_failure(PARTIAL))?;
        let message = format!("the file {name} has the SHA-256 {found}, not {sha256}: correct its URL or its digest");
        if found.eq_ignore_ascii_case(sha256) { Ok(()) } else { Err(failed(Cause::PreflightFailed, message)) }
    }

    /// Installs binaries staged by [`Self::stage_binaries`].
    pub(super) async fn install(&self, programs: &[Program]) -> Result<(), JobResult> {
        self.install_packages(programs).await?;
        for program in programs {
            // With packages, this happens if another binary shadows the packaged one in `PATH`.
            if !self.is_installed(*program).await {
                self.replace(*program, program.staged).await?;
            }
        }
        Ok(())
    }

    /// Atomically replaces the installed binary with the file `with`.
    pub(super) async fn replace(&self, program: Program, with: &str) -> Result<(), JobResult> {
        let path = self.host.program_path(program.name).unwrap_or_else(|| format!("/usr/bin/{}", program.name));
        self.reporter.line(format!("[install] {path}"));
        self.host.copy(with, &path, EntryKind::File).map_err(write_failure(&path))?;
        // With SELinux, the file has the staging directory's label, which systemd may not execute.
        first_line(self.host, "restorecon", &[&path]).await;
        Ok(())
    }
}
