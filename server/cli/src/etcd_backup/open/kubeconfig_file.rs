//! The kubeconfig of an open snapshot. It exists only while its command runs.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use serde_json::Value;
use tempfile::NamedTempFile;
use zeroize::Zeroizing;

use crate::exit::{Exit, Failure};
use crate::new_file;

/// The first line, by which a later command recognises the file of one that was killed.
const HEADER: &str = "# Valid only while its `muster cluster snapshot open` runs.\n";

/// A kubeconfig that is not written yet. It is prepared first, so that a wrong path starts no copy.
pub(super) struct KubeconfigFile<'a> {
    path: &'a Path,
}

/// A kubeconfig that is locked, and deleted on drop.
pub(super) struct Written<'a> {
    path: &'a Path,
    _lock: File,
}

impl<'a> KubeconfigFile<'a> {
    /// Checks that `path` can be created. Deletes a kubeconfig that a killed command has left there.
    pub(super) fn prepare(path: &'a Path) -> Result<Self, Failure> {
        if is_abandoned(path) {
            fs::remove_file(path).map_err(|error| unwritable(path, &error))?;
        }
        new_file::ensure_absent(path, "file")?;
        new_file::create_temp(path).map_err(|error| unwritable(path, &error))?;
        Ok(Self { path })
    }

    /// Creates the file with mode 0600.
    pub(super) fn write(self, kubeconfig: &Value) -> Result<Written<'a>, Failure> {
        let text = Zeroizing::new(format!("{HEADER}{}", crate::kubeconfig::file::yaml(kubeconfig)?));
        let create = |mut file: NamedTempFile| -> io::Result<File> {
            file.write_all(text.as_bytes())?;
            file.as_file().lock()?;
            Ok(file.persist_noclobber(self.path)?)
        };
        let lock = new_file::create_temp(self.path).and_then(create).map_err(|error| unwritable(self.path, &error))?;
        Ok(Written { path: self.path, _lock: lock })
    }
}

impl Written<'_> {
    pub(super) fn path(&self) -> &Path {
        self.path
    }
}

impl Drop for Written<'_> {
    fn drop(&mut self) {
        // A file that stays is useless without this process.
        let _ = fs::remove_file(self.path);
    }
}

fn is_abandoned(path: &Path) -> bool {
    let mut start = [0; HEADER.len()];
    path.symlink_metadata().is_ok_and(|it| it.is_file())
        && File::open(path).is_ok_and(|mut file| {
            file.read_exact(&mut start).is_ok() && start == HEADER.as_bytes() && file.try_lock().is_ok()
        })
}

fn unwritable(path: &Path, error: &io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("cannot write {}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_kubeconfig_of_a_command_that_has_ended_is_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("config");
        let written = KubeconfigFile::prepare(&path).unwrap().write(&serde_json::json!({ "kind": "Config" })).unwrap();
        let text = fs::read_to_string(&path).unwrap();
        assert!(KubeconfigFile::prepare(&path).is_err(), "its command still runs");
        drop(written);
        assert!(!path.exists());
        fs::write(&path, text.replace(HEADER, &"#".repeat(100))).unwrap();
        assert!(KubeconfigFile::prepare(&path).is_err(), "it is another file");
        fs::write(&path, text).unwrap();
        assert!(KubeconfigFile::prepare(&path).is_ok() && !path.exists());
    }
}
