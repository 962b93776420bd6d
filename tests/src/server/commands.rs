//! CLI commands that many tests run.

use anyhow::{Context as _, Result};

use crate::{ClusterFile, Fleet, LONG_TIMEOUT, Output, Server, eventually};

impl Server {
    /// Starts a server with the cluster `prod`, and returns it with a token for 100 workers.
    ///
    /// # Errors
    /// Fails if the server does not start or rejects the cluster.
    pub fn with_worker_token() -> Result<(Self, String)> {
        let server = Self::bootstrap()?;
        ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&server)?;
        let token = server.token(&["--pool", "worker", "--uses", "100"])?;
        Ok((server, token))
    }

    /// Runs `muster token create` with `options`, and returns the token.
    ///
    /// # Errors
    /// Fails if the command fails.
    pub fn token(&self, options: &[&str]) -> Result<String> {
        let created = self.json(&[&["token", "create"], options].concat())?;
        created["token"].as_str().map(str::to_owned).context("no token was printed")
    }

    /// Runs a `muster fleet storage` subcommand on this server's data directory.
    ///
    /// # Errors
    /// Fails if the CLI cannot be started.
    pub fn storage(&self, args: &[&str]) -> Result<Output> {
        let settings = self.home().join("server.toml").display().to_string();
        self.muster(&[&["fleet", "storage"], args, &["--config", &settings]].concat())
    }

    /// Repeats `command` until its standard output contains all of `texts`, whatever its exit code.
    /// Each run of white space counts as one space, also in the returned output.
    ///
    /// # Errors
    /// Fails if the texts do not appear within [`LONG_TIMEOUT`].
    pub fn wait_for_output(&self, command: &[&str], texts: &[&str]) -> Result<Output> {
        wait_for_output(&|| self.muster(command), command, texts)
    }
}

impl Fleet {
    /// Waits like [`Server::wait_for_output`], with a context that lists all servers.
    ///
    /// # Errors
    /// Fails if the texts do not appear within [`LONG_TIMEOUT`].
    pub fn wait_for_output(&self, command: &[&str], texts: &[&str]) -> Result<Output> {
        wait_for_output(&|| self.muster(command), command, texts)
    }
}

fn wait_for_output(run: &dyn Fn() -> Result<Output>, command: &[&str], texts: &[&str]) -> Result<Output> {
    let one_line = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    eventually(&format!("{command:?} shows {texts:?}"), LONG_TIMEOUT, || {
        let mut output = run().map_err(|error| format!("{error:#}"))?;
        output.stdout = one_line(&output.stdout);
        if texts.iter().all(|text| output.stdout.contains(&one_line(text))) { Ok(output) } else { Err(output.stdout) }
    })
}
