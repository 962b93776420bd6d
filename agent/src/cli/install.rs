//! `muster-agent install`: installs the agent as a systemd service, on the running system or in a
//! mounted image.

#[cfg(test)]
mod regression_tests;
mod system;

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::{fs, io};

use muster_common::files;

use super::environment::Environment;
use super::sources::{SettingsError, install_settings};
use super::{EnrolmentArgs, InstallArgs, exit_with_message};
use system::System;

/// The path of the enrolment token file for the installed agent. Only root can read it.
const TOKEN: &str = "/etc/muster/token";
const UNIT: &str = "muster-agent.service";
/// The systemd unit, identical to the one shipped in packages.
const UNIT_TEXT: &str = include_str!("../../../deploy/systemd/muster-agent.service");
/// Standard paths of the agent binary in packages and images. If the agent runs from one of these
/// paths, `install` does not copy the binary.
const STANDARD_PATHS: [&str; 2] = ["/usr/bin/muster-agent", "/usr/local/bin/muster-agent"];
/// The directory in which `install --next-root` stores the agent binary. A separate tmpfs is
/// mounted there, because some systems mount /run with `noexec`.
const NEXT_ROOT_DIR: &str = "/run/muster-boot";
/// Mount options of the tmpfs at [`NEXT_ROOT_DIR`]. Its size is several times that of the agent
/// binary.
const NEXT_ROOT_OPTIONS: &std::ffi::CStr = c"mode=0755,size=64m";

pub(super) fn run(args: &InstallArgs) -> ExitCode {
    let done = if args.next_root { install_into_next_root() } else { install(args) };
    let (code, message) = done.map_or_else(InstallError::into_code_and_message, |message| (0, message));
    exit_with_message(code, &message)
}

/// Installs `program` as the agent's service, without settings, in the system that is mounted at `root`.
pub(crate) fn install_into_image(root: &Path, program: &Path) -> Result<(), String> {
    let args = InstallArgs { told: EnrolmentArgs::default(), root: root.to_owned(), bin_dir: None, next_root: false };
    let system = System { root, program, volume: &crate::host::volume };
    install_into(&system, &args).map(drop).map_err(|error| error.into_code_and_message().1)
}

/// An installation error.
enum InstallError {
    Settings(SettingsError),
    Disk(PathBuf, io::Error),
    Service(String),
    /// The target system is unsupported. Detected before anything is written.
    Unsupported(String),
}

impl InstallError {
    fn into_code_and_message(self) -> (u8, String) {
        match self {
            Self::Settings(error) => (error.exit_code(), error.to_string()),
            Self::Disk(path, error) => (1, format!("{}: {error}", path.display())),
            Self::Service(why) => (1, why),
            Self::Unsupported(why) => (3, format!("nothing was installed: {why}")),
        }
    }
}

/// Maps an I/O error to a failure at `path`.
fn disk_error(path: &Path) -> impl Fn(io::Error) -> InstallError {
    move |error| InstallError::Disk(path.to_owned(), error)
}

fn install(args: &InstallArgs) -> Result<String, InstallError> {
    let program = std::env::current_exe().map_err(disk_error(Path::new("muster-agent")))?;
    install_into(&System { root: &args.root, program: &program, volume: &crate::host::volume }, args)
}

fn install_into(system: &System<'_>, args: &InstallArgs) -> Result<String, InstallError> {
    let enrolment = install_settings(&args.told).map_err(InstallError::Settings)?;
    let within = |path: &str| system.resolve(path);
    let is_own = args.root == Path::new("/");
    system.check().map_err(InstallError::Unsupported)?;
    let program = system.program;
    let existing_path =
        STANDARD_PATHS.into_iter().find(|own| is_own && args.bin_dir.is_none() && program == within(own));
    let install_path = match existing_path {
        Some(install_path) => install_path.to_owned(),
        None => {
            let directory = system.bin_dir(args.bin_dir.as_deref()).map_err(InstallError::Unsupported)?;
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
    let settings = within("/etc/muster/agent.toml");
    if let Some((mut file, token)) = enrolment {
        if let Some(token) = token {
            write(&within(TOKEN), 0o600, token.expose().as_bytes())?;
            file.token_file = Some(TOKEN.into());
        }
        // Strings, lists of strings and paths can always be serialised as TOML.
        write(&settings, 0o644, toml::to_string(&file).unwrap_or_default().as_bytes())?;
    }
    // Create the symlink directly, because systemctl cannot manage a system that is not running.
    enable(&units, Path::new(packaged.unwrap_or("/etc/systemd/system")))?;
    if !is_own {
        return Ok(format!(
            "installed as {install_path} in {}; the agent starts when that system boots",
            args.root.display()
        ));
    }
    if !Path::new("/run/systemd/system").exists() {
        return Ok(format!(
            "installed as {install_path}, but NOT started, because systemd is not running (chroot, container or WSL); the \
             agent starts when this system boots with systemd"
        ));
    }
    systemctl(&["daemon-reload"])?;
    systemctl(&["restart", UNIT])?;
    if systemctl(&["is-active", UNIT]).is_err() {
        return Ok(format!(
            "installed as {install_path}, but {UNIT} is not active yet: see `systemctl status muster-agent`"
        ));
    }
    Ok("installed and started muster-agent.service; run `muster-agent console` to see its status".to_owned())
}

/// Returns the agent's systemd unit file, edited to run the binary at `program`. An absolute path
/// is used because systemd searches only a few directories, and none before version 239.
fn unit_for(program: &Path) -> String {
    UNIT_TEXT.replace("=muster-agent ", &format!("={} ", program.display()))
}

/// Installs the agent binary and its systemd unit into `/run`. Called from an initramfs, whose
/// `/run` the booted system inherits. Writes no settings file.
fn install_into_next_root() -> Result<String, InstallError> {
    let install_path = Path::new(NEXT_ROOT_DIR);
    let program = std::env::current_exe().map_err(disk_error(Path::new("muster-agent")))?;
    files::make_directory(install_path, 0o755).map_err(disk_error(install_path))?;
    rustix::mount::mount("tmpfs", install_path, "tmpfs", rustix::mount::MountFlags::NOSUID, NEXT_ROOT_OPTIONS)
        .map_err(|error| disk_error(install_path)(error.into()))?;
    let copied = install_path.join("muster-agent");
    copy(&program, &copied)?;
    let units = Path::new("/run/systemd/system");
    write(&units.join(UNIT), 0o644, unit_for(&copied).as_bytes())?;
    enable(units, units)?;
    Ok("installed the agent in /run for the system that boots next".to_owned())
}

fn copy(program: &Path, to: &Path) -> Result<(), InstallError> {
    let content = fs::read(program).map_err(disk_error(program))?;
    write(to, 0o755, &content)
}

fn write(path: &Path, mode: u32, content: &[u8]) -> Result<(), InstallError> {
    files::make_directory(files::parent_dir(path), 0o755).map_err(disk_error(path))?;
    files::replace(path, mode, content).map_err(disk_error(path))
}

/// Enables the agent's systemd unit, like `systemctl enable`: creates a symlink in
/// `<units>/multi-user.target.wants` to the unit file in `directory`.
fn enable(units: &Path, directory: &Path) -> Result<(), InstallError> {
    let wants = units.join("multi-user.target.wants");
    files::make_directory(&wants, 0o755).map_err(disk_error(&wants))?;
    let link = wants.join(UNIT);
    match symlink(directory.join(UNIT), &link) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(disk_error(&link)(error)),
        Ok(()) | Err(_) => Ok(()),
    }
}

fn systemctl(arguments: &[&str]) -> Result<(), InstallError> {
    let path = Environment::from_process().path;
    let failed = |why: String| InstallError::Service(format!("systemctl {} failed: {why}", arguments.join(" ")));
    let output = Command::new("systemctl")
        .args(arguments)
        .env("PATH", path)
        .output()
        .map_err(|error| failed(error.to_string()))?;
    if output.status.success() {
        Ok(())
    } else {
        Err(failed(String::from_utf8_lossy(&output.stderr).trim().to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::super::{Cli, Command as Subcommand};
    use super::*;
    use clap::Parser as _;

    const PIN: &str = "sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

    pub(super) fn mk_args(root: &Path, more: &[&str]) -> InstallArgs {
        let root = root.display().to_string();
        let words = ["muster-agent", "install", "--root", &root].into_iter().chain(more.iter().copied());
        let Subcommand::Install(args) = Cli::try_parse_from(words).unwrap().command else { panic!("not install") };
        args
    }

    fn read(root: &Path, path: &str) -> String {
        fs::read_to_string(root.join(path)).unwrap()
    }

    #[test]
    fn installing_into_an_os_image_writes_the_binary_systemd_unit_settings_and_token() {
        let root = tempfile::tempdir().unwrap();
        let token = root.path().join("given");
        fs::write(&token, "mst-token\n").unwrap();
        let enrolment = [
            "--server",
            "a:9443,b:9443",
            "--ca-hash",
            PIN,
            "--role",
            "worker",
            "--token-file",
            token.to_str().unwrap(),
        ];
        // Installation must be idempotent.
        for _ in 0..2 {
            assert!(install(&mk_args(root.path(), &enrolment)).is_ok());
        }
        let settings: crate::settings::FileSettings =
            toml::from_str(&read(root.path(), "etc/muster/agent.toml")).unwrap();
        assert_eq!(
            (settings.server.len(), settings.ca_hash.as_deref(), settings.role.as_deref()),
            (2, Some(PIN), Some("worker"))
        );
        assert_eq!(settings.token_file.as_deref(), Some(Path::new("/etc/muster/token")));
        assert_eq!(read(root.path(), "etc/muster/token"), "mst-token");
        let mode = |path: &str| fs::metadata(root.path().join(path)).unwrap().permissions().mode() & 0o7777;
        assert_eq!((mode("etc/muster/token"), mode("usr/local/bin/muster-agent")), (0o600, 0o755));
        let link = fs::read_link(root.path().join("etc/systemd/system/multi-user.target.wants").join(UNIT)).unwrap();
        assert_eq!(link, Path::new("/etc/systemd/system").join(UNIT));
        assert_eq!(
            read(root.path(), "etc/systemd/system/muster-agent.service"),
            UNIT_TEXT.replace("=muster-agent ", "=/usr/local/bin/muster-agent ")
        );
    }

    #[test]
    fn install_rejects_incomplete_or_invalid_settings() {
        let root = tempfile::tempdir().unwrap();
        assert!(install(&mk_args(root.path(), &[])).is_ok());
        assert!(!root.path().join("etc/muster").exists());
        for wrong in [
            vec!["--server", "a"],
            vec!["--role", "worker"],
            vec!["--ca-hash", PIN],
            vec!["--server", "http://a", "--ca-hash", PIN],
            vec!["--server", "a", "--ca-hash", "x"],
        ] {
            assert!(matches!(install(&mk_args(root.path(), &wrong)), Err(InstallError::Settings(_))), "{wrong:?}");
        }
    }
}
