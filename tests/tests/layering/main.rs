//! Checks which packages and modules may depend on which others. An exception is a table row with
//! a reason.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod agent;
mod connections;
mod graph;
mod modules;
mod rust;
mod state;
mod suggestions;

use std::collections::BTreeSet;

use muster_tests::repository::{SourceFile, all, rust};

use self::rust::{code, names, paths_used, test_modules, without_tests};

/// The server's components, each with the components that it may depend on.
///
/// A component is a top-level module of `muster-server`, a package under `server/`, or a module
/// listed in [`COMPONENT_PACKAGES`]. All other dependencies are forbidden, and a new component needs a row.
/// Dependencies point downwards: main, app, api, features, then consensus, pki and seal, with
/// storage at the bottom.
const COMPONENTS: &[(&str, &str)] = &[
    // Top layer: entry points and the composition root.
    ("main", "app cli foreground host server_join offline demo"),
    ("foreground", "app cli config logging features"),
    ("demo", "cli config logging telemetry"),
    // Joins a host to the fleet as a server, with CLI-style output. `consensus`: reads the log of
    // the fleet that the host leaves.
    ("server_join", "cli clock config consensus identity logging pki seal storage"),
    // Host checks for `muster doctor`. `app`: checks whether the server would refuse to start.
    // `backup`, `offline` and `seal`: `muster server init` can restore a backup.
    ("host", "app backup cli config identity offline seal"),
    // Operates on the data directory of a stopped server.
    ("offline", "backup cli clock config consensus history identity logging features seal storage"),
    // `cli`: writes the first user's context in the CLI's format.
    (
        "app",
        "consistency_check api boot cli clock controller config consensus dashboard backup_store discovery history identity server_join kubernetes store membership \
         features peers pki releases seal sessions sign_in simulator storage telemetry web",
    ),
    // The client, which must not depend on server logic. `pki`: validates an import before sending
    // it.
    ("cli", "audit backup backup_store kubeadm pki suggestion"),
    // Server logic. `kubernetes`: inspects a cluster before importing it.
    ("api", "backup clock kubeadm kubernetes store features peers pki releases sessions sign_in telemetry web"),
    // Above `api`: makes in-process calls on behalf of the signed-in user, through the session
    // of the `cli`.
    ("dashboard", "api cli features sign_in telemetry web"),
    // Same layer as `api`: HTTP endpoints for unmodified kubeadm and for network boot.
    ("discovery", "kubeadm features pki telemetry web"),
    ("boot", "config features releases telemetry web"),
    ("membership", "store features"),
    ("consistency_check", "store process"),
    ("history", "store process"),
    ("controller", "clock kubeadm store features sessions"),
    // The Kubernetes and etcd client. Same layer as `controller`, and the only component that uses
    // `kube`. `peers` and `sessions`: claims an agent's tunnel from the server that holds it.
    ("kubernetes", "clock kubeadm store features peers pki sessions"),
    // Only `app` refers to it, and passes it to the others as a trait object.
    ("simulator", "features kubeadm kubernetes telemetry"),
    // The logic of all features, and the `context` that they share.
    ("features", "audit backup clock backup_store history kubeadm store peers pki releases seal sessions sign_in"),
    // Infrastructure.
    ("store", "consensus process telemetry"),
    ("peers", "consensus process sessions telemetry"),
    ("consensus", "process storage"),
    ("identity", "config pki seal storage"),
    ("pki", "seal"),
    ("backup_store", "backup"),
    ("backup", "seal"),
    ("audit", ""),
    ("storage", "process"),
    // Process-level services, and the only injection point for the simulation.
    ("process", ""),
    ("seal", ""),
    ("kubeadm", "seal"),
    ("sessions", ""),
    ("releases", ""),
    ("sign_in", "web"),
    // Cross-cutting components. `pki`: reads the expiry of
    // a web certificate.
    ("web", "clock pki telemetry"),
    ("telemetry", "clock"),
    ("logging", "config telemetry"),
    ("config", "backup backup_store suggestion"),
    ("clock", ""),
    ("suggestion", ""),
];

/// The top-level modules of `muster-server` that hold one feature each. A submodule named `api`,
/// `wire`, `controller`, `kubernetes` or `config` belongs to the component of that name. All other
/// submodules belong to the component `features`.
const FEATURES: &str = "addons artifacts audit ca_rotation certificate_renewal clusters context enrolment etcd_backup fleet jobs join \
                        maintenance restore nodes oidc operations power servers users";

/// Packages under `server/` that are components, each with its modules that count as separate
/// components.
const COMPONENT_PACKAGES: &[(&str, &[&str])] = &[
    ("storage", &["process"]),
    ("consensus", &[]),
    ("secrets", &["audit", "backup", "pki", "seal"]),
    ("backup_store", &[]),
    ("kubeadm", &["suggestion"]),
    ("cli", &[]),
];

fn allowed_dependencies(component: &str) -> Option<BTreeSet<&'static str>> {
    COMPONENTS.iter().find(|(name, _)| *name == component).map(|(_, below)| below.split_whitespace().collect())
}

/// Paths outside the `api` component that may use generated protobuf types, each with a reason. Conversions live in the `wire`
/// directories. The rest of the API and the agent's session use request and response types because
/// tonic's traits and clients require them.
const WIRE_TYPES: &[(&str, &str)] = &[
    ("proto/", "the contracts themselves"),
    ("server/src/app/listeners.rs", "puts tonic's services on listeners"),
    ("server/cli/src/", "a client of admin/v1 that shows its messages"),
    ("server/dashboard/src/", "the same, in a browser"),
    ("server/health/src/", "finds problems in the messages of admin/v1"),
    ("server/src/maintenance/rollout_plan", "a plan's problems reach the screen as they are"),
    ("server/src/maintenance/download_check.rs", "the same"),
    ("server/src/maintenance/kubernetes/plan.rs", "the same"),
    ("server/src/server_join", "a client of enrolment/v1"),
    ("server/src/demo", "a client of admin/v1, like the command line"),
    ("server/src/enrolment/signing.rs", "a payload is encoded before it is sealed"),
    ("server/src/peers", "tonic's service and client; the one form of questions in peers/rpc.rs"),
    ("server/src/telemetry/grpc.rs", "reads the names of RPCs from the descriptors"),
    ("server/src/telemetry/traces.rs", "makes tonic's channel"),
    ("agent/src/session", "tonic's client, conversions, and the targets of tunnels"),
    ("agent/src/host/sockets.rs", "the one call of the container runtime's API"),
    ("agent/src/clients/", "tonic's channel, uploads, and the calls of etcd's own API"),
    ("agent/src/jobs/etcd_backup/download.rs", "downloads snapshots"),
    ("server/src/kubernetes/etcd/", "etcd's own API, and the targets of tunnels to it"),
    ("server/src/kubernetes/route.rs", "opens tunnels"),
    ("server/src/kubernetes/access.rs", "names the tunnel target of an API server"),
    ("server/src/kubernetes/health/api_servers.rs", "names the tunnel target of the endpoint"),
    ("server/src/sessions.rs", "holds the idle tunnels of attached agents"),
    ("server/src/telemetry/fleet.rs", "exports conditions as the admin API renders them"),
    ("tests/", "scenarios speak the wire"),
];

fn assert_none(what: &str, offenders: Vec<String>) {
    assert!(offenders.is_empty(), "{what}:\n  {}", offenders.join("\n  "));
}

/// Returns the production sources, excluding tests, benchmarks and test-only modules.
fn production_sources() -> Vec<SourceFile> {
    let all = rust();
    let mut for_tests: Vec<String> = Vec::new();
    for file in &all {
        let directory = match file.path.strip_suffix("/lib.rs").or_else(|| file.path.strip_suffix("/main.rs")) {
            Some(directory) => directory,
            None => file.path.trim_end_matches(".rs"),
        };
        for_tests.extend(test_modules(&code(&file.text)).into_iter().map(|module| format!("{directory}/{module}")));
    }
    let is_for_tests = |path: &str| {
        let inside =
            |module: &String| path.strip_prefix(module.as_str()).is_some_and(|rest| rest.starts_with(['.', '/']));
        path.starts_with("tests/")
            || path.contains("/tests/")
            || path.contains("/benches/")
            || for_tests.iter().any(inside)
    };
    all.into_iter().filter(|file| !is_for_tests(&file.path)).collect()
}

/// Returns the component that the module at `path`, such as `join::wire`, belongs to. A `package`
/// of `None` means `muster-server`.
fn component_of<'a>(package: Option<&'a str>, path: &'a str) -> &'a str {
    let mut segments = path.split("::");
    let module = segments.next().unwrap_or_default();
    if package.is_none() && FEATURES.split_whitespace().any(|feature| feature == module) {
        return match segments.next() {
            Some("api" | "wire") => "api",
            Some(layer @ ("controller" | "kubernetes" | "config")) => layer,
            _ => "features",
        };
    }
    let own = COMPONENT_PACKAGES.iter().find(|(name, _)| package == Some(name)).map(|(_, own)| *own);
    package.filter(|_| !own.is_some_and(|own| own.contains(&module))).unwrap_or(module)
}

/// Returns the package and module path of a file under `server/`. Returns `None` for `lib.rs`,
/// which only declares modules, and for packages that are not components.
fn package_and_module(path: &str) -> Option<(Option<&str>, String)> {
    let inside = path.strip_prefix("server/")?.strip_suffix(".rs")?;
    let (package, module) = match inside.strip_prefix("src/") {
        Some(module) => (None, module),
        None => {
            let (directory, module) = inside.split_once("/src/")?;
            let (package, _) = COMPONENT_PACKAGES.iter().find(|(name, _)| *name == directory.replace('-', "_"))?;
            (Some(*package), module)
        }
    };
    (module != "lib").then(|| (package, module.replace('/', "::")))
}

/// Checks whether a file belongs to one of these components of `muster-server`.
fn is_in_component(path: &str, components: &[&str]) -> bool {
    matches!(package_and_module(path), Some((None, module)) if components.contains(&component_of(None, &module)))
}

/// Returns the components that `code`, the source of `module` in `package`, refers to.
fn components_used(package: Option<&str>, module: &str, code: &str) -> BTreeSet<String> {
    let mut paths = paths_used(code, "crate");
    if let Some((parent, _)) = module.rsplit_once("::") {
        paths.extend(paths_used(code, "super").iter().map(|path| format!("{parent}::{path}")));
    }
    let inside = paths.into_iter().map(|path| component_of(package, &path).to_owned());
    let others = COMPONENT_PACKAGES.iter().flat_map(|(other, _)| {
        let paths = paths_used(code, &format!("muster_{other}"));
        paths.into_iter().map(|path| component_of(Some(other), &path).to_owned())
    });
    inside.chain(others).collect()
}

fn banned_in(packages: &BTreeSet<String>, banned: &[&str]) -> Vec<String> {
    banned.iter().filter(|banned| packages.contains(**banned)).map(|banned| (*banned).to_owned()).collect()
}

#[test]
fn state_crate_has_no_io_dependencies() {
    let packages = graph::dependencies_of("muster-state", "normal,build");
    assert!(packages.contains("serde"), "{packages:?}");
    let banned = [
        "tokio",
        "tonic",
        "prost",
        "sled",
        "kube",
        "rcgen",
        "rand",
        "getrandom",
        "openraft",
        "aws-lc-rs",
        "libc",
        "rustix",
    ];
    assert_none("muster-state depends on", banned_in(&packages, &banned));
    let ours: Vec<String> = packages
        .into_iter()
        .filter(|name| {
            name.starts_with("muster-")
                && !["muster-state", "muster-model", "muster-bytes", "muster-planted-bugs"].contains(&name.as_str())
        })
        .collect();
    assert_none("muster-state depends on a package of ours", ours);
}

#[test]
fn planner_depends_only_on_the_state_machine() {
    let of_state = graph::dependencies_of("muster-state", "normal,build");
    let more = graph::dependencies_of("muster-planner", "normal,build").into_iter();
    assert_eq!(more.filter(|package| !of_state.contains(package)).collect::<Vec<_>>(), ["muster-planner"]);
}

#[test]
fn change_to_the_state_machine_rebuilds_neither_the_cli_nor_storage() {
    for package in ["muster-cli", "muster-storage"] {
        let packages = graph::dependencies_of(package, "normal,build");
        assert!(packages.contains("muster-planted-bugs"), "{packages:?}");
        assert_none(&format!("{package} depends on"), banned_in(&packages, &["muster-state"]));
    }
}

#[test]
fn agent_has_no_server_or_heavyweight_dependencies() {
    let packages = graph::dependencies_of("muster-agent", "normal,build");
    assert!(packages.contains("tonic"), "{packages:?}");
    let banned = ["kube", "k8s-openapi", "openraft", "sled", "axum-server", "age", "muster-server", "muster-state"];
    assert_none("muster-agent depends on", banned_in(&packages, &banned));
}

#[test]
fn proto_and_trust_crates_do_not_depend_on_server_or_agent() {
    for package in ["muster-proto", "muster-trust"] {
        let packages = graph::dependencies_of(package, "normal,build");
        let banned = ["muster-server", "muster-state", "muster-agent", "openraft", "sled", "kube"];
        assert_none(&format!("{package} depends on"), banned_in(&packages, &banned));
    }
}

/// Each of these crates adds seconds to a clean build, and no binary needs them. `cargo update` can
/// reintroduce the last 2; see CONTRIBUTING.md for the fix.
#[test]
fn binaries_do_not_depend_on_code_generators_or_crates_that_are_slow_to_compile() {
    let packages = graph::dependencies_of("muster-server", "normal,build");
    assert!(packages.contains("muster-agent"), "{packages:?}");
    let banned = ["protox", "prost-build", "pbjson-build", "darling", "object", "icu_normalizer"];
    assert_none("the programs depend on", banned_in(&packages, &banned));
}

/// Checks whether `text` refers to the crate by an absolute path, such as `::sled::Db`.
fn uses_absolute_crate_path(text: &str, name: &str) -> bool {
    let text = code(text);
    let inside_a_path = |before: &str| before.ends_with(|last: char| last.is_alphanumeric() || last == '_');
    text.match_indices(&format!("::{name}::")).any(|(at, _)| !inside_a_path(&text[..at]))
}

#[test]
fn sled_is_used_only_by_history_module() {
    let names_it =
        |file: &SourceFile| names(&code(&file.text), "sled::") || uses_absolute_crate_path(&file.text, "sled");
    let found: Vec<_> = rust().into_iter().filter(names_it).map(|file| file.path).collect();
    assert_eq!(found, ["server/src/history.rs"]);
}

#[test]
fn kube_client_is_used_only_by_kubernetes_module() {
    for client in ["kube", "k8s_openapi"] {
        let names_it = |file: &SourceFile| {
            names(&code(&file.text), &format!("{client}::")) || uses_absolute_crate_path(&file.text, client)
        };
        let (own, others): (Vec<_>, Vec<_>) = rust()
            .into_iter()
            .filter(names_it)
            .map(|file| file.path)
            .partition(|path| is_in_component(path, &["kubernetes"]));
        assert!(!own.is_empty(), "nothing names {client}: the rule is blind");
        assert_none(&format!("names {client} outside the kubernetes component"), others);
    }
}

#[test]
fn server_components_use_only_allowed_dependencies() {
    let mut offenders = Vec::new();
    for file in &production_sources() {
        let Some((package, module)) = package_and_module(&file.path) else { continue };
        let component = component_of(package, &module);
        let Some(below) = allowed_dependencies(component) else {
            offenders.push(format!("{}: the component {component} has no row", file.path));
            continue;
        };
        let entered = components_used(package, &module, &without_tests(&code(&file.text)));
        let wrong = entered.iter().filter(|other| *other != component && !below.contains(other.as_str()));
        offenders.extend(wrong.map(|other| format!("{}: {component} must not depend on {other}", file.path)));
    }
    assert_none("module direction", offenders);
}

#[test]
fn component_dependency_table_has_no_cycles() {
    let mut done: BTreeSet<&str> = BTreeSet::new();
    // Each round resolves the components whose dependencies are all resolved.
    for _ in COMPONENTS {
        let next: Vec<&str> = COMPONENTS
            .iter()
            .filter(|(_, below)| below.split_whitespace().all(|component| done.contains(component)))
            .map(|(component, _)| *component)
            .collect();
        done.extend(next);
    }
    let open: Vec<String> = COMPONENTS
        .iter()
        .filter(|(component, _)| !done.contains(component))
        .map(|(component, _)| (*component).to_owned())
        .collect();
    assert_none("in a cycle, or depending on a component without a row", open);
}

#[test]
fn protobuf_types_are_used_only_in_allowed_paths() {
    let offenders = production_sources()
        .into_iter()
        .filter(|file| !is_in_component(&file.path, &["api"]))
        .filter(|file| !WIRE_TYPES.iter().any(|(place, _)| file.path.starts_with(place)))
        .filter(|file| names(&without_tests(&code(&file.text)), "muster_proto"))
        .map(|file| file.path)
        .collect();
    assert_none("names a wire type away from the edge", offenders);
}

#[test]
fn every_package_inherits_workspace_lints() {
    // muster-proto is mostly generated code, so the lints would only flag tonic's style. It
    // contains no `unsafe`.
    let exempt = ["proto/Cargo.toml"];
    let manifests: Vec<SourceFile> = all().into_iter().filter(|file| file.path.ends_with("/Cargo.toml")).collect();
    assert!(manifests.len() >= 6, "{}", manifests.len());
    let offenders = manifests
        .into_iter()
        .filter(|file| !exempt.contains(&file.path.as_str()))
        .filter(|file| {
            let manifest: toml::Table = file.text.parse().unwrap();
            manifest.get("lints").and_then(|lints| lints.get("workspace")).and_then(toml::Value::as_bool) != Some(true)
        })
        .map(|file| file.path)
        .collect();
    assert_none("without [lints] workspace = true", offenders);
}

#[test]
fn no_package_has_default_features() {
    for file in all().into_iter().filter(|file| file.path.ends_with("Cargo.toml")) {
        let manifest: toml::Table = file.text.parse().unwrap();
        let default = manifest.get("features").and_then(|features| features.get("default"));
        assert_eq!(default, None, "{}", file.path);
    }
}

#[test]
fn library_whose_unit_tests_are_turned_off_has_none() {
    let files = all();
    let is_turned_off = |manifest: &&SourceFile| manifest.text.contains("[lib]\ntest = false");
    let packages = files.iter().filter(is_turned_off).filter_map(|file| file.path.strip_suffix("Cargo.toml"));
    let sources: Vec<String> = packages.map(|package| format!("{package}src/")).collect();
    assert!(!sources.is_empty());
    for file in files.iter().filter(|file| sources.iter().any(|source| file.path.starts_with(source))) {
        assert!(!file.text.contains("#[cfg(test)]"), "the tests in {} never run; move them to tests/", file.path);
    }
}
