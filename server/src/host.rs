//! Probes this host for `muster doctor`. The probes have no lasting side effects.
//! `muster_cli::doctor::host` evaluates the results.

pub mod init;

use std::{
    error::Error,
    fs,
    io::{ErrorKind, Write as _},
    net::TcpListener,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use muster_cli::{
    args::DoctorArgs,
    doctor::host::{Checked, Disk, DiskKind, Host, HostInspection, Port, RUN_AS_ROOT_HINT},
};
use muster_common::errors::{causes, format_chain};
use rustix::{fs::StatFs, process::Resource};

use crate::{
    app,
    config::{self, Config, ConfigError, SealKind},
    identity::{Identity, marker, seal_key},
};

/// Maximum number of fsynced writes in the disk latency probe.
const SYNCS: usize = 25;
const SYNC_PROBE_TIME_LIMIT: Duration = Duration::from_secs(2);
/// Approximate size of one Raft log entry, in bytes.
const WRITE_BYTES: usize = 4096;
/// Paths where packages and administrators install the systemd unit.
const UNITS: [&str; 3] = [
    "/etc/systemd/system/muster.service",
    "/usr/lib/systemd/system/muster.service",
    "/lib/systemd/system/muster.service",
];

/// Checks whether this host is suitable for running a server. Skips the checks if the host appears
/// to be a user's workstation: it has a CLI context and no server data, and no settings file was
/// specified.
pub fn inspect(args: &DoctorArgs, has_context: bool) -> HostInspection {
    inspect_with(Config::load(args.settings.as_deref()), args, has_context)
}

fn inspect_with(loaded: Result<Config, ConfigError>, args: &DoctorArgs, has_context: bool) -> HostInspection {
    let has_data = loaded.as_ref().map_or_else(|_| has_data(&Config::default()), has_data);
    if has_context && !has_data && args.settings.is_none() {
        return HostInspection::NoServer;
    }
    let config = match loaded {
        Ok(config) => config,
        Err(error) if is_denied(&error) => return HostInspection::HiddenSettings(format_chain(&error)),
        Err(error) => return HostInspection::BadSettings(format_chain(&error)),
    };
    if let Some(error) = app::web_certificate_error(&config) {
        let why = format!("{error:#}");
        return if is_denied(error.as_ref()) {
            HostInspection::HiddenSettings(why)
        } else {
            HostInspection::BadSettings(why)
        };
    }
    let file = args.settings.clone().unwrap_or_else(|| config::DEFAULT_FILE.into());
    HostInspection::Server(Box::new(measure(&config, file, has_data)))
}

/// Checks whether a server has started on this host before, even if its data has since been lost.
fn has_data(config: &Config) -> bool {
    let is_filled = match fs::read_dir(&config.server.data_dir) {
        Ok(mut files) => files.next().is_some(),
        Err(error) => error.kind() == ErrorKind::PermissionDenied,
    };
    is_filled || marker::path(config).exists()
}

fn measure(config: &Config, file: PathBuf, has_data: bool) -> Host {
    let server = &config.server;
    let unit = UNITS.iter().find_map(|path| fs::read_to_string(path).ok());
    Host {
        settings: config.print(),
        file,
        has_data,
        refusal: app::data_dir_error(config).map_or(Ok(None), checked),
        sealed: sealed(config),
        missing_credential: unit.as_deref().and_then(missing_credential),
        advertised: server.advertised_host(),
        ports: ports(config),
        http: server.socket(server.ports.http),
        disk: disk(&server.data_dir),
        clock_is_set: is_clock_synchronized(),
        open_files: if unit.is_some() { None } else { rustix::process::getrlimit(Resource::Nofile).current },
    }
}

fn sealed(config: &Config) -> Checked {
    if config.seal.kind != SealKind::File {
        return Err("only the service can get the seal key".to_owned());
    }
    let identity = match Identity::read(&config.server.data_dir) {
        Ok(Some(identity)) => identity,
        Ok(None) => return Err("there is no server identity to test the key with".to_owned()),
        Err(_) => return Err("the sealed server identity can't be read".to_owned()),
    };
    let opened = seal_key::find(config, false, |_| ()).and_then(|key| Ok(identity.open(key)?));
    opened.err().map_or(Ok(None), checked)
}

/// Converts an error into a `muster doctor` check result. A permission error means that the check
/// could not be run, and any other error is a problem that it found.
fn checked(error: anyhow::Error) -> Checked {
    let text = format!("{error:#}");
    if is_denied(error.as_ref()) { Err(format!("{text}; {RUN_AS_ROOT_HINT}")) } else { Ok(Some(text)) }
}

fn is_denied(error: &(dyn Error + 'static)) -> bool {
    let is_denied = |cause: &(dyn Error + 'static)| {
        cause.downcast_ref::<std::io::Error>().is_some_and(|error| error.kind() == ErrorKind::PermissionDenied)
    };
    causes(error).any(is_denied)
}

/// Returns the path of the seal key credential if that file is missing. Reads the path from the
/// `LoadCredentialEncrypted=` line of the systemd `unit`.
fn missing_credential(unit: &str) -> Option<PathBuf> {
    let path = unit.lines().find_map(|line| line.strip_prefix("LoadCredentialEncrypted=seal-key:"))?;
    let path = PathBuf::from(path.trim());
    // A permission error does not prove that the file is missing.
    matches!(path.try_exists(), Ok(false)).then_some(path)
}

fn ports(config: &Config) -> Vec<Port> {
    let port = |(setting, port): (&'static str, Option<u16>)| {
        let address = config.server.socket(port?);
        let taken = TcpListener::bind(address).err().map(|error| error.kind());
        Some(Port { setting, address, taken })
    };
    config.listeners().into_iter().filter_map(port).collect()
}

fn disk(directory: &Path) -> Disk {
    // The directory does not exist before the first start.
    let existing = directory.ancestors().find(|path| path.exists()).unwrap_or(Path::new("/"));
    let found = rustix::fs::statfs(existing).ok();
    Disk {
        directory: directory.to_owned(),
        kind: found.as_ref().and_then(kind),
        free_bytes: rustix::fs::statvfs(existing).ok().map(|found| found.f_bavail.saturating_mul(found.f_frsize)),
        sync: time_syncs(existing).map_err(|error| match error.kind() {
            ErrorKind::PermissionDenied => {
                format!("{} can't be written by this user; {RUN_AS_ROOT_HINT}", existing.display())
            }
            _ => format!("{}: {error}", existing.display()),
        }),
    }
}

fn kind(found: &StatFs) -> Option<DiskKind> {
    // linux/magic.h: tmpfs, ramfs; NFS, SMB2, CIFS, Ceph, 9p.
    match found.f_type & 0xffff_ffff {
        0x0102_1994 | 0x8584_58f6 => Some(DiskKind::Memory),
        0x6969 | 0xfe53_4d42 | 0xff53_4d42 | 0x00c3_6400 | 0x0102_1997 => Some(DiskKind::Network),
        _ => None,
    }
}

/// Returns the median duration of a small write plus fsync to an unnamed temporary file in
/// `directory`.
fn time_syncs(directory: &Path) -> std::io::Result<Duration> {
    let mut file = tempfile::tempfile_in(directory)?;
    let (started, mut times) = (Instant::now(), Vec::new());
    while times.len() < SYNCS && (times.is_empty() || started.elapsed() < SYNC_PROBE_TIME_LIMIT) {
        let write = Instant::now();
        file.write_all(&[0; WRITE_BYTES])?;
        file.sync_data()?;
        times.push(write.elapsed());
    }
    times.sort();
    Ok(times[times.len() / 2])
}

/// Returns whether the system clock is synchronised, according to `timedatectl`. systemd queries
/// the kernel, so this also covers chrony.
fn is_clock_synchronized() -> Option<bool> {
    let timedatectl =
        Command::new("timedatectl").args(["show", "--property=NTPSynchronized", "--value"]).output().ok()?;
    match String::from_utf8_lossy(&timedatectl.stdout).trim() {
        "yes" => Some(true),
        "no" => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_is_treated_as_a_workstation_if_it_has_cli_credentials_but_no_server_data() {
        let directory = tempfile::tempdir().unwrap();
        let data_dir = directory.path().join("data");
        let mut config = Config::default().with_data_dir(data_dir.clone()).unwrap();
        config.server.listen = std::net::Ipv4Addr::LOCALHOST.into();
        let inspect_host = |settings: Option<PathBuf>, has_context| match inspect_with(
            Ok(config.clone()),
            &DoctorArgs { settings },
            has_context,
        ) {
            HostInspection::Server(host) => Some(host.has_data),
            _ => None,
        };
        assert_eq!(inspect_host(None, true), None);
        assert_eq!(inspect_host(None, false), Some(false), "a first server may be about to start");
        assert_eq!(inspect_host(Some("server.toml".into()), true), Some(false), "it was asked for");
        fs::create_dir(&data_dir).unwrap();
        assert_eq!(inspect_host(None, true), None, "systemd makes the directory");
        fs::write(data_dir.join("identity.json"), "").unwrap();
        assert_eq!(inspect_host(None, true), Some(true));
    }

    #[test]
    fn missing_credential_file_is_detected_if_the_systemd_unit_refers_to_it() {
        let unit = include_str!("../../deploy/systemd/muster.service");
        let line = unit.lines().find(|line| line.starts_with("LoadCredentialEncrypted=")).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("seal-key.cred");
        let unit = unit.replace(line.split_once(':').unwrap().1, &path.display().to_string());
        assert_eq!(missing_credential(&unit), Some(path.clone()));
        fs::write(path, "").unwrap();
        assert_eq!(missing_credential(&unit), None);
    }
}
