//! Checks which packages and modules may depend on which others. An exception is a table row with
//! a reason.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod connections;
mod graph;
mod rust;

use std::collections::BTreeSet;

use muster_tests::repository::{Tracked, all, rust};

use self::rust::{code, modules_entered, names, test_modules, without_tests};

/// Rooms of the server and which others each may enter. A room is a top module of `muster-server`,
/// a package below `server/`, or one of the modules that [`OWN_ROOMS`] names. Nothing else is
/// allowed, and a new room needs a row. Journeys go downwards: main, app, api, operations, then
/// consensus, pki and seal; storage is the ground.
const ROOMS: &[(&str, &str)] = &[
    // The top: programs and the composition root.
    ("main", "app cli foreground host joining offline rehearse"),
    ("foreground", "app cli config logging operations"),
    ("rehearse", "cli config logging web"),
    // A host that asks to become a server, in the command line's manners. `consensus`: it reads the
    // log of a fleet that it leaves.
    ("joining", "cli clock config consensus identity logging pki seal storage"),
    // Measures a host for `muster doctor`. `app`: whether a start would be refused.
    ("host", "app cli config identity"),
    // Works on the disk of a server that does not run, so that neither app nor consensus is there.
    ("offline", "backup cli clock config consensus history identity logging operations storage"),
    // `cli`: the first operator's context is written in the command line's own form.
    (
        "app",
        "agreement api boot cli clock conductor config consensus dashboard discovery history identity joining kubernetes ledger membership \
         operations peers pki releases seal sessions sign_in storage web",
    ),
    // The client side: a stranger to everything that a server does. `pki`: an import is checked
    // before anything is sent.
    ("cli", "audit backup kubeadm pki suggestion"),
    // What a server does.
    // `kubernetes`: a cluster is looked at before it is brought in.
    ("api", "backup clock kubeadm kubernetes ledger operations peers pki releases sessions sign_in web"),
    // Above the api: a browser's calls are its operator's, made from inside. `cli`: the pages are
    // the command line's own.
    ("dashboard", "api cli operations sign_in web"),
    // Beside the api: HTTP for stock kubeadm, and for machines that boot.
    ("discovery", "kubeadm operations pki web"),
    ("boot", "config operations releases web"),
    ("membership", "ledger operations"),
    ("agreement", "ledger process"),
    ("history", "ledger process"),
    ("conductor", "clock kubeadm ledger operations sessions"),
    // The client of Kubernetes and etcd: beside the conductor, and the only room that names `kube`.
    // `peers` and `sessions`: it claims an agent's tunnel from the server that holds it.
    ("kubernetes", "clock kubeadm ledger operations peers pki sessions"),
    ("operations", "audit backup clock history kubeadm ledger peers pki releases seal sessions sign_in"),
    // What it does it with.
    ("ledger", "consensus process web"),
    ("peers", "consensus process sessions web"),
    ("consensus", "process storage"),
    ("identity", "config pki seal storage"),
    ("pki", "seal"),
    ("backup", "seal"),
    ("audit", ""),
    ("storage", "process"),
    // The process itself, and the one seam for the simulation.
    ("process", ""),
    ("seal", ""),
    ("kubeadm", "seal"),
    ("sessions", ""),
    ("releases", ""),
    ("sign_in", "web"),
    // What surrounds it. `web` is entered for metrics and traces, as `tracing` is for logs. `pki`:
    // when a web certificate runs out.
    ("web", "clock pki"),
    ("logging", "config web"),
    ("config", "suggestion"),
    ("clock", ""),
    ("suggestion", ""),
];

/// Packages below the server that are rooms, and their modules that are rooms of their own.
const OWN_ROOMS: &[(&str, &[&str])] = &[
    ("storage", &["process"]),
    ("consensus", &[]),
    ("secrets", &["audit", "backup", "pki", "seal"]),
    ("kubeadm", &["suggestion"]),
    ("cli", &[]),
];

fn rooms_below(room: &str) -> Option<BTreeSet<&'static str>> {
    ROOMS.iter().find(|(name, _)| *name == room).map(|(_, below)| below.split_whitespace().collect())
}

/// Where protobuf's generated types may be named. Conversions live in the `wire` folders; the rest
/// of the api and of the agent's session names requests and replies because tonic's traits and
/// clients do.
const WIRE_TYPES: &[(&str, &str)] = &[
    ("proto/", "the contracts themselves"),
    ("server/src/api/", "tonic's services; conversions in api/wire"),
    ("server/src/app/listeners.rs", "puts tonic's services on listeners"),
    ("server/cli/src/", "a client of admin/v1 that shows its messages"),
    ("server/src/joining", "a client of enrolment/v1"),
    ("server/src/rehearse", "a client of admin/v1, like the command line"),
    ("server/src/operations/signing.rs", "a payload is encoded before it is sealed"),
    ("server/src/peers", "tonic's service and client; the one form of questions in peers/ask.rs"),
    ("server/src/web/grpc.rs", "reads the names of RPCs from the descriptors"),
    ("server/src/web/traces.rs", "makes tonic's channel"),
    ("agent/src/wire", "conversions"),
    ("agent/src/session", "tonic's client"),
    ("agent/src/host/sockets.rs", "the one call of the container runtime's API"),
    ("agent/src/client", "makes tonic's channel, and sends snapshots over it"),
    ("agent/src/etcd.rs", "the calls of etcd's own API"),
    ("agent/src/kubeadm/tunnel_targets.rs", "maps the targets of tunnels to local addresses"),
    ("server/src/kubernetes/etcd/", "etcd's own API, and the targets of tunnels to it"),
    ("server/src/kubernetes/route.rs", "opens tunnels"),
    ("server/src/kubernetes/access.rs", "names the tunnel target of an API server"),
    ("server/src/kubernetes/health/api_servers.rs", "names the tunnel target of the endpoint"),
    ("server/src/sessions.rs", "holds the idle tunnels of attached agents"),
    ("server/src/web/fleet.rs", "exports conditions as the admin API renders them"),
    ("tests/", "scenarios speak the wire"),
];

fn assert_none(what: &str, offenders: Vec<String>) {
    assert!(offenders.is_empty(), "{what}:\n  {}", offenders.join("\n  "));
}

/// Sources that end up in a program: no tests, no benches, no modules that are declared for tests
/// only.
fn shipped() -> Vec<Tracked> {
    let all = rust();
    let mut for_tests: Vec<String> = Vec::new();
    for file in &all {
        let folder = match file.path.strip_suffix("/lib.rs").or_else(|| file.path.strip_suffix("/main.rs")) {
            Some(folder) => folder,
            None => file.path.trim_end_matches(".rs"),
        };
        for_tests.extend(test_modules(&code(&file.text)).into_iter().map(|module| format!("{folder}/{module}")));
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

/// The room of a module: `None` stands for the server's own package.
fn room_of<'a>(package: Option<&'a str>, module: &'a str) -> &'a str {
    let own = OWN_ROOMS.iter().find(|(name, _)| package == Some(name)).map(|(_, own)| *own);
    package.filter(|_| !own.is_some_and(|own| own.contains(&module))).unwrap_or(module)
}

/// Package and top module of a file below `server/`; none for the tops of packages, which only say
/// what they hold.
fn place_of(path: &str) -> Option<(Option<&str>, &str)> {
    let inside = path.strip_prefix("server/")?;
    let (package, module) = match inside.strip_prefix("src/") {
        Some(module) => (None, module),
        None => inside.split_once("/src/").map(|(package, module)| (Some(package), module))?,
    };
    let is_room = package.is_none_or(|package| OWN_ROOMS.iter().any(|(name, _)| *name == package));
    let module = module.split(['/', '.']).next().filter(|module| *module != "lib")?;
    is_room.then_some((package, module))
}

/// The rooms that the code of a package names.
fn rooms_entered(package: Option<&str>, code: &str) -> BTreeSet<String> {
    let inside = modules_entered(code, "crate").into_iter().map(|module| room_of(package, &module).to_owned());
    let others = OWN_ROOMS.iter().flat_map(|(other, _)| {
        let modules = modules_entered(code, &format!("muster_{other}"));
        modules.into_iter().map(|module| room_of(Some(other), &module).to_owned())
    });
    inside.chain(others).collect()
}

fn foreign(packages: &BTreeSet<String>, banned: &[&str]) -> Vec<String> {
    banned.iter().filter(|banned| packages.contains(**banned)).map(|banned| (*banned).to_owned()).collect()
}

#[test]
fn the_replicated_state_cannot_do_io() {
    let packages = graph::below("muster-state", "normal,build");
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
    assert_none("muster-state depends on", foreign(&packages, &banned));
    let ours: Vec<String> = packages
        .into_iter()
        .filter(|name| name.starts_with("muster-") && !["muster-state", "muster-cluster"].contains(&name.as_str()))
        .collect();
    assert_none("muster-state depends on a package of ours", ours);
}

#[test]
fn the_agent_stays_small_and_knows_nothing_of_the_server() {
    let packages = graph::below("muster-agent", "normal,build");
    assert!(packages.contains("tonic"), "{packages:?}");
    let banned = ["kube", "k8s-openapi", "openraft", "sled", "axum-server", "muster-server", "muster-state"];
    assert_none("muster-agent depends on", foreign(&packages, &banned));
}

#[test]
fn contracts_and_trust_know_neither_server_nor_agent() {
    for package in ["muster-proto", "muster-trust"] {
        let packages = graph::below(package, "normal,build");
        let banned = ["muster-server", "muster-state", "muster-agent", "openraft", "sled", "kube"];
        assert_none(&format!("{package} depends on"), foreign(&packages, &banned));
    }
}

/// Each of these costs every first build seconds, and no program needs it. The last two come back
/// with `cargo update`: CONTRIBUTING.md says what to do then.
#[test]
fn the_programs_are_built_without_code_generators_and_other_slow_tools() {
    let packages = graph::below("muster-server", "normal,build");
    assert!(packages.contains("muster-agent"), "{packages:?}");
    let banned = ["protox", "prost-build", "pbjson-build", "object", "darling"];
    assert_none("the programs depend on", foreign(&packages, &banned));
}

/// `::sled::Db`, which needs no `use`.
fn names_the_crate(text: &str, name: &str) -> bool {
    let text = code(text);
    let inside_a_path = |before: &str| before.ends_with(|last: char| last.is_alphanumeric() || last == '_');
    text.match_indices(&format!("::{name}::")).any(|(at, _)| !inside_a_path(&text[..at]))
}

#[test]
fn sled_is_named_by_the_file_that_keeps_something_in_it() {
    let names_it = |file: &Tracked| names(&code(&file.text), "sled::") || names_the_crate(&file.text, "sled");
    let found: Vec<_> = rust().into_iter().filter(names_it).map(|file| file.path).collect();
    assert_eq!(found, ["server/src/history.rs"]);
}

#[test]
fn the_kubernetes_client_is_named_in_one_room() {
    for client in ["kube", "k8s_openapi"] {
        let names_it =
            |file: &Tracked| names(&code(&file.text), &format!("{client}::")) || names_the_crate(&file.text, client);
        let (own, others): (Vec<_>, Vec<_>) = rust()
            .into_iter()
            .filter(names_it)
            .map(|file| file.path)
            .partition(|path| path.starts_with("server/src/kubernetes"));
        assert!(!own.is_empty(), "nothing names {client}: the rule is blind");
        assert_none(&format!("names {client} outside server/src/kubernetes"), others);
    }
}

#[test]
fn every_room_of_the_server_enters_only_those_below_it() {
    let mut offenders = Vec::new();
    for file in &shipped() {
        let Some((package, module)) = place_of(&file.path) else { continue };
        let room = room_of(package, module);
        let Some(below) = rooms_below(room) else {
            offenders.push(format!("{}: the room {room} has no row", file.path));
            continue;
        };
        let entered = rooms_entered(package, &without_tests(&code(&file.text)));
        let wrong = entered.iter().filter(|other| *other != room && !below.contains(other.as_str()));
        offenders.extend(wrong.map(|other| format!("{}: {room} must not enter {other}", file.path)));
    }
    assert_none("module direction", offenders);
}

#[test]
fn the_table_of_rooms_has_no_circle() {
    let mut done: BTreeSet<&str> = BTreeSet::new();
    // Each round takes those rooms that enter only finished ones.
    for _ in ROOMS {
        let next: Vec<&str> = ROOMS
            .iter()
            .filter(|(_, below)| below.split_whitespace().all(|room| done.contains(room)))
            .map(|(room, _)| *room)
            .collect();
        done.extend(next);
    }
    let open: Vec<String> =
        ROOMS.iter().filter(|(room, _)| !done.contains(room)).map(|(room, _)| (*room).to_owned()).collect();
    assert_none("in a circle, or entering a room without a row", open);
}

#[test]
fn wire_types_stop_at_the_edge() {
    let offenders = shipped()
        .into_iter()
        .filter(|file| !WIRE_TYPES.iter().any(|(place, _)| file.path.starts_with(place)))
        .filter(|file| names(&without_tests(&code(&file.text)), "muster_proto"))
        .map(|file| file.path)
        .collect();
    assert_none("names a wire type away from the edge", offenders);
}

#[test]
fn every_package_takes_the_lints_of_the_workspace() {
    // Generated code fills muster-proto, and lints of ours would be about tonic's style; `unsafe`
    // does not occur in it either.
    let exempt = ["proto/Cargo.toml"];
    let manifests: Vec<Tracked> = all().into_iter().filter(|file| file.path.ends_with("/Cargo.toml")).collect();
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
fn no_default_feature_plants_a_bug() {
    for file in all().into_iter().filter(|file| file.path.ends_with("Cargo.toml")) {
        let manifest: toml::Table = file.text.parse().unwrap();
        let default = manifest.get("features").and_then(|features| features.get("default"));
        assert_eq!(default, None, "{}", file.path);
    }
}
