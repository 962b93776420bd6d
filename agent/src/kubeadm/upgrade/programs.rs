//! kubeadm, kubelet and kubectl of the next version: from files that an operator named, or else
//! from the machine's packages. They lie in the stage until their job installs them.

use muster_cluster::upgrade::NamedFile;

use super::download_limit::{ARCHIVE_BYTES_MAX, PROGRAM_BYTES_MAX, limited};
use super::notes::STAGE;
use super::{Upgrade, failed, unwritten};
use crate::host::EntryKind;
use crate::kubeadm::Cause;
use crate::kubeadm::preflight::first_line;
use crate::report::Ended;

/// One of the three programs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Program {
    /// Its name, which is that of its package too.
    pub(super) name: &'static str,
    /// Where it lies once its package is unpacked into the stage.
    pub(super) staged: &'static str,
    /// The arguments with which it prints its version, as the last word of the first line.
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

/// A download whose digest is not verified yet.
pub(super) const PARTIAL: &str = "/var/lib/muster-upgrade/download";

/// curl gives up on a server that sends less than a byte a second for a minute.
const CURL: [&str; 8] = ["-fsSL", "--retry", "5", "--connect-timeout", "20", "--speed-time", "60", "-o"];
const WGET: [&str; 6] = ["-q", "-t", "5", "-T", "60", "-O"];

/// Whether a file is for this machine's processor, by the kernel's name for it or by Go's.
fn is_for_this_processor(file: &NamedFile) -> bool {
    let own = std::env::consts::ARCH;
    file.architecture.is_empty()
        || file.architecture == own
        || [("x86_64", "amd64"), ("aarch64", "arm64")].contains(&(own, file.architecture.as_str()))
}

impl Upgrade<'_> {
    /// The named files that are for this machine.
    pub(super) fn files(&self) -> impl Iterator<Item = &NamedFile> {
        let is_for_role = |file: &&NamedFile| self.target.control_plane || !file.control_planes_only;
        self.target.files.iter().filter(|file| is_for_this_processor(file)).filter(is_for_role)
    }

    /// Once one program is named as a file, no package is touched.
    pub(super) fn uses_files(&self) -> bool {
        self.target.files.iter().any(|file| ALL.iter().any(|program| program.name == file.name))
    }

    /// Whether a version that a program or a Node says is the one to go to. A distribution's build
    /// may add to it.
    pub(super) fn is_target(&self, version: &str) -> bool {
        version.strip_prefix(&self.target.version).is_some_and(|rest| rest.is_empty() || rest.starts_with('+'))
    }

    /// What the program at `path` says is its version; empty if it does not run.
    async fn version(&self, program: Program, path: &'static str) -> String {
        first_line(self.host, path, program.version).await.rsplit(' ').next().unwrap_or_default().to_owned()
    }

    pub(super) async fn is_installed(&self, program: Program) -> bool {
        self.is_target(&self.version(program, program.name).await)
    }

    /// What to call for the next version of a program that [`Self::get`] has got.
    pub(super) async fn next(&self, program: Program) -> &'static str {
        if self.is_installed(program).await { program.name } else { program.staged }
    }

    /// Stages those of these programs that are not installed in the next version, and gives them.
    /// kubectl is optional: it is skipped if it is not installed, or has no file or package.
    pub(super) async fn get(&self, programs: &[Program]) -> Result<Vec<Program>, Ended> {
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
                        let message = format!("the named files have no {name} for {processor}: add it to them");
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
        self.host.synchronise(&[STAGE]).map_err(unwritten(STAGE))?;
        Ok(wanted)
    }

    async fn check_staged(&self, program: Program) -> Result<(), Ended> {
        let (Program { name, staged, .. }, wanted) = (program, &self.target.version);
        let place = self.host.program_path(name).unwrap_or_default();
        let message = match self.version(program, staged).await {
            _ if self.host.volume(STAGE).no_exec => format!("no program can run in {STAGE}: mount it without noexec"),
            _ if place.is_empty() => format!("there is no {name} on this machine to replace: install it"),
            _ if self.host.volume(&place).read_only => {
                format!("{place} is on a read-only file system: give this machine {wanted} by a new image")
            }
            version if self.is_target(&version) => return Ok(()),
            version if version.is_empty() => format!("the new {name} does not run: is it for this processor?"),
            version => format!("the new {name} says {version}, not {wanted}: name the right file"),
        };
        Err(failed(Cause::PreflightFailed, message))
    }

    /// Makes `path` a file with the named digest. Nothing else is ever at that path.
    pub(super) async fn download(&self, file: &NamedFile, path: &str) -> Result<(), Ended> {
        if self.host.sha256(path).await.is_ok_and(|found| found.eq_ignore_ascii_case(&file.sha256)) {
            return Ok(());
        }
        // The second may be a link to a file that was installed from it.
        [path, PARTIAL].into_iter().try_for_each(|path| self.host.remove(path)).map_err(unwritten(STAGE))?;
        self.feed.line(format!("[fetch] {}", file.name));
        let result = self.download_and_verify(file).await;
        let result = result.and_then(|()| self.host.copy(PARTIAL, path, EntryKind::File).map_err(unwritten(path)));
        result.and(self.host.remove(PARTIAL).map_err(unwritten(PARTIAL)))
    }

    async fn download_and_verify(&self, NamedFile { name, url, sha256, .. }: &NamedFile) -> Result<(), Ended> {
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
        let got = limited(self.host, PARTIAL, bytes_max, Box::pin(download)).await;
        // The causes that are read off such an error speak of the cluster's API.
        if let Err(Ended::Failed(failure)) = got {
            let cause = if failure.cause == Cause::DiskFull { Cause::DiskFull } else { Cause::FilesNotWritten };
            return Err(failed(cause, format!("the file {name} could not be fetched: {}", failure.message)));
        }
        got?;
        let found = self.host.sha256(PARTIAL).await.map_err(unwritten(PARTIAL))?;
        let message = format!("the file {name} has the SHA-256 {found}, not {sha256}: correct its URL or its digest");
        if found.eq_ignore_ascii_case(sha256) { Ok(()) } else { Err(failed(Cause::PreflightFailed, message)) }
    }

    /// Installs programs that [`Self::get`] has just staged.
    pub(super) async fn install(&self, programs: &[Program]) -> Result<(), Ended> {
        self.install_packages(programs).await?;
        for program in programs {
            // With packages, this is a program that hides its package's in the PATH.
            if !self.is_installed(*program).await {
                self.replace(*program, program.staged).await?;
            }
        }
        Ok(())
    }

    /// Replaces the installed program by the file `with`, at once.
    pub(super) async fn replace(&self, program: Program, with: &str) -> Result<(), Ended> {
        let path = self.host.program_path(program.name).unwrap_or_else(|| format!("/usr/bin/{}", program.name));
        self.feed.line(format!("[install] {path}"));
        self.host.copy(with, &path, EntryKind::File).map_err(unwritten(&path))?;
        // With SELinux it has the label of the stage, which systemd may not run.
        first_line(self.host, "restorecon", &[&path]).await;
        Ok(())
    }
}
