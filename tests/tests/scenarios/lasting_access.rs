//! Tests that what an administrator has set up is listed or ended with their revocation, and with a
//! rotation of the fleet's CAs.

use std::fs;

use anyhow::{Result, ensure};
use muster_tests::{LONG_TIMEOUT, OidcProvider, Output, Server, WebCa, eventually};
use serde_json::{Value, json};

const SSH_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA planted-key";
/// The output of `ssh-keygen -l` for [`SSH_KEY`].
const SSH_FINGERPRINT: &str = "SHA256:kmYcvdi2GkPeWxB6XLjrZB8JHsy2Hm8luHMFp9GMvqk";

/// Returns the option that selects the client configuration of `user`.
fn config(server: &Server, user: &str) -> String {
    format!("--config={}/{user}/config.toml", server.home().display())
}

fn succeeds(output: &Output) -> Result<()> {
    ensure!(output.code == 0, "{output:?}");
    Ok(())
}

fn has_row(table: &str, words: &[&str]) -> Result<()> {
    ensure!(table.lines().any(|row| words.iter().all(|word| row.contains(word))), "no row with {words:?}:\n{table}");
    Ok(())
}

fn sign_in(server: &Server, provider: &OidcProvider, subject: &str) -> Result<Output> {
    let (endpoint, issuers) = (server.endpoint()?, server.json(&["get", "issuers"])?);
    let token = provider.token(&json!({ "aud": issuers["items"][0]["audience"], "sub": subject }))?;
    server.muster_with(
        &["login", &endpoint.server, "--ca", &endpoint.pin, "--token-file=-", &config(server, subject)],
        &token,
    )
}

/// Applies the cluster `prod` with these host settings and one add-on.
fn apply_cluster(server: &Server, user: &str, host: &Value) -> Result<Output> {
    let (home, path) = (server.home(), server.home().join("prod.yaml"));
    fs::write(home.join("addon.yaml"), "apiVersion: v1\nkind: Namespace\nmetadata: { name: a }\n")?;
    let spec = json!({
        "kubernetes": { "version": "v1.34.3", "endpoint": "k8s.prod:6443" },
        "keyAlgorithm": "ECDSA-P256",
        "host": host,
        "addons": [{ "name": "tools", "files": ["addon.yaml"] }],
    });
    let file = json!({ "apiVersion": "muster/v1", "kind": "Cluster", "metadata": { "name": "prod" }, "spec": spec });
    fs::write(&path, file.to_string())?;
    server.muster(&["cluster", "apply", "-f", &path.to_string_lossy(), &config(server, user)])
}

/// Has the administrator `leaver` add an issuer's rule and an SSH key, each behind filler. Returns the
/// issuer's file.
fn plant_access(server: &Server, provider: &OidcProvider) -> Result<String> {
    server.done(&["user", "add", "leaver", "--role=admin", "--to", &server.home().join("leaver").to_string_lossy()])?;
    succeeds(&apply_cluster(server, "leaver", &json!({}))?)?;
    let filler = |number| json!({ "claims": { "sub": format!("system:serviceaccount:monitoring:reader-{number}") }, "role": "viewer", "clusters": ["prod"] });
    let mut rules: Vec<Value> = (0..64).map(filler).collect();
    rules.push(json!({ "claims": { "sub": "planted" }, "role": "admin", "fleet": true }));
    let issuer = provider.issuer_file("ci", json!({ "rules": rules }));
    succeeds(&server.muster_with(&["fleet", "issuer", "apply", "-f", "-", &config(server, "leaver")], &issuer)?)?;

    // The host settings come from a sign-in through that issuer.
    succeeds(&sign_in(server, provider, "planted")?)?;
    fs::write(server.home().join("ca.pem"), WebCa::new()?.pem()?)?;
    fs::write(server.home().join("password"), "first")?;
    let mut registries: Vec<Value> =
        (0..40).map(|it| json!({ "name": format!("mirror-{it}.registry.example.org") })).collect();
    registries.push(json!({ "name": "z.example.org", "username": "robot", "passwordFile": "password" }));
    let host = json!({ "sshKeys": [SSH_KEY], "trustedCAs": ["ca.pem"], "registries": registries });
    succeeds(&apply_cluster(server, "planted", &host)?)?;
    Ok(issuer)
}

#[test]
#[ignore = "e2e: needs oidc-provider"]
fn revoked_administrator_cannot_return_through_an_issuer_and_their_settings_are_listed() -> Result<()> {
    let server = Server::bootstrap()?;
    let provider = OidcProvider::start(server.home())?;
    let issuer = plant_access(&server, &provider)?;
    let audit = server.done(&["fleet", "audit", "export"])?;
    has_row(&audit, &["user/leaver", "GrantAccess", "Admin for sub=planted"])?;
    has_row(&audit, &["user/leaver", "GrantAccess", "issuer ci at https://", "CA file sha256:"])?;
    has_row(&audit, &["user/oidc.", "GrantAccess", SSH_FINGERPRINT, "planted-key"])?;
    has_row(&server.done(&["events"])?, &["Warning", "IssuerChanged", "applied issuer ci"])?;

    let own_issuer =
        server.muster(&["user", "revoke", "leaver", "--with-grants", "--yes", &config(&server, "planted")])?;
    ensure!(own_issuer.code == 4 && own_issuer.stderr.contains("your own access"), "{own_issuer:?}");
    let revoked = server.done(&["user", "revoke", "leaver", "--with-grants", "--yes"])?;
    has_row(&revoked, &["issuer/ci at https://", "disabled"])?;
    has_row(&revoked, &["addon/tools in cluster prod", "leaver"])?;
    for setting in [SSH_FINGERPRINT, "trusted-ca/ca.pem", "password/robot at z.example.org"] {
        has_row(&revoked, &[setting, "in cluster prod", "subject \"planted\" of issuer ci"])?;
    }
    has_row(&server.done(&["get", "issuers"])?, &["sub=planted", "admin (disabled)"])?;
    ensure!(server.muster(&["get", "users", &config(&server, "planted")])?.stderr.contains("has ended"));

    server.done(&["fleet", "ca", "rotate"])?;
    let unconfirmed = server.muster(&["fleet", "ca", "finish"])?;
    ensure!(unconfirmed.code == 2, "{unconfirmed:?}");
    for row in [SSH_FINGERPRINT, "user/server-1", "password/robot", "muster cluster rotate-ca prod --compromised"] {
        has_row(&unconfirmed.stdout, &[row])?;
    }
    eventually("the rotation is finished", LONG_TIMEOUT, || {
        server.done(&["fleet", "ca", "finish", "--yes"]).map_err(|it| it.to_string())
    })?;
    fs::remove_dir_all(server.home().join("planted"))?;
    let refused = sign_in(&server, &provider, "planted")?;
    ensure!(refused.code != 0 && refused.stderr.contains("no rule grants you access"), "{refused:?}");

    succeeds(&server.muster_with(&["fleet", "issuer", "apply", "-f", "-"], &issuer)?)?;
    succeeds(&sign_in(&server, &provider, "planted")?)?;
    let remaining = server.done(&["user", "revoke", "leaver", "--yes"])?;
    ensure!(!remaining.contains("issuer/ci"), "whoever enables an issuer is its only author: {remaining}");
    Ok(())
}
