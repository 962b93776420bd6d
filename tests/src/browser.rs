//! Drives the web dashboard in headless Chromium through WebDriver.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use fantoccini::wd::{Capabilities, WebDriverCompatibleCommand};
use fantoccini::{Client, ClientBuilder, Locator};
use hyper_util::client::legacy::connect::HttpConnector;
use serde_json::{Value, json};

use crate::eventually::eventually_async;
use crate::process::{Process, command, tool};

/// Timeout for the browser to start, and for an element to appear.
const STARTS_WITHIN: Duration = Duration::from_secs(30);
/// Arguments for every Chromium instance: headless, with no background network traffic.
const ARGUMENTS: [&str; 7] = [
    "--headless=new",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
];

/// WebDriver's code point for the Enter key (W3C WebDriver, 17.4.2).
const ENTER: &str = "\u{E007}";

/// A headless Chromium instance with a fresh profile.
pub struct Browser {
    client: Client,
    home: PathBuf,
    _driver: Process,
}

/// The WebDriver command that fetches the browser's console log.
#[derive(Debug)]
struct ConsoleLog;

impl WebDriverCompatibleCommand for ConsoleLog {
    fn endpoint(&self, base: &url::Url, session: Option<&str>) -> Result<url::Url, url::ParseError> {
        base.join(&format!("session/{}/se/log", session.unwrap_or_default()))
    }

    fn method_and_body(&self, _: &url::Url) -> (http::Method, Option<String>) {
        (http::Method::POST, Some(json!({"type": "browser"}).to_string()))
    }
}

/// A Chromium DevTools protocol command with its parameters.
#[derive(Debug)]
struct DevTools(Value);

impl WebDriverCompatibleCommand for DevTools {
    fn endpoint(&self, base: &url::Url, session: Option<&str>) -> Result<url::Url, url::ParseError> {
        base.join(&format!("session/{}/goog/cdp/execute", session.unwrap_or_default()))
    }

    fn method_and_body(&self, _: &url::Url) -> (http::Method, Option<String>) {
        (http::Method::POST, Some(self.0.to_string()))
    }
}

impl Browser {
    /// Starts a headless Chromium.
    ///
    /// # Errors
    /// Fails if Chromium or chromedriver is not installed or does not start.
    pub async fn start(home: &Path) -> Result<Self> {
        Self::start_with(home, &[]).await
    }

    /// Starts a headless Chromium with the additional command-line arguments in `more`.
    ///
    /// # Errors
    /// Fails if Chromium or chromedriver is not installed or does not start.
    pub async fn start_with(home: &Path, more: &[&str]) -> Result<Self> {
        tool("chromium")?;
        let reserved = muster_dial::ReservedPort::new()?;
        let port = reserved.number();
        let mut driver = command(&tool("chromedriver")?, home);
        // Chromium leaves directories behind in `TMPDIR`.
        driver.arg(format!("--port={port}")).env("TMPDIR", home);
        let driver = Process::start(driver, "", &home.join("chromedriver.log"))?;
        let mut arguments: Vec<String> = ARGUMENTS.iter().chain(more).map(|&word| word.to_owned()).collect();
        arguments.push(format!("--user-data-dir={}", home.join("browser").display()));
        // Chromium refuses to start as root with its sandbox enabled.
        arguments.extend(rustix::process::geteuid().is_root().then(|| "--no-sandbox".to_owned()));
        let wanted = json!({"goog:chromeOptions": {"args": arguments}, "goog:loggingPrefs": {"browser": "ALL"}});
        let Value::Object(wanted) = wanted else { unreachable!("the literal is an object") };
        let client = eventually_async("a browser", STARTS_WITHIN, async || {
            let mut builder = ClientBuilder::new(HttpConnector::new());
            builder.capabilities(Capabilities::from(wanted.clone()));
            builder.connect(&format!("http://127.0.0.1:{port}")).await.map_err(|error| error.to_string())
        });
        Ok(Self { client: client.await?, home: home.to_owned(), _driver: driver })
    }

    /// Navigates to `url`.
    ///
    /// # Errors
    /// Fails if the navigation fails.
    pub async fn open(&self, url: &str) -> Result<()> {
        Ok(self.client.goto(url).await?)
    }

    /// Opens `url` in a new tab and switches to that tab.
    ///
    /// # Errors
    /// Fails if the tab cannot be opened or the navigation fails.
    pub async fn open_in_new_tab(&self, url: &str) -> Result<()> {
        let tab = self.client.new_window(true).await?;
        self.client.switch_to_window(tab.handle).await?;
        self.open(url).await
    }

    /// Waits for an element that matches the CSS selector and presses Enter on it. Unlike a click,
    /// a key press cannot miss when the layout shifts.
    ///
    /// # Errors
    /// Fails if no element matches within the timeout.
    pub async fn press(&self, selector: &str) -> Result<()> {
        let found = self.client.wait().at_most(STARTS_WITHIN).for_element(Locator::Css(selector)).await;
        found.with_context(|| selector.to_owned())?.send_keys(ENTER).await.with_context(|| selector.to_owned())
    }

    /// Types `text` into the first element that matches the CSS selector.
    ///
    /// # Errors
    /// Fails if no element matches.
    pub async fn type_into(&self, selector: &str, text: &str) -> Result<()> {
        Ok(self.client.find(Locator::Css(selector)).await?.send_keys(text).await?)
    }

    /// Returns the visible text of the page.
    ///
    /// # Errors
    /// Fails if the browser has exited.
    pub async fn text(&self) -> Result<String> {
        Ok(self.client.find(Locator::Css("body")).await?.text().await?)
    }

    /// Runs an asynchronous script and returns the value that it passes to its callback, which is
    /// its last argument.
    ///
    /// # Errors
    /// Fails if the script throws or times out.
    pub async fn run(&self, script: &str) -> Result<Value> {
        Ok(self.client.execute_async(script, Vec::new()).await?)
    }

    /// Sends a DevTools protocol command, for features that WebDriver lacks, such as mobile
    /// emulation.
    ///
    /// # Errors
    /// Fails if the browser rejects the command.
    pub async fn devtools(&self, command: &str, parameters: Value) -> Result<()> {
        self.client.issue_cmd(DevTools(json!({"cmd": command, "params": parameters}))).await?;
        Ok(())
    }

    /// Reloads the current page.
    ///
    /// # Errors
    /// Fails if the navigation fails.
    pub async fn reload(&self) -> Result<()> {
        Ok(self.client.refresh().await?)
    }

    /// Saves a screenshot as `name` in the test's directory.
    ///
    /// # Errors
    /// Fails if the screenshot cannot be taken or written.
    pub async fn save_screenshot(&self, name: &str) -> Result<()> {
        Ok(std::fs::write(self.home.join(name), self.client.screenshot().await?)?)
    }

    /// Returns the console messages logged since the last call, such as script errors and failed
    /// requests.
    ///
    /// # Errors
    /// Fails if the browser has exited.
    pub async fn console(&self) -> Result<Vec<String>> {
        let entries = self.client.issue_cmd(ConsoleLog).await?;
        let entries = entries.as_array().cloned().unwrap_or_default();
        Ok(entries.iter().filter_map(|entry| entry["message"].as_str().map(str::to_owned)).collect())
    }

    /// Closes the browser.
    ///
    /// # Errors
    /// Fails if the browser has already exited.
    pub async fn close(self) -> Result<()> {
        Ok(self.client.close().await?)
    }
}
