//! A simulated power supply for the disks of one or more processes.

use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use tempfile::TempDir;

use super::rebuild::rebuild;
use super::{Cut, SeededRng};
use crate::process::build_shim;

/// An environment variable as a name and a value.
pub type Variable = (&'static str, OsString);

/// A simulated power supply shared by several disks. Cutting it affects all disks at the same
/// instant: afterwards no write becomes durable and no sync returns in any process, so the order in
/// which they are killed does not matter.
///
/// ```text
/// let variables = mains.plug_in(&data_dir)?;      // once per process; set on every start
/// ...
/// mains.cut()?;                                   // then kill all processes
/// mains.restore(Cut::Torn, &mut chance)?;         // then restart them
/// ```
pub struct PowerSupply {
    shim: PathBuf,
    off: PathBuf,
    disks: Vec<Disk>,
    home: TempDir,
}

struct Disk {
    data_dir: PathBuf,
    shadow: PathBuf,
}

impl PowerSupply {
    /// Creates a power supply that is on and has no disks.
    ///
    /// # Errors
    /// Fails if the preload shim cannot be built, for example without a C compiler.
    pub fn new() -> Result<Self> {
        let home = tempfile::Builder::new().prefix("muster-mains-").tempdir()?;
        let shim = build_shim(home.path(), "powerloss")?;
        Ok(Self { shim, off: home.path().join("off"), disks: Vec::new(), home })
    }

    /// Attaches `data_dir` as a disk whose current contents count as durable. Returns the
    /// environment variables to set on every start of the process that uses it.
    ///
    /// # Errors
    /// Returns any I/O error from creating the directories.
    pub fn plug_in(&mut self, data_dir: &Path) -> Result<Vec<Variable>> {
        DirBuilder::new().recursive(true).mode(0o700).create(data_dir)?;
        let data_dir = data_dir.canonicalize()?;
        let shadow = self.home.path().join(format!("shadow-{}", self.disks.len()));
        fs::create_dir(&shadow)?;
        let variables = vec![
            ("LD_PRELOAD", self.shim.clone().into()),
            ("SHIM_ROOT", data_dir.clone().into()),
            ("SHIM_SHADOW", shadow.clone().into()),
            ("SHIM_OFF", self.off.clone().into()),
        ];
        self.disks.push(Disk { data_dir, shadow });
        Ok(variables)
    }

    /// Returns the environment variables for a disk that supports injected delays but is unaffected
    /// by power cuts. Writes are not tracked, so there is no overhead between faults.
    #[must_use]
    pub fn bypass(&self, data_dir: &Path) -> Vec<Variable> {
        vec![("LD_PRELOAD", self.shim.clone().into()), ("SHIM_ROOT", data_dir.into())]
    }

    /// Detaches all disks.
    ///
    /// # Errors
    /// Returns any I/O error from removing the shadow directories.
    pub fn unplug_all(&mut self) -> Result<()> {
        for disk in self.disks.drain(..) {
            fs::remove_dir_all(disk.shadow)?;
        }
        Ok(())
    }

    /// Cuts the power to all disks. The caller must kill the processes next.
    ///
    /// # Errors
    /// Returns any I/O error from writing the marker file.
    pub fn cut(&self) -> Result<()> {
        Ok(fs::write(&self.off, [])?)
    }

    /// Rewrites each data directory to hold only the data that survived the cut, and restores the
    /// power. All processes must have exited.
    ///
    /// # Errors
    /// Returns any I/O error from rebuilding a directory.
    pub fn restore(&self, cut: Cut, rng: &mut SeededRng) -> Result<()> {
        for disk in &self.disks {
            rebuild(&disk.data_dir, &disk.shadow, cut, rng)
                .with_context(|| format!("{} after the cut", disk.data_dir.display()))?;
        }
        match fs::remove_file(&self.off) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
            _ => Ok(()),
        }
    }
}
