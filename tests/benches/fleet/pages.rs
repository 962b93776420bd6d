//! Measures the web dashboard's server CPU cost and update latency while machines change.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use muster_tests::{Browser, LONG_TIMEOUT, SHORT_TIMEOUT, eventually, eventually_async};
use serde_json::Value;
use tokio::task::JoinSet;
use tokio::time::interval;

use crate::muster::Muster;
use crate::system::{System, Writer, cpu, memory, wait_until_idle};

/// Number of machine updates per second.
const CHANGES_PER_SECOND: u64 = 100;
/// Number of machines that are updated in rotation.
const CHANGING: usize = 50;

/// Opens `pages` dashboard pages for a fleet of `machines` machines, and prints their latency and
/// server CPU usage.
pub(crate) async fn measure(muster: &Muster, machines: usize, pages: usize, seconds: u64) -> Result<()> {
    let server = muster.founder();
    // Warm up: the first run costs more than later ones.
    load(muster, seconds).await?;
    let before = load(muster, seconds).await?;
    let browser = Browser::start(server.home()).await?;
    let log = server.home().join("dashboard.log");
    let dashboard = server.begin(&["dashboard"], &log)?;
    let link = eventually("a link", SHORT_TIMEOUT, || {
        let text = std::fs::read_to_string(&log).unwrap_or_default();
        let link = text.split_whitespace().find(|word| word.starts_with("http://")).map(str::to_owned);
        link.ok_or(text)
    })?;
    browser.open(&link).await?;
    browser.press("button").await?;
    let base_url = link.split_once("/sign-in").context("a link to sign in")?.0.to_owned() + "/machines";
    browser.press("nav a[href='/machines']").await?;
    wait_for_text(&browser, &format!("of {machines} machines")).await?;

    browser.open(&base_url).await?;
    let paint = "arguments[0](performance.getEntriesByName('first-contentful-paint')[0]?.startTime)";
    let painted = browser.run(paint).await?;
    let started_at = Instant::now();
    browser.type_into("input[type=search]", &format!("bench-{}", machines - 1)).await?;
    // The line break keeps "11 of", the result for a partly typed name, from matching.
    wait_for_text(&browser, &format!("\n1 of {machines} machines")).await?;
    let searched = started_at.elapsed();
    let writer = muster.writer(0).await?;
    let started_at = Instant::now();
    writer.replace(machines - 1, 0).await?;
    wait_for_text(&browser, "Locked").await?;
    let changed = started_at.elapsed();
    writer.restore(machines - 1).await?;

    time_pages(&browser).await?;

    for _ in 1..pages {
        browser.open_in_new_tab(&base_url).await?;
    }
    let with = load(muster, seconds).await?;
    println!("memory of `muster dashboard`: {} MiB", memory(&[dashboard.id()])? >> 20);
    browser.close().await?;
    // Repeat without the browser competing for cores. The servers' work is the same, because they
    // send each update once, to the dashboard process.
    let baseline = load(muster, seconds).await?;
    drop(dashboard);
    let after = load(muster, seconds).await?;
    println!(
        "\npages of a fleet with {machines} machines; the servers' CPU while {CHANGES_PER_SECOND} machines change a second"
    );
    println!("first rows painted after {} ms", number(&painted));
    println!("search answered after {} ms, a change seen after {} ms", searched.as_millis(), changed.as_millis());
    println!(
        "servers with {pages} pages: {with:.1} % of a core; with `muster dashboard` and no browser: {baseline:.1} %; without, before and \
         after: {before:.1} and {after:.1} %"
    );
    Ok(())
}

/// Prints the size of each page in the navigation, and the median time of 3 requests for it.
async fn time_pages(browser: &Browser) -> Result<()> {
    for path in ["/", "/clusters", "/machines", "/operations", "/audit", "/access"] {
        let script = format!(
            "const at = performance.now(); fetch('{path}').then((it) => it.text())\
             .then((text) => arguments[0]([Math.round(performance.now() - at), text.length]))"
        );
        let mut runs: Vec<(u64, u64)> = Vec::new();
        for _ in 0..3 {
            runs.push(serde_json::from_value(browser.run(&script).await?)?);
        }
        runs.sort_unstable();
        println!("{path}: {} ms, {} bytes", runs[1].0, runs[1].1);
    }
    Ok(())
}

fn number(value: &Value) -> String {
    value.as_f64().map_or_else(|| "?".to_owned(), |value| format!("{value:.0}"))
}

async fn wait_for_text(browser: &Browser, text: &str) -> Result<()> {
    eventually_async(&format!("{text:?} on the page"), LONG_TIMEOUT, async || {
        let page_text = browser.text().await.map_err(|error| error.to_string())?;
        if page_text.contains(text) { Ok(()) } else { Err(page_text.chars().take(2000).collect()) }
    })
    .await
}

/// Updates machines for `seconds` and returns the servers' CPU usage as a percentage of one core.
async fn load(muster: &Muster, seconds: u64) -> Result<f64> {
    let processes = muster.processes();
    wait_until_idle(&processes).await?;
    let writer = muster.writer(0).await?;
    let (before, started_at) = (cpu(&processes)?, Instant::now());
    let mut ticker = interval(Duration::from_millis(1000 / CHANGES_PER_SECOND));
    let mut changes = JoinSet::new();
    for turn in 0..usize::try_from(seconds * CHANGES_PER_SECOND)? {
        ticker.tick().await;
        let writer = writer.clone();
        changes.spawn(async move { writer.replace(turn % CHANGING, turn / CHANGING).await });
    }
    while let Some(change) = changes.join_next().await {
        change??;
    }
    Ok(100.0 * (cpu(&processes)? - before).as_secs_f64() / started_at.elapsed().as_secs_f64())
}
