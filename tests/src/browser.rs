//! Headless Chromium on the fleet's pages, driven as a person would: it clicks what is to be seen.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use fantoccini::wd::{Capabilities, WebDriverCompatibleCommand};
use fantoccini::{Client, ClientBuilder, Locator};
use hyper_util::client::legacy::connect::HttpConnector;
use serde_json::{Value, json};

use crate::eventually::eventually_async;
use crate::process::{Process, command, tool};

/// A browser starts within this.
const STARTS_WITHIN: Duration = Duration::from_secs(30);
/// What every browser is told: to be a guest that asks nobody else for anything.
const ARGUMENTS: [&str; 7] = [
    "--headless=new",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
];

/// The key, as WebDriver has it (W3C WebDriver, 17.4.2).
const ENTER: &str = "\u{E007}";

/// A browser of its own, without cookies.
pub struct Browser {
    client: Client,
    home: PathBuf,
    _driver: Process,
}

/// What the browser's console said.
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

/// A command of Chromium's DevTools protocol, with its parameters.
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
    /// If Chromium is not installed or does not start.
    pub async fn start(home: &Path) -> Result<Self> {
        Self::start_with(home, &[]).await
    }

    /// Like [`Browser::start`], with more arguments for Chromium.
    ///
    /// # Errors
    /// If Chromium is not installed or does not start.
    pub async fn start_with(home: &Path, more: &[&str]) -> Result<Self> {
        tool("chromium")?;
        let port = std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
        let mut driver = command(&tool("chromedriver")?, home);
        // Chromium leaves folders where temporary files go.
        driver.arg(format!("--port={port}")).env("TMPDIR", home);
        let driver = Process::start(driver, "", &home.join("chromedriver.log"))?;
        let mut arguments: Vec<String> = ARGUMENTS.iter().chain(more).map(|&word| word.to_owned()).collect();
        arguments.push(format!("--user-data-dir={}", home.join("browser").display()));
        // Chromium does not start as root with its sandbox, and nobody else needs to do without.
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

    /// Opens a page.
    ///
    /// # Errors
    /// If the browser can't.
    pub async fn open(&self, url: &str) -> Result<()> {
        Ok(self.client.goto(url).await?)
    }

    /// Opens a page in a tab of its own, and goes there.
    ///
    /// # Errors
    /// If the browser can't.
    pub async fn open_beside(&self, url: &str) -> Result<()> {
        let tab = self.client.new_window(true).await?;
        self.client.switch_to_window(tab.handle).await?;
        self.open(url).await
    }

    /// Presses Enter on the first link or button that a CSS selector finds, once there is one. A
    /// page that changes moves nothing away under a key.
    ///
    /// # Errors
    /// If there is none in time.
    pub async fn press(&self, selector: &str) -> Result<()> {
        let found = self.client.wait().at_most(STARTS_WITHIN).for_element(Locator::Css(selector)).await;
        found.with_context(|| selector.to_owned())?.send_keys(ENTER).await.with_context(|| selector.to_owned())
    }

    /// Types into the first element that a CSS selector finds.
    ///
    /// # Errors
    /// If there is none.
    pub async fn type_into(&self, selector: &str, text: &str) -> Result<()> {
        Ok(self.client.find(Locator::Css(selector)).await?.send_keys(text).await?)
    }

    /// The text that is to be seen.
    ///
    /// # Errors
    /// If the browser has gone.
    pub async fn text(&self) -> Result<String> {
        Ok(self.client.find(Locator::Css("body")).await?.text().await?)
    }

    /// Runs a script that calls its last argument when it is done, and gives what it passes.
    ///
    /// # Errors
    /// If it fails.
    pub async fn run(&self, script: &str) -> Result<Value> {
        Ok(self.client.execute_async(script, Vec::new()).await?)
    }

    /// Sends a command of the DevTools protocol, for what WebDriver can't do: to be a telephone.
    ///
    /// # Errors
    /// If the browser refuses it.
    pub async fn devtools(&self, command: &str, parameters: Value) -> Result<()> {
        self.client.issue_cmd(DevTools(json!({"cmd": command, "params": parameters}))).await?;
        Ok(())
    }

    /// Loads the page again, as the browser's own button does.
    ///
    /// # Errors
    /// If the browser can't.
    pub async fn reload(&self) -> Result<()> {
        Ok(self.client.refresh().await?)
    }

    /// Keeps a picture of the page in the scenario's folder.
    ///
    /// # Errors
    /// If there is no picture to be had.
    pub async fn picture(&self, name: &str) -> Result<()> {
        Ok(std::fs::write(self.home.join(name), self.client.screenshot().await?)?)
    }

    /// What its console has said since the last time: errors of pages, and what could not be
    /// loaded.
    ///
    /// # Errors
    /// If the browser has gone.
    pub async fn console(&self) -> Result<Vec<String>> {
        let said = self.client.issue_cmd(ConsoleLog).await?;
        let said = said.as_array().cloned().unwrap_or_default();
        Ok(said.iter().filter_map(|entry| entry["message"].as_str().map(str::to_owned)).collect())
    }

    /// Closes it.
    ///
    /// # Errors
    /// If it has gone already.
    pub async fn close(self) -> Result<()> {
        Ok(self.client.close().await?)
    }
}
