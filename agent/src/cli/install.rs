//! `muster-agent install`: installs the agent as a systemd service, on the running system or in a
//! mounted image.

#[cfg(test)]
mod regression_tests;

use std::path::Path;
use std::process::{Command, ExitCode};

use muster_common::files;
use zeroize::Zeroizing;

use super::environment::Environment;
use super::sources::{SettingsError, install_settings};
use super::{InstallArgs, exit_with_message};
use crate::host;
use crate::host::service::system::System;
use crate::host::service::{self, ServiceError, UNIT, copy, disk_error, enable, unit_for, write};

/// The path of the enrolment token file for the installed agent. Only root can read it.
const TOKEN: &str = "/etc/muster/token";
/// The directory in which `install --next-root` stores the agent binary. A separate tmpfs is
/// mounted there, because some systems mount /run with `noexec`.
const NEXT_ROOT_DIR: &str = "/run/muster-boot";
/// Mount options of the tmpfs at [`NEXT_ROOT_DIR`]. Its size is several times that of the agent
/// binary.
const NEXT_ROOT_OPTIONS: &std::ffi::CStr = c"mode=0755,size=64m";

pub(super) fn run(args: &InstallArgs) -> ExitCode {
    let done = if args.next_root { install_into_next_root() } else { install(args) };
    let (code, message) = match done {
        Ok(message) => (0, message),
        Err(InstallError::Settings(error)) => (error.exit_code(), error.to_string()),
        Err(InstallError::Target(error @ ServiceError::Unsupported(_))) => (3, error.to_string()),
        Err(error) => (1, error.to_string()),
    };
    exit_with_message(code, &message)
}

/// An installation error.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
enum InstallError {
    Settings(SettingsError),
    Target(#[from] ServiceError),
    Service(String),
}

fn install(args: &InstallArgs) -> Result<String, InstallError> {
    let program = std::env::current_exe().map_err(disk_error(Path::new("muster-agent")))?;
    install_into(&System { root: &args.root, program: &program, volume: &host::volume }, args)
}

fn install_into(system: &System<'_>, args: &InstallArgs) -> Result<String, InstallError> {
    let enrolment = install_settings(&args.enrolment).map_err(InstallError::Settings)?;
    let is_own = args.root == Path::new("/");
    let mut settings = Vec::new();
    if let Some((mut file, token)) = enrolment {
        if let Some(token) = token {
            settings.push((TOKEN, 0o600, Zeroizing::new(token.expose().to_owned())));
            file.token_file = Some(TOKEN.into());
        }
        // Strings, lists of strings and paths can always be serialised as TOML.
        settings.push(("/etc/muster/agent.toml", 0o644, Zeroizing::new(toml::to_string(&file).unwrap_or_default())));
    }
    let install_path = service::install(system, args.bin_dir.as_deref(), &settings)?;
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
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    use clap::Parser as _;

    use super::*;
    use crate::cli::{Cli, Command as Subcommand};
    use crate::host::service::UNIT_TEXT;
    use crate::settings;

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
        let settings: settings::FileSettings = toml::from_str(&read(root.path(), "etc/muster/agent.toml")).unwrap();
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
