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
fn dashboard_session_has_the_permissions_of_its_user_until_it_is_revoked() -> Result<()> {
    let (mut server, ca) = (Server::prepared("info")?, WebCa::new()?);
    server.enable_dashboard(&ca)?;
    server.start()?;
    server.wait_ready()?;
    ClusterFile::new("prod").pool("worker", "worker", "approve", &[]).apply(&server)?;
    let directory = server.home().join("ann").display().to_string();
    server.done(&["user", "add", "ann", "--role", "approver", "--to", &directory])?;
    let ann = Path::new(&directory).join("config.toml");
    let (mut mobile, path, code) = server.link(&ca, &ann)?;

    for page in ["/", "/time", "/time.svg", "/audit", "/access", "/approve", "/machine/x", "/changes", "/page.js"] {
        let reply = mobile.get(page)?;
        ensure!(reply.code == 303 && reply.header("location") == Some("/sign-in"), "{page}: {reply:?}");
    }
    ensure!(mobile.post("/action", &[("operation", "lock"), ("node", "x")])?.code == 303, "nobody has signed in");

    for _ in 0..2 {
        let preview = mobile.get(&path)?;
        ensure!(preview.code == 200 && preview.header("set-cookie").is_none(), "{preview:?}");
        ensure!(preview.body.contains("<button"), "{preview:?}");
    }
    let elsewhere = mobile.post_from("https://elsewhere.example", "/sign-in", &[("code", &code)])?;
    ensure!(elsewhere.code == 403 && elsewhere.header("set-cookie").is_none(), "{elsewhere:?}");
    let entered = mobile.post("/sign-in", &[("code", &code)])?;
    let cookie = entered.header("set-cookie").context("no cookie")?;
    ensure!(cookie.starts_with("__Host-muster=") && cookie.ends_with("; Secure; HttpOnly; SameSite=Strict; Path=/"));
    let (mut attacker, _, _) = server.link(&ca, &ann)?;
    ensure!(
        attacker.post("/sign-in", &[("code", &code)])?.code == 403 && attacker.get("/")?.code == 303,
        "it works once"
    );

    let mut machine = server.machine("w-17")?;
    machine.run(&server.endpoint()?, None, &[])?;
    let page = eventually("the machine on the page", MEDIUM_TIMEOUT, || {
        let page = mobile.get("/").map_err(|error| format!("{error:#}"))?;
        if page.body.contains("w-17") { Ok(page.body) } else { Err(page.body) }
    })?;
    let id = page.split_once(r#"href="/machine/"#).context("no link")?.1.split('"').next().unwrap_or_default();
    let page = mobile.get(&format!("/machine/{id}"))?.body;
    ensure!(page.contains(&machine.fingerprint()?) && page.contains("ann ") && !page.contains("Remove"), "{page}");
    let form = [("machine", &*field(&page, "machine")?), ("place", "prod/worker"), ("name", "w-17")];
    let done = mobile.submit("/approve", &form)?;
    ensure!(done.body.contains("One machine was approved."), "{done:?}");
    let refused = mobile.submit("/token", &[("pool", "prod/worker"), ("uses", "1")])?;
    ensure!(refused.body.contains("user ann may not do this"), "{refused:?}");
    let audit = server.done(&["fleet", "audit", "export"])?;
    ensure!(audit.lines().any(|line| line.contains("ApproveNode") && line.contains("/user/ann")), "{audit}");

    let (mut other, _, code) = server.link(&ca, &server.user_config())?;
    ensure!(other.post("/sign-in", &[("code", &code)])?.code == 303, "somebody else signs in");
    let mut open = mobile.begin("GET /changes", "\r\n")?;
    ensure!(open.read(&mut [0; 1024])? > 0, "the stream is open");
    server.done(&["user", "revoke", "ann", "--yes"])?;
    let started_at = Instant::now();
    // Only the end of the stream matters, not its content or error.
    let _ = open.read_to_end(&mut Vec::new());
    ensure!(started_at.elapsed() < REVOCATION_DELAY_MAX, "{:?}", started_at.elapsed());
    ensure!(mobile.get("/")?.code == 303, "signed out");
    server.done(&["node", "lock", id, "--reason", "a machine with a new disk enrols"])?;
    eventually("the change on the page of the remaining session", MEDIUM_TIMEOUT, || {
        let page = other.get("/").map_err(|error| format!("{error:#}"))?;
        if page.body.contains("a machine with a new disk enrols") { Ok(()) } else { Err(page.body) }
    })?;
    server.stop()
}

#[test]
fn error_explains_when_the_dashboard_is_disabled_or_its_tls_key_is_missing() -> Result<()> {
    let (mut server, ca) = (Server::prepared("info")?, WebCa::new()?);
    server.start()?;
    server.wait_ready()?;
    let refused = server.muster(&["dashboard", "--link"])?;
    ensure!(
        refused.code == 4
            && refused.stderr.contains("server 1 does not serve the web dashboard: enable it with [dashboard]"),
        "{refused:?}"
    );
    server.stop()?;
    let [_, key] = server.enable_dashboard(&ca)?;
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

#[test]
#[ignore = "e2e: slow"]
fn audit_pages_show_each_record_once() -> Result<()> {
    let (mut server, ca) = (Server::prepared("info")?, WebCa::new()?);
    server.enable_dashboard(&ca)?;
    server.start()?;
    server.wait_ready()?;
    (0..60).try_for_each(|_| server.done(&["user", "renew"]).map(drop))?;
    let (mut browser, _, code) = server.link(&ca, &server.user_config())?;
    browser.post("/sign-in", &[("code", &code)])?;
    let newer = browser.get("/audit")?.body;
    let before: String =
        newer.split_once("before=").context("no link")?.1.chars().take_while(char::is_ascii_digit).collect();
    let older = browser.get(&format!("/audit?before={before}"))?.body;
    assert_eq!([&newer, &older].map(|page| page.matches("RenewUser").count()), [50, 10]);
    ensure!(older.contains("CreateFleet") && !older.contains("Older records"), "{older}");
    ensure!(browser.get("/audit?q=createfleet")?.body.contains("CreateFleet"));
    Ok(())
}
