//! Tests that the passwords of BMCs, and those that other features store, cannot be read or guessed.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use muster_tests::{OidcProvider, Server, secrets::Inventory};
use serde_json::json;

use super::bmc::{FakeBmc, PASSWORD, Vendor};

const SECRETS: [(&str, &str); 3] =
    [("registry", "registry-password-1"), ("proxy", "proxy-password-1"), ("client", "client-secret-1")];
const ADDON: &str = "apiVersion: v1\nkind: Secret\nmetadata: { name: a }\nstringData: { a: secret-of-the-add-on }\n";

/// Gives the server one secret of each kind. Returns the path of the cluster file.
fn store_secrets(server: &Server, bmc: &FakeBmc) -> Result<String> {
    let at = |name: &str| server.home().join(name).display().to_string();
    SECRETS.iter().chain(&[("addon.yaml", ADDON)]).try_for_each(|(name, content)| fs::write(at(name), content))?;
    let row = json!({ "name": "cp", "match": { "serial": muster_agent::facts::simulated("cp").serial } });
    let spec = json!({
        "kubernetes": { "version": "v1.34.3", "endpoint": "k8s.prod:6443" },
        "keyAlgorithm": "ECDSA-P256",
        "pools": [{ "name": "cp", "role": "control-plane", "admission": "bound", "nodes": [row] }],
        "host": {
            "registries": [{ "name": "images.example", "username": "robot", "passwordFile": "registry" }],
            "proxy": { "url": "http://gateway.example:3128", "username": "account", "passwordFile": "proxy" },
        },
        "addons": [{ "name": "a", "files": ["addon.yaml"] }],
    });
    let file = json!({ "apiVersion": "muster/v1", "kind": "Cluster", "metadata": { "name": "prod" }, "spec": spec });
    fs::write(at("prod.yaml"), file.to_string())?;
    server.done(&["cluster", "apply", "-f", &at("prod.yaml")])?;
    fs::write(at("bmc"), PASSWORD)?;
    let address = bmc.address.to_string();
    server.done(&[
        "node",
        "bmc",
        "bind",
        "cp",
        &address,
        "--username=muster",
        "--password-file",
        &at("bmc"),
        "--yes",
    ])?;
    let provider = OidcProvider::start(server.home())?;
    let rules = json!([{ "claims": { "groups": "a" }, "role": "viewer", "fleet": true }]);
    fs::write(at("issuer.yaml"), provider.issuer_file("corp", json!({ "clientId": "confidential", "rules": rules })))?;
    server.done(&["fleet", "issuer", "apply", "-f", &at("issuer.yaml"), "--client-secret-file", &at("client")])?;
    Ok(at("prod.yaml"))
}

#[test]
#[ignore = "e2e: needs oidc-provider"]
fn stored_passwords_are_in_no_output_log_support_bundle_or_file() -> Result<()> {
    let (server, bmc) = (Server::bootstrap()?, FakeBmc::start(Vendor::Generic, "cp")?);
    let at = |name: &str| server.home().join(name).display().to_string();
    let file = store_secrets(&server, &bmc)?;
    let mut machine = server.machine("cp")?;
    let token = server.done(&["token", "create", "--pool=cp", "--node=cp", "-q"])?;
    machine.run(&server.endpoint()?, Some(token.trim()), &[])?;
    server.done(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;

    let [settings, log] = [server.settings_file(), server.log_file()].map(|path| path.display().to_string());
    server.done(&["fleet", "support", &at("bundle.tar.gz"), "--settings", &settings, "--log-file", &log])?;
    let mut output = String::from_utf8(Command::new("tar").args(["-xzOf", &at("bundle.tar.gz")]).output()?.stdout)?;
    ensure!(output.contains("gateway.example"), "the bundle lacks the host settings");
    let lists =
        ["get clusters", "get nodes", "events", "get issuers", "node power status", "get operations", "get jobs"];
    let others = ["cluster export prod", "describe node cp", "logs cp", "fleet audit export"];
    for command in lists.iter().map(|list| format!("{list} -o json")).chain(others.map(str::to_owned)) {
        output += &server.done(&Vec::from_iter(command.split(' ')))?;
    }
    let listed = server.muster(&["fleet", "ca", "finish"])?.stdout;
    for secret in ["password/robot", "password/account", "client-secret/corp", "bmc-password/prod", "addon/a"] {
        ensure!(listed.contains(secret), "{secret} is not among the secrets to replace: {listed}");
    }
    fs::write(at("output"), [output, listed, server.log(), machine.log(), server.http("/metrics")?.1].concat())?;
    let mut inventory = Inventory::default();
    for (name, secret) in SECRETS.into_iter().chain([("bmc", PASSWORD), ("add-on", "secret-of-the-add-on")]) {
        inventory.add_text(name, secret);
    }
    ensure!(!inventory.scan(&[&server.home().join("registry")])?.is_empty(), "the scan finds nothing");
    assert_eq!(inventory.scan(&[&server.home().join("output"), &server.data_dir()])?, []);

    server.done(&["user", "add", "guest", "--role=viewer", "--to-file", &at("guest.toml")])?;
    let compare = || server.muster(&["cluster", "diff", "-f", &file, "--config", &at("guest.toml")]);
    let right = compare()?;
    fs::write(at("registry"), "a-wrong-guess")?;
    fs::write(at("addon.yaml"), format!("{ADDON}type: Opaque\n"))?;
    let wrong = compare()?;
    assert_eq!((right.code, &right.stdout), (wrong.code, &wrong.stdout), "a viewer can test a guess");
    Ok(())
}
