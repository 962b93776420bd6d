//! Checks the agent's layers, and that its files import each other in no cycle.

use std::collections::{BTreeMap, BTreeSet};

use super::rust::{code, paths_from, paths_used, without_tests};
use super::{assert_none, production_sources};

/// The agent's components, one layer per row, from the lowest. A component is a top-level module, or
/// a module of `jobs`. It may import only the components that precede it.
const LAYERS: [&str; 7] = [
    "host",
    // Plain types, the machine's identity and its settings.
    "url preflight instruction report identity device_key facts settings",
    "clients",
    "jobs jobs::deadline jobs::kubeadm jobs::artifact jobs::virtual_ip jobs::reboot jobs::os_updates \
     jobs::configuration jobs::preflight jobs::reset jobs::update jobs::join jobs::certificate_renewal jobs::etcd_backup jobs::restore \
     jobs::os_install jobs::self_update",
    "executor",
    "session",
    "cli",
];

/// The modules that each module imports. Modules are paths such as `jobs::update`.
type Imports = BTreeMap<String, BTreeSet<String>>;

fn parent(module: &str) -> &str {
    module.rsplit_once("::").map_or("", |(parent, _)| parent)
}

/// Returns what each of the modules in `sources` imports, other than itself and its ancestors. An
/// item that `lib.rs` re-exports appears as a module of its name.
fn imports(sources: &BTreeMap<String, String>) -> Imports {
    let defining = |path: String| {
        let mut module = path.as_str();
        while !sources.contains_key(module) && module.contains("::") {
            module = parent(module);
        }
        module.to_owned()
    };
    let of = |(module, text): (&String, &String)| {
        let code = without_tests(&code(text));
        let mut paths = paths_used(&code, "crate");
        for path in paths_from(&code, "super") {
            let (mut base, mut rest) = (parent(module), path.as_str());
            while let Some(shorter) = rest.strip_prefix("super::") {
                (base, rest) = (parent(base), shorter);
            }
            paths.insert(if base.is_empty() { rest.to_owned() } else { format!("{base}::{rest}") });
        }
        for child in sources.keys().filter(|other| parent(other) == module.as_str()) {
            paths.extend(paths_from(&code, &child[module.len() + 2..]).iter().map(|path| format!("{child}::{path}")));
        }
        let is_other = |other: &String| !format!("{module}::").starts_with(&format!("{other}::"));
        (module.clone(), paths.into_iter().map(defining).filter(is_other).collect())
    };
    sources.iter().map(of).collect()
}

fn agent_imports() -> Imports {
    let modules = production_sources().into_iter().filter_map(|file| {
        let module = file.path.strip_prefix("agent/src/")?.strip_suffix(".rs")?.replace('/', "::");
        (module != "lib" && module != "main").then_some((module, file.text))
    });
    let imports = imports(&modules.collect());
    assert!(imports["executor::dispatch"].contains("jobs::update"), "the rule is blind");
    imports
}

/// Returns the position of the module's component in [`LAYERS`].
fn position(module: &str) -> Option<usize> {
    let depth = if module.starts_with("jobs::") { 2 } else { 1 };
    let component = module.split("::").take(depth).collect::<Vec<_>>().join("::");
    LAYERS.iter().flat_map(|layer| layer.split_whitespace()).position(|name| name == component)
}

/// Returns the modules that are in a cycle, or between 2 cycles.
fn in_cycles(mut imports: Imports) -> Vec<String> {
    loop {
        let left = imports.clone();
        imports.retain(|module, used| {
            used.iter().any(|other| left.contains_key(other)) && left.values().any(|of_other| of_other.contains(module))
        });
        if imports.len() == left.len() {
            return imports.into_keys().collect();
        }
    }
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

#[test]
fn import_cycle_is_found_through_siblings_children_and_absolute_paths() {
    let cycle = |last: &str| {
        let sources = [("a", "use b::B;"), ("a::b", "use super::{A, c};"), ("a::c", "use crate::d::D;"), ("d", last)];
        in_cycles(imports(&sources.into_iter().map(|(module, text)| (module.to_owned(), text.to_owned())).collect()))
    };
    assert_eq!(cycle("fn f() { crate::a::g() }"), ["a", "a::b", "a::c", "d"]);
    assert!(cycle("#[cfg(test)]\nuse crate::a::A;").is_empty());
}
