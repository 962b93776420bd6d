//! Installs exact package versions with the machine's package manager, which verifies their
//! signatures. The agent never changes a machine's own repositories.

mod distribution;
mod openpgp;
mod repository;

use muster_model::Cause;
use muster_model::enums::SoftwareSource;
use muster_model::release::minor;
use tokio::time::Instant;

use super::binaries::{KUBEADM, Program};
use super::checkpoint::STAGE;
use super::runtime::CHANGING;
use super::{OUTAGE_TIMEOUT, Upgrade};
use crate::host::EntryKind;
use crate::host::commands::output;
use crate::jobs::{failed, map_failure_message, write_failure};
use crate::report::JobResult;

/// The package manager's download cache.
const CACHE: &str = "/var/lib/muster-upgrade/packages";
/// The name of the checkpoint that lists the packages on hold in apt.
const HELD: &str = "held";
/// A file that Debian and its derivatives have. Other distributions may have apt without using it.
const DEBIAN_VERSION: &str = "/etc/debian_version";

/// Environment variables that disable prompts and automatic service restarts.
const NONINTERACTIVE_ENV: [&str; 3] = ["DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1", "LC_ALL=C"];
/// The apt install command. It allows held packages, because the Kubernetes documentation
/// recommends holding them.
const APT: [&str; 8] = [
    "apt-get",
    "install",
    "--yes",
    "--no-remove",
    "--allow-change-held-packages",
    "-oDir::Cache::archives=/var/lib/muster-upgrade/packages",
    "-oDPkg::Lock::Timeout=300",
    "-oDpkg::Options::=--force-confold",
];
/// The dnf and yum arguments. The Kubernetes documentation recommends excluding its packages from
/// updates; these arguments override that exclusion for one command.
const DNF: [&str; 4] = ["--setopt=exclude=", "--setopt=*.exclude=", "install", "-y"];
/// The dnf and yum arguments that keep downloads in [`CACHE`].
const DNF_CACHE: [&str; 2] = ["--setopt=keepcache=1", "--setopt=cachedir=/var/lib/muster-upgrade/packages"];
/// The argument that makes dnf 4 copy the packages of a `file://` repository, which it does not cache.
const DNF_COPY: &str = "--setopt=destdir=/var/lib/muster-upgrade/packages/local";
const ZYPPER: [&str; 5] = ["zypper", "--non-interactive", "--pkg-cache-dir", CACHE, "install"];
/// The dnf and yum arguments that list packages from fresh metadata.
const DNF_LIST: [&str; 7] = [
    "--setopt=exclude=",
    "--setopt=*.exclude=",
    "--setopt=*.metadata_expire=0",
    "-y",
    "-q",
    "list",
    // dnf 5 accepts this only after the command.
    "--showduplicates",
];
/// A shell script that unpacks the RPM `$1` into the directory `$2`. rpm has no such command, and a
/// machine may lack either cpio or tar.
const UNPACK_RPM: &str = r#"cd "$2" && if command -v cpio >/dev/null; then rpm2cpio "$1" | cpio -idmu; else rpm2archive - <"$1" | tar -xz; fi"#;

/// A package manager.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Manager {
    Apt,
    /// `dnf` or `yum`.
    Dnf(&'static str),
    Zypper,
}

impl Upgrade<'_> {
    /// Returns the package manager that installed `program`, if one did.
    pub(super) async fn installer_of(&self, program: Program) -> Option<Manager> {
        let name = program.name;
        if !output(self.host, "dpkg-query", &["--show", "--showformat=${Version}", name]).await.concat().is_empty() {
            return Some(Manager::Apt);
        }
        let is_rpm = !output(self.host, "rpm", &["--query", name]).await.is_empty();
        self.rpm_manager().filter(|_| is_rpm)
    }

    fn rpm_manager(&self) -> Option<Manager> {
        let found = ["dnf", "yum", "zypper"].into_iter().find(|manager| self.host.has_program(manager))?;
        Some(if found == "zypper" { Manager::Zypper } else { Manager::Dnf(found) })
    }

    /// Detects the package manager for `program`: the one that installed it, or the machine's own if
    /// the pool has the agent install packages.
    pub(super) async fn manager(&self, program: Program) -> Result<Manager, JobResult> {
        let (name, installer) = (program.name, self.installer_of(program).await);
        let (found, message) = if self.target.software == Some(SoftwareSource::Packages) {
            let apt = self.host.exists(DEBIAN_VERSION).then_some(Manager::Apt);
            let message = "this machine has none of apt, dnf, yum and zypper: use `software: bundle`".to_owned();
            (installer.or(apt).or_else(|| self.rpm_manager()), message)
        } else {
            (
                installer,
                format!(
                    "{name} was not installed from a package called {name}: provide its binary with --binaries-url or --files"
                ),
            )
        };
        found.ok_or_else(|| failed(Cause::PreflightFailed, message))
    }

    /// Runs the package manager command line `command` non-interactively. Uses the package
    /// repository from the cluster file, if one is configured.
    async fn run_with_repository(&self, manager: Manager, command: &[&str]) -> Result<Vec<String>, JobResult> {
        let options = Box::pin(self.configure_repository(manager)).await?;
        let mut words = [&NONINTERACTIVE_ENV[..], command].concat();
        let after_program = NONINTERACTIVE_ENV.len() + 1;
        words.splice(after_program..after_program, options.iter().map(String::as_str));
        self.run("env", &words).await
    }

    /// Returns the package specifier for the target version of `program`, in `manager`'s syntax.
    async fn package_spec(&self, manager: Manager, program: Program) -> Result<String, JobResult> {
        let (name, version) = (program.name, self.target.version.trim_start_matches('v'));
        match manager {
            Manager::Dnf(_) => return Ok(format!("{name}-{version}")),
            Manager::Zypper => return Ok(format!("{name}={version}")),
            Manager::Apt => {}
        }
        let find = async || {
            // Lines look like `kubeadm | 1.34.3-1.1 | SOURCE`, newest first.
            let lines = self.run_with_repository(manager, &["apt-cache", "madison", name]).await?;
            let mut listed = lines.iter().filter_map(|line| line.split('|').nth(1)).map(str::trim);
            let found = listed.find(|listed| listed.rsplit_once('-').map_or(*listed, |(of, _)| of) == version);
            Ok::<_, JobResult>(found.map(|found| format!("{name}={found}")))
        };
        if let Some(found) = find().await? {
            return Ok(found);
        }
        // This fails if any repository is unreachable, even an unrelated one.
        let update_error = match self.run_with_repository(manager, &["apt-get", "update"]).await {
            Err(JobResult::Failed(failure)) => format!(" (apt-get update: {})", failure.message),
            outcome => outcome.map(|_| String::new())?,
        };
        find()
            .await?
            .ok_or_else(|| failed(Cause::PreflightFailed, format!("apt has no {name} {version}{update_error}")))
    }

    async fn run_package_manager(
        &self,
        manager: Manager,
        flags: &[&str],
        programs: &[Program],
    ) -> Result<Vec<String>, JobResult> {
        let mut packages = Vec::new();
        for program in programs {
            packages.push(self.package_spec(manager, *program).await?);
        }
        self.run_install(manager, flags, &packages).await
    }

    async fn run_install(
        &self,
        manager: Manager,
        flags: &[&str],
        packages: &[String],
    ) -> Result<Vec<String>, JobResult> {
        let command = match manager {
            // A new machine may have a newer version, or one whose unpacking was interrupted.
            Manager::Apt if self.is_install() => [&APT[..], &["--allow-downgrades", "--reinstall"]].concat(),
            Manager::Apt => APT.to_vec(),
            Manager::Dnf(program) => [&[program], &DNF_CACHE[..], &DNF].concat(),
            Manager::Zypper if self.is_install() => [&ZYPPER[..], &["--oldpackage"]].concat(),
            Manager::Zypper => ZYPPER.to_vec(),
        };
        self.reporter.line(format!(
            "$ {} install {}",
            command[0],
            [flags.join(" "), packages.join(" ")].join(" ").trim()
        ));
        let packages: Vec<&str> = packages.iter().map(String::as_str).collect();
        self.run_with_repository(manager, &[&command[..], flags, &packages].concat()).await
    }

    /// Appends advice on configuring the package repository to the error message of `outcome`, a
    /// failed package lookup or download.
    fn with_repository_advice(&self, manager: Manager, outcome: JobResult) -> JobResult {
        let minor = minor(&self.target.version).unwrap_or_default();
        let is_signature =
            |why: &str| ["signed", "signature", "signing key", "gpg"].iter().any(|it| why.to_lowercase().contains(it));
        let advice = match self.repository_url(manager) {
            Some(_) if matches!(&outcome, JobResult::Failed(failure) if is_signature(&failure.message)) => {
                "Check spec.kubernetes.packageRepository.signingKey, and the machine's clock. If the key has been \
                 extended, name a file with both copies of it"
                    .to_owned()
            }
            Some(url) => format!("Check spec.kubernetes.packageRepository, which selects {url}"),
            None => format!(
                "Each minor version has its own repository: set spec.kubernetes.packageRepository, add the v1.{minor} \
                 repository on this machine, or provide binaries with --files"
            ),
        };
        map_failure_message(outcome, |why| format!("{}. {advice}", why.trim_end_matches('.')))
    }

    /// Explains the failed `outcome` of a lookup or download of `programs`.
    async fn explain(&self, manager: Manager, programs: &[Program], outcome: JobResult) -> JobResult {
        let may_be_held = manager == Manager::Apt && matches!(outcome, JobResult::Failed(_));
        let held = if may_be_held { self.held_dependencies(programs).await } else { Vec::new() };
        if held.is_empty() {
            return self.with_repository_advice(manager, outcome);
        }
        let (version, names) = (&self.target.version, held.join(" "));
        let message =
            format!("Kubernetes {version} needs newer versions of held packages: run `apt-mark unhold {names}`");
        failed(Cause::PreflightFailed, message)
    }

    /// Returns the held packages that `programs` need in another version. apt moves only those that a command names.
    async fn held_dependencies(&self, programs: &[Program]) -> Vec<String> {
        let mut held = output(self.host, "apt-mark", &["showhold"]).await;
        held.retain(|name| super::binaries::ALL.iter().all(|program| program.name != name));
        if !held.is_empty() {
            let simulated =
                Box::pin(self.run_package_manager(Manager::Apt, &["--simulate", "--ignore-hold"], programs));
            let steps = simulated.await.unwrap_or_default();
            held.retain(|name| steps.iter().any(|step| step.starts_with(&format!("Inst {name} "))));
        }
        held
    }

    /// Checks that the packages of `programs` are available. Downloads only package lists.
    pub(super) async fn check_packages(&self, programs: &[Program]) -> Result<(), JobResult> {
        let Some(first) = programs.first() else { return Ok(()) };
        let manager = self.manager(*first).await?;
        let found = match manager {
            Manager::Apt => Box::pin(self.check_deb_packages(programs)).await,
            Manager::Dnf(_) | Manager::Zypper => Box::pin(self.check_rpm_packages(manager, programs)).await,
        };
        let Err(outcome) = found else { return Ok(()) };
        Err(Box::pin(self.explain(manager, programs, outcome)).await)
    }

    async fn check_deb_packages(&self, programs: &[Program]) -> Result<(), JobResult> {
        // Cached lists would hide an unreachable repository or a wrong key.
        if self.target.package_repository.is_some() {
            self.run_with_repository(Manager::Apt, &["apt-get", "update"]).await?;
        }
        self.run_package_manager(Manager::Apt, &["--simulate"], programs).await.map(drop)
    }

    async fn check_rpm_packages(&self, manager: Manager, programs: &[Program]) -> Result<(), JobResult> {
        let mut packages = Vec::new();
        for program in programs {
            packages.push(self.package_spec(manager, *program).await?);
        }
        let packages: Vec<&str> = packages.iter().map(String::as_str).collect();
        let command = match (manager, self.repository_url(manager)) {
            (Manager::Dnf(program), _) => [&[program], &DNF_LIST[..], &packages].concat(),
            // zypper reads no metadata until the key is imported, which a check must not do.
            (_, Some(url)) => {
                Box::pin(self.configure_repository(manager)).await?;
                let index = format!("{}/repodata/repomd.xml", url.trim_start_matches("file://").trim_end_matches('/'));
                return self.probe(&index).await.map(drop);
            }
            (_, None) => {
                self.refresh_zypper().await;
                [&["zypper", "--non-interactive", "search", "--match-exact"][..], &packages].concat()
            }
        };
        let lines = self.run_with_repository(manager, &command).await?;
        // Both commands succeed if they find any of the packages.
        let is_listed =
            |program: &&Program| lines.iter().any(|line| line.split([' ', '.', '|']).any(|word| word == program.name));
        let Some(Program { name, .. }) = programs.iter().find(|program| !is_listed(program)) else { return Ok(()) };
        let version = self.target.version.trim_start_matches('v');
        Err(failed(Cause::PreflightFailed, format!("{} has no {name} {version}", command[0])))
    }

    /// Refreshes zypper's package lists. A failure is ignored, because an unrelated repository may
    /// cause it.
    async fn refresh_zypper(&self) {
        drop(self.run_with_repository(Manager::Zypper, &["zypper", "--non-interactive", "refresh"]).await);
    }

    /// Downloads the packages of `programs` and their dependencies, and unpacks them into the
    /// upgrade's staging directory.
    pub(super) async fn download_packages(&self, programs: &[Program]) -> Result<(), JobResult> {
        let Some(first) = programs.first() else { return Ok(()) };
        let manager = self.manager(*first).await?;
        self.make_cache()?;
        if manager == Manager::Apt && self.is_install() && self.target.package_repository.is_some() {
            Box::pin(self.install_dependencies(programs)).await?;
        }
        // The package lists may predate the version. apt's are refreshed only if they lack it.
        if manager == Manager::Zypper {
            self.refresh_zypper().await;
        }
        let flags: &[&str] = match manager {
            Manager::Dnf(_) => &["--downloadonly", "--setopt=*.metadata_expire=0"],
            Manager::Apt | Manager::Zypper => &["--download-only"],
        };
        if let Err(outcome) = self.run_package_manager(manager, flags, programs).await {
            return Err(Box::pin(self.explain(manager, programs, outcome)).await);
        }
        if manager == Manager::Apt && !self.is_install() && programs.contains(&KUBEADM) {
            let steps = self.run_package_manager(manager, &["--simulate"], &[KUBEADM]).await?;
            if steps.iter().any(|step| step.starts_with("Inst kubelet ")) {
                let message =
                    "this kubeadm package would also upgrade the kubelet too early: provide binaries with --files";
                return Err(failed(Cause::PreflightFailed, message));
            }
        }
        if matches!(manager, Manager::Dnf(_)) && programs.iter().any(|it| self.find_package(CACHE, it.name).is_none()) {
            self.run_package_manager(manager, &["--downloadonly", DNF_COPY], programs).await?;
        }
        for Program { name, staged, .. } in programs {
            let Some(file) = self.find_package(CACHE, name) else {
                let message = format!("no {name} package was downloaded: it is already installed or version-locked");
                return Err(failed(Cause::PreflightFailed, message));
            };
            self.host.remove(staged).map_err(write_failure(staged))?;
            match manager {
                Manager::Apt => self.run("dpkg-deb", &["--extract", &file, STAGE]).await?,
                _ => self.run("sh", &["-c", UNPACK_RPM, "sh", &file, STAGE]).await?,
            };
        }
        Ok(())
    }

    /// Installs crictl, which Muster's advice uses, and on which newer kubeadm packages do not depend.
    /// A failure is only reported, because the node works without it.
    pub(in crate::jobs) async fn install_crictl(&self) -> Result<(), JobResult> {
        if self.uses_files() || self.host.has_program("crictl") {
            return Ok(());
        }
        self.make_cache()?;
        match self.run_install(self.manager(KUBEADM).await?, &[], &["cri-tools".to_owned()]).await {
            Err(JobResult::Failed(failure)) => {
                self.reporter.line(format!("[install] warning: cri-tools was not installed: {}", failure.message));
                Ok(())
            }
            Err(stopped) => Err(stopped),
            // rpm does not fsync.
            Ok(_) => self.host.sync_dirs(&["/usr/bin", "/var/lib"]).map_err(write_failure("/usr/bin")),
        }
    }

    fn make_cache(&self) -> Result<(), JobResult> {
        self.host.write_atomic(&format!("{CACHE}/partial/.made"), 0o600, b"").map_err(write_failure(CACHE))
    }

    /// Configures the packages of a dpkg run that a job may have left interrupted. apt refuses to work
    /// until then.
    pub(in crate::jobs) async fn finish_interrupted_dpkg(&self) -> Result<(), JobResult> {
        let uses_apt = self.target.software == Some(SoftwareSource::Packages) && self.host.exists(DEBIAN_VERSION);
        let has_begun = self.is_install() || self.read_checkpoint(CHANGING).is_some();
        if !(uses_apt && has_begun) && self.read_checkpoint(HELD).is_none() {
            return Ok(());
        }
        self.configure_pending_packages().await
    }

    /// Configures the packages that dpkg has only unpacked.
    pub(in crate::jobs) async fn configure_pending_packages(&self) -> Result<(), JobResult> {
        let configure = [&NONINTERACTIVE_ENV[..], &["dpkg", "--force-confold", "--configure", "--pending"]].concat();
        let started_at = Instant::now();
        // dpkg may also still be running.
        while let Err(JobResult::Failed(failure)) = self.run("env", &configure).await {
            self.pause(started_at, OUTAGE_TIMEOUT, failure.cause, &failure.message).await?;
        }
        Ok(())
    }

    /// Searches `dir` recursively for the target version's package file of `name`.
    fn find_package(&self, dir: &str, name: &str) -> Option<String> {
        let version = self.target.version.trim_start_matches('v');
        let is_it = |file: &str| {
            [('_', ".deb"), ('-', ".rpm")]
                .iter()
                .any(|(between, end)| file.starts_with(&format!("{name}{between}{version}")) && file.ends_with(end))
        };
        self.host.entries(dir).ok()?.into_iter().filter(|entry| entry.name != "partial").find_map(|entry| {
            let path = format!("{dir}/{}", entry.name);
            if entry.kind == EntryKind::File {
                is_it(&entry.name).then_some(path)
            } else {
                self.find_package(&path, name)
            }
        })
    }

    /// Installs the packages of `programs`, then restores any `apt-mark hold` that the installation
    /// removed. Does nothing if the user provided the binaries as files.
    pub(super) async fn install_packages(&self, programs: &[Program]) -> Result<(), JobResult> {
        if self.uses_files() {
            return Ok(());
        }
        self.finish_interrupted_dpkg().await?;
        let mut installed = Ok(());
        if let Some(first) = programs.first() {
            let manager = self.manager(*first).await?;
            if manager == Manager::Apt {
                self.write_checkpoint(HELD, &self.run("apt-mark", &["showhold"]).await?)?;
            }
            installed = self.run_package_manager(manager, &[], programs).await.map(drop);
        }
        let held = self.read_checkpoint(HELD).unwrap_or_default();
        if !held.is_empty() {
            let arguments: Vec<&str> = ["hold"].into_iter().chain(held.iter().map(String::as_str)).collect();
            installed = installed.and(self.run("apt-mark", &arguments).await.map(drop));
        }
        installed
            .map_err(|outcome| map_failure_message(outcome, |why| format!("the packages were not installed: {why}")))?;
        // rpm does not fsync.
        self.host.sync_dirs(&["/usr/bin", "/var/lib"]).map_err(write_failure("/usr/bin"))?;
        self.delete_checkpoint(HELD)
    }
}
