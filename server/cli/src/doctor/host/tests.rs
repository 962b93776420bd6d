use std::net::Ipv4Addr;

use super::super::Severity::{self, Broken, Notice};
use super::*;
use crate::doctor::topic;

fn mk_host() -> Host {
    let port = |setting, port| Port { setting, address: (Ipv4Addr::UNSPECIFIED, port).into(), taken: None };
    Host {
        settings: String::new(),
        file: "/etc/muster/server.toml".into(),
        has_data: false,
        refusal: Ok(None),
        sealed: Ok(None),
        missing_credential: None,
        advertised: "boot.prod".into(),
        ports: vec![port("enrolment", 9443), port("nodes", 9444)],
        http: (Ipv4Addr::UNSPECIFIED, 9080).into(),
        disk: Disk {
            directory: "/var/lib/muster".into(),
            kind: None,
            free_bytes: Some(100 << 30),
            sync: Ok(Duration::from_millis(1)),
        },
        clock_is_set: Some(true),
        open_files: None,
    }
}

fn mk_probes() -> HostProbes {
    HostProbes { advertised: Ok(vec![Ipv4Addr::new(192, 0, 2, 1).into()]), ..HostProbes::default() }
}

/// Diagnoses a healthy host after applying `change` to it.
fn diagnose(change: impl FnOnce(&mut Host, &mut HostProbes)) -> Diagnosis {
    let (mut host, mut probes) = (mk_host(), mk_probes());
    change(&mut host, &mut probes);
    let mut diagnosis = Diagnosis::default();
    diagnose_host(&HostInspection::Server(Box::new(host)), &probes, &mut diagnosis);
    diagnosis
}

fn found(change: impl FnOnce(&mut Host, &mut HostProbes)) -> Vec<Problem> {
    diagnose(change).problems
}

/// Asserts that `change` produces exactly one finding, with this severity, description and fix.
fn check(change: impl FnOnce(&mut Host, &mut HostProbes), severity: Severity, what: &str, fix: &str) {
    let findings = found(change);
    let [finding] = findings.as_slice() else { panic!("{what}: {findings:?}") };
    assert_eq!((finding.severity(), finding.what.as_str()), (severity, what));
    assert!(finding.fix_line().contains(fix), "{finding:?}");
    assert!(!finding.effects.is_empty());
}

#[test]
fn healthy_host_has_no_findings() {
    assert_eq!(found(|_, _| ()), []);
}

#[test]
fn port_that_cannot_be_bound_is_reported_with_a_suggested_fix() {
    check(
        |host, _| host.ports.iter_mut().for_each(|port| port.taken = Some(ErrorKind::AddrInUse)),
        Broken,
        "in use by another process: port 9443 (enrolment), 9444 (nodes)",
        "ss -ltnp; stop it, or give muster another port: [server.ports] in \
         /etc/muster/server.toml",
    );
    check(
        |host, _| host.ports.iter_mut().for_each(|port| port.taken = Some(ErrorKind::AddrNotAvailable)),
        Broken,
        "0.0.0.0 is not an address of this host",
        "[server] listen",
    );
    check(
        |host, _| host.ports[0].taken = Some(ErrorKind::PermissionDenied),
        Broken,
        "only root may listen on port 9443 (enrolment)",
        "1024 or higher",
    );
}

#[test]
fn failed_checks_on_the_health_endpoint_of_a_running_server_are_reported_as_problems() {
    let runs = |line: &str| {
        let page = format!("[+]main-loop ok\n{line}\nreadyz check failed\n");
        move |host: &mut Host, probes: &mut HostProbes| {
            host.has_data = true;
            host.ports[0].taken = Some(ErrorKind::AddrInUse);
            probes.health = Some(page);
        }
    };
    assert_eq!(found(runs("[+]seal ok")), []);
    let of_another = |host: &mut Host, probes: &mut HostProbes| {
        runs("[+]seal ok")(host, probes);
        host.has_data = false;
    };
    check(of_another, Broken, "in use by another process: port 9443 (enrolment)", "ss -ltnp");
    for (line, about, fix) in [
        ("[-]seal failed: no key", "seal key", "restore the key"),
        ("[-]quorum failed: no key", "quorum", "systemctl start muster"),
        ("[-]clock failed: no key", "clock", "timedatectl set-ntp true"),
        ("[-]certificate failed: no key", "certificates", "port 9446"),
        ("[-]main-loop failed: no key", "server", "systemctl restart muster"),
    ] {
        check(runs(line), Broken, "the server on this host reports: no key", fix);
        assert_eq!(found(runs(line))[0].subject, about);
    }
}

#[test]
fn problems_that_would_prevent_startup_are_reported_before_the_server_starts() {
    check(
        |host, _| host.refusal = Ok(Some("d has no log".into())),
        Broken,
        "d has no log",
        "follow the instructions in that message",
    );
    check(|host, _| host.sealed = Ok(Some("wrong key".into())), Broken, "wrong key", "[seal]");
    check(
        |host, _| host.missing_credential = Some("/etc/muster/seal-key.cred".into()),
        Broken,
        "/etc/muster/seal-key.cred is missing",
        "muster server init",
    );
    let lost = found(|host, _| (host.has_data, host.missing_credential) = (true, Some("/k.cred".into())));
    assert!(
        lost.iter()
            .any(|finding| finding.fix_line().ends_with("systemd-creds encrypt --name=seal-key seal.key /k.cred")),
        "{lost:?}"
    );
}

#[test]
fn server_that_has_been_set_up_but_is_not_running_is_reported_as_a_problem() {
    check(|host, _| host.has_data = true, Broken, "the server on this host is not running", "systemctl start muster");
}

#[test]
fn skipped_checks_are_not_listed_as_completed() {
    let all = diagnose(|_, _| ());
    assert_eq!(
        all.completed_checks,
        ["settings", "ports", "data", "seal key", "disk", "advertised name", "time server"]
    );
    assert_eq!(all.skipped_checks, []);
    let denied = diagnose(|host, _| {
        host.refusal = Err("denied".into());
        host.sealed = Err("denied".into());
        host.disk.sync = Err("denied".into());
        host.clock_is_set = None;
    });
    assert_eq!(denied.completed_checks, ["settings", "ports", "disk", "advertised name"]);
    let skipped: Vec<&str> = denied.skipped_checks.iter().map(|skipped| skipped.about).collect();
    assert_eq!(skipped, ["data", "seal key", "the disk's speed", "time server"]);
    let runs = diagnose(|host, probes| {
        host.has_data = true;
        probes.health = Some("readyz check passed\n".into());
    });
    assert_eq!(runs.completed_checks, ["settings", "the server's health", "disk", "advertised name", "time server"]);
}

#[test]
fn data_disk_that_is_unsuitable_or_nearly_full_is_reported() {
    check(
        |host, _| host.disk.kind = Some(DiskKind::Memory),
        Broken,
        "/var/lib/muster is on an in-memory file system",
        "data_dir",
    );
    check(
        |host, _| host.disk.kind = Some(DiskKind::Network),
        Notice,
        "/var/lib/muster is on a network file system",
        "a local disk",
    );
    let free = |mib: u64| move |host: &mut Host, _: &mut HostProbes| host.disk.free_bytes = Some(mib << 20);
    check(free(1000), Notice, "1000 MiB are free for /var/lib/muster", "free up space");
    check(free(100), Broken, "100 MiB are free for /var/lib/muster", "free up space");
    check(
        |host, _| host.disk.sync = Ok(Duration::from_millis(40)),
        Notice,
        "an fsync in /var/lib/muster takes 40 ms",
        "SSD",
    );
}

#[test]
fn advertised_name_must_resolve_to_non_loopback_address() {
    check(
        |_, probes| probes.advertised = Err("no such name".into()),
        Broken,
        "boot.prod does not resolve: no such name",
        "DNS record",
    );
    check(
        |_, probes| probes.advertised = Ok(vec![Ipv4Addr::new(127, 0, 1, 1).into()]),
        Notice,
        "others can't reach boot.prod: it resolves to a loopback address",
        "/etc/hosts",
    );
}

#[test]
fn unsynchronized_clock_and_low_file_limit_are_reported() {
    check(|host, _| host.clock_is_set = Some(false), Notice, "no time server sets this host's clock", "set-ntp true");
    assert_eq!(found(|host, _| host.clock_is_set = None), [], "nobody could say");
    check(
        |host, _| host.open_files = Some(1024),
        Notice,
        "a server started from this shell is limited to 1024 open files",
        "ulimit -n",
    );
    let runs = |open: u32, max: u32| {
        move |_: &mut Host, probes: &mut HostProbes| {
            probes.health = Some("readyz check passed\n".into());
            probes.metrics = Some(format!("process_open_fds {open}\nprocess_max_fds {max}\n"));
        }
    };
    check(runs(900, 1024), Broken, "the server has 900 open files, with a limit of 1024", "LimitNOFILE=131072");
    check(runs(9, 1024), Notice, "the server has 9 open files, with a limit of 1024", "LimitNOFILE=131072");
    assert_eq!(found(runs(9, 131_072)), []);
}

#[test]
fn invalid_server_settings_file_is_reported_as_a_problem() {
    let judged = |inspection: HostInspection| {
        let mut diagnosis = Diagnosis::default();
        diagnose_host(&inspection, &mk_probes(), &mut diagnosis);
        diagnosis
    };
    let bad = judged(HostInspection::BadSettings("server.toml:2: unknown key".into()));
    assert_eq!((topic(&bad.problems[0]), bad.problems[0].what.as_str()), ("settings", "server.toml:2: unknown key"));
    let none = judged(HostInspection::NoServer);
    assert_eq!((none.problems.len(), none.skipped_checks[0].about), (0, "this host"));
    let hidden = judged(HostInspection::HiddenSettings("server.toml: permission denied".into()));
    assert_eq!((hidden.problems.len(), hidden.skipped_checks[0].about), (0, "this host"));
}
