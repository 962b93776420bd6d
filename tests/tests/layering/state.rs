//! Checks the layers of the state machine: records and their queries, then the disruption policy, then commands.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;

use super::modules::imports_in;
use super::rust::code;
use super::{assert_none, production_sources};

const SOURCES: &str = "server/state/src/";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Layer {
    Records,
    Policy,
    Commands,
}

/// The modules that may import a higher layer, each with that import and a reason.
const UPWARD_IMPORTS: &[(&str, &str, &str)] = &[
    ("message", "command", "an action can be the argument of a message"),
    ("version", "Command", "each state version adds commands"),
    ("removal::record", "command", "a removal stores the approval of its replacement"),
    ("state", "command", "the state stores the replies to requests"),
];
/// The modules that change the state outside commands. They only derive its index from the records.
const INDEXING: [&str; 2] = ["index", "snapshot"];

/// Returns the layer of a module such as `power::commands::place`, or of an item that `lib.rs` re-exports.
fn layer(module: &str) -> Layer {
    let has = |names: &[&str]| module.split("::").any(|segment| names.contains(&segment));
    if has(&["command", "commands", "Command", "CommandEnvelope", "TypedCommand"]) {
        Layer::Commands
    } else if has(&["disruption", "policy", "Blocker"]) && !has(&["messages"]) {
        Layer::Policy
    } else {
        Layer::Records
    }
}

/// Returns the code of each module, without comments and literals.
fn modules() -> BTreeMap<String, String> {
    let all = production_sources().into_iter().filter_map(|file| {
        let module = file.path.strip_prefix(SOURCES)?.strip_suffix(".rs")?.replace('/', "::");
        (module != "lib" && module != "testing").then(|| (module, code(&file.text)))
    });
    all.collect()
}

fn captured(pattern: &str, code: &str) -> BTreeSet<String> {
    Regex::new(pattern).unwrap().captures_iter(code).map(|found| found[1].to_owned()).collect()
}

#[test]
fn state_modules_import_no_higher_layer() {
    let mut offenders = Vec::new();
    for (module, used) in imports_in(SOURCES).into_iter().filter(|(module, _)| module != "testing") {
        let is_allowed = |other: &str| {
            // A feature's root declares its layers, and re-exports their types.
            other.starts_with(&format!("{module}::"))
                || UPWARD_IMPORTS.iter().any(|it| (it.0, it.1) == (&module, other))
        };
        let wrong = used.iter().filter(|other| layer(other) > layer(&module) && !is_allowed(other));
        offenders.extend(wrong.map(|other| format!("{module} must not import {other}")));
    }
    assert_none("the layers of the state machine", offenders);
}

/// Imports do not show the calls of methods, so this compares their names.
#[test]
fn state_modules_call_no_method_of_a_higher_layer() {
    let (modules, mut lowest) = (modules(), BTreeMap::<String, Layer>::new());
    let mut of_state = BTreeSet::new();
    for (module, code) in &modules {
        for name in captured(r"\bfn (\w+)", code) {
            lowest.entry(name).and_modify(|known| *known = layer(module).min(*known)).or_insert(layer(module));
        }
        for block in captured(r"(?ms)^impl (?:State|Cluster|Node|Operation) \{$(.*?)^\}", code) {
            of_state.extend(captured(r"\bfn (\w+)", &block));
        }
    }
    assert!(of_state.contains("job_blocker") && lowest["job_blocker"] == Layer::Policy, "the rule is blind");
    let mut offenders = Vec::new();
    for (module, code) in modules.iter().filter(|(module, _)| !INDEXING.contains(&module.as_str())) {
        // A path can name a method without calling it. After a dot, a name without arguments is a field.
        let mut calls = captured(r"\b(?:Self|State|Cluster|Node|Operation)::(\w+)[()]", code);
        calls.extend(captured(r"\.(\w+)\(", code));
        let wrong = calls.intersection(&of_state).filter(|name| lowest[*name] > layer(module));
        offenders.extend(wrong.map(|name| format!("{module} must not call {name}")));
    }
    assert_none("the layers of the state machine", offenders);
}

#[test]
fn only_commands_change_the_state() {
    let changes_state = |code: &str| {
        let blocks = captured(r"(?ms)^impl State \{$(.*?)^\}", code);
        code.contains("&mut State") || blocks.iter().any(|block| block.contains("mut self"))
    };
    let (above, below): (Vec<_>, Vec<_>) = (modules().into_iter())
        .filter(|(module, code)| changes_state(code) && !INDEXING.contains(&module.as_str()))
        .map(|(module, _)| module)
        .partition(|module| layer(module) == Layer::Commands);
    assert!(above.iter().any(|module| module == "command::apply"), "the rule is blind");
    assert_none("changes the state outside `commands`", below);
}
