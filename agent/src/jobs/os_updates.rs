//! Resolves, downloads and installs exact versions of OS packages with apt or dnf, and counts the
//! pending updates. See docs/clusters/os-updates.md.
//!
//! To get exactly a canary's versions, a machine hides all others from its package manager and runs an
//! ordinary upgrade. The package manager thus still decides what the machine needs, and honours its holds.

mod apt;
mod dnf;

use std::collections::BTreeMap;
use std::sync::PoisonError;
use std::time::Duration;

use muster_model::Cause;
use muster_model::enums::OsUpdates;
use muster_model::maintenance::patch::Package;
use tokio_util::sync::CancellationToken;

use crate::host::{Call, Exit, Host, change_hash};
use crate::jobs::kubeadm::{Kubeadm, Scrubber};
use crate::jobs::{JobReporter, failed, reboot};
use crate::report::JobResult;

/// The directory with one patch's downloads. It is deleted once they are installed.
pub(super) const DOWNLOADS: &str = "/var/lib/muster-patch/downloads";

/// The packages that only a Kubernetes upgrade changes.
const KUBERNETES: [&str; 5] = ["kubeadm", "kubelet", "kubectl", "kubernetes-cni", "cri-tools"];
/// Environment variables that disable prompts, translations and needrestart's restarts.
const ENVIRONMENT: [&str; 3] = ["DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1", "LC_ALL=C"];
/// The timeout for a package manager in a job.
const JOB_TIMEOUT: Duration = Duration::from_secs(40 * 60);
/// The timeout for a package manager that counts the pending updates from its cached lists.
const COUNT_TIMEOUT: Duration = Duration::from_secs(2 * 60);
/// The maximum number of output lines that are parsed. A list of all installed packages is far shorter.
const LINES_MAX: usize = 100_000;
/// The maximum number of packages or output lines that an error quotes.
const QUOTED_MAX: usize = 6;

#[derive(Clone, Copy)]
enum Manager {
    Apt,
    Dnf,
}

impl Manager {
    fn of(host: &dyn Host) -> Option<Self> {
        // Other distributions may have apt without using it.
        let apt = host.exists("/etc/debian_version").then_some(Self::Apt);
        apt.or_else(|| host.has_program("dnf").then_some(Self::Dnf))
    }

    /// Checks whether the package manager has ever downloaded its package lists.
    fn has_lists(self, host: &dyn Host) -> bool {
        match self {
            Self::Apt => host.files(apt::LISTS).unwrap_or_default().iter().any(|name| name.contains("_Packages")),
            Self::Dnf => !dnf::caches(host).is_empty(),
        }
    }
}

/// The machine's package manager.
pub(super) struct Packages<'a> {
    host: &'a dyn Host,
    manager: Manager,
    stop: CancellationToken,
    /// The job's reporter, or `None` outside a job.
    reporter: Option<&'a JobReporter>,
}

/// The updates of a machine that may install only soaked versions.
pub(super) struct SoakedUpdates {
    /// The newest soaked versions that the machine can get, with what they depend on.
    pub(super) versions: Vec<Package>,
    /// The newest versions of the packages with updates, of which it gets none.
    pub(super) withheld: Vec<Package>,
}

/// Checks whether `packages` has a version of the package of `other`.
fn has_package(packages: &[Package], other: &Package) -> bool {
    packages.iter().any(|it| it.name == other.name && it.architecture == other.architecture)
}

/// Checks whether `updates` has a package that is not among the canary's `versions`.
pub(super) fn has_others(updates: &[Package], versions: &[Package]) -> bool {
    updates.iter().any(|update| versions.iter().all(|package| package.name != update.name))
}

fn words(text: &str) -> Vec<String> {
    text.split(' ').map(str::to_owned).collect()
}

/// Names the first of `packages` with their versions. Returns `None` if there are none.
pub(super) fn list<'a>(packages: impl Iterator<Item = &'a Package>) -> Option<String> {
    let mut names: Vec<String> = packages.map(|it| format!("{} {}", it.name, it.version)).collect();
    if names.len() > QUOTED_MAX {
        let more = names.split_off(QUOTED_MAX).len();
        names.push(format!("and {more} more"));
    }
    (!names.is_empty()).then(|| names.join(", "))
}

/// Fails if there are any `packages`. The error names them between `problem` and `fix`.
fn refuse<'a>(packages: impl Iterator<Item = &'a Package>, problem: &str, fix: &str) -> Result<(), JobResult> {
    list(packages).map_or(Ok(()), |names| Err(failed(Cause::PreflightFailed, format!("{problem} {names}: {fix}"))))
}

/// Returns the lines of a package manager's output that explain its failure.
fn error_lines(lines: &[String]) -> String {
    let starts = ["E: ", "Err:", "dpkg: error", "Error", "Transaction failed", "Failed"];
    // dnf 4 names an unsigned package before its error.
    let is_error = |line: &String| starts.iter().any(|start| line.starts_with(start)) || line.ends_with("not signed");
    let first = lines.iter().position(is_error);
    let rest = lines.iter().skip(first.unwrap_or(lines.len().saturating_sub(QUOTED_MAX)));
    let quoted = rest.map(|line| Scrubber::default().foreign_line(line.trim())).filter(|line| !line.is_empty());
    quoted.take(QUOTED_MAX).collect::<Vec<_>>().join(" ")
}

impl<'a> Packages<'a> {
    /// Detects the package manager for a job. Fails if the machine has neither apt nor dnf.
    pub(super) fn new(
        host: &'a dyn Host,
        stop: &CancellationToken,
        reporter: &'a JobReporter,
    ) -> Result<Self, JobResult> {
        let message = "OS updates need apt or dnf: update this machine with its own tools";
        let manager = Manager::of(host).ok_or_else(|| failed(Cause::PreflightFailed, message))?;
        Ok(Self { host, manager, stop: stop.clone(), reporter: Some(reporter) })
    }

    pub(super) fn log(&self, line: &str) {
        self.reporter.into_iter().for_each(|it| it.line(format!("[patch] {}", Scrubber::default().foreign_line(line))));
    }

    /// Runs `command` non-interactively, and returns all lines that it prints.
    async fn run(&self, command: Vec<String>) -> Result<Vec<String>, JobResult> {
        let (program, mut lines) = (command.first().cloned().unwrap_or_default(), Vec::new());
        let limit = if self.reporter.is_some() { JOB_TIMEOUT } else { COUNT_TIMEOUT };
        let mut call = Call { stop: self.stop.clone(), ..Call::new("env", &ENVIRONMENT, limit) };
        call.arguments.extend(command);
        let output =
            self.host.run(call, &mut |line| lines.extend((lines.len() < LINES_MAX).then(|| line.to_owned()))).await;
        match output.map_err(|error| failed(Cause::Unknown, format!("{program} could not be run: {error}")))?.exit {
            Exit::Code(Some(0)) => Ok(lines),
            Exit::Stopped => Err(JobResult::Stopped),
            Exit::TimedOut => Err(failed(Cause::TimedOut, format!("{program} timed out and was killed"))),
            Exit::Code(_) => {
                lines.iter().skip(lines.len().saturating_sub(10 * QUOTED_MAX)).for_each(|line| self.log(line));
                Err(failed(Cause::PreflightFailed, format!("{program} failed: {}", error_lines(&lines))))
            }
        }
    }

    /// Awaits a `step` whose failure the following steps detect themselves, and only logs that failure.
    async fn attempt<T>(&self, step: impl Future<Output = Result<T, JobResult>>) -> Result<(), JobResult> {
        match step.await {
            Err(JobResult::Failed(failure)) => self.log(&format!("warning: {}", failure.message)),
            outcome => drop(outcome?),
        }
        Ok(())
    }

    /// Refreshes the package lists. If a repository is unreachable, it fails after it has refreshed the others.
    pub(super) async fn refresh(&self) -> Result<(), JobResult> {
        match self.manager {
            Manager::Apt => apt::refresh(self).await,
            Manager::Dnf => dnf::refresh(self).await,
        }
    }

    /// Returns the newest versions of the packages that have such `updates`, and of what they depend on.
    /// Fails if any repository is unreachable, because it may have updates.
    pub(super) async fn resolve(&self, updates: OsUpdates) -> Result<Vec<Package>, JobResult> {
        self.refresh().await?;
        match self.manager {
            Manager::Apt => apt::resolve(self, updates).await,
            Manager::Dnf => dnf::resolve(self, updates).await,
        }
    }

    /// Checks whether the package lists have such `updates` of a package that is not among the canary's `versions`.
    pub(super) async fn has_other_updates(&self, updates: OsUpdates, versions: &[Package]) -> Result<bool, JobResult> {
        Ok(has_others(&self.wanted(updates).await?, versions))
    }

    /// Returns the newest versions of the installed packages that have such `updates` in the package lists.
    async fn wanted(&self, updates: OsUpdates) -> Result<Vec<Package>, JobResult> {
        match self.manager {
            Manager::Apt => apt::wanted(self, updates).await,
            Manager::Dnf => dnf::wanted(self, updates).await,
        }
    }

    /// Resolves such `updates` from the package lists, as if they had only the `soaked` versions. It may leave
    /// files in [`DOWNLOADS`].
    pub(super) async fn resolve_soaked(
        &self,
        updates: OsUpdates,
        soaked: &[Package],
    ) -> Result<SoakedUpdates, JobResult> {
        let mut withheld = self.wanted(updates).await?;
        let versions = match self.manager {
            // Without a version to show, dnf would hide none.
            _ if withheld.is_empty() || soaked.is_empty() => Vec::new(),
            Manager::Apt => apt::resolve_among(self, &withheld, soaked).await?,
            Manager::Dnf => dnf::resolve_among(self, updates, soaked).await?,
        };
        refuse(versions.iter().filter(|it| !soaked.contains(it)), "the updates need the unsoaked", "patch by hand")?;
        withheld.retain(|package| !has_package(&versions, package));
        withheld.iter().for_each(|it| self.log(&format!("withheld {} {}", it.name, it.version)));
        Ok(SoakedUpdates { versions, withheld })
    }

    /// Returns the installed packages, except those of Kubernetes.
    pub(super) async fn installed(&self) -> Result<Vec<Package>, JobResult> {
        let mut all = match self.manager {
            Manager::Apt => apt::installed(self).await?,
            Manager::Dnf => dnf::installed(self).await?,
        };
        all.retain(|package| !KUBERNETES.contains(&package.name.as_str()));
        Ok(all)
    }

    /// Downloads those of the canary's `versions` that this machine needs into [`DOWNLOADS`], and returns
    /// them. Fails if one of them lacks a valid signature.
    pub(super) async fn download(&self, versions: &[Package]) -> Result<Vec<Package>, JobResult> {
        let of_kubernetes = versions.iter().filter(|it| KUBERNETES.contains(&it.name.as_str()));
        refuse(of_kubernetes, "the updates depend on", "upgrade Kubernetes first, or hold what depends on it")?;
        let needed = match self.manager {
            _ if versions.is_empty() => return Ok(Vec::new()),
            Manager::Apt => apt::download(self, versions).await?,
            Manager::Dnf => dnf::download(self, versions).await?,
        };
        needed.iter().for_each(|it| self.log(&format!("downloaded {} {}", it.name, it.version)));
        Ok(needed)
    }

    /// Returns the `versions` whose packages are installed incompletely or in an older version, and not held.
    pub(super) async fn outdated(&self, versions: &[Package]) -> Result<Vec<Package>, JobResult> {
        match self.manager {
            Manager::Apt => apt::outdated(self, versions).await,
            Manager::Dnf => dnf::outdated(self, versions).await,
        }
    }

    /// Installs the `versions` that [`Self::download`] has returned. Needs no repository, and completes an
    /// installation that was interrupted.
    pub(super) async fn install(&self, versions: &[Package]) -> Result<(), JobResult> {
        match self.manager {
            Manager::Apt => apt::install(self).await,
            Manager::Dnf => dnf::install(self, versions).await,
        }
    }

    /// Counts the packages that have an update and a security update.
    async fn count(&self) -> Option<BTreeMap<String, u32>> {
        let (all, security) = match self.manager {
            Manager::Apt => apt::count(self).await?,
            Manager::Dnf => dnf::count(self).await?,
        };
        let entry = |(updates, count): (OsUpdates, usize)| Some((updates.to_string(), count.try_into().ok()?));
        [(OsUpdates::All, all), (OsUpdates::Security, security)].into_iter().map(entry).collect()
    }
}

/// Returns a fingerprint that changes when the number of pending updates may have changed.
fn stamp(host: &dyn Host) -> u64 {
    let paths = reboot::DATABASES.into_iter().chain([apt::LISTS]).map(str::to_owned).chain(dnf::caches(host));
    change_hash(&(paths.map(|path| host.stamp(&path)).collect::<Vec<_>>(), reboot::is_package_database_locked(host)))
}

impl Kubeadm {
    /// Returns a fingerprint that changes when [`Self::pending_updates`] must be called again.
    pub(super) fn pending_updates_stamp(&self) -> u64 {
        let counted = self.updates_cache.lock().unwrap_or_else(PoisonError::into_inner).stamp;
        change_hash(&(stamp(self.host.as_ref()), counted))
    }

    /// Returns the last count of the pending updates. If it is outdated, counts again in the background,
    /// because that can take many seconds.
    pub(super) fn pending_updates(&self) -> BTreeMap<String, u32> {
        let (host, shared, now) = (self.host.clone(), self.updates_cache.clone(), Some(stamp(self.host.as_ref())));
        let mut cache = self.updates_cache.lock().unwrap_or_else(PoisonError::into_inner);
        let manager = Manager::of(host.as_ref()).filter(|manager| manager.has_lists(host.as_ref()));
        let Some(manager) = manager else { return BTreeMap::new() };
        if cache.stamp != now && !cache.is_counting && !reboot::is_package_database_locked(host.as_ref()) {
            cache.is_counting = true;
            tokio::spawn(async move {
                let packages =
                    Packages { host: host.as_ref(), manager, stop: CancellationToken::new(), reporter: None };
                let counts = Box::pin(packages.count()).await.unwrap_or_default();
                let mut cache = shared.lock().unwrap_or_else(PoisonError::into_inner);
                (cache.stamp, cache.counts, cache.is_counting) = (now, counts, false);
            });
        }
        cache.counts.clone()
    }
}
