//! Checks that no fleet secret leaks to a server's disk, logs, events, metrics, process arguments
//! or machines that do not need it.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use muster_consensus::{NoPeers, Options, Peer};
use muster_tests::secrets::Inventory;
use muster_tests::{
    ClusterFile, Enrolment, HttpsClient, MEDIUM_TIMEOUT, Machine, Reply, Sampler, Server, WebCa, eventually,
};

/// The most verbose log level.
const VERBOSE_LOG_LEVEL: &str = "trace";

/// A fleet that became Ready, with all output that could leak a secret.
struct Collected {
    server: Server,
    lines: Vec<Enrolment>,
    machines: Vec<Machine>,
    collection: PathBuf,
    /// Directory of the dashboard responses that intentionally show a token.
    shown_once: PathBuf,
    /// The enrolment token, sign-in code and session cookie from [`exercise_dashboard`].
    of_pages: [String; 3],
}

/// An administrator's dashboard session and the directory where its responses are saved.
struct Dashboard<'a> {
    mobile: HttpsClient,
    collection: &'a Path,
    /// The action paths of all forms seen so far.
    forms: BTreeSet<String>,
}

impl Dashboard<'_> {
    fn keep(directory: &Path, name: &str, reply: &Reply) -> Result<()> {
        let name = name.replace(['/', '?', '&'], "_");
        Ok(fs::write(directory.join(format!("page{name}")), format!("{}\r\n\r\n{}", reply.head, reply.body))?)
    }

    /// Crawls and saves every linked page. Returns the visited paths.
    fn fetch_all(&mut self) -> Result<BTreeSet<String>> {
        let pages = self.mobile.crawl(&["/", "/no-such-page"])?;
        for (path, reply) in &pages {
            Self::keep(self.collection, path, reply)?;
            let forms = reply.body.split(r#"action=""#).skip(1).filter_map(|rest| rest.split(['"', '?']).next());
            self.forms.extend(forms.map(str::to_owned));
        }
        Ok(pages.into_keys().collect())
    }

    /// Submits every form, acting on the pending machine `id`. Saves responses that intentionally
    /// show a token to `shown_once`. Returns the created enrolment token.
    fn submit_all_forms(&mut self, id: &str, shown_once: &Path) -> Result<String> {
        let page = self.mobile.get(&format!("/machine/{id}"))?.body;
        let packed = page.split_once(r#"name="machine" value=""#).and_then(|(_, rest)| rest.split('"').next());
        let approval = [("machine", packed.context(page.clone())?), ("place", "prod/worker"), ("name", "w-8")];
        let sent = self.mobile.post("/token", &[("pool", "prod/worker"), ("uses", "1")])?;
        let next = sent.header("location").context("it leads nowhere")?;
        let token = self.mobile.get(next)?;
        // Neither the redirect nor a reload shows the token.
        Self::keep(self.collection, "/token-sent", &sent)?;
        Self::keep(self.collection, "/token-again", &self.mobile.get(next)?)?;
        let line = self.mobile.submit("/join-line", &[("cluster", "prod"), ("role", "worker"), ("node", "w-9")])?;
        for (name, reply) in [("/token", &token), ("/join-line", &line)] {
            ensure!(reply.code == 200, "{name}: {reply:?}");
            Self::keep(shown_once, name, reply)?;
        }
        Self::keep(self.collection, "/approved", &self.mobile.submit("/approve", &approval)?)?;
        // Destructive actions target a nonexistent ID, so that they delete no secret that the scan
        // looks for.
        for (action, of) in
            [("lock", id), ("unlock", id), ("retry", id), ("deny", id), ("remove", "x"), ("revoke", "x")]
        {
            let reply = self.mobile.submit("/action", &[("operation", action), ("node", of)])?;
            Self::keep(self.collection, &format!("/action-{action}"), &reply)?;
        }
        for path in ["/patch?cluster=prod", "/upgrade?cluster=prod&to=v1.36.3"] {
            Self::keep(self.collection, &format!("{path}-sent"), &self.mobile.submit(path, &[("reviewed", "x")])?)?;
        }
        Self::keep(self.collection, "/signed-out", &self.mobile.post("/sign-out", &[])?)?;
        let pressed = ["/approve", "/action", "/join-line", "/patch", "/sign-out", "/token"].map(str::to_owned);
        ensure!(self.forms == BTreeSet::from(pressed), "a form that was not sent: {:?}", self.forms);
        let created = token.body.split_once(r#"secret"><code>"#).and_then(|(_, line)| line.split_whitespace().nth(1));
        created.map(str::to_owned).context(token.body.clone())
    }
}

/// Exercises the whole dashboard. Returns the enrolment token that it created, the sign-in code and
/// the session cookie.
fn exercise_dashboard(server: &Server, ca: &WebCa, collection: &Path, shown_once: &Path) -> Result<[String; 3]> {
    let stranger = eventually("a pending machine", MEDIUM_TIMEOUT, || {
        let nodes = server.nodes().map_err(|error| format!("{error:#}"))?;
        let waits = nodes.iter().find(|node| node["phase"] == "PendingApproval");
        waits.and_then(|node| node["id"].as_str()).map(str::to_owned).ok_or_else(|| format!("{nodes:?}"))
    })?;
    let (mut mobile, path, code) = server.link(ca, &server.user_config())?;
    Dashboard::keep(collection, "/sign-in", &mobile.get("/sign-in")?)?;
    ensure!(mobile.get(&path)?.code == 200, "a path that is safe to log");
    let entered = mobile.post("/sign-in", &[("code", &code)])?;
    let cookie = entered.header("set-cookie").and_then(|cookie| cookie.split(['=', ';']).nth(1));
    let cookie = cookie.with_context(|| format!("{entered:?}"))?.to_owned();
    eventually("all machines on a page", MEDIUM_TIMEOUT, || {
        let page = mobile.get("/machines").map_err(|error| format!("{error:#}"))?.body;
        if page.contains("4 of 4 machines") { Ok(()) } else { Err(page) }
    })?;
    let mut dashboard = Dashboard { mobile, collection, forms: BTreeSet::new() };
    let seen = dashboard.fetch_all()?;
    let machines = seen.iter().filter(|path| path.starts_with("/machine/")).count();
    ensure!(machines == 4 && seen.iter().any(|path| path.starts_with("/time.svg")), "{seen:?}");
    Ok([dashboard.submit_all_forms(&stranger, shown_once)?, code, cookie])
}

fn collect() -> Result<Collected> {
    let sampler = Sampler::start();
    let (mut server, ca) = (Server::prepared(VERBOSE_LOG_LEVEL)?, WebCa::new()?);
    server.enable_dashboard(&ca)?;
    server.start()?;
    server.wait_ready()?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1", "cp-2"]).pool(
        "worker",
        "worker",
        "bound",
        &["worker-1"],
    );
    let lines = file.apply(&server)?;
    let mut machines = Vec::new();
    for enrolment in &lines {
        let mut machine = server.machine(&enrolment.node)?;
        machine.paste(&enrolment.line, "-vv")?;
        machines.push(machine);
    }
    server.done(&["wait", "cluster/prod", "--for", "control-planes=2,workers=1", "--timeout", "2m"])?;
    let collection = server.home().join("collection");
    fs::create_dir(&collection)?;
    let write = |name: &str, text: String| fs::write(collection.join(name), text);
    write("metrics", server.http("/metrics")?.1)?;
    write("readyz", server.http("/readyz?verbose")?.1)?;
    for (name, args) in [
        ("events", &["events"][..]),
        ("nodes", &["get", "nodes"]),
        ("tokens", &["get", "tokens"]),
        ("clusters", &["get", "clusters"]),
        ("status", &["status"]),
    ] {
        write(name, server.done(&[args, &["-o", "json"]].concat())?)?;
        write(&format!("{name}.txt"), server.done(args)?)?;
    }
    write("nodes.wide", server.done(&["get", "nodes", "-o", "wide"])?)?;
    for machine in &machines {
        write(&format!("{}.log", machine.name()), server.done(&["logs", machine.name()])?)?;
        write(&format!("{}.described", machine.name()), server.done(&["describe", "node", machine.name()])?)?;
    }
    let mut stranger = server.machine("stranger")?;
    stranger.run(&server.endpoint()?, None, &["-vv"])?;
    machines.push(stranger);
    let shown_once = server.home().join("shown-once");
    fs::create_dir(&shown_once)?;
    let of_pages = exercise_dashboard(&server, &ca, &collection, &shown_once)?;
    for machine in &mut machines {
        machine.kill()?;
    }
    // Leave both a Raft snapshot and the log of an unclean shutdown on disk.
    server.stop()?;
    server.start()?;
    server.wait_ready()?;
    server.kill()?;
    let seen = sampler.write_to(&collection.join("argument-lists"))?;
    assert!(seen > 10, "only {seen} argument lists were seen");
    Ok(Collected { server, lines, machines, collection, shown_once, of_pages })
}

impl Collected {
    fn token_of(&self, at: usize) -> Result<&str> {
        self.lines[at].line.split_whitespace().nth(1).context("no token in the command")
    }

    /// Returns all secrets: the server's, the tokens, and the machines' and the user's private
    /// keys.
    async fn inventory(&self) -> Result<Inventory> {
        let mut inventory = Inventory::of_server(&self.server.data_dir(), &self.server.seal_key(), 1).await?;
        for at in 0..self.lines.len() {
            inventory.add_token(self.token_of(at)?);
        }
        let [token, code, cookie] = &self.of_pages;
        inventory.add_token(token);
        inventory.add_text("sign-in code", code);
        inventory.add_text("cookie of the pages", cookie);
        for machine in &self.machines {
            let name = machine.name();
            let key = fs::read(machine.state_dir().join("identity-1.key"))?;
            inventory.add_private_key(&format!("identity key of {name}"), &key)?;
            inventory.add(&format!("sealing key of {name}"), &fs::read(machine.state_dir().join("sealing.key"))?);
        }
        let user = fs::read(self.server.home().join("user/local.key"))?;
        inventory.add_private_key("user's key", &user)?;
        Ok(inventory)
    }

    /// Returns the paths that must not contain any secret.
    fn scan_paths(&self) -> Result<Vec<PathBuf>> {
        let mut scan_paths = vec![self.server.data_dir(), self.server.log_file(), self.collection.clone()];
        for machine in &self.machines {
            scan_paths.push(machine.log_file());
            for entry in fs::read_dir(machine.state_dir())? {
                let path = entry?.path();
                // A machine's own key files are the only place where its keys belong.
                if path.extension().is_none_or(|extension| extension != "key") {
                    scan_paths.push(path);
                }
            }
        }
        Ok(scan_paths)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_secrets_are_leaked_while_a_fleet_forms_a_cluster() -> Result<()> {
    let collected = tokio::task::spawn_blocking(collect).await??;
    let inventory = collected.inventory().await?;
    let names: Vec<&str> = inventory.names().collect();
    for kind in [
        "seal key",
        "fleet key root",
        "fleet key node",
        "prod ca.key",
        "prod etcd/ca.key",
        "prod sa.key",
        "prod front-proxy-ca.key",
        "prod certificate key",
        "bootstrap token",
        "enrolment token",
        "identity key of cp-1",
        "sealing key of worker-1",
        "user's key",
    ] {
        assert!(names.iter().any(|name| name.starts_with(kind)), "no {kind} among {names:?}");
    }
    // One token per joining machine, plus the one created with the cluster.
    assert!(names.iter().filter(|name| name.starts_with("bootstrap token")).count() >= 3, "{names:?}");
    let scan_paths = collected.scan_paths()?;
    let paths: Vec<&Path> = scan_paths.iter().map(PathBuf::as_path).collect();
    assert_eq!(inventory.scan(&paths)?, [], "of {} secrets", inventory.len());
    let shown = inventory.scan(&[&collected.shown_once])?;
    let shown: BTreeSet<&str> = shown.iter().map(|hit| hit.name.as_str()).collect();
    assert!(shown.iter().all(|name| name.contains(" token")) && shown.len() >= 2, "{shown:?}");
    let bytes: u64 = scan_paths.iter().map(|place| size_of(place)).sum();
    println!(
        "{} secrets not found in any encoding in {} bytes from {} sources",
        inventory.len(),
        bytes,
        scan_paths.len()
    );
    assert!(bytes > 1_000_000, "only {bytes} bytes were scanned: was anything logged?");
    check_planted_secrets_are_found(&collected, &inventory)
}

/// Checks that the scan detects every planted secret, and that the `secret_scan` binary detects one
/// too.
fn check_planted_secrets_are_found(collected: &Collected, inventory: &Inventory) -> Result<()> {
    let planted = collected.collection.join("planted");
    let names: Vec<String> = inventory.names().map(str::to_owned).collect();
    for name in &names {
        let material = inventory.material(name).context("no such secret")?;
        fs::write(&planted, format!("a line\n{{\"key\":\"{}\"}}\n", hex::encode(material)))?;
        let hits = inventory.scan(&[&collected.collection])?;
        assert!(hits.iter().any(|hit| hit.name == *name && hit.file == planted), "{name} was not found: {hits:?}");
    }
    fs::remove_file(&planted)?;
    let scan = |paths: &[&Path]| -> Result<(Option<i32>, String)> {
        let mut program = Command::new(env!("CARGO_BIN_EXE_secret_scan"));
        program.arg(collected.server.data_dir()).arg(collected.server.seal_key()).args(paths);
        let output = program.output()?;
        Ok((output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned()))
    };
    let (code, words) = scan(&[&collected.collection])?;
    assert_eq!(code, Some(0), "{words}");
    // The seal key is stored next to the data directory. The binary must find it when given that
    // path.
    let (code, words) = scan(&[&collected.collection, &collected.server.seal_key()])?;
    assert_eq!(code, Some(1), "{words}");
    assert!(words.contains("seal key"), "{words}");
    Ok(())
}

fn size_of(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| size_of(&entry.path())).sum(),
        Err(_) => fs::metadata(path).map_or(0, |metadata| metadata.len()),
    }
}

#[tokio::test]
async fn secret_scan_fails_when_it_has_no_secrets_to_look_for() -> Result<()> {
    let home = tempfile::tempdir()?;
    let data = home.path().join("data");
    let consensus = muster_consensus::open(Options::new(&data, 1), Arc::new(NoPeers)).await?;
    consensus.initialize(Peer { address: "127.0.0.1".to_owned() }).await?;
    consensus.wait_ready(std::time::Duration::from_secs(30)).await?;
    consensus.shutdown().await;
    let mut program = Command::new(env!("CARGO_BIN_EXE_secret_scan"));
    let output = program.arg(&data).arg(home.path().join("no-key")).arg(&data).output()?;
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    Ok(())
}
