//! What the agent does about an installation outside the job: it restores the identity after a
//! power cut, keeps the copies on disk valid, and erases the record once the installed system runs.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use muster_common::files;
use muster_trust::Pin;
use strum::{Display, EnumString};

use super::Installer;
use super::record::{self, Digest, Record};
use super::target::has_first_sector;
use crate::facts::{self, Facts, Sources, disks};
use crate::identity::Identity;
use crate::settings::{FileSettings, SAVED_SETTINGS_FILE};

/// The file in the state directory that holds the [`Stage`].
const STAGE_FILE: &str = "os-install-stage";
/// The file in the installed system's state directory that holds the record's binding. That system
/// may see other MAC addresses than the one that wrote the record.
pub(super) const BINDING_FILE: &str = "os-install-binding";

/// How far the installation has come, as one system knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Stage {
    /// The system runs from memory, and a disk's record may hold its identity.
    Recorded,
    /// The system runs from memory, and has finished an installation. It must reboot.
    Written,
    /// This is the installed system, and the record is still on its disk.
    Installed,
    /// This is the installed system, and it has erased the record.
    Booted,
}

impl Stage {
    /// Returns the stage, or `None` if the system has no part in an installation.
    pub(crate) fn load(state_dir: &Path) -> Option<Self> {
        fs::read_to_string(state_dir.join(STAGE_FILE)).ok()?.parse().ok()
    }

    pub(super) fn save(self, state_dir: &Path) -> io::Result<()> {
        files::replace(&state_dir.join(STAGE_FILE), 0o600, self.to_string().as_bytes())
    }
}

impl Installer<'_> {
    /// Restores the identity after an interrupted installation, or erases the record at the first
    /// start of the installed system. Call it before the agent uses its keys. Errors are only
    /// logged.
    pub(crate) async fn recover(&self) {
        if Stage::load(self.state_dir) == Some(Stage::Installed) {
            if let Err(error) = self.erase_records() {
                tracing::error!(%error, "cannot erase the installation record; trying again at the next start");
            }
        } else if self.runs_from_memory && !self.state_dir.join("identity.json").exists() {
            // The kernel may still be discovering disks. Without udev, this fails and nothing is
            // awaited.
            drop(self.call("udevadm", &["settle", "--timeout=30"], "").await);
            if let Err(error) = self.restore_identity() {
                tracing::error!(%error, "cannot restore the identity of an interrupted installation");
            }
        }
    }

    fn erase_records(&self) -> io::Result<()> {
        let binding = Digest::try_from(fs::read(self.state_dir.join(BINDING_FILE))?);
        let binding = binding.map_err(|_| io::Error::other(format!("{BINDING_FILE} is damaged")))?;
        for path in self.marked_disks(binding) {
            Record { disk: &OpenOptions::new().write(true).open(path)?, binding }.erase()?;
        }
        Stage::Booted.save(self.state_dir)
    }

    fn restore_identity(&self) -> io::Result<()> {
        let (binding, pin) = (self.binding()?, self.settings()?.ca_hash.and_then(|pin| pin.parse::<Pin>().ok()));
        for path in self.marked_disks(binding) {
            let Some(packed) = Record { disk: &File::open(&path)?, binding }.read_identity()? else { continue };
            let stored = record::unpack(&packed).unwrap_or_default();
            let identity = stored.last().and_then(|(_, json)| serde_json::from_slice::<Identity>(json).ok());
            // Anyone who can write to a disk can forge a record, so it must not introduce another
            // root CA.
            let Some(identity) = identity.filter(|it| it.pin().is_ok_and(|own| Some(own) == pin)) else { continue };
            Stage::Recorded.save(self.state_dir)?;
            for (name, content) in stored {
                files::replace(&self.state_dir.join(name), 0o600, content)?;
            }
            tracing::info!(node = %identity.node_id, disk = %path.display(), "resuming an interrupted installation");
            break;
        }
        Ok(())
    }

    /// Returns whether the agent may replace its key. Call it only while no installation is
    /// running.
    ///
    /// The servers lock a node whose former key returns. So this erases the identity from
    /// unfinished installations, and refuses while a finished one waits for its first boot.
    pub(crate) fn release_key(&self) -> io::Result<bool> {
        match Stage::load(self.state_dir) {
            Some(Stage::Recorded) => {}
            stage => return Ok(stage != Some(Stage::Written)),
        }
        let binding = self.binding()?;
        for path in self.marked_disks(binding) {
            let disk = OpenOptions::new().read(true).write(true).open(path)?;
            let record = Record { disk: &disk, binding };
            if record.read_mark()?.is_some_and(|mark| mark.written_by.is_some()) && has_first_sector(&disk)? {
                return Ok(false);
            }
            record.erase_identity()?;
        }
        files::remove(&self.state_dir.join(STAGE_FILE)).map(|()| true)
    }

    /// Returns the devices of the disks that have this machine's mark. Reads one sector of each
    /// disk.
    fn marked_disks(&self, binding: Digest) -> Vec<PathBuf> {
        let is_marked = |path: &PathBuf| {
            File::open(path).and_then(|disk| Record { disk: &disk, binding }.read_mark()).is_ok_and(|it| it.is_some())
        };
        let fixed = disks::read(&self.root).into_iter().filter(|disk| !disk.removable);
        fixed.map(|disk| self.device(&disk)).filter(is_marked).collect()
    }

    /// Returns the digest that ties a record to this machine and its fleet.
    pub(super) fn binding(&self) -> io::Result<Digest> {
        let Facts { uuid, serial, board_serial, macs, .. } = facts::read(&self.sources());
        let mut parts = vec![uuid, serial, board_serial];
        // MAC addresses are the last resort, because the list depends on which drivers have loaded.
        if parts.iter().all(String::is_empty) {
            parts = macs;
        }
        parts.extend(self.settings()?.ca_hash);
        Ok(record::digest(&Vec::from_iter(parts.iter().map(String::as_bytes))))
    }

    pub(super) fn sources(&self) -> Sources {
        Sources { proc: self.root.join("proc"), ..Sources::new(&self.root, &self.root.join("sys/class/dmi/id")) }
    }

    /// Returns the running agent's settings, from whichever source they came.
    pub(super) fn settings(&self) -> io::Result<FileSettings> {
        toml::from_str(&fs::read_to_string(self.state_dir.join(SAVED_SETTINGS_FILE))?).map_err(io::Error::other)
    }
}
