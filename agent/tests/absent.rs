//! Checks that the agent does not depend on server-side crates, directly or transitively.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use toml::Value;

// Cryptography crates are checked by cargo-deny instead, because Cargo.lock also lists dependencies
// of disabled features.
/// Forbidden dependencies. Each would enlarge the agent or give it capabilities that belong to
/// servers.
const FORBIDDEN: &[&str] = &["kube", "k8s-openapi", "openraft", "sled", "muster-server", "muster-state"];

#[test]
fn agent_has_no_kubernetes_raft_or_storage_dependency() {
    let lock = Path::new(env!("CARGO_MANIFEST_DIR")).join("../Cargo.lock");
    let lock: Value = toml::from_str(&std::fs::read_to_string(lock).unwrap()).unwrap();
    let mut needs = BTreeMap::<&str, BTreeSet<&str>>::new();
    for package in lock["package"].as_array().unwrap() {
        let names = package.get("dependencies").and_then(Value::as_array).into_iter().flatten();
        // "name", "name version" or "name version (source)".
        let names = names.filter_map(|name| name.as_str()?.split(' ').next());
        needs.entry(package["name"].as_str().unwrap()).or_default().extend(names);
    }
    let mut seen = BTreeSet::from(["muster-agent"]);
    let mut next = vec!["muster-agent"];
    while let Some(name) = next.pop() {
        next.extend(needs[name].iter().filter(|name| seen.insert(name)));
    }
    assert!(seen.contains("tonic"), "the graph was read");
    let found: Vec<&&str> = FORBIDDEN.iter().filter(|name| seen.contains(*name)).collect();
    assert!(found.is_empty(), "{found:?}");
}
