//! Fetches the target version of kubeadm, kubelet and kubectl. They come from a bundle or from
//! user-provided files if there are any, and otherwise from package repositories. They are kept in a
//! staging directory until a job installs them.

use muster_model::Cause;
use muster_model::artifact::{CNI_PLUGINS, CONTAINERD, CRICTL, FROM_SERVERS, RUNC};
use muster_model::maintenance::upgrade::NamedFile;

use super::Upgrade;
use super::checkpoint::STAGE;
use crate::host::EntryKind;
use crate::host::commands::{first_line, version_line};
use crate::jobs::artifact::download_limit::{ARCHIVE_BYTES_MAX, PROGRAM_BYTES_MAX, limited};
use crate::jobs::{artifact, failed, write_failure};
use crate::report::JobResult;

/// A Kubernetes binary: kubeadm, kubelet or kubectl.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Program {
    /// The name of the binary and of its package.
    pub(crate) name: &'static str,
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
pub(in crate::jobs) const KUBELET: Program =
    Program { name: "kubelet", staged: "/var/lib/muster-upgrade/usr/bin/kubelet", version: &["--version"] };
pub(super) const KUBECTL: Program =
    Program { name: "kubectl", staged: "/var/lib/muster-upgrade/usr/bin/kubectl", version: &["version", "--client"] };
pub(in crate::jobs) const ALL: [Program; 3] = [KUBEADM, KUBELET, KUBECTL];

/// The path of a download whose digest has not been verified yet.
pub(super) const PARTIAL: &str = "/var/lib/muster-upgrade/download";

/// The directory for new binaries.
const BIN_DIR: &str = "/usr/local/bin";
/// The directory for new binaries on a system where [`BIN_DIR`] is read-only or `noexec`.
const FALLBACK_BIN_DIR: &str = "/opt/bin";

/// curl's arguments. A transfer is aborted if it is slower than 1 byte per second for 1 minute.
const CURL: [&str; 8] = ["-fsSL", "--retry", "5", "--connect-timeout", "20", "--speed-time", "60", "-o"];
const WGET: [&str; 6] = ["-q", "-t", "5", "-T", "60", "-O"];
/// The arguments of curl and wget for a request that only tests whether a file exists.
const CURL_PROBE: [&str; 4] = ["-fsSL", "--max-time", "10", "--globoff"];
const WGET_PROBE: [&str; 5] = ["--spider", "-t", "1", "-T", "10"];
const NO_DOWNLOAD_TOOL: &str = "this machine has neither curl nor wget: install one";

/// Checks whether `file` is for this machine's architecture. Both the kernel's name (`x86_64`) and
/// Go's name (`amd64`) are accepted.
fn matches_architecture(file: &NamedFile) -> bool {
    let own = std::env::consts::ARCH;
    file.architecture.is_empty()
        || file.architecture == own
        || [("x86_64", "amd64"), ("aarch64", "arm64")].contains(&(own, file.architecture.as_str()))
}

/// Checks whether `file` holds binaries of the runtime.
pub(super) fn is_runtime_file(file: &NamedFile) -> bool {
    [CONTAINERD, RUNC, CNI_PLUGINS, CRICTL].iter().any(|name| file.provides(name))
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

    /// Checks that the target has files for this machine if it needs them, and that the machine can
    /// unpack them.
    pub(in crate::jobs) fn check_sources(&self) -> Result<(), JobResult> {
        let (version, architecture) = (&self.target.version, std::env::consts::ARCH);
        if self.uses_bundle() && self.file_of(KUBELET).is_err() {
            let message = format!("there is no bundle {version} for {architecture}: run `muster fleet bundle upload`");
            return Err(failed(Cause::InvalidConfiguration, message));
        }
        let has = |part: &str| self.files().any(|file| is_runtime_file(file) && file.name.contains(part));
        let tools = [("tar", has(".tar")), ("gzip", has(".gz"))];
        match tools.into_iter().find(|(tool, is_needed)| *is_needed && !self.host.has_program(tool)) {
            Some((tool, _)) => {
                let message = format!("the agent needs {tool} to unpack the runtime: install the package {tool}");
                Err(failed(Cause::PreflightFailed, message))
            }
            None => Ok(()),
        }
    }

    /// Returns the directory for binaries that the machine does not have yet.
    pub(in crate::jobs) fn bin_dir(&self) -> &'static str {
        let volume = self.host.volume(BIN_DIR);
        if volume.read_only || volume.no_exec { FALLBACK_BIN_DIR } else { BIN_DIR }
    }

    /// Returns the path at which `program` is or will be installed.
    pub(in crate::jobs) fn installed_path(&self, program: Program) -> String {
        self.host.program_path(program.name).unwrap_or_else(|| format!("{}/{}", self.bin_dir(), program.name))
    }

    /// Checks whether `version` is the target version, ignoring a distribution's `+` build suffix.
    pub(super) fn is_target(&self, version: &str) -> bool {
        version.strip_prefix(&self.target.version).is_some_and(|rest| rest.is_empty() || rest.starts_with('+'))
    }

    /// Returns the version printed by the binary at `path`, or an empty string if it fails to run.
    async fn version(&self, program: Program, path: &'static str) -> String {
        version_line(self.host, path, program.version).await.rsplit(' ').next().unwrap_or_default().to_owned()
    }

    pub(super) async fn is_installed(&self, program: Program) -> bool {
        self.is_target(&self.version(program, program.name).await)
    }

    /// Returns the command that runs the target version of `program`. This is either the installed
    /// binary or the one that [`Self::stage_binaries`] downloaded.
    pub(super) async fn target_binary(&self, program: Program) -> &'static str {
        if self.is_installed(program).await { program.name } else { program.staged }
    }

    /// Returns the binaries among `programs` that are not at the target version yet. Omits kubectl
    /// if it cannot be downloaded, or if an upgrade or a worker's installation from a bundle finds it
    /// not installed.
    pub(super) async fn outdated(&self, programs: &[Program]) -> Vec<Program> {
        let adds_kubectl = self.is_install() && (self.target.control_plane || !self.uses_bundle());
        let mut outdated = Vec::new();
        for program in programs.iter().copied() {
            let is_unused = program == KUBECTL && !adds_kubectl && !self.host.has_program(KUBECTL.name);
            // The packages also provide the kubelet's unit and the CNI plugins.
            let lacks_package = self.is_install() && !self.uses_files() && self.installer_of(program).await.is_none();
            if is_unused || (!lacks_package && self.is_installed(program).await) {
                continue;
            }
            let is_wanted = match (program == KUBECTL, self.uses_files()) {
                (false, _) => true,
                (true, true) => self.file_of(program).is_ok(),
                (true, false) => self.manager(program).await.is_ok(),
            };
            outdated.extend(is_wanted.then_some(program));
        }
        outdated
    }

    /// Returns the user-provided file that contains the binary `program` for this machine's
    /// architecture.
    pub(super) fn file_of(&self, program: Program) -> Result<&NamedFile, JobResult> {
        self.files().find(|file| file.name == program.name).ok_or_else(|| {
            let (name, architecture) = (program.name, std::env::consts::ARCH);
            failed(
                Cause::InvalidConfiguration,
                format!("the provided files have no {name} binary for {architecture}: add it to --files"),
            )
        })
    }

    /// Downloads the target version of the [outdated](Self::outdated) `programs` to the staging
    /// directory, and returns those programs.
    pub(in crate::jobs) async fn stage_binaries(&self, programs: &[Program]) -> Result<Vec<Program>, JobResult> {
        let (wanted, mut to_download) = (self.outdated(programs).await, Vec::new());
        for program in wanted.iter().copied() {
            if self.uses_files() {
                self.download(self.file_of(program)?, program.staged).await?;
                self.run("chmod", &["755", program.staged]).await?;
            } else if !self.is_target(&self.version(program, program.staged).await) {
                to_download.push(program);
            }
        }
        self.download_packages(&to_download).await?;
        for program in &wanted {
            self.check_staged(*program).await?;
        }
        self.host.sync_dirs(&[STAGE]).map_err(write_failure(STAGE))?;
        Ok(wanted)
    }

    /// Checks that `program` can be downloaded to the staging directory, run from there and
    /// installed. A read-only or `noexec` mount can prevent this.
    pub(super) fn check_locations(&self, program: Program) -> Result<(), JobResult> {
        let (name, wanted, stage) = (program.name, &self.target.version, self.host.volume(STAGE));
        let message = match self.host.program_path(name) {
            _ if stage.read_only => format!("{STAGE} is on a read-only file system: mount it read-write"),
            _ if stage.no_exec => format!("binaries cannot run from {STAGE}: mount it without noexec"),
            None if self.is_install() => return self.check_writable(self.bin_dir()),
            None => format!("there is no {name} on this machine to replace: install it"),
            Some(path) if self.host.volume(&path).read_only => {
                format!("{path} is on a read-only file system: upgrade this machine to {wanted} with a new OS image")
            }
            Some(_) => return Ok(()),
        };
        Err(failed(Cause::PreflightFailed, message))
    }

    /// Checks that binaries can be installed in `directory`.
    pub(super) fn check_writable(&self, directory: &str) -> Result<(), JobResult> {
        let message = format!("{directory} is on a read-only file system: mount a writable one there");
        if self.host.volume(directory).read_only { Err(failed(Cause::PreflightFailed, message)) } else { Ok(()) }
    }

    async fn check_staged(&self, program: Program) -> Result<(), JobResult> {
        self.check_locations(program)?;
        let (Program { name, staged, .. }, wanted) = (program, &self.target.version);
        let message = match self.version(program, staged).await {
            version if self.is_target(&version) => return Ok(()),
            version if version.is_empty() => format!("the new {name} does not run: is it built for this architecture?"),
            version => format!("the new {name} reports {version}, not {wanted}: provide the correct file"),
        };
        Err(failed(Cause::PreflightFailed, message))
    }

    /// Checks that the file at `url` exists, without downloading it. Returns its size in bytes, or 0
    /// if that is unknown.
    pub(super) async fn probe(&self, url: &str) -> Result<u64, JobResult> {
        if url.starts_with('/') {
            let missing = || failed(Cause::PreflightFailed, format!("{url} does not exist"));
            return self.host.exists(url).then(|| self.host.size(url)).ok_or_else(missing);
        }
        if !self.host.has_program("curl") {
            if !self.host.has_program("wget") {
                return Err(failed(Cause::PreflightFailed, NO_DOWNLOAD_TOOL));
            }
            return self.run("wget", &[&WGET_PROBE[..], &[url]].concat()).await.map(|_| 0);
        }
        let headers = match self.run("curl", &[&CURL_PROBE[..], &["--head", url]].concat()).await {
            // Some servers do not allow HEAD.
            Err(JobResult::Failed(failure)) if failure.message.contains("returned error") => {
                let first_byte = ["--range", "0-0", "-o", "/dev/null", url];
                return self.run("curl", &[&CURL_PROBE[..], &first_byte].concat()).await.map(|_| 0);
            }
            outcome => outcome?,
        };
        // Earlier headers belong to redirects.
        let mut fields = headers.iter().filter_map(|line| line.split_once(':'));
        let length = fields.rfind(|(name, _)| name.eq_ignore_ascii_case("content-length"));
        Ok(length.and_then(|(_, bytes)| bytes.trim().parse().ok()).unwrap_or_default())
    }

    /// Checks whether `path` exists and has the digest of `file`.
    pub(super) async fn has_digest(&self, path: &str, file: &NamedFile) -> bool {
        self.host.sha256(path).await.is_ok_and(|found| found.eq_ignore_ascii_case(&file.sha256))
    }

    /// Downloads `file` to `path`. The file appears at `path` only after its digest has been
    /// verified.
    pub(super) async fn download(&self, file: &NamedFile, path: &str) -> Result<(), JobResult> {
        if self.has_digest(path, file).await {
            return Ok(());
        }
        let activity = format!("downloading {}", file.name);
        if file.url == FROM_SERVERS {
            let download = Box::pin(artifact::download(self.host, file, path, &self.job.stop, self.reporter));
            return self.deadline().interrupt(&activity, download).await;
        }
        // `PARTIAL` may be a link to a file that was installed from it.
        [path, PARTIAL].into_iter().try_for_each(|path| self.host.remove(path)).map_err(write_failure(STAGE))?;
        self.reporter.line(format!("[fetch] {}", file.name));
        let result = self.deadline().interrupt(&activity, Box::pin(self.download_and_verify(file, PARTIAL))).await;
        let result = result.and_then(|()| self.host.copy(PARTIAL, path, EntryKind::File).map_err(write_failure(path)));
        result.and(self.host.remove(PARTIAL).map_err(write_failure(PARTIAL)))
    }

    /// Downloads `file` to `path` and verifies its digest. After a failure, `path` may hold
    /// unverified data.
    pub(super) async fn download_and_verify(&self, file: &NamedFile, path: &str) -> Result<(), JobResult> {
        let NamedFile { name, url, sha256, .. } = file;
        let download = async {
            if url.starts_with('/') {
                self.run("cp", &[url, path]).await
            } else if self.host.has_program("curl") {
                self.run("curl", &[&CURL[..], &[path, "--globoff", url]].concat()).await
            } else if self.host.has_program("wget") {
                self.run("wget", &[&WGET[..], &[path, url]].concat()).await
            } else {
                Err(failed(Cause::PreflightFailed, NO_DOWNLOAD_TOOL))
            }
        };
        let bytes_max = if name.ends_with(".tar") { ARCHIVE_BYTES_MAX } else { PROGRAM_BYTES_MAX };
        let downloaded = limited(self.host, path, bytes_max, Box::pin(download)).await;
        // Override the diagnosed cause: its network causes refer to the cluster's API.
        if let Err(JobResult::Failed(failure)) = downloaded {
            let cause = if failure.cause == Cause::DiskFull { Cause::DiskFull } else { Cause::FilesNotWritten };
            return Err(failed(cause, format!("the file {name} could not be fetched: {}", failure.message)));
        }
        downloaded?;
        let found = self.host.sha256(path).await.map_err(write_failure(path))?;
        let message = format!("the file {name} has the SHA-256 {found}, not {sha256}: correct its URL or its digest");
        if found.eq_ignore_ascii_case(sha256) { Ok(()) } else { Err(failed(Cause::PreflightFailed, message)) }
    }

    /// Installs binaries staged by [`Self::stage_binaries`].
    pub(in crate::jobs) async fn install(&self, programs: &[Program]) -> Result<(), JobResult> {
        if !programs.is_empty() {
            self.deadline().check_before("installing the binaries")?;
        }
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
    pub(crate) async fn replace(&self, program: Program, with: &str) -> Result<(), JobResult> {
        self.install_file(with, &self.installed_path(program)).await
    }

    /// Atomically and durably creates or replaces `path` with the flushed file `with`.
    pub(super) async fn install_file(&self, with: &str, path: &str) -> Result<(), JobResult> {
        self.reporter.line(format!("[install] {path}"));
        self.host.copy(with, path, EntryKind::File).map_err(write_failure(path))?;
        // With SELinux, the file has the staging directory's label, which systemd may not execute.
        first_line(self.host, "restorecon", &[path]).await;
        Ok(())
    }
}
