//! Installs packages from the machine's own repositories, for `software: packages`: containerd, runc,
//! and what the Kubernetes packages depend on.

use muster_model::Cause;
use muster_model::release::versions::Series;

use super::{APT, CACHE, DEBIAN_VERSION, DNF_CACHE, Manager, NONINTERACTIVE_ENV};
use crate::instruction::JobKind;
use crate::jobs::update::Upgrade;
use crate::jobs::update::binaries::{self, KUBEADM, Program};
use crate::jobs::update::runtime::CHANGING;
use crate::jobs::{failed, map_failure_message, write_failure};
use crate::report::JobResult;

const RUNTIME_PACKAGES: [&str; 2] = ["containerd", "runc"];

/// Returns the newest version in the `lines` that start with `label`.
fn newest_version(lines: &[String], label: &str) -> Option<Series> {
    let labelled = lines.iter().filter(|line| line.trim_start().starts_with(label));
    labelled.filter_map(|line| line.split_whitespace().find_map(Series::of)).max()
}

impl Upgrade<'_> {
    /// Downloads the runtime's packages, or their newer versions during an upgrade. Returns whether the
    /// package manager may have something to install.
    pub(in super::super) async fn stage_runtime_packages(&self) -> Result<bool, JobResult> {
        let is_complete = RUNTIME_PACKAGES.iter().all(|name| self.host.has_program(name));
        let has_finished = self.is_install() && is_complete && self.read_checkpoint(CHANGING).is_none();
        if has_finished && self.check_installed_containerd().await.is_ok() {
            return Ok(false);
        }
        // A drained node installs what `prepare-update` has downloaded.
        if self.job.kind != JobKind::UpdateKubelet {
            let manager = self.manager(KUBEADM).await?;
            self.refresh_own_lists(manager).await?;
            let flag = if matches!(manager, Manager::Dnf(_)) { "--downloadonly" } else { "--download-only" };
            self.run_for_runtime(manager, &[flag]).await.map_err(|outcome| {
                let fix = "check the machine's own repositories, or use `software: bundle`";
                map_failure_message(outcome, |why| format!("containerd and runc cannot be downloaded ({why}): {fix}"))
            })?;
        }
        Ok(true)
    }

    /// Refreshes the lists from which [`Self::containerd_candidate`] answers.
    pub(in super::super) async fn refresh_runtime_lists(&self) -> Result<(), JobResult> {
        self.refresh_own_lists(self.manager(KUBEADM).await?).await
    }

    /// Returns the version of containerd that the package manager would install, or `None` if it names none.
    pub(in super::super) async fn containerd_candidate(&self) -> Result<Option<Series>, JobResult> {
        let (query, label) = match self.manager(KUBEADM).await? {
            Manager::Apt if self.run("apt-mark", &["showhold"]).await?.iter().any(|held| held == "containerd") => {
                (vec!["apt-cache", "policy"], "Installed:")
            }
            Manager::Apt => (vec!["apt-cache", "policy"], "Candidate:"),
            Manager::Dnf(program) => (vec![program, "-y", "-q", "list"], "containerd."),
            Manager::Zypper => (vec!["zypper", "--non-interactive", "info"], "Version"),
        };
        match self.run("env", &[&NONINTERACTIVE_ENV[..], &query, &["containerd"]].concat()).await {
            Err(JobResult::Failed(_)) => Ok(None),
            outcome => Ok(newest_version(&outcome?, label)),
        }
    }

    pub(in super::super) async fn install_runtime_packages(&self) -> Result<(), JobResult> {
        let installed = self.run_for_runtime(self.manager(KUBEADM).await?, &[]).await;
        installed.map_err(|it| map_failure_message(it, |why| format!("containerd was not installed: {why}")))?;
        // rpm does not fsync.
        self.host.sync_dirs(&["/usr/bin", "/var/lib"]).map_err(write_failure("/usr/bin"))
    }

    /// Installs the runtime's packages, or upgrades those that the user has not held or excluded.
    async fn run_for_runtime(&self, manager: Manager, flags: &[&str]) -> Result<(), JobResult> {
        let (verb, mut packages) = (if self.is_install() { "install" } else { "update" }, RUNTIME_PACKAGES.to_vec());
        let command = match manager {
            // `--reinstall` repairs a package whose unpacking was interrupted.
            Manager::Apt if self.is_install() => [&APT[..], &["--no-install-recommends", "--reinstall"]].concat(),
            Manager::Apt => {
                let held = self.run("apt-mark", &["showhold"]).await?;
                packages.retain(|name| !held.iter().any(|held| held == name));
                [&APT[..], &["--no-install-recommends", "--only-upgrade"]].concat()
            }
            Manager::Dnf(program) => [&[program], &DNF_CACHE[..], &[verb, "-y"]].concat(),
            Manager::Zypper => vec!["zypper", "--non-interactive", "--pkg-cache-dir", CACHE, verb],
        };
        self.make_cache()?;
        self.reporter.line(format!("$ {} install {}", command[0], [flags, &packages].concat().join(" ")));
        self.run("env", &[&NONINTERACTIVE_ENV[..], &command, flags, &packages].concat()).await.map(drop)
    }

    /// Refreshes the lists of the machine's own repositories. A failure is only reported, because an
    /// unrelated repository may cause it.
    async fn refresh_own_lists(&self, manager: Manager) -> Result<(), JobResult> {
        let command: &[&str] = match manager {
            Manager::Apt => &["apt-get", "update"],
            Manager::Zypper => &["zypper", "--non-interactive", "refresh"],
            Manager::Dnf(_) => return Ok(()),
        };
        match self.run("env", &[&NONINTERACTIVE_ENV[..], command].concat()).await {
            Err(JobResult::Failed(failure)) => {
                self.reporter.line(format!("[fetch] warning: `{}` failed: {}", command.join(" "), failure.message));
                Ok(())
            }
            outcome => outcome.map(drop),
        }
    }

    /// Installs the dependencies of `programs` that the cluster file's apt repository lacks, such as
    /// iptables. apt cannot use that repository together with the machine's own.
    pub(super) async fn install_dependencies(&self, programs: &[Program]) -> Result<(), JobResult> {
        let mut packages = Vec::new();
        for program in programs {
            let found = self.package_spec(Manager::Apt, *program).await;
            packages.push(found.map_err(|outcome| self.with_repository_advice(Manager::Apt, outcome))?);
        }
        let query: Vec<&str> =
            ["apt-cache", "depends", "--important"].into_iter().chain(packages.iter().map(String::as_str)).collect();
        let lines = self.run_with_repository(Manager::Apt, &query).await?;
        // A package that is neither installed nor in the repository appears as `Depends: <name>`.
        let mut names: Vec<&str> =
            lines.iter().filter_map(|line| line.split_once("Depends: <")?.1.strip_suffix('>')).collect();
        names.sort_unstable();
        names.dedup();
        if names.is_empty() {
            return Ok(());
        }
        self.satisfy(&names.join(", ")).await
    }

    /// Installs curl for the signing key at `url` during a first installation. A minimal Debian has
    /// neither curl nor wget.
    pub(super) async fn install_download_tool(&self, url: &str, manager: Manager) -> Result<(), JobResult> {
        let is_needed = !url.starts_with('/') && !["curl", "wget"].iter().any(|tool| self.host.has_program(tool));
        if is_needed && self.is_install() && manager == Manager::Apt {
            self.satisfy("curl, ca-certificates").await?;
        }
        Ok(())
    }

    /// Installs the comma-separated packages in `list` from the machine's own apt repositories.
    async fn satisfy(&self, list: &str) -> Result<(), JobResult> {
        self.refresh_own_lists(Manager::Apt).await?;
        self.reporter.line(format!("$ apt-get satisfy {list}"));
        let command = [&NONINTERACTIVE_ENV[..], &["apt-get", "satisfy"], &APT[2..], &["--no-install-recommends", list]];
        self.run("env", &command.concat()).await.map(drop).map_err(|outcome| {
            let fix = "check the machine's own repositories";
            map_failure_message(outcome, |why| format!("the Kubernetes packages need {list} ({why}): {fix}"))
        })
    }

    /// Installs `packages` from the machine's own repositories. Removes none, and upgrades only what they need.
    pub(in crate::jobs) async fn install_own_packages(&self, packages: &[&str]) -> Result<(), JobResult> {
        let manager = self.host.exists(DEBIAN_VERSION).then_some(Manager::Apt).or_else(|| self.rpm_manager());
        let manager = manager
            .ok_or_else(|| failed(Cause::PreflightFailed, "this machine has none of apt, dnf, yum and zypper"))?;
        let command = match manager {
            // Without the last option, apt reads an unknown name as a regular expression.
            Manager::Apt => {
                [&APT[..4], &APT[6..], &["--no-install-recommends", "-oAPT::Cmd::Pattern-Only=true"]].concat()
            }
            Manager::Dnf(program) => vec![program, "install", "-y"],
            Manager::Zypper => vec!["zypper", "--non-interactive", "install", "--no-recommends"],
        };
        self.refresh_own_lists(manager).await?;
        self.reporter.line(format!("$ {} install {}", command[0], packages.join(" ")));
        self.run("env", &[&NONINTERACTIVE_ENV[..], &command, packages].concat()).await?;
        // rpm does not fsync.
        self.host.sync_dirs(&["/usr/bin", "/var/lib"]).map_err(write_failure("/usr/bin"))
    }

    /// Holds the Kubernetes packages, so that a system upgrade does not change their version. dnf and
    /// zypper have no lock that a later upgrade could override.
    pub(in crate::jobs) async fn hold_packages(&self) -> Result<(), JobResult> {
        if !self.uses_files() && self.manager(KUBEADM).await? == Manager::Apt {
            self.run("apt-mark", &[&["hold"], &binaries::ALL.map(|program| program.name)[..]].concat()).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn candidate_is_read_from_the_output_of_each_package_manager() {
        let apt =
            "containerd:\n  Installed: 1.6.20~ds1-1\n  Candidate: 1.7.24~ds1-6\n  Version table:\n     2.1.9+ds1-1 100";
        let dnf =
            "Installed packages\ncontainerd.x86_64 1.6.20-1 @System\nAvailable packages\ncontainerd.x86_64 1.7.24-1 os";
        let zypper = "Name           : containerd\nVersion        : 1.7.24-1\nInstalled Size : 90.1 MiB";
        for (output, label) in [(apt, "Candidate:"), (dnf, "containerd."), (zypper, "Version")] {
            let lines: Vec<String> = output.lines().map(str::to_owned).collect();
            assert_eq!(newest_version(&lines, label), Some(Series(1, 7)), "{output}");
        }
    }
}
