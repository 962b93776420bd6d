//! Regression tests for real distributions: `install` either sets up a working service or writes
//! nothing.

use std::os::unix::fs::symlink;
use std::{fs, io};

use super::tests::mk_args;
use super::*;
use crate::host::Volume;

const SYSTEMD: &str = "usr/lib/systemd/systemd";

/// Installs into a fake system built from `parts`: `PATH`, `PATH=CONTENT`, `PATH->TARGET`,
/// `ro:PATH` and `noexec:PATH`. Returns the binary path in the unit's `ExecStart=`, or the error
/// message.
fn install_on(parts: &[&str], more: &[&str]) -> Result<String, String> {
    let dir = tempfile::tempdir().unwrap();
    let (root, program) = (dir.path().join("root"), dir.path().join("agent"));
    fs::write(&program, "the agent").unwrap();
    for part in parts.iter().filter(|part| !part.contains(':')) {
        let (path, rest) = part.split_once("->").or_else(|| part.split_once('=')).unwrap_or((part, ""));
        let path = root.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        if part.contains("->") { symlink(rest, path) } else { fs::write(path, rest) }.unwrap();
    }
    let is = |how: &str, path: &Path| {
        parts.iter().filter_map(|part| part.strip_prefix(how)).any(|top| path.starts_with(root.join(top)))
    };
    let volume = |path: &Path| Volume { read_only: is("ro:", path), no_exec: is("noexec:", path), ..Volume::default() };
    let system = System { root: &root, program: &program, volume: &volume };
    let listing = || Command::new("find").arg(&root).output().unwrap().stdout;
    let before = listing();
    match install_into(&system, &mk_args(&root, more)) {
        Ok(_) => {
            let unit = system.resolve("/etc/systemd/system/multi-user.target.wants/muster-agent.service");
            let unit = fs::read_to_string(unit).unwrap();
            let start = unit.lines().find_map(|line| line.strip_prefix("ExecStart=")?.strip_suffix(" run")).unwrap();
            assert!(unit.contains(&format!("ExecCondition={start} configured")));
            assert_eq!(fs::read_to_string(system.resolve(start)).unwrap(), "the agent");
            Ok(start.to_owned())
        }
        Err(InstallError::Target(ServiceError::Unsupported(why))) => {
            assert_eq!(listing(), before, "something was written before: {why}");
            Err(why)
        }
        Err(_) => panic!("it failed half-way on {parts:?}"),
    }
}

#[test]
fn binary_is_installed_in_opt_bin_if_usr_is_read_only() {
    let flatcar = [SYSTEMD, "usr/lib/os-release=ID=flatcar", "ro:usr"];
    assert_eq!(install_on(&flatcar, &[]).unwrap(), "/opt/bin/muster-agent");
}

#[test]
fn install_either_succeeds_or_writes_nothing_on_each_linux_distribution() {
    let (default_path, opt) = (Ok("/usr/local/bin/muster-agent"), Ok("/opt/bin/muster-agent"));
    let packaged = "usr/lib/systemd/system/muster-agent.service=ExecStart=muster-agent run";
    let table: [(&str, &[&str], Result<&str, &str>); 16] = [
        ("Debian", &[SYSTEMD, "etc/os-release=ID=debian", "sbin/init->/lib/systemd/systemd"], default_path),
        ("RHEL", &[SYSTEMD, "etc/os-release=ID=\"rhel\"", "etc/inittab"], default_path),
        ("Fedora CoreOS", &[SYSTEMD, "usr/local->../var/usrlocal", "opt->var/opt", "ro:usr"], default_path),
        ("absolute links", &[SYSTEMD, "opt->/var/opt-of-the-image", "ro:usr"], opt),
        ("hardened", &[SYSTEMD, "noexec:usr/local"], opt),
        ("a package's unit, and /usr read-only", &[SYSTEMD, packaged, "ro:usr"], opt),
        ("Ubuntu Core", &[SYSTEMD, "ro:usr", "ro:opt"], Err("--bin-dir")),
        ("Container-Optimized OS", &[SYSTEMD, "ro:usr", "noexec:opt"], Err("noexec")),
        ("a read-only root", &[SYSTEMD, "ro:"], Err("/etc/systemd/system is on a read-only")),
        ("NixOS", &["etc/NIXOS", "etc/systemd/system->/etc/static/systemd/system"], Err("NixOS")),
        ("Talos", &["etc/os-release=ID=talos", "sbin/init"], Err("Talos")),
        ("Bottlerocket", &[SYSTEMD, "usr/lib/os-release=ID=bottlerocket"], Err("Bottlerocket")),
        ("Alpine", &["etc/os-release=ID=alpine", "sbin/openrc"], Err("does not start with systemd")),
        ("Devuan", &["sbin/init", "lib/systemd/system/ssh.service"], Err("does not start with systemd")),
        ("a container's image", &["etc/os-release=ID=wolfi"], Err("does not start with systemd")),
        ("masked", &[SYSTEMD, "etc/systemd/system/muster-agent.service->/dev/null"], Err("unmask")),
    ];
    for (name, parts, expected) in table {
        match (install_on(parts, &[]), expected) {
            (Ok(path), Ok(expected)) => assert_eq!(path, expected, "{name}"),
            (Err(why), Err(word)) => assert!(why.contains(word), "{name}: {why}"),
            (other, _) => panic!("{name}: {other:?}"),
        }
    }
    let core = [SYSTEMD, "ro:usr", "ro:opt"];
    assert_eq!(install_on(&core, &["--bin-dir", "/writable/bin/"]).unwrap(), "/writable/bin/muster-agent");
    assert!(install_on(&core, &["--bin-dir", "my bin"]).is_err());
}

#[test]
fn install_rejects_an_os_image_built_for_another_cpu_architecture() {
    let (root, program) = (tempfile::tempdir().unwrap(), std::env::current_exe().unwrap());
    let system = System { root: root.path(), program: &program, volume: &host::volume };
    let mut head = [0; 20];
    io::Read::read_exact(&mut fs::File::open(&program).unwrap(), &mut head).unwrap();
    fs::create_dir(root.path().join("bin")).unwrap();
    fs::write(root.path().join("bin/sh"), head).unwrap();
    assert_eq!(system.check(), Ok(()));
    head[18] ^= 1;
    fs::write(root.path().join("bin/sh"), head).unwrap();
    assert!(system.check().unwrap_err().contains("another architecture"));
}
