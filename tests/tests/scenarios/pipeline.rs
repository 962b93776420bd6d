//! Tests what a pipeline does with the CLI: checks of a cluster file, machine-readable output,
//! credentials that expire, and servers that join without a person.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_tests::{ClusterFile, MEDIUM_TIMEOUT, Server, eventually};
use proptest::{
    collection, option,
    prelude::*,
    sample::select,
    test_runner::{Config, TestRunner},
};
use serde_json::{Value, json};

const FILE: &str = "apiVersion: muster/v1
kind: Cluster
metadata: { name: prod }
spec:
  kubernetes: { version: v1.36.2, endpoint: 'k8s.prod:6443' }
  keyAlgorithm: ECDSA-P256
  addons: [{ name: manifest, files: [manifest.yaml] }]
  files: [{ path: /etc/kubernetes/files/password, source: password }]
  pools: [{ name: cp, role: control-plane, count: 3 }]
";

/// Writes `FILE` and the files that it names, whose secret is `password`. Returns the file's path.
fn write_file(server: &Server, password: &str) -> Result<String> {
    let manifest = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "a", "namespace": "default" }, "stringData": { "a": password } });
    fs::write(server.home().join("manifest.yaml"), manifest.to_string())?;
    fs::write(server.home().join("password"), password)?;
    fs::write(server.home().join("prod.yaml"), FILE)?;
    Ok(path(server, "prod.yaml"))
}

fn path(server: &Server, name: &str) -> String {
    server.home().join(name).display().to_string()
}

#[test]
fn diff_has_the_exit_codes_of_kubectl_and_lets_no_viewer_test_a_guess() -> Result<()> {
    let server = Server::bootstrap()?;
    let (file, viewer) = (write_file(&server, "hunter2")?, path(&server, "viewer.toml"));
    server.done(&["user", "add", "check", "--role=viewer", "--to-file", &viewer])?;
    let diff = |more: &[&str]| server.muster(&[&["cluster", "diff", "-f", &file], more].concat());
    ensure!(diff(&[])?.code == 1 && diff(&["--config", &viewer])?.code == 1, "the cluster does not exist yet");
    ensure!(server.muster(&["cluster", "apply", "-f", &file, "--config", &viewer])?.code == 8);
    server.done(&["cluster", "apply", "-f", &file])?;
    let (same, right_guess) = (diff(&[])?, diff(&["--config", &viewer, "-o", "json"])?);
    ensure!(same.code == 0 && same.stdout.is_empty() && right_guess.code == 0, "{same:?} {right_guess:?}");

    write_file(&server, "hunter3")?;
    let (changed, wrong_guess) = (diff(&[])?, diff(&["--config", &viewer, "-o", "json"])?);
    ensure!(
        changed.code == 1
            && changed.stdout.contains("files/password]")
            && changed.stdout.contains("spec.addons[manifest]"),
        "{changed:?}"
    );
    assert_eq!((wrong_guess.code, wrong_guess.stdout), (0, right_guess.stdout));
    fs::write(&file, FILE.replace("count: 3", "count: 5"))?;
    server.done(&["cluster", "apply", "-f", &file])?;
    let audit = server.done(&["fleet", "audit", "export"])?;
    ensure!(
        audit.contains("password]: new content, spec.pools[cp].count: 3 → 5") && !audit.contains("hunter"),
        "{audit}"
    );

    // A pull request is checked without the secret files.
    fs::remove_file(server.home().join("password"))?;
    fs::write(&file, FILE)?;
    let reverted = diff(&["--config", &viewer])?;
    ensure!(reverted.code == 1 && reverted.stdout.contains("count: 5 → 3"), "{reverted:?}");
    let exported = server.done(&["cluster", "export", "prod", "--config", &viewer])?;
    ensure!(exported.contains("sealed://") && !exported.contains("hunter"), "{exported}");
    let applied = server.muster_with(&["cluster", "apply", "-f", "-"], &exported)?;
    ensure!(applied.stdout.contains("unchanged"), "{applied:?}");
    fs::write(&file, "kind: Cluster")?;
    ensure!(diff(&[])?.code > 1);
    Ok(())
}

#[test]
fn apply_with_an_outdated_resource_version_changes_nothing() -> Result<()> {
    let server = Server::bootstrap()?;
    let file = write_file(&server, "hunter2")?;
    let version =
        |applied: Value| applied["cluster"]["resourceVersion"].as_str().map(str::to_owned).context("no version");
    let first = version(server.json(&["cluster", "apply", "-f", &file])?)?;
    // Only the manifest changes.
    fs::write(server.home().join("manifest.yaml"), "{apiVersion: v1, kind: Namespace, metadata: {name: a}}")?;
    let second = version(server.json(&["cluster", "apply", "-f", &file, "--resource-version", &first])?)?;
    fs::write(&file, FILE.replace("count: 3", "count: 5"))?;
    let refused = server.muster(&["cluster", "apply", "-f", &file, "--resource-version", &first, "-o", "json"])?;
    let error: Value = serde_json::from_str(refused.stderr.lines().last().unwrap_or_default())?;
    ensure!(
        refused.code == 4 && error["kind"] == "Error" && error["reason"] == "Changed" && error["exitCode"] == 4,
        "{error}"
    );
    ensure!(server.json(&["cluster", "apply", "-f", &file, "--resource-version", &second])?["outcome"] == "configured");
    // A new cluster of the same name has other versions.
    server.done(&["cluster", "delete", "prod", "--yes"])?;
    let file = write_file(&server, "hunter2")?;
    ensure!(version(server.json(&["cluster", "apply", "-f", &file])?)? != first);
    Ok(())
}

/// Generates an object that has some of `fields`.
fn some_of(fields: Vec<(&'static str, BoxedStrategy<Value>)>) -> impl Strategy<Value = Value> {
    let fields: Vec<_> = fields.into_iter().map(|(name, value)| option::of((Just(name), value))).collect();
    fields.prop_map(|fields| fields.into_iter().flatten().collect())
}

fn one_of(values: Value) -> BoxedStrategy<Value> {
    select(values.as_array().unwrap().clone()).boxed()
}

fn specs() -> impl Strategy<Value = Value> {
    // Strings that YAML reads as another type unless they are quoted.
    let words = || one_of(json!(["no", "null", "007", "1e3", "0x1f", "2026-01-01", "1.10", "a"]));
    let kubelet = || {
        let memory = one_of(json!([{ "memory.available": "5%" }, { "nodefs.available": "1Gi" }]));
        some_of(vec![
            ("maxPods", (10..200).prop_map(Value::from).boxed()),
            ("podPidsLimit", one_of(json!([-1, 0, 1_u64 << 40]))),
            ("evictionHard", memory),
            ("serializeImagePulls", one_of(json!([false, true]))),
        ])
        .boxed()
    };
    let pool = some_of(vec![
        ("count", (0..9).prop_map(Value::from).boxed()),
        ("admission", one_of(json!(["approve", "token"]))),
        ("labels", some_of(vec![("rack", words()), ("example.org/on", words())]).boxed()),
        ("taints", one_of(json!([[], ["a=b:NoSchedule"]]))),
        (
            "match",
            some_of(vec![
                ("serial", words()),
                ("board-serial", words()),
                ("mac", one_of(json!(["52-54-00-12-34-AB", ["10:20:30:40:50:59"]]))),
            ])
            .boxed(),
        ),
        ("providerID", one_of(json!(["none", "muster"]))),
        ("maxUnavailable", one_of(json!([1, 7, "10%"]))),
        ("maxFailed", (0..9).prop_map(Value::from).boxed()),
        (
            "drain",
            some_of(vec![
                ("force", one_of(json!([false, true]))),
                ("timeout", one_of(json!([0, "90s"]))),
                ("podSelector", one_of(json!(["", "a in (b)"]))),
            ])
            .boxed(),
        ),
        ("healthGate", one_of(json!([{}, { "delay": "1m", "pods": [{ "namespace": "a", "selector": "b=c" }] }]))),
        ("kubelet", kubelet()),
    ]);
    let spec = some_of(vec![
        ("admission", one_of(json!(["approve", "token"]))),
        ("etcdSnapshots", one_of(json!([false, true]))),
        ("restoreDrills", one_of(json!([false, true]))),
        ("maintenance", one_of(json!([[], ["Sat,Sun 00:00-24:00"]]))),
        (
            "kubeadm",
            some_of(vec![
                ("kubelet", kubelet()),
                ("cluster", one_of(json!([{}, { "apiServer": { "extraArgs": [{ "name": "v", "value": "2" }] } }]))),
            ])
            .boxed(),
        ),
    ]);
    (spec, collection::vec(pool, 0..3)).prop_map(|(mut spec, mut pools)| {
        for (at, pool) in pools.iter_mut().enumerate() {
            (pool["name"], pool["role"]) = (format!("w{at}").into(), "worker".into());
        }
        pools.push(json!({ "name": "cp", "role": "control-plane", "admission": "approve" }));
        (spec["pools"], spec["keyAlgorithm"]) = (pools.into(), "ECDSA-P256".into());
        spec["kubernetes"] = json!({ "version": "v1.36.2", "endpoint": "k8s.prod:6443" });
        spec
    })
}

#[test]
fn export_followed_by_diff_is_empty() -> Result<()> {
    let server = Server::bootstrap()?;
    let config = Config { cases: 24, max_shrink_iters: 50, failure_persistence: None, ..Config::default() };
    let outcome = TestRunner::new(config).run(&specs(), |spec| {
        let run = |verb: &str, input: &str| server.muster_with(&["cluster", verb, "-f", "-"], input).unwrap();
        let file =
            json!({ "apiVersion": "muster/v1", "kind": "Cluster", "metadata": { "name": "prod" }, "spec": spec });
        let applied = run("apply", &file.to_string());
        prop_assert_eq!(applied.code, 0, "{:?}", applied);
        let exported = server.done(&["cluster", "export"]).unwrap();
        let diff = run("diff", &exported);
        prop_assert_eq!((diff.code, diff.stdout.as_str()), (0, ""), "{}\n{:?}", exported, diff);
        Ok(())
    });
    outcome.map_err(|failure| anyhow::anyhow!("{failure}"))
}

#[test]
fn tokens_go_to_files_and_deletes_can_ignore_what_is_missing() -> Result<()> {
    let server = Server::bootstrap()?;
    let file =
        ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).pool("w", "worker", "token", &[]);
    let applied = server.muster_with(
        &["cluster", "apply", "-f", "-", "-o", "json", "--tokens-to", &path(&server, "tokens")],
        &file.text(),
    )?;
    ensure!(applied.code == 0 && !(applied.stdout + &applied.stderr).contains("mst-"));
    let mut machine = server.machine("cp1")?;
    machine.run(&server.endpoint()?, Some(fs::read_to_string(path(&server, "tokens/cp1"))?.trim()), &[])?;
    server.done(&["wait", "node/cp1", "--for=phase=Ready", "--timeout=2m"])?;
    for (command, secret) in
        [("token create --pool=w", "mst-"), ("server token create", "mst-"), ("node join-command", "--token ")]
    {
        let to = path(&server, &command.replace(' ', "_"));
        let args: Vec<&str> = command.split(' ').chain(["--to", &to]).collect();
        let created = server.muster(&args)?;
        ensure!(created.code == 0 && !format!("{created:?}").contains(secret), "{created:?}");
        let written = fs::read_to_string(&to)?;
        ensure!(
            written.contains(secret) && server.muster(&args)?.code == 4 && fs::read_to_string(&to)? == written,
            "{command}"
        );
    }
    for command in
        ["cluster delete gone", "node remove gone", "token revoke zzzzzzzz", "user revoke gone", "server remove 9"]
    {
        let code = |more: &str| {
            server.muster(&command.split(' ').chain(more.split(' ')).collect::<Vec<_>>()).map(|it| it.code)
        };
        assert_eq!((code("--yes")?, code("--yes --ignore-not-found")?), (4, 0), "{command}");
    }
    assert_eq!(server.muster(&["node", "remove", "n1", "--cluster=misspelt", "--yes", "--ignore-not-found"])?.code, 4);
    Ok(())
}

#[test]
fn renewal_does_not_extend_a_chosen_lifetime() -> Result<()> {
    let server = Server::bootstrap()?;
    let added = server.json(&["user", "add", "ci", "--role=viewer", "--ttl=2h", "--to", &path(&server, "ci")])?;
    let renewed = server.json(&["user", "renew", "--config", &path(&server, "ci/config.toml")])?;
    assert_eq!(renewed["notAfter"], added["notAfter"]);
    server.done(&["user", "add", "temp", "--role=admin", "--ttl=1h", "--to-file", &path(&server, "temp")])?;
    let heir =
        ["user", "add", "heir", "--role=admin", "--to", &path(&server, "heir"), "--config", &path(&server, "temp")];
    let heir = server.json(&heir)?;
    assert!(heir["notAfter"].as_str().unwrap() < added["notAfter"].as_str().unwrap(), "{heir}");
    server.done(&["user", "add", "brief", "--role=viewer", "--ttl=2s", "--to-file", &path(&server, "brief")])?;
    eventually("the credentials expire", MEDIUM_TIMEOUT, || {
        let listed =
            server.muster(&["get", "nodes", "--config", &path(&server, "brief")]).map_err(|it| it.to_string())?;
        if listed.code == 8 { Ok(()) } else { Err(format!("{listed:?}")) }
    })
}

#[test]
fn servers_join_as_voters_without_a_person_and_take_their_seal_key_from_a_command() -> Result<()> {
    let (first, mut others) = (Server::bootstrap()?, Vec::new());
    let endpoint = first.endpoint()?;
    for _ in 0..2 {
        let server = Server::prepared("info")?;
        let (key, settings) = (path(&server, "kms"), server.settings_file());
        fs::write(&key, "ab".repeat(32))?;
        fs::write(
            &settings,
            fs::read_to_string(&settings)? + &format!("[seal]\nkind = 'command'\ncommand = ['cat', '{key}']\n"),
        )?;
        let (url, settings) = (format!("https://{}", endpoint.server), settings.display().to_string());
        let token = first.done(&["server", "token", "create", "-q"])?;
        let join = || -> Result<Value> {
            let options = [
                "--ca",
                &endpoint.pin,
                "--token-file",
                "-",
                "--config",
                &settings,
                "--no-wait",
                "--if-new",
                "-o",
                "json",
            ];
            let joined = server.muster_with(&[&["server", "join", &url], &options[..]].concat(), &token)?;
            serde_json::from_str(&joined.stdout).with_context(|| format!("{joined:?}"))
        };
        let pending = join()?;
        ensure!(pending["state"] == "Pending" && join()? == pending, "{pending}");
        let (id, fingerprint) = (pending["server"].as_str().unwrap(), pending["keyFingerprint"].as_str().unwrap());
        first.done(&["server", "approve", id, "--fingerprint", fingerprint, "--voter"])?;
        ensure!(join()?["state"] == "Joined" && join()?["state"] == "Unchanged");
        others.push(server);
    }
    ensure!(first.muster(&["wait", "fleet", "--for=voters=3", "--timeout=1s"])?.code == 7);
    others.iter_mut().try_for_each(Server::start)?;
    first.done(&["wait", "fleet", "--for=voters=3", "--timeout=2m"])?;

    let (key, server) = (path(&others[0], "kms"), &mut others[0]);
    server.kill()?;
    fs::rename(&key, path(server, "away"))?;
    server.start()?;
    eventually("the server is sealed", MEDIUM_TIMEOUT, || {
        server.log().contains("seal.command (cat): failed").then_some(()).ok_or(server.log())
    })?;
    fs::rename(path(server, "away"), &key)?;
    server.wait_ready()
}
