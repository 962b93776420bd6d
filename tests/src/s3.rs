//! A real S3 server: SeaweedFS, started by `tests/lab/s3.sh`.

use std::fs;
use std::net::TcpStream;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use tempfile::TempDir;

use crate::loopback::Loopback;
use crate::process::{Process, command, run, tail, tool};
use crate::repository::root;
use crate::{LONG_TIMEOUT, WebCa, eventually};

/// The bucket and prefix that hold the objects.
const PREFIX: &str = "backups/muster";

/// An S3 server with TLS on its own loopback address. Dropping it kills the process.
#[derive(Debug)]
pub struct S3Server {
    process: Option<Process>,
    loopback: Loopback,
    directory: TempDir,
}

impl S3Server {
    /// Starts a server with no objects.
    ///
    /// # Errors
    /// Fails if SeaweedFS is not installed or does not start.
    pub fn start() -> Result<Self> {
        let directory = tempfile::Builder::new().prefix("muster-s3-").tempdir()?;
        let (mut server, ca) = (Self { process: None, loopback: Loopback::reserve()?, directory }, WebCa::new()?);
        fs::write(server.file("ca.crt"), ca.pem()?)?;
        ca.certify(&server.loopback.address.to_string(), &server.file("tls.crt"), &server.file("tls.key"))?;
        server.restart()?;
        Ok(server)
    }

    /// Starts the server after [`Self::stop`], with its earlier objects.
    ///
    /// # Errors
    /// Fails if it does not accept connections in time.
    pub fn restart(&mut self) -> Result<()> {
        let (address, log) = (self.loopback.address, self.file("log"));
        let mut script = command(&root().join("tests/lab/s3.sh"), self.directory.path());
        script.arg(address.to_string()).arg(self.directory.path());
        let process = self.process.insert(Process::start(script, "", &log)?);
        let is_up = eventually("the S3 server", LONG_TIMEOUT, || match process.try_wait() {
            Ok(None) => TcpStream::connect((address, 8334)).map(|_| true).map_err(|error| error.to_string()),
            _ => Ok(false),
        })?;
        ensure!(is_up, "the S3 server exited: {}", tail(&log));
        Ok(())
    }

    /// Kills the server.
    ///
    /// # Errors
    /// Fails if the process cannot be killed.
    pub fn stop(&mut self) -> Result<()> {
        self.process.take().map_or(Ok(()), |mut process| process.kill())
    }

    /// Returns the URL of a backup destination on this server.
    pub fn url(&self) -> String {
        format!("s3://{PREFIX}?endpoint=https://{}:8334", self.loopback.address)
    }

    /// Returns the path of one of the server's files, such as `credentials` or `ca.crt`.
    pub fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Returns the names of the objects at [`Self::url`], without using S3.
    ///
    /// # Errors
    /// Fails if the request fails.
    pub fn names(&self) -> Result<Vec<String>> {
        let listing: Value = serde_json::from_str(&self.curl("", &["--header", "Accept: application/json"])?)?;
        let name = |entry: &Value| Some(entry["FullPath"].as_str()?.rsplit('/').next()?.to_owned());
        listing["Entries"].as_array().into_iter().flatten().map(|entry| name(entry).context("no name")).collect()
    }

    /// Creates or replaces an object at [`Self::url`].
    ///
    /// # Errors
    /// Fails if the request fails.
    pub fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        fs::write(self.file("upload"), content)?;
        self.curl(name, &["--upload-file", "upload"]).map(drop)
    }

    /// Returns the content of an object at [`Self::url`].
    ///
    /// # Errors
    /// Fails if the object does not exist.
    pub fn get(&self, name: &str) -> Result<Vec<u8>> {
        self.curl(name, &["--output", "download"])?;
        Ok(fs::read(self.file("download"))?)
    }

    fn curl(&self, name: &str, options: &[&str]) -> Result<String> {
        let mut curl = command(&tool("curl")?, self.directory.path());
        curl.current_dir(self.directory.path()).args(["--silent", "--show-error", "--fail"]).args(options);
        curl.arg(format!("http://{}:8888/buckets/{PREFIX}/{name}", self.loopback.address));
        let output = run(curl, "")?;
        ensure!(output.code == 0, "{name}: {}", output.stderr);
        Ok(output.stdout)
    }
}
