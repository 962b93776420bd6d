//! Two thousand tiles on a telephone, in a real browser, while machines join: what goes over the
//! wire, and how soon a tap is answered. With `--nocapture` it prints the figures.

use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::raw::{Applicant, Attached};
use muster_tests::{Browser, ClusterFile, MOMENT, Server, WHILE, eventually, eventually_async, percentile};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// Machines that are there when the page is opened, and those that come while it is open.
const THERE: usize = 2000;
const COMING: usize = 200;
/// Rehearsed machines, which go all the way to Ready meanwhile.
const REHEARSED: &str = "20";
const RACK: usize = 40;
/// Machines that enrol at the same moment.
const TOGETHER: usize = 16;
const BYTES_PER_SECOND_MAX: usize = 30_000;
const TAP_WITHIN: Duration = Duration::from_millis(200);
const TAPS_MIN: usize = 20;

/// When how many bytes passed between browser and dashboard, in either direction, with headers.
type Wire = Arc<Mutex<Vec<(Instant, usize)>>>;

async fn proxy(listener: TcpListener, port: u16, wire: Wire) -> Result<()> {
    async fn pass(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, wire: Wire) -> Result<()> {
        let mut buffer = vec![0; 64 * 1024];
        while let count @ 1.. = from.read(&mut buffer).await? {
            wire.lock().unwrap().push((Instant::now(), count));
            to.write_all(&buffer[..count]).await?;
        }
        Ok(())
    }
    loop {
        let (browser, dashboard) = (listener.accept().await?.0, TcpStream::connect(("127.0.0.1", port)).await?);
        browser.set_nodelay(true)?;
        let (browser, dashboard) = (browser.into_split(), dashboard.into_split());
        tokio::spawn(pass(browser.0, dashboard.1, wire.clone()));
        tokio::spawn(pass(dashboard.0, browser.1, wire.clone()));
    }
}

/// The most bytes in any one second.
fn busiest(wire: &[(Instant, usize)]) -> usize {
    let second =
        |from: usize| wire[from..].iter().take_while(move |(at, _)| *at - wire[from].0 < Duration::from_secs(1));
    (0..wire.len()).map(|from| second(from).map(|(_, bytes)| bytes).sum()).max().unwrap_or(0)
}

/// Light machines enrol. Those after the first [`THERE`] attach too, and stand between the others.
async fn come(server: Arc<Server>, token: Arc<str>, numbers: Range<usize>) -> Result<Vec<Option<Attached>>> {
    let (turns, mut coming) = (Arc::new(Semaphore::new(TOGETHER)), JoinSet::new());
    for number in numbers {
        let (server, token, turns) = (server.clone(), token.clone(), turns.clone());
        coming.spawn(async move {
            let _turn = turns.acquire().await?;
            let mut machine = Applicant::new(&format!("host-{number}"))?;
            let labels = [("rack", format!("r{}", number % (THERE / RACK) + 1)), ("unit", (number % 47).to_string())];
            machine.facts.labels = labels.map(|(key, value)| (key.to_owned(), value)).into();
            let node = machine.admitted(&server, &token).await?;
            anyhow::Ok(if number < THERE { None } else { Some(Attached::open(&server, &node, &machine).await?) })
        });
    }
    coming.join_all().await.into_iter().collect()
}

/// Waits until a JavaScript expression is true on the page.
async fn holds(browser: &Browser, expression: &str) -> Result<()> {
    let script = format!("const done = arguments[0]; (async () => {expression})().then(done, () => done(false))");
    eventually_async(expression, WHILE, async || match browser.run(&script).await {
        Ok(value) if value == true => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await
}

/// A finger touches the first element that a JavaScript expression gives.
async fn touch(browser: &Browser, element: &str) -> Result<()> {
    let middle = format!(
        "const it = {element}.getBoundingClientRect(); arguments[0]({{x: it.x + it.width / 2, y: it.y + it.height / 2}})"
    );
    let point = browser.run(&middle).await?;
    browser.devtools("Input.dispatchTouchEvent", json!({"type": "touchStart", "touchPoints": [point]})).await?;
    browser.devtools("Input.dispatchTouchEvent", json!({"type": "touchEnd", "touchPoints": []})).await
}

/// Taps a tile. Returns the time from the finger's leaving to the end of the frame that names the
/// machine; `None` if the page has moved since the finger aimed, so that it met no tile.
async fn tap(browser: &Browser, number: usize) -> Result<Option<Duration>> {
    let watch = "window.answered = new Promise((done) => addEventListener('click', (event) => \
                 !event.target.closest('.tiles a') ? (event.preventDefault(), done('beside')) : requestAnimationFrame(() => setTimeout(() => \
                 done(document.getElementById('chosen').hidden ? null : performance.now() - event.timeStamp))), {once: true})); arguments[0]()";
    browser.run(watch).await?;
    touch(browser, &format!("document.querySelectorAll('.tiles a')[{}]", number * 331 % (THERE / 2))).await?;
    let took = browser.run("window.answered.then(arguments[0])").await?;
    if took == "beside" {
        return Ok(None);
    }
    Ok(Some(Duration::from_secs_f64(took.as_f64().context("the tap has named no machine")? / 1000.0)))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: scale"]
async fn two_thousand_tiles_fit_a_telephone_take_few_bytes_and_answer_a_tap_while_machines_join() -> Result<()> {
    let server = Arc::new(Server::founded()?);
    let (listener, wire) = (TcpListener::bind("127.0.0.1:0").await?, Wire::default());
    let by_proxy = format!("--host-resolver-rules=MAP *.localhost {}", listener.local_addr()?);
    let browser = Browser::start_with(server.home(), &[&by_proxy]).await?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&server)?;
    let made = server.json(&["token", "create", "--pool", "worker", "--uses", &(THERE + COMING).to_string()])?;
    let token: Arc<str> = made["token"].as_str().context("no token was printed")?.into();
    come(server.clone(), token.clone(), 0..THERE).await?;

    let log = server.home().join("dashboard.log");
    let _dashboard = server.begin(&["dashboard", "--web"], &log)?;
    let link = eventually("a link", MOMENT, || {
        let text = std::fs::read_to_string(&log).unwrap_or_default();
        text.split_once('\n').map(|(link, _)| link.to_owned()).ok_or(text)
    })?;
    tokio::spawn(proxy(listener, url::Url::parse(&link)?.port().context("no port")?, wire.clone()));
    let telephone = json!({"width": 390, "height": 844, "deviceScaleFactor": 2, "mobile": true});
    browser.devtools("Emulation.setDeviceMetricsOverride", telephone).await?;
    browser.devtools("Emulation.setTouchEmulationEnabled", json!({"enabled": true})).await?;
    browser.open(&link).await?;
    browser.press("button").await?;
    holds(&browser, &format!("document.querySelectorAll('.tiles a').length == {THERE}")).await?;
    let fits = "[...document.querySelectorAll('.tiles a')].map((it) => it.getBoundingClientRect())\
                .every((it) => it.width >= 5 && it.right <= 390 && it.bottom <= 844)";
    holds(&browser, fits).await?;
    browser.picture("tiles.png").await?;

    let opening: usize = wire.lock().unwrap().drain(..).map(|(_, bytes)| bytes).sum();
    let (began, light) = (Instant::now(), tokio::spawn(come(server.clone(), token, THERE..THERE + COMING)));
    let host = server.clone();
    let rehearsed = tokio::task::spawn_blocking(move || host.done(&["demo", "--on-fleet", "--nodes", REHEARSED]));
    let (mut taps, mut pace) = (Vec::new(), tokio::time::interval(Duration::from_millis(400)));
    // Quicker taps would be taken for a double tap.
    pace.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut tries = 0;
    while !light.is_finished() || !rehearsed.is_finished() || taps.len() < TAPS_MIN {
        pace.tick().await;
        taps.extend(tap(&browser, tries).await?);
        tries += 1;
        ensure!(
            tries - taps.len() <= TAPS_MIN / 4,
            "the page moves too often: {} of {tries} taps met a tile",
            taps.len()
        );
    }
    let (_attached, _) = (light.await??, rehearsed.await??);
    holds(&browser, &format!("document.querySelectorAll('.tiles a').length == {}", THERE + COMING)).await?;
    let (most, seconds) = (busiest(&wire.lock().unwrap()), began.elapsed().as_secs());

    // What was put together from changes is what a new page shows.
    let same = "{ const all = (page) => [...page.querySelectorAll('.tiles a')].map((it) => it.title + it.classList[0]).join(); \
                return all(new DOMParser().parseFromString(await (await fetch('/')).text(), 'text/html')) == all(document) }";
    holds(&browser, same).await?;
    let name = browser.run("arguments[0](document.querySelector('.tiles .chosen').title)").await?;
    touch(&browser, "document.getElementById('chosen')").await?;
    holds(&browser, &format!("document.querySelector('h1').textContent == {name}")).await?;
    let opened = browser.run("new PerformanceObserver((all) => arguments[0](all.getEntries()[0].startTime)).observe({type: 'paint', buffered: true})").await?;
    taps.sort();
    let [median, slowest] = [0.5, 1.0].map(|share| percentile(&taps, share));
    println!("opening the page: {opening} bytes; the busiest of {seconds} seconds after that: {most} bytes");
    println!(
        "{} taps: median {median:?}, slowest {slowest:?}; a machine's page is painted after {opened} ms",
        taps.len()
    );
    ensure!(most <= BYTES_PER_SECOND_MAX, "{most} bytes in one second");
    // Other work on this machine can hold up any single tap.
    ensure!(median <= TAP_WITHIN, "{taps:?}");
    browser.close().await
}
