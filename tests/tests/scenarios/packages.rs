//! What the packages of `deploy/package.sh` promise to whoever runs a fleet, as far as it can be
//! read off their sources. `tests/packages/run.sh` installs them.

use std::process::Command;

use muster_tests::repository::{Tracked, all, root};

fn below(folder: &str) -> Vec<Tracked> {
    let found: Vec<Tracked> = all().into_iter().filter(|file| file.path.starts_with(folder)).collect();
    assert!(!found.is_empty(), "{folder} is empty: the rule is blind");
    found
}

#[test]
fn every_script_that_packages_run_or_are_made_by_is_one_for_its_shell() {
    for file in below("deploy/").iter().chain(&below("tests/packages/")) {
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
fn no_package_starts_a_server_restarts_one_or_deletes_its_data() {
    let mut scripts = below("deploy/packages/deb/muster/");
    scripts.extend(below("deploy/packages/muster.spec"));
    for file in &scripts {
        // What is only said to a person may name all of it.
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
fn every_unit_and_every_example_is_in_a_package() {
    let contents = std::fs::read_to_string(root().join("deploy/packages/contents.sh")).unwrap();
    for folder in ["deploy/systemd/", "deploy/sysusers/", "deploy/tmpfiles/", "deploy/config/"] {
        for file in below(folder) {
            let name = file.path.rsplit('/').next().unwrap_or_default();
            assert!(contents.contains(name), "{} is in no package", file.path);
        }
    }
}

#[test]
fn units_that_run_no_kubeadm_have_no_privileges() {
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
