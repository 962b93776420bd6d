//! Measures network traffic and tap latency of a dashboard with 2,000 tiles in an emulated mobile
//! browser while machines join. Run with `--nocapture` to print the measurements.

use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::raw::{Applicant, Attached};
use muster_tests::{
    Browser, ClusterFile, LONG_TIMEOUT, SHORT_TIMEOUT, Server, eventually, eventually_async, percentile,
};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// Number of machines that exist when the page is opened. `JOINING_MACHINES` more join while it is open.
const INITIAL_MACHINES: usize = 2000;
const JOINING_MACHINES: usize = 200;
/// Number of simulated machines that progress to Ready during the measurement.
const SIMULATED_MACHINES: &str = "20";
const RACK: usize = 40;
/// Number of machines that enrol concurrently.
const CONCURRENCY: usize = 16;
const BYTES_PER_SECOND_MAX: usize = 30_000;
const TAP_LATENCY_MAX: Duration = Duration::from_millis(200);
const TAPS_MIN: usize = 20;

/// Time and size in bytes of each transfer between browser and dashboard, in either direction,
/// including headers.
type TrafficLog = Arc<Mutex<Vec<(Instant, usize)>>>;

async fn proxy(listener: TcpListener, port: u16, wire: TrafficLog) -> Result<()> {
    async fn pass(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, wire: TrafficLog) -> Result<()> {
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

/// Returns the most bytes transferred in any 1-second window.
fn peak_bytes_per_second(wire: &[(Instant, usize)]) -> usize {
    let second =
        |from: usize| wire[from..].iter().take_while(move |(at, _)| *at - wire[from].0 < Duration::from_secs(1));
    (0..wire.len()).map(|from| second(from).map(|(_, bytes)| bytes).sum()).max().unwrap_or(0)
}

/// Enrols lightweight machines. Machines numbered [`INITIAL_MACHINES`] and above also attach, and their tiles
/// are interleaved with the existing ones.
async fn enrol_machines(server: Arc<Server>, token: Arc<str>, numbers: Range<usize>) -> Result<Vec<Option<Attached>>> {
    let (semaphore, mut coming) = (Arc::new(Semaphore::new(CONCURRENCY)), JoinSet::new());
    for number in numbers {
        let (server, token, semaphore) = (server.clone(), token.clone(), semaphore.clone());
        coming.spawn(async move {
            let _lock = semaphore.acquire().await?;
            let mut machine = Applicant::new(&format!("host-{number}"))?;
            let labels =
                [("rack", format!("r{}", number % (INITIAL_MACHINES / RACK) + 1)), ("unit", (number % 47).to_string())];
            machine.facts.labels = labels.map(|(key, value)| (key.to_owned(), value)).into();
            let node = machine.admitted(&server, &token).await?;
            anyhow::Ok(if number < INITIAL_MACHINES {
                None
            } else {
                Some(Attached::open(&server, &node, &machine).await?)
            })
        });
    }
    coming.join_all().await.into_iter().collect()
}

/// Waits until a JavaScript expression is true on the page.
async fn wait_until_true(browser: &Browser, expression: &str) -> Result<()> {
    let script = format!("const done = arguments[0]; (async () => {expression})().then(done, () => done(false))");
    eventually_async(expression, LONG_TIMEOUT, async || match browser.run(&script).await {
        Ok(value) if value == true => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await
}

/// Sends a touch event to the centre of the element that a JavaScript expression returns.
async fn touch(browser: &Browser, element: &str) -> Result<()> {
    let middle = format!(
        "const it = {element}.getBoundingClientRect(); arguments[0]({{x: it.x + it.width / 2, y: it.y + it.height / 2}})"
    );
    let point = browser.run(&middle).await?;
    browser.devtools("Input.dispatchTouchEvent", json!({"type": "touchStart", "touchPoints": [point]})).await?;
    browser.devtools("Input.dispatchTouchEvent", json!({"type": "touchEnd", "touchPoints": []})).await
}

/// Taps a tile and returns the time from the end of the touch to the end of the frame that shows
/// the machine's name. Returns `None` if the layout shifted and the tap missed the tiles.
async fn tap(browser: &Browser, number: usize) -> Result<Option<Duration>> {
    let watch = "window.answered = new Promise((done) => addEventListener('click', (event) => \
                 !event.target.closest('.tiles a') ? (event.preventDefault(), done('beside')) : requestAnimationFrame(() => setTimeout(() => \
                 done(document.getElementById('chosen').hidden ? null : performance.now() - event.timeStamp))), {once: true})); arguments[0]()";
    browser.run(watch).await?;
    touch(browser, &format!("document.querySelectorAll('.tiles a')[{}]", number * 331 % (INITIAL_MACHINES / 2)))
        .await?;
    let took = browser.run("window.answered.then(arguments[0])").await?;
    if took == "beside" {
        return Ok(None);
    }
    Ok(Some(Duration::from_secs_f64(took.as_f64().context("the tap selected no machine")? / 1000.0)))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: scale"]
async fn mobile_dashboard_showing_2000_machines_meets_traffic_and_latency_limits() -> Result<()> {
    let server = Arc::new(Server::bootstrap()?);
    let (listener, wire) = (TcpListener::bind("127.0.0.1:0").await?, TrafficLog::default());
    let by_proxy = format!("--host-resolver-rules=MAP *.localhost {}", listener.local_addr()?);
    let browser = Browser::start_with(server.home(), &[&by_proxy]).await?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&server)?;
    let total = INITIAL_MACHINES + JOINING_MACHINES;
    let created = server.json(&["token", "create", "--pool", "worker", "--uses", &total.to_string()])?;
    let token: Arc<str> = created["token"].as_str().context("no token was printed")?.into();
    enrol_machines(server.clone(), token.clone(), 0..INITIAL_MACHINES).await?;

    let log = server.home().join("dashboard.log");
    let _dashboard = server.begin(&["dashboard"], &log)?;
    let link = eventually("a link", SHORT_TIMEOUT, || {
        let text = std::fs::read_to_string(&log).unwrap_or_default();
        text.split_once('\n').map(|(link, _)| link.to_owned()).ok_or(text)
    })?;
    tokio::spawn(proxy(listener, url::Url::parse(&link)?.port().context("no port")?, wire.clone()));
    let mobile = json!({"width": 390, "height": 844, "deviceScaleFactor": 2, "mobile": true});
    browser.devtools("Emulation.setDeviceMetricsOverride", mobile).await?;
    browser.devtools("Emulation.setTouchEmulationEnabled", json!({"enabled": true})).await?;
    browser.open(&link).await?;
    browser.press("button").await?;
    browser.press("nav a[href='/machines']").await?;
    wait_until_true(&browser, "!!document.getElementById('table')").await?;
    wait_until_true(&browser, &format!("document.querySelectorAll('.tiles a').length == {INITIAL_MACHINES}")).await?;
    let fits = "[...document.querySelectorAll('.tiles a')].map((it) => it.getBoundingClientRect())\
                .every((it) => it.width >= 5 && it.right <= 390 && it.bottom <= 844)";
    wait_until_true(&browser, fits).await?;
    browser.save_screenshot("tiles.png").await?;

    let opening: usize = wire.lock().unwrap().drain(..).map(|(_, bytes)| bytes).sum();
    let (started_at, light) =
        (Instant::now(), tokio::spawn(enrol_machines(server.clone(), token, INITIAL_MACHINES..total)));
    let host = server.clone();
    let simulated =
        tokio::task::spawn_blocking(move || host.done(&["demo", "--on-fleet", "--nodes", SIMULATED_MACHINES]));
    let (mut taps, mut ticker) = (Vec::new(), tokio::time::interval(Duration::from_millis(400)));
    // Faster taps would be interpreted as a double tap.
    ticker.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let (mut tries, mut last) = (0, None);
    // The last tap must hit, because a miss clears the selection that is opened below.
    while !light.is_finished() || !simulated.is_finished() || taps.len() < TAPS_MIN || last.is_none() {
        ticker.tick().await;
        last = tap(&browser, tries).await?;
        taps.extend(last);
        tries += 1;
        ensure!(
            tries - taps.len() <= TAPS_MIN / 4,
            "the layout shifts too often: {} of {tries} taps hit a tile",
            taps.len()
        );
    }
    let (_attached, _) = (light.await??, simulated.await??);
    wait_until_true(&browser, &format!("document.querySelectorAll('.tiles a').length == {total}")).await?;
    let (most, seconds) = (peak_bytes_per_second(&wire.lock().unwrap()), started_at.elapsed().as_secs());

    // The incrementally updated page must match a freshly loaded one.
    let same = "{ const all = (page) => [...page.querySelectorAll('.tiles a')].map((it) => it.title + it.classList[0]).join(); \
                return all(new DOMParser().parseFromString(await (await fetch('/')).text(), 'text/html')) == all(document) }";
    wait_until_true(&browser, same).await?;
    let name = browser.run("arguments[0](document.querySelector('.tiles .chosen').title)").await?;
    touch(&browser, "document.getElementById('chosen')").await?;
    wait_until_true(&browser, &format!("document.querySelector('h1').textContent == {name}")).await?;
    let opened = browser.run("new PerformanceObserver((all) => arguments[0](all.getEntries()[0].startTime)).observe({type: 'paint', buffered: true})").await?;
    taps.sort();
    let [median, slowest] = [0.5, 1.0].map(|share| percentile(&taps, share));
    println!("opening the page: {opening} bytes; the busiest of {seconds} seconds after that: {most} bytes");
    println!(
        "{} taps: median {median:?}, slowest {slowest:?}; a machine's page is painted after {opened} ms",
        taps.len()
    );
    ensure!(most <= BYTES_PER_SECOND_MAX, "{most} bytes in one second");
    // Use the median, because other load on the host can delay any single tap.
    ensure!(median <= TAP_LATENCY_MAX, "{taps:?}");
    browser.close().await
}
