//! Installs the agent's binary and systemd unit, on the running system or in a mounted image.

pub(crate) mod system;

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use muster_common::files;
use zeroize::Zeroizing;

use system::System;

pub(crate) const UNIT: &str = "muster-agent.service";
/// The systemd unit, identical to the one shipped in packages.
pub(crate) const UNIT_TEXT: &str = include_str!("../../../deploy/systemd/muster-agent.service");
/// Standard paths of the agent binary in packages and images. If the agent runs from one of these
/// paths, `install` does not copy the binary.
const STANDARD_PATHS: [&str; 2] = ["/usr/bin/muster-agent", "/usr/local/bin/muster-agent"];

/// The reason why the service was not installed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ServiceError {
    #[error("{}: {}", .0.display(), .1)]
    Disk(PathBuf, io::Error),
    /// The target system is unsupported. Detected before anything is written.
    #[error("nothing was installed: {0}")]
    Unsupported(String),
}

/// Maps an I/O error to a failure at `path`.
pub(crate) fn disk_error(path: &Path) -> impl Fn(io::Error) -> ServiceError {
    move |error| ServiceError::Disk(path.to_owned(), error)
}

/// Installs and enables the agent's service in `system`, and returns the path of its binary there.
/// `settings` are the path, permissions and content of further files to write. Starts nothing.
pub(crate) fn install(
    system: &System<'_>,
    bin_dir: Option<&str>,
    settings: &[(&str, u32, Zeroizing<String>)],
) -> Result<String, ServiceError> {
    let within = |path: &str| system.resolve(path);
    let is_own = system.root == Path::new("/");
    system.check().map_err(ServiceError::Unsupported)?;
    let program = system.program;
    let existing_path = STANDARD_PATHS.into_iter().find(|own| is_own && bin_dir.is_none() && program == within(own));
    let install_path = match existing_path {
        Some(install_path) => install_path.to_owned(),
        None => {
            let directory = system.bin_dir(bin_dir).map_err(ServiceError::Unsupported)?;
            copy(program, &within(directory).join("muster-agent"))?;
            format!("{}/muster-agent", directory.trim_end_matches('/'))
        }
    };
    // The packaged unit finds the binary only at the standard paths.
    let packaged = ["/usr/lib/systemd/system", "/lib/systemd/system"].into_iter();
    let mut packaged = packaged
        .filter(|directory| within(directory).join(UNIT).exists() && STANDARD_PATHS.contains(&install_path.as_str()));
    let packaged = packaged.next();
    let units = within("/etc/systemd/system");
    if packaged.is_none() {
        write(&units.join(UNIT), 0o644, unit_for(Path::new(&install_path)).as_bytes())?;
    }
    settings.iter().try_for_each(|(path, mode, content)| write(&within(path), *mode, content.as_bytes()))?;
    // Create the symlink directly, because systemctl cannot manage a system that is not running.
    enable(&units, Path::new(packaged.unwrap_or("/etc/systemd/system")))?;
    Ok(install_path)
}

/// Returns the agent's systemd unit file, edited to run the binary at `program`. An absolute path
/// is used because systemd searches only a few directories, and none before version 239.
pub(crate) fn unit_for(program: &Path) -> String {
    UNIT_TEXT.replace("=muster-agent ", &format!("={} ", program.display()))
}

pub(crate) fn copy(program: &Path, to: &Path) -> Result<(), ServiceError> {
    let content = fs::read(program).map_err(disk_error(program))?;
    write(to, 0o755, &content)
}

pub(crate) fn write(path: &Path, mode: u32, content: &[u8]) -> Result<(), ServiceError> {
    files::make_directory(files::parent_dir(path), 0o755).map_err(disk_error(path))?;
    files::replace(path, mode, content).map_err(disk_error(path))
}

/// Enables the agent's systemd unit, like `systemctl enable`: creates a symlink in
/// `<units>/multi-user.target.wants` to the unit file in `directory`.
pub(crate) fn enable(units: &Path, directory: &Path) -> Result<(), ServiceError> {
    let wants = units.join("multi-user.target.wants");
    files::make_directory(&wants, 0o755).map_err(disk_error(&wants))?;
    let link = wants.join(UNIT);
    match symlink(directory.join(UNIT), &link) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(disk_error(&link)(error)),
        Ok(()) | Err(_) => Ok(()),
    }
}
