//! Prepares the written system for this machine: unique identifiers, the agent and its identity.

use std::ops::Range;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use muster_common::files;
use tokio::time::{Instant, sleep};

use super::ids::{NewIds, random};
use super::image::Image;
use super::recovery::{BINDING_FILE, Stage};
use super::target::Target;
use super::{Installation, Installer, OnStep, cannot, record, succeeded};
use crate::facts::{self, Facts};
use crate::host::service::system::System;
use crate::host::{Exit, Host, RealHost, service, volume};
use crate::jobs::JobReporter;
use crate::jobs::configuration::host::HostRecord;
use crate::report::JobResult;
use crate::settings::FileSettings;

/// How long the installed system's mount and loop device may stay busy after their last use.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(15);
/// The interval between attempts to release them.
const RELEASE_INTERVAL: Duration = Duration::from_millis(100);
/// The state directory that the agent's systemd unit uses.
const STATE_DIR: &str = "/var/lib/muster-agent";
const UNITS: &str = "/etc/systemd/system";
const CONSOLE_UNIT: &str = "muster-agent-console.service";
/// The directory of the boot loader's entries on the EFI system partition, as mtools names it.
const BOOT_ENTRIES: &str = "::/loader/entries";
/// The files of the root file system that may name partitions and file systems.
const FILES_WITH_IDS: [&str; 2] = ["/etc/fstab", "/etc/kernel/cmdline"];

impl Installer<'_> {
    /// Turns the image on the first disk into this machine's system. The disk has no partition table yet,
    /// so the root partition is reached through a loop device.
    pub(super) async fn set_up_system(
        &self,
        installation: &Installation,
        reporter: &JobReporter,
        on_step: OnStep<'_>,
    ) -> Result<NewIds, JobResult> {
        let (target, image) = (&installation.targets[0], &installation.image);
        on_step("checking the file system")?;
        let device = self.attach(target, &image.root).await?;
        let checked = self.call("e2fsck", &["-f", "-p", &device], "").await?;
        // Exit code 1 means that e2fsck has corrected something, such as a time in the future.
        if checked.exit != Exit::Code(Some(1)) {
            succeeded("e2fsck", checked)?;
        }
        let new_ids = self.replace_ids(target, image, &device).await?;
        if new_ids.0.is_empty() {
            reporter.line("keeping the image's UUIDs, because no boot loader entry names the root by UUID".to_owned());
        }
        let root = self.scratch("root");
        files::make_directory(Path::new(&root), 0o700).map_err(cannot(format!("create {root}")))?;
        self.tool("mount", &["-t", "ext4", "-o", "nosuid,nodev", &device, &root]).await?;
        installation.check_mirror_support(Path::new(&root))?;
        on_step("copying the agent and its identity")?;
        self.populate(Path::new(&root), &new_ids).map_err(cannot("set up the installed system"))?;
        self.release(target).await?;
        Ok(new_ids)
    }

    /// Gives the root file system on `device` a new UUID, chooses new partition UUIDs, and updates
    /// the boot loader's entries. Otherwise the system could mount an earlier installation on
    /// another disk. Changes nothing if the image finds its root in another way, which new UUIDs
    /// could break.
    async fn replace_ids(&self, target: &Target, image: &Image, device: &str) -> Result<NewIds, JobResult> {
        let old_root =
            self.tool("blkid", &["--probe", "--match-tag", "UUID", "--output", "value", device]).await?.concat();
        let (new_root, mut new_ids) =
            (random()?, NewIds::replacing(image.partitions.iter().map(|partition| &partition.uuid))?);
        new_ids.0.extend((!old_root.is_empty()).then(|| (old_root, new_root.clone())));
        let (esp, dir) = (format!("{}@@{}", target.path, image.esp_at), self.scratch("entries"));
        let action = "edit the boot loader's entries";
        self.host.remove_all(&dir).and_then(|()| self.host.make_private_dir(&dir)).map_err(cannot(action))?;
        // This fails if the image has no such entries.
        if !self.call("mcopy", &["-n", "-i", &esp, &format!("{BOOT_ENTRIES}/*.conf"), &dir], "").await?.succeeded() {
            return Ok(NewIds::default());
        }
        let mut is_changed = false;
        for name in self.host.files(&dir).map_err(cannot(action))? {
            let path = format!("{dir}/{name}");
            if rewrite(self.host, &path, &new_ids).map_err(cannot(action))? {
                self.tool("mcopy", &["-o", "-i", &esp, &path, &format!("{BOOT_ENTRIES}/{name}")]).await?;
                is_changed = true;
            }
        }
        if !is_changed {
            return Ok(NewIds::default());
        }
        self.tool("tune2fs", &["-U", &new_root, device]).await?;
        Ok(new_ids)
    }

    /// Installs the agent and copies this machine's settings and identity into the system at
    /// `root`.
    fn populate(&self, root: &Path, new_ids: &NewIds) -> io::Result<()> {
        // `RealHost` refuses to follow the image's symlinks out of `root`.
        let system = RealHost::new(root.to_owned(), "", String::new());
        for path in FILES_WITH_IDS.into_iter().filter(|path| system.exists(path)) {
            rewrite(&system, path, new_ids)?;
        }
        let image = System { root, program: &self.program, volume: &volume };
        service::install(&image, None, &[]).map_err(io::Error::other)?;
        self.copy_units(&system)?;
        // Before its installation, a machine has no host settings other than its confirmed network.
        let mut host_settings = HostRecord::load(&RealHost::new(self.root.clone(), "", String::new()));
        if !host_settings.network.files.is_empty() {
            host_settings.store_network(&system)?;
        }
        // The TPM identifies only machines without a disk.
        let settings = FileSettings { tpm: None, ..self.settings()? };
        let settings = toml::to_string(&settings).map_err(io::Error::other)?;
        system.write_atomic("/etc/muster/agent.toml", 0o644, settings.as_bytes())?;
        // systemd-networkd derives the DHCP client ID from the machine ID, so the machine keeps its
        // address.
        let Facts { hostname, machine_id, .. } = facts::read(&self.sources());
        for (path, mode, value) in [("/etc/hostname", 0o644, hostname), ("/etc/machine-id", 0o444, machine_id)] {
            if !["", "localhost", "(none)"].contains(&value.as_str()) {
                system.write_atomic(path, mode, format!("{value}\n").as_bytes())?;
            }
        }
        // An image that was made from a running machine may hold that machine's keys.
        system.remove_all(STATE_DIR)?;
        system.make_private_dir(STATE_DIR)?;
        let identity = record::pack(self.state_dir)?;
        for (name, content) in record::unpack(&identity).unwrap_or_default() {
            system.write_atomic(&format!("{STATE_DIR}/{name}"), 0o600, content)?;
        }
        for name in ["journal.json", "log-position"].into_iter().filter(|name| self.state_dir.join(name).exists()) {
            system.write_atomic(&format!("{STATE_DIR}/{name}"), 0o600, &fs::read(self.state_dir.join(name))?)?;
        }
        system.write_atomic(&format!("{STATE_DIR}/{BINDING_FILE}"), 0o600, &self.binding()?)?;
        Stage::Installed.save(&system.real_path(STATE_DIR))?;
        system.sync_dirs(&["/"])
    }

    /// Copies the drop-ins of the agent's unit, and the console's unit if it is enabled.
    fn copy_units(&self, system: &RealHost) -> io::Result<()> {
        let running = RealHost::new(self.root.clone(), "", String::new());
        let drop_ins = format!("{UNITS}/muster-agent.service.d");
        for path in running.files(&drop_ins)?.into_iter().map(|name| format!("{drop_ins}/{name}")) {
            // A drop-in may set a token.
            system.write_atomic(&path, 0o600, &running.read(&path)?)?;
        }
        let link = format!("{UNITS}/multi-user.target.wants/{CONSOLE_UNIT}");
        if running.exists(&link) && !system.exists(&link) {
            let unit = format!("{UNITS}/{CONSOLE_UNIT}");
            system.write_atomic(&unit, 0o644, &running.read(&link)?)?;
            symlink(unit, system.real_path(&link))?;
        }
        Ok(())
    }

    /// Returns the path of a new loop device for these `bytes` of `target`.
    pub(super) async fn attach(&self, target: &Target, bytes: &Range<u64>) -> Result<String, JobResult> {
        let [offset, size] = [bytes.start, bytes.end - bytes.start].map(|bytes| bytes.to_string());
        let arguments = ["--find", "--show", "--offset", &offset, "--sizelimit", &size, &target.path];
        self.tool("losetup", &arguments).await.map(|lines| lines.concat())
    }

    /// Unmounts the installed system, stops its array and detaches its loop device, also those of an
    /// earlier agent process. The disk must hold this machine's unfinished installation.
    pub(super) async fn release(&self, target: &Target) -> Result<(), JobResult> {
        let root = self.scratch("root");
        // A child process holds the agent's open files until it calls exec, which keeps the mount busy. The
        // kernel likewise detaches a loop device only after its last user has closed it.
        let deadline = Instant::now() + RELEASE_TIMEOUT;
        while self.host.is_nonempty_dir(&root) {
            let output = self.call("umount", &[&root], "").await?;
            if !matches!(output.exit, Exit::Code(Some(1..))) || Instant::now() >= deadline {
                succeeded("umount", output)?;
                break;
            }
            sleep(RELEASE_INTERVAL).await;
        }
        for device in self.loop_devices(target).await? {
            self.stop_array(&device).await?;
            self.tool("losetup", &["--detach", &device]).await?;
        }
        while Instant::now() < deadline && !self.loop_devices(target).await?.is_empty() {
            sleep(RELEASE_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns the paths of the loop devices that `target` backs.
    pub(super) async fn loop_devices(&self, target: &Target) -> Result<Vec<String>, JobResult> {
        self.tool("losetup", &["--list", "--noheadings", "--raw", "--output", "NAME", "--associated", &target.path])
            .await
    }
}

/// Replaces the image's UUIDs in a text file. Returns whether it had any.
fn rewrite(host: &dyn Host, path: &str, new_ids: &NewIds) -> io::Result<bool> {
    let old = String::from_utf8(host.read(path)?).map_err(io::Error::other)?;
    let new = new_ids.apply(&old);
    if new == old { Ok(false) } else { host.write_atomic(path, 0o644, new.as_bytes()).map(|()| true) }
}
