//! Static checks on the sources of the packages that `deploy/package.sh` builds.
//! `tests/packages/run.sh` tests their installation.

use std::process::Command;

use muster_tests::repository::{SourceFile, all, root};

fn files_under(directory: &str) -> Vec<SourceFile> {
    let found: Vec<SourceFile> = all().into_iter().filter(|file| file.path.starts_with(directory)).collect();
    assert!(!found.is_empty(), "{directory} is empty, so nothing is checked");
    found
}

#[test]
fn packaging_scripts_have_valid_shell_syntax() {
    for file in files_under("deploy/").iter().chain(&files_under("tests/packages/")) {
        let shell = match file.text.lines().next() {
            Some("#!/bin/sh") => "sh",
            Some("#!/bin/bash") => "bash",
            _ => continue,
        };
        let read = Command::new(shell).arg("-n").arg(root().join(&file.path)).output().unwrap();
        assert!(read.status.success(), "{}: {}", file.path, String::from_utf8_lossy(&read.stderr));
    }
}

#[test]
fn package_scripts_never_start_the_server_or_delete_its_data() {
    let mut scripts = files_under("deploy/packages/deb/muster/");
    scripts.extend(files_under("deploy/packages/muster.spec"));
    for file in &scripts {
        // Comments and `echo` lines may mention these actions.
        let acts = |line: &&str| !["#", "echo "].iter().any(|word| line.starts_with(word));
        for line in file.text.lines().map(str::trim_start).filter(acts) {
            let touches = line.contains("muster.service")
                && ["start ", "restart", "enable --now", "preset"].iter().any(|action| line.contains(action));
            let deletes = line.contains("rm -") && line.contains("/var/lib");
            assert!(!touches && !deletes, "{}: {line}", file.path);
        }
    }
}

#[test]
fn every_unit_and_example_config_is_packaged() {
    let contents = std::fs::read_to_string(root().join("deploy/packages/contents.sh")).unwrap();
    for directory in ["deploy/systemd/", "deploy/sysusers/", "deploy/tmpfiles/", "deploy/config/"] {
        for file in files_under(directory) {
            let name = file.path.rsplit('/').next().unwrap_or_default();
            assert!(contents.contains(name), "{} is in no package", file.path);
        }
    }
}

#[test]
fn systemd_units_that_do_not_run_kubeadm_are_unprivileged() {
    for unit in ["muster.service", "muster-agent-console.service"] {
        let text = std::fs::read_to_string(root().join("deploy/systemd").join(unit)).unwrap();
        for wanted in [
            "NoNewPrivileges=yes",
            "CapabilityBoundingSet=",
            "ProtectSystem=strict",
            "SystemCallFilter=@system-service",
        ] {
            assert!(text.lines().any(|line| line == wanted), "{unit} has no {wanted}");
        }
    }
}
