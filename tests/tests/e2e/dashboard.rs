//! Tests the web dashboard in a real browser, including while 200 machines join and the leader is
//! killed.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use muster_tests::raw::Applicant;
use muster_tests::{
    Browser, ClusterFile, EnrolmentEndpoint, LONG_TIMEOUT, Machine, SHORT_TIMEOUT, Server, eventually, eventually_async,
};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

const MACHINES: &str = "200";
/// A hostile host name. The dashboard must render values reported by machines as plain text.
const HOST_NAME: &str = "<img src=x onerror=alert(1)>";
/// The WebDriver code of the Arrow Down key, which selects the next option.
const ARROW_DOWN: &str = "\u{e015}";

/// Waits, without reloading, until the page shows all of `words`. Returns the page text.
async fn wait_for_text(browser: &Browser, within: Duration, words: &[&str]) -> Result<String> {
    eventually_async(&format!("{words:?} on the page"), within, async || {
        let text = browser.text().await.map_err(|error| error.to_string())?;
        if words.iter().all(|word| text.contains(word)) { Ok(text) } else { Err(text) }
    })
    .await
}

/// Waits until the demo's `log` contains `what`, and returns the next word.
fn word_after(log: &Path, what: &str) -> Result<String> {
    eventually(what, 3 * LONG_TIMEOUT, || {
        let text = std::fs::read_to_string(log).unwrap_or_default();
        let rest = text.split_once(what).and_then(|(_, rest)| rest.split_whitespace().next().map(str::to_owned));
        rest.ok_or(text)
    })
}

/// Checks the page for serious or critical accessibility violations with axe-core.
async fn check_accessibility(browser: &Browser, page: &str) -> Result<()> {
    let path = muster_tests::repository::root().join("target/browser/package/axe.min.js");
    let axe = std::fs::read_to_string(path).context("axe-core is missing; run this test with `tests/run`")?;
    let script = format!(
        "{axe}; const done = arguments[arguments.length - 1]; axe.run().then((found) => done(found.violations\
         .filter((it) => ['serious', 'critical'].includes(it.impact)).map((it) => it.id + ': ' + it.nodes.map((node) => node.html).join(' '))), \
         (error) => done([String(error)]));"
    );
    let found = browser.run(&script).await?;
    ensure!(found.as_array().is_some_and(Vec::is_empty), "{page}: {found:#}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: needs Chromium"]
async fn user_can_approve_a_machine_in_the_dashboard_after_a_leader_failover() -> Result<()> {
    // This server is never started. It only provides a directory and a CLI, which is later pointed
    // at the simulated fleet.
    let mut host = Server::prepared("info")?;
    let browser = Browser::start(host.home()).await?;
    let log = host.home().join("simulator.log");
    let _simulator = host.begin(&["demo", "--keep", "--nodes", MACHINES], &log)?;
    let said = |what| word_after(&log, what);
    let link = said("Watch it: ")?;
    browser.open(&link).await?;
    browser.press("button").await?;
    wait_for_text(&browser, LONG_TIMEOUT, &["Overview", "3 of 3 servers", " joining"]).await?;
    // The simulation kills the leader when half of the machines have joined.
    wait_for_text(&browser, 2 * LONG_TIMEOUT, &["197 of 197", "3 of 3\n", "2 of 3 servers"]).await?;
    check_accessibility(&browser, "fleet").await?;

    host.use_credentials(Path::new(&said("MUSTER_CONFIG=")?));
    let mut machine = host.machine(HOST_NAME)?;
    // Pass all servers, because the first one may have been killed.
    let status = host.json(&["status"])?;
    let servers = status["enrolmentUrls"].as_array().context("no servers")?.iter().filter_map(|url| url.as_str());
    let endpoint = EnrolmentEndpoint { server: servers.collect::<Vec<_>>().join(","), ..host.endpoint()? };
    machine.run(&endpoint, None, &[])?;
    wait_for_text(&browser, LONG_TIMEOUT, &["Needs action", "Review its key"]).await?;
    browser.press("nav a[href='/machines']").await?;
    wait_for_text(&browser, SHORT_TIMEOUT, &["201 of 201 machines", HOST_NAME, "PendingApproval"]).await?;
    browser.save_screenshot("fleet.png").await?;
    browser.type_into("input[type=search]", "img src").await?;
    wait_for_text(&browser, SHORT_TIMEOUT, &["\n1 of 201 machines"]).await?;
    browser.press("#machines tbody a").await?;
    wait_for_text(&browser, SHORT_TIMEOUT, &["Approve machine", HOST_NAME, &machine.fingerprint()?]).await?;
    check_accessibility(&browser, "machine").await?;
    let may_send = "arguments[0](document.querySelector('form[action=\"/approve\"]').checkValidity())";
    ensure!(browser.run(may_send).await? == false, "no pool is selected yet");
    browser.type_into("select[name=place]", ARROW_DOWN).await?;
    ensure!(browser.run(may_send).await? == false, "the key is not confirmed yet");
    browser.type_into("label.tick input", " ").await?;
    browser.press("button.main").await?;
    wait_for_text(&browser, SHORT_TIMEOUT, &["One machine was approved."]).await?;

    let base_url = link.split_once("/sign-in").context("a link to sign in")?.0;
    for (page, shows) in [("/time", "Joining"), ("/access", "Certificates"), ("/approve", "Approve machines")] {
        browser.open(&format!("{base_url}{page}")).await?;
        wait_for_text(&browser, SHORT_TIMEOUT, &[shows]).await?;
        check_accessibility(&browser, page).await?;
        browser.save_screenshot(&format!("{}.png", &page[1..])).await?;
    }
    let said = browser.console().await?;
    ensure!(said.is_empty(), "{said:#?}");

    // A browser opens at most 6 connections per host, but a user may have more tabs open.
    for _ in 0..7 {
        browser.open_in_new_tab(base_url).await?;
        wait_for_text(&browser, SHORT_TIMEOUT, &[" of 201"]).await?;
    }
    let nodes = host.json(&["get", "nodes"])?;
    let is_it = |node: &&serde_json::Value| node["facts"]["hostname"] == HOST_NAME;
    let node = nodes["items"].as_array().and_then(|nodes| nodes.iter().find(is_it)).context("it is listed")?;
    let id = node["id"].as_str().context("it has an id")?;
    let locked = host.muster(&["node", "lock", id, "--reason", "a machine with a new disk enrols"])?;
    ensure!(locked.code == 0, "{locked:?}");
    wait_for_text(&browser, SHORT_TIMEOUT, &["a machine with a new disk enrols"]).await?;
    browser.close().await
}

/// Starts `muster dashboard` and signs the browser in.
async fn open_dashboard(server: &Server, browser: &Browser) -> Result<muster_tests::Background> {
    open_dashboard_with(server, browser, "dashboard.log", &[]).await
}

/// Starts the dashboard like `open_dashboard`, with extra options, and writes its output to the
/// file `log`.
async fn open_dashboard_with(
    server: &Server,
    browser: &Browser,
    log: &str,
    options: &[&str],
) -> Result<muster_tests::Background> {
    let log = server.home().join(log);
    let dashboard = server.begin(&[&["dashboard"], options].concat(), &log)?;
    let link = eventually("a link", LONG_TIMEOUT, || {
        let text = std::fs::read_to_string(&log).unwrap_or_default();
        text.split_once('\n').map(|(link, _)| link.to_owned()).ok_or(text)
    })?;
    browser.open(&link).await?;
    browser.press("button").await?;
    wait_for_text(browser, LONG_TIMEOUT, &["Overview"]).await?;
    Ok(dashboard)
}

/// Opens the confirmation prompt at the selector `question`, confirms it and waits for the text
/// `result`.
async fn confirm_action(browser: &Browser, question: &str, result: &str) -> Result<()> {
    browser.press(&format!("{question} summary")).await?;
    browser.press(&format!("{question} details button")).await?;
    wait_for_text(browser, LONG_TIMEOUT, &[result]).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: needs Chromium"]
async fn bulk_approval_denial_and_quarantine_can_each_be_undone_in_the_dashboard() -> Result<()> {
    let server = Server::bootstrap()?;
    let browser = Browser::start(server.home()).await?;
    ClusterFile::new("prod").pool("worker", "worker", "approve", &[]).apply(&server)?;
    for number in 1..=40 {
        Applicant::new(&format!("host-{number}"))?.enrol(&server, "").await?;
    }
    let waiting = || anyhow::Ok(server.nodes()?.iter().filter(|node| node["phase"] == "PendingApproval").count());
    let dashboard = open_dashboard(&server, &browser).await?;
    wait_for_text(&browser, LONG_TIMEOUT, &["the 40 pending machines"]).await?;
    browser.press(".tiles a").await?;
    confirm_action(&browser, "#do-deny", "host-1 was denied.").await?;
    browser.reload().await?;
    wait_for_text(&browser, SHORT_TIMEOUT, &["host-1 was denied.", "Denied", "Identity"]).await?;
    confirm_action(&browser, "#notice", "host-1 was removed.").await?;

    browser.press("nav a").await?;
    browser.press("#together").await?;
    wait_for_text(&browser, SHORT_TIMEOUT, &["New workers"]).await?;
    check_accessibility(&browser, "approve").await?;
    for card in [2, 5] {
        browser.type_into(&format!(".unrecognized .card:nth-child({card}) [type=checkbox]"), " ").await?;
    }
    browser.press("button.main").await?;
    wait_for_text(&browser, LONG_TIMEOUT, &["2 machines were approved."]).await?;
    ensure!(waiting()? == 37, "only those that were ticked");
    confirm_action(&browser, "#notice", "2 machines were removed.").await?;
    confirm_action(&browser, "#unrecognized", "37 machines were approved.").await?;
    ensure!(waiting()? == 0 && server.nodes()?.len() == 37);

    browser.press("nav a").await?;
    browser.press(".tiles a").await?;
    confirm_action(&browser, "#do-lock", "was locked.").await?;
    confirm_action(&browser, "#notice", "was unlocked.").await?;
    let said = browser.console().await?;
    ensure!(said.is_empty(), "{said:#?}");

    let colour = "arguments[0](getComputedStyle(document.querySelector('#content .badge')).color)";
    let fresh = browser.run(colour).await?;
    drop(dashboard);
    wait_for_text(&browser, LONG_TIMEOUT, &["Disconnected from the dashboard", " UTC."]).await?;
    ensure!(browser.run(colour).await? != fresh, "a stale page is greyed out");
    browser.close().await
}

/// Waits, without reloading, until the element at `selector` contains all of `words`.
async fn wait_for_text_in(browser: &Browser, selector: &str, words: &[&str]) -> Result<()> {
    let script = format!("arguments[0](document.querySelector('{selector}')?.textContent ?? '')");
    eventually_async(&format!("{words:?} in {selector}"), 2 * LONG_TIMEOUT, async || {
        let text = browser.run(&script).await.map_err(|error| error.to_string())?.to_string();
        if words.iter().all(|word| text.contains(word)) { Ok(()) } else { Err(text) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: needs Chromium"]
async fn dashboard_shows_the_current_health_conditions_of_a_cluster() -> Result<()> {
    let server = Server::bootstrap()?;
    let browser = Browser::start(server.home()).await?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]);
    let lines = file.pool("w", "worker", "bound", &["w1"]).apply(&server)?;
    let mut machines = lines.iter().map(|it| server.machine(&it.node)).collect::<Result<Vec<_>>>()?;
    for (machine, line) in machines.iter_mut().zip(&lines) {
        machine.paste(&line.line, "")?;
    }
    server.done(&["wait", "cluster/prod", "--for", "control-planes=1,workers=1", "--timeout", "2m"])?;
    let plane = machines.iter().find(|machine| machine.name() == "cp1").context("no control plane")?;
    let worker = server.nodes()?.into_iter().find(|node| node["name"] == "w1").context("no worker")?;
    let worker = worker["id"].as_str().context("it has an id")?;

    let _dashboard = open_dashboard(&server, &browser).await?;
    wait_for_text_in(&browser, "#cluster-prod", &["Healthy"]).await?;
    browser.press("#cluster-prod h3 a").await?;
    wait_for_text_in(&browser, "#condition-DNSReady", &["DNS is ready."]).await?;
    wait_for_text_in(&browser, "#versions tbody", &["cp1", "v1.36.2"]).await?;
    wait_for_text_in(&browser, "#etcd tbody", &["cp1", "voter"]).await?;
    wait_for_text_in(&browser, "#certificates", &["ca.crt"]).await?;

    plane.set_fault("DnsDown")?;
    wait_for_text_in(&browser, "#condition-DNSReady", &["DNS is not ready."]).await?;
    wait_for_text(
        &browser,
        SHORT_TIMEOUT,
        &["1 problem: the DNS of prod has no ready endpoints", "k8s-app in (kube-dns,coredns)"],
    )
    .await?;
    check_accessibility(&browser, "cluster").await?;
    browser.save_screenshot("cluster.png").await?;
    plane.set_fault("")?;
    wait_for_text_in(&browser, "#condition-DNSReady", &["DNS is ready."]).await?;
    wait_for_text(&browser, SHORT_TIMEOUT, &["No problems"]).await?;

    confirm_action(&browser, &format!("#do-drain-{worker}"), "The drain was requested.").await?;
    wait_for_text_in(&browser, &format!("#m-{worker}"), &["Drained: ", "Uncordon"]).await?;
    confirm_action(&browser, &format!("#do-uncordon-{worker}"), "The uncordon was requested.").await?;
    wait_for_text_in(&browser, &format!("#do-drain-{worker}"), &["Drain"]).await?;
    confirm_action(&browser, "#maintenance-actions", "Maintenance was paused.").await?;
    wait_for_text_in(&browser, "#maintenance", &["Paused by a user.", "Resume"]).await?;
    ensure!(server.json(&["get", "clusters"])?["items"][0]["maintenance"]["paused"] == true);
    confirm_action(&browser, "#maintenance-actions", "Maintenance was resumed.").await?;
    wait_for_text_in(&browser, "#maintenance-actions", &["Pause"]).await?;

    let directory = server.home().join("ann").display().to_string();
    server.done(&["user", "add", "ann", "--role", "viewer", "--to", &directory])?;
    let config = format!("--config={directory}/config.toml");
    let _as_viewer = open_dashboard_with(&server, &browser, "viewer.log", &[&config]).await?;
    wait_for_text_in(&browser, "#cluster-prod", &["Healthy"]).await?;
    browser.press("#cluster-prod h3 a").await?;
    wait_for_text_in(&browser, "#nodes", &["cp1", "w1"]).await?;
    let buttons = browser
        .run("arguments[0](document.querySelectorAll('#content :is(form, .confirm, #upgrade, #patch, #add-machine)').length)")
        .await?;
    ensure!(buttons == 0, "a viewer has {buttons} buttons");
    let said = browser.console().await?;
    ensure!(said.is_empty(), "{said:#?}");
    browser.close().await
}

/// Waits for `words`, and checks the page on a phone in dark colours and on a desktop in light ones.
async fn check_page(browser: &Browser, words: &[&str]) -> Result<()> {
    wait_for_text(browser, 2 * LONG_TIMEOUT, words).await?;
    for (width, scheme) in [(390, "dark"), (1440, "light")] {
        let screen = json!({"width": width, "height": 844, "deviceScaleFactor": 1, "mobile": false});
        browser.devtools("Emulation.setDeviceMetricsOverride", screen).await?;
        let media = json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]});
        browser.devtools("Emulation.setEmulatedMedia", media).await?;
        check_accessibility(browser, &format!("{words:?}, {scheme}")).await?;
        let fits = browser.run("arguments[0](document.documentElement.scrollWidth <= innerWidth)").await?;
        ensure!(fits == true, "{words:?} is wider than {width} pixels");
    }
    Ok(())
}

/// Checks that each link of the page leads to a page and an anchor that exist, and that a link with
/// the name of a machine or a cluster leads to the page with that heading.
async fn check_links(browser: &Browser) -> Result<()> {
    let script = r"
        const wrong = async () => {
            const found = [];
            for (const link of [...document.querySelectorAll('#content a[href]')].map((it) => it.cloneNode(true))) {
                const response = await fetch(link.href);
                const page = new DOMParser().parseFromString(await response.text(), 'text/html');
                const isName = /^\/(machine|cluster)\/[^/]+$/.test(link.pathname) && /^\S+$/.test(link.textContent);
                const hasHeading = !isName || page.querySelector('h1')?.textContent === link.textContent;
                const hasAnchor = !link.hash || page.getElementById(link.hash.slice(1));
                if (!response.ok || !hasHeading || !hasAnchor) found.push(link.outerHTML);
            }
            return found;
        };
        wrong().then(arguments[0], (error) => arguments[0]([String(error)]));";
    let found = browser.run(script).await?;
    ensure!(found.as_array().is_some_and(Vec::is_empty), "{found:#}");
    Ok(())
}

/// Waits until the page shows `error` exactly once. Its parts are updated separately.
async fn check_stated_once(browser: &Browser, error: &str) -> Result<()> {
    eventually_async(&format!("{error:?} once on the page"), SHORT_TIMEOUT, async || {
        let text = browser.text().await.map_err(|error| error.to_string())?;
        if text.matches(error).count() == 1 { Ok(()) } else { Err(text) }
    })
    .await
}

/// The end of a cluster file: a gate on its last pool, a window that is always open, and an add-on.
const GATE_WINDOW_AND_ADDON: &str = r#"      healthGate:
        settle: 1s
        objects: [{ resource: volumes.longhorn.io, namespace: longhorn-system, all: "status.robustness == 'healthy'" }]
  maintenance: ["00:00-24:00"]
  addons: [{ name: cni, files: [cni.yaml] }]
"#;

/// Forms the cluster `prod` with [`GATE_WINDOW_AND_ADDON`], and a snapshot that has passed a drill.
/// Returns the machines cp1, w1 and w2.
fn form_complete_cluster(server: &Server) -> Result<Vec<Machine>> {
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]);
    let file = file.pool("new", "worker", "token", &[]).pool("w", "worker", "bound", &["w1", "w2"]);
    let mut lines = file.apply(server)?;
    lines.sort_by(|one, other| one.node.cmp(&other.node));
    let mut machines = Vec::new();
    for line in lines {
        let mut machine = server.machine(&line.node)?;
        machine.paste(&line.line, "")?;
        machines.push(machine);
    }
    server.done(&["wait", "cluster/prod", "--for", "control-planes=1,workers=2", "--timeout", "2m"])?;
    machines[0].report_fault(server, "Volume=healthy")?;
    std::fs::write(server.home().join("cni.yaml"), "apiVersion: v1\nkind: Secret\nmetadata: { name: plugin }\n")?;
    let path = server.home().join("prod.yaml");
    std::fs::write(&path, file.text() + GATE_WINDOW_AND_ADDON)?;
    server.done(&["cluster", "apply", "-f", &path.to_string_lossy()])?;
    server.done(&["cluster", "snapshot", "take", "prod"])?;
    server.done(&["cluster", "snapshot", "drill", "prod"])?;
    Ok(machines)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: needs Chromium"]
async fn cluster_page_is_complete_and_fits_a_phone_when_healthy_and_when_broken() -> Result<()> {
    let server = Server::bootstrap()?;
    let browser = Browser::start(server.home()).await?;
    let machines = form_complete_cluster(&server)?;
    let _dashboard = open_dashboard(&server, &browser).await?;
    browser.press("#cluster-prod h3 a").await?;
    for (selector, words) in [
        ("#pool-w", &["2 of 2", "1 at a time"][..]),
        ("#available", &["v1.36.2", "1.37", "The next minor version"]),
        ("#addon-cni", &["Ready", "1 object from", " ago"]),
        ("#windows", &["00:00-24:00", "Open"]),
        ("#gate-w", &["volumes.longhorn.io"]),
        ("#last-snapshot", &["number ", " ago"]),
        ("#last-drill", &["Passed", " ago"]),
        ("#certificates", &["ca.crt", " years"]),
    ] {
        wait_for_text_in(&browser, selector, words).await?;
    }
    check_page(&browser, &["No problems", "Healthy"]).await?;
    check_links(&browser).await?;
    browser.save_screenshot("healthy.png").await?;

    machines[0].report_fault(&server, "Volume=degraded")?;
    machines[1].set_fault("Fails=reboot")?;
    server.done(&["node", "reboot", "w1", "--yes", "--no-wait"])?;
    wait_for_text_in(&browser, "#gate-w", &["Closed", "waits for its health gate"]).await?;
    check_page(&browser, &["waits for a health gate"]).await?;
    check_links(&browser).await?;

    machines[0].report_fault(&server, "Volume=healthy")?;
    wait_for_text_in(&browser, "#problems", &["has stopped"]).await?;
    machines[0].set_fault("DnsDown")?;
    check_page(&browser, &["DNS is not ready.", "Logs of w1"]).await?;
    check_stated_once(&browser, "simulated failure").await?;
    check_links(&browser).await?;
    browser.save_screenshot("broken.png").await?;
    browser.press(".open[href^='/logs/']").await?;
    wait_for_text_in(&browser, ".crumbs:has(+ .title)", &["Machines", "w1"]).await?;
    check_page(&browser, &["Jobs", "containerd"]).await?;

    browser.press("nav a").await?;
    check_page(&browser, &["Needs action", "DNS is not ready"]).await?;
    browser.press("nav a[href='/machines']").await?;
    check_page(&browser, &["3 of 3 machines", "Maintenance failed"]).await?;
    browser.press("#add-machine").await?;
    check_page(&browser, &["Create token", "Create join command"]).await?;
    browser.type_into("select[name=pool]", "prod/new").await?;
    browser.press("button.main").await?;
    check_page(&browser, &["It is shown only once.", "Create token"]).await?;
    let said = browser.console().await?;
    ensure!(said.is_empty(), "{said:#?}");
    browser.close().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: needs Chromium"]
async fn user_upgrades_the_demo_cluster_and_retries_a_failed_node() -> Result<()> {
    let mut host = Server::prepared("info")?;
    let (browser, log) = (Browser::start(host.home()).await?, host.home().join("demo.log"));
    let _demo = host.begin(&["demo", "--keep", "--servers=1", "--nodes=3", "--control-planes=1"], &log)?;
    let config = word_after(&log, "MUSTER_CONFIG=")?;
    host.use_credentials(Path::new(&config));
    let faults = Path::new(&config).with_file_name("machines").join("worker-2/simulator.faults");
    std::fs::write(&faults, "Fails=update-kubelet")?;

    browser.open(&word_after(&log, "Watch it: ")?).await?;
    check_page(&browser, &["Open the dashboard"]).await?;
    browser.press("button").await?;
    check_page(&browser, &["No problems", "Healthy"]).await?;
    browser.press("#cluster-demo a").await?;
    check_page(&browser, &["conditions are healthy", "Download kubeconfig"]).await?;
    browser.press("#upgrade").await?;
    wait_for_text(&browser, SHORT_TIMEOUT, &["Enter a version"]).await?;
    browser.type_into("[name=to]", "v1.36.3").await?;
    browser.press("#options button").await?;
    check_page(&browser, &["Start upgrade to v1.36.3"]).await?;

    browser.run("arguments[0](document.getElementById('start').action += '&now=true')").await?;
    browser.press("#start button").await?;
    wait_for_text(&browser, LONG_TIMEOUT, &["The plan has changed"]).await?;
    ensure!(!host.done(&["get", "operations"])?.contains("upgrade"), "an upgrade started without a review");
    browser.press("#start button").await?;
    check_page(&browser, &["Upgrade of demo", "Stopped", "control-planes", "kubelets", "worker-2"]).await?;
    check_stated_once(&browser, "no space left on device").await?;
    check_links(&browser).await?;
    browser.press(".fix summary").await?;
    browser.press(".copy").await?;
    wait_for_text_in(&browser, "#toast", &["Copied"]).await?;
    std::fs::write(&faults, "")?;
    browser.press("[id^=do-retry] button").await?;
    wait_for_text_in(&browser, "#heading", &["Succeeded"]).await?;
    let nodes = host.nodes()?;
    ensure!(nodes.iter().filter(|it| it["preflight"]["kubeletVersion"] == "v1.36.3").count() == 3, "{nodes:?}");

    browser.press("#operation a[href='/cluster/demo']").await?;
    confirm_action(&browser, "[id^=do-snapshot]", "was stored.").await?;
    browser.press("#patch").await?;
    check_page(&browser, &["Install all updates on 3 machines"]).await?;
    browser.press("#start button").await?;
    wait_for_text_in(&browser, "#heading", &["Patch of demo", "Succeeded"]).await?;
    std::fs::write(&faults, "Fails=reboot")?;
    host.done(&["node", "reboot", "worker-2", "--yes", "--no-wait"])?;
    browser.press("[href='/operations']").await?;
    check_page(&browser, &["Reboot of worker-2", "Stopped"]).await?;
    confirm_action(&browser, "[id^=do-cancel]", "was cancelled.").await?;
    for (link, words) in [
        ("[href='/operations']", &["History", "Succeeded", "Cancelled"][..]),
        ("[href='/clusters']", &["Last snapshot", "v1.36.3"]),
        ("[href='/audit']", &["StartRollout", "RetryOperation", "CancelOperation"]),
        ("[href='/access']", &["Tokens"]),
        ("[href='/users']", &["Access ends", "server-1"]),
        ("[href='/machines']", &["3 of 3 machines", "64 GiB", "rack-1"]),
        ("#machines tbody a", &["Identity"]),
        ("#logs", &["Jobs", "containerd"]),
    ] {
        browser.press(link).await?;
        check_page(&browser, words).await?;
    }
    let said = browser.console().await?;
    ensure!(said.is_empty(), "{said:#?}");
    browser.close().await
}

/// Serves a page that echoes the HTTP request. Simulates another local user's web server.
async fn echo(listener: TcpListener) {
    while let Ok((mut stream, _)) = listener.accept().await {
        tokio::spawn(async move {
            let mut answer = b"HTTP/1.0 200 OK\r\ncontent-type: text/plain\r\n\r\n".to_vec();
            answer.push(stream.read_u8().await?);
            while !answer.ends_with(b"\r\n\r\n") {
                answer.push(stream.read_u8().await?);
            }
            stream.write_all(&answer).await
        });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: needs Chromium"]
async fn session_cookie_is_not_sent_to_other_local_ports() -> Result<()> {
    let server = Server::bootstrap()?;
    let browser = Browser::start(server.home()).await?;
    let _dashboard = open_dashboard(&server, &browser).await?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();
    tokio::spawn(echo(listener));
    let mut requests = String::new();
    for host in ["127.0.0.1", "localhost", "other.localhost"] {
        browser.open(&format!("http://{host}:{port}/")).await?;
        requests += &wait_for_text(&browser, SHORT_TIMEOUT, &["GET /"]).await?;
    }
    browser.close().await?;
    ensure!(!requests.to_lowercase().contains("cookie:"), "{requests}");
    Ok(())
}
