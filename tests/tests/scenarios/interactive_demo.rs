//! Tests `muster demo` in an interactive terminal. `tests/tests/scenarios/demo.rs` tests it
//! without one.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::{MEDIUM_TIMEOUT, Server, Terminal, eventually};

/// Timeout that allows for a slowed-down demo on a busy host.
const TIMEOUT: Duration = Duration::from_secs(180);
const CTRL_C: &str = "\u{3}";
const WAITING_MESSAGE: &str = "The demo starts when you open the page";
const STARTED_MESSAGE: &str = "Created cluster demo with its CA";

/// A demo running in a terminal. Dropping it stops the demo gracefully, so that its servers exit
/// too.
struct InteractiveDemo {
    terminal: Terminal,
    /// Never started. It only provides a directory and a CLI.
    host: Server,
}

impl InteractiveDemo {
    fn start(options: &str) -> Result<Self> {
        let host = Server::prepared("info")?;
        let args: Vec<&str> = ["demo"].into_iter().chain(options.split(' ')).collect();
        Ok(Self { terminal: Terminal::of(&host, &args)?, host })
    }

    /// Waits until the terminal shows `then`, and returns the word that follows `words`.
    fn word_after(&self, words: &str, then: &str) -> Result<String> {
        let text = self.terminal.reads(TIMEOUT, then)?;
        let word = text.split_once(words).and_then(|(_, rest)| rest.split_whitespace().next());
        Ok(word.with_context(|| text.clone())?.to_owned())
    }
}

impl Drop for InteractiveDemo {
    fn drop(&mut self) {
        let _ = self.terminal.press(CTRL_C).and_then(|()| self.terminal.expect_clean_exit(MEDIUM_TIMEOUT));
    }
}

/// Sends one HTTP request to the dashboard at `host` (`NAME.localhost:PORT`) and returns the raw
/// response.
fn http_request(host: &str, request: &str, cookie: &str, body: &str) -> Result<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", host.rsplit(':').next().context("a port")?.parse()?))?;
    stream.set_read_timeout(Some(MEDIUM_TIMEOUT))?;
    let head = format!(
        "{request} HTTP/1.1\r\nhost: {host}\r\norigin: http://{host}\r\ncookie: {cookie}\r\nconnection: close\r\n\
         content-type: application/x-www-form-urlencoded\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all((head + body).as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}

#[test]
#[ignore = "e2e: slow"]
fn interactive_demo_starts_when_the_user_opens_the_dashboard() -> Result<()> {
    let mut watched = InteractiveDemo::start("--nodes 2 --control-planes 1")?;
    let link = watched.word_after("Watch it: http://", WAITING_MESSAGE)?;
    let (host, query) = link.split_once("/sign-in?").context("a link to sign in")?;
    let signed_in = http_request(host, "POST /sign-in", "", query)?;
    let cookie = signed_in.split("set-cookie: ").nth(1).and_then(|rest| rest.split(';').next());
    let cookie = cookie.with_context(|| signed_in.clone())?;
    // The demo must start well before its automatic start after 20 seconds.
    watched.terminal.reads(Duration::from_secs(15), "slowed down")?;
    let started_at = Instant::now();
    let shows = |path: &str, words: &str| {
        eventually(words, TIMEOUT, || match http_request(host, &format!("GET {path}"), cookie, "") {
            Ok(page) if page.contains(words) => Ok(page),
            other => Err(format!("{other:?}")),
        })
    };
    let config = watched.word_after("MUSTER_CONFIG=", "muster get nodes")?;
    ensure!(started_at.elapsed() > Duration::from_secs(10), "too quick to follow: {:?}", started_at.elapsed());
    let page = shows("/", "The demo is over: 2 of 2 machines are Ready, the leader was killed after ")?;
    ensure!(page.contains("nothing was lost") && !page.contains("Disconnected from the dashboard"), "{page}");
    shows("/time.svg", "leader killed")?;

    watched.host.use_credentials(Path::new(&config));
    ensure!(watched.host.nodes()?.len() == 2, "the fleet stays");
    watched.terminal.press(CTRL_C)?;
    watched.terminal.expect_clean_exit(TIMEOUT)?;
    ensure!(!Path::new(&config).exists(), "{config} is left");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn interactive_demo_starts_on_enter_or_after_twenty_seconds() -> Result<()> {
    let started = Instant::now();
    let (alone, mut asked) =
        (InteractiveDemo::start("--nodes 1 --servers 1")?, InteractiveDemo::start("--nodes 1 --servers 1")?);
    asked.terminal.reads(TIMEOUT, WAITING_MESSAGE)?;
    asked.terminal.press("\r")?;
    asked.terminal.reads(Duration::from_secs(15), "slowed down")?;
    alone.terminal.reads(TIMEOUT, STARTED_MESSAGE)?;
    ensure!(started.elapsed() >= Duration::from_secs(20), "it did not wait: {:?}", started.elapsed());
    Ok(())
}
