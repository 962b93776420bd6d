//! Tests the server-hosted dashboard from a user's second device: an HTTPS client with a web trust
//! store, a session cookie and no client certificate.

use std::fs;
use std::io::Read as _;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::{ClusterFile, MEDIUM_TIMEOUT, Server, WebCa, eventually};

/// Time limit for a revocation to take effect.
const REVOCATION_DELAY_MAX: Duration = Duration::from_secs(5);

/// Returns the value of a hidden form field.
fn field(page: &str, name: &str) -> Result<String> {
    let rest = page.split_once(&format!(r#"name="{name}" value=""#)).with_context(|| format!("no {name}: {page}"))?.1;
    Ok(rest.split('"').next().unwrap_or_default().to_owned())
}

#[test]
#[ignore = "e2e: slow"]
fn web_session_acts_as_its_user_until_revoked() -> Result<()> {
    let (mut server, authority) = (Server::prepared("info")?, WebCa::new()?);
    server.enable_dashboard(&authority)?;
    server.start()?;
    server.wait_ready()?;
    ClusterFile::new("prod").pool("worker", "worker", "approve", &[]).apply(&server)?;
    let folder = server.home().join("ann").display().to_string();
    server.done(&["operator", "add", "ann", "--role", "approve", "--to", &folder])?;
    let ann = Path::new(&folder).join("config.toml");
    let (mut telephone, path, code) = server.link(&authority, &ann)?;

    for page in ["/", "/time", "/time.svg", "/access", "/approve", "/machine/x", "/changes", "/page.js"] {
        let reply = telephone.get(page)?;
        ensure!(reply.code == 303 && reply.header("location") == Some("/sign-in"), "{page}: {reply:?}");
    }
    ensure!(telephone.post("/action", &[("operation", "lock"), ("node", "x")])?.code == 303, "nobody has signed in");

    for _ in 0..2 {
        let preview = telephone.get(&path)?;
        ensure!(preview.code == 200 && preview.header("set-cookie").is_none(), "{preview:?}");
        ensure!(preview.body.contains("<button"), "{preview:?}");
    }
    let elsewhere = telephone.post_from("https://elsewhere.example", "/sign-in", &[("code", &code)])?;
    ensure!(elsewhere.code == 403 && elsewhere.header("set-cookie").is_none(), "{elsewhere:?}");
    let entered = telephone.post("/sign-in", &[("code", &code)])?;
    let cookie = entered.header("set-cookie").context("no cookie")?;
    ensure!(cookie.starts_with("__Host-muster=") && cookie.ends_with("; Secure; HttpOnly; SameSite=Strict; Path=/"));
    let (mut attacker, _, _) = server.link(&authority, &ann)?;
    ensure!(
        attacker.post("/sign-in", &[("code", &code)])?.code == 403 && attacker.get("/")?.code == 303,
        "it works once"
    );

    let mut machine = server.machine("w-17")?;
    machine.run(&server.endpoint()?, None, &[])?;
    let page = eventually("the machine on the page", MEDIUM_TIMEOUT, || {
        let page = telephone.get("/").map_err(|error| format!("{error:#}"))?;
        if page.body.contains("w-17") { Ok(page.body) } else { Err(page.body) }
    })?;
    let id = page.split_once(r#"href="/machine/"#).context("no link")?.1.split('"').next().unwrap_or_default();
    let page = telephone.get(&format!("/machine/{id}"))?.body;
    ensure!(page.contains(&machine.fingerprint()?) && page.contains("ann ") && !page.contains("Remove"), "{page}");
    let form = [("machine", &*field(&page, "machine")?), ("place", "prod/worker"), ("name", "w-17")];
    let done = telephone.submit("/approve", &form)?;
    ensure!(done.body.contains("One machine was approved."), "{done:?}");
    let refused = telephone.submit("/token", &[("pool", "prod/worker"), ("uses", "1")])?;
    ensure!(refused.body.contains("user ann may not do this"), "{refused:?}");
    let audit = server.done(&["audit", "export"])?;
    ensure!(audit.lines().any(|line| line.contains("ApproveNode") && line.contains("/operator/ann")), "{audit}");

    let (mut other, _, code) = server.link(&authority, &server.operator_config())?;
    ensure!(other.post("/sign-in", &[("code", &code)])?.code == 303, "somebody else signs in");
    let mut open = telephone.begin("GET /changes", "\r\n")?;
    ensure!(open.read(&mut [0; 1024])? > 0, "the stream is open");
    server.done(&["operator", "revoke", "ann", "--yes"])?;
    let started_at = Instant::now();
    // Only the end of the stream matters, not its content or error.
    let _ = open.read_to_end(&mut Vec::new());
    ensure!(started_at.elapsed() < REVOCATION_DELAY_MAX, "{:?}", started_at.elapsed());
    ensure!(telephone.get("/")?.code == 303, "signed out");
    server.done(&["node", "lock", id, "--reason", "a machine with a new disk enrols"])?;
    eventually("the change on the page of the remaining session", MEDIUM_TIMEOUT, || {
        let page = other.get("/").map_err(|error| format!("{error:#}"))?;
        if page.body.contains("a machine with a new disk enrols") { Ok(()) } else { Err(page.body) }
    })?;
    server.stop()
}

#[test]
fn disabled_dashboard_and_missing_tls_key_are_reported() -> Result<()> {
    let (mut server, authority) = (Server::prepared("info")?, WebCa::new()?);
    server.start()?;
    server.wait_ready()?;
    let refused = server.muster(&["dashboard", "--link"])?;
    ensure!(
        refused.code == 4
            && refused.stderr.contains("server 1 does not serve the web dashboard: enable it with [dashboard]"),
        "{refused:?}"
    );
    server.stop()?;
    let [_, key] = server.enable_dashboard(&authority)?;
    fs::remove_file(key)?;
    server.start()?;
    ensure!(server.wait_for_exit(MEDIUM_TIMEOUT)? != 0, "a file is missing");
    server.forget_process();
    ensure!(
        server.log().contains("[dashboard]: ") && server.log().contains("web.key: failed to read"),
        "{}",
        server.log()
    );
    Ok(())
}
