//! Finds the imports between the modules of a crate, and their cycles.

use std::collections::{BTreeMap, BTreeSet};

use super::rust::{code, paths_from, paths_used, without_tests};
use super::{assert_none, production_sources};

/// The modules that each module imports. Modules are paths such as `jobs::update`.
pub(crate) type Imports = BTreeMap<String, BTreeSet<String>>;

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

/// Returns the imports of the crate whose sources are in `directory`.
pub(crate) fn imports_in(directory: &str) -> Imports {
    let modules = production_sources().into_iter().filter_map(|file| {
        let module = file.path.strip_prefix(directory)?.strip_suffix(".rs")?.replace('/', "::");
        (module != "lib" && module != "main").then_some((module, file.text))
    });
    imports(&modules.collect())
}

/// Returns the modules that are in a cycle, or between 2 cycles.
pub(crate) fn in_cycles(mut imports: Imports) -> Vec<String> {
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

/// Merges each module into its top-level module.
fn of_top_level(imports: Imports) -> Imports {
    let top = |module: &str| module.split("::").next().unwrap_or_default().to_owned();
    let mut merged = Imports::new();
    for (module, used) in imports {
        let others = used.iter().map(|other| top(other)).filter(|other| *other != top(&module));
        merged.entry(top(&module)).or_default().extend(others);
    }
    merged
}

#[test]
fn top_level_modules_of_the_cli_import_each_other_in_no_cycle() {
    let imports = of_top_level(imports_in("server/cli/src/"));
    assert!(imports["cluster"].contains("console"), "the rule is blind");
    assert_none("in an import cycle", in_cycles(imports));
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
