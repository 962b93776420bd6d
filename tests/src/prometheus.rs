//! Runs a real Prometheus that scrapes the test servers.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::process::{Process, command, run, tool};
use crate::{LONG_TIMEOUT, Output, Server, eventually};

/// A Prometheus process that scrapes the servers once per second, under the job `muster`.
pub struct Prometheus {
    tool: PathBuf,
    home: PathBuf,
    url: String,
    _process: Process,
}

impl Prometheus {
    /// Starts Prometheus with its data under `home` and waits until it scrapes all `servers`.
    ///
    /// # Errors
    /// Fails if Prometheus is not installed, does not start or cannot scrape a server.
    pub fn start(home: &Path, servers: &[Server]) -> Result<Self> {
        let (program, tool) = (tool("prometheus")?, tool("promtool")?);
        let targets: Vec<String> = servers.iter().map(|server| format!("'{}:9080'", server.address())).collect();
        let scrape = format!(
            "global: {{scrape_interval: 1s}}\nscrape_configs: [{{job_name: muster, static_configs: [{{targets: [{}]}}]}}]\n",
            targets.join(", ")
        );
        let settings = home.join("prometheus.yaml");
        std::fs::write(&settings, scrape)?;
        let reserved = muster_dial::ReservedPort::new()?;
        let port = reserved.number();
        let mut prometheus = command(&program, home);
        prometheus.arg("--config.file").arg(&settings).arg("--storage.tsdb.path").arg(home.join("prometheus"));
        prometheus.arg(format!("--web.listen-address=127.0.0.1:{port}"));
        let process = Process::start(prometheus, "", &home.join("prometheus.log"))?;
        let url = format!("http://127.0.0.1:{port}");
        let prometheus = Self { tool, home: home.to_owned(), url, _process: process };
        eventually("Prometheus scrapes all servers", LONG_TIMEOUT, || match prometheus.query("up == 1") {
            Ok(up) if up.len() == servers.len() => Ok(()),
            other => Err(format!("{other:?}")),
        })?;
        Ok(prometheus)
    }

    /// Runs an instant PromQL query and returns its values, omitting NaN.
    ///
    /// # Errors
    /// Fails if Prometheus rejects the expression.
    pub fn query(&self, expression: &str) -> Result<Vec<f64>> {
        let output = self.promtool(&["query", "instant", &self.url, expression])?;
        ensure!(output.code == 0, "{expression}: {output:?}");
        let value = |line: &str| line.rsplit_once(" => ")?.1.split(' ').next()?.parse().ok();
        Ok(output.stdout.lines().filter_map(value).filter(|value: &f64| !value.is_nan()).collect())
    }

    /// Runs `promtool` with `args`.
    ///
    /// # Errors
    /// Fails if `promtool` cannot be started.
    pub fn promtool(&self, args: &[&str]) -> Result<Output> {
        let mut tool: Command = command(&self.tool, &self.home);
        tool.args(args);
        run(tool, "").context("promtool")
    }
}
