//! Finds the services that still run code whose files have been replaced.

use std::collections::BTreeSet;

use crate::host::Host;
use crate::host::content::read_text;

/// The programs whose replacement needs no reboot. A shim ends with its Pod, and the agent's package
/// restarts the agent.
const EXEMPT: [&str; 2] = ["containerd-shim", "muster-agent"];

/// The replaced code that counts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Code {
    /// Only shared libraries. An upgrade also replaces programs, some time before it restarts them.
    Libraries,
    /// Shared libraries and programs.
    All,
}

/// Returns the system service in the content of /proc/PID/cgroup. Containers and logins have none.
fn service(cgroups: &str) -> Option<&str> {
    let hierarchy = |name: &str| cgroups.lines().find_map(|line| Some(line.split_once(name)?.1));
    match hierarchy(":name=systemd:").or_else(|| hierarchy("0::"))? {
        "/init.scope" => Some("systemd"),
        path if path.contains("kubepods") => None,
        path => path.strip_prefix("/system.slice/")?.split('/').find(|unit| unit.ends_with(".service")),
    }
}

/// Checks whether a line of /proc/PID/maps is executable code from a system file that is gone.
fn is_replaced(mapping: &str, code: Code) -> bool {
    let Some(path) = mapping.strip_suffix(" (deleted)").and_then(|it| it.get(it.find('/')?..)) else { return false };
    mapping.split(' ').nth(1).is_some_and(|permissions| permissions.contains('x'))
        && ["/usr/", "/lib", "/bin/", "/sbin/"].iter().any(|directory| path.starts_with(directory))
        && (path.contains(".so") || (code == Code::All && !EXEMPT.iter().any(|name| path.contains(name))))
}

/// Describes the services that run replaced `code`, if there are any.
pub(crate) fn outdated(host: &dyn Host, code: Code) -> Option<String> {
    let outdated = |pid: String| {
        let service = service(&read_text(host, &format!("/proc/{}/cgroup", pid.parse::<u32>().ok()?)))?.to_owned();
        read_text(host, &format!("/proc/{pid}/maps")).lines().any(|line| is_replaced(line, code)).then_some(service)
    };
    let services = Vec::from_iter(host.directories("/proc").into_iter().filter_map(outdated).collect::<BTreeSet<_>>());
    (!services.is_empty()).then(|| format!("replaced code runs in {}", services.join(", ")))
}
