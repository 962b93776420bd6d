//! The `check-update` job, which reports the problems that `prepare-update` would have. It
//! downloads no binaries or images, and does not touch the staging directory.

use std::time::Duration;

use futures_util::future::{join_all, join3};
use muster_model::Cause;
use muster_model::artifact::FROM_SERVERS;
use muster_model::drift::Addon;
use muster_model::release::problem::{Problem, ProblemKind};
use tokio::time::timeout;

use super::Upgrade;
use super::archives::is_archive;
use super::binaries::{self, Program, is_runtime_file};
use super::checkpoint::STAGE;
use crate::jobs::artifact::download_limit::{MIB, reserved_bytes};
use crate::jobs::preflight::{unreachable_registries, unreachable_registry};
use crate::jobs::{done, failed, map_failure_message};
use crate::report::{JobResult, Observations};

/// The timeout for each of the checks that use the network, which run concurrently. The server
/// waits 60 s for the result.
const NETWORK_TIMEOUT: Duration = Duration::from_secs(45);
/// A lower bound for the size of the downloaded and unpacked packages.
const PACKAGES_BYTES: u64 = 200 * MIB;
/// The size of a compressed file and its unpacked binaries, as a multiple of the file's size.
const UNPACKED_FACTOR: u64 = 4;

/// Converts a failed `outcome` into a problem of this `kind` for the `check-update` job's report.
fn problem<T>(kind: ProblemKind, outcome: Result<T, JobResult>) -> Option<Problem> {
    let Err(JobResult::Failed(failure)) = outcome else { return None };
    Some(Problem { kind, text: failure.message })
}

/// Runs `check`, and returns a warning about `subject` instead if it takes too long.
async fn with_timeout(subject: &str, check: impl Future<Output = Vec<Problem>>) -> Vec<Problem> {
    timeout(NETWORK_TIMEOUT, check).await.unwrap_or_else(|_| {
        let text = format!("{subject} could not be checked within {} s", NETWORK_TIMEOUT.as_secs());
        vec![Problem { kind: ProblemKind::Warning, text }]
    })
}

impl Upgrade<'_> {
    /// Runs the `check-update` job, a dry run of the preparations for an upgrade. The result lists
    /// one problem per line. The job succeeds if all problems are only warnings.
    pub(super) async fn check_update(&self) -> Result<Observations, JobResult> {
        if !self.target.images.is_empty() {
            let unreachable = Box::pin(unreachable_registries(self.host, &self.target.images)).await;
            return if unreachable.is_empty() {
                Ok(done(String::new()))
            } else {
                Err(failed(Cause::ImagePull, unreachable.join("; ")))
            };
        }
        let programs = self.outdated(&binaries::ALL).await;
        let mut problems = Vec::from_iter(problem(ProblemKind::Error, self.check_machine()));
        problems.extend(problem(ProblemKind::CgroupV1, self.check_cgroups()));
        problems.extend(programs.iter().filter_map(|it| problem(ProblemKind::Error, self.check_locations(*it))));
        let (files, packages, registry) = join3(
            with_timeout("the provided files", Box::pin(self.file_problems(&programs))),
            with_timeout("the packages", Box::pin(self.package_problems(&programs))),
            with_timeout("the image registry", Box::pin(self.registry_problems())),
        )
        .await;
        if self.job.stop.is_cancelled() {
            return Err(JobResult::Stopped);
        }
        problems.extend([files, packages, registry].concat());
        // Errors sort first, so they survive if the result is truncated.
        problems.sort();
        problems.dedup();
        let text = problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n");
        let passes = problems.iter().all(|problem| problem.kind == ProblemKind::Warning);
        if passes { Ok(done(text)) } else { Err(failed(Cause::PreflightFailed, text)) }
    }

    /// Checks that the user-provided files are complete, reachable and fit on the disk.
    async fn file_problems(&self, programs: &[Program]) -> Vec<Problem> {
        let mut files = Vec::from_iter(self.files().filter(|file| is_archive(file) || is_runtime_file(file)));
        let mut problems = Vec::new();
        for program in programs.iter().filter(|_| self.uses_files()) {
            match self.file_of(*program) {
                Ok(file) => files.push(file),
                missing => problems.extend(problem(ProblemKind::Error, missing)),
            }
        }
        let mut probes = Vec::new();
        for file in &files {
            probes.push(async { if file.url == FROM_SERVERS { Ok(file.size) } else { self.probe(&file.url).await } });
        }
        let (mut binaries, mut largest) = (0_u64, 0_u64);
        for (file, size) in files.iter().zip(join_all(probes).await) {
            let bytes = size.as_ref().map_or(0, |bytes| *bytes);
            largest = largest.max(bytes);
            let factor = match file.name.rsplit('.').next() {
                _ if is_archive(file) => 0,
                Some("gz") => UNPACKED_FACTOR,
                Some("tar") => 2,
                _ => 1,
            };
            binaries = binaries.saturating_add(bytes.saturating_mul(factor));
            let describe = |why: String| format!("the file {} cannot be fetched: {why}", file.name);
            problems.extend(problem(ProblemKind::Error, size.map_err(|it| map_failure_message(it, describe))));
        }
        if !files.is_empty() {
            // Binaries stay on the disk, and each archive is deleted after its import.
            let total = self.host.volume(STAGE).free_and_total_bytes.unwrap_or_default().1;
            problems.extend(self.space_problem(binaries.saturating_add(largest), reserved_bytes(total)));
        }
        problems
    }

    async fn package_problems(&self, programs: &[Program]) -> Vec<Problem> {
        let mut problems =
            Vec::from_iter(problem(ProblemKind::Error, Box::pin(self.check_containerd_for_plan()).await));
        if !self.uses_files() && !programs.is_empty() {
            problems.extend(problem(ProblemKind::Error, self.check_packages(programs).await));
            problems.extend(self.space_problem(PACKAGES_BYTES, 0));
        }
        problems
    }

    fn space_problem(&self, download_bytes: u64, reserved: u64) -> Option<Problem> {
        let (free, _) = self.host.volume(STAGE).free_and_total_bytes?;
        let needed = download_bytes.saturating_add(reserved);
        let text = format!("the downloads need {} MiB free on the disk of {STAGE}: free some space", needed / MIB);
        (free < needed).then_some(Problem { kind: ProblemKind::Error, text })
    }

    /// Checks that the image registry is reachable, unless the images come from archives.
    async fn registry_problems(&self) -> Vec<Problem> {
        if self.files().any(is_archive) {
            return Vec::new();
        }
        let cluster = match self.config_maps().await {
            Ok(maps) => maps.cluster,
            failure => return Vec::from_iter(problem(ProblemKind::Warning, failure)),
        };
        // The check takes kube-proxy's image as a sample. Without kube-proxy, the runtime may lack
        // that image and still have all that the upgrade needs.
        let kind = if self.has_pod_of(Addon::Proxy) { ProblemKind::Error } else { ProblemKind::Warning };
        let repository = cluster["imageRepository"].as_str().unwrap_or_default();
        let unreachable = unreachable_registry(self.host, repository, &self.target.version).await;
        Vec::from_iter(unreachable.map(|text| Problem { kind, text }))
    }
}
