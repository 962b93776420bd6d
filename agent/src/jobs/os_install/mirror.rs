//! Turns the system on one disk into a software RAID 1 of 2 disks.
//!
//! The array's metadata (version 1.0) lies at the end of the root partition, so the image's file system
//! needs no change. Each disk has its own EFI system partition, because firmware and boot loaders write
//! to only one. The image keeps them equal.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use muster_model::Cause;
use muster_model::install::OsInstall;
use rustix::fs::{Advice, fadvise};
use tokio_util::sync::CancellationToken;

use super::image::CHUNK;
use super::{Installation, Installer, OnStep, cannot};
use crate::jobs::failed;
use crate::report::JobResult;

const MIB: u64 = 1 << 20;
/// The program by which an image shows that it can boot from a mirror, and maintains both disks.
const IMAGE_PROGRAM: &str = "usr/local/sbin/boot-mirror";

/// Returns the bytes that each disk needs beyond the image, for the array's metadata and for alignment.
pub(super) const fn margin(input: &OsInstall) -> u64 {
    if input.mirror { 4 * MIB } else { 0 }
}

impl Installation {
    /// Returns the end of the root partition in bytes. The installed system grows it on a single disk,
    /// but cannot grow the members of an array.
    pub(super) fn root_end(&self) -> u64 {
        match &self.targets[..] {
            [one, other] => (one.disk.size.min(other.disk.size) / MIB - 1) * MIB,
            _ => self.image.root.end,
        }
    }

    /// Fails if a mirror is wanted, but the system at `root` would mount only one of its disks.
    pub(super) fn check_mirror_support(&self, root: &Path) -> Result<(), JobResult> {
        if self.targets.len() == 1 || root.join(IMAGE_PROGRAM).symlink_metadata().is_ok() {
            return Ok(());
        }
        let message = format!(
            "the OS image cannot boot from a mirror, because it lacks /{IMAGE_PROGRAM}: build it with \
             deploy/image/build.sh, or remove install.mirror"
        );
        Err(failed(Cause::InvalidConfiguration, message))
    }
}

impl Installer<'_> {
    /// Copies the partitions of the first disk to the second, and makes an array of both root partitions.
    /// Does nothing for a single disk.
    pub(super) async fn create_mirror(
        &self,
        installation: &Installation,
        stop: &CancellationToken,
        on_step: OnStep<'_>,
    ) -> Result<(), JobResult> {
        let [first, second] = &installation.targets[..] else { return Ok(()) };
        on_step(&format!("copying the system to disk {}", second.disk.name))?;
        let (from, to) = (first.open_for_writing()?, second.open_for_writing()?);
        let (end, cancelled) = (installation.image.root.end, stop.clone());
        let copied = tokio::task::spawn_blocking(move || copy_partitions(&from, &to, end, &cancelled)).await;
        copied.unwrap_or_else(|error| Err(error.into())).map_err(cannot(format!("copy to disk {}", second.disk)))?;
        if stop.is_cancelled() {
            return Err(JobResult::Stopped);
        }
        on_step("creating the mirror")?;
        let root = installation.image.root.start..installation.root_end();
        let (one, other) = (self.attach(first, &root).await?, self.attach(second, &root).await?);
        // The disks differ only in blocks that the file system writes before it reads them, so no
        // initial resynchronisation is needed.
        let create = "--create /dev/md/root --run --level=1 --raid-devices=2 --metadata=1.0 --bitmap=internal \
                      --homehost=any --assume-clean";
        self.tool("mdadm", &Vec::from_iter(create.split(' ').chain([one.as_str(), other.as_str()]))).await?;
        self.release(first).await?;
        self.release(second).await
    }

    /// Stops the array that holds the loop device `device`, if there is one.
    pub(super) async fn stop_array(&self, device: &str) -> Result<(), JobResult> {
        let holders = self.root.join("sys/block").join(device.trim_start_matches("/dev/")).join("holders");
        let names = Vec::from_iter(fs::read_dir(holders).into_iter().flatten().flatten().map(|it| it.file_name()));
        for name in names {
            self.tool("mdadm", &["--stop", &format!("/dev/{}", name.display())]).await?;
        }
        Ok(())
    }
}

/// Copies the bytes between the first chunk and `end`, and then compares them on both disks.
fn copy_partitions(from: &File, to: &File, end: u64, stop: &CancellationToken) -> io::Result<()> {
    let offsets = || (CHUNK as u64..end).step_by(CHUNK).take_while(|_| !stop.is_cancelled());
    let length = |offset: u64| usize::try_from(end - offset).map_or(CHUNK, |rest| rest.min(CHUNK));
    let (mut original, mut copy) = (vec![0; CHUNK], vec![0; CHUNK]);
    for offset in offsets() {
        from.read_exact_at(&mut original[..length(offset)], offset)?;
        to.write_all_at(&original[..length(offset)], offset)?;
    }
    for disk in [from, to] {
        disk.sync_data()?;
        fadvise(disk, 0, None, Advice::DontNeed)?;
    }
    for offset in offsets() {
        let (original, copy) = (&mut original[..length(offset)], &mut copy[..length(offset)]);
        from.read_exact_at(original, offset)?;
        to.read_exact_at(copy, offset)?;
        if original != copy {
            let problem = format!("the disk returns other data than was written, in MiB {}: replace it", offset / MIB);
            return Err(io::Error::other(problem));
        }
    }
    Ok(())
}
