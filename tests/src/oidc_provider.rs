//! A real OpenID Connect provider on loopback: npm's `oidc-provider`, run by `tests/oidc-provider.mjs`.

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use muster_dial::ReservedPort;
use serde_json::{Value, json};

use crate::process::{Process, command, run, tail, tool};
use crate::{MEDIUM_TIMEOUT, WebCa, eventually, repository};

/// A running provider, with the clients `public` and `confidential`.
pub struct OidcProvider {
    directory: PathBuf,
    port: ReservedPort,
    ca_pem: String,
    process: Option<Process>,
}

impl OidcProvider {
    /// The secret of the client `confidential`.
    pub const CLIENT_SECRET: &str = "canary of:the+client";

    /// Starts a provider that keeps its files below `home`.
    ///
    /// # Errors
    /// Fails unless `tests/prepare.sh oidc` has run.
    pub fn start(home: &Path) -> Result<Self> {
        let (directory, ca) = (home.join("provider"), WebCa::new()?);
        fs::create_dir(&directory)?;
        ca.certify("127.0.0.1", &directory.join("tls.crt"), &directory.join("tls.key"))?;
        let mut provider = Self { directory, port: ReservedPort::new()?, ca_pem: ca.pem()?, process: None };
        provider.serve()?;
        Ok(provider)
    }

    fn url(&self) -> String {
        format!("https://127.0.0.1:{}", self.port.number())
    }

    fn command(&self) -> Result<Command> {
        let mut node = command(&tool("node")?, &self.directory);
        node.arg(repository::root().join("tests/oidc-provider.mjs")).arg(&self.directory).arg(self.url());
        Ok(node)
    }

    fn serve(&mut self) -> Result<()> {
        let log = self.directory.join("provider.log");
        self.process = Some(Process::start(self.command()?, "", &log)?);
        eventually("the provider", MEDIUM_TIMEOUT, || {
            TcpStream::connect(("127.0.0.1", self.port.number())).map(drop).map_err(|_| tail(&log))
        })
    }

    /// Stops the provider.
    pub fn stop(&mut self) {
        self.process = None;
    }

    /// Restarts the provider with a new signing key, and without the old one.
    ///
    /// # Errors
    /// Fails if it does not start.
    pub fn rotate_key(&mut self) -> Result<()> {
        self.stop();
        fs::remove_file(self.directory.join("key.json"))?;
        self.serve()
    }

    /// Sets a person's groups, which are separated by spaces.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn set_groups(&self, person: &str, groups: &str) -> Result<()> {
        Ok(fs::write(self.directory.join(format!("{person}.groups")), groups)?)
    }

    /// Returns an issuer file for this provider, with the other fields of `spec`.
    pub fn issuer_file(&self, name: &str, mut spec: Value) -> String {
        (spec["url"], spec["certificateAuthority"]) = (self.url().into(), self.ca_pem.clone().into());
        json!({ "apiVersion": "muster/v1", "kind": "Issuer", "metadata": { "name": name }, "spec": spec }).to_string()
    }

    /// Signs a token with `claims`. A claim `alg` goes into the header instead.
    ///
    /// # Errors
    /// Fails if the script does.
    pub fn token(&self, claims: &Value) -> Result<String> {
        let mut node = self.command()?;
        node.arg(claims.to_string());
        let output = run(node, "")?;
        ensure!(output.code == 0, "{}", output.stderr);
        Ok(output.stdout.trim().to_owned())
    }
}
