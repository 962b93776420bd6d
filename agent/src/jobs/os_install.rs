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
//! See docs/provisioning/install-to-disk.md.

mod ids;
mod image;
mod record;
mod recovery;
mod system;
mod target;

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::time::Duration;

use muster_cluster::install::disk::Disk;
use muster_cluster::{Cause, JobArgument};
use zeroize::Zeroizing;

use crate::facts::disks;
use crate::host::{Call, Exit, Host, Output};
use crate::identity::{Keyring, is_ephemeral};
use crate::jobs::deadline::Deadline;
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::{Job, JobReporter, artifact, done, failed};
use crate::report::{JobResult, Progress};
use image::Image;
use record::{Digest, Record};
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

/// A selected disk and the image for it.
struct Installation {
    target: Target,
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
                // The next run repeats this, and reports its error.
                drop(self.release(&installation.target).await);
            }
            written?;
        }
        Stage::Written.save(self.state_dir).map_err(cannot("record the installation"))?;
        Ok(format!("installed to disk {}", installation.target.disk))
    }

    /// Downloads the image, and selects and claims a disk that may be overwritten. Writes to no
    /// disk. Also returns whether an earlier run of this job has finished the installation.
    async fn prepare(&self, job: &Job, reporter: &JobReporter) -> Result<(Installation, bool), JobResult> {
        let JobArgument::OsInstall(input) = &job.argument else { return Err(JobResult::Failed(job.wrong_argument())) };
        self.check_machine()?;
        let select = |needed| {
            let selected = input.disk.select(&disks::read(&self.root), needed).cloned();
            selected.map_err(|message| failed(Cause::InvalidConfiguration, message))
        };
        // Report a wrong selector before the download.
        select(0)?;
        let path = self.scratch("disk.raw.zst");
        let download = Box::pin(artifact::download(self.host, &input.image, &path, &job.stop, reporter));
        Deadline::of(job, reporter).interrupt("downloading the OS image", download).await?;
        let image = Image::open(self, path).await?;
        let target = Target::claim(self, select(image.size)?)?;
        // The device name may have passed to another disk before the claim.
        if select(image.size)? != target.disk {
            return Err(failed(Cause::Interrupted, "the machine's disks changed during the selection"));
        }
        let identity = Keyring::open(self.state_dir).and_then(|keyring| keyring.identity());
        let node = identity.map_err(cannot("read the identity"))?.map(|it| it.node_id).unwrap_or_default();
        let job_digest = record::digest(&[node.as_bytes(), job.key.to_string().as_bytes()]);
        let has_consent = !input.wipe.is_empty() && input.wipe == target.disk.id;
        match target.contents(self).await? {
            Contents::Finished(by) if by == job_digest => {
                return Ok((Installation { target, image, job_digest }, true));
            }
            Contents::Unfinished => self.release(&target).await?,
            Contents::Finished(_) if !has_consent => {
                let what = "a finished installation that has not booted; check the firmware's boot order";
                return Err(holds_data(&job.node_name, &target.disk, what));
            }
            Contents::Data(what) if !has_consent => return Err(holds_data(&job.node_name, &target.disk, &what)),
            Contents::Empty | Contents::Finished(_) | Contents::Data(_) => {}
        }
        // A loop device does not claim its backing disk.
        if let Some(user) = self.loop_devices(&target).await?.first() {
            return Err(failed(Cause::InvalidConfiguration, format!("disk {} is in use by {user}", target.disk)));
        }
        image.check(&job.stop).await?;
        Ok((Installation { target, image, job_digest }, false))
    }

    fn check_machine(&self) -> Result<(), JobResult> {
        let missing: Vec<&str> = TOOLS.into_iter().filter(|tool| !self.host.has_program(tool)).collect();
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

    async fn write(
        &self,
        Installation { target, image, job_digest }: &Installation,
        job: &Job,
        reporter: &JobReporter,
        on_step: OnStep<'_>,
    ) -> Result<(), JobResult> {
        let action = format!("write to disk {}", target.disk);
        let binding = self.binding().map_err(cannot("read the agent's settings"))?;
        let identity = record::pack(self.state_dir).map_err(cannot("read the identity"))?;
        on_step(&format!("marking disk {}", target.disk.name))?;
        Stage::Recorded.save(self.state_dir).map_err(cannot("record the installation"))?;
        let disk = target.open_for_writing().map_err(cannot(&action))?;
        let record = Record { disk: &disk, binding };
        record.mark(None).map_err(cannot(&action))?;
        on_step("saving the identity")?;
        record.save_identity(&identity).map_err(cannot(&action))?;
        on_step("erasing the partition table")?;
        target.clear(&disk).map_err(cannot(&action))?;
        on_step("writing the image")?;
        image.write(&disk, &job.stop, reporter).await?;
        on_step("verifying the image")?;
        image.verify(&disk, &job.stop).await?;
        let new_ids = Box::pin(self.set_up_system(target, image, reporter, on_step)).await?;
        on_step("writing the partition table")?;
        let table = image.partition_table(self, target.disk.size, &new_ids).await?;
        target.write_table(&disk, &table).map_err(cannot(&action))?;
        record.mark(Some(*job_digest)).map_err(cannot(&action))?;
        on_step("making the disk bootable")?;
        Target::make_bootable(&disk, &table).map_err(cannot(&action))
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

fn holds_data(node: &str, disk: &Disk, what: &str) -> JobResult {
    let fix = match disk.id.as_str() {
        "" => "It has no unique WWID or serial number, so Muster cannot wipe it: erase it yourself".to_owned(),
        id => format!("To destroy the data, run `muster node wipe-disk {node} {id}`"),
    };
    failed(Cause::Leftovers, format!("disk {disk} holds data ({what}). {fix}, or select another disk"))
}

#[cfg(test)]
mod tests;
