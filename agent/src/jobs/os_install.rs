//! The `install-os` job, which writes an OS image to a disk and carries the machine's identity
//! over.
//!
//! The order of writes makes an interruption at any point recoverable:
//!
//! 1. The [`record`] marks the disk as this machine's installation, and holds the identity.
//! 2. The disk's first sector is zeroed. Without it, firmware and Linux see no partition table.
//! 3. The partitions are written, verified and prepared through a loop device.
//! 4. The first sector is written. This one atomic write makes the disk bootable.
//! 5. The installed system erases the record when its agent first starts.
//!
//! With a [`mirror`], each step ends on both disks before the next one begins.
//!
//! See docs/provisioning/install-to-disk.md.

mod ids;
mod image;
mod mirror;
mod record;
mod recovery;
mod system;
mod target;

use std::fmt::Display;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use muster_model::install::OsInstall;
use muster_model::install::disk::Disk;
use muster_model::{Cause, JobArgument};
use zeroize::Zeroizing;

use crate::facts::disks;
use crate::host::{Call, Exit, Host, Output};
use crate::identity::{Keyring, is_ephemeral};
use crate::jobs::deadline::Deadline;
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::{Job, JobReporter, artifact, done, failed};
use crate::report::{JobResult, Progress};
use ids::NewIds;
use image::Image;
use record::{Digest, Record, SECTOR};
use target::{Contents, Target};

pub(crate) use recovery::Stage;

/// The programs that the job runs.
const TOOLS: [&str; 10] =
    ["zstd", "sfdisk", "wipefs", "blkid", "losetup", "mount", "umount", "e2fsck", "tune2fs", "mcopy"];
/// The timeout for one program. The slowest is a check of the image's file system.
const TOOL_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// A callback that is called before each step that writes to the disk. An error ends the job.
type OnStep<'a> = &'a (dyn Fn(&str) -> Result<(), JobResult> + Sync);

/// The machine on which an OS is installed.
pub(crate) struct Installer<'a> {
    host: &'a dyn Host,
    /// The directory that holds the running system's `/sys`, `/proc`, `/dev` and `/etc`.
    root: PathBuf,
    state_dir: &'a Path,
    /// The agent binary to install.
    program: PathBuf,
    runs_from_memory: bool,
}

/// The selected disks and the image for them.
struct Installation {
    /// One disk, or the 2 of a mirror.
    targets: Vec<Target>,
    image: Image,
    /// Identifies the node and the job that writes the image.
    job_digest: Digest,
}

/// Runs the `install-os` job. The session reboots the machine once the result is committed.
pub(crate) async fn run(kubeadm: &Kubeadm, job: &Job, reporter: &JobReporter) -> JobResult {
    if let Some(trace) = kubeadm.traces().first() {
        let message =
            format!("this machine is a cluster member ({trace} exists): remove the node from its cluster first");
        return failed(Cause::AlreadyJoined, message);
    }
    let Some(installer) = Installer::new(kubeadm.host.as_ref(), &job.state_dir) else {
        return failed(Cause::InvalidConfiguration, "an agent that runs with --root cannot install an OS");
    };
    match installer.install(job, reporter).await {
        Ok(summary) => JobResult::Succeeded(done(summary)),
        Err(result) => result,
    }
}

/// Maps an error to the failure "cannot `action`".
fn cannot<E: Display>(action: impl Display) -> impl FnOnce(E) -> JobResult {
    move |error| failed(Cause::FilesNotWritten, format!("cannot {action}: {error}"))
}

impl<'a> Installer<'a> {
    /// Returns the installer of `host`, or `None` if the agent manages a mounted root file system,
    /// whose disks are not this machine's.
    pub(crate) fn new(host: &'a dyn Host, state_dir: &'a Path) -> Option<Self> {
        let root = host.real_path("/");
        let (program, runs_from_memory) = ("/proc/self/exe".into(), is_ephemeral(&root));
        (root == Path::new("/")).then_some(Self { host, root, state_dir, program, runs_from_memory })
    }

    /// Returns the path of a temporary file of the job.
    fn scratch(&self, name: &str) -> String {
        self.state_dir.join("os-install").join(name).display().to_string()
    }

    fn device(&self, disk: &Disk) -> PathBuf {
        // sysfs writes the `/` in a name such as `cciss/c0d0` as `!`.
        self.root.join("dev").join(disk.name.replace('!', "/"))
    }

    async fn install(&self, job: &Job, reporter: &JobReporter) -> Result<String, JobResult> {
        if !self.runs_from_memory {
            return match Stage::load(self.state_dir) {
                Some(Stage::Installed | Stage::Booted) => Ok("the machine runs the installed system".to_owned()),
                _ => {
                    Err(failed(Cause::InvalidConfiguration, "this machine runs from a disk: boot it from the network"))
                }
            };
        }
        let on_step = |step: &str| {
            reporter.line(step.to_owned());
            reporter.progress(Progress::Phase(step.to_owned()));
            if job.stop.is_cancelled() { Err(JobResult::Stopped) } else { Ok(()) }
        };
        let (installation, is_written) = self.prepare(job, reporter).await?;
        if !is_written {
            Deadline::of(job, reporter).check_before("writing to the disk")?;
            let written = Box::pin(self.write(&installation, job, reporter, &on_step)).await;
            if written.is_err() {
                for target in &installation.targets {
                    // The next run repeats this, and reports its error.
                    drop(self.release(target).await);
                }
            }
            written?;
        }
        Box::pin(self.make_bootable(&installation, &on_step)).await?;
        Stage::Written.save(self.state_dir).map_err(cannot("record the installation"))?;
        let disks = Vec::from_iter(installation.targets.iter().map(|target| target.disk.to_string()));
        Ok(format!("installed to disk {}", disks.join(", mirrored to ")))
    }

    /// Downloads the image, and selects and claims the disks, which may all be overwritten. Writes to no
    /// disk. Also returns whether an earlier run of this job has made a disk bootable.
    async fn prepare(&self, job: &Job, reporter: &JobReporter) -> Result<(Installation, bool), JobResult> {
        let JobArgument::OsInstall(input) = &job.argument else { return Err(JobResult::Failed(job.wrong_argument())) };
        self.check_machine(input)?;
        let select = |size: u64| {
            let (all, needed) = (disks::read(&self.root), size.saturating_add(mirror::margin(input)));
            let selected = input.disk.select(&all, input.mirror, needed);
            let selected = selected.map_err(|message| failed(Cause::InvalidConfiguration, message))?;
            Ok::<_, JobResult>(Vec::from_iter(selected.into_iter().cloned()))
        };
        // Report a wrong selector before the download.
        select(0)?;
        let path = self.scratch("disk.raw.zst");
        let download = Box::pin(artifact::download(self.host, &input.image, &path, &job.stop, reporter));
        Deadline::of(job, reporter).interrupt("downloading the OS image", download).await?;
        let image = Image::open(self, path).await?;
        let targets = select(image.size)?.into_iter().map(|disk| Target::claim(self, disk));
        let targets = targets.collect::<Result<Vec<_>, _>>()?;
        // A device name may have passed to another disk before the claim.
        if !select(image.size)?.iter().eq(targets.iter().map(|target| &target.disk)) {
            return Err(failed(Cause::Interrupted, "the machine's disks changed during the selection"));
        }
        let identity = Keyring::open(self.state_dir).and_then(|keyring| keyring.identity());
        let node = identity.map_err(cannot("read the identity"))?.map(|it| it.node_id).unwrap_or_default();
        let job_digest = record::digest(&[node.as_bytes(), job.key.to_string().as_bytes()]);
        let mut held = Vec::new();
        for target in &targets {
            held.push(target.contents(self).await?);
        }
        let (finished, complete) = (Contents::Finished(job_digest), Contents::Unfinished(Some(job_digest)));
        if held.contains(&finished) && held.iter().all(|it| *it == finished || *it == complete) {
            return Ok((Installation { targets, image, job_digest }, true));
        }
        check_consent(&job.node_name, input, targets.iter().map(|target| &target.disk).zip(&held))?;
        for (target, contents) in targets.iter().zip(&held) {
            if matches!(contents, Contents::Unfinished(_)) {
                self.release(target).await?;
            }
            // A loop device does not claim its backing disk.
            if let Some(user) = self.loop_devices(target).await?.first() {
                return Err(failed(Cause::InvalidConfiguration, format!("disk {} is in use by {user}", target.disk)));
            }
        }
        image.check(&job.stop).await?;
        Ok((Installation { targets, image, job_digest }, false))
    }

    fn check_machine(&self, input: &OsInstall) -> Result<(), JobResult> {
        let tools = TOOLS.into_iter().chain(input.mirror.then_some("mdadm"));
        let missing: Vec<&str> = tools.filter(|tool| !self.host.has_program(tool)).collect();
        if !missing.is_empty() {
            let message =
                format!("the running system lacks {}: add the missing programs to its image", missing.join(", "));
            return Err(failed(Cause::InvalidConfiguration, message));
        }
        if !self.root.join("sys/firmware/efi").exists() {
            let message = "this machine did not boot with UEFI, so it could not boot from the disk: enable UEFI boot in \
                           its firmware";
            return Err(failed(Cause::InvalidConfiguration, message));
        }
        Ok(())
    }

    /// Writes everything except the disks' first sectors.
    async fn write(
        &self,
        installation: &Installation,
        job: &Job,
        reporter: &JobReporter,
        on_step: OnStep<'_>,
    ) -> Result<(), JobResult> {
        let Installation { targets, image, job_digest } = installation;
        let binding = self.binding().map_err(cannot("read the agent's settings"))?;
        let identity = record::pack(self.state_dir).map_err(cannot("read the identity"))?;
        let on_each_disk = |write: &dyn Fn(&Target, &File) -> io::Result<()>| {
            targets.iter().try_for_each(|target| target.write(|disk| write(target, disk)))
        };
        let names = Vec::from_iter(targets.iter().map(|target| target.disk.name.as_str()));
        on_step(&format!("marking disk {}", names.join(" and ")))?;
        Stage::Recorded.save(self.state_dir).map_err(cannot("record the installation"))?;
        on_each_disk(&|_, disk| Record { disk, binding }.mark(None))?;
        on_step("saving the identity")?;
        on_each_disk(&|_, disk| Record { disk, binding }.save_identity(&identity))?;
        on_step("erasing the partition table")?;
        on_each_disk(&Target::clear)?;
        on_step("writing the image")?;
        let disk = targets[0].open_for_writing()?;
        image.write(&disk, &job.stop, reporter).await?;
        on_step("verifying the image")?;
        image.verify(&disk, &job.stop).await?;
        let mut new_ids = Box::pin(self.set_up_system(installation, reporter, on_step)).await?;
        Box::pin(self.create_mirror(installation, &job.stop, on_step)).await?;
        on_step("writing the partition table")?;
        for target in targets {
            let table = image.partition_table(self, target.disk.size, installation.root_end(), &new_ids).await?;
            target.write(|disk| target.write_table(disk, &table))?;
            // Firmware and systemd tell the disks of a mirror apart by their partition UUIDs.
            new_ids = NewIds::replacing(image.partitions.iter().map(|partition| &partition.uuid))?;
        }
        on_each_disk(&|_, disk| Record { disk, binding }.mark(Some(*job_digest)))
    }

    /// Writes the first sector of each disk that lacks it.
    async fn make_bootable(&self, installation: &Installation, on_step: OnStep<'_>) -> Result<(), JobResult> {
        let Installation { targets, image, .. } = installation;
        let mut pending = Vec::new();
        for target in targets {
            if !target.is_bootable()? {
                let table = image.partition_table(self, target.disk.size, image.root.end, &NewIds::default()).await?;
                let mut sector = [0; SECTOR];
                table.read_exact_at(&mut sector, 0).map_err(cannot("read the partition table"))?;
                pending.push((target, sector));
            }
        }
        // Nothing slow runs between these writes: a machine that boots from only one disk is degraded.
        for (target, sector) in pending {
            on_step(&format!("making disk {} bootable", target.disk.name))?;
            target.write(|disk| disk.write_all_at(&sector, 0).and_then(|()| disk.sync_data()))?;
        }
        Ok(())
    }

    /// Runs a program to completion, whatever its exit code. The job is cancelled only between
    /// programs, so that it can always unmount the disk.
    async fn call(&self, program: &'static str, arguments: &[&str], stdin: &str) -> Result<Output, JobResult> {
        let stdin = Some(Zeroizing::new(stdin.as_bytes().to_vec()));
        let call = Call { stdin, ..Call::new(program, arguments, TOOL_TIMEOUT) };
        self.host.run(call, &mut |_| {}).await.map_err(cannot(format!("run {program}")))
    }

    /// Runs a program that must succeed, and returns the lines of its standard output.
    async fn tool(&self, program: &'static str, arguments: &[&str]) -> Result<Vec<String>, JobResult> {
        succeeded(program, self.call(program, arguments, "").await?)
    }
}

fn succeeded(program: &str, output: Output) -> Result<Vec<String>, JobResult> {
    match output.exit {
        Exit::Code(Some(0)) => Ok(output.stdout),
        Exit::Stopped => Err(JobResult::Stopped),
        Exit::TimedOut => Err(failed(Cause::TimedOut, format!("{program} timed out: check `dmesg` for disk errors"))),
        Exit::Code(_) => Err(failed(Cause::FilesNotWritten, format!("{program} failed: {}", output.lines.join(" ")))),
    }
}

/// Fails unless a user has agreed to destroy the data on each disk that holds any.
fn check_consent<'a>(
    node: &str,
    input: &OsInstall,
    disks: impl Iterator<Item = (&'a Disk, &'a Contents)>,
) -> Result<(), JobResult> {
    let with_data = Vec::from_iter(disks.filter_map(|(disk, contents)| Some((disk, contents.data()?))));
    if with_data.iter().all(|(disk, _)| !disk.id.is_empty() && input.wipe.contains(&disk.id)) {
        return Ok(());
    }
    let ids = Vec::from_iter(with_data.iter().map(|(disk, _)| disk.id.as_str()));
    let fix = if ids.contains(&"") {
        "It has no unique WWID or serial number, so Muster cannot wipe it: erase it yourself".to_owned()
    } else {
        format!("To destroy the data, run `muster node wipe-disk {node} {}`", ids.join(" "))
    };
    let problems = Vec::from_iter(with_data.iter().map(|(disk, what)| format!("disk {disk} holds data ({what})")));
    Err(failed(Cause::Leftovers, format!("{}. {fix}, or select another disk", problems.join(", and "))))
}

#[cfg(test)]
mod tests;
