//! Checks the agent's layers, and that its files import each other in no cycle.

use super::assert_none;
use super::modules::{Imports, imports_in, in_cycles};

/// The agent's components, one layer per row, from the lowest. A component is a top-level module, or
/// a module of `jobs`. It may import only the components that precede it.
const LAYERS: [&str; 7] = [
    "host",
    // Plain types, the machine's identity and its settings.
    "url preflight instruction report identity device_key facts settings",
    "clients",
    "jobs jobs::deadline jobs::kubeadm jobs::artifact jobs::virtual_ip jobs::reboot jobs::os_updates \
     jobs::configuration jobs::preflight jobs::reset jobs::update jobs::host_settings jobs::install jobs::patch \
     jobs::kubelet_restart jobs::removal jobs::ca_rotation jobs::join jobs::certificate_renewal jobs::etcd_backup jobs::restore \
     jobs::snapshot_copy jobs::os_install jobs::self_update jobs::permissions",
    "executor",
    "session",
    "cli",
];

fn agent_imports() -> Imports {
    let imports = imports_in("agent/src/");
    assert!(imports["executor::dispatch"].contains("jobs::update"), "the rule is blind");
    imports
}

/// Returns the position of the module's component in [`LAYERS`].
fn position(module: &str) -> Option<usize> {
    let depth = if module.starts_with("jobs::") { 2 } else { 1 };
    let component = module.split("::").take(depth).collect::<Vec<_>>().join("::");
    LAYERS.iter().flat_map(|layer| layer.split_whitespace()).position(|name| name == component)
}

#[test]
fn agent_modules_import_only_lower_components() {
    let mut offenders = Vec::new();
    for (module, used) in agent_imports() {
        let Some(own) = position(&module) else {
            offenders.push(format!("{module} is in no layer"));
            continue;
        };
        let wrong = used.iter().filter(|other| position(other).is_none_or(|at| at > own));
        offenders.extend(wrong.map(|other| format!("{module} must not import {other}")));
    }
    assert_none("the agent's layers", offenders);
}

#[test]
fn agent_files_import_each_other_in_no_cycle() {
    assert_none("in an import cycle", in_cycles(agent_imports()));
}
